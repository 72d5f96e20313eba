"""Open Food Facts lookups are cached and respect its rate limit."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.features.items.facts_server import NUTELLA, PRODUCT, FactsServer, facts_server

from passby.node.features.items.open_food_facts import (
    FACTS_ASKED_AGAIN_MS,
    FACTS_PER_MINUTE,
    FoodFacts,
    ProductFacts,
)
from passby.node.home.atomic_files import PrivateFile
from passby.protocol.units import Unit


@pytest.fixture
def server() -> Iterator[FactsServer]:
    with facts_server() as found:
        yield found


class ManualClock:
    """A manually advanced clock."""

    now_ms = 1_798_000_000_000

    def __call__(self) -> int:
        return self.now_ms


def facts_of(server: FactsServer, path: Path, clock: ManualClock) -> FoodFacts:
    kept = PrivateFile(path / "facts.json", dict[str, ProductFacts], {})
    return FoodFacts(kept, clock, server.url, at_home=True)


async def test_a_product_is_requested_only_once(server: FactsServer, tmp_path: Path) -> None:
    clock = ManualClock()
    found = await facts_of(server, tmp_path, clock).about(NUTELLA, "de-AT")
    assert found == ProductFacts(
        name="Nutella",
        brand="Ferrero",
        amount=400,
        unit=Unit.GRAM,
        tags=("spreads", "hazelnut spreads"),
        picture=PRODUCT["image_front_url"],  # type: ignore[arg-type]
        asked_ms=clock.now_ms,
    )
    assert await facts_of(server, tmp_path, clock).about(NUTELLA, "de") == found
    ((code, agent),) = server.asked
    assert code == NUTELLA
    assert agent.startswith("passby/")


async def test_an_unknown_product_is_requested_again_after_weeks(
    server: FactsServer, tmp_path: Path
) -> None:
    clock = ManualClock()
    facts = facts_of(server, tmp_path, clock)
    assert await facts.about("4006381333931", "de") is None
    assert await facts.about("4006381333931", "de") is None
    assert len(server.asked) == 1
    clock.now_ms += FACTS_ASKED_AGAIN_MS
    assert await facts.about("4006381333931", "de") is None
    assert len(server.asked) == 2


async def test_requests_stay_within_the_per_minute_limit(
    server: FactsServer, tmp_path: Path
) -> None:
    clock = ManualClock()
    facts = facts_of(server, tmp_path, clock)
    for number in range(FACTS_PER_MINUTE):
        await facts.about(f"{number:013}", "de")
    assert await facts.about(NUTELLA, "de") is None
    assert len(server.asked) == FACTS_PER_MINUTE
    clock.now_ms += 60_000
    assert await facts.about(NUTELLA, "de") is not None


async def test_a_server_error_is_not_cached(server: FactsServer, tmp_path: Path) -> None:
    facts = facts_of(server, tmp_path, ManualClock())
    server.status = 503
    assert await facts.about(NUTELLA, "de") is None
    server.status = 0
    assert await facts.about(NUTELLA, "de") is not None


async def test_photos_are_fetched_only_from_the_open_food_facts_host(
    server: FactsServer, tmp_path: Path
) -> None:
    facts = facts_of(server, tmp_path, ManualClock())
    theirs = ProductFacts(name="Nutella", picture=f"{server.url}/images/front.jpg")
    assert await facts.photo(theirs) == b"a photo"
    port = server.server_port
    for other in ("", f"http://localhost:{port}/images/front.jpg", f"http://x127.0.0.1:{port}/"):
        assert await facts.photo(ProductFacts(name="Nutella", picture=other)) is None
