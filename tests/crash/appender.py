"""Appends to the ledger in argv[1] and acknowledges each entry on stdout, until killed.

A line is written only after `append` has returned, so the entry that it names must survive any
crash. Other authors' entries are interleaved, so that a kill can also hit unacknowledged
transactions. With a socket descriptor in argv[2], they are synced from the process at its other
end, which also receives this node's entries.
"""

from __future__ import annotations

import itertools
import os
import sys
from pathlib import Path

import trio
from tests.crash.feeder import IDS, NETWORK_ID
from tests.crash.pipe import PipeNetwork
from tests.ledger.authors import CELL, UNTIL_MS, Author, hash_of

from passby.ledger.entry_drafts import Draft, OpenStock, ReserveStock, compose
from passby.ledger.ingest import SignatureCheck
from passby.ledger.write_batch import View
from passby.node.clock import machine_clock
from passby.node.home.rollback_guard import NAME, begin
from passby.node.storage.chains import Chains
from passby.node.storage.writer_thread import SqliteStorage, open_storage
from passby.node.sync.replication import Replication
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey

KEY = SigningKey(hash_of("crash"))


def compose_next(view: View) -> list[Record]:
    """Return an offer or a reservation of the previous offer, plus a request, as one batch."""
    head = view.head(KEY.public)
    if head is None:
        drafts = [Draft(EntryType.GENESIS, facts=(hash_of("certificate"),))]
    else:
        drafts = [Draft(EntryType.REQUEST, facts=(CELL, UNTIL_MS), payload=b"\x80" * 300)]
        lot = view.lot_at(KEY.public, head.seq)
        if lot is None:
            offer = Draft(
                EntryType.OFFER, facts=(CELL, UNTIL_MS), payload=b"\x80", move=OpenStock(9)
            )
            drafts.append(offer)
        else:
            reserve = Draft(
                EntryType.RESERVE,
                refs=(os.urandom(32), lot.lot_id),
                facts=(UNTIL_MS, hash_of("secret")),
                move=ReserveStock(lot.lot_seq, 4),
            )
            drafts.append(reserve)
    return compose(KEY, view, drafts, 1, os.urandom)


async def others(storage: SqliteStorage) -> None:
    """Keep generating and storing the chains of new authors."""
    for number in itertools.count():
        author = Author(f"{os.getpid()} {number}")
        author.genesis()
        for _ in range(20):
            author.note()
        await storage.admit(author.records, SignatureCheck.RUNS)


async def sync(chains: Chains, descriptor: int) -> None:
    """Sync with the process at the other end of a socket."""
    network = PipeNetwork(*reversed(IDS), descriptor)
    replication = Replication(network, chains, NETWORK_ID)  # type: ignore[arg-type]  # a fake
    async with trio.open_nursery() as nursery:
        nursery.start_soon(replication.watch)
        await network.serve()


async def main(path: Path, descriptor: int | None) -> None:
    """Append ledger entries, and print the seq and id of each once it is stored, until killed."""
    if not await trio.Path(path).exists():
        begin(path.parent / NAME)
    async with open_storage(path, KEY.public) as storage, trio.open_nursery() as nursery:
        chains = Chains(storage, KEY, machine_clock, os.urandom)
        if descriptor is None:
            nursery.start_soon(others, storage)
        else:
            nursery.start_soon(sync, chains, descriptor)
        while True:
            records = await storage.append(KEY.public, compose_next)
            chains._notify_committed(records)
            for record in records:
                line = f"{record.entry.seq} {record.entry.id.hex()}\n"
                os.write(sys.stdout.fileno(), line.encode())


if __name__ == "__main__":
    trio.run(main, Path(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else None)
