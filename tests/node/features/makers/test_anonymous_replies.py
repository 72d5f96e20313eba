"""Owner counts are noised to hide each household while keeping the total useful."""

from __future__ import annotations

import math
import random
from collections import Counter
from types import SimpleNamespace
from typing import TYPE_CHECKING, cast

import trio
from trio.testing import MockClock

from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.features.makers.owner_counts import (
    COUNT_EPSILON,
    COUNT_GATHER_S,
    HomesCounted,
    OwnerCounter,
    noise,
    noise_variance,
)
from passby.protocol.maker_notice import CountReport, NoticeStatus

if TYPE_CHECKING:
    from passby.node.features.makers.notice_replication import NoticeReplicator, NoticeSet

HOMES = 40_000


def test_the_noise_in_an_ownership_report_meets_the_differential_privacy_bound() -> None:
    draw = random.Random(1).randbytes
    drawn = Counter(noise(draw) for _ in range(HOMES))
    # An owner's report is the noise plus one.
    for heard in range(-2, 4):
        likelier = drawn[heard - 1] / drawn[heard]
        assert math.exp(-COUNT_EPSILON) * 0.85 < likelier < math.exp(COUNT_EPSILON) * 1.15


def test_the_total_noise_in_an_owner_count_is_within_the_reported_margin_of_error() -> None:
    draw = random.Random(2).randbytes
    drawn = [noise(draw) for _ in range(HOMES)]
    assert abs(sum(drawn)) <= HomesCounted(0, HOMES).off_by
    variance = sum(one * one for one in drawn) / HOMES
    assert abs(variance / noise_variance() - 1) < 0.1


class _Busy:
    """A peer that accepts no reports at the moment."""

    def neighbours(self) -> dict[str, float]:
        return {"ann": 0}

    async def send(self, _peer: str, _report: CountReport) -> NoticeStatus:
        return NoticeStatus.NOT_NOW


async def test_only_one_owner_count_report_at_a_time_is_queued_for_a_busy_peer(
    autojump_clock: MockClock,
) -> None:
    notices = cast("NoticeSet", SimpleNamespace(brought_by=lambda _notice: "ann"))
    counting = OwnerCounter(notices, PersistentMaps(None), random.Random(3).randbytes)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(counting.run, cast("NoticeReplicator", _Busy()))
        for _ in range(9):
            counting.add_own(bytes(32), has_one=True)
            await trio.sleep(1.1 * COUNT_GATHER_S)
        nursery.cancel_scope.cancel()
    (waiting,) = counting._sent.values()
    assert waiting.homes + counting._gathered[bytes(32)].homes == 9
