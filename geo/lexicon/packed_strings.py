"""Memory-efficient containers for many short strings.

They need about 20 bytes per string, compared with 70 for a `list` and 150 for a `dict`.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterator, Sequence
from itertools import accumulate

from passby.geo.lexicon import _relocation


class PackedWords:
    """An immutable sequence of strings, stored as UTF-8 text and an array of offsets."""

    def __init__(self, words: Sequence[str]) -> None:
        self._text = memoryview("".join(words).encode("utf-8", "surrogatepass"))
        sizes = (len(word.encode("utf-8", "surrogatepass")) for word in words)
        self._starts = memoryview(array("I", accumulate(sizes, initial=0)))

    def _relocate(self, move: _relocation.Move) -> None:
        self._text, self._starts = move(self._text), move(self._starts)

    def __len__(self) -> int:
        return len(self._starts) - 1

    def __getitem__(self, number: int) -> str:
        encoded = self._text[self._starts[number] : self._starts[number + 1]]
        return encoded.tobytes().decode("utf-8", "surrogatepass")

    def __iter__(self) -> Iterator[str]:
        return map(self.__getitem__, range(len(self)))


class WordNumbers:
    """A compact, read-only mapping from each of some distinct strings to its index.

    The empty string is never a key. The hash table uses linear probing and is at most half full.
    """

    def __init__(self, words: Sequence[str]) -> None:
        self.words = PackedWords(words)
        self._mask = mask = (1 << (2 * len(words)).bit_length()) - 1
        self._slots = slots = memoryview(array("i", [-1]) * (mask + 1))
        for number, word in enumerate(words):
            if word:
                slot = hash(word) & mask
                while slots[slot] >= 0:
                    slot = (slot + 1) & mask
                slots[slot] = number

    def _relocate(self, move: _relocation.Move) -> None:
        self._slots = move(self._slots)
        _relocation.relocate(move, self.words)

    def get(self, word: str) -> int | None:
        """Return the index of `word`, or None if it is not in the table."""
        slot = hash(word) & self._mask
        while (number := self._slots[slot]) >= 0:
            if self.words[number] == word:
                return number
            slot = (slot + 1) & self._mask
        return None

    def __contains__(self, word: str) -> bool:
        return self.get(word) is not None

    def __getitem__(self, word: str) -> int:
        number = self.get(word)
        if number is None:
            raise KeyError(word)
        return number
