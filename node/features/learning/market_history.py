"""What happened on the market, as columns: who offered or asked for what, where, when, for what.

It is read from the ledger once, and then only what is new. `before` gives what was known at a time:
whoever learns from that cannot look ahead.
"""

from __future__ import annotations

import zipfile
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from pathlib import Path
from typing import Annotated, Any, Final, Protocol, Self

import msgspec
import numpy as np
from numpy.typing import NDArray

from passby.geo.book_lots import Side
from passby.geo.cells import is_peer_cell
from passby.ledger.verdicts import Head
from passby.node.parsing.import_files import DAMAGED_ZIP
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.limits import AT_MS_MAX

DAY_MS: Final = 86_400_000
LEARN_DAYS: Final = 400
"""A year with its seasons, and a month more to judge by."""


COLUMNS: Final = np.dtype(
    [
        ("at_ms", np.int64),
        ("until_ms", np.int64),
        ("cell", np.uint64),
        ("lot", np.uint64),
        ("price", np.float32),
        ("person", np.int32),
        ("kind", np.int32),
        ("coin", np.int16),
        ("deed", np.int8),
    ]
)
"""`lot`: the first bytes of the offer's id; of a proposal, of the offer that it is for. `price`: in
the smallest coin for a base unit; NaN where none is told. `coin`: which coin, and which unit."""
COINS_MAX: Final = 1_000
"""There are 180 currencies, and a few units; what else somebody invents shares the last number."""
_PAGE: Final = 1_000
_PACKED: Final = 20_000
"""Rows that wait as Python's own values, which take ten times the memory."""
_NAMES_KNOWN: Final = 50_000
"""Names whose kind is remembered while reading, 300 bytes each; a busy year has many more."""
_FORMAT: Final = 3


class MarketDeed(IntEnum):
    """What somebody did."""

    OFFERED = 1
    ASKED = 2
    """For something that nobody had offered."""
    TOOK = 3
    """By a proposal for an offer."""


class ReadChains(Protocol):
    """What is read of the ledger."""

    def heads(self) -> Iterable[tuple[bytes, Head]]:
        """Yield each author and the head of its chain."""

    def log(self, author: bytes, before_seq: int | None, limit: int) -> list[Record]:
        """Return records of a chain, the newest first."""


class _LotPrice(msgspec.Struct, array_like=True, gc=False):
    minor: int
    per_amount: int
    currency: str


class _ReadLot(msgspec.Struct, gc=False):
    """What counts here of an offer or a request: nothing else of it is read."""

    name: Annotated[str, msgspec.Meta(max_length=1_000)]
    category: Annotated[str, msgspec.Meta(max_length=1_000)]
    price: _LotPrice
    unit: str
    cell: int
    carriage: Any = None
    lent_s: int | None = None


_read = msgspec.msgpack.Decoder(_ReadLot).decode
KindOf = Callable[[Side, str, str], str]


class _SavedHistory(msgspec.Struct, frozen=True):
    format: int
    kinds: list[str]
    coins: list[str]
    people: list[bytes]
    read_to: list[int]
    version: str


