"""A node with hundreds of its own offers: pausing them all, and caching their name index."""

import pytest
from tests.crash.killed_actions import listing, price, running
from tests.node.networks import eventually

from passby.geo.lexicon.similar_names import SimilarNames
from passby.node.clock import machine_clock
from passby.node.home.config import Config
from passby.node.home.initialize import create_home


@pytest.fixture
def home(tmp_path):
    config = Config(name="Anna", cell="881969c9b7fffff")
    return create_home(tmp_path / "home", config, now_ms=machine_clock())[0]


async def publish(api, node, lots):
    results = (await api.post("/v1/lots", {"lots": lots}))["results"]
    ids = [bytes.fromhex(result["id"]) for result in results]
    await eventually(lambda: all(map(node.market.offers.get, ids)))
    return ids


@pytest.mark.long
@pytest.mark.slow
async def test_holiday_mode_pauses_1200_offers_and_preserves_their_minimum_prices(home):
    async with running(home) as (api, node):
        batch = [listing("Jar", lowest=price(500))] * 400
        lots = [lot for _ in range(3) for lot in await publish(api, node, batch)]
        assert (await api.post("/v1/away", {}))["offers"] == 1200
        assert {node.chains.reader.lot(lot).remaining for lot in lots} == {0}
    async with running(home) as (api, node):
        await api.post("/v1/away/back", {})
        assert {node.chains.reader.lot(lot).remaining for lot in lots} == {1}
        assert all(map(node.trading.lowest_prices.of, lots))


@pytest.mark.slow
async def test_listing_names_are_reclassified_only_if_the_lexicon_or_saved_index_changed(
    home, monkeypatch
):
    """Names are classified for similarity search, and the result is cached across restarts."""
    classified, classify = [], SimilarNames._features_of
    monkeypatch.setattr(
        SimilarNames,
        "_features_of",
        lambda self, name: classified.append(name) or classify(self, name),
    )

    async def index_names(node):
        classified.clear()
        index = node.service.resolve.own_index
        await index.refresh()
        await index.refresh_meanings()
        return len(classified), len(index.similar_to("Leiter"))

    async with running(home) as (api, node):
        lots = await publish(api, node, [listing(f"{number} step ladder") for number in range(110)])
        assert await index_names(node) == (111, 110)
    async with running(home) as (api, node):
        assert await index_names(node) == (0, 110)
        node.market.correct("Qwxzkj", "food/preserves")
        assert await index_names(node) == (111, 110)
    snapshot = home.path / "own-listings.index"
    earlier = snapshot.read_bytes()
    async with running(home) as (api, node):
        await api.post(f"/v1/lots/{lots[0].hex()}/close", {})
        await publish(api, node, [listing("Rope ladder"), listing("Loft ladder")])
    snapshot.write_bytes(earlier)  # as after a crash
    async with running(home) as (api, node):
        assert await index_names(node) == (2, 111)
        await node.chains.erase(lots[109])
        assert not snapshot.exists()
    stored = snapshot.read_bytes()
    assert (b"108 step" in stored, b"109 step" in stored) == (True, False)
    snapshot.write_bytes(stored[:-9])
    async with running(home) as (api, node):
        assert await index_names(node) == (111, 110)
