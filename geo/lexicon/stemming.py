"""Multilingual stemming and fuzzy name search: "Lampen", "lampe" and "Lamp" share one stem.

Normalisation ignores case, accents, apostrophes, hyphens, spaces, stop words ("de", "for") and
plural endings. Listings do not declare their language, so the endings of English, German, Dutch,
French and Spanish are all stripped at once. A stem is therefore only a comparison key, not a real
word.

`stem` handles one word. `StemmedNames.of` applies the same rules to a whole lexicon with NumPy,
because a lexicon has a hundred thousand words. `NearNames` and `edit_distance` find misspelt names.
"""

from __future__ import annotations

import re
import unicodedata
from functools import lru_cache
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray
from rapidfuzz.distance import OSA

from passby.geo.lexicon import _relocation
from passby.geo.lexicon.packed_strings import PackedWords
from passby.protocol.text_folding import folded, lowered

_ELIDED: Final = ("c'", "d'", "j'", "l'", "m'", "n'", "s'", "t'", "qu'")
"""French elisions, which are removed with their apostrophe: "l'eau" becomes "eau".

Elsewhere, as in "men's", only the apostrophe is removed.
"""
_WORD: Final = re.compile(r"[^\W_]+")
WORDS_CACHED: Final = 4096
"""Maximum number of entries in each per-word cache, at 200 to 900 bytes each.

A few thousand words make up most of the product names in a shop.
"""
TITLES_CACHED: Final = 16
"""Maximum number of entries in each cache that the steps of classifying one title share."""
_STOP_WORDS: Final = frozenset(
    word
    for words_of_a_language in (
        ("a", "an", "the", "and", "of", "for", "to"),
        ("das", "dem", "den", "der", "des", "die", "ein", "für", "fürs", "und", "zum", "zur"),
        ("de", "een", "en", "het", "voor"),
        ("à", "au", "aux", "du", "et", "la", "le", "les", "pour"),
        ("del", "el", "las", "los", "para", "y"),
    )
    for word in words_of_a_language
)


class _WordEnding(NamedTuple):
    letters: str
    least: int
    """Minimum length of a word for this suffix rule to apply."""
    cut: int
    """Number of letters to remove from the end of the word."""
    to_i: bool = False
    """Whether the last remaining letter is replaced with "i"."""


_ENDINGS: Final = (
    _WordEnding("ltjes", 7, 4),
    _WordEnding("ntjes", 7, 4),
    _WordEnding("rtjes", 7, 4),
    _WordEnding("ltje", 6, 3),
    _WordEnding("ntje", 6, 3),
    _WordEnding("rtje", 6, 3),
    _WordEnding("jes", 6, 3),
    _WordEnding("je", 5, 2),
    _WordEnding("ies", 6, 2),
    _WordEnding("ie", 5, 1),
    _WordEnding("y", 4, 0, to_i=True),
    _WordEnding("es", 5, 2),
    _WordEnding("en", 5, 2),
    _WordEnding("e", 4, 1),
    _WordEnding("ss", 4, 0),
    _WordEnding("s", 4, 1),
    _WordEnding("aux", 5, 1),
    _WordEnding("eux", 5, 1),
    _WordEnding("ln", 6, 1),
    _WordEnding("rn", 6, 1),
)
"""The suffix-stripping rules of the stemmer. Only the first rule that matches is applied."""
_DOUBLED_CONSONANTS: Final = "bcdfghklmnprst"
"""Consonants that are undoubled at the end of a stem, so that Dutch "pannen" matches "pan"."""


def words(text: str) -> list[str]:
    """Split `text` into lower-case words, keeping accents and dropping stop words."""
    return [word for word in _WORD.findall(_lower(text)) if word not in _STOP_WORDS]


def _lower(text: str) -> str:
    text = lowered(text)
    if "'" in text:
        text = f" {text}"
        for elision in _ELIDED:
            text = text.replace(f" {elision}", " ").replace(f"\n{elision}", "\n")
        text = text[1:].replace("'", "")
    return text


def without_accents(word: str) -> str:
    """Convert a lower-case word to ASCII by removing accents and dropping non-Latin letters."""
    return word if word.isascii() else folded(word).encode("ascii", "ignore").decode()


