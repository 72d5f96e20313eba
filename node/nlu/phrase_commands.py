"""Maps a sentence to a command line by matching it against fixed phrase patterns.

The patterns are in `phrases/commands-*.txt` and in the phrase files of features. Each unindented
line is a command template, followed by indented patterns in the syntax of `phrase_matcher`. The
first matching pattern wins, and its slots fill the template. Patterns that start with a word are
tried before those that start with a slot.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.manifest import manifests
from passby.node.nlu.phrase_matcher import (
    ARTICLES,
    ASKING,
    BESIDE_TIMES,
    HOURS,
    TIMES,
    fitted,
    may_begin,
    plain,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

# pathlib is slow to import
_FOLDER: Final = os.path.join(os.path.dirname(__file__), "phrases")  # noqa: PTH118, PTH120
_LANGUAGES: Final = ("en", "de", "nl", "fr", "es")
_POLITE: Final = frozenset(
    {"please", "hello", "hi", "hey", "bitte", "hallo", "hola", "bonjour", "graag", "salut"}
)
_THANKS: Final = frozenset({"thanks", "thx", "danke", "bedankt", "merci", "gracias"})
_COULD_YOU: Final = (
    ("can", "you"),
    ("could", "you"),
    ("would", "you"),
    ("kannst", "du"),
    ("kun", "je"),
    ("peux", "tu"),
    ("puedes",),
)
_FROM_NOW_ON: Final = (
    ("from", "now", "on"),
    ("from", "today", "on"),
    ("ab", "jetzt"),
    ("ab", "sofort"),
    ("vanaf", "nu"),
)


class SaidInstead(NamedTuple):
    """The result of matching a sentence against a phrase pattern.

    Args:
        line: the command's arguments.
        names: the text of the slots for items, people and places, without trailing time words.
        why: the text before the matched phrase, if it was taken as the action's reason.
    """

    line: list[str]
    names: tuple[str, ...] = ()
    why: str = ""


Fits = Callable[[SaidInstead], bool]


def line_meant(words: Sequence[str], commands: Collection[str]) -> list[str] | None:
    """Return the command line for a sentence, or None if no phrase pattern matches it."""
    found = said_instead(words, commands)
    return None if found is None else found.line


def said_instead(
    words: Sequence[str], commands: Collection[str], fits: Fits = lambda _: True
) -> SaidInstead | None:
    """Return the first acceptable phrase pattern match for a sentence, or None.

    Polite openings and closings are removed first.

    Args:
        words: the typed words, up to the first option.
        commands: the names of all CLI commands. A sentence that starts with one is matched only
            against patterns that start with a word.
        fits: a filter that can reject a match, so that later patterns are tried.
    """
    said = day_last(without_manners(" ".join(words).split()))
    bare = [plain(word) for word in said]
    if not bare or (len(bare) == 1 and bare[0] in commands):
        return None
    begun = _line(said, bare, fits, is_begun=True)
    if begun or bare[0] in commands:
        return begun
    return _at_last(said, fits) or _line(said, bare, fits, is_begun=False)


def is_question(words: Sequence[str]) -> bool:
    """Return whether a sentence of three or more words starts with a question word.

    An example is "does the table fold".
    """
    said = " ".join(words).split()
    return len(said) > _QUESTION_MIN and plain(said[0]) in ASKING


_QUESTION_MIN: Final = 2
"""Number of words that a question must exceed to have room for an item name."""


def _line(
    said: Sequence[str], bare: Sequence[str], fits: Fits, *, is_begun: bool
) -> SaidInstead | None:
    """Return the first pattern match that `fits` accepts, or None.

    Tries the patterns that start with a word if `is_begun` is true, and otherwise those that start
    with a slot.
    """
    for line, phrase in _phrases():
        if (phrase[0] != "{") is not is_begun or not may_begin(phrase, bare[0]):
            continue
        if (found := fitted(phrase, said, bare)) is not None:
            names = (_without_time(text) for gap, text in found.items() if gap in _NAMES)
            one = SaidInstead(list(_filled(line, found)), tuple(names))
            if fits(one):
                return one
    return None


def _without_time(name: str) -> str:
    """Strip trailing time words from a name slot. The command parses them itself."""
    said = name.split()
    while len(said) > 1 and plain(said[-1]) in TIMES | BESIDE_TIMES | HOURS:
        del said[-1]
    return " ".join(said)


_STEPS: Final = frozenset({"later", "cancel"})
"""Commands whose phrase may follow a reason: "I am ill, can we do friday"."""


def _at_last(said: Sequence[str], fits: Fits) -> SaidInstead | None:
    """Match the end of a sentence as `later` or `cancel`, with the start as the reason.

    The two parts must be separated by punctuation. Returns None if there is no such match.
    """
    commas = [at for at, word in enumerate(said, 1) if word[-1] in ",.;:!"]
    for at in commas:
        rest = said[at:]
        bare = [plain(word) for word in rest]
        for is_begun in (True, False):
            found = _line(rest, bare, fits, is_begun=is_begun) if rest else None
            if found is not None and found.line[0] in _STEPS:
                why = " ".join(said[:at]).rstrip(",.;:! ")
                one = found._replace(line=_with_reason(found.line, why), why=why)
                if fits(one):
                    return one
    return None


def _with_reason(line: list[str], why: str) -> list[str]:
    if line[0] == "later":
        return [*line, *why.split()]
    return line if line[-1] == "came" else [*line, f"--reason={why}"]


def without_manners(said: list[str]) -> list[str]:
    """Strip openings such as "could you please" and endings such as "thanks" or "from now on"."""
    said = [*said[:-1], *(word for word in [said[-1].rstrip(".!?")] if word)] if said else said
    while True:
        bare = [plain(word) for word in said[:2]]
        opening = next((one for one in _COULD_YOU if bare[: len(one)] == list(one)), ())
        size = len(opening) or int(bool(bare) and bare[0] in _POLITE)
        if not size or len(said) == size:
            break
        said = said[size:]
    while len(said) > _QUESTION_MIN and plain(said[-1]) in _THANKS:
        said = said[:-1]
    for end in _FROM_NOW_ON:
        if len(said) > len(end) and [plain(word) for word in said[-len(end) :]] == list(end):
            return said[: -len(end)]
    return said


_EVERY: Final = frozenset({"every", "each", "jeden", "jede", "elke", "iedere", "chaque", "cada"})
SPEAKERS: Final = frozenset({"i", "we", "ich", "wir", "ik", "wij", "je", "nous", "j'ai"})
"""First-person pronouns. Text that starts with one is a sentence, not a classified ad."""


def day_last(said: list[str]) -> list[str]:
    """Move the day in "every sunday I have eggs" to the end, where patterns expect it."""
    begins = said[2:] and plain(said[0]) in _EVERY and plain(said[2]) in SPEAKERS
    return [*said[2:], said[0], said[1].rstrip(",")] if begins else said


@cache
def _phrases() -> tuple[tuple[str, str], ...]:
    """Return all pairs of command template and pattern: those of features, then by language."""
    parts = [
        _lines(manifest.path(manifest.phrases)) for manifest in manifests() if manifest.phrases
    ]
    parts += [_lines(f"{_FOLDER}/commands-{language}.txt")[1:] for language in _LANGUAGES]
    found, line = [], ""
    for said in (one for part in parts for one in part):
        if said.startswith(" "):
            found.append((line, said.strip()))
        else:
            line = said
    return tuple(found)


def _lines(path: str) -> list[str]:
    with open(path, encoding="utf-8") as file:  # noqa: PTH123 - pathlib is slow to import
        return file.read().splitlines()


_IT: Final = frozenset({"es", "ihn", "sie", "hem", "het", "ze", "le", "la", "lo", "them"})
_WHOSE: Final = frozenset(
    {"my", "your", "his", "her", "their", "mein", "meine", "meinen", "dein", "deine", "deinen"}
    | {"mijn", "jouw", "je", "mon", "ma", "mes", "ton", "ta", "tes", "mi", "mis", "tu", "tus"}
)
_ELIDED: Final = ("l'", "d'", "l’", "d’")


def _filled(line: str, found: Mapping[str, str]) -> Iterator[str]:
    """Yield the arguments of a command template, with its slots filled in.

    A slot that stands alone is split into words. A slot inside an option, or after "=", stays one
    argument.
    """
    for word in line.split():
        gap = word[1:-1] if word[0] == "{" and word[-1] == "}" else ""
        if gap in _OF_THINGS:
            yield from _named(found[gap].rstrip(",;:").split(), is_whose=gap != "thing")
        elif gap == "whose":
            yield from re.sub(r"['’]s?$", "", found[gap].rstrip(",;:")).split()
        elif gap:
            yield from found[gap].rstrip(",;:").split()
        else:
            yield word.removeprefix("=").format(**found)


_OF_THINGS: Final = frozenset({"thing", "mine", "theirs"})
_NAMES: Final = _OF_THINGS | {"what", "who", "whom", "where"}


def _named(words: list[str], *, is_whose: bool) -> list[str]:
    """Return the words of an item name without leading lower-case articles.

    "The Lord of the Rings" therefore keeps its article. A lone pronoun such as "them" becomes "it".
    If `is_whose` is true, the command already implies the owner, so possessives such as "my" are
    removed too.
    """
    if len(words) == 1 and words[0] in _IT:
        return ["it"]
    while words[1:] and (words[0] in ARTICLES or (is_whose and words[0] in _WHOSE)):
        words = words[1:]
    if words[0].startswith(_ELIDED) and len(words[0]) > len("l'"):
        words = [words[0][len("l'") :], *words[1:]]
    return words
