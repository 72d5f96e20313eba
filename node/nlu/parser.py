"""Reads a sentence: the one place where what people type becomes something to do.

Nothing is done here, and no node or clock is needed. `tagger` tells what the sentence is about, and
what each word stands for; `meanings` and `when` make values of these words. Where the tagger is not
sure, a value cannot be read, or something is missing or left over, the answer is a question.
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
"""How likely a deed must be; below, it is asked which is meant."""
DEED_AHEAD: Final = 2.0
"""How many times likelier than the next one."""
WORD_SURE: Final = 0.4
"""How likely the label of each word must be."""
REASON_SURE: Final = 0.8
"""How likely a reason must be one: "no to anna, the lamp has a crack" also names the lamp."""
_REFUSING: Final = words("decline dispute refund")
_NAMING: Final = re.compile(r"(?i)(?:the|der|die|das|de|het) ")
PUBLISHED: Final = words("sell give lend swap seats request borrow ride")
"""Deeds whose sentence neighbours read, with all that it says besides."""
_TOLD: Final = words("""
    handover receive return paid got_paid nobody_came refund dispute rate status owed close find
    answer
""")
"""Deeds to which it does not matter when something was."""
_LOANS: Final = words("lend borrow")
_A_WHILE: Final = re.compile(
    r"(?i)(?:for|für|voor) (?:a few|some|several|ein paar|einige|een paar) (?:days|tage|dagen)"
)
"""No length, but words for the others: a loan lasts a week unless more is said."""
_NAMES: Final = words("thing who place name for about")
_COMING: Final = re.compile(r"(?i)\b(?:com(?:e|ing)|drop|pop|stop(?:ping)?|swing|pass) $")
"""What makes a "by" behind it no end: "I'll come by tomorrow"."""
_SMALL: Final = {
    "en": words("the a an for and to i my is of on at with can you it in from"),
    "de": words("der die das und für ein eine ich zu mit ist von am im verkaufe suche den um bis"),
    "nl": words("de het een en voor ik te met van is op om tot mijn koop gezocht naar"),
    "fr": words("le la les un une et pour je à de du des mon ma est avec vends cherche"),
    "es": words("el la los las un una y para por de mi es con vendo busco hasta"),
}


class KnownHere(NamedTuple):
    """What a home knows that decides what words mean.

    Args:
        currency: of money that names none.
        habits: how numbers and dates are written there.
        people: names of neighbours.
        things: names of what is on offer.
    """

    currency: str = "EUR"
    habits: LocaleConventions = UNKNOWN
    people: Collection[str] = ()
    things: Collection[str] = ()


def read(
    text: str, now: Now, known: KnownHere | None = None, *, do: str = ""
) -> ReadSentence | Question:
    """Return what a sentence means, or what must be asked first.

    Args:
        text: what was typed.
        now: from when "tomorrow" counts, and the clock on the wall.
        known: what the home knows; people write as most do where it is None.
        do: the deed, where something else than the words has told it.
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
    """Tell whether words probably put something on offer, or ask everybody for it."""
    return says_one_of(text, PUBLISHED)


def says_one_of(text: str, wanted: Collection[str]) -> bool:
    """Tell whether words probably say one of these deeds."""
    deeds = network().labelled(text)[0] if TOKEN.search(text) else {}
    return sum(deeds.get(one, 0) for one in wanted) > DEED_SURE


def likely_deed(text: str) -> str:
    """Return what a sentence is most probably about, however little that says."""
    deeds = network().labelled(text)[0] if TOKEN.search(text) else {"none": 1.0}
    return max(deeds, key=deeds.__getitem__)


def _read(text: str, now: Now, known: KnownHere, told: str) -> ReadSentence:
    deeds, tagged = network().labelled(text)
    told = told or ("sell" if _is_service(text, tagged) else "")
    try:
        do, then = (told, "") if told else _deed(_by_price(deeds, tagged), text)
    except UnclearError:  # a word that nobody knows may be why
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
        raise left_over(text)  # "I sold my stick" offers nothing, "Kofi didnt pay" confirms nothing
    if do in _PAYING and "thing" not in values and _ON_LOAN & said:
        raise left_over(text)  # "I lent Dora 20 euro" pays for nothing
    if do in _WANTED and _HAVING.search(text[: text.find(found.said.get("thing", "\n"))]):
        raise left_over(text)  # who has a waffle iron does not look for one
    if do == "edit" and "amount" in values and _DONE & said and not _LEFT & said:
        do = "close"  # "sold one lamp": so many are gone, and not left
    if do not in PUBLISHED:
        _ask_if_missed(found.idle, values, known)
    elif (
        "who" in values
        and do not in _WITH_WHOM
        and _TOWARDS.search(text[: text.index(found.said["who"])])
    ):
        raise left_over(found.said["who"])  # "lend my drill to anna" is for nobody else
    ask_if_unclear(do, text, values, found.said, now)
    if values.get("currency") == "EUR":
        del values["currency"]  # which is meant where a reading names none
    do, values = _settled(do, values, now)
    if then:
        values["then"] = then
    idle, because = tuple(found.idle), tuple(found.because)
    unused = (*idle, *(word.text for one in because for word in words_of(one)))
    small = frozenset().union(_BESIDE, *_SMALL.values()) - _SPEAKING
    is_ad = do in PUBLISHED and small.issuperset(word.casefold() for word in idle)
    return ReadSentence(do, values, found.said, unused, because, is_ad=is_ad)


