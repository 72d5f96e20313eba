"""Simulates a neighbourhood for a year to measure whether recommendations reduce waste.

Each of `HOMES` households wants certain products at its own seasonal rates, and has leftovers that
expire within a few days. Households belong to a few types, such as families with small children,
and some change type during the year. People browse nearby offers now and then, and publish requests
for some of their wants.

The same year is simulated twice, with identical wants, leftovers and browsing. In the second run,
each node uses `features.learning.recommendations` to choose hints (notifications about offers) for
its user. The simulation is independent of that model: wants come from rates that no node sees, at
intervals as regular as those of real purchases (Chatfield and Goodhardt, 1973).

The last section measures the time and memory that training takes on a large ledger.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from passby.geo.cells import cell_at, cell_text, topic_cell
from passby.geo.lexicon.classify import listed_categories, names_in
from passby.node.clock import machine_clock
from passby.node.features.learning import train
from passby.node.features.learning.recommendations import (
    WEEK_DAYS,
    Hints,
    HomeHabits,
    Together,
    learn_together,
)
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.lab.bench.restart import CENTRE, DAY_MS, put_in
from passby.protocol.entry import SALT_BYTES, Body, Record, payload_hash, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Offer, Request, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

HOMES: Final = 100
KINDS: Final = 150
SORTS: Final = 6
DAYS: Final = 365
WANTED_DAYS: Final = 5
"""Days for which a household wants a product before buying it in a shop instead."""
KEEPS_DAYS: Final = (2, 9)
LOOKS_ONE_DAY_IN: Final = 14
SEEN: Final = 15
"""Number of most recent offers that a household sees when it browses."""
ASKS: Final = 0.2
"""Fraction of wants that are published as requests, and so are matched without a hint."""
READS: Final = 0.7
"""Fraction of hints that the user reads."""
CHANGES: Final = 0.2
"""Fraction of households that are assigned a new random household type during the year."""
_LEARN_DAYS: Final = 14


@dataclass(frozen=True, slots=True)
class Year:
    """The random events of one simulated year, which are the same with and without hints.

    Attributes:
        wants: indexed by (day, household, product). True if a want begins on that day.
        left: (day, household, product, expiry day) of each leftover item.
        looks: indexed by (day, household). True if the household browses nearby offers.
        asks: indexed by (day, household, product). True if a want is published as a request.
    """

    wants: NDArray[np.bool_]
    left: list[tuple[int, int, int, int]]
    looks: NDArray[np.bool_]
    asks: NDArray[np.bool_]


def year(dice: np.random.Generator) -> Year:
    """Generate the households' wants, leftover items, browsing and requests for one year."""
    by_sort = dice.gamma(0.25, 1.0, (SORTS, KINDS))
    own = dice.gamma(0.5, 2.0, (HOMES, KINDS))
    sort = dice.integers(SORTS, size=HOMES)
    later = np.where(dice.random(HOMES) < CHANGES, dice.integers(SORTS, size=HOMES), sort)
    changes = dice.integers(60, DAYS - 60, size=HOMES)
    height, top = dice.beta(1, 3, KINDS), dice.integers(DAYS, size=KINDS)
    wants = np.zeros((DAYS, HOMES, KINDS), np.bool_)
    is_half = dice.random((HOMES, KINDS)) < 0.5
    left: list[tuple[int, int, int, int]] = []
    for day in range(DAYS):
        now = np.where(day < changes, sort, later)
        season = 1 + height * np.cos(2 * np.pi * (day - top) / DAYS)
        rate = 0.012 * by_sort[now] * own * season
        # Only every second event is a want, so the intervals have an Erlang distribution.
        event = dice.random((HOMES, KINDS)) < 2 * rate
        wants[day] = event & is_half
        is_half ^= event
        has = np.argwhere(dice.random((HOMES, KINDS)) < 0.12 * rate.mean(axis=0))
        for home, kind in has.tolist():
            left.append((day, home, kind, day + int(dice.integers(*KEEPS_DAYS))))
    return Year(
        wants,
        left,
        dice.random((DAYS, HOMES)) < 1 / LOOKS_ONE_DAY_IN,
        dice.random((DAYS, HOMES, KINDS)) < ASKS,
    )


