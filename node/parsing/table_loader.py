"""Tables of words are written as text; this reads them.

`amount_words.txt` stands beside `amount_words.py` and holds its tables. "[units]" begins one, and
behind it stands what it means.
"""

from __future__ import annotations

import re
from typing import Final

from passby.protocol import text_folding


def tables(module_file: str) -> dict[str, str]:
    """Return the tables of the text that stands beside a module, by their names.

    Args:
        module_file: the module's `__file__`.
    """
    with open(f"{module_file.removesuffix('.py')}.txt", encoding="utf-8") as file:  # noqa: PTH123  # quick
        _, *parts = file.read().split("\n[")
    return {part.partition("]")[0]: part.partition("\n")[2] for part in parts}


def words(text: str) -> frozenset[str]:
    """Return the words of `text`, which blanks part."""
    return frozenset(text.split())


def phrases(text: str) -> frozenset[str]:
    """Return the phrases of `text`, which "|" parts."""
    return frozenset(" ".join(phrase.split()) for phrase in text.split("|"))


def meanings_of(lines: str) -> dict[str, str]:
    """Return each word of lines like "2: two zwei" with what stands before its colon."""
    found = {}
    for line in lines.strip().splitlines():
        meaning, _, listed = line.strip().partition(":")
        found.update(dict.fromkeys(listed.split(), meaning))
    return found


def lines_of(text: str) -> dict[str, str]:
    """Return what stands before the first colon of each line, with what stands behind it.

    A line that begins with blanks belongs to the one before.
    """
    return dict(line.split(": ", 1) for line in text.strip().replace("\n   ", "").splitlines())


def either(text: str) -> str:
    """Return the phrases of `text` as an expression that fits any of them, the first one first."""
    return "|".join(" ".join(phrase.split()) for phrase in text.split("|"))


def folded(text: str) -> list[str]:
    """Return the words of `text` without accents, capitals and signs; "ue" is "ü"."""
    short = _POINTED.sub(lambda found: found[0].replace(".", ""), text)
    apart = re.sub(r"(?<=[a-zß-ÿ])(?=[A-Z][a-z])", " ", short)
    plain = text_folding.folded(apart)
    return [_UMLAUT.sub(r"\1", word) for word in re.findall(r"[^\W_]+|[$€£¥₹₺/%]", plain)]


def folded_words(text: str) -> frozenset[str]:
    """Return the words of `text`, as `folded` leaves them."""
    return frozenset(folded(text))


_POINTED: Final = re.compile(r"(?<![^\W_])(?:[^\W\d_]\.){2,}")
"""Letters with points: "P.U." is the same as "PU"."""
_UMLAUT: Final = re.compile("([aou])e(?!r?$)")
