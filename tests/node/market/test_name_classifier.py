"""Listing names determine matches, search results and categories across nodes."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.geo.listing_builders import HOME
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.geo.book_lots import BookLot, Side
from passby.geo.order_book import Book
from passby.node.features.saved_searches.watcher import Wishes
from passby.node.market.listing import read_listed
from passby.node.market.name_classifier import BackgroundClassifier, NameClassifier
from passby.protocol.payloads import Request
from passby.protocol.price import Price

PIECE: dict[str, Any] = {
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 2000, "per_amount": 1, "currency": "EUR"},
}


async def test_a_saved_search_in_german_finds_an_english_listing_of_the_same_product_only() -> None:
    """The search "Leiter" (ladder) matches a step ladder, but not a drill filed under ladders."""
    async with street(Libp2pNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        node = ben.participant
        wishes = Wishes(None, node.market, ben.author, ben.clock)
        told: list[bytes] = []
        wishes.on_fulfilled(lambda _wish, match: told.append(match.offer.id))
        wish = wishes.save(read_listed({**PIECE, "side": "request", "name": "Leiter"}))
        assert wish.listed.category == "tools"
        drill = await ann.list(**PIECE, name="Drill", category="tools/ladder")
        ladder = await ann.list(**PIECE, name="Step ladder", category="house/stairs")
        await eventually(lambda: ben.has_lot(drill) and told == [ladder])
        assert [match.offer.id for match in wishes.matches(wish, 5)] == [ladder]


async def search_ids(market: Any, text: str) -> list[bytes]:
    return [lot.id for lot, _ in await market.search(Side.OFFER, text, radius_m=3000, limit=9)]


@pytest.mark.parametrize("text", ["Leiter", "ladders", "stepladder", "échelle", "laddre"])
async def test_a_search_matches_translations_plurals_related_names_and_typos(text: str) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        ladder = await ann.list(**PIECE, name="Ladder", category="other")
        await ann.list(**PIECE, name="Drill", category="other")
        assert await search_ids(ann.participant.market, text) == [ladder]


async def test_exact_matches_rank_first_and_similar_names_are_only_a_fallback() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market = ann.participant.market
        step = await ann.list(**PIECE, name="Step ladder", category="other")
        leiter = await ann.list(**PIECE, name="Leiter", category="other")
        jig = await ann.list(**PIECE, name="Zorgle jig", category="other")
        assert await search_ids(market, "Leiter") == [leiter, step]
        assert await search_ids(market, "zorgel") == [jig]
        assert await search_ids(market, "sofa") == []


async def test_a_category_that_the_user_corrects_is_remembered_for_that_listing_name() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market = ann.participant.market
        meanings = market.meanings
        assert meanings.category("Zorgle 3000") == "other"
        zorgle = await ann.list(**PIECE, name="Zorgle 3000", category="other")
        wanted = await ann.list(**PIECE, side="request", name="Zorgle 9", category="other")
        changed = await ann.participant.own_offers.change(zorgle, {"category": "tools/drill"})
        assert meanings.category("zorgle  3000") == "tools/drill"
        assert meanings.lines() == ("tools/drill: Zorgle 3000",)
        drill = market.offers.get(changed)
        assert drill is not None
        assert drill.kind == "tools/drill"
        asked = market.requests.get(wanted)
        assert asked is not None
        assert asked.kind == "~zorgle (9)"


def test_a_title_with_a_user_corrected_category_still_matches_a_search_for_its_product() -> None:
    meanings = NameClassifier()
    assert meanings.learn("Boat varnish, nearly full tin", "building")
    title, search = map(meanings.names.meaning, ("Boat varnish, nearly full tin", "boat varnish"))
    assert title.thing is not None
    assert title.thing == search.thing


def test_learnt_categories_are_stored_and_do_not_change_the_product_type(tmp_path: Path) -> None:
    path = tmp_path / "names.json"
    meanings = NameClassifier(path)
    before = meanings.version()
    assert not meanings.learn("Step ladder", "attic/zorgles")
    assert NameClassifier(path).category("step ladder") == "attic/zorgles"
    assert NameClassifier(path).version() == meanings.version() != before
    # The category does not determine the kind of item.
    said = {"name": "Step ladder", "category": "attic/zorgles", "unit": "H87", "amount": 1}
    ladder = msgspec.convert(said | {"price": Price(0, 1, "EUR"), "cell": HOME}, Request)
    assert meanings.kind(ladder) == "tools/ladder"


def test_previously_learnt_names_load_whatever_their_characters_and_length(tmp_path: Path) -> None:
    path = tmp_path / "names.json"
    advert = f"Zorgle, oak | {'very ' * 20}old"
    lines = ("tools/drill: Zorgle 3000", f"garden: {advert}", "tools: , | ,", "garden: Plimtak")
    path.write_bytes(msgspec.json.encode(lines))
    path.chmod(0o600)
    meanings = NameClassifier(path)
    assert meanings.lines() == lines
    assert meanings.names.meaning("Zorgle 3000, hardly used").thing == "tools/drill"
    assert meanings.names.meaning("oak").thing == "plants/oak"
    assert (meanings.category(advert), meanings.category("old plimtak")) == ("garden", "garden")


async def test_a_category_filter_finds_listings_classified_by_name() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        ladder = await ann.list(**PIECE, name="Leiter", category="home/stairs")
        await ann.list(**PIECE, name="Bread", category="home/bakery")

        def near(category: str) -> list[bytes]:
            market = ann.participant.market
            found = market.near(Side.OFFER, category=category, radius_m=3000, limit=9)
            return [lot.id for lot, _ in found]

        assert near("tools") == near("tools/ladder") == near("home/stairs") == [ladder]
        assert len(near("home")) == 2
        assert near("tools/drill") == []


@pytest.mark.slow
async def test_a_large_batch_of_listings_is_classified_in_the_background_and_then_reported() -> (
    None
):
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        known = [await ann.list(**PIECE, name=name) for name in ("Step ladder", "Drill") * 50]
        node = ann.participant
        book, told = Book(Side.OFFER), list[BookLot]()
        naming = BackgroundClassifier(
            NameClassifier(), node.chains, is_alone=False, tell=told.append
        )
        for lot_id in known:
            lot = node.market.offers.get(lot_id)
            assert lot is not None
            book.insert(msgspec.structs.replace(lot, kind=None))
            naming.later(lot_id, tell=lot_id != known[0])
        lane.nursery.start_soon(naming.run, lambda: [book])
        await eventually(lambda: len(told) == len(known) - 1)
        assert not book.has_unnamed
        assert {lot.kind for lot in book} == {"tools/ladder", "tools/drill"}
        assert [*map(book.get, [lot.id for lot in told])] == told
