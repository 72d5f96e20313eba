"""Two connected nodes whose ledgers have a row in every table, for damaging one of them."""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest
import trio
from tests.ledger.authors import Author, hash_of
from tests.ledger.people import Person, append_statement
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.storage.ledger_damage import connect, content, valid_content
from tests.node.street import Household, Street, street

from passby.ledger.checkpoint import sign_checkpoint
from passby.ledger.damage_scan import LedgerState
from passby.ledger.ingest import SignatureCheck
from passby.ledger.merkle import root_at
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.witness import EMPTY, CosignedTree
from passby.ledger.write_batch import ImportStep, ListedRow, NoteChanges
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType


def shorten_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (
        "passby.node.sync.incomplete_entry_repair.REFILL_EVERY_S",
        "passby.node.storage.self_repair.RESCAN_PAUSE_S",
        "passby.node.sync.replication.REDIAL_FIRST_S",
    ):
        monkeypatch.setattr(name, 0.01)


class DamagedStreet:
    """Two test nodes: Ann's ledger stays healthy, and Ben's is damaged until `reset` is called."""

    def __init__(self, lane: Street, ann: Household, ben: Household) -> None:
        assert lane.folder is not None
        self.ann, self.ben = ann, ben
        self.path = lane.folder / "ben.db"
        self.healthy = lane.folder / "healthy.db"
        self.anns_lots: list[bytes] = []
        self.bens_lot = b""

    async def fill(self) -> None:
        ann, ben = self.ann, self.ben
        authors, records, erased = _strangers()
        for household, other in ((ann, ben), (ben, ann)):
            for author in (other.author, *(author.public for author in authors)):
                await household.participant.web_of_trust.vouch(author, stands=True)
            await household.participant.chains.admit(records, SignatureCheck.EACH)
            await household.participant.chains.erase(erased)
        self.anns_lots = [await ann.list(name=name) for name in ("ladder", "lamp", "drill")]
        self.bens_lot = await ben.list(name="honey")
        await ben.list(name="jam")
        await ben.join(ann)
        await eventually(lambda: ann.participant.chains.heads == ben.participant.chains.heads)
        await ben.stop()
        _add_private_rows(self.path, authors[0])
        shutil.copy(self.path, self.healthy)
        self.content = content(self.healthy)

    def reset(self) -> None:
        # A cancelled scan's reader can outlive the node. SQLite shares the WAL index among a
        # process's connections to one inode, so the ledger must become a new file.
        for suffix in ("", "-wal", "-shm"):
            self.path.with_name(self.path.name + suffix).unlink(missing_ok=True)
        Path(shutil.copy(self.healthy, self.path.with_suffix(".new"))).rename(self.path)

    def sql(self, statement: str, *parameters: object) -> None:
        """Run an SQL statement on Ben's ledger, and assert that it affects a row."""
        with connect(self.path) as db:
            assert db.execute(statement, parameters).rowcount > 0

    def place(self, entry_id: bytes) -> int:
        """Return an entry's row key in the `entries` table."""
        with closing(SqliteReader.open(self.healthy)) as reader:
            record = reader.record(entry_id)
            assert record is not None
            return (reader._number(record.entry.author) or 0) << 32 | record.entry.seq

    async def scanned(self) -> None:
        await eventually(lambda: not self.ben.participant.self_repair.is_scanning)

    async def repaired(self) -> None:
        """Wait until Ben's ledger has its original content, and his node knows that."""
        repair = self.ben.participant.self_repair
        with trio.fail_after(60):
            while (  # noqa: ASYNC110 - the database file is polled
                repair.is_scanning
                or repair.state is not LedgerState.OK
                or valid_content(content(self.path)) != valid_content(self.content)
            ):
                await trio.sleep(0.03)


@asynccontextmanager
async def damaged_street(folder: Path) -> AsyncIterator[DamagedStreet]:
    """Yield the two nodes, with Ben's stopped."""
    async with street(MemoryNetworkFactory(), folder) as lane:
        nodes = DamagedStreet(lane, await lane.open("ann"), await lane.open("ben"))
        await nodes.fill()
        yield nodes


def _strangers() -> tuple[list[Author], list[Record], bytes]:
    """Return a seller, a buyer, a revoked and a frozen device, their records and an id to erase."""
    cyd = Person("cyd")
    seller, buyer = Person("dan").device("phone"), cyd.device("phone")
    lost, cheat = cyd.device("lost phone"), Person("eve").device("phone")
    lot, closed = seller.offer(10), seller.offer(3)
    seller.release(lot, seller.reserve(lot, 2, buyer.propose(lot).entry.id))
    seller.reserve(lot, 4, buyer.propose(lot).entry.id)
    seller.close(closed)
    erased = seller.request()
    seller.adjust(lot, 5)
    request = buyer.request()
    buyer.append_entry(EntryType.WITHDRAW, refs=(request.entry.id,), facts=(request.entry.seq,))
    append_statement(buyer, cyd.revocation(lost.offer(1)))
    buyer.vouch(seller.public)
    cheat.offer(1)
    other_branch = cheat.fork(3)
    cheat.note()
    other_branch.request()
    authors = [seller, lost, buyer, cheat]
    records = [record for author in authors for record in author.records]
    return authors, [*records, other_branch.records[-1]], erased.entry.id


def _add_private_rows(path: Path, author: Author) -> None:
    with closing(SqliteStore(path)) as store:
        root = root_at(store.tree(author.public), 4)
        signed = sign_checkpoint(author.key, 4, root)
        store.keep_checkpoint(signed)
        store.witness(signed.head.origin, EMPTY, CosignedTree(4, root, signed.encode(), 1))
        rows = {("stock.csv", "1"): ListedRow(hash_of("lot"), "digest", 1, 2**50)}
        steps = [ImportStep("stock.csv", "1", hash_of("lot"))]
        store.note(NoteChanges(rows=rows, run="import", steps=steps, call="key"))
        number = store._number(author.public)
    # Rows that a small ledger would not have. None of them has an effect.
    with connect(path) as db:
        db.execute("INSERT INTO awaited VALUES (7, ?, 1)", (number,))
        db.execute("INSERT INTO partial_chains VALUES (?, 0, 0)", (number,))
        db.execute("INSERT INTO prunings SELECT * FROM checkpoints")
        db.execute(
            "INSERT INTO quarantine SELECT 1, place, raw, carried, 'old' FROM entries LIMIT 1"
        )
