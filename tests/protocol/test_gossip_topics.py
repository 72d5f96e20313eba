"""Gossip topics and bit-level cell validation, checked against the h3 library."""

from __future__ import annotations

import h3.api.basic_int as h3
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from passby.protocol.gossip_topics import (
    TOPIC_RESOLUTION,
    is_cell_at,
    resolution_of,
    topic_cell,
    topic_for,
)

CELL = h3.latlng_to_cell(52.375, 4.884, TOPIC_RESOLUTION)
PENTAGON_BASE_CELLS = {h3.get_base_cell_number(cell) for cell in h3.get_pentagons(0)}
places = st.tuples(st.floats(-89, 89), st.floats(-179, 179))


@given(places, st.integers(0, 15), st.integers(0, 15))
def test_a_cell_is_valid_only_at_its_own_resolution(
    at: tuple[float, float], resolution: int, other: int
) -> None:
    cell = h3.latlng_to_cell(*at, resolution)
    assert is_cell_at(cell, other) == (other == resolution)
    assert resolution_of(cell) == resolution


@given(places)
@example(h3.cell_to_latlng(h3.get_pentagons(TOPIC_RESOLUTION)[0]))
def test_a_cell_with_a_flipped_bit_is_accepted_only_if_it_still_has_a_valid_h3_layout(
    at: tuple[float, float],
) -> None:
    for bit in range(64):
        cell = h3.latlng_to_cell(*at, TOPIC_RESOLUTION) ^ 1 << bit
        # h3 also rejects the children that a pentagon lacks, which is not a matter of bit layout.
        # Ask it about the same digits under base cell 0, a hexagon.
        is_in_pentagon = cell >> 45 & 0x7F in PENTAGON_BASE_CELLS
        probe = cell & ~(0x7F << 45) if is_in_pentagon else cell
        is_valid = h3.is_valid_cell(probe) and h3.get_resolution(probe) == TOPIC_RESOLUTION
        assert is_cell_at(cell, TOPIC_RESOLUTION) == is_valid, f"bit {bit}"


def test_a_cell_converts_to_its_gossip_topic_name_and_back() -> None:
    assert topic_for(CELL) == f"passby/1/{CELL:x}"
    assert topic_cell(topic_for(CELL)) == CELL


@pytest.mark.parametrize(
    "topic",
    [
        "",
        "passby/1/",
        f"passby/2/{CELL:x}",
        f"passby/1/{CELL:X}",
        f"passby/1/0{CELL:x}",
        f"passby/1/{CELL:x} ",
        f"passby/1/{h3.cell_to_parent(CELL, 4):x}",
        f"{CELL:x}",
        "passby/1/" + "1" * 15,
    ],
)
def test_a_malformed_topic_name_does_not_parse_to_a_cell(topic: str) -> None:
    assert topic_cell(topic) is None


def test_oversized_numbers_are_not_cells() -> None:
    assert not is_cell_at(CELL | 1 << 64, TOPIC_RESOLUTION)
    assert not is_cell_at(CELL | 1 << 63, TOPIC_RESOLUTION)
