"""Splits a sentence into words with normalised forms, offsets and trailing punctuation."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from passby.node.parsing.day_phrases import normalise_day_phrases

_STRIP_ACCENTS: Final = str.maketrans(
    "àáâäãåçèéêëìíîïñòóôöõùúûüýÿ’", "aaaaaaceeeeiiiinooooouuuuyy'"
)
_OPENING: Final = "\"'“„«([¿¡"
_CLOSING: Final = '"“”»)],;:!?.'
_ABBREVIATED: Final = re.compile(r"[a-z]{1,4}\.|[ap]\.m\.|[0-9]{1,2}\.", re.IGNORECASE)
_HOUR: Final = re.compile(r"[0-9]$|^[ap]\.?m\.?$|^uhr$|^uur$", re.IGNORECASE)
_HOLIDAY: Final = re.compile(
    r"(?<!\w)(new year'?s (?:day|eve)|boxing day|(?:christmas|xmas) (?:eve|day)|second hand)(?!\w)"
)
"""Matches holiday names of several words, and "second hand", which become one token."""


class TypedWord(NamedTuple):
    """One word of a sentence, with its normalised forms and its position.

    Args:
        text: the word as typed, without surrounding punctuation.
        low: the lower-case, normalised form, from which amounts, prices and times are parsed.
        bare: `low` without accents, for matching against word lists.
        mark: the punctuation after the word, or "".
        start: the index of its first character in the sentence.
        end: the index after its last character.
    """

    text: str
    low: str
    bare: str
    mark: str
    start: int
    end: int


def bare(word: str) -> str:
    """Return a word in lower case and without accents."""
    return word.casefold().translate(_STRIP_ACCENTS)


def words_of(text: str) -> list[TypedWord]:
    """Split a sentence into words.

    Free-standing punctuation is recorded as a mark on the previous word, except for the dash in a
    time range.
    """
    tokens: list[TypedWord] = []
    for match in re.finditer(r"\S+", text):
        stripped = match[0].lstrip(_OPENING)
        start = match.end() - len(stripped)
        word = stripped.rstrip(_CLOSING)
        if stripped[len(word) :].startswith(".") and _ABBREVIATED.fullmatch(f"{word}."):
            word += "."  # an abbreviation or an ordinal: "24. Dezember"
        mark = stripped[len(word) :].strip("\"'“”»")
        if not re.search(r"[\w€$£¥%&½¼¾⅓⅔]", word):
            if (
                re.match(r"[-–—]\s+[0-9]", text[match.start() :])
                and tokens
                and _HOUR.search(tokens[-1].text)
            ):
                # "10 am - 3 pm"
                tokens.append(TypedWord("-", "-", "-", "", match.start(), match.end()))
            elif tokens:
                tokens[-1] = tokens[-1]._replace(mark=tokens[-1].mark or ",")
            continue
        low = word.casefold().replace("’", "'")
        if low.endswith(".") and (not low[:-1].isdecimal()):
            low = low if low in ("a.m.", "p.m.") else low[:-1]
        if low.endswith(",-"):  # a price such as "25,-"
            has_currency = tokens and tokens[-1].low in ("€", "eur", "euro")
            low = low[:-2] + ("" if has_currency or not low[0].isdecimal() else "€")
        low = normalise_day_phrases(low)  # the time grammar expects "samstagabend" as two words
        tokens.append(TypedWord(word, low, bare(low), mark, start, start + len(word)))
    return _with_holidays(tokens)


def _with_holidays(words: list[TypedWord]) -> list[TypedWord]:
    """Merge each multi-word name such as "new year's day" into a single token."""
    text = text_of(words, 0, len(words))
    for match in reversed(list(_HOLIDAY.finditer(text))):
        first = text[: match.start()].count(" ")
        last = first + match[0].count(" ")
        name = match[0].replace(" ", "-").replace("'", "").replace("xmas", "christmas")
        joined = words[first]._replace(
            text=match[0], low=name, bare=name, mark=words[last].mark, end=words[last].end
        )
        words[first : last + 1] = [joined]
    return words


def text_of(words: list[TypedWord], start: int, end: int) -> str:
    """Join the lower-case forms of `words[start:end]` with spaces."""
    return " ".join(word.low for word in words[start:end])


def is_typo(word: str, known: str) -> bool:
    """Return whether `word` equals `known` or differs from it by a single typo.

    A typo is one missing, wrong or extra letter, or two adjacent letters swapped.
    """
    if abs(len(word) - len(known)) > 1:
        return False
    typed, expected = word, known
    while typed and expected and typed[0] == expected[0]:
        typed, expected = typed[1:], expected[1:]
    is_swap = typed[:2] == expected[:2][::-1] and typed[2:] == expected[2:]
    return is_swap or typed[1:] in (expected, expected[1:]) or typed == expected[1:]


def is_slip(word: str, known: str) -> bool:
    """Like `is_typo`, but doubled letters count as single letters."""
    return is_typo(_undoubled(word), _undoubled(known))


def _undoubled(word: str) -> str:
    return re.sub(r"(.)\1", r"\1", word)
