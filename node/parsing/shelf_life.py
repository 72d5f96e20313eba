"""Extracts the best-before date and the original price from the description of an offer."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime, time, timedelta
from typing import Final, NamedTuple

from passby.node.parsing.ambiguity import AmbiguousInput, Mark
from passby.node.parsing.amounts import Measure, TypedAmount
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.numbers import shown
from passby.node.parsing.prices import TypedPrice, parse_price
from passby.node.parsing.reporting_periods import parse_period
from passby.node.parsing.times import parse_moment, show_moment
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DATE_WORDS_MAX: Final = 6
_DAY_MS: Final = 86_400_000
_YEAR_DAYS: Final = 365
_RECENTLY_PASSED_DAYS: Final = 60
"""A best-before date without a year that is at most this long ago has passed.

Goods that keep for another ten months have the year on their label.
"""
_BEST_BEFORE: Final = re.compile(
    r"(?<![\w-])(?:(?:(?:it|they|which|that|and|but|is|are|still|noch|ist|sind)\s)*"
    r"(?:best[ -]before(?: date)?|best by|use[ -]by(?: date)?|sell[ -]by(?: date)?|bbe|bbd"
    r"|good (?:until|till|for another)|keeps (?:until|till|for)|expir(?:es?|ing|y|ation)(?: date)?"
    r"|bb(?=:? \d\d?[./ ])"
    r"|exp\.?|goes off|(?:mindestens )?haltbar bis(?: zum)?|mindesthaltbarkeit(?:sdatum)?|mhd"
    r"|zu verbrauchen bis|ablaufdatum|verfällt|(?:ten minste )?houdbaar tot|tht"
    r"|date on (?:it|them|the \w+)|dlc|ddm|dluo|consumir (?:preferentemente )?antes del?"
    r"|à consommer avant(?: le)?|périmée?s? le|caducan?(?: el)?)(?![\w-]):?"
    r"|(?:läuft|laufen)(?=\s[^,;]{1,40}\sab\b)|noch(?=\s[^,;]{1,40}\shaltbar\b))\s",
    re.IGNORECASE,
)
_YEAR: Final = re.compile(r"year|jahr|jaar|année|año", re.IGNORECASE)
_CONDITION: Final = re.compile(r"\b(?:when|if|once|before|wenn|sobald)\s$", re.IGNORECASE)
"""Matches the start of "when it expires in 2 days", which states no date."""
_DATE_FILLERS: Final = re.compile(r"^(?:is|on|am|bis)\s|\s(?:ab|haltbar)$", re.IGNORECASE)
_ANNOUNCES_DATE: Final = re.compile(
    r"best[ -]before|use[ -]by|expires|good (?:until|till)|haltbar bis|mhd", re.IGNORECASE
)
"""Matches the keywords that must be followed by a date. Others also occur in names."""
_NO_DATE_FOLLOWS: Final = re.compile(
    r"\b(?:never|no|its|their|the|past|ohne|kein)\s$", re.IGNORECASE
)
"""Matches the start of "never expires" and of "past its best before date"."""
_PART_OF_MONTH: Final = re.compile(
    r"(?:(?:in|im)\s)?(?:the\s)?(?:(?P<early>early|start|beginning|anfang)|(?P<mid>middle|mid|mitte)"
    r"|(?P<late>late)|ende?):?(?:\sof\s|[\s-])(?P<month>.+)",
    re.IGNORECASE,
)
_DAY_OF_PART: Final = {"early": 5, "mid": 15, "late": 25}
SUM: Final = (
    r"(?:[€$£]\s?[0-9]+(?:[.,][0-9]+)*|[0-9]+(?:[.,][0-9]+)*"
    r"(?:\s?(?:[€$£]|(?:euros?|eur|dollars?|usd|pounds?|gbp|francs?|franken|chf|cents?)\b))?)"
    r"(?:\s(?:each|apiece|in all|for all|(?:per|pro|an?)\s(?:[0-9]+\s?)?[^\W\d_]+)\b)?"
)
_NEW: Final = r"(?:new|neu|nieuw|neuf|nuevo|originally)"
ORIGINAL_PRICE_PHRASE: Final = (
    r"(?<![\w-])(?:(?:it|they|which|and|i|we|hat|haben)\s)*(?:"
    rf"(?:(?:originally|{_NEW})\s)?(?:cost(?: me| us)?|was|were|war|waren|paid|reduced from"
    r"|bought(?: it| them)?(?: new)? for|rrp|uvp|np|neupreis"
    r"|originalpreis|(?:original|new|retail) price(?: was| is)?|originally|kostete|gekauft für"
    rf"|nieuwprijs|kostte|prix neuf|costó):?\s(?P<after>{SUM})(?:\s(?:when\s)?{_NEW})?"
    r"(?:\sfor\s(?:it|them|the\s(?:whole|full)\s[^\W\d_]+))?"
    rf"|(?:costs?\s|kostet\s)?{_NEW}\s(?:for\s|für\s)?(?P<new>{SUM})(?:\sgekostet)?"
    rf"|(?:costs\s|kostet\s)?(?P<before>{SUM})\s(?:(?:when\s)?{_NEW}|gekostet|bezahlt|gekauft))"
)
"""Regex for a phrase such as "cost 24 euro new". One of its three groups holds the sum."""
_ORIGINAL_PRICE: Final = re.compile(
    ORIGINAL_PRICE_PHRASE + r"(?=\s*(?:[,;)]|\.?$)|\s(?:and|und)\b)(?![,;]?\s(?:now|jetzt|nu)\b)",
    re.IGNORECASE,
)
_CLAUSE: Final = re.compile(r"(?:(?![,;]\s|[()]).)*")
_QUOTED: Final = re.compile(r"(?<![0-9])[\"“„«][^\"“”„«»]{1,120}[\"”“»]")


class ShelfLife(NamedTuple):
    """The result of `take_shelf_life`.

    Attributes:
        rest: the description without the two phrases.
        best_before_ms: the best-before date, which may be in the past.
        date_phrase, price_phrase: the phrases as typed, or "".
        unreadable_date: the words in `date_phrase` that should be a date but are not, or "".
    """

    rest: str
    best_before_ms: int | None = None
    date_phrase: str = ""
    price_phrase: str = ""
    unreadable_date: str = ""

    def check_date(self) -> None:
        """Raise `UsageError` if the description announces a date that could not be parsed."""
        if self.unreadable_date:
            raise UsageError(
                _(
                    "“{text}” isn't a best-before date that passby can read.",
                    text=self.unreadable_date,
                ),
                _("Write it like this: 15 March, end of February, 03/2027 or in 5 weeks."),
            )

    def original_price(
        self, currency: str | None, measure: Measure | None, mark: Mark | None = None
    ) -> TypedPrice | None:
        """Parse the price in `price_phrase`, if there is one. Raises like `parse_price`."""
        if (match := _ORIGINAL_PRICE.match(self.price_phrase)) is None:
            return None
        text = match["after"] or match["new"] or match["before"]
        return parse_price(text, currency, measure, mark)


def take_shelf_life(text: str, now: Now, *, is_dated: bool = False) -> ShelfLife:
    """Cut phrases such as "expires in five weeks" and "cost 24 euro new" out of a description.

    The original price is cut out only if there is a best-before date, either in the text or, with
    `is_dated`, elsewhere. Text in double quotes is left alone. A date that cannot be parsed is cut
    out too, and reported by `ShelfLife.check_date`.

    Raises:
        AmbiguousInput: the date has two meanings, such as "3/4/2027".
    """
    result = ShelfLife(text)
    for keyword in _BEST_BEFORE.finditer(quotes_masked(text)):
        if _CONDITION.search(text, 0, keyword.start()):
            continue
        if (found := _date_at(text, keyword.end(), now)) is not None:
            at_ms, end = found
            result = ShelfLife(_cut(text, keyword.start(), end), at_ms, text[keyword.start() : end])
            break
        if not result.date_phrase and (words := _announced_date(text, keyword)):
            start, end = keyword.start(), keyword.end() + len(words)
            result = ShelfLife(_cut(text, start, end), None, text[start:end], unreadable_date=words)
    if not result.date_phrase and not is_dated:
        return result
    if (price := _ORIGINAL_PRICE.search(quotes_masked(result.rest))) is None:
        return result
    return result._replace(rest=_cut(result.rest, *price.span()), price_phrase=price[0])


def split_shelf_life(text: str, now: Now, *, is_dated: bool = False) -> tuple[str, str]:
    """Split a sentence into its other words and its best-before and original price phrases.

    Each phrase follows a comma, so they can be appended to a rewritten sentence. They are "" if
    there is no best-before date. `read_offer` reports an ambiguous or unreadable date.
    """
    try:
        found = take_shelf_life(text, now, is_dated=is_dated)
    except AmbiguousInput:
        found = take_shelf_life(text, Now(now.ms, now.tz, month_first=False))
    phrases = (found.date_phrase, found.price_phrase)
    return found.rest, "".join(f", {phrase}" for phrase in phrases if phrase)


def parse_best_before(text: str, now: Now) -> int:
    """Parse a date, a duration or a month ("March 2027", meaning its end) into Unix milliseconds.

    "Early March", "mid March" and "late March" are the 5th, the 15th and the 25th.
    A date without a year is the coming one, unless it passed in the last `_RECENTLY_PASSED_DAYS`.

    Raises:
        AmbiguousInput: the date has two meanings.
        UsageError: the text is not a time.
    """
    plain = _DATE_FILLERS.sub("", text.strip())
    at_ms = _parse_coming(plain, now)
    if at_ms - now.ms > (_YEAR_DAYS - _RECENTLY_PASSED_DAYS) * _DAY_MS and not _YEAR.search(plain):
        # A date without a year moves back by a whole year if it is read before it has passed.
        with suppress(UsageError):
            earlier = now._replace(ms=now.ms - _RECENTLY_PASSED_DAYS * _DAY_MS)
            passed_ms = _parse_coming(plain, earlier)
            if round((at_ms - passed_ms) / _DAY_MS) in (_YEAR_DAYS, _YEAR_DAYS + 1):
                return passed_ms
    return at_ms


def parse_future_best_before(text: str, now: Now) -> int:
    """Parse a date like `parse_best_before`, but raise `UsageError` if it has passed."""
    at_ms = parse_best_before(text, now)
    if at_ms <= now.ms:
        raise UsageError(
            _(
                '"{text}" is in the past (it is now {now})',
                text=shown(text),
                now=show_moment(now.ms, now.tz),
            ),
            _("If you mean a later year, add the year."),
        )
    return at_ms


def _parse_coming(plain: str, now: Now) -> int:
    try:
        return parse_moment(plain, now.ms, now.tz, month_first=now.month_first)
    except AmbiguousInput:
        raise
    except UsageError:
        if (at_ms := _parse_month(plain, now)) is None:
            raise
        return at_ms


def _parse_month(text: str, now: Now) -> int | None:
    """Return the end of a month or of a part of one, such as "mid March", or None."""
    part = _PART_OF_MONTH.fullmatch(text)
    month = part["month"] if part else re.sub(r"(?i)^(?:in|im)\s", "", text)
    month = re.sub(r"(?i)^(?:the|des)\s", "", month)
    day = next((day for name, day in _DAY_OF_PART.items() if part and part[name]), None)

    def end_of(period: str) -> int:
        try:
            end_ms = parse_period(period, now.ms, now.tz).until_ms - 1
        except UsageError:
            if part is None:
                raise
            end_ms = parse_moment(period, now.ms, now.tz, month_first=now.month_first)
        if day is None:
            return end_ms
        end = from_ms(end_ms, now.tz)
        if (end + timedelta(days=1)).day != 1 or period.isdecimal() or "year" in period:
            raise UsageError(period)  # "mid 2027" and "early next week" name no month
        return to_ms(datetime.combine(end.date().replace(day=day + 1), time(), now.tz)) - 1

    try:
        end_ms = end_of(month)
        if end_ms <= now.ms and month.isalpha():  # "March" is the coming one
            end_ms = end_of(f"{month} {from_ms(end_ms, now.tz).year + 1}")
    except AmbiguousInput:
        raise
    except UsageError:
        return None
    return end_ms


def total_original_minor(price: TypedPrice, amount: TypedAmount) -> int:
    """Return the original price of `amount`. A price without a quantity is for all of it.

    Raises:
        UsageError: the price is for a quantity in another unit.
    """
    return price._replace(per=price.per or "all").price(amount).total_minor(amount.value, 0)


def read_original_price(
    text: str, amount: TypedAmount, currency: str, measure: Measure | None = None
) -> tuple[int, str] | None:
    """Parse the answer to "What did it cost new?" into the total in minor units and its currency.

    Returns None if the user doesn't know: the text is empty, or is words such as "no idea".

    Raises:
        UsageError: the text has a number, but is not a price for `amount`.
    """
    try:
        price = parse_price(text, currency, measure)
    except UsageError:
        if any(map(str.isdecimal, text)):
            raise
        return None
    return total_original_minor(price, amount), price.currency


def _date_at(text: str, start: int, now: Now) -> tuple[int, int] | None:
    """Return the longest date that begins at `start`, and the offset of its end."""
    clause = _CLAUSE.match(text, start)
    assert clause is not None
    words = list(re.finditer(r"\S+", clause[0]))[:_DATE_WORDS_MAX]
    for count in range(len(words), 0, -1):
        following = words[count][0] if count < len(words) else ""
        if words[count - 1][0].isdecimal() and re.match(r"(?i)[€$£]|eur|cent|dollar", following):
            continue  # in "friday 5 euro", the number is not an hour
        if count == 1 and following and re.fullmatch("[0-9]{1,2}[.]?", words[0][0]):
            continue  # "31 February" is not the 31st of this month
        end = start + words[count - 1].end()
        try:
            return parse_best_before(text[start:end].rstrip("!,;"), now), end
        except AmbiguousInput:
            raise
        except UsageError:
            continue
    return None


def _announced_date(text: str, keyword: re.Match[str]) -> str:
    """Return the words after `keyword` if they can only be meant as a date, or else ""."""
    before = text[: keyword.start()]
    if not _ANNOUNCES_DATE.search(keyword[0]) or _NO_DATE_FOLLOWS.search(before):
        return ""
    price = _ORIGINAL_PRICE.search(text, keyword.end())
    starts_clause = before.rstrip()[-1:] in ",;("
    if "use by" in keyword[0].casefold() and not (starts_clause or _ORIGINAL_PRICE.search(text)):
        return ""  # "for use by children"
    clause = _CLAUSE.match(text, keyword.end(), price.start() if price else len(text))
    assert clause is not None
    return clause[0].rstrip(" ,;.")


def quotes_masked(text: str) -> str:
    """Overwrite quoted text with quotation marks, so that no pattern matches it."""
    return _QUOTED.sub(lambda match: '"' * len(match[0]), text)


def _cut(text: str, start: int, end: int) -> str:
    before, after = text[:start].rstrip(" ,;"), text[end:].lstrip(" ,;.")
    if before.endswith("(") and after.startswith(")"):
        before, after = before[:-1].rstrip(), after[1:].lstrip(" ,;.")
    return ", ".join(part for part in (before, after) if part)
