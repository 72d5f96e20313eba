"""Exponential backoff."""

from __future__ import annotations

from passby.node.network.backoff import Backoff, Backoffs


def test_backoff_delays_grow_to_the_maximum_and_start_over_after_a_reset() -> None:
    backoff = Backoff(first_s=1, max_s=10, factor=4)
    for pause_s in (1, 4, 10, 10):
        backoff.extend(100)
        assert not backoff.is_over(100 + pause_s - 0.5)
        assert backoff.is_over(100 + pause_s)
    backoff.reset()
    assert backoff.is_over(100)
    backoff.extend(100)
    assert backoff.is_over(101)


def test_a_full_backoff_table_evicts_the_least_recently_extended_key() -> None:
    backoffs = Backoffs[str](first_s=1, max_s=10, keys_max=2)
    for key in "abac":
        backoffs.extend(key, 0)
    assert [backoffs.is_over(key, 0) for key in "abc"] == [False, True, False]