def _is_service(text: str, tagged: list[Tagged]) -> bool:
    """Tell whether somebody says what they can do each week, and for nobody in particular."""
    said, labels = text.casefold().split(), {one.label for one in tagged}
    is_weekly = any(word.strip(",.") in EACH_WEEK for word in said)
    return said[:2] in _ABLE and is_weekly and "thing" in labels and "who" not in labels


_ABLE: Final = (["i", "can"], ["we", "can"], ["ich", "kann"], ["ik", "kan"])
_DONE: Final = words("sold gave lent swapped verkauft verschenkt verkocht weggegeven vendu vendido")
_WITH_WHOM: Final = words("borrow swap")
"""Published deeds that may still be meant for one neighbour's thing."""
_PAYING: Final = words("paid got_paid refund")
_HAS_HAPPENED: Final = _PAYING | words("handover receive return")
_NOT: Final = words("not never nicht niet didn't didnt hasn't hasnt haven't havent")
_PAID_TO: Final = re.compile(r"(?i)\b(?:paid|habe?|heb) $")
"""Before a sum, a name without an article behind these is of who has got it."""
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
    """Return the chances of the deeds, where a price decides between two that are alike.

    Who takes a thing for a price that they name bids for it; what has a price is no gift.
    """
    has_price = any(one.label == "price" for one in tagged)
    found = dict(deeds)
    for with_price, without in (("bid", "buy"), ("sell", "give")):
        both = found[with_price] + found[without]
        if min(found[with_price], found[without]) * _FAR > both:
            found[with_price], found[without] = (both, 0.0) if has_price else (0.0, both)
    return found


_FAR: Final = 10
"""A deed that is so many times less likely is not meant, whatever the price says."""


_NO_DEED: Final = ("unclear", "none")


def _deed(deeds: dict[str, float], text: str) -> tuple[str, str]:
    """Return the deed that is meant, and what a rule does."""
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
    """Return words with the label that they have at home, where they name somebody or something."""
    name = slot_values.name(text[one.start : one.end]).casefold()
    if one.label in ("who", "thing", "name") and _owner(name) in map(str.casefold, known.people):
        return one._replace(label="who", sure=1)
    if one.label in ("who", "thing") and name in map(str.casefold, known.things):
        return one._replace(label="thing", sure=1)
    return one


def _ask_if_missed(idle: list[str], values: dict[str, Any], known: KnownHere) -> None:
    """Ask if a word that seems to mean nothing is what somebody or something here is called."""
    for field, names in (("who", known.people), ("thing", known.things)):
        called = {name.casefold().split()[-1] for name in names if name.strip()}
        missed = [word for word in idle if word.casefold() in called]
        if missed and field not in values:
            raise left_over(missed[0])


def writing_of(text: str, known: KnownHere) -> Writing:
    """Return how a sentence writes money, in the language of which it has most small words."""
    said = [word.low for word in words_of(text)]
    language = max(_SMALL, key=lambda one: sum(word in _SMALL[one] for word in said))
    return Writing(known.currency, known.habits.mark, language)


def _is_idle(word: TypedWord) -> bool:
    """Tell whether a word is known to mean nothing by itself."""
    parts = re.findall(r"[^\W\d_]+", word.low)
    return bool(parts) and not re.search(r"\d", word.low) and network().idle.issuperset(parts)


def _settled(do: str, values: dict[str, Any], now: Now) -> tuple[str, dict[str, Any]]:
    """Return the deed and its fields, with what follows from others."""
    if do == "close" and "amount" in values:  # two of the chairs are gone
        do, values["amount_by"] = "edit", -values.pop("amount")
    if do == "buy" and "lasts" in values and "amount" not in values:  # lessons for 90 minutes
        values |= {"amount": values.pop("lasts"), "unit": "hour"}
    if do == "rule" and "lasts" in values:  # ten a week
        values["every"] = round(values.pop("lasts") / 24)
    if do == "later" and "until" in values and "from" not in values:
        values.setdefault("at", values.pop("until"))
    if do == "pause" and "lasts" in values:
        end = from_ms(now.ms, now.tz) + timedelta(hours=values["lasts"])
        is_days = values["lasts"] % 24 == 0
        values["until"] = end.date().isoformat() if is_days else end.isoformat()[:16]
    if do in PUBLISHED:
        if do not in _WITH_WHOM:
            values.pop("who", None)  # a signature
        if values.get("price") == 0:
            del values["price"]
            do = "give" if do == "sell" else do
    return do, values


