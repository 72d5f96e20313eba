"""Callbacks for changes to the stored chains, and a cache of recently appended records.

The components of a node do not depend on each other. Each registers callbacks with `Chains`
instead. Records are always committed before any callback runs.

    on_heads        the heads of chains have changed
    on_records      records, or their payloads, are newly stored
    on_bulk         like on_records for a bulk transfer, but async and without the records
    on_proven       there is a new or earlier misbehaviour proof against an author
    on_frozen       an author's listings are closed to new trades: frozen or revoked
    on_revoked      a device has been revoked
    on_freed        an author's fork has been resolved
    on_forgotten    whole chains were evicted
    on_dropped      old entries of a partial chain were deleted to make room for newer ones
    on_outdated     a chain has become known to lack newer entries, or has caught up
    on_erased       a payload was erased
    on_damage       a chain needs to be checked for damage
    on_repaired     a damaged chain was repaired in place
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeVar

from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.repair_sqlite import ChainRepair
from passby.node.callbacks import Callbacks
from passby.node.home import _private_trades
from passby.node.storage import _derived
from passby.node.storage.trade_index import TradeIndex
from passby.protocol.entry import Entry, Record, encode_record
from passby.protocol.limits import RUN_MAX

RECENT_BYTES_MAX: Final = 2 * 1024 * 1024
"""Maximum bytes of recent records cached for forwarding: about 15 s at 300 entries per second."""

log = logging.getLogger(__name__)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Forgotten:
    """The chains that were just evicted from the ledger entirely."""

    authors: Sequence[bytes]
    placed: Sequence[bytes]
    """The ids of the offers and requests in the evicted chains."""


class ChainCallbacks:
    """Registries of callbacks for ledger changes. They run in trio's thread and must be quick."""

    def __init__(self, *, _keyring: _private_trades.Keyring | None = None) -> None:
        self.on_heads = Callbacks[Callable[[Iterable[bytes]], None]]()
        """Called after each commit with the authors whose heads have changed."""
        self.on_records = Callbacks[Callable[[Sequence[Record]], None]]()
        """Called after each commit with the records that are new or have gained a payload."""
        self.on_bulk = Callbacks[Callable[[AffectedRecords], Awaitable[None]]]()
        """Awaited instead of `on_records` after a bulk transfer.

        The argument says where the new records belong, but does not contain them. The callback
        reads what it needs in small slices, and the sending peer is held back until it returns.
        """
        self.on_proven = Callbacks[Callable[[bytes], None]]()
        """Called with an author that is newly frozen, or now frozen from an earlier seq."""
        self.on_frozen = Callbacks[Callable[[bytes], None]]()
        """Called with an author that was just frozen by a proof or revoked by its root key."""
        self.on_revoked = Callbacks[Callable[[bytes], None]]()
        """Called with a device that has been revoked, even if its chain was frozen before."""
        self.on_freed = Callbacks[Callable[[bytes], None]]()
        """Called with an author whose fork has just been resolved."""
        self.on_forgotten = Callbacks[Callable[[Forgotten], None]]()
        """Called with the chains that were just evicted. `on_heads` is not called for them."""
        self.on_dropped = Callbacks[Callable[[Sequence[Entry]], None]]()
        """Called with the entries that have just left the tail of a partial chain."""
        self.on_outdated = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with the authors for which the result of `Chains.is_outdated` has changed."""
        self.on_erased = Callbacks[Callable[[Entry], None]]()
        """Called with an entry whose payload was just erased."""
        self.on_damage = Callbacks[Callable[[bytes | None], None]]()
        """Called with an author whose chain needs to be checked, or None for the whole ledger."""
        self.on_repaired = Callbacks[Callable[[ChainRepair], None]]()
        """Called after a repair, which may have changed any stored data of that chain."""
        self._on_shortened = Callbacks[Callable[[bytes], None]]()
        """Called with an author whose chain was pruned or truncated."""
        self.private_trades = private = _private_trades.PrivateTrades(
            lambda: self.reader, _keyring or _private_trades.Keyring(), is_live=bool(_keyring)
        )
        """Opens private trades. Its class is private, so its attributes may change."""
        self.maintain(
            _derived.Index(
                private.note_records, private.note_bulk, private.note_removed, private.note_authors
            )
        )
        self.trade_index = index = TradeIndex(lambda: self.reader, _buyer_of=private.buyer_of)
        """The stored trades by party and listing. It subscribes early, so callbacks can use it."""

        def reindex_trades(authors: Sequence[bytes]) -> None:
            for author in authors:
                index.note_repaired(author)

        self.maintain(
            _derived.Index(index.note_records, index.note_bulk, index.note_removed, reindex_trades)
        )

    def maintain(self, index: _derived.Index) -> None:
        """Report every change of the ledger to an index."""
        self.on_records(index.add)
        self.on_bulk(index.add_bulk)
        self.on_dropped(index.remove)
        self.on_erased(lambda entry: index.remove([entry]))
        self.on_forgotten(lambda gone: index.invalidate(gone.authors))
        self.on_repaired(lambda repair: index.invalidate([repair.author]))
        for on_author in (self.on_frozen, self.on_revoked, self.on_freed, self._on_shortened):
            on_author(lambda author: index.invalidate([author]))

    @property
    def reader(self) -> SqliteReader:
        """The ledger reader for `trade_index`, which a subclass provides."""
        raise NotImplementedError


def call_all(callbacks: Iterable[Callable[[T], None]], news: T) -> None:
    """Call every callback with `news`. An exception is logged and does not stop the others."""
    for callback in callbacks:
        try:
            callback(news)
        except Exception:  # logged with its traceback
            # The records are already stored. A bug in a callback must not fail the task that
            # brought them.
            log.exception("a callback for new records failed because of a bug")


# An in-memory cache of the newest records of each chain.
#
# New records are forwarded to subscribed peers immediately. Without the cache, they would be read
# from disk once per peer.


class _CachedRecord(NamedTuple):
    """A record in wire format, which takes much less memory than a decoded one."""

    seq: int
    id: bytes
    size: int
    packed: bytes


class RecentRecords:
    """Caches the latest consecutive records of each chain, up to `RECENT_BYTES_MAX` in total.

    The chain that was appended to least recently is evicted first.
    """

    def __init__(self) -> None:
        self._runs: OrderedDict[bytes, list[_CachedRecord]] = OrderedDict()
        self._size = 0

    def take(self, record: Record) -> None:
        """Add a record that was just appended to its chain."""
        author, seq = record.entry.author, record.entry.seq
        run = self._runs.get(author)
        if run is not None and (run[-1].seq != seq - 1 or len(run) == RUN_MAX):
            self.drop(author)
            run = None
        if run is None:
            run = self._runs[author] = []
        run.append(_CachedRecord(seq, record.entry.id, record.size, encode_record(record)))
        self._runs.move_to_end(author)
        self._size += record.size
        while self._size > RECENT_BYTES_MAX:
            self.drop(next(iter(self._runs)))

    def id_at(self, author: bytes, seq: int) -> bytes:
        """Return the id of the author's entry at `seq`, or b"" if it is not cached."""
        run = self._runs.get(author)
        if run is None or not run[0].seq <= seq <= run[-1].seq:
            return b""
        return run[seq - run[0].seq].id

    def drop(self, author: bytes) -> None:
        """Invalidate the cached records of one chain, because its stored data has changed."""
        self._size -= sum(record.size for record in self._runs.pop(author, ()))

    def packed(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[bytes]:
        """Return the wire encodings of records `from_seq` to `to_seq`, or [] on a cache miss.

        `to_seq` must be the last appended record, because a sequence of records sent to a peer has
        to end in a verified signature. The result is also empty if the records exceed `max_bytes`.
        """
        run = self._runs.get(author)
        if run is None or run[-1].seq != to_seq or run[0].seq > from_seq:
            return []
        records = run[from_seq - to_seq - 1 :]
        if sum(record.size for record in records) > max_bytes:
            return []
        return [record.packed for record in records]
