"""A listing that was taken down is hidden only on that node and its guests' nodes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.features.community_node.offer_moderation import (
    TakenDown,
    TakenDownOffer,
    flag,
    flags_of,
)
from passby.node.features.community_node.reported_offers import ReportedOfferIds
from passby.node.trust.limits import WITNESS_CHAINS_MAX
from passby.protocol.entry_types import FlagReason
from passby.protocol.errors import RefusedError


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_a_takedown_hides_the_listing_from_the_host_and_its_guests_only(
    lane: Street, tmp_path: Path
) -> None:
    host, guest, ben = await lane.start_connected("host", "guest", "ben")
    lot = await ben.list()
    await eventually(lambda: host.has_lot(lot) and guest.has_lot(lot))
    (tmp_path / "guests" / "guest").mkdir(parents=True)
    by_host = TakenDown(tmp_path, host.participant)
    by_guest = TakenDown(tmp_path / "guests" / "guest", guest.participant)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(by_guest.follow_host)
        offer = TakenDownOffer(lot.hex(), lot.hex(), "Brake fluid", "It leaks", 1)
        by_host.add(offer)
        assert not host.has_lot(lot)
        await eventually(lambda: not guest.has_lot(lot))
        assert ben.has_lot(lot)
        # The takedown survives a restart.
        await host.restart(guest, ben)
        assert host.has_lot(lot), "the market is rebuilt from the ledger, which has the listing"
        by_host = TakenDown(tmp_path, host.participant)
        assert by_host.get(lot) == offer
        assert not host.has_lot(lot)
        by_host.put_back(offer)
        assert host.has_lot(lot)
        await eventually(lambda: guest.has_lot(lot))
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_each_reporters_latest_report_counts_and_trusted_reporters_come_first(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    record = cem.participant.chains.reader.record(lot)
    assert record is not None
    await flag(cem.participant, record, FlagReason.FRAUD, "")
    await flag(ben.participant, record, FlagReason.UNSAFE, "It leaks")
    await ann.vouch(ben)
    await eventually(lambda: len(flags_of(ann.participant, lot)) == 2)
    await eventually(lambda: flags_of(ann.participant, lot)[0].is_known)
    first, second = flags_of(ann.participant, lot)
    assert (first.author, first.text, second.is_known) == (ben.author, "It leaks", False)
    # Sybil identities fill the limit on reports that are read.
    with monkeypatch.context() as flooded:
        for module in ("ledger.reader_sqlite", "node.features.community_node.offer_moderation"):
            flooded.setattr(f"passby.{module}.FLAGS_READ_MAX", 0)
        assert flags_of(ann.participant, lot) == [first]
    await flag(ben.participant, record, FlagReason.TAKEN_BACK, "")
    await eventually(lambda: [one.author for one in flags_of(ann.participant, lot)] == [cem.author])
    with pytest.raises(RefusedError, match="your own"):
        await flag(ann.participant, record, FlagReason.UNSAFE, "")


async def test_a_witness_that_serves_its_maximum_number_of_chains_evicts_one_for_a_trusted_author(
    lane: Street,
) -> None:
    (hal,) = await lane.start_connected("hal")
    witness = hal.participant.own_witness
    for number in range(WITNESS_CHAINS_MAX):
        assert witness._has_place(number.to_bytes(32))
        witness._record_served(number.to_bytes(32))
    friend = b"f" * 32
    assert not witness._has_place(friend)
    witness.is_known = lambda author: author == friend
    assert witness._has_place(friend)
    assert witness._has_place(bytes([*bytes(31), 5]))
    assert len(witness.served()) == WITNESS_CHAINS_MAX - 1


async def test_reported_offers_are_scanned_for_again_only_after_a_new_report(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    reported, other = await ann.list(), await ann.list()
    await eventually(lambda: ben.has_lot(reported) and ben.has_lot(other))
    scans, scan = [], SqliteReader.flagged
    monkeypatch.setattr(SqliteReader, "flagged", lambda reader: scans.append(1) or scan(reader))
    index = ReportedOfferIds(ann.participant.chains)
    assert (await index.ids(), await index.ids(), len(scans)) == ([], [], 1)
    await flag(
        ben.participant, ben.participant.chains.reader.record(reported), FlagReason.FRAUD, ""
    )
    await eventually(lambda: flags_of(ann.participant, reported))
    await eventually(lambda: ann.participant.chains.has_told_all)
    assert await index.ids() == [reported]
    assert ann.participant.market.offers.has_version_of(reported)
    assert not ann.participant.market.offers.has_version_of(bytes(32))