_JOINING: Final = words(
    "with of for and in from mit von für und aus met van voor en de avec pour con y"
)
"""What may stand between two parts of a name: "pots with rosemary"."""


_THAT: Final = words("quote the your that this das die der den deine de het je jouw")
"""Words by which a quote speaks of one job."""
_ASKING: Final = words("""
    ask asking question know find tell curious frag frage fragen wissen vraag vragen weten demande
    pregunta about
""")
"""Words behind which a question to somebody begins."""


_TOWARDS: Final = re.compile(r"(?i)\b(?:to|for|an|für|aan|voor|à|pour|a|para) $")
_LEAVING: Final = words("sell give")
"""A thing goes "voor vrijdag" before that day; a babysitter comes "voor vrijdag" on it."""
_AND: Final = words("and or und oder en of et ou y o")
_MINUS: Final = re.compile(r"(?<!\S)[-\u2212\u2013]$")
"""What makes the number behind it less than nothing."""


@cache
def _never_idle() -> frozenset[str]:
    """Return days, numbers and money: whatever a sentence is about, they change it."""
    days = WEEKDAYS.keys() - SHORT_WEEKDAYS | DAYS_ON.keys()
    numbers = {word for word, number in NUMBERS.items() if number > 1}
    return frozenset().union(days, numbers, PARTS, CURRENCIES, _BOTH) - _ALSO_VERBS


_BOTH: Final = words("both beide allebei")
_ALSO_VERBS: Final = words("won")


class _CollectedValues:
    """The values that were found in a sentence so far."""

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
        """Take in words that stand for one thing.

        Raises:
            UnclearError: they are left over, or cannot be read.
        """
        raw, before = self.text[one.start : one.end], self.text[: one.start]
        if one.sure < WORD_SURE:
            raise left_over(raw)
        if one.label in ("", "old"):
            self._take_idle(raw, is_old=bool(one.label))
        elif one.label == "why" and raw.casefold() in _JOINING:
            self.idle.append(raw)  # between two parts of a name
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
        """Take in words that mean nothing by themselves; nobody knows what others mean."""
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
            is_counted = before.casefold() in CONTAINERS  # "plates of soup"; Dutch "of" is "or"
            if gap in _AND and self.do not in PUBLISHED and not is_counted:
                raise left_over(f"{before} {gap} {name}")  # two things; a step is about one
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
        if "container" in found.fields:  # jars, which belong to the name: "jars of jam"
            del found.fields["container"]
            first, *_, jars = words_of(raw)
            is_one = first.low in slot_values.ARTICLES  # "a jar" says no number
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
            raise left_over(raw)  # chairs for two people
        for field, value in found.fields.items():
            if self.values.setdefault(field, value) != value:
                raise left_over(raw)  # two prices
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
        """Return the fields of all words, with those that several tell together.

        Raises:
            UnclearError: a time cannot be read, or has two meanings.
        """
        is_question = self.do == "ask" and not _ASKING.intersection(map(str.casefold, self.idle))
        if self._told and is_question and ":" not in self.text:
            self._told = (0, len(self.text))  # "does kim still have the bookshelf"
        if self._told:
            self.said["text"] = self.text[slice(*self._told)]
            self.values["text"] = self.said["text"].strip(" \"'“”:,")
        is_open = "who" not in self.values and "per" in self.values
        if self.do == "quote" and is_open and not _THAT.intersection(map(str.casefold, self.idle)):
            self.do = "sell"  # "I can fix bikes, 15 euro an hour" is for everybody
        if self._jars and not self.values.keys() & {"thing", "place"}:
            self.values["thing"] = self.said["thing"] = self._jars  # "only four crates left"
        before = self.text[: self.text.find(self.said.get("thing", "\n"))]
        is_paid = self.do == "paid" and self.values.keys() >= {"thing", "price"}
        if is_paid and "who" not in self.values and _PAID_TO.search(before):
            self.values["who"], self.said["who"] = self.values.pop("thing"), self.said.pop("thing")
        first = str(self.values.get("thing", "")).casefold().partition(" ")[0]
        if self.values.get("per") == _OF_A_PAIR and first in _PAIRS:
            self.values["per"] = 1  # 4 pairs of mittens are counted as pairs, and so priced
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
    """Return whose something is: "Anna's"."""
    return re.sub(r"['’]s?$", "", word)


def _renamed(found: SaidMeaning | None, field: str, name: str) -> SaidMeaning | None:
    """Return what was found with another name for one of its fields."""
    if found is None:
        return None
    fields = {name if key == field else key: value for key, value in found.fields.items()}
    return SaidMeaning(fields, found.doubt)
