"""Parses a sentence into an intent and slot values, or into a clarifying question.

Parsing has no side effects and needs neither a running node nor a clock. `tagger` predicts the
intent and a slot label for each token, and `slot_values` and `time_slots` convert the labelled
spans to values. The result is a question if the tagger is unsure, a value cannot be parsed, a
required field is missing or a word is unaccounted for.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from datetime import timedelta
from functools import cache
from typing import Any, Final, NamedTuple

from passby.node.nlu import slot_values
from passby.node.nlu.clarification import UnclearError, ask_if_unclear, ask_of_ride, left_over
from passby.node.nlu.parse_result import Question, ReadSentence, SaidMeaning
from passby.node.nlu.relabelling import relabelled
from passby.node.nlu.slot_values import Writing
from passby.node.nlu.tagger import TOKEN, Tagged, network
from passby.node.nlu.time_slots import past, when
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.am_pm import with_half_of_day
from passby.node.parsing.ambiguity import UNKNOWN, LocaleConventions
from passby.node.parsing.amount_words import CONTAINERS, NUMBERS, PARTS
from passby.node.parsing.calendar_words import DAYS_ON, EACH_WEEK, SHORT_WEEKDAYS, WEEKDAYS
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.table_loader import words
from passby.protocol.i18n import gettext as _

__all__ = ["KnownHere", "Question", "ReadSentence", "read"]

DEED_SURE: Final = 0.6
"""Minimum probability of the top intent. Below it, the parser asks for clarification."""
DEED_AHEAD: Final = 2.0
"""Factor by which the top intent must be more probable than the runner-up."""
WORD_SURE: Final = 0.4
"""Minimum confidence in a span's slot label. Below it, the parser asks about the span."""
REASON_SURE: Final = 0.8
"""Confidence below which a span tagged as a reason is suspected of naming the item.

For example, the reason in "no to anna, the lamp has a crack" also names the lamp.
"""
_REFUSING: Final = words("decline dispute refund")
_NAMING: Final = re.compile(r"(?i)(?:the|der|die|das|de|het) ")
PUBLISHED: Final = words("sell give lend swap seats request borrow ride")
"""Intents that publish a listing. Extra words can go into the listing's description."""
_TOLD: Final = words("""
    handover receive return paid got_paid nobody_came refund dispute rate status owed close find
    answer
""")
"""Intents that take no time field. A time in such a sentence is treated as a remark."""
_LOANS: Final = words("lend borrow")
_A_WHILE: Final = re.compile(
    r"(?i)(?:for|für|voor) (?:a few|some|several|ein paar|einige|een paar) (?:days|tage|dagen)"
)
"""Matches a vague loan period such as "for a few days".

It is kept as a remark instead of being parsed, so the loan has the default length of a week.
"""
_NAMES: Final = words("thing who place name for about")
_COMING: Final = re.compile(r"(?i)\b(?:com(?:e|ing)|drop|pop|stop(?:ping)?|swing|pass) $")
"""Matches a verb after which "by" is not a deadline: "I'll come by tomorrow"."""
_SMALL: Final = {
    "en": words("the a an for and to i my is of on at with can you it in from"),
    "de": words("der die das und für ein eine ich zu mit ist von am im verkaufe suche den um bis"),
    "nl": words("de het een en voor ik te met van is op om tot mijn koop gezocht naar"),
    "fr": words("le la les un une et pour je à de du des mon ma est avec vends cherche"),
    "es": words("el la los las un una y para por de mi es con vendo busco hasta"),
}


class KnownHere(NamedTuple):
    """The local context that the parser uses to disambiguate a sentence.

    Args:
        currency: the currency of prices that do not name one.
        habits: the local conventions for writing numbers and dates.
        people: the names of known neighbours.
        things: the names of listed items.
    """

    currency: str = "EUR"
    habits: LocaleConventions = UNKNOWN
    people: Collection[str] = ()
    things: Collection[str] = ()


def read(
    text: str, now: Now, known: KnownHere | None = None, *, do: str = ""
) -> ReadSentence | Question:
    """Parse a sentence, and return its intent and values or a clarifying question.

    Args:
        text: the sentence as typed.
        now: the reference time and time zone for expressions such as "tomorrow".
        known: the local context, or None for the defaults of `KnownHere`.
        do: an intent to use instead of the tagger's prediction, if the caller already knows it.
    """
    if len(text) > SENTENCE_MAX:
        return Question(_("Say it in at most {most} characters.", most=SENTENCE_MAX))
    if not TOKEN.search(text):
        return Question(_("What do you want to do?"))
    try:
        return _read(text, now, known or KnownHere(), do)
    except UnclearError as unclear:
        return unclear.question


