"""Who wants to know when chains change.

The parts of a node do not know each other: each gives `Chains` functions to call. Records are on
disk before anything is called.

    on_heads        heads of chains have moved
    on_records      records are new, or their payloads are
    on_bulk         the same for what came in bulk: only where it belongs, and it may take its time
    on_proven       an author is proven false, or from an earlier seq on
    on_frozen       an author's lots are closed to new trades: it is proven false, or sealed
    on_freed        an author's fork has been healed
    on_forgotten    whole chains were let go of
    on_erased       a payload was erased
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, TypeVar

from passby.ledger.frame_ingest import Places
from passby.node.callbacks import Callbacks
from passby.protocol.entry import Entry, Record, encode_record
from passby.protocol.limits import RUN_MAX

RECENT_BYTES_MAX: Final = 2 * 1024 * 1024
"""Of records held in memory to pass them on: what 300 entries a second come to in some 15 s."""

log = logging.getLogger(__name__)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Forgotten:
    """Chains that were let go of whole."""

    authors: Sequence[bytes]
    placed: Sequence[bytes]
    """Ids of their offers and requests."""


class ChainCallbacks:
    """The functions to call: each in trio's thread, where it must not take long."""

    def __init__(self) -> None:
        self.on_heads = Callbacks[Callable[[Iterable[bytes]], None]]()
        """Called with the authors whose heads have moved, after each commit."""
        self.on_records = Callbacks[Callable[[Sequence[Record]], None]]()
        """Called with records that are new on disk, or whose payload is, after each commit."""
        self.on_bulk = Callbacks[Callable[[Places], Awaitable[None]]]()
        """Called with where records belong that came in bulk, instead of `on_records`.

        It reads what it needs, in slices, and the peer waits for it.
        """
        self.on_proven = Callbacks[Callable[[bytes], None]]()
        """Called with an author that is now proven false, or from an earlier seq on."""
        self.on_frozen = Callbacks[Callable[[bytes], None]]()
        """Called with an author that has just been proven false, or sealed by its root."""
        self.on_freed = Callbacks[Callable[[bytes], None]]()
        """Called with an author whose fork has just been healed."""
        self.on_forgotten = Callbacks[Callable[[Forgotten], None]]()
        """Called with chains that were just let go of; `on_heads` is not called for them."""
        self.on_erased = Callbacks[Callable[[Entry], None]]()
        """Called with an entry whose payload was just erased."""


def call_all(callbacks: Iterable[Callable[[T], None]], news: T) -> None:
    """Call each with `news`; one that fails is logged, and the others are called all the same."""
    for tell in callbacks:
        try:
            tell(news)
        except Exception:  # logged whole
            # The records are on disk. Whoever brought them is not to pay for a bug elsewhere.
            log.exception("a bug in a function that is called with new records")


# The newest records of each chain, in memory for neighbours who follow it.
#
# What has just come is passed on at once, and would else be read from the disk for each of them.


class Recent:
    """Runs of records up to the heads, as they are stored; the chains longest silent go first."""

    def __init__(self) -> None:
        self._runs: OrderedDict[bytes, list[Record]] = OrderedDict()
        self._size = 0

    def take(self, record: Record) -> None:
        """Hold a record that was just appended."""
        author, seq = record.entry.author, record.entry.seq
        run = self._runs.get(author)
        if run is not None and (run[-1].entry.seq != seq - 1 or len(run) == RUN_MAX):
            self.drop(author)
            run = None
        if run is None:
            run = self._runs[author] = []
        run.append(record)
        self._runs.move_to_end(author)
        self._size += record.size
        while self._size > RECENT_BYTES_MAX:
            self.drop(next(iter(self._runs)))

    def id_at(self, author: bytes, seq: int) -> bytes:
        """Return the id of an entry that is held here, else b""."""
        run = self._runs.get(author)
        if run is None or not run[0].entry.seq <= seq <= run[-1].entry.seq:
            return b""
        return run[seq - run[0].entry.seq].entry.id

    def drop(self, author: bytes) -> None:
        """Hold nothing of a chain: something in it has changed."""
        self._size -= sum(record.size for record in self._runs.pop(author, ()))

    def packed(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[bytes]:
        """Return the records `from_seq` to `to_seq` as they travel, or none if one is not held.

        Only where `to_seq` is the last that was appended: there a signature has been checked.
        """
        run = self._runs.get(author)
        if run is None or run[-1].entry.seq != to_seq or run[0].entry.seq > from_seq:
            return []
        wanted = run[from_seq - to_seq - 1 :]
        if sum(record.size for record in wanted) > max_bytes:
            return []
        return [encode_record(record) for record in wanted]
