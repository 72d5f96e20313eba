"""Parse and format prices such as "4EUR per l", "free" or "4EUR falling to 0 by friday".

Money is counted in whole minor units (cents) of an ISO 4217 currency. It is never rounded: a price
with more decimals than its currency allows is rejected.
"""

from __future__ import annotations

import re
from datetime import tzinfo
from fractions import Fraction
from typing import Final, Literal, NamedTuple

from passby.node.parsing.ambiguity import Mark, TwoReadings
from passby.node.parsing.amount_words import NUMBERS, PARTS
from passby.node.parsing.amounts import Measure, TypedAmount, parse_amount, show_amount
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.money_words import CENTS, CURRENCIES, EACH, FOR, GIFTS, ONLY, PER, WHOLE
from passby.node.parsing.numbers import DIGITS, meanings, parse_number, shown
from passby.node.parsing.times import parse_moment
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.price import KNOTS_MAX, Price
from passby.protocol.units import Unit

DECIMALS: Final = {
    "AUD": 2, "BRL": 2, "CAD": 2, "CHF": 2, "CNY": 2, "CZK": 2, "DKK": 2, "EUR": 2, "GBP": 2,
    "HUF": 2, "INR": 2, "JPY": 0, "KRW": 0, "MXN": 2, "NOK": 2, "NZD": 2, "PLN": 2, "RON": 2,
    "SEK": 2, "SGD": 2, "TRY": 2, "USD": 2, "ZAR": 2,
}  # fmt: skip
"""Number of decimal places of common currencies, which avoids loading the full ISO 4217 table."""

_LIKE: Final = 'write it like "4EUR", "4.50 EUR per l" or "free"'


class UnclearCurrency(UsageError):  # noqa: N818 - more a question to the user than an error
    """Raised when a price names no currency, or a symbol that several currencies share.

    `code` is an ISO 4217 code to suggest to the user.
    """

    def __init__(self, message: str, hint: str, code: str) -> None:
        super().__init__(message, hint)
        self.code = code


# --- fixed prices ------------------------------------------------------------------------


class TypedPrice(NamedTuple):
    """A parsed price that has not yet been applied to a listing's amount.

    `minor` is the price in minor units of `currency`. `per` is the quantity that the price is for,
    "all" for a total price, or None if the text did not say. `knots` is the schedule of a
    time-dependent price, in the format of `Price.knots`.
    """

    minor: int
    currency: str
    per: TypedAmount | Literal["all"] | None = None
    knots: tuple[tuple[int, int], ...] = ()

    def price(self, amount: TypedAmount) -> Price:
        """Return the `Price` for a listing of the given `amount`.

        If the text did not say what the price is for, pieces and seats are priced individually, and
        measured goods (millilitres, grams, minutes, metres) are priced as a whole.

        Raises:
            UsageError: the price is per a different unit from that of `amount`.
        """
        if self.per is None:
            each = amount.unit in (Unit.PIECE, Unit.SEAT)
            return Price(self.minor, 1 if each else amount.value, self.currency, self.knots)
        if self.per == "all":
            return Price(self.minor, amount.value, self.currency, self.knots)
        if self.per.unit is not amount.unit:
            raise UsageError(
                _(
                    "the price is per {per}, the amount is {amount}",
                    per=show_amount(self.per),
                    amount=show_amount(amount),
                ),
                "give the price for an amount of the same kind, or for all of it: 4EUR in all",
            )
        return Price(self.minor, self.per.value, self.currency, self.knots)


