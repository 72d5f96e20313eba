"""Correction of typos against the built-in lexicon."""

from __future__ import annotations

import pytest

from passby.geo.lexicon.classify import shipped_names


@pytest.mark.parametrize(
    ("typed", "meant"), [("bkie", "bike"), ("Egss", "eggs"), ("blue tnet", "blue tent")]
)
def test_a_single_typo_is_corrected(typed: str, meant: str) -> None:
    assert shipped_names().corrections(typed)[0] == meant


@pytest.mark.parametrize(
    "typed", ["", "rake", "cable", "Fahrrad", "bke", "v70x", "自転車", "x" * 500]
)
def test_no_correction_is_suggested_for_known_words_very_short_words_or_other_scripts(
    typed: str,
) -> None:
    assert shipped_names().corrections(typed) == []