@dataclass(eq=False)
class History:
    """What happened, in order of time.

    Attributes:
        rows: of COLUMNS.
        kinds: their names, by number.
        coins: see `coin_of`; "EUR/MLT" is euro cents a millilitre; by number.
        people: the authors, by number.
        read_to: up to which entry each author's chain was read, by number.
        version: of the list of names by which kinds were told.
    """

    rows: NDArray[Any] = field(default_factory=lambda: np.empty(0, COLUMNS))
    kinds: list[str] = field(default_factory=list)
    coins: list[str] = field(default_factory=list)
    people: list[bytes] = field(default_factory=list)
    read_to: list[int] = field(default_factory=list)
    version: str = ""

    def before(self, at_ms: int) -> Self:
        """Return what had happened before a time."""
        known = self.rows[: np.searchsorted(self.rows["at_ms"], at_ms)]
        return type(self)(known, self.kinds, self.coins, self.people, self.read_to, self.version)

    def of(self, *deeds: MarketDeed) -> NDArray[Any]:
        return self.rows[np.isin(self.rows["deed"], deeds)]

    def read(self, chains: ReadChains, kind_of: KindOf) -> int:
        """Take in what is new in the ledger; return how many rows that was.

        Args:
            chains: the ledger; its writer may go on meanwhile.
            kind_of: tells the kind of (side, name, category).
        """
        numbers = {author: number for number, author in enumerate(self.people)}
        reading = _DeedReader(self.kinds, self.coins, kind_of)
        fresh: list[tuple[Any, ...]] = []
        packed = [self.rows]
        for author, head in chains.heads():
            person = numbers.setdefault(author, len(numbers))
            if person == len(self.read_to):
                self.people.append(author)
                self.read_to.append(0)
            # What came since the heads were read is for the next time, or it would count twice.
            before = head.seq + 1
            while before > self.read_to[person] + 1:
                records = chains.log(author, before, _PAGE)
                if not records:
                    break
                for record in records:
                    if record.entry.seq > self.read_to[person]:
                        fresh += reading.rows(record, person)
                before = records[-1].entry.seq
                if len(fresh) >= _PACKED:
                    packed.append(np.array(fresh, COLUMNS))
                    fresh.clear()
            self.read_to[person] = head.seq
        self.kinds, self.coins = list(reading.kinds), list(reading.coins)[:COINS_MAX]
        packed.append(np.array(fresh, COLUMNS))
        added = sum(map(len, packed[1:]))
        if added:
            # Piece by piece and column by column: a busy year is never there twice.
            self.rows, end = np.empty(len(self.rows) + added, COLUMNS), 0
            while packed:
                start, end = end, end + len(packed[0])
                self.rows[start:end] = packed.pop(0)
            order = np.argsort(self.rows["at_ms"], kind="stable")
            for column in COLUMNS.names or ():
                self.rows[column] = self.rows[column][order]
            self._name_what_was_taken()
        return added

    def forget(self, now_ms: int) -> bool:
        """Drop what is LEARN_DAYS older than the newest deed; tell whether that was anything.

        A clock that is years ahead drops nothing: what is dropped is not read again.
        """
        known = self.rows["at_ms"][self.rows["at_ms"] <= now_ms]
        if not len(known):
            return False
        kept = self.rows["at_ms"] >= known.max() - LEARN_DAYS * DAY_MS
        if kept.all():
            return False
        self.rows = self.rows[len(kept) - kept.sum() :]
        # The last is for what has no kind yet.
        used = np.unique(self.rows["kind"][self.rows["kind"] >= 0])
        number = np.full(len(self.kinds) + 1, -1, np.int32)
        number[used] = np.arange(len(used))
        self.rows["kind"] = number[self.rows["kind"]]
        self.kinds = [self.kinds[at] for at in used.tolist()]
        return True

    def _name_what_was_taken(self) -> None:
        """Give each proposal the kind and the place of the offer that it is for."""
        offers = np.flatnonzero(self.rows["deed"] == MarketDeed.OFFERED)
        if not len(offers):
            return
        offers = offers[np.argsort(self.rows["lot"][offers], kind="stable")]
        took = np.flatnonzero((self.rows["deed"] == MarketDeed.TOOK) & (self.rows["kind"] < 0))
        lots = self.rows["lot"][took]
        at = offers[np.minimum(np.searchsorted(self.rows["lot"][offers], lots), len(offers) - 1)]
        named = self.rows["lot"][at] == lots
        for column in ("kind", "cell", "price", "coin"):
            self.rows[column][took[named]] = self.rows[column][at[named]]

    # --- kept between two runs ---------------------------------------------------------

    def save(self, path: Path) -> None:
        said = _SavedHistory(
            _FORMAT, self.kinds, self.coins, self.people, self.read_to, self.version
        )
        packed = np.frombuffer(msgspec.msgpack.encode(said), np.uint8)
        with path.open("wb") as file:
            np.savez(file, rows=self.rows, said=packed)

    def leave_in(self, path: Path) -> None:
        """Read the rows from the file in which they are saved: the system may take that room."""
        if len(self.rows):
            with zipfile.ZipFile(path) as saved:
                # `save` packs nothing, and the rows end where the next part begins.
                start = saved.getinfo("said.npy").header_offset - self.rows.nbytes
            self.rows = np.asarray(np.memmap(path, COLUMNS, "c", start, len(self.rows)))

    @classmethod
    def load(cls, path: Path, version: str) -> Self:
        """Return what was saved; an empty one if that is missing, damaged, or by other names."""
        try:
            with path.open("rb") as file, np.load(file, allow_pickle=False) as found:
                said = msgspec.msgpack.decode(found["said"].tobytes(), type=_SavedHistory)
                rows = found["rows"]
        except (FileNotFoundError, KeyError, ValueError, zipfile.BadZipFile, *DAMAGED_ZIP):
            return cls(version=version)
        if said.format != _FORMAT or said.version != version or rows.dtype != COLUMNS:
            return cls(version=version)
        return cls(rows, said.kinds, said.coins, said.people, said.read_to, version)


