"""Release c55145d3 stores a retraction without applying it, and applies it after an upgrade."""

from __future__ import annotations

from contextlib import closing
from copy import copy

import pytest
from tests.ledger.test_retractions import vectors
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.node.api.test_retraction import payload_state, post, publish
from tests.node.cli.neighbours import Neighbour
from tests.node.market.test_retractions import SECRET, files_with
from tests.polling import until

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.clock import machine_clock

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_node_keeps_the_text_of_a_retracted_listing_until_it_is_upgraded(
    release_c55145d3, tmp_path
):
    ann, cleo = (Neighbour(tmp_path / name, name, "52.375,4.884") for name in ("Ann", "Cleo"))
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")

    def old(path):
        return bo.client.call("GET", path)

    async with bo.running():
        try:
            assert ann.up()[0] == 0
            post(ann, "/v1/join", address=old("/v1/invite")["link"])
            lot = publish(ann, text=SECRET)
            until(lambda: old(f"/v1/lots/{lot}"))
            post(ann, f"/v1/ledger/entries/{lot}/erase")
            entries = ann.get("/v1/ledger/log")["entries"]
            (retraction,) = (entry["id"] for entry in entries if entry["type_name"] == "retract")
            until(lambda: old(f"/v1/ledger/entries/{retraction}"))
            for get in (ann.get, old):
                assert [peer["score"] for peer in get("/v1/peers")["peers"]] == [0]
            ann.down()

            assert cleo.up()[0] == 0
            post(cleo, "/v1/join", address=old("/v1/invite")["link"])
            until(lambda: payload_state(cleo, lot) == "erased")
            until(lambda: not files_with(cleo.path, SECRET))
            assert old(f"/v1/ledger/entries/{lot}")["payload"]["text"] == SECRET
        finally:
            ann.code("down")
            cleo.code("down")
    assert not bo.logged_problems()
    assert release_c55145d3.audit(bo.ledger, machine_clock())[2:] == (0, [])

    upgraded = copy(ann)
    upgraded.path = bo.home.path
    try:
        assert upgraded.up()[0] == 0
        until(lambda: payload_state(upgraded, lot) == "erased")
        rollback = upgraded.path / "before"
        until(lambda: len(files_with(upgraded.path, SECRET)) == len(files_with(rollback, SECRET)))
        assert rollback.is_dir()
    finally:
        upgraded.code("down")
    assert audit_ledger(bo.ledger, machine_clock())[2:] == (0, [])


def test_both_versions_audit_malformed_retractions_alike(release_c55145d3, tmp_path):
    path, records = tmp_path / "passby.db", [record for record, _ in vectors()]
    with closing(SqliteStore(path)) as store:
        store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=True)
    result = audit_ledger(path, machine_clock())
    assert result.exit_code == 0
    assert release_c55145d3.audit(path, machine_clock()) == result