@lru_cache(maxsize=WORDS_CACHED)
def stem(word: str) -> str:
    """Return the stem that a lower-case word shares with its plural, in ASCII letters and digits.

    Non-Latin letters are dropped.
    """
    word = without_accents(word)
    for ending in _ENDINGS:
        if len(word) >= ending.least and word.endswith(ending.letters):
            word = word[: len(word) - ending.cut]
            if ending.to_i:
                word = word[:-1] + "i"
            break
    return (
        word[:-1]
        if len(word) > 2 and word[-1] == word[-2] and word[-1] in _DOUBLED_CONSONANTS
        else word
    )


def _plain_letters() -> NDArray[np.uint8]:
    plain = np.zeros(256, np.uint8)
    plain[_NEWLINE] = _NEWLINE
    for code in range(256):
        letter = unicodedata.normalize("NFKD", chr(code))[0]
        if chr(code).isalnum() and letter.isascii():
            plain[code] = ord(letter)
    return plain


_NEWLINE: Final = ord("\n")
_PLAIN: Final = _plain_letters()
"""Lookup table from each Latin-1 byte to its unaccented ASCII letter or digit.

The line break maps to itself, and all other bytes map to 0.
"""
_IS_DOUBLED_CONSONANT: Final = np.isin(
    np.arange(256), [ord(letter) for letter in _DOUBLED_CONSONANTS]
)
_STOP_WORD_LENGTH_MAX: Final = 4
_STOP_WORDS_PACKED: Final = [
    int.from_bytes(word.encode("latin-1"), "little") for word in _STOP_WORDS
]


class StemmedNames(NamedTuple):
    """A normalised list of names, in stemmed and unstemmed form.

    Both strings have one name per line, with words separated by spaces and stop words removed.
    """

    stems: str
    written: str
    """The unstemmed names, in lower case and with their accents."""

    @classmethod
    def of(cls, text: str) -> StemmedNames:
        """Normalise and stem `text`, which has one name per line in the Latin alphabet."""
        raw = np.frombuffer(f"\n{_lower(text)}\n".encode("latin-1", "replace"), np.uint8)
        letters = _PLAIN[raw]
        inside = letters > _NEWLINE
        edges = np.flatnonzero(inside[1:] != inside[:-1]) + 1
        starts, ends = edges[::2], edges[1::2]
        is_content_word = ~np.isin(_pack_short_words(raw, starts, ends), _STOP_WORDS_PACKED)
        starts, ends = starts[is_content_word], ends[is_content_word]
        written = _join_words(np.where(inside, raw, letters), starts, ends)
        unmatched = np.ones(len(ends), bool)
        for ending in _ENDINGS:
            applies = unmatched & (ends - starts >= ending.least)
            for offset, letter in enumerate(reversed(ending.letters), 1):
                applies &= letters[ends - offset] == ord(letter)
            unmatched &= ~applies
            ends = ends - applies * ending.cut
            if ending.to_i:
                letters[ends[applies] - 1] = ord("i")
        last = letters[ends - 1]
        double = (ends - starts > 2) & (last == letters[ends - 2]) & _IS_DOUBLED_CONSONANT[last]
        return cls(_join_words(letters, starts, ends - double), written)


def _pack_short_words(
    raw: NDArray[np.uint8], starts: NDArray[np.intp], ends: NDArray[np.intp]
) -> NDArray[np.int64]:
    """Pack the bytes of each word of up to four letters into an integer. Longer words give 0."""
    packed = np.zeros(len(starts), np.int64)
    for offset in range(_STOP_WORD_LENGTH_MAX):
        inside = starts + offset < ends
        packed[inside] |= raw[starts[inside] + offset].astype(np.int64) << (8 * offset)
    return np.where(ends - starts > _STOP_WORD_LENGTH_MAX, 0, packed)


def _join_words(text: NDArray[np.uint8], starts: NDArray[np.intp], ends: NDArray[np.intp]) -> str:
    """Join the words `text[start:end]` with spaces, preserving the line breaks of `text`."""
    change = np.zeros(len(text), np.int8)
    change[starts] = 1
    change[ends] -= 1
    breaks = text == _NEWLINE
    keep_mask = np.cumsum(change, dtype=np.int8).astype(bool) | breaks
    keep_mask[starts - 1] = True
    text = np.where(text, text, ord(" "))
    lines = str(text[keep_mask][1:-1].tobytes(), "latin-1")
    return lines.replace("\n ", "\n").removeprefix(" ")


# Fuzzy search among tens of thousands of names, in a fraction of a millisecond.
#
# Each name is split into trigrams, and rarer trigrams weigh more. The order of letters within a
# trigram is ignored, because the most common typo swaps two adjacent letters. Callers then compare
# the best few candidates by edit distance.

