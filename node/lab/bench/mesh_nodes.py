"""Worker process of the mesh benchmark that runs several passby nodes.

Each node runs everything that a daemon does except the API. `mesh_harness` defines the commands
that the worker reads from stdin.
"""

from __future__ import annotations

import json
import logging
import math
import os
import random
import sys
import time
from collections.abc import Iterable, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Any

import trio

from passby.node.clock import machine_clock
from passby.node.daemon.supervision import freeze_long_lived_objects
from passby.node.home.follow_list import FollowedAuthors
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.node.lab.bench.ledger import listers, workload
from passby.node.lab.bench.mesh_harness import HOME, MeshAuthor, SaidEntry, SeenHead, serve
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.participant import Participant
from passby.node.storage.limits import TICK_MIN_S
from passby.node.storage.writer_tasks import Intake, PeerFrames
from passby.node.storage.writer_thread import SWITCH_INTERVAL_S, open_storage
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry import Record, encode_record
from passby.protocol.keys import Certificate, SigningKey

FED_FROM = 1000
"""First author number for the synthetic "fed" authors, which have no node of their own."""
FED_SEED = 7
_FRAME_RECORDS = 400
"""Records per frame, few enough that a frame always stays below `FRAME_MAX`."""
_DAY_MS = 24 * 3600 * 1000


def key_of(number: int) -> SigningKey:
    """Return the deterministic device key of the mesh node with this number."""
    return SigningKey(sha256(f"device {number}".encode()).digest())


def fed_authors(count: int) -> list[bytes]:
    """Return the public keys of `count` synthetic authors whose entries `MeshNode.feed` ingests."""
    return [lister.public for lister in listers(count, FED_SEED)]


