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
from passby.node.nlu.parser import is_for_all, writing_of
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.relabelling import relabelled
from passby.node.nlu.tagger import TOKEN, network
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.amount_words import CONTAINERS, NUMBERS
from passby.node.parsing.money_words import CURRENCIES
from passby.protocol.handover_secret import CODE_WORDS, is_code

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from passby.node.nlu.parser import KnownHere
    from passby.node.nlu.tagger import Tagged

_BY_WORD: Final = 0.5
"""Bonus added to the `accept`, `decline` or `say` intent for a plain yes, no or thanks.

Such short replies give the tagger too little to go on.
"""
_MANNERS: Final = frozenset({"in", "a", "lot"})
_NO_HOUR: Final = re.compile(r"(?:\w+ )?(?:2[5-9]|[3-9]\d|\d{3})|\d+")
"""Matches text that may be tagged as a time but is a price: "at 70", "22 is fine"."""


class Clause(NamedTuple):
    """The intents and slot values of one clause, before it is matched to a subject.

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
        return any(f" {one} " in text for one in phrases)

    def names(self, thing: str) -> bool:
        """Return whether the clause shares a word stem with the item name `thing`.

        For example, "the benches" matches "beer bench set".
        """
        return not name_stems(thing).isdisjoint(map(stem, self.bare))

    @property
    def besides(self) -> list[str]:
        """The spans tagged as a reason, except those with only thanks, filler or payment words."""
        idle = known.THANKS | known.BESIDE | known.MONEY | _MANNERS
        told = self.labels.get("why", ())
        return [one for one in told if not idle.issuperset(map(plain, one.split()))]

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
    small = slot_values.ARTICLES | known.JOINING
    return frozenset(stem(word) for word in name.split() if plain(word) not in small)


@lru_cache(WORDS_REMEMBERED)
def stem(word: str) -> str:
    """Return a crude stem: the word without case, accents, and possessive or plural ending."""
    return plain(word).removesuffix("'s").rstrip("s").removesuffix("e")


def clause_of(text: str, home: KnownHere) -> Clause | None:
    """Tag `text` and extract its intents and slot values. Returns None if it has no words."""
    bare = [word for word in map(plain, text.split()) if word]
    if not bare or not TOKEN.search(text):
        return None
    deeds, tagged = network().labelled(text)
    tagged = relabelled(tagged, text, is_edit=False, is_published=is_for_all(text))
    labels: dict[str, list[str]] = {}
    for one in tagged:
        labels.setdefault(one.label, []).append(text[one.start : one.end])
    people = _people(text, labels.get("who", ()), home)
    named = [one for one in tagged if one.label in ("thing", "about", "place")]
    things = [name for one in named if (name := _thing(text[one.start : one.end], people))]
    # "The two" and "the two jars" refer back to an earlier item and are not item names.
    counting = {*NUMBERS, *(CONTAINERS if "amount" in labels else ())}
    things = [one for one in things if one.casefold() not in counting]
    said = text.split()
    times = labels.get("time") or [" ".join(said[start:end]) for start, end in times_in(said)]
    times = [one for one in times if not _NO_HOUR.fullmatch(one)]
    found = Clause(
        text,
        bare,
        deeds,
        labels,
        people,
        things,
        any(known.A.intersection(text[: one.start].casefold().split()[-1:]) for one in named),
        *_money(text, tagged, times, home),
        list(_amounts(labels.get("amount", ()))),
        times[-1].strip(" ,.;:!?") if times else "",
    )
    return _with_plain_answer(found)


def _with_plain_answer(said: Clause) -> Clause:
    names = {plain(word) for name in said.people for word in name.split()}
    first = next((word for word in said.bare if word not in known.BESIDE | names), "")
    deeds = dict(said.deeds)
    if said.has(known.NO_PROBLEM) or (
        not said.is_denied
        and not said.is_question
        and (first in known.YES or said.has(known.GRANTING))
    ):
        deeds["accept"] += _BY_WORD
    elif first in known.NO or said.has(known.TOO_LITTLE):
        deeds["decline"] += _BY_WORD
    elif first in known.THANKS:
        deeds["say"] += _BY_WORD
    return said._replace(deeds=deeds)


def _people(text: str, labelled: Iterable[str], home: KnownHere) -> frozenset[str]:
    said = {
        re.sub("'s$", "", word.bare) for word in words_of(text) if not _is_other_word(word.text)
    }
    said |= {word.removesuffix("s") for word in said}  # German possessive, as in "Gretas honey"
    found = {name for name in home.people if said.intersection(map(plain, name.split()))}
    strangers = (one for one in labelled if plain(one.split()[-1]) not in known.ANYBODY | known.HIM)
    return frozenset(found or strangers)


def _is_other_word(word: str) -> bool:
    """Return whether a word is a common lower-case word, and so not a person's name.

    "Will" may be a name, but "will" is not.
    """
    return word.islower() and word in known.TALKING | known.MAY | known.HAVING | known.BESIDE


def _thing(words: str, people: Iterable[str]) -> str:
    """Return an item name without its leading article and without the names of `people`."""
    owners = {
        plain(word) + end for one in people for word in one.split() for end in ("", "s", "'s")
    }
    return " ".join(word for word in slot_values.name(words).split() if plain(word) not in owners)


def _money(
    text: str, tagged: list[Tagged], times: Iterable[str], home: KnownHere
) -> tuple[list[int], list[int], set[str]]:
    """Return the clause's explicit prices, its other bare numbers and its currencies.

    Prices and numbers are in minor units. Numbers that belong to a time, an amount, a rating or a
    former value are skipped.
    """
    writing, prices, rest = writing_of(text, home), [], text
    currencies: set[str] = set()
    for one in tagged:
        words = text[one.start : one.end]
        if one.label == "price" and (found := slot_values.price(words, writing)):
            prices.append(found.fields["price"])
            if "currency" in found.fields and re.search(r"[^\d., ]", words):
                currencies.add(found.fields["currency"])
        if one.label in ("price", "old", "stars", "amount"):
            rest = rest.replace(words, ",", 1)
    for time in times:
        rest = rest.replace(time, ",", 1)
    numbers: list[int] = []
    for number, behind in re.findall(r"(?<![\w:])(\d+(?:[.,]\d\d)?)(?![\w:])(?= ?(\w*))", rest):
        is_measured = behind.casefold() in known.LENGTHS | known.SPANS | known.STARS | CONTAINERS
        if behind.casefold() in CURRENCIES:
            if found := slot_values.price(f"{number} {behind}", writing):
                prices.append(found.fields["price"])
                currencies.add(found.fields.get("currency", home.currency))
        elif not is_measured and (found := slot_values.price(number, writing)):
            numbers.append(found.fields["price"])
    return prices, numbers, currencies


def _amounts(labelled: Iterable[str]) -> Iterator[tuple[int, str]]:
    for words in labelled:
        if found := slot_values.amount(words):
            yield found.fields["amount"], found.fields.get("unit", "piece")


_TO_ME: Final = frozenset({"me", "us", "mir", "uns"})
_BEING: Final = frozenset(
    {"is", "are", "was", "were", "ist", "sind", "war", "waren", "lauten", "zijn", "sont", "son"}
)
"""Forms of "to be", which introduce a handover code only after a word such as "code".

