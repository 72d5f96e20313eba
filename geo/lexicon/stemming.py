"""One form for all spellings of a word: "Lampen", "lampe" and "Lamp" have the same stem.

Letter case, accents, apostrophes, hyphens and spaces make no difference, nor do small words ("de",
"for") and the endings of plurals. The endings are those of English, German, Dutch, French and
Spanish at once, for nobody says in which language a name is; so a stem is no word, only what words
have in common.

`stem` takes one word. `Spelt` takes a whole list of names at once and does the same in numpy, since
a list has a hundred thousand words.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.lexicon.packed_strings import PackedWords
from passby.protocol.text_folding import folded, lowered

_ELIDED: Final = ("c'", "d'", "j'", "l'", "m'", "n'", "s'", "t'", "qu'")
"""What goes with its apostrophe: "l'eau" is "eau". That of "men's" goes alone."""
_NO_LETTER: Final = re.compile(r"[\W_]+")
_SMALL: Final = frozenset(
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
    """Letters that the word must have."""
    cut: int
    """Letters that go."""
    to_i: bool = False
    """Whether the last letter that stays becomes "i"."""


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
"""The first that fits counts."""
_TWICE: Final = "bcdfghklmnprst"
"""Of two at the end of a stem one stays: the Dutch write "pan" and "pannen"."""


def words(text: str) -> list[str]:
    """Return the words of `text` in lower case and with their accents, but no small words."""
    return [word for word in _NO_LETTER.sub(" ", _lower(text)).split() if word not in _SMALL]


def _lower(text: str) -> str:
    text = lowered(text)
    if "'" in text:
        text = f" {text}"
        for small in _ELIDED:
            text = text.replace(f" {small}", " ").replace(f"\n{small}", "\n")
        text = text[1:].replace("'", "")
    return text


def without_accents(word: str) -> str:
    """Return a lower-case word in ASCII; letters of other alphabets fall away."""
    return word if word.isascii() else folded(word).encode("ascii", "ignore").decode()


def stem(word: str) -> str:
    """Return what a lower-case word has in common with its plural, in ASCII letters and digits.

    Letters of other alphabets fall away.
    """
    word = without_accents(word)
    for ending in _ENDINGS:
        if len(word) >= ending.least and word.endswith(ending.letters):
            word = word[: len(word) - ending.cut]
            if ending.to_i:
                word = word[:-1] + "i"
            break
    return word[:-1] if len(word) > 2 and word[-1] == word[-2] and word[-1] in _TWICE else word


def _plain_letters() -> NDArray[np.uint8]:
    plain = np.zeros(256, np.uint8)
    plain[_BREAK] = _BREAK
    for code in range(256):
        letter = unicodedata.normalize("NFKD", chr(code))[0]
        if chr(code).isalnum() and letter.isascii():
            plain[code] = ord(letter)
    return plain


_BREAK: Final = ord("\n")
_PLAIN: Final = _plain_letters()
"""Letters and digits of Latin-1 without accents, the line break, and 0 for all else."""
_IS_TWICE: Final = np.isin(np.arange(256), [ord(letter) for letter in _TWICE])
_SMALL_LETTERS_MAX: Final = 4
_SMALL_PACKED: Final = [int.from_bytes(word.encode("latin-1"), "little") for word in _SMALL]


class Spelt(NamedTuple):
    """Names, one a line, and their words with a space between, but no small words."""

    stems: str
    written: str
    """In lower case and with accents."""

    @classmethod
    def of(cls, text: str) -> Spelt:
        """Return the names in `text`, one a line, in Latin letters."""
        raw = np.frombuffer(f"\n{_lower(text)}\n".encode("latin-1", "replace"), np.uint8)
        letters = _PLAIN[raw]
        inside = letters > _BREAK
        edges = np.flatnonzero(inside[1:] != inside[:-1]) + 1
        starts, ends = edges[::2], edges[1::2]
        counts = ~np.isin(_packed(raw, starts, ends), _SMALL_PACKED)
        starts, ends = starts[counts], ends[counts]
        written = _lines(np.where(inside, raw, letters), starts, ends)
        unseen = np.ones(len(ends), bool)
        for ending in _ENDINGS:
            fits = unseen & (ends - starts >= ending.least)
            for back, letter in enumerate(reversed(ending.letters), 1):
                fits &= letters[ends - back] == ord(letter)
            unseen &= ~fits
            ends = ends - fits * ending.cut
            if ending.to_i:
                letters[ends[fits] - 1] = ord("i")
        last = letters[ends - 1]
        double = (ends - starts > 2) & (last == letters[ends - 2]) & _IS_TWICE[last]
        return cls(_lines(letters, starts, ends - double), written)


def _packed(
    raw: NDArray[np.uint8], starts: NDArray[np.intp], ends: NDArray[np.intp]
) -> NDArray[np.int64]:
    """Return each short word as a number, and 0 for a longer one."""
    packed = np.zeros(len(starts), np.int64)
    for at in range(_SMALL_LETTERS_MAX):
        inside = starts + at < ends
        packed[inside] |= raw[starts[inside] + at].astype(np.int64) << (8 * at)
    return np.where(ends - starts > _SMALL_LETTERS_MAX, 0, packed)


def _lines(text: NDArray[np.uint8], starts: NDArray[np.intp], ends: NDArray[np.intp]) -> str:
    """Return the words from `starts` to `ends`, a space between, and the line breaks."""
    change = np.zeros(len(text), np.int8)
    change[starts] = 1
    change[ends] -= 1
    breaks = text == _BREAK
    kept = np.cumsum(change, dtype=np.int8).astype(bool) | breaks
    kept[starts - 1] = True
    text = np.where(text, text, ord(" "))
    lines = str(text[kept][1:-1].tobytes(), "latin-1")
    return lines.replace("\n ", "\n").removeprefix(" ")


# Finding the names that are spelt nearly alike, among tens of thousands, in a fraction of a ms.
#
# Each name is cut into groups of three letters, and the rarer a group, the more it counts. Within
# a group the order of letters does not matter, since the commonest slip swaps two neighbours. The
# few best are then compared letter by letter.

_GROUPS: Final = 38**3
"""Ten digits, 26 letters, the beginning and the end, three times."""
_SYMBOLS: Final = np.zeros(128, np.uint16)
_SYMBOLS[ord("0") : ord("9") + 1] = np.arange(1, 11)
_SYMBOLS[ord("a") : ord("z") + 1] = np.arange(11, 37)
_END: Final = 37


class NearNames:
    """Keys of names, to be searched by likeness.

    Args:
        keys: names in small ASCII letters and digits, none of them empty.
        packed: begins with the same, where somebody holds them already.
    """

    def __init__(self, keys: list[str], packed: PackedWords | None = None) -> None:
        self._keys = packed or PackedWords(keys)
        groups, owners = _groups("\n".join(keys))
        order = np.argsort(groups, kind="stable")
        self._owners = owners[order].astype(np.min_scalar_type(len(keys)))
        sizes = np.bincount(groups, minlength=_GROUPS)
        self._starts = np.concatenate(([0], np.cumsum(sizes))).astype(np.int32)
        # Above 0 also for what all keys have: a list from home may hold one.
        self._weights = (np.log1p(len(keys) / (sizes + 1)) ** 2).astype(np.float32)
        lengths = np.bincount(owners, self._weights[groups], minlength=len(keys))
        self._lengths = np.sqrt(lengths).astype(np.float32)

    def search(self, key: str, most: int) -> list[str]:
        """Return up to `most` keys that share the most with `key`, the best first."""
        groups = np.unique(_groups(key)[0])
        parts = [self._owners[self._starts[at] : self._starts[at + 1]] for at in groups]
        sizes = [len(part) for part in parts]
        if not sum(sizes):
            return []
        sums = np.bincount(np.concatenate(parts), np.repeat(self._weights[groups], sizes))
        shared = sums / self._lengths[: len(sums)]
        good = np.flatnonzero(shared > shared.max() / 2)
        best = good[np.argsort(-shared[good], kind="stable")[:most]]
        return [self._keys[at] for at in best]


def _groups(text: str) -> tuple[NDArray[np.uint16], NDArray[np.int32]]:
    """Return each group of three in `text`, and the number of the line that it stands in."""
    letters = np.frombuffer(f"\n{text}\n".encode("ascii"), np.uint8)
    symbols = _SYMBOLS[letters]
    before, middle, after = symbols[:-2], symbols[1:-1], symbols[2:]
    after = np.where(after, after, _END)
    lines = np.cumsum(middle == 0, dtype=np.int32)
    low = np.minimum(np.minimum(before, middle), after)
    high = np.maximum(np.maximum(before, middle), after)
    groups = low * 1444 + (before + middle + after - low - high) * 38 + high
    within = middle > 0
    return groups[within], lines[within]


def edits(one: str, other: str) -> int:
    """Return how many letters to add, drop, change or swap with the next make `one` of `other`.

    Source: H. Hyyrö, A Bit-Vector Algorithm for Computing Levenshtein and Damerau Edit Distances,
    Nordic Journal of Computing 10 (2003).
    """
    if one == other:
        return 0
    if not one or not other:
        return len(one or other)
    places: dict[str, int] = {}
    for at, letter in enumerate(one):
        places[letter] = places.get(letter, 0) | 1 << at
    last = 1 << (len(one) - 1)
    full = (1 << len(one)) - 1
    up, down, same, held = full, 0, 0, 0
    count = len(one)
    for letter in other:
        fits = places.get(letter, 0)
        swapped = ((~same & fits) << 1) & held
        same = (((fits & up) + up) ^ up | fits | down | swapped) & full
        right = down | ~(same | up) & full
        left = up & same
        if right & last:
            count += 1
        if left & last:
            count -= 1
        right = right << 1 | 1
        up = (left << 1 | ~(same | right)) & full
        down = same & right & full
        held = fits
    return count
