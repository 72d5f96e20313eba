"""Finds a handover code in a sentence and removes it before the sentence is parsed.

A code is four random words of the BIP-39 list, such as "today cancel sell two", so it must never
reach the language parser. But the list consists of common words, and "give away old kitchen table
cheap" also ends in four of them. Whether four list words are a code therefore depends on the text
around them, and not on what they mean:

- After a label such as "code:" or "her words are", they are always a code.
- Otherwise they are a code if the rest of the sentence is a handover, a return or a receipt, unless
  they continue a noun phrase ("bring back the old brown kitchen table") or are a known item's name.

In doubt the words count as a code. A wrong code is merely refused, whereas a missed one could be
published or sent.
"""

from __future__ import annotations

import re
from functools import cache
from itertools import combinations
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu.known_names import KnownNames
from passby.node.nlu.parser import likely_deed
from passby.node.nlu.phrase_commands import line_meant, without_manners
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.word_table_loader import words
from passby.protocol.handover_secret import CODE_WORDS, is_code_word

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Sequence

CODE_STEPS: Final = words("handover return")
"""Commands that take a handover code."""
_STEPS: Final = CODE_STEPS | {"receive"}

_LABELS: Final = words("""
    code pickup-code abholcode words worter worte woorden mots palabras codigo
""")
_COPULAS: Final = words("""
    is are was were reads ist sind war waren lautet lauten zijn est sont es son
""")
_REPORTING: Final = words("says said told tells sagt sagte zegt zei dit dice dijo")
_LISTENERS: Final = words("me us mir uns")
_LABEL_MODIFIERS: Final = words("""
    the his her their my four pickup handover return with der die das dem sein seine ihr ihre mein
    vier mit de het haar met le les avec el con
""")
_PRONOUNS: Final = words("he she they er sie hij zij ze il elle")
_CONJUNCTIONS: Final = words("and und en et y")
_UNFINISHED: Final = words("""
    the a an my your his our their of to for and der die das den dem de het mein meine meinen mijn
""")
"""Words that cannot end a sentence, so the words after them are not a code."""
_CONTINUATIONS: Final = _CONJUNCTIONS | words("""
    to for from thanks an fur von bitte danke aan voor
""")
"""Words that can follow an unlabelled code without punctuation."""
_OPENINGS: Final = {
    ("deliver",): "handover",
    ("hand", "over"): "handover",
    ("handed", "over"): "handover",
    ("bring", "back"): "return",
    ("give", "back"): "return",
}
"""First words that name a step even without an item."""
_PLANNING: Final = words("""
    will i'll we'll can could shall may would not can't cannot won't werde kann nicht zal kan niet
""")
_MESSAGE_VERBS: Final = words("tell say write message ask sag sage schreib frag zeg vraag")
COMMAND_WORDS: Final = words("""
    agree answer approve ask audit bench bid board book borrow cancel change close connect deal
    decline delay deliver device doctor donate edit erase exchange find follow garage give health
    history host invite join later learn leave lend list message modify move name need news offer
    open pause place position proof quote rate recall receive recycle refuse reject remind remove
    repair repeat report return ride route rule say scan search sell share start street swap thing
    trade trip trust undo update upgrade version want wish witness write
""")
"""The list words that are also a command or an alias of one."""

_JOINED: Final = re.compile(r"(?i)\b([a-z]{3,8})([-,.])([a-z]{3,8})\2([a-z]{3,8})\2([a-z]{3,8})\b")
_LABEL_WITHOUT_SPACE: Final = re.compile(r"(?i)\b(code|words)[:=](?=\S)")
_PUNCTUATION: Final = ",.;:!?"
_QUOTES: Final = "\"'“”„\u2018\u2019«»()"


class CodeSplit(NamedTuple):
    """A sentence, split into its language and its handover code.

    Attributes:
        rest: the sentence without the code and its label. It may be empty.
        code: the four words in lower case, or an empty tuple if there is no code.
        step: the command that `rest` asks for: "handover", "return", "receive", or "" for none.
        is_sure: false if the words may be a remark, so that the user has to confirm the step.
    """

    rest: str
    code: tuple[str, ...] = ()
    step: str = ""
    is_sure: bool = True