class _PlayedYear:
    """One simulation of a `Year`, with hints enabled (`advised`) or disabled."""

    def __init__(self, happens: Year, dice: np.random.Generator, *, advised: bool) -> None:
        self._happens = happens
        self._dice = dice
        self._advised = advised
        self._until = np.full((HOMES, KINDS), -1)
        self._asked = np.zeros((HOMES, KINDS), np.bool_)
        self._habits = [HomeHabits() for _ in range(HOMES)]
        self._hints = [Hints() for _ in range(HOMES)]
        self._got: list[tuple[int, int]] = []
        self._together: Together | None = None
        self.hinted: list[tuple[int, int]] = []
        """(day, household) of each hint that was shown."""
        self.found: set[int] = set()
        """Indices into `Year.left` of the leftover items that found a taker."""

    def play(self) -> None:
        """Simulate every day of the year, filling in `found` and `hinted`."""
        coming = sorted(range(len(self._happens.left)), key=lambda at: self._happens.left[at][0])
        here: list[int] = []
        for day in range(DAYS):
            new = self._happens.wants[day]
            self._until[new] = day + WANTED_DAYS
            self._asked[new] = self._happens.asks[day][new]
            self._shop(day)
            if self._advised and day % _LEARN_DAYS == 0 and self._got:
                homes, kinds = zip(*self._got, strict=True)
                self._together = learn_together(homes, kinds)
            while coming and self._happens.left[coming[0]][0] == day:
                here.append(coming.pop(0))
                self._offer(here[-1], day)
            self._look(here, day)
            here = [
                one for one in here if one not in self.found and self._happens.left[one][3] > day
            ]

    def _shop(self, day: int) -> None:
        """Record a shop purchase for each want that expires today. The models learn from these."""
        for home, kind in np.argwhere(self._until == day).tolist():
            self._gets(home, kind, day)

    def _gets(self, home: int, kind: int, day: int) -> None:
        self._until[home, kind] = -1
        self._habits[home].got(kind, day)
        self._got.append((home, kind))

    def _takes(self, thing: int, home: int, day: int) -> bool:
        _, owner, kind, _ = self._happens.left[thing]
        if home == owner or self._until[home, kind] < day or thing in self.found:
            return False
        self.found.add(thing)
        self._gets(home, kind, day)
        return True

    def _offer(self, thing: int, day: int) -> None:
        """Publish a leftover item, offering it first to requesters and then through hints."""
        _, owner, kind, _ = self._happens.left[thing]
        for home in np.flatnonzero(self._asked[:, kind] & (self._until[:, kind] >= day)).tolist():
            if self._takes(thing, home, day):
                return
        if not self._advised:
            return
        for home in self._dice.permutation(HOMES).tolist():
            if home == owner:
                continue
            suits = self._habits[home].suits(kind, day, self._together)
            if self._hints[home].is_worth(suits.chance, day):
                self.hinted.append((day, home))
                if self._dice.random() < READS:
                    self._takes(thing, home, day)

    def _look(self, here: list[int], day: int) -> None:
        for home in np.flatnonzero(self._happens.looks[day]).tolist():
            for thing in here[-SEEN:]:
                self._takes(thing, home, day)


def most_in_a_week(hinted: list[tuple[int, int]]) -> int:
    """Return the largest number of hints that any one household received within seven days."""
    by_home: dict[int, list[int]] = {}
    for day, home in hinted:
        by_home.setdefault(home, []).append(day)
    return max(
        (
            sum(start <= day < start + WEEK_DAYS for day in days)
            for days in by_home.values()
            for start in days
        ),
        default=0,
    )


def figures(seed: int) -> dict[str, Any]:
    """Simulate one year with and without hints, and return how many leftovers found a taker."""
    happens = year(np.random.default_rng(seed))
    plain, advised = (
        _PlayedYear(happens, np.random.default_rng(seed + 1), advised=advised)
        for advised in (False, True)
    )
    plain.play()
    advised.play()
    expired = len(happens.left) - len(plain.found)
    return {
        "things": len(happens.left),
        "found": len(plain.found),
        "found_advised": len(advised.found),
        "saved_of_expired": (len(advised.found) - len(plain.found)) / expired,
        "hints_a_week": len(advised.hinted) / HOMES / (DAYS / 7),
        "hints_a_week_max": most_in_a_week(advised.hinted),
    }


# --- Training cost for a year of a busy neighbourhood, and for one more day ---
#
# The ledger is written through the real store. `train` runs in a separate process, as it does in a
# node, and the reported memory is the peak resident set size of that process.

ENTRIES: Final = 1_000_000
SAID: Final = 500
"""Number of entries that each household writes in a year."""
BUSY_KINDS: Final = 2_000
NEWER: Final = 1 / 365
_RESOLUTION: Final = 8
_ASIDE: Final = 0.02
_PLACES: Final = 200
_OPEN_DAYS: Final = 14


