"""An older and a current node agree on trades through a community node while online in turns."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest
from tests.mixed_versions.audit_ledger import AuditResult, audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import post, wait_until_listed
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.test_node_strangers import online

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_and_a_current_node_agree_on_trades_without_being_online_together(
    release_c55145d3, tmp_path
):
    cell, ports = cell_text(cell_at(52.375, 4.884)), free_ports(2)
    hub, ann = (
        LocalNode(tmp_path / name, name, cell, port, machine_clock())
        for name, port in zip(("Hub", "Ann"), ports, strict=True)
    )
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")
    new, old = ann.client, bo.client

    def wait_until_stored(node):
        author = node.call("GET", "/v1/id")["author"]

        def head(at):
            heads = at.call("GET", "/v1/ledger/heads")["heads"]
            return [head["seq"] for head in heads if head["author"] == author]

        wait_for("the hub's copy", lambda: head(hub.client) == head(node))
        wait_for("the mail", lambda: "'waiting'" not in str(node.call("GET", "/v1/threads")))

    @asynccontextmanager
    async def turn(node):
        if node is new:
            with online(ann):
                yield
                wait_until_stored(new)
        else:
            async with bo.running():
                yield
                wait_until_stored(old)

    def request(buyer, lot):
        wait_until_listed(buyer, "/v1/book", lot)
        trade = post(buyer, "/v1/trades", lot=lot, amount=6)["id"]
        post(buyer, f"/v1/trades/{trade}/say", text="Are they fresh?")
        return f"/v1/trades/{trade}"

    def accept(seller, path):
        wait_until_listed(seller, "/v1/trades", path.rpartition("/")[2])
        wait_until_listed(seller, path, "Are they fresh?")
        post(seller, f"{path}/accept")

    with online(hub):
        link = hub.post("/v1/street/link", {"addresses": [f"127.0.0.1:{ports[0]}"]})["link"]
        async with turn(new):
            post(new, "/v1/join", address=link)
            anns_lot = post(new, "/v1/lots", lots=[EGGS])["results"][0]["id"]
        async with turn(old):
            post(old, "/v1/join", address=link)
            bos_lot = post(old, "/v1/lots", lots=[EGGS])["results"][0]["id"]
            to_bo = request(old, anns_lot)
        async with turn(new):
            accept(new, to_bo)
            to_ann = request(new, bos_lot)
        async with turn(old):
            accept(old, to_ann)
            wait_until_listed(old, to_bo, "'type': 'confirm'")
            assert old.call("GET", "/v1/quotes")["bids"] == []
        async with turn(new):
            wait_until_listed(new, to_bo, "CONFIRMED")
            wait_until_listed(new, to_ann, "'type': 'confirm'")
            # The buyer gets no pickup code yet, because an older seller may miss its commit
            # deadline.
            assert new.call("GET", to_ann)["code"] is None
        async with turn(old), turn(new):  # both are online for the handover
            for seller, buyer, path in ((new, old, to_bo), (old, new, to_ann)):
                wait_until_listed(buyer, path, "CONFIRMED")
                post(seller, f"{path}/handover", code=buyer.call("GET", path)["code"])
                wait_until_listed(buyer, path, "IN_CUSTODY")
                post(buyer, f"{path}/receive")
                post(seller, f"{path}/paid")
                for node in (seller, buyer):
                    wait_until_listed(node, path, "SETTLED")
    assert not bo.logged_problems()
    clean = AuditResult(chains=3, trades=2, exit_code=0, findings=[])
    assert release_c55145d3.audit(bo.ledger, machine_clock()) == clean
    assert audit_ledger(ann.home.database_path, machine_clock()) == clean
