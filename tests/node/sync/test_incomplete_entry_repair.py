"""Background verification of signatures gives way to arriving entries."""

from __future__ import annotations

import trio
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.ledger.corruption_recovery import Rechecked
from passby.node.sync import incomplete_entry_repair as repair


async def test_signature_checks_stay_slow_in_the_pause_between_two_bursts(
    monkeypatch, autojump_clock
):
    limits = []

    def recheck_without_end(_store, limit):
        limits.append(limit)
        return Rechecked(done=False, garbled=0)

    monkeypatch.setattr(repair, "recheck", recheck_without_end)
    async with street(MemoryNetworkFactory()) as here:
        ann = await here.open("ann")
        for _ in range(2 * repair._BUSY_CHANGES):
            await ann.list()
        await trio.sleep(repair._BUSY_HOLD_S / 2)
        assert limits[-3:] == [repair._SIGNATURES_PER_BUSY_ROUND] * 3
        await trio.sleep(repair._BUSY_HOLD_S)
        assert limits[-1] == repair.SIGNATURES_CHECKED_PER_S