def parse_price(
    text: str,
    default_currency: str | None = None,
    measure: Measure | None = None,
    mark: Mark | None = None,
) -> TypedPrice:
    """Parse a fixed price, without rounding.

    Accepts forms such as "4EUR", "3 euro", "€4", "50 cents", "5,-", "4EUR per l", "30 euro an
    hour", "2 for 5 EUR", "4EUR each", "4EUR in all", "free" and "0", in any letter case.
    `default_currency` applies to a bare number and resolves shared symbols such as "$". `mark` is
    the decimal separator.

    Raises:
        TwoReadings: the number is ambiguous, as in "2.500 EUR", and `mark` is None.
        UsageError: the currency is unknown or missing, or the price has too many decimals or is too
            large.
        AmbiguousMeasure: the price is per quart, pint, gallon or fluid ounce, and `measure` is
            None.
    """
    plain = " ".join(text.split(" ")).strip()
    if len(plain) > TYPED_MAX:
        raise UsageError(_('"{text}" is not a price', text=shown(text)), _LIKE)
    if " ".join(plain.casefold().split()) in GIFTS:
        return TypedPrice(0, default_currency or "EUR")
    found = find_money(plain)
    if found is None:
        raise UsageError(_('"{text}" is not a price', text=shown(text)), _LIKE)
    per = _for_what(plain, found, measure)
    is_zero = not found.number.strip("0.,")
    currency = _currency(found, default_currency or ("EUR" if is_zero else None))
    if mark is None and isinstance(per, TypedAmount) and per.unit not in (Unit.PIECE, Unit.SEAT):
        mark = "."  # fuel prices are written like "1.499 EUR per l"
    return TypedPrice(_minor(found, currency, mark), currency, per)


def _for_what(
    plain: str, money: Money, measure: Measure | None
) -> TypedAmount | Literal["all"] | None:
    """Parse the quantity that a price is for from the words around the sum, as in "per l".

    Returns "all" for a total price, and None if there are no such words.
    """
    before, after = plain[: money.start].split(), plain[money.end :].strip(" ,.").split()
    while before and before[0].casefold() in ONLY | FOR:
        before = before[1:]
    if before and before[-1].casefold() in FOR:  # "2 for 5 EUR"
        before = before[:-1]
    rest = " ".join(before or after)
    if (before and after) or not (rest[:1].isalnum() or rest[:1] in "/½"):
        raise UsageError(_('"{plain}" is not a price', plain=shown(plain)), _LIKE)
    low = rest.casefold()
    if not low:
        return None
    if low in EACH:
        return TypedAmount(1, Unit.PIECE)
    if low in WHOLE:
        return "all"
    rest = re.sub(r"^(?:de )?l['’]", "la ", rest, flags=re.IGNORECASE)
    low = rest.casefold()
    joined = FOR if low.split()[0] in FOR else PER
    if low in joined or (after and low.split()[0] not in joined and rest[0] != "/"):
        raise UsageError(_('"{plain}" is not a price', plain=shown(plain)), _LIKE)
    for joining in (FOR, PER):  # "for the pair"
        word, __, more = rest.removeprefix("/").strip().partition(" ")
        rest = more if more and word.casefold() in joining else rest.removeprefix("/").strip()
    first = rest.partition(" ")[0].casefold()
    counted = first[:1].isdecimal() or first in NUMBERS or first in PARTS
    return parse_amount(rest if counted else f"1 {rest}", measure)


def _currency(money: Money, default: str | None) -> str:
    """Return the ISO 4217 code of the currency in `money`, or `default` if it names none.

    Raises `UnclearCurrency` if the currency is missing or ambiguous.
    """
    word = money.currency.casefold()
    several = (CENTS if money.is_cents else CURRENCIES).get(word)
    if not word or (money.is_cents and default is None):
        code = default
    elif several is None:
        code = word.upper()
    elif default in several or len(several) == 1:
        code = default if default in several else several[0]
    else:
        raise UnclearCurrency(
            _('"{currency}" stands for several currencies', currency=money.currency),
            _("write the code of three letters, such as {value}", value=several[0]),
            several[0],
        )
    if code is None:
        raise UnclearCurrency("the price names no currency", _LIKE, "EUR")
    decimals_of(code)
    return code


