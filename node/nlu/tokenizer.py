"""A sentence as its words, each with the punctuation behind it."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from passby.node.parsing.day_phrases import normalise_day_phrases

_BARE: Final = str.maketrans("àáâäãåçèéêëìíîïñòóôöõùúûüýÿ’", "aaaaaaceeeeiiiinooooouuuuyy'")
_OPENING: Final = "\"'“„«([¿¡"
_CLOSING: Final = '"“”»)],;:!?.'
_ABBREVIATED: Final = re.compile(r"[a-z]{1,4}\.|[ap]\.m\.|[0-9]{1,2}\.", re.IGNORECASE)


_HOUR: Final = re.compile(r"[0-9]$|^[ap]\.?m\.?$|^uhr$|^uur$", re.IGNORECASE)
_HOLIDAY: Final = re.compile(
    r"(?<!\w)(new year'?s (?:day|eve)|boxing day|(?:christmas|xmas) (?:eve|day)|second hand)(?!\w)"
)
"""Days whose names are several words."""


class TypedWord(NamedTuple):
    """One word of a sentence.

    Args:
        text: as it was typed, without what stands around it.
        low: the same in lower case; amounts, prices and times are read from it.
        bare: the same without accents; phrases are held against it.
        mark: the punctuation behind it, or nothing.
        start: the index of its first letter in the sentence.
        end: the index behind its last letter.
    """

    text: str
    low: str
    bare: str
    mark: str
    start: int
    end: int


def bare(word: str) -> str:
    """Return a word in lower case and without accents."""
    return word.casefold().translate(_BARE)


def words_of(text: str) -> list[TypedWord]:
    """Return the words of a sentence; punctuation that stands alone belongs to the word before."""
    found: list[TypedWord] = []
    for match in re.finditer(r"\S+", text):
        plain = match[0].lstrip(_OPENING)
        start = match.end() - len(plain)
        word = plain.rstrip(_CLOSING)
        if plain[len(word) :].startswith(".") and _ABBREVIATED.fullmatch(f"{word}."):
            word += "."  # 24. Dezember
        mark = plain[len(word) :].strip("\"'“”»")
        if not re.search(r"[\w€$£¥%&½¼¾⅓⅔]", word):
            if (
                re.match(r"[-–—]\s+[0-9]", text[match.start() :])
                and found
                and _HOUR.search(found[-1].text)
            ):
                found.append(
                    TypedWord("-", "-", "-", "", match.start(), match.end())
                )  # 10 am - 3 pm
            elif found:
                found[-1] = found[-1]._replace(mark=found[-1].mark or ",")
            continue
        low = word.casefold().replace("’", "'")
        if low.endswith(".") and (not low[:-1].isdecimal()):
            low = low if low in ("a.m.", "p.m.") else low[:-1]
        if low.endswith(",-"):  # 25,-
            is_named = found and found[-1].low in ("€", "eur", "euro")
            low = low[:-2] + ("" if is_named or not low[0].isdecimal() else "€")
        low = normalise_day_phrases(low)  # "samstagabend" is two words to those who read times
        found.append(TypedWord(word, low, bare(low), mark, start, start + len(word)))
    return _with_holidays(found)


def _with_holidays(words: list[TypedWord]) -> list[TypedWord]:
    """Return the words with "new year's day" as one."""
    text = text_of(words, 0, len(words))
    for found in reversed(list(_HOLIDAY.finditer(text))):
        first = text[: found.start()].count(" ")
        last = first + found[0].count(" ")
        name = found[0].replace(" ", "-").replace("'", "").replace("xmas", "christmas")
        joined = words[first]._replace(
            text=found[0], low=name, bare=name, mark=words[last].mark, end=words[last].end
        )
        words[first : last + 1] = [joined]
    return words


def text_of(words: list[TypedWord], start: int, end: int) -> str:
    """Return the words from `start` to `end` in lower case, for what reads a text."""
    return " ".join(word.low for word in words[start:end])


def is_slip(word: str, known: str) -> bool:
    """Tell whether one letter is missing, wrong or too many, or two have changed places.

    Which letters are doubled does not count.
    """
    one, other = _undoubled(word), _undoubled(known)
    if one == other:
        return True
    if abs(len(one) - len(other)) > 1:
        return False
    at = next(
        (at for at, (a, b) in enumerate(zip(one, other, strict=False)) if a != b),
        min(len(one), len(other)),
    )
    return (
        one[at + 1 :] == other[at + 1 :]
        or one[at + 1 :] == other[at:]
        or one[at:] == other[at + 1 :]
        or (one[at : at + 2] == other[at : at + 2][::-1] and one[at + 2 :] == other[at + 2 :])
    )


def _undoubled(word: str) -> str:
    return re.sub(r"(.)\1", r"\1", word)
