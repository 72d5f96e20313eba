"""Load the word tables that are stored in text files next to the parser modules.

For example, `amount_words.txt` contains the tables of `amount_words.py`. Each table starts with a
header line such as "[units]", and the rest of that line is a comment that describes the table.
"""

from __future__ import annotations

import re
from typing import Final

from passby.protocol import text_folding


def tables(module_file: str) -> dict[str, str]:
    """Read the word lists in the `.txt` file next to a module, and return each one's text by name.

    Args:
        module_file: the module's `__file__`.
    """
    # Use the built-in `open` rather than pathlib, for speed.
    with open(f"{module_file.removesuffix('.py')}.txt", encoding="utf-8") as file:  # noqa: PTH123
        _, *sections = file.read().split("\n[")
    return {section.partition("]")[0]: section.partition("\n")[2] for section in sections}


def words(text: str) -> frozenset[str]:
    """Return the set of whitespace-separated words in `text`."""
    return frozenset(text.split())


def phrases(text: str) -> frozenset[str]:
    """Return the set of "|"-separated phrases in `text`, with their whitespace normalised."""
    return frozenset(" ".join(phrase.split()) for phrase in text.split("|"))


def meanings_of(lines: str) -> dict[str, str]:
    """Parse lines such as "2: two zwei" into a map from each word to its key ("2")."""
    meanings = {}
    for line in lines.strip().splitlines():
        meaning, _, synonyms = line.strip().partition(":")
        meanings.update(dict.fromkeys(synonyms.split(), meaning))
    return meanings


def lines_of(text: str) -> dict[str, str]:
    """Parse "key: value" lines into a dict.

    A line that is indented by at least three spaces continues the previous line.
    """
    return dict(line.split(": ", 1) for line in text.strip().replace("\n   ", "").splitlines())


def either(text: str) -> str:
    """Turn "|"-separated phrases into a regex alternation, preserving their order.

    Whitespace is normalised, and the phrases are not escaped.
    """
    return "|".join(" ".join(phrase.split()) for phrase in text.split("|"))


def folded(text: str) -> list[str]:
    """Split `text` into normalised words for matching, without accents or capitals.

    CamelCase is split, punctuation is dropped except for currency signs, "/" and "%", and spellings
    such as "ue" and "ü" become equal.
    """
    undotted = _DOTTED_ABBREVIATION.sub(lambda match: match[0].replace(".", ""), text)
    split_text = re.sub(r"(?<=[a-zß-ÿ])(?=[A-Z][a-z])", " ", undotted)
    normalised = text_folding.folded(split_text)
    return [_UMLAUT.sub(r"\1", word) for word in re.findall(r"[^\W_]+|[$€£¥₹₺/%]", normalised)]


def folded_words(text: str) -> frozenset[str]:
    """Return the set of words in `text`, normalised by `folded`."""
    return frozenset(folded(text))


_DOTTED_ABBREVIATION: Final = re.compile(r"(?<![^\W_])(?:[^\W\d_]\.){2,}")
"""Matches a dotted abbreviation such as "P.U.", which is normalised to "PU"."""
_UMLAUT: Final = re.compile("([aou])e(?!r?$)")
