"""Stripping markup from text without losing characters."""

from __future__ import annotations

import pytest

from passby.node.features.imports.readers.lot_draft import category_of
from passby.node.parsing.html_text import clean


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("Salt &amp; pepper mill", "Salt & pepper mill"),
        ("Child&#39;s rain cape", "Child's rain cape"),
        ("&lt;p&gt;Warm &amp;amp; dry&lt;/p&gt;", "Warm & dry"),
        ("<p>One</p><p>H<sub>2</sub>O</p><!-- no --><script>if (a<b) c</script>", "One H2O"),
        ("Size <M>, 5 < 6 & 7 > 3, R&D ?a=1&copy=2", "Size <M>, 5 < 6 & 7 > 3, R&D ?a=1&copy=2"),
        ("<!-- without end <script>", "<!-- without end <script>"),
        ("Apfel&shy;kuchen", "Apfelkuchen"),
        ("می\u200cروم", "می\u200cروم"),
        ("हिन्दी", "हिन्दी"),
    ],
)
def test_markup_is_reduced_to_its_visible_text(written: str, read: str) -> None:
    assert clean(written, 120) == read


def test_truncation_never_separates_a_letter_from_its_combining_marks() -> None:
    assert clean("ผลไม้", 4) == "ผลไ"
    assert clean("ผลไม้", 5) == "ผลไม้"


@pytest.mark.parametrize(
    ("written", "category"),
    [
        ("ต้นไม้ > ผลไม้", "ต้นไม้/ผลไม้"),
        ("می\u200cروم", "می\u200cروم"),
        ("हिन्दी फल", "हिन्दी-फल"),
        ("Home &amp; Garden > Tools", "home-garden/tools"),
    ],
)
def test_a_category_keeps_combining_vowel_marks_and_zero_width_non_joiners(
    written: str, category: str
) -> None:
    assert category_of(written) == category
