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
    match = said_instead(words, commands)
    return None if match is None else match.line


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
    tokens = day_last(without_manners(" ".join(words).split()))
    bare = [plain(word) for word in tokens]
    if not bare or (len(bare) == 1 and bare[0] in commands):
        return None
    match = _line(tokens, bare, fits, is_begun=True)
    if match or bare[0] in commands:
        return match
    return _match_after_reason(tokens, fits) or _line(tokens, bare, fits, is_begun=False)


def is_question(words: Sequence[str]) -> bool:
    """Return whether a sentence of three or more words starts with a question word.

    An example is "does the table fold".
    """
    tokens = " ".join(words).split()
    return len(tokens) > _QUESTION_MIN and plain(tokens[0]) in ASKING


_QUESTION_MIN: Final = 2
"""Number of words that a question must exceed to have room for an item name."""


def _line(
    tokens: Sequence[str], bare: Sequence[str], fits: Fits, *, is_begun: bool
) -> SaidInstead | None:
    """Return the first pattern match that `fits` accepts, or None.

    Tries the patterns that start with a word if `is_begun` is true, and otherwise those that start
    with a slot.
    """
    for template, pattern in _phrases():
        if (pattern[0] != "{") is not is_begun or not may_begin(pattern, bare[0]):
            continue
        if (slots := fitted(pattern, tokens, bare)) is not None:
            names = (_without_trailing_time(text) for slot, text in slots.items() if slot in _NAMES)
            match = SaidInstead(list(_fill_template(template, slots)), tuple(names))
            if fits(match):
                return match
    return None


def _without_trailing_time(name: str) -> str:
    """Strip trailing time words from a name slot. The command parses them itself."""
    tokens = name.split()
    while len(tokens) > 1 and plain(tokens[-1]) in TIMES | BESIDE_TIMES | HOURS:
        del tokens[-1]
    return " ".join(tokens)


_STEPS: Final = frozenset({"later", "cancel"})
"""Commands whose phrase may follow a reason: "I am ill, can we do friday"."""


def _match_after_reason(tokens: Sequence[str], fits: Fits) -> SaidInstead | None:
    """Match the end of a sentence as `later` or `cancel`, with the start as the reason.

    The two parts must be separated by punctuation. Returns None if there is no such match.
    """
    commas = [index for index, word in enumerate(tokens, 1) if word[-1] in ",.;:!"]
    for index in commas:
        rest = tokens[index:]
        bare = [plain(word) for word in rest]
        for is_begun in (True, False):
            match = _line(rest, bare, fits, is_begun=is_begun) if rest else None
            if match is not None and match.line[0] in _STEPS:
                reason = " ".join(tokens[:index]).rstrip(",.;:! ")
                with_reason = match._replace(line=_with_reason(match.line, reason), why=reason)
                if fits(with_reason):
                    return with_reason
    return None


def _with_reason(line: list[str], reason: str) -> list[str]:
    if line[0] == "later":
        return [*line, *reason.split()]
    return line if line[-1] == "came" else [*line, f"--reason={reason}"]


def without_manners(said: list[str]) -> list[str]:
    """Strip openings such as "could you please" and endings such as "thanks" or "from now on"."""
    said = [*said[:-1], *(word for word in [said[-1].rstrip(".!?")] if word)] if said else said
    while True:
        bare = [plain(word) for word in said[:2]]
        opening = next((phrase for phrase in _COULD_YOU if bare[: len(phrase)] == list(phrase)), ())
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
    """Return all pairs of command template and the phrase pattern that triggers it.

    The pairs that features contribute come first, followed by those of each language.
    """
    files = [
        _lines(manifest.path(manifest.phrases)) for manifest in manifests() if manifest.phrases
    ]
    files += [_lines(f"{_FOLDER}/commands-{language}.txt")[1:] for language in _LANGUAGES]
    pairs, template = [], ""
    for row in (text for lines in files for text in lines):
        if row.startswith(" "):
            pairs.append((template, row.strip()))
        else:
            template = row
    return tuple(pairs)


def _lines(path: str) -> list[str]:
    with open(path, encoding="utf-8") as file:  # noqa: PTH123 - pathlib is slow to import
        return file.read().splitlines()


_IT: Final = frozenset({"es", "ihn", "sie", "hem", "het", "ze", "le", "la", "lo", "them"})
_POSSESSIVES: Final = frozenset(
    {"my", "your", "his", "her", "their", "mein", "meine", "meinen", "dein", "deine", "deinen"}
    | {"mijn", "jouw", "je", "mon", "ma", "mes", "ton", "ta", "tes", "mi", "mis", "tu", "tus"}
)
_ELIDED: Final = ("l'", "d'", "l’", "d’")


def _fill_template(template: str, slots: Mapping[str, str]) -> Iterator[str]:
    """Yield the arguments of a command template, with its slots filled in.

    A slot that stands alone is split into words. A slot inside an option, or after "=", stays one
    argument.
    """
    for word in template.split():
        slot = word[1:-1] if word[0] == "{" and word[-1] == "}" else ""
        if slot in _ITEM_SLOTS:
            yield from _named(slots[slot].rstrip(",;:").split(), is_whose=slot != "thing")
        elif slot == "whose":
            yield from re.sub(r"['’]s?$", "", slots[slot].rstrip(",;:")).split()
        elif slot:
            yield from slots[slot].rstrip(",;:").split()
        else:
            yield word.removeprefix("=").format(**slots)


_ITEM_SLOTS: Final = frozenset({"thing", "mine", "theirs"})
_NAMES: Final = _ITEM_SLOTS | {"what", "who", "whom", "where"}


def _named(words: list[str], *, is_whose: bool) -> list[str]:
    """Return the words of an item name without leading lower-case articles.

    "The Lord of the Rings" therefore keeps its article. A lone pronoun such as "them" becomes "it".
    If `is_whose` is true, the command already implies the owner, so possessives such as "my" are
    removed too.
    """
    if len(words) == 1 and words[0] in _IT:
        return ["it"]
    while words[1:] and (words[0] in ARTICLES or (is_whose and words[0] in _POSSESSIVES)):
        words = words[1:]
    if words[0].startswith(_ELIDED) and len(words[0]) > len("l'"):
        words = [words[0][len("l'") :], *words[1:]]
    return words