_TRIGRAM_CODES: Final = 38**3
"""Number of trigram codes. The 38 symbols are 10 digits, 26 letters, and start and end markers."""
_SYMBOLS: Final = np.zeros(128, np.uint16)
_SYMBOLS[ord("0") : ord("9") + 1] = np.arange(1, 11)
_SYMBOLS[ord("a") : ord("z") + 1] = np.arange(11, 37)
_SYMBOL_BYTES: Final = _SYMBOLS.astype(np.uint8).tobytes().ljust(256, b"\0")
"""`_SYMBOLS` as a table for `bytes.translate`."""
_END: Final = 37


class NearNames:
    """A trigram index for finding names with a similar spelling.

    Args:
        keys: non-empty names that consist of lower-case ASCII letters and digits.
        packed: an existing `PackedWords` that starts with `keys`, to avoid storing them twice.
    """

    def __init__(self, keys: list[str], packed: PackedWords | None = None) -> None:
        self._keys = packed or PackedWords(keys)
        trigrams, key_indices = _trigrams("\n".join(keys))
        order = np.argsort(trigrams, kind="stable")
        self._postings = key_indices[order].astype(np.min_scalar_type(len(keys)))
        sizes = np.bincount(trigrams, minlength=_TRIGRAM_CODES)
        self._starts = np.concatenate(([0], np.cumsum(sizes))).astype(np.int32).data
        # The weight must stay positive even for a trigram that all keys share, because a user's own
        # lexicon may have only one key.
        self._weights = (np.log1p(len(keys) / (sizes + 1)) ** 2).astype(np.float32)
        squared_norms = np.bincount(key_indices, self._weights[trigrams], minlength=len(keys))
        self._norms = np.sqrt(squared_norms).astype(np.float32).astype(np.float64)

    def _relocate(self, move: _relocation.Move) -> None:
        self._starts = move(self._starts)
        self._postings = np.asarray(move(self._postings.data))
        self._weights = np.asarray(move(self._weights.data))
        self._norms = np.asarray(move(self._norms.data))

    def search(self, key: str, most: int) -> list[str]:
        """Return up to `most` indexed names that are most similar to `key`, best first."""
        return [self._keys[index] for index in self.search_indices(key, most)]

    def search_indices(self, key: str, most: int) -> list[int]:
        """Like `search`, but return the names' indices in `keys`."""
        trigrams, starts = _distinct_trigrams(key), self._starts
        postings = [self._postings[starts[code] : starts[code + 1]] for code in trigrams]
        sizes = [*map(len, postings)]
        if not any(sizes):
            return []
        weights = self._weights.take(trigrams).astype(np.float64).repeat(sizes)
        sums = np.bincount(np.concatenate(postings, dtype=np.intp), weights)
        similarity = sums / self._norms[: len(sums)]
        (candidates,) = (similarity > similarity.max() / 2).nonzero()
        best: list[int] = candidates[
            (-similarity[candidates]).argsort(kind="stable")[:most]
        ].tolist()
        return best


def _distinct_trigrams(key: str) -> list[int]:
    """Return the sorted codes that `_trigrams` gives for one key, without NumPy's call overhead."""
    symbols = f"\n{key}\n".encode("ascii").translate(_SYMBOL_BYTES)
    codes = set()
    for first, middle, last in zip(symbols, symbols[1:], symbols[2:], strict=False):
        if middle:
            low, mid, high = sorted((first, middle, last or _END))
            codes.add(low * 1444 + mid * 38 + high)
    return sorted(codes)


def _trigrams(text: str) -> tuple[NDArray[np.uint16], NDArray[np.int32]]:
    """Return the code of each trigram in `text`, and the number of the line that it is on."""
    letters = np.frombuffer(f"\n{text}\n".encode("ascii"), np.uint8)
    symbols = _SYMBOLS[letters]
    first, middle, last = symbols[:-2], symbols[1:-1], symbols[2:]
    last = np.where(last, last, _END)
    lines = np.cumsum(middle == 0, dtype=np.int32)
    low = np.minimum(np.minimum(first, middle), last)
    high = np.maximum(np.maximum(first, middle), last)
    trigrams = low * 1444 + (first + middle + last - low - high) * 38 + high
    within = middle > 0
    return trigrams[within], lines[within]


def edit_distance(one: str, other: str) -> int:
    """Return the edit distance between two strings.

    An insertion, a deletion, a substitution and a swap of two adjacent letters each count as one
    edit (the optimal string alignment distance).
    """
    return OSA.distance(one, other)
