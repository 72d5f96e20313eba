"""Extracts intent probabilities and slot values from one clause, without any subject.

`parser` asks a question whenever a sentence is ambiguous. This module instead keeps every possible
intent with its probability, so that `action_ranking` can decide among them using the user's trades,
conversations and listings.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu import reply_words as known
from passby.node.nlu import slot_values
from passby.node.nlu.keyword_intents import times_in
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.tagger import TOKEN, network
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.amount_words import CONTAINERS, NUMBERS
from passby.node.parsing.money_words import CURRENCIES

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from passby.node.nlu.parser import KnownHere
    from passby.node.nlu.tagger import Tagged

_REPLY_BONUS: Final = 0.5
"""Bonus added to the `accept`, `decline` or `say` intent for a plain yes, no or thanks.

Such short replies give the tagger too little to go on.
"""
_FILLER: Final = frozenset({"in", "a", "lot"})
_NOT_A_TIME: Final = re.compile(r"(?:\w+ )?(?:2[5-9]|[3-9]\d|\d{3})|\d+")
"""Matches text that may be tagged as a time but is a price: "at 70", "22 is fine"."""


class Clause(NamedTuple):
    """The intents and slot values of one typed clause, before it is matched to a trade or listing.

    Attributes:
        text: the clause as typed.
        bare: its words, without case, accents or surrounding punctuation.
        deeds: the probability of each intent. A bonus for a plain reply can push one above 1.
        labels: the text spans for each slot label, in sentence order.
        people: the known neighbours that the clause names. If there are none, the spans tagged as a
            person, except pronouns and generic words.
        things: the probable item names.
        is_new_thing: an item has an indefinite article ("a drill"), so it was not mentioned before.
        prices: the values that are certainly money, in minor units.
        numbers: other bare numbers, converted to minor units. They may be prices during a
            negotiation.
        currencies: the codes of the currencies that the clause names explicitly.
        amounts: each quantity as a pair of value and unit name.
        time: the text of the last time expression, or "" if there is none.
    """

    text: str
    bare: list[str]
    deeds: dict[str, float]
    labels: dict[str, list[str]]
    people: frozenset[str]
    things: list[str]
    is_new_thing: bool
    prices: list[int]
    numbers: list[int]
    currencies: set[str]
    amounts: list[tuple[int, str]]
    time: str

    def has(self, phrases: Iterable[str]) -> bool:
        """Return whether the clause contains any of these normalised words or phrases."""
        text = f" {' '.join(self.bare)} "
        return any(f" {phrase} " in text for phrase in phrases)

    def names(self, thing: str) -> bool:
        """Return whether the clause shares a word stem with the item name `thing`.

        For example, "the benches" matches "beer bench set".
        """
        return not name_stems(thing).isdisjoint(map(stem, self.bare))

    @property
    def besides(self) -> list[str]:
        """The parts of the clause in which the user gives a reason for the action.

        Parts that consist only of thanks, filler or payment words are omitted.
        """
        filler = known.THANKS | known.BESIDE | known.MONEY | _FILLER
        reasons = self.labels.get("why", ())
        return [reason for reason in reasons if not filler.issuperset(map(plain, reason.split()))]

    @property
    def is_denied(self) -> bool:
        """Whether the clause contains a negation or refusal, and no phrase like "no problem"."""
        return self.has(known.DENYING | known.NO | known.NOT_THEN) and not self.has(
            known.NO_PROBLEM
        )

    @property
    def is_question(self) -> bool:
        """Whether the clause ends with "?" or starts with a question word."""
        return self.text.endswith("?") or self.bare[0] in known.ASKING


WORDS_REMEMBERED: Final = 4096
"""Size of the stem caches. Every clause is compared with the names of all listings."""


@lru_cache(WORDS_REMEMBERED)
def name_stems(name: str) -> frozenset[str]:
    """Return the stems of the words in an item name, except articles and joining words."""
    stop_words = slot_values.ARTICLES | known.JOINING
    return frozenset(stem(word) for word in name.split() if plain(word) not in stop_words)


@lru_cache(WORDS_REMEMBERED)
def stem(word: str) -> str:
    """Return a crude stem: the word without case, accents, and possessive or plural ending."""
    return plain(word).removesuffix("'s").rstrip("s").removesuffix("e")


def clause_of(text: str, home: KnownHere) -> Clause | None:
    """Tag `text` and extract its intents and slot values. Returns None if it has no words."""
    # The daemon needs the rest of this module even if it never parses a sentence.
    from passby.node.nlu.parser import is_for_all
    from passby.node.nlu.slot_label_correction import relabelled

    bare = [word for word in map(plain, text.split()) if word]
    if not bare or not TOKEN.search(text):
        return None
    intents, tagged = network().labelled(text)
    tagged = relabelled(tagged, text, is_edit=False, is_published=is_for_all(text))
    labels: dict[str, list[str]] = {}
    for span in tagged:
        labels.setdefault(span.label, []).append(text[span.start : span.end])
    people = _people(text, labels.get("who", ()), home)
    item_spans = [span for span in tagged if span.label in ("thing", "about", "place")]
    things = [name for span in item_spans if (name := _thing(text[span.start : span.end], people))]
    # "The two" and "the two jars" refer back to an earlier item and are not item names.
    count_words = {*NUMBERS, *(CONTAINERS if "amount" in labels else ())}
    things = [thing for thing in things if thing.casefold() not in count_words]
    tokens = text.split()
    times = labels.get("time") or [" ".join(tokens[start:end]) for start, end in times_in(tokens)]
    times = [time for time in times if not _NOT_A_TIME.fullmatch(time)]
    clause = Clause(
        text,
        bare,
        intents,
        labels,
        people,
        things,
        any(
            known.A.intersection(text[: span.start].casefold().split()[-1:]) for span in item_spans
        ),
        *_money(text, tagged, times, home),
        list(_amounts(labels.get("amount", ()))),
        times[-1].strip(" ,.;:!?") if times else "",
    )
    return _with_reply_bonus(clause)


def _with_reply_bonus(clause: Clause) -> Clause:
    names = {plain(word) for name in clause.people for word in name.split()}
    first = next((word for word in clause.bare if word not in known.BESIDE | names), "")
    intents = dict(clause.deeds)
    if clause.has(known.NO_PROBLEM) or (
        not clause.is_denied
        and not clause.is_question
        and (first in known.YES or clause.has(known.GRANTING))
    ):
        intents["accept"] += _REPLY_BONUS
    elif first in known.NO or clause.has(known.TOO_LITTLE):
        intents["decline"] += _REPLY_BONUS
    elif first in known.THANKS:
        intents["say"] += _REPLY_BONUS
    return clause._replace(deeds=intents)


def _people(text: str, labelled: Iterable[str], home: KnownHere) -> frozenset[str]:
    tokens = {
        re.sub("'s$", "", word.bare) for word in words_of(text) if not _is_common_word(word.text)
    }
    tokens |= {word.removesuffix("s") for word in tokens}  # German possessive, as in "Gretas honey"
    neighbours = {name for name in home.people if tokens.intersection(map(plain, name.split()))}
    strangers = (
        span_text
        for span_text in labelled
        if plain(span_text.split()[-1]) not in known.ANYBODY | known.HIM
    )
    return frozenset(neighbours or strangers)


def _is_common_word(word: str) -> bool:
    """Return whether a word is a common lower-case word, and so not a person's name.

    "Will" may be a name, but "will" is not.
    """
    return word.islower() and word in known.TALKING | known.MAY | known.HAVING | known.BESIDE


def _thing(words: str, people: Iterable[str]) -> str:
    """Return an item name without its leading article and without the names of `people`."""
    owners = {
        plain(word) + end for person in people for word in person.split() for end in ("", "s", "'s")
    }
    return " ".join(word for word in slot_values.name(words).split() if plain(word) not in owners)


def _money(
    text: str, tagged: list[Tagged], times: Iterable[str], home: KnownHere
) -> tuple[list[int], list[int], set[str]]:
    """Return the clause's explicit prices, its other bare numbers and its currencies.

    Prices and numbers are in minor units. Numbers that belong to a time, an amount, a rating or a
    former value are skipped.
    """
    from passby.node.nlu.parser import writing_of

    writing, prices, rest = writing_of(text, home), [], text
    currencies: set[str] = set()
    for span in tagged:
        words = text[span.start : span.end]
        if span.label == "price" and (parsed := slot_values.price(words, writing)):
            prices.append(parsed.fields["price"])
            if "currency" in parsed.fields and re.search(r"[^\d., ]", words):
                currencies.add(parsed.fields["currency"])
        if span.label in ("price", "old", "stars", "amount"):
            rest = rest.replace(words, ",", 1)
    for time in times:
        rest = rest.replace(time, ",", 1)
    numbers: list[int] = []
    for number, next_word in re.findall(r"(?<![\w:])(\d+(?:[.,]\d\d)?)(?![\w:])(?= ?(\w*))", rest):
        is_measured = next_word.casefold() in known.LENGTHS | known.SPANS | known.STARS | CONTAINERS
        if next_word.casefold() in CURRENCIES:
            if parsed := slot_values.price(f"{number} {next_word}", writing):
                prices.append(parsed.fields["price"])
                currencies.add(parsed.fields.get("currency", home.currency))
        elif not is_measured and (parsed := slot_values.price(number, writing)):
            numbers.append(parsed.fields["price"])
    return prices, numbers, currencies


def _amounts(labelled: Iterable[str]) -> Iterator[tuple[int, str]]:
    for words in labelled:
        if parsed := slot_values.amount(words):
            yield parsed.fields["amount"], parsed.fields.get("unit", "piece")
