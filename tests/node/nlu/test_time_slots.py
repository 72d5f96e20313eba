"""Parsing the time slot of a sentence from colloquial phrases."""

from __future__ import annotations

import pytest
from tests.node.nlu.test_parser import NOW

from passby.node.nlu.time_slots import when


@pytest.mark.parametrize(
    ("said", "fields"),
    [
        ("to 10 january", {"until": "2027-01-10"}),
        ("before new year", {"until": "2026-12-31"}),
        ("until the end of the month", {"until": "2026-12-31"}),
        ("heute vor 16 Uhr", {"until": "2026-12-22T16:00"}),
        ("vandaag voor 16 uur", {"until": "2026-12-22T16:00"}),
        ("voor 2 uur", {"lasts": 2}),
        ("an hour later, at 7 pm", {"at": "2026-12-22T19:00"}),
        ("quarter to four pm", {"at": "2026-12-22T15:45"}),
        ("five thirty pm", {"at": "2026-12-22T17:30"}),
        ("any time tomorrow", {"at": "2026-12-23"}),
        ("half past 5 pm", {"at": "2026-12-22T17:30"}),
        ("morgen half 5", {"at": "2026-12-23T16:30"}),
        ("between 24 december and 2 january", {"from": "2026-12-24", "until": "2027-01-02"}),
        ("for a birthday on saturday", {"at": "2026-12-26"}),
        ("from 6 pm to midnight", {"from": "2026-12-22T18:00", "until": "2026-12-23T00:00"}),
        ("on saturday for half a day", {"at": "2026-12-26", "lasts": 12}),
        ("another week", {"lasts": 168}),
        ("by two weeks", {"lasts": 336}),
        ("a week longer", {"lasts": 168}),
        ("right now", {}),
    ],
)
def test_time_phrases_are_parsed_into_fields(said: str, fields: dict[str, object]) -> None:
    found = when(said, NOW)
    assert found is not None
    assert not found.doubt
    assert {key: value for key, value in found.fields.items() if key != "day"} == fields


def test_the_time_half_5_is_ambiguous_between_4_30_and_5_30() -> None:
    found = when("tomorrow at half 5", NOW)
    assert found is not None
    assert "4:30" in found.doubt
    assert "5:30" in found.doubt


@pytest.mark.parametrize("said", ["half an hour later", "a day earlier", "zorgled"])
def test_a_time_relative_to_another_event_is_not_parsed(said: str) -> None:
    assert when(said, NOW) is None