Otherwise "it is *worth more than that*" would be taken for a code.
"""


def without_code(text: str) -> tuple[str, list[str]]:
    """Split a four-word handover code off a sentence, and return the rest and the code.

    If there is no code, returns the unchanged text and an empty list. Any four common words may
    form a valid code, so they count only after an introduction such as "she says", or at the end of
    the sentence after a comma or colon.
    """
    said = text.split()
    bare = [plain(word) for word in said]
    for at in range(len(said) - CODE_WORDS, 0, -1):
        end = at + CODE_WORDS
        is_said = set(bare[max(at - 2, 0) : at]) & (known.TELLING - _BEING)
        is_told = (
            bare[at - 1] in known.TELLING | _TO_ME | _BEING
            and is_said
            and (end == len(said) or said[end - 1][-1] in ",.;")
        )
        is_last = end == len(said) and said[at - 1][-1] in ",:"
        if not (is_told or is_last) or not is_code(bare[at:end]):
            continue
        before = said[:at]
        if not is_told and is_for_all(" ".join(before)):
            break  # a listing's description: "I need a tent: large blue family good"
        if is_told:  # also drop the introduction: "…, her words are", "… and he said"
            parts = re.split(r"(?i)[,;.] | (?:and|und|en|et) ", " ".join(before))
            before = before[: -len(parts[-1].split())] if parts[1:] else before[:-1]
        rest = " ".join([*before, *said[end:]])
        return re.sub(r"(?i)(?:[ ,;:.]+(?:and|und|en|et)?)$", "", rest), bare[at:end]
    return text, []
