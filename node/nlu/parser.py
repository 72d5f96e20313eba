"""Parses a sentence into an intent and slot values, or into a clarifying question.

Parsing has no side effects and needs neither a running node nor a clock. `tagger` predicts the
intent and a slot label for each token, and `slot_values` and `time_slots` convert the labelled
spans to values. The result is a question if the tagger is unsure, a value cannot be parsed, a
required field is missing or a word is unaccounted for.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from datetime import timedelta
from functools import cache, partial
from typing import Any, Final, NamedTuple

from passby.node.nlu import slot_values
from passby.node.nlu.clarification import UnclearError, ask_if_unclear, ask_of_ride, left_over
from passby.node.nlu.compatible_offers import with_compatibility
from passby.node.nlu.known_names import KnownNames
from passby.node.nlu.parse_result import Question, ReadSentence, SaidMeaning
from passby.node.nlu.slot_label_correction import relabelled
from passby.node.nlu.slot_values import Writing
from passby.node.nlu.tagger import TOKEN, Tagged, network
from passby.node.nlu.time_slots import past, when
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.am_pm import with_half_of_day
from passby.node.parsing.ambiguity import UNKNOWN, LocaleConventions
from passby.node.parsing.amount_words import CONTAINERS, NUMBERS, PARTS
from passby.node.parsing.amounts import Measure
from passby.node.parsing.calendar_words import DAYS_ON, EACH_WEEK, SHORT_WEEKDAYS, WEEKDAYS
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.word_table_loader import words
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
_TIMELESS_INTENTS: Final = words("""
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
_COME_BY: Final = re.compile(r"(?i)\b(?:com(?:e|ing)|drop|pop|stop(?:ping)?|swing|pass) $")
"""Matches a verb after which "by" is not a deadline: "I'll come by tomorrow"."""
_FUNCTION_WORDS: Final = {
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
        things: the names of listed items. Pass a `KnownNames` if there are many.
        measure: the size of quarts, pints and gallons, or None to ask.
    """

    currency: str = "EUR"
    habits: LocaleConventions = UNKNOWN
    people: Collection[str] = ()
    things: Collection[str] = ()
    measure: Measure | None = None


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
        return Question(_("Use at most {most} characters.", most=SENTENCE_MAX))
    if not TOKEN.search(text):
        return Question(_("What do you want to do?"))
    try:
        return _read(text, now, known or KnownHere(), do)
    except UnclearError as unclear:
        return unclear.question


class Labelled(NamedTuple):
    """What `labelled_values` found: the labelled spans, their values, and the ambiguous ones."""

    spans: list[Tagged]
    reading: ReadSentence
    doubts: list[Question]


def labelled_values(text: str, intent: str, now: Now, known: KnownHere) -> Labelled:
    """Label the description of a listing, and parse each span that has a clear value.

    Unlike `read`, this skips a span that cannot be parsed. The caller must account for its words.
    """
    tagged = network().labelled(text)[1] if TOKEN.search(text) else []
    spans = relabelled(tagged, text, is_edit=False, is_published=True) if tagged else []
    collector = _CollectedValues(intent, text, now, writing_of(text, known))
    doubts = []
    steps: list[Callable[[], object]] = [partial(collector.take, span) for span in spans]
    for step in (*steps, collector.values_together):
        try:
            step()
        except UnclearError as unclear:
            if not unclear.question.is_left:
                doubts.append(unclear.question)
    reading = ReadSentence(intent, collector.values, collector.said, (), tuple(collector.because))
    return Labelled(spans, reading, doubts)


def is_for_all(text: str) -> bool:
    """Return whether text probably publishes a listing, that is, an offer or a request."""
    return says_one_of(text, PUBLISHED)


def says_one_of(text: str, wanted: Collection[str]) -> bool:
    """Return whether `text` probably expresses one of the intents in `wanted`.

    Their total probability must be above `DEED_SURE`.
    """
    intents = network().labelled(text)[0] if TOKEN.search(text) else {}
    return sum(intents.get(intent, 0) for intent in wanted) > DEED_SURE


def likely_deed(text: str) -> str:
    """Return the most probable intent of a sentence, however low its probability is."""
    intents = network().labelled(text)[0] if TOKEN.search(text) else {"none": 1.0}
    return max(intents, key=intents.__getitem__)


def _read(text: str, now: Now, known: KnownHere, forced_intent: str) -> ReadSentence:
    intents, tagged = network().labelled(text)
    forced_intent = forced_intent or ("sell" if _is_service(text, tagged) else "")
    try:
        intent, rule_action = (
            (forced_intent, "")
            if forced_intent
            else _top_intent(_decided_by_price(intents, tagged), text)
        )
    except UnclearError:  # an unknown word may be the cause, so ask about it first
        for word in words_of(
            "".join(text[span.start : span.end] + " " for span in tagged if not span.label)
        ):
            if not is_filler(word):
                raise left_over(word.text) from None
        raise
    collector = _CollectedValues(intent, text, now, writing_of(text, known))
    tagged = relabelled(tagged, text, is_edit=intent == "edit", is_published=intent in PUBLISHED)
    ask_of_ride(intent, text, tagged)
    for span in tagged:
        collector.take(_with_known_label(span, text, known))
    values = collector.values_together()
    intent, values = with_compatibility(collector.do, values, text)
    filler = frozenset(map(str.casefold, collector.idle))
    _check_filler(intent, text, filler, values, collector.said)
    if (
        intent == "edit"
        and "amount" in values
        and _PAST_TENSE_VERBS & filler
        and not _LEFT & filler
    ):
        intent = "close"  # "sold one lamp" counts the items sold, not those left
    if intent not in PUBLISHED:
        _ask_if_missed(collector.idle, values, known)
    elif (
        "who" in values
        and intent not in _ADDRESSABLE_INTENTS
        and _TOWARDS.search(text[: text.index(collector.said["who"])])
    ):
        # "lend my drill to anna" must not become a public offer.
        raise left_over(collector.said["who"])
    ask_if_unclear(intent, text, values, collector.said, now)
    if values.get("currency") == "EUR":
        del values["currency"]  # EUR is implied when a result has no currency
    intent, values = _normalised(intent, values, now)
    if rule_action:
        values["then"] = rule_action
    idle, because = tuple(collector.idle), tuple(collector.because)
    unused = (*idle, *(word.text for remark in because for word in words_of(remark)))
    function_words = frozenset().union(_AD_WORDS, *_FUNCTION_WORDS.values()) - _SPEAKING
    is_ad = intent in PUBLISHED and function_words.issuperset(word.casefold() for word in idle)
    return ReadSentence(intent, values, collector.said, unused, because, is_ad=is_ad)


def _check_filler(
    intent: str, text: str, filler: frozenset[str], values: dict[str, Any], said: dict[str, str]
) -> None:
    """Raise `UnclearError` if a word that was taken for filler contradicts the intent."""
    if (intent in PUBLISHED and _PAST_TENSE_VERBS & filler) or (
        intent in _EVENT_INTENTS and _NOT & filler
    ):
        # "I sold my stick" is not an offer, and "Kofi didnt pay" is not a payment
        raise left_over(text)
    if intent in ("repeat", "resume") and filler >= {"nobody", "came"}:
        raise left_over("nobody came")  # the trade has to be cancelled first
    if intent == "accept" and "first" in filler:
        raise left_over("first")  # says whose request is accepted
    if intent in _PAYING and "thing" not in values and _ON_LOAN & filler:
        raise left_over(text)  # "I lent Dora 20 euro" is not a payment
    if intent in _WANTED and _HAVING.search(text[: text.find(said.get("thing", "\n"))]):
        raise left_over(text)  # "I have a waffle iron" is not a request for one


def _is_service(text: str, tagged: list[Tagged]) -> bool:
    """Return whether a sentence offers a weekly service, as in "I can ... on mondays".

    The sentence must name the service and must not name a person.
    """
    tokens, labels = text.casefold().split(), {span.label for span in tagged}
    is_weekly = any(word.strip(",.") in EACH_WEEK for word in tokens)
    return tokens[:2] in _I_CAN and is_weekly and "thing" in labels and "who" not in labels


_I_CAN: Final = (["i", "can"], ["we", "can"], ["ich", "kann"], ["ik", "kan"])
_PAST_TENSE_VERBS: Final = words(
    "sold gave lent swapped verkauft verschenkt verkocht weggegeven vendu vendido"
)
_ADDRESSABLE_INTENTS: Final = words("borrow swap")
"""Publishing intents that may instead refer to the item of one named neighbour."""
_PAYING: Final = words("paid got_paid refund")
_EVENT_INTENTS: Final = _PAYING | words("handover receive return")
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
_AD_WORDS: Final = words("free per pro max gratis kostenlos umsonst gratuit person")
_SPEAKING: Final = words("i ich ik je can")


def _decided_by_price(intents: dict[str, float], tagged: list[Tagged]) -> dict[str, float]:
    """Return the intent probabilities, with two confusable pairs decided by the price.

    With a price, `bid` wins over `buy` and `sell` wins over `give`. Without a price it is the
    reverse. The winner gets the pair's combined probability. A pair is left alone if one of its
    intents is far less probable than the other.
    """
    has_price = any(span.label == "price" for span in tagged)
    adjusted = dict(intents)
    for with_price, without in (("bid", "buy"), ("sell", "give")):
        combined = adjusted[with_price] + adjusted[without]
        if min(adjusted[with_price], adjusted[without]) * _PAIR_RATIO_MAX > combined:
            adjusted[with_price], adjusted[without] = (
                (combined, 0.0) if has_price else (0.0, combined)
            )
    return adjusted


_PAIR_RATIO_MAX: Final = 10
"""A price decides between two intents only if each has more than 1/N of their total."""


_NON_INTENTS: Final = ("unclear", "none")


def _top_intent(intents: dict[str, float], text: str) -> tuple[str, str]:
    """Return the top intent and, for a `rule` intent, the action that the rule performs.

    Raises:
        UnclearError: no supported intent is a clear winner.
    """
    probabilities: dict[str, float] = {}
    for name, probability in intents.items():
        base = name.partition(":")[0]
        probabilities[base] = probabilities.get(base, 0) + probability
    (intent, top_probability), (runner_up, runner_up_probability), *__ = sorted(
        probabilities.items(), key=lambda entry: -entry[1]
    )
    is_uncertain = (
        top_probability < DEED_SURE or top_probability < DEED_AHEAD * runner_up_probability
    )
    if intent in _NON_INTENTS or (is_uncertain and runner_up in _NON_INTENTS):
        raise left_over(text)
    if is_uncertain:
        question = _(
            'Do you mean "{first}" or "{second}"? Try again with one of those words.',
            first=intent.replace("_", " "),
            second=runner_up.replace("_", " "),
        )
        raise UnclearError(question, is_left=True)
    if intent != "rule":
        return intent, ""
    rules = {name: probability for name, probability in intents.items() if name.startswith("rule:")}
    rule_action = max(rules, key=rules.__getitem__).partition(":")[2]
    if rule_action == "other":
        raise left_over(text)
    return intent, rule_action


def _with_known_label(span: Tagged, text: str, known: KnownHere) -> Tagged:
    """Return the span, relabelled as a person or an item if its text is a known name."""
    name = slot_values.name(text[span.start : span.end]).casefold()
    if span.label in ("who", "thing", "name") and _owner(name) in map(str.casefold, known.people):
        return span._replace(label="who", sure=1)
    if span.label in ("who", "thing") and KnownNames.of(known.things).has_name(name):
        return span._replace(label="thing", sure=1)
    return span


def _ask_if_missed(filler: list[str], values: dict[str, Any], known: KnownHere) -> None:
    """Raise `UnclearError` if a word treated as filler may name a known person or item.

    A word matches if it is the last word of such a name. The check is skipped for a field (`who` or
    `thing`) that the sentence already fills.
    """
    for field, names in (("who", known.people), ("thing", known.things)):
        if field in values or not filler:
            continue
        if missed := list(filter(KnownNames.of(names).has_last_word, filler)):
            raise left_over(missed[0])


def writing_of(text: str, known: KnownHere) -> Writing:
    """Return the conventions for parsing the sentence's numbers and prices.

    The language is guessed by counting common function words.
    """
    tokens = [word.low for word in words_of(text)]
    language = max(
        _FUNCTION_WORDS, key=lambda code: sum(word in _FUNCTION_WORDS[code] for word in tokens)
    )
    return Writing(known.currency, known.habits.mark, language)


def is_filler(word: TypedWord) -> bool:
    """Return whether a word has no digits and is known to the tagger as filler."""
    parts = re.findall(r"[^\W\d_]+", word.low)
    return bool(parts) and not re.search(r"\d", word.low) and network().idle.issuperset(parts)


def _normalised(intent: str, values: dict[str, Any], now: Now) -> tuple[str, dict[str, Any]]:
    """Normalise the intent and its fields, and derive the fields that follow from others."""
    if intent == "close" and "amount" in values:  # "two of the chairs are gone"
        intent, values["amount_by"] = "edit", -values.pop("amount")
    if intent == "buy" and "lasts" in values and "amount" not in values:  # "lessons for 90 minutes"
        values |= {"amount": values.pop("lasts"), "unit": "hour"}
    if intent == "rule" and "lasts" in values:  # "ten a week"
        values["every"] = round(values.pop("lasts") / 24)
    if intent == "later" and "until" in values and "from" not in values:
        values.setdefault("at", values.pop("until"))
    if intent == "pause" and "lasts" in values:
        end = from_ms(now.ms, now.tz) + timedelta(hours=values["lasts"])
        is_days = values["lasts"] % 24 == 0
        values["until"] = end.date().isoformat() if is_days else end.isoformat()[:16]
    if intent in PUBLISHED:
        if intent not in _ADDRESSABLE_INTENTS:
            values.pop("who", None)  # the name is probably the user's signature
        if values.get("price") == 0:
            del values["price"]
            intent = "give" if intent == "sell" else intent
    return intent, values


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
_DEADLINE_INTENTS: Final = words("sell give")
"""Intents for which Dutch "voor vrijdag" means "before Friday" instead of "for Friday".

An item has to go before that day, whereas a babysitter is wanted on it.
"""
_AND: Final = words("and or und oder en of et ou y o")
_MINUS: Final = re.compile(r"(?<!\S)[-\u2212\u2013]$")
"""Matches a minus sign just before a value. Negative values are rejected."""


@cache
def _never_filler() -> frozenset[str]:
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
        self._comma_count = 0
        self._container_start: int | None = None
        self._container = ""
        self._uncertain_reason = ""

    def take(self, one: Tagged) -> None:
        """Process the next labelled span of the sentence.

        Raises:
            UnclearError: the span is uncertain, unaccounted for, ambiguous or cannot be parsed.
        """
        raw, preceding = self.text[one.start : one.end], self.text[: one.start]
        if one.sure < WORD_SURE:
            raise left_over(raw)
        if one.label in ("", "old"):
            self._take_filler(raw, is_old=bool(one.label))
        elif one.label == "why" and raw.casefold() in _JOINING:
            self.idle.append(raw)  # joins two parts of a name
        elif one.label == "why" or (one.label == "left" and self.do in PUBLISHED):
            self.because.append(raw)
            if one.sure < REASON_SURE or _NAMING.match(raw):
                self._uncertain_reason = raw
        elif one.label == "left":
            raise left_over(raw)
        elif one.label == "time":
            self._times.append(raw.removeprefix("by ") if _COME_BY.search(preceding) else raw)
        elif one.label == "text":
            self._told = (self._told[0] if self._told else one.start, one.end)
        elif one.label in _NAMES:
            self._take_name("thing" if one.label == "about" else one.label, raw, one.end)
            continues_message = self._told and not re.search(
                "[?:]", self.text[self._told[1] : one.start]
            )
            if self._told and continues_message and one.label in ("about", "thing"):
                self._told = (self._told[0], one.end)
        else:
            self._take_value(one.label, raw, one.end)

    def _take_filler(self, raw: str, *, is_old: bool) -> None:
        """Record filler words, and raise `UnclearError` for any word that may carry meaning.

        Words that state a previous value (`is_old`), such as an old price, are always accepted.
        """
        for word in words_of(raw):
            if not is_old and (not is_filler(word) or word.low in _never_filler()):
                raise left_over(word.text)
            self.idle.append(word.text)

    def _take_name(self, field: str, raw: str, end: int) -> None:
        if field == "thing" and self._container_start is not None and field not in self.values:
            raw = self.text[self._container_start : end]
        name, existing = slot_values.name(raw), self.values.get(field)
        if field == "who":
            name = _owner(name)
        if existing is not None and existing.casefold() != name.casefold():
            if field != "thing":
                raise left_over(raw)
            between = self.text[self._thing_end : end - len(raw)].split()
            gap = " ".join(word for word in between if word not in slot_values.ARTICLES)
            # "plates of soup": "of" is also Dutch for "or"
            is_counted = existing.casefold() in CONTAINERS
            if gap in _AND and self.do not in PUBLISHED and not is_counted:
                # Two items, but an action takes only one.
                raise left_over(f"{existing} {gap} {name}")
            self._comma_count += gap == ","
            if self._comma_count > 1 or (gap == "," and existing.casefold() in CONTAINERS):
                raise _several_items_error(raw)
            if gap in _JOINING or (gap, self.do) == ("to", "request"):
                name = f"{existing} {gap} {name}"
            elif existing.casefold() not in CONTAINERS:  # "5 more jars to the honey"
                name = f"{existing} {name}"
        self.values[field] = name
        self._thing_end = end
        self.said.setdefault(field, raw)

    def _take_value(self, label: str, raw: str, end: int) -> None:
        parsed = self._parse_value(label, raw)
        has_number = self.text[: end - len(raw)].rstrip()[-1:].isdecimal()
        if parsed is None and raw.casefold() in CONTAINERS and label == "amount" and not has_number:
            if "thing" in self.values and self.text[self._thing_end : end - len(raw)] == ", ":
                raise _several_items_error(raw)  # "plates, cups"
            self._container_start, self._container = end - len(raw), raw  # "my box of comics"
            return
        if parsed is None or _MINUS.search(self.text[: end - len(raw)]):
            raise left_over(raw)
        if parsed.doubt:
            raise UnclearError(parsed.doubt, raw)
        if "container" in parsed.fields:  # a container belongs to the name: "jars of jam"
            del parsed.fields["container"]
            first, *_, container = words_of(raw)
            is_article = first.low in slot_values.ARTICLES  # "a jar" is not an explicit amount
            offset = 0 if is_article else container.start
            self._container_start = end - len(raw) + offset if label == "amount" else None
            self._container = container.text
            if is_article and label == "amount":
                return
        elif label == "amount" and self.do in PUBLISHED and parsed.fields.keys() == {"amount"}:
            _, *after_number = words_of(raw)
            if after_number[1:] and after_number[-1].low in CONTAINERS:  # "3 big crates" of beer
                self._container_start = end - len(raw) + after_number[0].start
        if parsed.fields.get("unit") == "seat" and self.do not in ("ride", "seats"):
            raise left_over(raw)  # "chairs for two people"
        for field, value in parsed.fields.items():
            if self.values.setdefault(field, value) != value:
                raise left_over(raw)  # conflicting values, such as two prices
            self.said.setdefault(field, raw)

    def _parse_value(self, label: str, raw: str) -> SaidMeaning | None:
        match label:
            case "price":
                return slot_values.price(raw, self.writing)
            case "per":
                return slot_values.per(raw)
            case "amount":
                parsed = slot_values.amount(raw)
                return parsed or (slot_values.people(raw) if self.do in ("ride", "seats") else None)
            case "deposit":
                return _renamed(slot_values.price(raw, self.writing), "price", "deposit")
            case "change":
                return slot_values.change(raw, self.writing, self.text)
            case "more":
                return slot_values.more(raw)
            case "most":
                return _renamed(slot_values.amount(raw), "amount", "at_most")
            case "foramount":
                parsed = _renamed(slot_values.amount(raw), "amount", "for_amount")
                return _renamed(parsed, "unit", "for_unit")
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
        is_public_rate = "who" not in self.values and "per" in self.values
        if (
            self.do == "quote"
            and is_public_rate
            and not _THAT.intersection(map(str.casefold, self.idle))
        ):
            self.do = "sell"  # "I can fix bikes, 15 euro an hour" is a public offer
        if self._container and not self.values.keys() & {"thing", "place"}:
            self.values["thing"] = self.said["thing"] = self._container  # "only four crates left"
        preceding = self.text[: self.text.find(self.said.get("thing", "\n"))]
        is_paid = self.do == "paid" and self.values.keys() >= {"thing", "price"}
        if is_paid and "who" not in self.values and _PAID_TO.search(preceding):
            self.values["who"], self.said["who"] = self.values.pop("thing"), self.said.pop("thing")
        first = str(self.values.get("thing", "")).casefold().partition(" ")[0]
        if self.values.get("per") == _OF_A_PAIR and first in _PAIRS:
            self.values["per"] = 1  # "4 pairs of mittens" are counted and priced by the pair
        if self._uncertain_reason and self.do in _REFUSING and "thing" not in self.values:
            raise left_over(self._uncertain_reason)
        is_vague = self.do in _LOANS and _A_WHILE.fullmatch(" ".join(self._times))
        if self._times and (self.do in _TIMELESS_INTENTS or is_vague):
            self.because += self._times
        elif self._times:
            self._take_times()
        return self.values

    def _take_times(self) -> None:
        parse = past if self.do == "totals" else when
        if len(self._times) > 1:
            parsed_times = [when(time_text, self.now) for time_text in self._times]
            if all(
                time_value is not None and "day" in time_value.fields for time_value in parsed_times
            ):
                raise left_over(" / ".join(self._times))
        raw = " ".join(self._times)
        normalised = (
            re.sub(r"(?i)^voor (?=[a-z]+$)", "before ", raw)
            if self.do in _DEADLINE_INTENTS
            else raw
        )
        parsed = parse(with_half_of_day(normalised, self.text), self.now)
        if parsed is None:
            raise left_over(raw)
        if parsed.doubt:
            raise UnclearError(parsed.doubt, raw)
        fields = {key: value for key, value in parsed.fields.items() if key != "day"}
        self.values = fields | self.values
        self.said |= dict.fromkeys(fields, raw)


def _several_items_error(last: str) -> UnclearError:
    return UnclearError(_("Are these separate items? Enter each one in its own sentence."), last)


def _owner(word: str) -> str:
    """Strip a possessive ending, so that "Anna's" becomes "Anna"."""
    return re.sub(r"['’]s?$", "", word)


def _renamed(parsed: SaidMeaning | None, field: str, name: str) -> SaidMeaning | None:
    """Return a parsed value with the key `field` renamed to `name`. None is passed through."""
    if parsed is None:
        return None
    fields = {name if key == field else key: value for key, value in parsed.fields.items()}
    return SaidMeaning(fields, parsed.doubt)
