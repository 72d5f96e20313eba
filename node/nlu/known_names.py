"""A collection of listing or person names, indexed for the checks that the parser makes."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from passby.geo.inverted_index import InvertedIndex
from passby.node.nlu.phrase_matcher import plain


class KnownNames(Collection[str]):
    """A set of names whose queries do not read every name.

    The queries may run in a worker thread while another thread adds and removes names.
    """

    def __init__(self, names: Iterable[str] = ()) -> None:
        self._by_casefold = InvertedIndex[str]()
        self._by_last_word = InvertedIndex[str]()
        self._by_word = InvertedIndex[str]()
        self._count = 0
        for name in names:
            self.add(name)

    @classmethod
    def of(cls, names: Collection[str]) -> KnownNames:
        """Return `names` itself if it is already indexed, or else an indexed copy."""
        return names if isinstance(names, KnownNames) else cls(names)

    def add(self, name: str) -> None:
        """Add `name`, unless it is present."""
        if name not in self:
            self._count += 1
            for index, keys in self._keys(name):
                index.add(name, keys)

    def discard(self, name: str) -> None:
        """Remove `name` if it is present."""
        if name in self:
            self._count -= 1
            for index, keys in self._keys(name):
                index.remove(name, keys)

    def has_name(self, text: str) -> bool:
        """Return whether `text` is one of the names, ignoring case."""
        return text.casefold() in self._by_casefold

    def has_last_word(self, word: str) -> bool:
        """Return whether a name ends in `word`, ignoring case."""
        return word.casefold() in self._by_last_word

    def has_words(self, words: Iterable[str]) -> bool:
        """Return whether a single name contains all of `words`, which are normalised by `plain`."""
        rarest, *others = sorted(map(self._by_word.get, words), key=len)
        return bool(rarest and (not others or set(rarest).intersection(*others)))

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and name in self._by_casefold.get(name.casefold())

    def __iter__(self) -> Iterator[str]:
        return iter(self._by_casefold.under_any(list(self._by_casefold.keys())))

    def __len__(self) -> int:
        return self._count

    def _keys(self, name: str) -> list[tuple[InvertedIndex[str], Iterable[str]]]:
        return [
            (self._by_casefold, [name.casefold()]),
            (self._by_last_word, name.casefold().split()[-1:]),
            (self._by_word, map(plain, name.split())),
        ]
