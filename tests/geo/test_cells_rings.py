"""Rings, topics and covers, including at pentagons, the poles and the antimeridian."""

from __future__ import annotations

import h3.api.basic_int as h3
import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.geo.cells import (
    WIDE_RESOLUTION,
    cell_at,
    cover,
    disk,
    distance_m,
    reach_of_cell_m,
    resolution_of,
    revealed_topic,
    ring,
    topics_around,
)

PENTAGONS = {resolution: h3.get_pentagons(resolution) for resolution in (5, 7, 8)}
odd_places = st.sampled_from([(90.0, 0.0), (-90.0, 0.0), (0.0, 180.0), (66.0, -180.0)])


def cells(resolution: int) -> st.SearchStrategy[int]:
    """Draw a cell of `resolution`, with a bias towards pentagons and their neighbours."""
    anywhere = st.builds(
        lambda latitude, longitude: cell_at(latitude, longitude, resolution),
        st.floats(-90, 90),
        st.floats(-180, 180),
    )
    odd = odd_places.map(lambda at: cell_at(*at, resolution))
    by_pentagon = st.sampled_from(PENTAGONS[resolution]).flatmap(
        lambda pentagon: st.sampled_from(sorted(h3.grid_disk(pentagon, 3)))
    )
    return anywhere | by_pentagon | odd


def test_a_node_listens_to_its_own_topic_and_the_six_around_it() -> None:
    home = cell_at(52.375, 4.884, 11)
    topics = topics_around(home)
    assert len(topics) == 7
    assert cell_at(52.375, 4.884, 5) in topics
    assert {resolution_of(topic) for topic in topics} == {5}


def test_a_pentagon_cell_has_five_neighbouring_gossip_topics() -> None:
    for pentagon in PENTAGONS[5]:
        assert len(topics_around(pentagon)) == 6


@given(st.sampled_from([5, 8]).flatmap(cells))
def test_homes_in_the_same_coarse_cell_subscribe_to_the_same_gossip_topics_in_wide_mode(
    home: int,
) -> None:
    wide = topics_around(home, wide=True)
    assert set(topics_around(home)) <= set(wide)
    assert len(wide) == 19 or any(
        map(h3.is_pentagon, h3.grid_disk(revealed_topic(home, wide=True), 2))
    )
    for topic in h3.cell_to_children(h3.cell_to_parent(home, WIDE_RESOLUTION), 5):
        assert topics_around(topic, wide=True) == wide
        assert set(topics_around(topic)) <= set(wide)


@given(cells(8), st.integers(0, 5))
def test_h3_rings_around_a_cell_are_disjoint_and_together_form_its_disk(
    cell: int, ring_k: int
) -> None:
    rings = [ring(cell, at) for at in range(ring_k + 1)]
    together = [at for one in rings for at in one]
    assert len(together) == len(set(together))
    assert tuple(sorted(together)) == disk(cell, ring_k)


@pytest.mark.slow
@pytest.mark.parametrize("resolution", [5, 7, 8])
@given(data=st.data())
def test_the_cells_covering_a_circle_include_every_cell_that_overlaps_it(
    resolution: int, data: st.DataObject
) -> None:
    cell = data.draw(cells(resolution))
    edge_m = h3.average_hexagon_edge_length(resolution, "m")
    radius_m = int(edge_m * data.draw(st.floats(0, 6)))
    found = cover(cell, radius_m)
    assert found is not None
    assert len(found) == len(set(found))
    for at in set(h3.grid_disk(cell, 10)) - set(found):
        corners = [*h3.cell_to_boundary(at), h3.cell_to_latlng(at)]
        nearest_m = min(
            h3.great_circle_distance(h3.cell_to_latlng(cell), corner, "m") for corner in corners
        )
        assert nearest_m > radius_m
    farthest_m = radius_m + reach_of_cell_m(resolution)
    assert all(distance_m(cell, at) <= farthest_m + 1 for at in found)


def test_no_covering_cells_are_computed_for_an_excessive_radius() -> None:
    assert cover(cell_at(52.375, 4.884, 8), 10_000_000) is None
    assert cover(cell_at(52.375, 4.884, 8), 39_000) is None
