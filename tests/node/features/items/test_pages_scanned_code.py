"""The public page behind an item's QR code, requested without a session."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.node.web.browsers import Browser, page_text
from tests.node.web.http_client import PageResponse, http_request

from passby.node.features.items.pages import SCANS_AT_ONCE
from passby.node.lab.demo.local_cluster import LocalNode
from passby.node.web import qr_code

pytestmark = pytest.mark.e2e

GTIN = "04006381333931"


def added(home: LocalNode, shown: list[str] | None = None, **product: Any) -> str:
    """Add an item and return its id."""
    notes = {"scan_shows": shown or [], "text": "Secret", "place": ["Secret drawer"]}
    new = {"product": {"name": "Bicycle", **product}, "notes": notes}
    (thing,) = home.post("/v1/things", {"things": [new]})["things"]
    found: str = thing["id"]
    return found


@pytest.fixture(scope="module")
def origin(browser_pair: tuple[Browser, Browser]) -> str:
    """Return the LAN origin of Anna's web UI."""
    return f"http://{browser_pair[0].home.get('/v1/passes')['home_address']}"


def scanned(origin: str, link: str, **headers: str) -> PageResponse:
    """Open a link without any cookies."""
    return http_request(origin, link.removeprefix(origin), **headers)


def test_a_hidden_item_is_indistinguishable_from_an_unknown_one(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    home = browser_pair[0].home
    serial = {"gtin": GTIN[1:], "serial": "hidden/1"}
    hidden = added(home, **serial)
    shown_without_serial = added(home, ["name"], gtin="4012345111118")
    paths = [
        f"/life/{'0' * 64}",
        f"/life/{hidden}",
        home.get(f"/v1/things/{hidden}/label")["link"],
        f"/01/{GTIN}/21/other",
        f"/01/{GTIN}",
        "/01/04012345111118",
        "/01/04012345111119/21/1",
        "/life/short",
        "/life/" + hidden[:60],
    ]
    assert "hidden%2F1" in paths[2]
    answers = {scanned(origin, path) for path in paths}
    answers |= {scanned(origin, path, Accept="application/linkset+json") for path in paths[:3]}
    assert len(answers) == 1
    assert answers.pop().status == 404
    assert scanned(origin, f"/life/{shown_without_serial}").status == 200


def test_a_scan_shows_only_the_fields_that_the_owner_chose(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    home = browser_pair[0].home
    thing = added(
        home,
        brand="Gazelle",
        gtin=GTIN[1:],
        serial="B 1",  # a link cannot contain a serial number with a space
        best_before_ms=4_000_000_000_000,
        battery={"chemistry": "NMC", "health_percent": 93},
    )
    home.post(f"/v1/things/{thing}/happened", {"kind": "repaired", "text": "New <b>chain</b>"})
    link = home.get(f"/v1/things/{thing}/label")["link"]
    entry = home.post(f"/v1/things/{thing}/publish")["entry"]
    price = {"minor": 2000, "per_amount": 1, "currency": "EUR"}
    offer = {"side": "offer", "name": "City bike", "amount": 1, "price": price, "thing": entry}
    home.post("/v1/lots", {"lots": [{**offer, "unit": "H87"}]})
    seen = {
        "name": "Gazelle",
        "best_before": "Good until",
        "repairs": "New <b>chain</b>",
        "recalls": "No known recalls.",
        "battery": "Chemistry NMC",
        "give_back": "Ring at number 12",
        "offer": "€20",
    }
    for part in seen:
        notes = {"scan_shows": [part], "give_back": "Ring at number 12"}
        home.post(f"/v1/things/{thing}/note", {"notes": notes})
        page = page_text(scanned(origin, link))
        assert [one for one, told in seen.items() if told in page] == [part], page
        assert "Secret" not in page
        assert "93" not in page  # only a battery's public fields are shown
    home.post(f"/v1/things/{thing}/happened", {"kind": "wasted"})
    assert scanned(origin, link).status == 404  # the item is no longer hers


def test_an_items_qr_link_returns_a_gs1_linkset_by_query_parameter_or_accept_header(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    home = browser_pair[0].home
    thing = added(home, ["name", "recalls"], gtin=GTIN[1:], serial="L1")
    link = home.get(f"/v1/things/{thing}/label")["link"]
    by_type = scanned(origin, f"{link}?linkType=linkset")
    by_header = scanned(origin, link, Accept="application/linkset+json")
    assert by_type == by_header
    (context,) = json.loads(by_type.page)["linkset"]
    assert (context["anchor"], context["itemDescription"]) == (link, "Bicycle")
    (recalls,) = context["https://ref.gs1.org/voc/recallStatus"]
    assert recalls["href"] == f"{link}#recalls"
    assert "https://ref.gs1.org/voc/serviceInfo" not in context


def test_an_item_link_works_under_any_host_name(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    thing = added(browser_pair[0].home, ["name"])
    assert scanned(origin, f"/life/{thing}", Host="ada.example").status == 200
    assert scanned(origin, "/", Host="ada.example").status == 403
    fetched = {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "no-cors"}
    assert scanned(origin, f"/life/{thing}", **fetched).status == 403


def test_only_the_owner_is_redirected_to_the_full_item_page(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    anna, _ = browser_pair
    thing = added(anna.home)
    assert anna.get(f"/life/{thing}").location == f"/at-home/{thing}"
    assert anna.get(f"/life/{thing}", **{"as": "stranger"}).status == 404
    for scope in ("door", "look"):
        assert Browser(anna.home, scope).get(f"/life/{thing}").status == 404


def test_the_label_page_has_the_qr_code_and_sets_the_visible_fields(
    browser_pair: tuple[Browser, Browser], origin: str
) -> None:
    anna, _ = browser_pair
    thing = added(anna.home)
    path = f"/at-home/{thing}/label"
    assert f'href="{path}"' in anna.get(f"/at-home/{thing}").page
    printed = anna.get(path)
    assert qr_code.drawn(f"{origin}/life/{thing}").path in printed.page
    assert "Others can't see any details." in page_text(printed)
    empty = anna.post(path, **{"show-give_back": "1"})
    assert (empty.status, "Enter a message for the finder" in page_text(empty)) == (422, True)
    assert anna.post(path, host="no address").status == 422
    assert "connect a phone first" in anna.read(path, host="no address")
    done = anna.post(path, host="ada.example", give_back="Call me", **{"show-give_back": "1"})
    again = anna.get(done.location)
    assert qr_code.drawn(f"https://ada.example/life/{thing}").path in again.page
    assert "works from anywhere with access to this web address" in page_text(again)
    assert "Call me" in page_text(scanned(origin, f"/life/{thing}"))
    assert anna.home.get(f"/v1/things/{thing}")["notes"]["scan_shows"] == ["give_back"]


def test_anonymous_requests_for_an_items_qr_page_are_rate_limited(
    browser_pair: tuple[Browser, Browser],
) -> None:
    home = browser_pair[1].home
    origin = f"http://{home.get('/v1/passes')['home_address']}"
    thing = added(home, ["name"])
    answers = [http_request(origin, f"/life/{thing}").status for _ in range(3 * SCANS_AT_ONCE)]
    assert answers[:SCANS_AT_ONCE] == [200] * SCANS_AT_ONCE
    assert 429 in answers
    assert browser_pair[1].get(f"/life/{thing}").status == 303  # the owner is not affected
