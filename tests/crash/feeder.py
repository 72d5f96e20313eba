"""Syncs endless entries to the node at the other end of a socket: argv is LEDGER FD.

It keeps creating chains of new authors, and stores the node's own entries. After the node is
killed, this ledger represents what its peers know of it.
"""

from __future__ import annotations

import itertools
import os
import sys
from pathlib import Path

import trio
from tests.crash.pipe import PipeNetwork
from tests.ledger.authors import Author, hash_of

from passby.ledger.ingest import SignatureCheck
from passby.node.clock import machine_clock
from passby.node.home.rollback_guard import NAME, begin
from passby.node.storage.chains import Chains
from passby.node.storage.writer_thread import open_storage
from passby.node.sync.replication import Replication
from passby.protocol.keys import SigningKey

KEY = SigningKey(hash_of("feeder"))
IDS = ("a feeder", "b fed")
NETWORK_ID = hash_of("network")
ENTRIES = 20


async def generate_chains(chains: Chains) -> None:
    """Store chains of new authors forever."""
    for number in itertools.count():
        author = Author(f"{os.getpid()} {number}")
        author.genesis()
        for _ in range(ENTRIES):
            author.note()
        await chains.admit(author.records, SignatureCheck.RUNS)
        # The node ingests entries more slowly than this process creates them.
        await trio.sleep(0.005)


async def main(path: Path, descriptor: int) -> None:
    """Generate new chains and sync them to the peer on the socket, until killed."""
    if not await trio.Path(path).exists():
        begin(path.parent / NAME)
    async with open_storage(path, KEY.public) as storage, trio.open_nursery() as nursery:
        chains = Chains(storage, KEY, machine_clock, os.urandom)
        network = PipeNetwork(*IDS, descriptor)
        replication = Replication(network, chains, NETWORK_ID)  # type: ignore[arg-type]  # a fake
        nursery.start_soon(generate_chains, chains)
        nursery.start_soon(replication.watch)
        await replication.keep(IDS[1])


if __name__ == "__main__":
    trio.run(main, Path(sys.argv[1]), int(sys.argv[2]))