def _minor(money: Money, currency: str, mark: Mark | None) -> int:
    """Convert `money` to minor units, or raise `TwoReadings` if its number is ambiguous."""
    if money.is_cents:
        return to_minor(parse_number(money.number, mark) / 100, currency)
    point, comma = meanings(money.number)
    cents = Fraction(int(money.cents or 0), 100)
    if point is None or comma is None or point == comma:
        return to_minor(((comma if point is None else point) or 0) + cents, currency)
    decimals = decimals_of(currency)
    if mark is None and "." in money.number and decimals == _GROUP:
        mark = "."  # "1.234 KWD" has three decimals
    if mark is None:
        exact = [value for value in (point, comma) if (value * 10**decimals).denominator == 1]
        if len(exact) == 2:
            many, few = max(exact), min(exact)
            readings = (str(many), f"{float(few):.{decimals}f}")
            raise TwoReadings(
                money.number,
                readings,
                _(
                    '"{number} {currency}" may be {many} or {few} {currency}',
                    number=money.number,
                    currency=currency,
                    many=readings[0],
                    few=readings[1],
                ),
            )
        return to_minor(exact[0] if exact else point, currency)
    return to_minor(point if mark == "." else comma, currency)


_GROUP: Final = 3
"""Number of digits in a thousands group."""


# --- time-dependent prices ---------------------------------------------------------------

_LIKE_MOVING: Final = (
    'write it like "4EUR falling to 0 by friday" or '
    '"4EUR falling from tomorrow to 2EUR by friday, then 0 by sunday"'
)
_MOVES: Final = re.compile(r"\s+(?:falling|rising|going)\s+(?=(?:from|to)\s)", re.IGNORECASE)
_FALLS: Final = re.compile(
    r"(?P<first>.+?)\s*,?\s+(?:fällt|fallend|sinkt|steigt)\s+"
    r"(?:bis\s+(?P<by>.+?)\s+auf\s+(?P<to>.+)|auf\s+(?P<price>.+?)\s+bis\s+(?P<until>.+))",
    re.IGNORECASE,
)
"""Matches a time-dependent price in German, such as "4 Euro, fällt bis 20:00 auf 1 Euro"."""
_STEPS: Final = re.compile(r"\s*,?\s+then\s+(?:to\s+)?", re.IGNORECASE)
_STEP: Final = re.compile(r"(?P<price>.+?)\s+by\s+(?P<by>.+)", re.IGNORECASE)
_FROM: Final = re.compile(r"from\s+(?P<start>.+?)\s+to\s+(?P<rest>.+)", re.IGNORECASE)


def parse_terms(
    text: str,
    amount: TypedAmount,
    now_ms: int,
    tz: tzinfo,
    default_currency: str | None = None,
    measure: Measure | None = None,
    mark: Mark | None = None,
) -> Price:
    """Parse a fixed or time-dependent price for a listing of the given `amount`.

    A time-dependent price is interpolated linearly. It starts at `now_ms`, or at the time after
    "from", and passes through each "PRICE by TIME". The later prices use the currency and quantity
    of the first.

    Raises:
        UsageError: a price or time is invalid, the times are not increasing, or there are too many
            steps.
        AmbiguousMeasure: the price is per quart, pint, gallon or fluid ounce, and `measure` is
            None.
    """
    plain = text.strip()
    if len(plain) > TYPED_MAX:
        raise UsageError(_('"{text}" is not a price', text=shown(text)), _LIKE_MOVING)
    if falls := _FALLS.fullmatch(plain):
        to, by = falls["to"] or falls["price"], falls["by"] or falls["until"]
        plain = f"{falls['first']} falling to {to} by {by}"
    first_text, *moves = _MOVES.split(plain, maxsplit=1)
    first = parse_price(first_text, default_currency, measure, mark)
    if not moves:
        return first.price(amount)
    start_ms, rest = now_ms, re.sub(r"^to\s+", "", moves[0], flags=re.IGNORECASE)
    begins = _FROM.fullmatch(moves[0])
    if begins:
        start_ms, rest = parse_moment(begins["start"], now_ms, tz), begins["rest"]
    knots = [(start_ms, first.minor)]
    for step_text in _STEPS.split(rest):
        step = _STEP.fullmatch(step_text)
        if step is None:
            raise UsageError(
                _('"{step_text}" is not a price and a time', step_text=shown(step_text)),
                _LIKE_MOVING,
            )
        at_ms = parse_moment(step["by"], now_ms, tz)
        if at_ms <= knots[-1][0]:
            raise UsageError(
                _('"{by}" is not after the time before it', by=shown(step["by"])),
                "give times that come one after the other",
            )
        knots.append((at_ms, _later(step["price"], first, measure, mark)))
    if len(knots) > KNOTS_MAX:
        raise UsageError(
            _("a price moves at most {value} times", value=KNOTS_MAX - 1), "name fewer times"
        )
    base = first.price(amount)
    return Price(base.minor, base.per_amount, base.currency, tuple(knots))