def step_of(text: str) -> str:
    """Return "handover", "return" or "receive" if a sentence reports that step, and else ""."""
    tokens = text.split()
    first = plain(tokens[0]) if tokens else ""
    if first in _STEPS:
        return first
    if not tokens or first in _MESSAGE_VERBS:
        return ""
    opening = tuple(map(plain, tokens[:2]))
    if step := _OPENINGS.get(opening) or _OPENINGS.get(opening[:1]):
        return step
    line = line_meant(tokens, ()) or [""]
    if line[0] in _STEPS and "--money" not in line:
        return line[0]
    return intent if (intent := likely_deed(text)) in _STEPS else ""


def split_code(
    text: str,
    names: Collection[str] = (),
    find_step: Callable[[str], str] = step_of,
    *,
    listings: Collection[str] = (),
) -> CodeSplit:
    """Split the handover code off a sentence. Without a code, `rest` is the unchanged text.

    Args:
        text: the sentence, at most `SENTENCE_MAX` characters long.
        names: the names of items and people that the sentence may mention.
        find_step: works like `step_of`. It is given the sentence without the possible code.
        listings: further names. A `KnownNames` is searched without reading each name.
    """
    tokens = _tokenise(text)
    bare = [_bare(token) for token in tokens]
    starts = [start for start in range(len(tokens) - CODE_WORDS + 1) if _is_unbroken(tokens, start)]
    for start in reversed(starts):
        code = tuple(bare[start : start + CODE_WORDS])
        label_start = _label_start(bare, start)
        if label_start is not None and _is_labelled_code(tokens, bare, start):
            rest = _without(tokens, label_start, start + CODE_WORDS)
            return CodeSplit(rest, code, find_step(rest))
    for start in _unlabelled_starts(tokens, bare, starts, _name_check(names, listings)):
        code = tuple(bare[start : start + CODE_WORDS])
        report_start = _report_start(bare, start)
        rest = _without(tokens, report_start, start + CODE_WORDS)
        is_plan = report_start == start and _is_plan(tokens[:start])
        step = find_step(rest) if rest and not is_plan else ""
        if not step and report_start < start and len(rest.split()) == 1:
            step = "" if plain(rest) in _MESSAGE_VERBS else "handover"  # "Kim says …"
        if step:
            # A receipt needs no code, so four words after a comma may also be a complaint.
            is_remark = step == "receive" and start > 0 and tokens[start - 1][-1] in ",.;"
            return CodeSplit(rest, code, step, is_sure=not is_remark)
    return CodeSplit(text)


def bare_code(
    text: str, names: Collection[str] = (), *, listings: Collection[str] = ()
) -> tuple[str, ...]:
    """Return the words of a text that may be a code and nothing else, or else an empty tuple.

    Nothing tells such a code from "very good thank you", so the caller has to ask. Text that starts
    with a command, or has two words of one of the `names` or `listings`, is not a code.
    """
    bare = tuple(map(_bare, _tokenise(text)))
    if len(bare) != CODE_WORDS or not all(map(is_code_word, bare)) or bare[0] in COMMAND_WORDS:
        return ()
    is_name = any(map(_name_check(names, listings), combinations(set(bare), 2)))
    return () if is_name else bare


def _name_check(*groups: Collection[str]) -> Callable[[Sequence[str]], bool]:
    """Return a predicate for whether a single name in `groups` contains all the given words."""
    indexed = cache(lambda: [KnownNames.of(names) for names in groups])
    return lambda words: any(names.has_words(words) for names in indexed())


def with_code(line: Sequence[str], split: CodeSplit) -> tuple[tuple[str, ...], bool]:
    """Add a code to the command line that was parsed from the rest of its sentence.

    Returns the command line, and whether it is certain. If `line` is a command that cannot take a
    code, the result is a handover or return, to be suggested instead.
    """
    rest = split.rest.split()
    if not line and rest and plain(rest[0]) in _STEPS:
        line = [plain(rest[0]), *rest[1:]]
    elif not line and split.step in CODE_STEPS and plain(rest[0]) in {key[0] for key in _OPENINGS}:
        line = [split.step, *(word for word in rest[1:] if plain(word) not in ("over", "back"))]
    elif not line and len(rest) <= 1:
        line = ["handover", *rest]
    if not line or line[0] not in _STEPS or "--money" in line:
        return (split.step if split.step in CODE_STEPS else "handover", *split.code), False
    if line[0] not in CODE_STEPS:
        return tuple(line), split.is_sure
    end = next((index for index, word in enumerate(line) if word.startswith("--")), len(line))
    return (*line[:end], *split.code, *line[end:]), True


