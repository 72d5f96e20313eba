"""A busy host slows sign-ups down, but never stops them."""

import pytest

from passby.node.features.guest_hosting._sign_up.admission import BUSY_INTERVAL_S, BusyError, Pace
from passby.node.features.guest_hosting.limits import MachineResources


def test_only_a_busy_host_spaces_out_sign_ups():
    pace, idle, busy = Pace(), MachineResources(0, 0, 0), MachineResources(10_000, 0, 0)
    pace.admit(idle, 0)
    pace.admit(idle, 0)
    for start_s in (0, BUSY_INTERVAL_S):
        with pytest.raises(BusyError):
            pace.admit(busy, start_s + BUSY_INTERVAL_S - 1)
        pace.admit(busy, start_s + BUSY_INTERVAL_S)
