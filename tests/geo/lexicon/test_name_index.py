"""Parsing lexicon lines, and the user's own additions to the lexicon."""

from __future__ import annotations

import pytest

from passby.geo.lexicon.classify import SAME, shipped_names
from passby.geo.lexicon.name_index import read_lines
from passby.protocol.errors import UsageError


def test_a_lexicon_line_is_parsed_into_a_product_and_its_names_per_language() -> None:
    [line] = read_lines("# mine\n\ntools: ladder, step ladder | Leiter | | échelle\n")
    assert line.thing == "tools/ladder"
    assert line.ways == (("ladder", "step ladder"), ("Leiter",), (), ("échelle",))


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("ladder | Leiter", "Line 1: The line must start with a category"),
        ("\ntools: | ,", "Line 2: The line contains no name"),
        ("tools: a | b | c | d | e | f", "6 parts"),
        (f"tools: {'a' * 61}", "longer than"),
        (f"tools: {', '.join(map(str, range(61)))}", "more than"),
        ("a/b/c/d/e/f/g/h/i/j: ladder", "not a valid category"),
    ],
)
def test_an_invalid_line_reports_its_location_and_cause(text: str, says: str) -> None:
    with pytest.raises(UsageError, match=says):
        read_lines(text)


def test_a_user_defined_lexicon_line_adds_a_synonym_to_a_product() -> None:
    names = shipped_names().with_lines(read_lines("tools: ladder, klimdings"))
    assert names.meaning("Klimdings").thing == "tools/ladder"
    assert names.same("klimdings, hardly used", "Leiter") >= SAME
    assert shipped_names().meaning("Klimdings").thing is None


def test_a_user_line_overrides_the_built_in_lexicon() -> None:
    names = shipped_names().with_lines(read_lines("pets: our dog Hammer, hammer"))
    assert names.meaning("hammer").thing == "pets/our-dog-hammer"
    assert names.same("hammer", "Vorschlaghammer") < SAME