def busy_figures(entries: int = ENTRIES) -> dict[str, Any]:
    """Return the cost of training on a year of entries, and of updating after one more day.

    Each cost consists of wall-clock seconds (`s`), CPU seconds (`core_s`) and peak memory (`mib`).
    """
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        now_ms = machine_clock()
        place = cell_text(cell_at(*CENTRE, _RESOLUTION))
        home, _ = create_home(Path(folder) / "home", Config(name="Ada", cell=place), now_ms=now_ms)
        records = year_records(entries + round(entries * NEWER), now_ms)
        put_in(home.database_path, islice(records, entries))
        year = _trained(home.path, now_ms)
        put_in(home.database_path, records)
        day = _trained(home.path, now_ms)
    return {"entries": entries, "year": year, "one_more_day": day}


def _trained(home: Path, now_ms: int) -> dict[str, float]:
    started = time.perf_counter()
    process = subprocess.Popen(  # noqa: S603  # our own interpreter and module
        [sys.executable, "-P", "-m", train.__name__, str(home), str(now_ms)]
    )
    # `wait4` reports the resource usage of this child alone.
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise LocalError("Nothing could be learnt.", "See what was printed above.")
    in_a_mib = 2**20 if sys.platform == "darwin" else 2**10
    return {
        "s": round(time.perf_counter() - started, 1),
        "core_s": round(used.ru_utime + used.ru_stime, 1),
        "mib": round(used.ru_maxrss / in_a_mib),
    }


def year_records(entries: int, now_ms: int) -> Iterator[Record]:
    """Yield `entries` signed offers, requests and proposals, spread over the year to `now_ms`.

    The records form one chain per household, of up to `SAID` entries including the genesis entry.
    """
    dice = random.Random(entries)  # noqa: S311  # a workload, not a secret
    names = [ways[0] for category in listed_categories() for ways in names_in(category).values()]
    names = dice.sample(names, BUSY_KINDS)
    often = [1 / (at + 10) for at in range(BUSY_KINDS)]
    north, east = CENTRE
    cells = [
        cell_at(north + dice.gauss(0, _ASIDE), east + dice.gauss(0, _ASIDE), _RESOLUTION)
        for _ in range(_PLACES)
    ]
    offers: list[tuple[bytes, int]] = []
    for start in range(0, entries, SAID):
        key, cell = SigningKey(dice.randbytes(32)), dice.choice(cells)
        count = min(SAID, entries - start)
        times = sorted(now_ms - dice.randrange(365 * DAY_MS) for _ in range(count))
        last = Record(sign(key, Body(key.public, 1, None, times[0], EntryType.GENESIS,
                                     (), (), (dice.randbytes(32),))))  # fmt: skip
        yield last
        for at_ms, name in zip(times[1:], dice.choices(names, often, k=count - 1), strict=True):
            seq = last.entry.seq + 1
            deed = dice.choice((EntryType.OFFER, EntryType.REQUEST, EntryType.PROPOSE))
            if deed is EntryType.PROPOSE and offers:
                lot, until_ms = dice.choice(offers)
                terms = (dice.randbytes(32), at_ms + DAY_MS, 1, 0, until_ms)
                body = Body(key.public, seq, last.entry.id, at_ms, deed, (lot,), (), terms)
                last = Record(sign(key, body))
                yield last
                continue
            until_ms = at_ms + _OPEN_DAYS * DAY_MS
            price = Price(dice.randrange(100, 2_000), 1, "EUR")
            if deed is EntryType.REQUEST:
                payload = encode_payload(Request(name=name, category="goods", unit=Unit.PIECE,
                                                 amount=1, price=price, cell=cell))  # fmt: skip
                stock: tuple[int, ...] = ()
            else:
                deed = EntryType.OFFER
                payload = encode_payload(
                    Offer(name=name, category="goods", unit=Unit.PIECE, price=price, cell=cell)
                )
                stock = (seq, 0, 0, 1, 1, 0)
            salt = dice.randbytes(SALT_BYTES)
            facts = (topic_cell(cell), until_ms)
            hashed = len(payload), payload_hash(salt, payload)
            body = Body(key.public, seq, last.entry.id, at_ms, deed, (), stock, facts, *hashed)
            last = Record(sign(key, body), salt, payload)
            if deed is EntryType.OFFER:
                offers.append((last.entry.id, until_ms))
            yield last
