"""The page that lists the entries of a person's chain."""

from __future__ import annotations

import os
from contextlib import closing
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL, Browser, page_text, publish_listing

from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.protocol.codec import encode

pytestmark = pytest.mark.e2e

_UNKNOWN_TYPE = 200


def test_the_ledger_entries_page_opens_even_if_a_payload_is_not_a_dict(tmp_path: Path) -> None:
    node = LocalNode(tmp_path / "Anna", "Anna", CELL, free_ports(1)[0], machine_clock())
    key = node.home.ledger_key()
    try:
        node.start()
        node.wait_until_up()
        publish_listing(Browser(node), name="Ladder")
        node.stop()
        drafts = [Draft(_UNKNOWN_TYPE, payload=encode(value)) for value in (["a"], "b", 3)]
        with closing(SqliteStore(node.home.database_path)) as store:
            records = compose(key, store.view(()), drafts, machine_clock(), os.urandom)
            store.commit([admit(store.view(records), records, SignatureCheck.OWN)], durable=True)
        node.start()
        node.wait_until_up()

        entries = node.get("/v1/ledger/log")["entries"]
        payloads = [entry["payload"] for entry in entries if entry["type"] == _UNKNOWN_TYPE]
        assert payloads == [3, "b", ["a"]]
        page = Browser(node).get(f"/person/{key.public.hex()}/said")
        assert page.status == 200
        assert "Ladder" in page_text(page)
    finally:
        node.stop()
