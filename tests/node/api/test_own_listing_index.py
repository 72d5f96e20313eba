"""The index of own listings gives the same results as comparing every listing."""

from __future__ import annotations

import pytest
from tests.node.market.test_edit_own_listings import Household
from tests.node.nlu.test_clause_splitting import SITUATION

from passby.geo.lexicon.similar_names import SIMILAR
from passby.ledger.store_sqlite import MemoryStore
from passby.node.api.fuzzy_name_matching import named_by, telling_words
from passby.node.api.own_listing_index import OwnListingIndex, lot_subject
from passby.node.nlu.action_ranking import choices
from passby.node.nlu.clause_analysis import clause_of

NAMES = [
    *("Step ladder", "Leiter", "Plum jam", "Jam", "Child's bicycle", "Boat varnish", "Sofa"),
    *("Varnish for my boat", "Sofa cover", "Frobnicator X12", "Frobnikator", "自転車かご"),
    *("Oak chairs", "Chain cleaner, classic", "Café table"),
]
TYPED = [
    *("ladder", "laddre", "lad", "jam jars", "jars", "bike", "boatvarnish", "frobnicater"),
    *("自転車", "chair", "Stuhl", "cafe", "food", "sofas", "x12", "old oak sofa", "zzzz"),
]


@pytest.fixture
async def ann() -> Household:
    ann = Household(None, MemoryStore())
    await ann.node.say([ann.node.identity.genesis()])
    return ann


@pytest.mark.slow
async def test_name_lookups_through_the_index_agree_with_a_scan_of_all_listings(
    ann: Household,
) -> None:
    for name in NAMES:
        await ann.list(name=name)
    index, same = OwnListingIndex(ann.node), ann.node.market.meanings.same
    await index.refresh()
    await index.refresh_meanings()
    every = [listing.candidate for listing in index.every()]
    assert sorted(lot.name for lot in every) == sorted(NAMES)
    scanned = SITUATION._replace(subjects=[lot_subject("own", lot) for lot in every])
    indexed = SITUATION._replace(subjects=[], own_listings=index.for_clause)
    for typed in (*TYPED, every[3].id[:6]):
        words = telling_words(typed)
        accepted = {lot.id for lot in every if named_by(words, [lot]).found}
        assert accepted <= index.matching(words), typed
        similar = {lot.id for lot in every if same(typed, lot.name) >= SIMILAR}
        assert similar <= index.similar_to(typed), typed
        clause = clause_of(f"pause the {typed}", SITUATION.home)
        assert clause is not None
        assert choices(clause, indexed) == choices(clause, scanned), typed
    assert len(index.matching(["ladder"])) == 1
    assert len(index.similar_to("ladder")) == 2


async def test_the_index_rereads_only_changed_listings(ann: Household) -> None:
    index, offers = OwnListingIndex(ann.node), ann.node.own_offers
    jam, saw, _ = [await ann.list(name=name) for name in ("Jam", "Saw", "Tent")]
    await index.refresh()
    assert not list(index.updates())
    await offers.change(jam, {"name": "Honey"})
    assert len(list(index.updates())) == 2  # the old and the new version
    await offers.pause(saw)
    ann.node.market.take_off(saw)  # as after a restart
    await index.refresh()
    assert set(index.names) == {"Honey", "Saw", "Tent"}
    assert index.matching(["honey"]) == {jam.hex()}


async def test_an_erased_paused_offer_leaves_the_index(ann: Household) -> None:
    index, saw = OwnListingIndex(ann.node), await ann.list(name="Saw")
    await ann.node.own_offers.pause(saw)
    ann.node.market.take_off(saw)  # as after a restart
    await index.refresh()
    assert set(index.names) == {"Saw"}
    await ann.node.chains.erase(saw)
    await index.refresh()
    assert not index.every()
