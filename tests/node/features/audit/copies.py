"""A ledger with one trade, and helpers to copy, alter and inspect it through the CLI."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.ledger.authors import Author
from tests.protocol.chains import Deal, Party

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.cli import run
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Named, encode_payload

Capture = pytest.CaptureFixture[str]


class Market:
    """Sample chains: a buyer and a seller with one trade, and Zoë, a bystander with six entries."""

    def __init__(self) -> None:
        self.deal = Deal.between(Party("ben"), [Party("anna")]).agree()
        self.zoe = Author("zoe")
        genesis = self.zoe.genesis()
        self.zoe.append_entry(
            EntryType.NAME, encode_payload(Named("Zoë")), refs=(genesis.entry.id,)
        )
        self.zoe.note(b"\x81\xa1a\xa5honey")
        self.zoe.offer(5)
        self.zoe.note()
        self.zoe.note()

    def write(self, path: Path, zoe: Sequence[Record] | None = None) -> Path:
        """Create a ledger at `path`, optionally with another version of Zoë's chain."""
        path.parent.mkdir(parents=True, exist_ok=True)
        with closing(SqliteStore(path)) as store:
            for party in (self.deal.taker, self.deal.listers[0]):
                append(store, [Record(entry) for entry in party.chain])
            append(store, self.zoe.records if zoe is None else zoe)
        return path


def append(store: SqliteStore, records: Sequence[Record]) -> None:
    store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)


def alter_zoe(path: Path, seq: int, statement: str) -> None:
    """Apply an UPDATE or DELETE to one of Zoë's rows. Her chain is the third one stored."""
    alter(path, f"{statement} WHERE place = {3 << 32 | seq}")


def alter(path: Path, script: str) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(script)


def snapshot(directory: Path) -> tuple[int, dict[str, bytes]]:
    """Return a directory's files and its modification time, which a temporary file would change."""
    files = {path.name: path.read_bytes() for path in directory.iterdir() if path.is_file()}
    return directory.stat().st_mtime_ns, files


def passby(capsys: Capture, *words: object) -> tuple[int, str]:
    """Run a command without a data directory, and return its exit code and all its output."""
    code = run(["--home", "/nonexistent", *map(str, words)])
    captured = capsys.readouterr()
    return code, captured.out + captured.err


def passby_json(capsys: Capture, *words: object) -> Any:
    run(["--home", "/nonexistent", *map(str, words), "--json"])
    return json.loads(capsys.readouterr().out)
