"""Correction of typos in search queries, against the words of the product lexicon.

A word is corrected only if the lexicon does not know it, and only by one edit: a letter that is
missing, extra, wrong or swapped with its neighbour. People rarely get the first letter wrong, so it
stays. That keeps "money" from becoming "honey".
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import islice, product
from string import ascii_lowercase
from typing import Final

from passby.geo.lexicon.name_index import UNWRITTEN, NameIndex
from passby.geo.lexicon.stemming import stem, words

CORRECTIONS_MAX: Final = 3
"""Maximum number of readings of one query. The caller runs a search for each."""
_WORDS_MAX: Final = 5
"""Longer queries are not corrected, because each unknown word costs a few hundred lookups."""
_WORD_LENGTHS: Final = range(4, 25)
"""Lengths of the words that are corrected. Most three-letter strings are one edit from a name."""
_LETTERS: Final = ascii_lowercase + "äöüé"


def corrections(text: str, index: NameIndex, other_words: Collection[str]) -> list[str]:
    """Return up to `CORRECTIONS_MAX` lower-case readings of `text` without typos, best first.

    Args:
        text: the query as typed.
        index: the product lexicon.
        other_words: further correct words, such as brands and adjectives.
    """
    typed = words(text)
    if not 0 < len(typed) <= _WORDS_MAX:
        return []
    choices = [_respellings(word, index, other_words) or [word] for word in typed]
    readings = islice(product(*choices), CORRECTIONS_MAX)
    return [" ".join(reading) for reading in readings if list(reading) != typed]


def _respellings(word: str, index: NameIndex, other_words: Collection[str]) -> list[str]:
    """Return the known words that are one edit from an unknown `word`, product names first."""
    if len(word) not in _WORD_LENGTHS or not word.isalpha() or word in other_words:
        return []
    if _is_name(word, index) or (stem(word) not in index and stem(word) in index.vocabulary):
        return []
    edits = list(dict.fromkeys(_edits(word)))
    names = [edit for edit in edits if _is_name(edit, index)]
    return [*names, *(edit for edit in edits if edit in other_words and edit not in names)]


def _is_name(word: str, index: NameIndex) -> bool:
    """Return whether the lexicon lists `word` as a product name, in this very spelling."""
    return any(owner.sure > UNWRITTEN for owner in index.owners(stem(word), word))


def _edits(word: str) -> Iterator[str]:
    """Yield the strings that are one edit from `word`, the commonest kinds of typo first."""
    splits = [(word[:position], word[position:]) for position in range(1, len(word) + 1)]
    yield from (head + tail[1] + tail[0] + tail[2:] for head, tail in splits if len(tail) > 1)
    yield from (head + letter + tail for head, tail in splits for letter in _LETTERS)
    yield from (head + tail[1:] for head, tail in splits if tail)
    yield from (head + letter + tail[1:] for head, tail in splits if tail for letter in _LETTERS)