def _later(text: str, first: TypedPrice, measure: Measure | None, mark: Mark | None) -> int:
    """Parse a later price in a schedule into minor units.

    Its currency and quantity must be omitted or match those of the `first` price.
    """
    later = parse_price(text, first.currency, measure, mark)
    if later.per not in (None, first.per):
        raise UsageError(
            _('"{text}" is for another amount than before', text=shown(text)), "name it once"
        )
    if later.currency != first.currency and later.minor:
        raise UsageError(
            _('"{text}" is in another currency', text=shown(text)), "use one throughout"
        )
    return later.minor


# --- currencies and formatting -----------------------------------------------------------


def decimals_of(currency: str) -> int:
    """Return the number of decimal places of an ISO 4217 currency: EUR 2, JPY 0, KWD 3.

    Raises:
        UsageError: the code is unknown or has no minor unit, like gold and the test codes.
    """
    if currency in DECIMALS:
        return DECIMALS[currency]
    from iso4217 import Currency  # lazy: takes 40 ms to parse the published table

    try:
        exponent = Currency(currency).exponent
    except ValueError:
        exponent = None
    if not isinstance(exponent, int):
        raise UsageError(
            _('"{currency}" is not a currency', currency=shown(currency)),
            "use an ISO 4217 code of three letters, such as EUR, GBP or USD",
        )
    return exponent


def to_minor(number: Fraction, currency: str) -> int:
    """Convert a sum in `currency` to minor units (cents), without rounding.

    Raises:
        UsageError: the currency is unknown, or the sum is negative, too large or not a whole number
            of minor units.
    """
    decimals = decimals_of(currency)
    minor = number * 10**decimals
    if minor.denominator != 1:
        have = {0: "no decimals", 1: "one decimal"}.get(decimals, f"{decimals} decimals")
        raise UsageError(
            _("{currency} has {have}, the price has more", currency=currency, have=have),
            'round it, or give the price of a larger amount, as in "4.99 EUR per 10 pieces"',
        )
    if not 0 <= minor <= AMOUNT_MAX:
        raise UsageError("the price is below 0 or beyond counting", _LIKE)
    return int(minor)


def show_money(minor: int, currency: str) -> str:
    """Format a sum in minor units as "4.00 EUR" or "400 JPY", or zero as "free"."""
    if minor == 0:
        return "free"
    try:
        decimals = decimals_of(currency)
    except UsageError:  # a peer's listing may name an unknown currency
        return _("{minor} minor units of {currency}", minor=minor, currency=currency)
    whole, rest = divmod(minor, 10**decimals)
    return f"{whole}.{rest:0{decimals}} {currency}" if decimals else f"{whole} {currency}"


def show_price(price: Price, unit: Unit, at_ms: int) -> str:
    """Format a price as of `at_ms`, such as "4.00 EUR per 946 ml", "2.00 EUR each" or "free"."""
    money = show_money(price.minor_at(at_ms), price.currency)
    if money == "free":
        return money
    if price.per_amount == 1 and unit is Unit.PIECE:
        return f"{money} each"
    return f"{money} per {show_amount(TypedAmount(price.per_amount, unit)).removeprefix('1 ')}"


# Locating a sum of money in text: a number next to a currency symbol, code or word.


class Money(NamedTuple):
    """A sum of money found in a text, with its position.

    Args:
        start: the index of its first character.
        end: the index after its last character.
        number: the number in digits, with its separators as typed.
        currency: the adjacent currency word, code or symbol, or "".
        is_cents: whether `currency` names the minor unit, as in "50 cents".
        cents: the two digits after the currency in a form such as "3 euro 50", or "".
    """

    start: int
    end: int
    number: str
    currency: str = ""
    is_cents: bool = False
    cents: str = ""


