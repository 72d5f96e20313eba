"""Dividing guests among worker processes."""

from collections import Counter

import pytest

from passby.node.features.guest_hosting._workers.placement import (
    GUESTS_PER_WORKER,
    SPARE_WORKERS,
    Placement,
)

NAMES = [f"Flat {number}" for number in range(GUESTS_PER_WORKER)]


def group_sizes(placement, names):
    return sorted(Counter(map(placement.group_of, names)).values())


def test_guests_share_a_worker_only_once_all_workers_are_in_use():
    placement = Placement(3)
    assert group_sizes(placement, NAMES[:3]) == [1, 1, 1]
    assert group_sizes(placement, NAMES[:8]) == [2, 3, 3]


@pytest.mark.parametrize("culprit", NAMES)
def test_a_guest_that_keeps_crashing_a_full_worker_ends_up_alone(culprit):
    placement = Placement(1)
    group_sizes(placement, NAMES)
    for _ in range(SPARE_WORKERS):
        placement.split(placement.group_of(culprit))
    assert placement.members(placement.group_of(culprit)) == [culprit]


def test_the_worker_count_grows_by_at_most_the_spare_workers_if_every_guest_crashes():
    placement = Placement(2)
    group_sizes(placement, NAMES)
    for name in NAMES:
        placement.split(placement.group_of(name))
    assert len(group_sizes(placement, NAMES)) == 2 + SPARE_WORKERS


def test_a_new_guest_does_not_join_a_guest_that_was_separated_for_hanging():
    placement = Placement(1)
    group_sizes(placement, NAMES)
    shared = placement.group_of("Flat 3")
    placement.split(shared, {"Flat 3"})
    assert group_sizes(placement, NAMES) == [1, len(NAMES) - 1]
    assert placement.group_of("Newcomer") == shared