def is_for_all(text: str) -> bool:
    """Return whether text probably publishes a listing, that is, an offer or a request."""
    return says_one_of(text, PUBLISHED)


def says_one_of(text: str, wanted: Collection[str]) -> bool:
    """Return whether the intents in `wanted` have a total probability above `DEED_SURE`."""
    deeds = network().labelled(text)[0] if TOKEN.search(text) else {}
    return sum(deeds.get(one, 0) for one in wanted) > DEED_SURE


def likely_deed(text: str) -> str:
    """Return the most probable intent of a sentence, however low its probability is."""
    deeds = network().labelled(text)[0] if TOKEN.search(text) else {"none": 1.0}
    return max(deeds, key=deeds.__getitem__)


def _read(text: str, now: Now, known: KnownHere, told: str) -> ReadSentence:
    deeds, tagged = network().labelled(text)
    told = told or ("sell" if _is_service(text, tagged) else "")
    try:
        do, then = (told, "") if told else _deed(_by_price(deeds, tagged), text)
    except UnclearError:  # an unknown word may be the cause, so ask about it first
        for word in words_of(
            "".join(text[one.start : one.end] + " " for one in tagged if not one.label)
        ):
            if not _is_idle(word):
                raise left_over(word.text) from None
        raise
    found = _CollectedValues(do, text, now, writing_of(text, known))
    tagged = relabelled(tagged, text, is_edit=do == "edit", is_published=do in PUBLISHED)
    ask_of_ride(do, text, tagged)
    for one in tagged:
        found.take(_known(one, text, known))
    values = found.values_together()
    do = found.do
    said = frozenset(map(str.casefold, found.idle))
    if (do in PUBLISHED and _DONE & said) or (do in _HAS_HAPPENED and _NOT & said):
        # "I sold my stick" is not an offer, and "Kofi didnt pay" is not a payment
        raise left_over(text)
    if do in _PAYING and "thing" not in values and _ON_LOAN & said:
        raise left_over(text)  # "I lent Dora 20 euro" is not a payment
    if do in _WANTED and _HAVING.search(text[: text.find(found.said.get("thing", "\n"))]):
        raise left_over(text)  # "I have a waffle iron" is not a request for one
    if do == "edit" and "amount" in values and _DONE & said and not _LEFT & said:
        do = "close"  # "sold one lamp" counts the items sold, not those left
    if do not in PUBLISHED:
        _ask_if_missed(found.idle, values, known)
    elif (
        "who" in values
        and do not in _WITH_WHOM
        and _TOWARDS.search(text[: text.index(found.said["who"])])
    ):
        raise left_over(found.said["who"])  # "lend my drill to anna" must not become a public offer
    ask_if_unclear(do, text, values, found.said, now)
    if values.get("currency") == "EUR":
        del values["currency"]  # EUR is implied when a result has no currency
    do, values = _settled(do, values, now)
    if then:
        values["then"] = then
    idle, because = tuple(found.idle), tuple(found.because)
    unused = (*idle, *(word.text for one in because for word in words_of(one)))
    small = frozenset().union(_BESIDE, *_SMALL.values()) - _SPEAKING
    is_ad = do in PUBLISHED and small.issuperset(word.casefold() for word in idle)
    return ReadSentence(do, values, found.said, unused, because, is_ad=is_ad)


def _is_service(text: str, tagged: list[Tagged]) -> bool:
    """Return whether a sentence offers a weekly service, as in "I can ... on mondays".

    The sentence must name the service and must not name a person.
    """
    said, labels = text.casefold().split(), {one.label for one in tagged}
    is_weekly = any(word.strip(",.") in EACH_WEEK for word in said)
    return said[:2] in _ABLE and is_weekly and "thing" in labels and "who" not in labels


