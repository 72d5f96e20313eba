"""Divides guests into groups, each of which shares one worker process."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from itertools import count
from typing import Final

GUESTS_PER_WORKER: Final = 25
"""Guests in each worker of a full host. More would save little memory, but share one core."""
SPARE_WORKERS: Final = 5
"""Further workers for separating guests. Halving a full group five times leaves one guest."""


class Placement:
    """Spreads guests over `groups_max` groups, so they share a process only on a busy host."""

    def __init__(self, groups_max: int) -> None:
        self._groups_max = groups_max
        self._groups: dict[str, int] = {}
        self._numbers = count()
        self._crashed: set[int] = set()

    def group_of(self, name: str) -> int:
        """Return a guest's group. A new guest prefers a small one that has not crashed."""
        if name not in self._groups:
            sizes = Counter(self._groups.values())

            def rank(group: int) -> tuple[bool, bool, int]:
                return sizes[group] >= GUESTS_PER_WORKER, group in self._crashed, sizes[group]

            has_room = len(sizes) < self._groups_max
            self._groups[name] = next(self._numbers) if has_room else min(sizes, key=rank)
        return self._groups[name]

    def members(self, group: int) -> list[str]:
        return [name for name, number in self._groups.items() if number == group]

    def remove(self, name: str) -> None:
        self._groups.pop(name, None)

    def split(self, group: int, suspects: Collection[str] = ()) -> None:
        """After a crash, move the `suspects`, or else half of the members, to a new group.

        A guest that keeps crashing its worker thereby ends up alone, while spare workers last.
        """
        members = self.members(group)
        leaving = [name for name in members if name in suspects] or members[::2]
        self._crashed.add(group)
        has_spare = len(set(self._groups.values())) < self._groups_max + SPARE_WORKERS
        if has_spare and len(leaving) < len(members):
            new_group = next(self._numbers)
            self._crashed.add(new_group)
            if suspects:
                self._crashed.remove(group)
            self._groups.update(dict.fromkeys(leaving, new_group))
