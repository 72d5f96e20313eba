"""Many short words in little memory: a `list` takes 70 bytes for each, a `dict` 150, these 20."""

from __future__ import annotations

from array import array
from collections.abc import Iterator, Sequence
from itertools import accumulate


class PackedWords:
    """Words by their number, from 0."""

    def __init__(self, words: Sequence[str]) -> None:
        self._text = "".join(words)
        self._starts = array("I", accumulate(map(len, words), initial=0))

    def __len__(self) -> int:
        return len(self._starts) - 1

    def __getitem__(self, number: int) -> str:
        return self._text[self._starts[number] : self._starts[number + 1]]

    def __iter__(self) -> Iterator[str]:
        return map(self.__getitem__, range(len(self)))


class WordNumbers:
    """The number of each of some different words, as a `dict` would tell it; "" has none.

    It is a hash table with linear probing, at most half full.
    """

    def __init__(self, words: Sequence[str]) -> None:
        self.words = PackedWords(words)
        self._mask = mask = (1 << (2 * len(words)).bit_length()) - 1
        self._slots = slots = array("i", [-1]) * (mask + 1)
        for number, word in enumerate(words):
            if word:
                slot = hash(word) & mask
                while slots[slot] >= 0:
                    slot = (slot + 1) & mask
                slots[slot] = number

    def get(self, word: str) -> int | None:
        """Return the number of a word; None if it is not among them."""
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