_ABLE: Final = (["i", "can"], ["we", "can"], ["ich", "kann"], ["ik", "kan"])
_DONE: Final = words("sold gave lent swapped verkauft verschenkt verkocht weggegeven vendu vendido")
_WITH_WHOM: Final = words("borrow swap")
"""Publishing intents that may instead refer to the item of one named neighbour."""
_PAYING: Final = words("paid got_paid refund")
_HAS_HAPPENED: Final = _PAYING | words("handover receive return")
_NOT: Final = words("not never nicht niet didn't didnt hasn't hasnt haven't havent")
_PAID_TO: Final = re.compile(r"(?i)\b(?:paid|habe?|heb) $")
"""Matches "paid " just before a name. With a price, the name is the payee, not an item."""
_ON_LOAN: Final = words("""
    lent lend loaned borrowed geliehen verliehen geleend uitgeleend prêté emprunté prestado prestó
""")
_WANTED: Final = words("request borrow wish find")
_HAVING: Final = re.compile(
    r"(?i)^(?:i|we|ich|wir|ik|wij)(?: have|'ve| haben?| heb| hebben)(?: got)?"
    r"(?: an?| eine?n?| een)? $"
)
_LEFT: Final = words("""
    left remaining only still all but except have noch nur übrig bis ausser außer nog alleen over op
    reste restent plus queda quedan solo
""")
_PAIRS: Final = words("pair pairs paar paare paire paires par pares")
_OF_A_PAIR: Final = 2
_BESIDE: Final = words("free per pro max gratis kostenlos umsonst gratuit person")
_SPEAKING: Final = words("i ich ik je can")


def _by_price(deeds: dict[str, float], tagged: list[Tagged]) -> dict[str, float]:
    """Return the intent probabilities, with two confusable pairs decided by the price.

    With a price, `bid` wins over `buy` and `sell` wins over `give`. Without a price it is the
    reverse. The winner gets the pair's combined probability. A pair is left alone if one of its
    intents is far less probable than the other.
    """
    has_price = any(one.label == "price" for one in tagged)
    found = dict(deeds)
    for with_price, without in (("bid", "buy"), ("sell", "give")):
        both = found[with_price] + found[without]
        if min(found[with_price], found[without]) * _FAR > both:
            found[with_price], found[without] = (both, 0.0) if has_price else (0.0, both)
    return found


_FAR: Final = 10
"""A price decides between two intents only if each has more than 1/N of their total."""


_NO_DEED: Final = ("unclear", "none")


def _deed(deeds: dict[str, float], text: str) -> tuple[str, str]:
    """Return the top intent and, for a `rule` intent, the action that the rule performs.

    Raises:
        UnclearError: no supported intent is a clear winner.
    """
    chances: dict[str, float] = {}
    for name, chance in deeds.items():
        plain = name.partition(":")[0]
        chances[plain] = chances.get(plain, 0) + chance
    (do, likely), (other, less), *__ = sorted(chances.items(), key=lambda one: -one[1])
    is_open = likely < DEED_SURE or likely < DEED_AHEAD * less
    if do in _NO_DEED or (is_open and other in _NO_DEED):
        raise left_over(text)
    if is_open:
        question = _(
            'Do you mean "{first}" or "{second}"? Say it with that word.',
            first=do.replace("_", " "),
            second=other.replace("_", " "),
        )
        raise UnclearError(question, is_left=True)
    if do != "rule":
        return do, ""
    rules = {name: chance for name, chance in deeds.items() if name.startswith("rule:")}
    then = max(rules, key=rules.__getitem__).partition(":")[2]
    if then == "other":
        raise left_over(text)
    return do, then


def _known(one: Tagged, text: str, known: KnownHere) -> Tagged:
    """Return the span, relabelled as a person or an item if its text is a known name."""
    name = slot_values.name(text[one.start : one.end]).casefold()
    if one.label in ("who", "thing", "name") and _owner(name) in map(str.casefold, known.people):
        return one._replace(label="who", sure=1)
    if one.label in ("who", "thing") and name in map(str.casefold, known.things):
        return one._replace(label="thing", sure=1)
    return one


def _ask_if_missed(idle: list[str], values: dict[str, Any], known: KnownHere) -> None:
    """Raise `UnclearError` if an ignored word is the last word of a known person or item.

    The check is skipped for a field (`who` or `thing`) that the sentence already fills.
    """
    for field, names in (("who", known.people), ("thing", known.things)):
        called = {name.casefold().split()[-1] for name in names if name.strip()}
        missed = [word for word in idle if word.casefold() in called]
        if missed and field not in values:
            raise left_over(missed[0])


