"""What a node reveals about its location through listing cells and topic subscriptions."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, HOME, Household, Street, street

from passby.geo.cells import (
    WIDE_RESOLUTION,
    authors_by_cell,
    cell_at,
    cell_text,
    centre_of,
    coarsen,
    parent_at,
    resolution_of,
    topic_cell,
    topics_around,
)
from passby.node.api.people import PeopleApi
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.location_privacy import LocationPrivacy
from passby.node.trust.invite_link import Invite
from passby.protocol.payloads import Offer, decode_payload


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def location_privacy(who: Household, crowd: int) -> LocationPrivacy:
    node = who.participant
    return LocationPrivacy(node.market, node.web_of_trust, who.author, crowd, wide=False)


def published_cell(who: Household, crowd: int, **changes: object) -> int:
    """Return the cell that a new listing by this household would publish."""
    listed = read_listed(BRAKE_FLUID | changes)
    draft = draft_of(listed, who.home, who.clock(), location_privacy(who, crowd).cell)
    assert draft.payload is not None
    cell = decode_payload(draft.payload, Offer).cell
    assert draft.facts[0] == topic_cell(cell)
    return cell


async def test_a_listing_uses_a_coarser_cell_until_enough_neighbours_are_known(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    assert published_cell(ann, 1) == HOME
    assert resolution_of(published_cell(ann, 2)) == 5
    await ann.vouch(ben, cyd)
    lots = [await ben.list(), await cyd.list(cell=cell_text(parent_at(HOME, 7)))]
    await eventually(lambda: all(map(ann.has_lot, lots)))
    await eventually(lambda: ann.participant.web_of_trust.has(cyd.author))
    assert published_cell(ann, 2) == HOME, "ann and ben"
    assert published_cell(ann, 3) == parent_at(HOME, 7), "and cyd, who tells no more than that"
    assert resolution_of(published_cell(ann, 4)) == 5
    found = location_privacy(ann, 3).told(HOME)
    assert found is not None
    assert "one level finer there are 2" in found.reason


async def test_the_user_can_set_the_cell_resolution_per_listing(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    assert published_cell(ann, 9, cell_res=8) == HOME
    assert published_cell(ann, 1, cell_res=6) == parent_at(HOME, 6)
    assert published_cell(ann, 1, cell=cell_text(parent_at(HOME, 6)), cell_res=8) == parent_at(
        HOME, 6
    )


@pytest.mark.slow
async def test_sybil_listings_do_not_trick_a_node_into_publishing_a_more_precise_cell(
    lane: Street,
) -> None:
    """An attacker must not be able to locate a house by listing around it under many keys."""
    ann, *sybils = await lane.start_connected("ann", *(f"sybil-{number}" for number in range(4)))
    lots = [await sybil.list() for sybil in sybils]
    await eventually(lambda: all(map(ann.has_lot, lots)))
    assert len(ann.participant.market.offers.authors_within(HOME)) == 4
    assert resolution_of(published_cell(ann, 2)) == 5


async def test_a_transport_offer_coarsens_its_destination_as_much_as_its_origin(
    lane: Street,
) -> None:
    (ann,) = await lane.start_connected("ann")
    listed = read_listed(
        BRAKE_FLUID | {"category": "carriage", "carry_to": cell_text(cell_at(52.35, 4.95))}
    )
    draft = draft_of(listed, HOME, ann.clock(), location_privacy(ann, 2).cell)
    assert draft.payload is not None
    room = decode_payload(draft.payload, Offer)
    assert room.carriage is not None
    assert (resolution_of(room.cell), resolution_of(room.carriage.to)) == (5, 5)


def towns() -> list[int]:
    """Return 2,000 homes in two towns and the surrounding countryside."""
    dice = random.Random(7)
    return [
        cell_at(lat + dice.gauss(0, spread), lon + dice.gauss(0, spread * 1.6))
        for lat, lon, spread, count in (
            (52.37, 4.90, 0.03, 1200),
            (52.16, 4.49, 0.02, 400),
            (52.25, 5.20, 0.25, 400),
        )
        for _ in range(count)
    ]


def test_anonymity_sets_for_topic_subscriptions_have_the_documented_sizes() -> None:
    """Check the anonymity set sizes (5th percentile and median) and the mean chains stored."""
    homes = towns()
    speaks = Counter(topic_cell(home) for home in homes)
    figures = {}
    for wide in (False, True):
        heard = [topics_around(home, wide=wide) for home in homes]
        alike = Counter(heard)
        crowds = sorted(alike[topics] for topics in heard)
        kept = sum(sum(speaks[cell] for cell in topics) for topics in heard) / len(homes)
        figures[wide] = (crowds[len(crowds) // 20], crowds[len(crowds) // 2], round(kept))
    assert figures == {False: (5, 460, 905), True: (26, 1039, 1406)}


def test_coarsening_listing_cells_enlarges_the_anonymity_sets_as_expected() -> None:
    """Compare k-anonymity thresholds of 1 and 5 when every home publishes a listing.

    The figures are the number of uniquely identifiable homes, and the 5th percentile and median of
    the anonymity set sizes.
    """
    homes = towns()
    counts = authors_by_cell((home, number.to_bytes(32)) for number, home in enumerate(homes))
    sizes = {
        crowd: sorted(counts[coarsen(home, counts, crowd).cell] for home in homes)
        for crowd in (1, 5)
    }
    figures = {
        crowd: (found.count(1), found[len(found) // 20], found[len(found) // 2])
        for crowd, found in sizes.items()
    }
    assert figures == {1: (553, 1, 4), 5: (20, 5, 9)}


async def test_with_wide_area_subscriptions_homes_in_one_coarse_cell_look_identical_to_peers(
    lane: Street,
) -> None:
    there = next(
        cell_at(*centre_of(cell))
        for cell in topics_around(HOME)
        if parent_at(cell, WIDE_RESOLUTION) == parent_at(HOME, WIDE_RESOLUTION)
        and cell != topic_cell(HOME)
    )
    ann, ben = await lane.open("ann"), await lane.open("ben", home=there)
    for who in (ann, ben):
        who.wide = True
        await who.restart()
    told_by = [
        (
            who.participant.followed_chains.scope().cells,
            who.participant.location_privacy.topic,
            Invite.parse(PeopleApi(who.participant).invite()["link"]).cell,
        )
        for who in (ann, ben)
    ]
    assert told_by[0] == told_by[1]
    cells = told_by[0][0]
    assert cells is not None
    assert set(topics_around(HOME)) | set(topics_around(there)) < cells
    await ben.join(ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
