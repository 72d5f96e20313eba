"""The sync benchmark's measurement of the traffic that a returning peer needs to catch up."""

from __future__ import annotations

import pytest

from passby.node.lab.bench.sync import CHANGED
from passby.node.lab.bench.sync import reconciliation_figures as run

pytestmark = pytest.mark.slow


def test_a_returning_peer_learns_of_100_changes_in_one_round_trip_and_8_kib() -> None:
    found = run()
    assert found["round_trips"] == 1
    assert CHANGED * 44 < found["bytes"] < 8192
    assert found["first_contact_bytes"] > 10_000 * 44