def writing_of(text: str, known: KnownHere) -> Writing:
    """Return the conventions for parsing the sentence's numbers and prices.

    The language is guessed by counting common function words.
    """
    said = [word.low for word in words_of(text)]
    language = max(_SMALL, key=lambda one: sum(word in _SMALL[one] for word in said))
    return Writing(known.currency, known.habits.mark, language)


def _is_idle(word: TypedWord) -> bool:
    """Return whether a word has no digits and is known to the tagger as filler."""
    parts = re.findall(r"[^\W\d_]+", word.low)
    return bool(parts) and not re.search(r"\d", word.low) and network().idle.issuperset(parts)


def _settled(do: str, values: dict[str, Any], now: Now) -> tuple[str, dict[str, Any]]:
    """Normalise the intent and its fields, and derive the fields that follow from others."""
    if do == "close" and "amount" in values:  # "two of the chairs are gone"
        do, values["amount_by"] = "edit", -values.pop("amount")
    if do == "buy" and "lasts" in values and "amount" not in values:  # "lessons for 90 minutes"
        values |= {"amount": values.pop("lasts"), "unit": "hour"}
    if do == "rule" and "lasts" in values:  # "ten a week"
        values["every"] = round(values.pop("lasts") / 24)
    if do == "later" and "until" in values and "from" not in values:
        values.setdefault("at", values.pop("until"))
    if do == "pause" and "lasts" in values:
        end = from_ms(now.ms, now.tz) + timedelta(hours=values["lasts"])
        is_days = values["lasts"] % 24 == 0
        values["until"] = end.date().isoformat() if is_days else end.isoformat()[:16]
    if do in PUBLISHED:
        if do not in _WITH_WHOM:
            values.pop("who", None)  # the name is probably the user's signature
        if values.get("price") == 0:
            del values["price"]
            do = "give" if do == "sell" else do
    return do, values


_JOINING: Final = words(
    "with of for and in from mit von für und aus met van voor en de avec pour con y"
)
"""Words that can join two parts of an item name: "pots with rosemary"."""


_THAT: Final = words("quote the your that this das die der den deine de het je jouw")
"""Words that show that a quote is for one specific job, and is not a public offer."""
_ASKING: Final = words("""
    ask asking question know find tell curious frag frage fragen wissen vraag vragen weten demande
    pregunta about
""")
"""Words that introduce a question for another person, as in "ask Bo whether ..."."""


_TOWARDS: Final = re.compile(r"(?i)\b(?:to|for|an|für|aan|voor|à|pour|a|para) $")
_LEAVING: Final = words("sell give")
"""Intents for which Dutch "voor vrijdag" means "before Friday" instead of "for Friday".

An item has to go before that day, whereas a babysitter is wanted on it.
"""
_AND: Final = words("and or und oder en of et ou y o")
_MINUS: Final = re.compile(r"(?<!\S)[-\u2212\u2013]$")
"""Matches a minus sign just before a value. Negative values are rejected."""


@cache
def _never_idle() -> frozenset[str]:
    """Return the words for days, numbers and currencies, which must never count as filler."""
    days = WEEKDAYS.keys() - SHORT_WEEKDAYS | DAYS_ON.keys()
    numbers = {word for word, number in NUMBERS.items() if number > 1}
    return frozenset().union(days, numbers, PARTS, CURRENCIES, _BOTH) - _ALSO_VERBS


_BOTH: Final = words("both beide allebei")
_ALSO_VERBS: Final = words("won")