class _DeedReader:
    """Makes rows of entries, and numbers the kinds and coins in them."""

    def __init__(self, kinds: Iterable[str], coins: Iterable[str], kind_of: KindOf) -> None:
        self.kinds = {kind: number for number, kind in enumerate(kinds)}
        self.coins = {coin: number for number, coin in enumerate(coins)}
        self._kind_of = kind_of
        self._known: dict[tuple[Side, str, str], int] = {}
        self._places: dict[int, bool] = {}

    def rows(self, record: Record, person: int) -> Iterable[tuple[Any, ...]]:
        """Return what an entry says, as rows of COLUMNS."""
        body = record.entry.body
        if body.type == EntryType.PROPOSE:
            return [
                (body.at_ms, 0, 0, _first8(lot), np.nan, person, -1, -1, _TOOK) for lot in body.refs
            ]
        deed, side = _LISTED.get(body.type, (0, Side.OFFER))
        if not deed or record.payload is None:
            return ()
        try:
            said = _read(record.payload)
        except msgspec.MsgspecError:
            return ()  # nobody reads it anywhere else either
        if said.carriage is not None or not self._is_place(said.cell):
            return ()
        until_ms = min(int(body.facts[1]), AT_MS_MAX)
        price = said.price.minor / max(said.price.per_amount, 1)
        kind, coin = self._kind(side, said), self._coin(said)
        lot = _first8(record.entry.id)
        return ((body.at_ms, until_ms, said.cell, lot, price, person, kind, coin, deed),)

    def _is_place(self, cell: int) -> bool:
        found = self._places.get(cell)
        if found is None:
            found = self._places[cell] = is_peer_cell(cell)
        return found

    def _kind(self, side: Side, said: _ReadLot) -> int:
        asked = side, said.name, said.category
        number = self._known.get(asked)
        if number is None:
            if len(self._known) >= _NAMES_KNOWN:
                self._known.clear()
            number = self.kinds.setdefault(self._kind_of(*asked), len(self.kinds))
            self._known[asked] = number
        return number

    def _coin(self, said: _ReadLot) -> int:
        coin = coin_of(said.price.currency, said.unit, is_lent=said.lent_s is not None)
        return min(self.coins.setdefault(coin, len(self.coins)), COINS_MAX - 1)


def coin_of(currency: str, unit: str, *, is_lent: bool = False) -> str:
    """Return what prices are told in: those of loans say nothing of what a thing is worth."""
    return f"{currency}/{unit}/lent" if is_lent else f"{currency}/{unit}"


_TOOK: Final = int(MarketDeed.TOOK)
_LISTED: Final[Mapping[int, tuple[int, Side]]] = {
    EntryType.OFFER: (int(MarketDeed.OFFERED), Side.OFFER),
    EntryType.REQUEST: (int(MarketDeed.ASKED), Side.REQUEST),
}


def _first8(entry_id: bytes) -> int:
    return int.from_bytes(entry_id[:8], "big")
