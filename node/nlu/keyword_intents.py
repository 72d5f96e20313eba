"""Guesses a command from keywords, for sentences about passby such as "I lost my phone".

Each keyword stands for a concept, and a combination of concepts selects a command. The tables are
in `keyword_intents.txt`. Sentences about trading are handled by `parser` instead.
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu.phrase_matcher import BESIDE_TIMES, TIMES, plain
from passby.node.parsing.table_loader import lines_of, tables, words

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

_TABLES: Final = tables(__file__)

TELLING: Final = lines_of(_TABLES["telling"])

UNTELLING: Final = words(_TABLES["untelling"])


# Maps a command line to the concept combinations that select it. Concepts are keys of `TELLING` and
# may occur in any order. Those in brackets are optional.
DEEDS: Final = {line: tuple(said.split(" | ")) for line, said in lines_of(_TABLES["deeds"]).items()}

HARMLESS: Final = frozenset(
    {"wish", "news", "totals", "messages", "resume", "pay", "config", "invite"}
)
"""Commands that are safe to run on a guess, because they are read-only or reversible."""
ASKING: Final = frozenset({"leave", "import", "restore"})
"""Commands that are safe to run on a guess, because they prompt or explain what they need."""
_FILE: Final = re.compile(r".*\.(?:csv|xlsx|ods|json|jsonld|tsv|txt)", re.I)
_TYPO_MIN: Final = 5
"""Minimum length of a word for typo-tolerant matching."""


class KeywordIntent(NamedTuple):
    """A command guessed from the keywords of a sentence.

    Attributes:
        line: the command's arguments.
        is_sure: no other command scores as high, and this one is harmless or prompts first.
        told: the number of required concepts in the combination that matched.
    """

    line: list[str]
    is_sure: bool
    told: int


def nearest_deed(words: Sequence[str]) -> KeywordIntent | None:
    """Return the command that best fits a sentence's keywords, or None if none fits."""
    said = [word for word in " ".join(words).replace("’", "'").split() if _plain(word)]
    senses = [_senses(_plain(word)) for word in said]
    there = frozenset().union(*senses)
    in_time = {at for start, end in times_in(said) for at in range(start, end)}
    found = []
    for line, phrase in ((line, one.split()) for line, each in DEEDS.items() for one in each):
        told = {part for part in phrase if part[0] != "["}
        known = {part.strip("[]") for part in phrase}
        if not told <= there:
            continue
        left = [
            word.rstrip(",.;!?")
            for at, (word, sense) in enumerate(zip(said, senses, strict=True))
            if not (sense & known or at in in_time or _plain(word) in UNTELLING)
        ]
        file = next((word for word in left if _FILE.fullmatch(word)), "")
        when = " ".join(said[at].rstrip(",.;!?") for at in sorted(in_time))
        gaps = {"{thing}": " ".join(left), "{file}": file, "{when?}": when or " "}
        whole = [gaps.get(part, part) for part in line.split()]
        if not all(whole) or ("{" not in line and len(left) >= len(told)):
            continue  # a slot is empty, or too many words are unexplained
        found.append((len(known & there) + len(told) - len(left), whole, len(told)))
    if not found:
        return None
    (best, meant, much), *others = sorted(found, key=lambda one: -one[0])
    is_ahead = all(best > score for score, other, _ in others if other[0] != meant[0])
    is_sure = is_ahead and meant[0] in HARMLESS | ASKING and "FILE" not in meant
    return KeywordIntent(" ".join(meant).split(), is_sure, much)


def times_in(said: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yield the start index and exclusive end index of each time expression in a word list."""
    start = 0
    while start < len(said):
        end = start
        while end < len(said) and _is_in_time(_plain(said[end])):
            end += 1
        while end > start and _plain(said[end - 1]) in {"for", "the", "to", "on", "at", "a", "fur"}:
            end -= 1
        if any(_plain(word) in TIMES for word in said[start:end]):
            yield start, end
        start = max(end, start) + 1


def _is_in_time(word: str) -> bool:
    return word in TIMES or word in BESIDE_TIMES or word[:1].isdigit()


def _plain(word: str) -> str:
    return plain(word).removesuffix("'s")


@cache
def _senses(word: str) -> frozenset[str]:
    """Return the concepts that a word expresses, tolerating one typo in a long word."""
    if word in TIMES:  # "vendredi" would match the keyword "vend*" (sell)
        return frozenset()
    found = _told_by(word, str.__eq__, 1)
    if found or len(word) < _TYPO_MIN or word in UNTELLING:
        return found
    return _told_by(word, is_typo, _TYPO_MIN)


def _told_by(word: str, is_like: Callable[[str, str], bool], least: int) -> frozenset[str]:
    """Return the concepts with a keyword that matches `word` according to `is_like`.

    A keyword that ends in "*" is compared with the start of the word. Keywords must have the same
    first letter as the word, and at least `min_length` letters.
    """

    def is_said(known: str) -> bool:
        plain = known.rstrip("*")
        size = len(plain)
        sizes = (size - 1, size, size + 1) if known != plain else (len(word),)
        same = size >= least and plain[0] == word[0]
        return same and any(is_like(word[:end], plain) for end in sizes)

    return frozenset(sense for sense, said in TELLING.items() if any(map(is_said, said.split())))


def is_typo(word: str, known: str) -> bool:
    """Return whether `word` equals `known` or differs from it by a single typo.

    A typo is one missing, wrong or extra letter, or two adjacent letters swapped.
    """
    if abs(len(word) - len(known)) > 1:
        return False
    at = next((at for at, (a, b) in enumerate(zip(word, known, strict=False)) if a != b), None)
    if at is None:
        return True
    return (
        word[at + 1 :] == known[at + 1 :]
        or word[at + 1 :] == known[at:]
        or word[at:] == known[at + 1 :]
        or (word[at : at + 2] == known[at : at + 2][::-1] and word[at + 2 :] == known[at + 2 :])
    )