class MeshNode:
    """A passby node in the mesh benchmark that logs when it writes and receives each entry."""

    participant: Participant
    network: Libp2pNetwork

    def __init__(self, number: int, nodes: int, folder: Path, fed: int) -> None:
        self.number = number
        self.key = key_of(number)
        self.lister = MeshAuthor(number, machine_clock() + _DAY_MS)
        self.made: list[SaidEntry] = []
        self.arrived: list[SeenHead] = []
        self._appends_ms: list[float] = []
        self._repeated_before = 0
        self._last_seq: dict[int, int] = {}
        self._folder = folder / str(number)
        self._numbers = {key_of(other).public: other for other in range(nodes)}
        self._numbers |= {author: FED_FROM + index for index, author in enumerate(fed_authors(fed))}
        self._stock: list[Record] = []
        self.is_fed = False
        """Whether this node ingests the synthetic authors' entries directly, through `feed`."""

    async def live(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Create the node's storage and network, and run the node until cancelled."""
        self._folder.mkdir()
        begin(self._folder / GUARD_NAME)
        root = SigningKey(sha256(f"root {self.number}".encode()).digest())
        certificate = Certificate.issue(root, self.key.public, machine_clock())
        following = FollowedAuthors()
        for author in sorted(self._numbers.keys() - {self.key.public}):
            following.add(author, machine_clock())
        self.network = Libp2pNetwork(
            sha256(f"transport {self.number}".encode()).digest(), ["/ip4/127.0.0.1/tcp/0"]
        )
        async with open_storage(self._folder / "passby.db", self.key.public) as storage:
            self.participant = Participant(
                Identity(self.key, f"node {self.number}", certificate.raw, bytes(16), bytes(32)),
                HOME,
                storage,
                self.network,
                machine_clock,
                os.urandom,
                following=following,
            )
            self.participant.chains.on_heads(self._on_heads)
            # Preload the product lexicon as a daemon does, so the first offer does not wait for it.
            await trio.to_thread.run_sync(self.participant.market.meanings.prepare)
            await self.participant.run(task_status=task_status)

    def _on_heads(self, authors: Iterable[bytes]) -> None:
        now_ms = time.time() * 1000
        for author in authors:
            number = self._numbers.get(author, self.number)
            if number != self.number and not (self.is_fed and number >= FED_FROM):
                seq = self.participant.chains.head_seq(author)
                self.arrived.append((number, self._last_seq.get(number, 0) + 1, seq, now_ms))
                self._last_seq[number] = seq

    @property
    def address(self) -> str:
        return self.network.addresses()[0]

    async def join(self, address: str) -> None:
        """Connect to the node at `address`."""
        await self.network.connect(address)

    async def load(self, start_s: float, per_s: float, seconds: float) -> None:
        """Append `per_s` entries a second at random times, from Unix time `start_s` for `seconds`.

        The load is open-loop: an append does not wait for earlier ones to finish.
        """
        rng = random.Random(self.number)  # noqa: S311 - reproducible timing
        count = math.floor(per_s * seconds + rng.random())
        self.made, self.arrived = [], []
        self._appends_ms, self._repeated_before = [], self.participant.replication.counts.repeated
        async with trio.open_nursery() as nursery:
            for due_s in sorted(rng.random() * seconds for _ in range(count)):
                # Yielding for an overdue entry would limit the load to one per scheduler round.
                if (wait_s := start_s + due_s - time.time()) > 0:
                    await trio.sleep(wait_s)
                nursery.start_soon(self._append, time.time() * 1000)

    async def _append(self, now_ms: float) -> None:
        draft = self.lister.next()
        (record,) = await self.participant.append_drafts([draft])
        self.lister.said(draft, record.entry)
        self.made.append((self.number, record.entry.seq, now_ms))
        self._appends_ms.append(time.time() * 1000 - now_ms)

    def local_figures(self) -> dict[str, Any]:
        """Return how this node has fared since the last load began."""
        return {
            "appends_ms": self._appends_ms,
            "repeated": self.participant.replication.counts.repeated - self._repeated_before,
        }

    def make(self, count: int, authors: int) -> None:
        """Generate `count` records from `authors` synthetic authors for `feed` to ingest later."""
        self.is_fed = True
        self._stock = workload(count, run=1, seed=FED_SEED, authors=authors)

    async def feed(self, start_s: float, per_s: float, seconds: float) -> None:
        """Ingest the records prepared by `make` as if they came from a peer, `per_s` a second.

        The feed starts at Unix time `start_s`, lasts `seconds` and delivers a batch every
        `TICK_MIN_S`.
        """
        self.made, self.arrived = [], []
        count, peer_frames, sent = round(per_s * seconds), PeerFrames(), 0
        await trio.sleep(max(0.0, start_s - time.time()))
        while sent < count:
            due = min(count, round((time.time() - start_s) * per_s))
            batch = self._stock[sent:due]
            for index, record in enumerate(batch, sent):
                entry = record.entry
                written_ms = (start_s + index / per_s) * 1000
                self.made.append((self._numbers[entry.author], entry.seq, written_ms))
            batch.sort(key=lambda record: (record.entry.author, record.entry.seq))
            if batch:
                packed = list(map(encode_record, batch))
                frames = [
                    b"".join(packed[start : start + _FRAME_RECORDS])
                    for start in range(0, len(packed), _FRAME_RECORDS)
                ]
                intake = Intake(frames, peer_frames)
                await self.participant.chains.take(intake)
                error = intake.outcome().fault
                assert error is None, error
                await self.participant.chains.catch_up(intake)
            sent = due
            await trio.sleep(TICK_MIN_S)
        del self._stock[:count]

    def heads(self) -> dict[int, int]:
        """Return the latest sequence number of each chain in the mesh, by author number."""
        chains = self.participant.chains
        return {number: chains.head_seq(author) for author, number in self._numbers.items()}


async def _extra_command(nodes: Sequence[MeshNode], command: str, args: dict[str, Any]) -> Any:
    """Handle the commands that only passby nodes support."""
    match command:
        case "heads":
            return {node.number: node.heads() for node in nodes}
        case "local":
            return [node.local_figures() for node in nodes]
        case "make":
            nodes[0].make(args["count"], args["authors"])
        case "feed":
            await nodes[0].feed(args["start_s"], args["per_s"], args["seconds"])
        case _:
            raise AssertionError(command)
    return None


if __name__ == "__main__":
    logging.basicConfig(level=logging.WARNING, stream=sys.stderr)
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    spec = json.loads(sys.stdin.readline())
    folder = Path(spec["folder"])
    nodes = [MeshNode(one, spec["nodes"], folder, spec["fed"]) for one in spec["numbers"]]
    with freeze_long_lived_objects():
        trio.run(serve, nodes, _extra_command)