class _CollectedValues:
    """Accumulates the fields of a sentence from its labelled spans."""

    def __init__(self, do: str, text: str, now: Now, writing: Writing) -> None:
        self.do = do
        self.text = text
        self.now = now
        self.writing = writing
        self.values: dict[str, Any] = {}
        self.said: dict[str, str] = {}
        self.idle: list[str] = []
        self.because: list[str] = []
        self._times: list[str] = []
        self._told: tuple[int, int] | None = None
        self._thing_end = 0
        self._listed = 0
        self._jars_at: int | None = None
        self._jars = ""
        self._unsure = ""

    def take(self, one: Tagged) -> None:
        """Process the next labelled span of the sentence.

        Raises:
            UnclearError: the span is uncertain, unaccounted for, ambiguous or cannot be parsed.
        """
        raw, before = self.text[one.start : one.end], self.text[: one.start]
        if one.sure < WORD_SURE:
            raise left_over(raw)
        if one.label in ("", "old"):
            self._take_idle(raw, is_old=bool(one.label))
        elif one.label == "why" and raw.casefold() in _JOINING:
            self.idle.append(raw)  # joins two parts of a name
        elif one.label == "why" or (one.label == "left" and self.do in PUBLISHED):
            self.because.append(raw)
            if one.sure < REASON_SURE or _NAMING.match(raw):
                self._unsure = raw
        elif one.label == "left":
            raise left_over(raw)
        elif one.label == "time":
            self._times.append(raw.removeprefix("by ") if _COMING.search(before) else raw)
        elif one.label == "text":
            self._told = (self._told[0] if self._told else one.start, one.end)
        elif one.label in _NAMES:
            self._take_name("thing" if one.label == "about" else one.label, raw, one.end)
            is_asked = self._told and not re.search("[?:]", self.text[self._told[1] : one.start])
            if self._told and is_asked and one.label in ("about", "thing"):
                self._told = (self._told[0], one.end)
        else:
            self._take_value(one.label, raw, one.end)

    def _take_idle(self, raw: str, *, is_old: bool) -> None:
        """Record filler words, and raise `UnclearError` for any word that may carry meaning.

        Words of a former value (`is_old`) are always accepted.
        """
        for word in words_of(raw):
            if not is_old and (not _is_idle(word) or word.low in _never_idle()):
                raise left_over(word.text)
            self.idle.append(word.text)

    def _take_name(self, field: str, raw: str, end: int) -> None:
        if field == "thing" and self._jars_at is not None and field not in self.values:
            raw = self.text[self._jars_at : end]
        name, before = slot_values.name(raw), self.values.get(field)
        if field == "who":
            name = _owner(name)
        if before is not None and before.casefold() != name.casefold():
            if field != "thing":
                raise left_over(raw)
            between = self.text[self._thing_end : end - len(raw)].split()
            gap = " ".join(word for word in between if word not in slot_values.ARTICLES)
            # "plates of soup": "of" is also Dutch for "or"
            is_counted = before.casefold() in CONTAINERS
            if gap in _AND and self.do not in PUBLISHED and not is_counted:
                raise left_over(f"{before} {gap} {name}")  # two items, but an action takes only one
            self._listed += gap == ","
            if self._listed > 1 or (gap == "," and before.casefold() in CONTAINERS):
                raise _several(raw)
            if gap in _JOINING or (gap, self.do) == ("to", "request"):
                name = f"{before} {gap} {name}"
            elif before.casefold() not in CONTAINERS:  # "5 more jars to the honey"
                name = f"{before} {name}"
        self.values[field] = name
        self._thing_end = end
        self.said.setdefault(field, raw)

    def _take_value(self, label: str, raw: str, end: int) -> None:
        found = self._meaning(label, raw)
        has_number = self.text[: end - len(raw)].rstrip()[-1:].isdecimal()
        if found is None and raw.casefold() in CONTAINERS and label == "amount" and not has_number:
            if "thing" in self.values and self.text[self._thing_end : end - len(raw)] == ", ":
                raise _several(raw)  # "plates, cups"
            self._jars_at, self._jars = end - len(raw), raw  # "my box of comics"
            return
        if found is None or _MINUS.search(self.text[: end - len(raw)]):
            raise left_over(raw)
        if found.doubt:
            raise UnclearError(found.doubt, raw)
        if "container" in found.fields:  # a container belongs to the name: "jars of jam"
            del found.fields["container"]
            first, *_, jars = words_of(raw)
            is_one = first.low in slot_values.ARTICLES  # "a jar" is not an explicit amount
            at = 0 if is_one else jars.start
            self._jars_at = end - len(raw) + at if label == "amount" else None
            self._jars = jars.text
            if is_one and label == "amount":
                return
        elif label == "amount" and self.do in PUBLISHED and found.fields.keys() == {"amount"}:
            _, *named = words_of(raw)
            if named[1:] and named[-1].low in CONTAINERS:  # "3 big crates" of beer
                self._jars_at = end - len(raw) + named[0].start
        if found.fields.get("unit") == "seat" and self.do not in ("ride", "seats"):
            raise left_over(raw)  # "chairs for two people"
        for field, value in found.fields.items():
            if self.values.setdefault(field, value) != value:
                raise left_over(raw)  # conflicting values, such as two prices
            self.said.setdefault(field, raw)

    def _meaning(self, label: str, raw: str) -> SaidMeaning | None:
        match label:
            case "price":
                return slot_values.price(raw, self.writing)
            case "per":
                return slot_values.per(raw)
            case "amount":
                found = slot_values.amount(raw)
                return found or (slot_values.people(raw) if self.do in ("ride", "seats") else None)
            case "deposit":
                return _renamed(slot_values.price(raw, self.writing), "price", "deposit")
            case "change":
                return slot_values.change(raw, self.writing, self.text)
            case "more":
                return slot_values.more(raw)
            case "most":
                return _renamed(slot_values.amount(raw), "amount", "at_most")
            case "foramount":
                found = _renamed(slot_values.amount(raw), "amount", "for_amount")
                return _renamed(found, "unit", "for_unit")
            case _:
                return slot_values.stars(raw)

    def values_together(self) -> dict[str, Any]:
        """Return the final fields, including those that depend on several spans.

        May also change the intent in `self.do` from `quote` to `sell`.

        Raises:
            UnclearError: a time is invalid or ambiguous, or a reason may contain the item's name.
        """
        is_question = self.do == "ask" and not _ASKING.intersection(map(str.casefold, self.idle))
        if self._told and is_question and ":" not in self.text:
            self._told = (0, len(self.text))  # "does kim still have the bookshelf"
        if self._told:
            self.said["text"] = self.text[slice(*self._told)]
            self.values["text"] = self.said["text"].strip(" \"'“”:,")
        is_open = "who" not in self.values and "per" in self.values
        if self.do == "quote" and is_open and not _THAT.intersection(map(str.casefold, self.idle)):
            self.do = "sell"  # "I can fix bikes, 15 euro an hour" is a public offer
        if self._jars and not self.values.keys() & {"thing", "place"}:
            self.values["thing"] = self.said["thing"] = self._jars  # "only four crates left"
        before = self.text[: self.text.find(self.said.get("thing", "\n"))]
        is_paid = self.do == "paid" and self.values.keys() >= {"thing", "price"}
        if is_paid and "who" not in self.values and _PAID_TO.search(before):
            self.values["who"], self.said["who"] = self.values.pop("thing"), self.said.pop("thing")
        first = str(self.values.get("thing", "")).casefold().partition(" ")[0]
        if self.values.get("per") == _OF_A_PAIR and first in _PAIRS:
            self.values["per"] = 1  # "4 pairs of mittens" are counted and priced by the pair
        if self._unsure and self.do in _REFUSING and "thing" not in self.values:
            raise left_over(self._unsure)
        is_vague = self.do in _LOANS and _A_WHILE.fullmatch(" ".join(self._times))
        if self._times and (self.do in _TOLD or is_vague):
            self.because += self._times
        elif self._times:
            self._take_times()
        return self.values

    def _take_times(self) -> None:
        read_all = past if self.do == "totals" else when
        if len(self._times) > 1:
            each = [when(one, self.now) for one in self._times]
            if all(one is not None and "day" in one.fields for one in each):
                raise left_over(" / ".join(self._times))
        raw = " ".join(self._times)
        plain = re.sub(r"(?i)^voor (?=[a-z]+$)", "before ", raw) if self.do in _LEAVING else raw
        found = read_all(with_half_of_day(plain, self.text), self.now)
        if found is None:
            raise left_over(raw)
        if found.doubt:
            raise UnclearError(found.doubt, raw)
        fields = {key: value for key, value in found.fields.items() if key != "day"}
        self.values = fields | self.values
        self.said |= dict.fromkeys(fields, raw)


def _several(last: str) -> UnclearError:
    return UnclearError(_("Are these several things? Say each in a sentence."), last)


def _owner(word: str) -> str:
    """Strip a possessive ending, so that "Anna's" becomes "Anna"."""
    return re.sub(r"['’]s?$", "", word)


def _renamed(found: SaidMeaning | None, field: str, name: str) -> SaidMeaning | None:
    """Return a parsed value with the key `field` renamed to `name`. None is passed through."""
    if found is None:
        return None
    fields = {name if key == field else key: value for key, value in found.fields.items()}
    return SaidMeaning(fields, found.doubt)
