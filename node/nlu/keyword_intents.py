"""Guesses a command from keywords, for sentences about passby such as "I lost my phone".

Each keyword stands for a concept, and a combination of concepts selects a command. The tables are
in `keyword_intents.txt`. Sentences about trading are handled by `parser` instead.
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu.phrase_matcher import BESIDE_TIMES, TIMES, plain
from passby.node.nlu.tokenizer import is_typo
from passby.node.parsing.word_table_loader import lines_of, tables, words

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
    tokens = [word for word in " ".join(words).replace("’", "'").split() if _plain(word)]
    concepts = [_concepts(_plain(word)) for word in tokens]
    present = frozenset().union(*concepts)
    time_indices = {index for start, end in times_in(tokens) for index in range(start, end)}
    candidates = []
    for line, phrase in (
        (line, combination.split())
        for line, combinations in DEEDS.items()
        for combination in combinations
    ):
        required = {part for part in phrase if part[0] != "["}
        allowed = {part.strip("[]") for part in phrase}
        if not required <= present:
            continue
        unexplained = [
            word.rstrip(",.;!?")
            for index, (word, word_concepts) in enumerate(zip(tokens, concepts, strict=True))
            if not (word_concepts & allowed or index in time_indices or _plain(word) in UNTELLING)
        ]
        file = next((word for word in unexplained if _FILE.fullmatch(word)), "")
        time_text = " ".join(tokens[index].rstrip(",.;!?") for index in sorted(time_indices))
        slots = {"{thing}": " ".join(unexplained), "{file}": file, "{when?}": time_text or " "}
        argv = [slots.get(part, part) for part in line.split()]
        if not all(argv) or ("{" not in line and len(unexplained) >= len(required)):
            continue  # a slot is empty, or too many words are unexplained
        candidates.append(
            (len(allowed & present) + len(required) - len(unexplained), argv, len(required))
        )
    if not candidates:
        return None
    (best, best_argv, required_count), *others = sorted(
        candidates, key=lambda candidate: -candidate[0]
    )
    is_clear_winner = all(best > score for score, other, _ in others if other[0] != best_argv[0])
    is_sure = is_clear_winner and best_argv[0] in HARMLESS | ASKING and "FILE" not in best_argv
    return KeywordIntent(" ".join(best_argv).split(), is_sure, required_count)


def times_in(said: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yield the start index and exclusive end index of each time expression in a word list."""
    start = 0
    while start < len(said):
        end = start
        while end < len(said) and _is_time_word(_plain(said[end])):
            end += 1
        while end > start and _plain(said[end - 1]) in {"for", "the", "to", "on", "at", "a", "fur"}:
            end -= 1
        if any(_plain(word) in TIMES for word in said[start:end]):
            yield start, end
        start = max(end, start) + 1


def _is_time_word(word: str) -> bool:
    return word in TIMES or word in BESIDE_TIMES or word[:1].isdigit()


def _plain(word: str) -> str:
    return plain(word).removesuffix("'s")


@cache
def _concepts(word: str) -> frozenset[str]:
    """Return the concepts that a word expresses, tolerating one typo in a long word."""
    if word in TIMES:  # "vendredi" would match the keyword "vend*" (sell)
        return frozenset()
    concepts = _matching_concepts(word, str.__eq__, 1)
    if concepts or len(word) < _TYPO_MIN or word in UNTELLING:
        return concepts
    return _matching_concepts(word, is_typo, _TYPO_MIN)


def _matching_concepts(
    word: str, is_like: Callable[[str, str], bool], min_length: int
) -> frozenset[str]:
    """Return the concepts with a keyword that matches `word` according to `is_like`.

    A keyword that ends in "*" is compared with the start of the word. Keywords must have the same
    first letter as the word, and at least `min_length` letters.
    """

    def matches(keyword: str) -> bool:
        stem = keyword.rstrip("*")
        size = len(stem)
        sizes = (size - 1, size, size + 1) if keyword != stem else (len(word),)
        is_comparable = size >= min_length and stem[0] == word[0]
        return is_comparable and any(is_like(word[:end], stem) for end in sizes)

    return frozenset(
        concept for concept, keywords in TELLING.items() if any(map(matches, keywords.split()))
    )
