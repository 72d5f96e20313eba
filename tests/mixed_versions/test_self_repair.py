"""A node repairs its ledger from a peer that runs an earlier release."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.storage.ledger_damage import connect
from tests.node.street import street

from passby.ledger.damage_scan import LedgerState
from passby.ledger.store_types import id8

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def list_eggs(seller: OldReleaseNode) -> bytes:
    (listed,) = (await seller.post("/v1/lots", lots=[EGGS]))["results"]
    return bytes.fromhex(listed["id"])


async def test_lost_entries_and_payloads_are_refetched_from_a_peer_on_an_older_release(
    first_release: Release, tmp_path: Path
) -> None:
    bo = OldReleaseNode(first_release, tmp_path / "bo", "Bo", "52.375,4.884")
    async with street(Libp2pNetworkFactory(), tmp_path) as here, bo.running():
        ann = await here.open("ann")
        lots = [await list_eggs(bo) for _ in range(3)]
        await ann.participant.joining.join((await bo.get("/v1/invite"))["link"])
        await eventually(lambda: all(map(ann.has_lot, lots)))
        lots.append(await list_eggs(bo))
        await eventually(lambda: ann.has_lot(lots[-1]))
        repair = ann.participant.self_repair
        await eventually(lambda: not repair.is_scanning)
        for lot, statement in (
            (lots[0], "DELETE FROM entries"),
            (lots[1], "UPDATE entries SET carried = zeroblob(length(carried))"),
            (lots[3], "UPDATE entries SET raw = zeroblob(90)"),
        ):
            with connect(tmp_path / "ann.db") as db:
                assert db.execute(f"{statement} WHERE id8 = ?", (id8(lot),)).rowcount == 1
            repairs = repair.repairs
            repair.scan_now()

            def is_repaired(repairs: int = repairs) -> bool:
                records = map(ann.participant.chains.reader.record, lots)
                return (
                    repair.repairs > repairs
                    and repair.state is LedgerState.OK
                    and all(record and record.payload for record in records)
                    and all(map(ann.has_lot, lots))
                )

            await eventually(is_repaired)
        assert all(peer["score"] >= 0 for peer in (await bo.get("/v1/peers"))["peers"])
