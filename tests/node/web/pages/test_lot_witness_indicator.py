"""The witness indicator shows which real peers have seen the same chain as this node."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL, Browser, publish_listing, wait_for_listing

from passby.geo.cells import cell_at, topic_cell
from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.entry_types import EntryType
from passby.protocol.limits import AT_MS_MAX

pytestmark = pytest.mark.e2e


def _fork(holder: LocalNode, of: LocalNode) -> None:
    """Fork the chain of `of` by signing an entry with its key in the stopped `holder`'s ledger."""
    wish = Draft(EntryType.REQUEST, facts=(topic_cell(cell_at(52.375, 4.884)), AT_MS_MAX))
    store = SqliteStore(holder.home.database_path)
    key = of.home.ledger_key()
    records = compose(key, store.view(()), [wish], machine_clock(), os.urandom)
    store.commit([admit(store.view(records), records, SignatureCheck.OWN)], durable=True)
    store.close()


def test_the_indicator_shows_a_peers_confirmation_and_warns_of_a_fork(
    browser_pair: tuple[Browser, Browser], tmp_path: Path
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Kettle"))
    wait_for("nobody", lambda: 'hx-trigger="load' not in bo.get(path).page)
    assert "Records verified" not in bo.read(path)
    assert "Records verified" not in anna.read(path, **{"as": "stranger"})
    cleo = LocalNode(tmp_path / "c", "Cleo", CELL, *free_ports(1), time.time_ns() // 1_000_000)
    try:
        cleo.start()
        cleo.wait_until_up()
        cleo.post("/v1/join", {"address": bo.home.get("/v1/invite")["link"]})
        said = "Records verified Details Every listing"
        wait_for("the lamp", lambda: said in bo.read(path))
        assert f'href="/person/{cleo.get("/v1/id")["author"]}"' in bo.get(path).page
    finally:
        cleo.stop()
    bo.home.stop()
    _fork(bo.home, anna.home)
    publish_listing(anna, name="Teapot")
    bo.home.start()
    bo.home.wait_until_up()
    again = Browser(bo.home)
    wait_for("the proof", lambda: "Warning: Anna has falsified records" in again.read(path))
