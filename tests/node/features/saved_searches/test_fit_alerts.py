"""Notifications about offers that fit a vehicle or appliance, between whole nodes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import trio
from tests.node.features.saved_searches.virtual_homes import SERVICES, add_things, homes, restart

from passby.node.features.saved_searches.fit_alerts import FITS_PER_SELLER_MAX
from passby.node.lab.simulate.random_trading import VirtualHome
from passby.node.notifications.notice_store import Notice, notice_id

Pair = tuple[VirtualHome, VirtualHome]
FLUID = "brake fluid for Volvo V70"


def listing(name: str, **more: Any) -> dict[str, Any]:
    price = {"minor": 500, "per_amount": 1, "currency": "EUR"}
    return {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price, **more}


async def offer(home: VirtualHome, name: str, **more: Any) -> str:
    """Publish an offer as an older node does, without a `fits` list unless one is given."""
    response = await home.ask("POST", "/v1/lots", {"lots": [listing(name, **more)]})
    return str(response["results"][0]["id"])


async def notifications(home: VirtualHome) -> list[tuple[str, str]]:
    await trio.sleep(60)
    notices = (await home.ask("GET", "/v1/news", {}))["notices"]
    return [(notice["kind"], notice["text"]) for notice in notices]


@pytest.fixture
async def pair(tmp_path: Path, nursery: trio.Nursery) -> AsyncIterator[Pair]:
    jonas, mira = homes(tmp_path, nursery, "Jonas", "Mira")
    await jonas.start()
    await mira.start()
    invite = await jonas.ask("GET", "/v1/invite", {})
    await mira.ask("POST", "/v1/join", {"address": invite["link"]})
    await mira.ask("POST", "/v1/garage", {"name": "Volvo V70 2012"})
    await trio.sleep(5)
    yield jonas, mira
    await jonas.stop()
    await mira.stop()


@pytest.mark.slow
async def test_a_compatible_part_is_notified_once_despite_a_saved_search_an_edit_and_a_restart(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    await mira.ask("POST", "/v1/wishes", {"lot": listing("brake fluid", side="request")})
    lot = await offer(jonas, FLUID)
    expected = [("fits", f"Jonas is offering “{FLUID}”, which fits your Volvo V70 2012.")]
    assert await notifications(mira) == expected
    assert (await mira.ask("GET", "/v1/wishes", {}))["wishes"][0]["matches"]
    assert (await mira.ask("GET", f"/v1/lots/{lot}", {}))["fits_yours"] == ["Volvo V70 2012"]
    await jonas.ask("POST", f"/v1/lots/{lot}/edit", {"changes": {"text": "Unopened"}})
    assert await notifications(mira) == expected
    await restart(mira)
    assert await notifications(mira) == expected


@pytest.mark.slow
async def test_own_offers_requests_and_parts_for_models_not_owned_cause_no_notification(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    await add_things(jonas, {"name": FLUID}, {"name": "Volvo V70 coolant"})
    await offer(mira, "wipers for Volvo V70")
    await offer(jonas, "mats for Volvo XC90")
    await offer(jonas, "mats for Volvo V70", side="request")
    assert (await notifications(jonas), await notifications(mira)) == ([], [])


@pytest.mark.slow
async def test_compatible_offers_are_notified_after_a_restart_or_once_the_appliance_is_added(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    await mira.stop()
    await offer(jonas, "wipers", text="Never used. Fits Volvo V70.")
    await offer(jonas, "bags", fits=["Miele S5"])
    await mira.start()
    assert [text for _, text in await notifications(mira)] == [
        "Jonas is offering “wipers”, which fits your Volvo V70 2012."
    ]
    await add_things(mira, {"name": "Miele S5"})
    assert (await notifications(mira))[0][
        1
    ] == "Jonas is offering “bags”, which fits your Miele S5."


@pytest.mark.slow
async def test_a_listing_notified_by_a_saved_search_gets_no_compatibility_notification_later(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    await mira.ask("POST", "/v1/wishes", {"lot": listing("brake fluid", side="request")})
    await offer(jonas, "brake fluid for Saab 9-3")
    assert [kind for kind, _ in await notifications(mira)] == ["wish"]
    await mira.ask("POST", "/v1/garage", {"name": "Saab 9-3"})
    assert [kind for kind, _ in await notifications(mira)] == ["wish"]


@pytest.mark.slow
async def test_notifications_can_be_switched_off_and_are_limited_per_seller(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    await mira.ask("POST", "/v1/settings", {"key": "fits_alerts", "value": "false"})
    await offer(jonas, FLUID)
    assert await notifications(mira) == []
    await mira.ask("POST", "/v1/settings", {"key": "fits_alerts", "value": "true"})
    for number in range(FITS_PER_SELLER_MAX + 2):
        await offer(jonas, f"part {number} for Volvo V70")
    assert len(await notifications(mira)) == FITS_PER_SELLER_MAX


@pytest.mark.slow
async def test_renaming_an_offer_updates_its_compatible_models_only_if_they_came_from_the_title(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, _ = pair
    for fits, expected in ((["Volvo V70"], ["Saab 9-3"]), (["Volvo"], ["Volvo"])):
        lot = await offer(jonas, FLUID, fits=fits)
        await jonas.ask("POST", f"/v1/lots/{lot}/edit", {"changes": {"name": "oil for Saab 9-3"}})
        assert (await jonas.ask("GET", f"/v1/lots/{lot}", {}))["fits"] == expected


@pytest.mark.slow
async def test_a_listing_causes_a_recommendation_or_a_compatibility_notification_but_not_both(
    autojump_clock: object, pair: Pair
) -> None:
    jonas, mira = pair
    service = SERVICES["Mira"]
    for name in (FLUID, "oil for Saab 9-3"):
        lot = await offer(jonas, name)
        await trio.sleep(60)
        hint_id = notice_id("hint", bytes.fromhex(lot))
        service.notices.add(Notice(hint_id, "hint", name, service.participant.clock()))
    await mira.ask("POST", "/v1/garage", {"name": "Saab 9-3"})
    assert [kind for kind, _ in await notifications(mira)] == ["hint", "fits"]
