"""A node refuses to sign ledger entries while its clock appears to be wrong."""

from __future__ import annotations

import pytest
import trio
from trio.testing import MockClock

from passby.node.storage.signing_clock_check import ClockGuard
from passby.protocol.errors import RefusedError

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
EPOCH_MS = 1_800_000_000_000


class AdjustableClock:
    """A clock with an adjustable offset."""

    def __init__(self) -> None:
        self.off_ms = 0

    def __call__(self) -> int:
        return EPOCH_MS + self.off_ms + round(trio.current_time() * 1000)


async def test_signing_is_allowed_if_the_clock_agrees_with_peers(mock_clock: MockClock) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    for number in range(3):
        guard.heard(f"peer {number}", hands() + 20_000 * (number - 1))
    guard.check(hands() - DAY_MS)


@pytest.mark.parametrize(("off_ms", "way"), [(3 * HOUR_MS, "ahead of"), (-3 * HOUR_MS, "behind")])
async def test_a_clock_that_is_hours_off_blocks_signing_and_says_why(
    mock_clock: MockClock, off_ms: int, way: str
) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    true_ms = hands()
    hands.off_ms = off_ms
    for number in range(3):
        guard.heard(f"peer {number}", true_ms)
    with pytest.raises(RefusedError, match=f"3 h {way} the neighbours'") as refused:
        guard.check(None)
    assert "accept-clock" in refused.value.hint


async def test_one_lying_peer_out_of_three_has_no_effect(mock_clock: MockClock) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    guard.heard("honest", hands())
    guard.heard("honest too", hands())
    guard.heard("liar", hands() + 365 * DAY_MS)
    guard.check(None)


async def test_a_clock_behind_the_newest_own_entry_blocks_signing(mock_clock: MockClock) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    with pytest.raises(RefusedError, match="2 h behind this device's newest entry"):
        guard.check(hands() + 2 * HOUR_MS)


async def test_a_clock_jump_of_days_blocks_signing_until_a_peer_agrees(
    mock_clock: MockClock,
) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    guard.heard("peer", hands())
    guard.check(None)
    hands.off_ms = 3 * DAY_MS
    with pytest.raises(RefusedError, match="jumped by 3 days"):
        guard.check(None)
    guard.heard("peer", hands())
    guard.check(None)


async def test_a_week_of_elapsed_time_is_not_a_jump(mock_clock: MockClock) -> None:
    guard = ClockGuard(AdjustableClock())
    guard.check(None)
    mock_clock.jump(7 * 24 * 3600)
    guard.check(None)


async def test_signing_resumes_once_the_user_confirms_that_the_clock_is_correct(
    mock_clock: MockClock,
) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    guard.heard("peer", hands() + DAY_MS)
    assert guard.doubt(None) is not None
    guard.accept()
    guard.check(None)


@pytest.mark.parametrize(
    ("offsets_ms", "peers"),
    [([HOUR_MS], "the only peer"), ([HOUR_MS, 0, HOUR_MS], "2 of 3 peers disagree")],
)
async def test_the_clock_error_counts_disagreeing_peers_and_says_either_clock_may_be_wrong(
    mock_clock: MockClock, offsets_ms: list[int], peers: str
) -> None:
    hands = AdjustableClock()
    guard = ClockGuard(hands)
    for number, offset_ms in enumerate(offsets_ms):
        guard.heard(f"peer {number}", hands() + offset_ms)
    with pytest.raises(RefusedError, match=f"{peers}.* either .* may be wrong") as refused:
        guard.check(None)
    assert "--accept-clock" in refused.value.hint