def _is_plan(tokens: list[str]) -> bool:
    """Return whether a sentence announces or denies a step. Nobody knows the code by then."""
    return not _PLANNING.isdisjoint(map(plain, without_manners(tokens)))


def _tokenise(text: str) -> list[str]:
    """Split text at whitespace, and also split "code:lake" and "lake-moon-tree-stone"."""

    def spaced(match: re.Match[str]) -> str:
        parts = match.group(1, 3, 4, 5)
        return " ".join(parts) if all(map(is_code_word, parts)) else match[0]

    return _JOINED.sub(spaced, _LABEL_WITHOUT_SPACE.sub(r"\1: ", text)).split()


def _bare(token: str) -> str:
    return plain(token.strip(_QUOTES + _PUNCTUATION))


def _is_unbroken(tokens: Sequence[str], start: int) -> bool:
    """Return whether four tokens are separated only by spaces, or all by commas."""
    endings = {
        "" if token[-1].isalpha() else token[-1] for token in tokens[start : start + CODE_WORDS - 1]
    }
    return endings in ({""}, {","})


def _ends_phrase(tokens: Sequence[str], end: int) -> bool:
    """Return whether the text ends, or has punctuation, just before the token at `end`."""
    return end == len(tokens) or not tokens[end - 1][-1].isalpha() or tokens[end] in ("-", "–")


def _label_start(bare: Sequence[str], start: int) -> int | None:
    """Return where a label such as "and her words are" begins before `start`, or None."""
    index = start - 1
    while index > 0 and (bare[index] in _COPULAS or not bare[index]):
        index -= 1
    if index < 0 or bare[index] not in _LABELS or bare[index - 1 : index] in (["bar"], ["dress"]):
        return None
    while index > 0 and bare[index - 1] in _LABEL_MODIFIERS:
        index -= 1
    return index


def _is_labelled_code(tokens: Sequence[str], bare: Sequence[str], start: int) -> bool:
    """Return whether the four words after a label are a code, allowing for one mistyped word."""
    end = start + CODE_WORDS
    unknown = [word for word in bare[start:end] if not is_code_word(word)]
    if unknown:
        is_typo = len(unknown) == 1 and unknown[0].isalpha() and len(unknown[0]) > 3
        return is_typo and unknown[0] not in _COPULAS and _ends_phrase(tokens, end)
    # In "code code a b c please", the second "code" is the code's first word and not its label.
    is_shifted = start > 1 and _label_start(bare, start - 1) is not None
    return not (is_shifted and is_code_word(bare[start - 1]) and tokens[start - 1].isalpha())


def _report_start(bare: Sequence[str], start: int) -> int:
    """Return where a phrase such as "he told me" begins before `start`, or else `start`."""
    index = start - 1 - (start > 1 and bare[start - 1] in _LISTENERS)
    if index < 0 or bare[index] not in _REPORTING:
        return start
    return index - (index > 1 and bare[index - 1] in _PRONOUNS)


def _unlabelled_starts(
    tokens: Sequence[str],
    bare: Sequence[str],
    starts: Sequence[int],
    is_in_name: Callable[[Sequence[str]], bool],
) -> Iterator[int]:
    """Yield the positions at which a code without a label may start, the most likely first."""
    candidates = [start for start in starts if all(map(is_code_word, bare[start:][:CODE_WORDS]))]
    for start in reversed(candidates):
        end = start + CODE_WORDS
        previous = bare[start - 1] if start and tokens[start - 1].isalpha() else ""
        if previous in _UNFINISHED or is_in_name(bare[start:end]):
            continue
        # "please" is a list word. It is taken for a courtesy if the word before the last four
        # cannot belong to the sentence.
        if bare[end - 1] == "please" and start - 1 in candidates:
            preceding = bare[start - 2] if start > 1 else ""
            if is_in_name([preceding]) and previous != "over" and not is_in_name([previous]):
                yield start - 1
        if _ends_phrase(tokens, end) or bare[end] in _CONTINUATIONS:
            yield start


def _without(tokens: Sequence[str], start: int, end: int) -> str:
    """Return the text without the tokens from `start` to `end`, and without loose connectors."""
    before, after = list(tokens[:start]), list(tokens[end:])
    while before and (not _bare(before[-1]) or _bare(before[-1]) in _CONJUNCTIONS | {"-", "–"}):
        del before[-1]
    left = " ".join(before).rstrip(_PUNCTUATION)
    separator = ", " if tokens[end - 1][-1] in _PUNCTUATION else " "
    return separator.join(part for part in (left, " ".join(after)) if part)
