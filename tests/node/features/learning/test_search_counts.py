"""Pooled search counts are clipped, noised and robust against false reports."""

from __future__ import annotations

import numpy as np

from passby.node.features.learning.search_counts import COUNT_CAP, noised, pooled

HOMES, CATEGORIES = 40, 20


def noised_reports(lying: int = 0) -> np.ndarray:  # type: ignore[type-arg]
    dice = np.random.default_rng(5)
    reports = noised(dice.poisson(np.linspace(0.2, 6, CATEGORIES), (HOMES, CATEGORIES)), dice)
    reports[:lying] = COUNT_CAP
    return reports


def test_pooled_counts_barely_change_if_a_tenth_of_the_reports_are_extreme_and_false() -> None:
    honest, lied_to = pooled(noised_reports()), pooled(noised_reports(HOMES // 10))
    assert np.abs(honest - np.linspace(0.2, 6, CATEGORIES)).mean() < 0.5
    assert np.abs(lied_to - honest).mean() < 0.2


def test_extreme_integers_from_a_peer_do_not_distort_the_result() -> None:
    wild = noised_reports()
    wild[0], wild[1] = np.iinfo(np.int64).max, np.iinfo(np.int64).min
    assert np.abs(pooled(wild) - pooled(noised_reports())).mean() < 0.3
    assert not pooled(np.full((3, CATEGORIES), COUNT_CAP)).any()


def test_differential_privacy_noise_hides_a_single_search_in_the_counts() -> None:
    dice = np.random.default_rng(6)
    none, one = (
        np.bincount(noised(np.full(200_000, count), dice) + 40, minlength=100) for count in (0, 1)
    )
    often = (none > 500) & (one > 500)
    assert (np.abs(np.log(none[often] / one[often])) < 1.15).all()
    assert noised(np.array([10**9]), dice)[0] < COUNT_CAP + 60