_TOKEN: Final = re.compile(
    rf"[1-9][0-9]{{0,2}}(?: [0-9]{{3}})+(?![0-9])(?:[.,][0-9]+)?|{DIGITS}|[^\W\d_]*[$€£¥₹₺₩¢]"
    r"|[^\W\d_]+|[.,]?\s?[-–—]+|\S"
)
_CODE: Final = 3
"""Number of letters in an ISO 4217 currency code."""
_NO_CODES: Final = PER | FOR | ONLY | frozenset({"all", "and", "und", "ea", "lot", "tot"})


def find_money(text: str) -> Money | None:
    """Locate the sum of money in `text`, or return None if there is none.

    The candidates, in order of preference, are digits next to a currency, a number word before a
    currency, and a bare number. A number with a currency on both sides gives None.
    """
    tokens = [(found.start(), found.end(), found[0]) for found in _TOKEN.finditer(text)]
    digits = [at for at, (_, _, token) in enumerate(tokens) if token[0].isdecimal()]
    for at in digits:
        sign = at - 1 - (at > 1 and tokens[at - 1][2] == ".")  # "Fr. 45.50"
        before = tokens[sign][2] if at else ""
        after = tokens[at + 1][2] if at + 1 < len(tokens) else ""
        end = at + 1
        if after.strip(" .,-–—") == "" and after[-1:] in ("-", "–", "—"):  # "5,-"
            after, end = tokens[at + 2][2] if at + 2 < len(tokens) else "", at + 2
            first, last, typed = tokens[at]  # ",-" means no cents, so "14.500,-" is 14500
            tokens[at] = first, last, re.sub("[.,](?=[0-9]{3}(?![0-9]))", "", typed)
        if _names(before) and _names(after):
            return None
        if _names(after):
            return _with_cents(tokens, at, at, end, after)
        if _names(before):
            return _with_cents(tokens, sign, at, end - 1, before)
    for at, (start, __, token) in enumerate(tokens[:-1]):
        number = NUMBERS.get(token.casefold())
        beside = tokens[at + 1][2]
        if number is not None and number.denominator == 1 and _names(beside, known=True):
            is_cents = beside.casefold() in CENTS
            return Money(start, tokens[at + 1][1], str(number), beside, is_cents)
    return _bare(tokens, digits)


def _names(word: str, *, known: bool = False) -> bool:
    """Return whether `word` is a currency word or symbol, or could be a three-letter code.

    With `known`, only the words and symbols in the currency tables count.
    """
    low = word.casefold()
    if low in CURRENCIES or low in CENTS:
        return True
    is_code = len(low) == _CODE and low.isalpha() and (low not in _NO_CODES or word == "ALL")
    return is_code and not known


def _with_cents(
    tokens: list[tuple[int, int, str]], first: int, at: int, last: int, currency: str
) -> Money:
    """Build a `Money` from the tokens `first` to `last`, adding any two-digit cents that follow."""
    is_cents = currency.casefold() in CENTS and currency.casefold() not in CURRENCIES
    cents = tokens[last + 1][2] if last + 1 < len(tokens) and last > at else ""
    if is_cents or not re.fullmatch("[0-9]{2}", cents) or not tokens[at][2].isdecimal():
        cents = ""
    else:
        last += 1
        last += last + 1 < len(tokens) and tokens[last + 1][2].casefold() in CENTS
    return Money(tokens[first][0], tokens[last][1], tokens[at][2], currency, is_cents, cents)


def _bare(tokens: list[tuple[int, int, str]], digits: list[int]) -> Money | None:
    """Return the number that is the price in a text without a currency, or None.

    This is the first number, except in a form such as "2 for 5", where it is the second.
    """
    if not digits:
        return None
    at = digits[0]
    if len(digits) > 1 and any(
        token.casefold() in FOR for _, _, token in tokens[digits[0] : digits[1]]
    ):
        at = digits[1]
    start, end, number = tokens[at]
    if at + 1 < len(tokens) and tokens[at + 1][2][-1] in "-–—":  # "5,-"
        end = tokens[at + 1][1]
    return Money(start, end, number)
