"""The number of guests that a machine accepts."""

import pytest

from passby.node.features.guest_hosting._capacity import guests_for


@pytest.mark.parametrize(
    ("gib", "cores", "guests"),
    [(0.25, 1, 5), (1, 4, 31), (2, 4, 88), (4, 2, 200), (4, 0.5, 50), (256, 64, 500)],
)
def test_the_guest_limit_follows_the_scarcer_of_memory_and_cores(gib, cores, guests):
    assert guests_for(int(gib * 2**30), cores) == guests
