"""From an offer to a return, the pages keep what the user entered and show the current facts."""

from __future__ import annotations

import json
import re
from datetime import datetime, timedelta
from secrets import token_hex
from typing import Any

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e

PER_KG = {"minor": 300, "per_amount": 1000, "currency": "EUR"}


def _offer_path(browser: Browser, lot: str) -> str:
    def received() -> list[str]:
        offers = browser.home.get(f"/v1/price-offers?lot={lot}")["offers"]
        return [offer["id"] for offer in offers if offer["your_turn"]]

    return f"/price-offers/{wait_for('the offer', received)[0]}"


def _trade(browser: Browser, trade: str) -> Any:
    return browser.home.get(f"/v1/trades/{trade}")


def _agreed(anna: Browser, bo: Browser, lot: str, **body: int) -> tuple[str, str]:
    """Return the ID and the pickup code of a confirmed trade."""
    bo.home.wait_for_offer(lot)
    trade = bo.home.post("/v1/trades", {"lot": lot, **body})["id"]
    anna.home.wait_for_trade(trade)
    anna.home.post(f"/v1/trades/{trade}/accept")
    for browser in (anna, bo):
        browser.home.wait_for_state(trade, "CONFIRMED")
    return trade, _trade(bo, trade)["code"]


def _send_code(browser: Browser, to: str, code: str) -> Any:
    (session,) = re.findall(r'"passby-session" data-id="(\w+)"', browser.get("/sign-out").page)
    answer = browser.post("/outbox", session=session, id=token_hex(16), to=to, text=code)
    return json.loads(answer.page)


def test_counter_offers_preserve_the_quantity_pickup_time_note_and_chosen_address(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    anna.home.post("/v1/settings", {"key": "place", "value": "Jam Street 1"})
    lot = publish_listing(anna, name="Apples", unit="GRM", amount=5000, price=PER_KG)
    path = wait_for_listing(bo, lot)
    (form,) = re.findall(r'<form class="stack" id="ask".*?</form>', bo.get(path).page, re.DOTALL)
    assert "Send offer" in form
    assert bo.read(path).count("Quantity") == 1
    day = (datetime.now().astimezone() + timedelta(days=3)).date()
    fields = {"thousands": "2", "day": str(day), "time": "18:00", "text": "By bike"}
    assert bo.post(f"{path}/ask", **fields, offer="1", price="").status == 422
    assert bo.post(f"{path}/ask", **fields, price="3").location == f"{path}#offers"

    offer = _offer_path(anna, lot)
    for page in ("/", path):
        assert re.search("2 kg.*Pickup: .{3,20} at 18:00.*By bike", anna.read(page))
    assert "counter-offer is binding" in anna.read(path)
    assert len(re.findall(r'name="place"[^>]* value="Jam Street 1"', anna.get(path).page)) == 2
    stale = anna.post(f"{offer}/counter", price="5.50", place="", shown_place="")
    assert "is now “Jam Street 1”" in stale.page
    anna.post(f"{offer}/counter", price="5.50", place="Orchard 2", shown_place="Jam Street 1")
    bo.post(f"{_offer_path(bo, lot)}/counter", price="4")
    anna.post(f"{_offer_path(anna, lot)}/counter", price="5")
    trade = bo.post(f"{_offer_path(bo, lot)}/accept").location
    wait_for("the address", lambda: "Pickup address: Orchard 2" in bo.read(trade))
    assert re.search("From Anna: Apples 2 kg · €5 .* at 18:00.*By bike", bo.read(trade))
    assert "Jam Street" not in bo.read(trade)


def test_no_pickup_address_is_shared_if_the_seller_clears_the_field_when_accepting(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    anna.home.post("/v1/settings", {"key": "place", "value": "Jam Street 1"})
    assert "for all your listings" in anna.read("/offer")
    lot = publish_listing(anna, name="Pears")
    bo.home.wait_for_offer(lot)
    trade = bo.home.post("/v1/trades", {"lot": lot})["id"]
    anna.home.wait_for_trade(trade)
    anna.post(f"/trade/{trade}/yes", place="", shown_place="Jam Street 1")
    anna.home.wait_for_state(trade, "CONFIRMED")
    assert "Share address" in anna.read(f"/trade/{trade}")
    assert not [message for message in _trade(anna, trade)["talk"] if message["kind"] == "place"]


def test_a_resent_pickup_code_hands_over_once_and_a_discount_updates_the_displayed_prices(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Plums", unit="GRM", amount=5000, price=PER_KG)
    trade, code = _agreed(anna, bo, lot, amount=2000)
    path = f"/trade/{trade}"
    saved = json.loads(anna.get("/offline/trades").page)["trades"][trade]
    assert re.search(rf'Price.*€6.*action="{path}/hand-over"', saved, re.DOTALL)
    assert "Hand over the item, then check the code" in anna.read(path)
    wrong = " ".join(["zoo", *code.split()[:3]])
    assert "pickup code" in _send_code(anna, f"{path}/hand-over", wrong)["error"]
    for _ in range(2):
        assert _send_code(anna, f"{path}/hand-over", code) == {"chat": path}
    handed = _trade(anna, trade)
    (handover,) = (entry for entry in handed["entries"] if entry["type"] == "handover")
    assert handed["legs"][0]["handed_over_ms"] == handover["at_ms"]

    bo.home.wait_for_state(trade, "IN_CUSTODY")
    assert "3 kg left" in bo.read(f"/thing/{lot}")
    assert "You’ve requested" not in bo.read(f"/thing/{lot}")
    assert bo.post(f"{path}/issue", problem="less", received="1", remedy="discount").status == 303
    issue = wait_for("the issue", lambda: _trade(anna, trade)["issue"])
    assert issue["received"] == 1000
    assert "“Issue reported" not in anna.read("/")  # Bo did not write this line
    assert "Plums 2 kg · €6" in anna.read(path)
    anna.post(f"{path}/terms/accept-issue", report=str(issue["number"]))
    wait_for("the discount", lambda: "Plums 2 kg · €3" in bo.read(path))
    for browser in browser_pair:
        assert "Plums 2 kg · €3" in browser.read("/trades")


def test_a_returned_loan_is_relisted_from_my_listings(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    trade, code = _agreed(anna, bo, publish_listing(anna, name="Drill", lent_s=86_400))
    path = f"/trade/{trade}"
    assert "Drill On loan" not in anna.read("/things")
    anna.post(f"{path}/hand-over", code=code)
    bo.home.wait_for_state(trade, "IN_CUSTODY")
    assert "Drill On loan" in anna.read("/things")
    bo.post(f"{path}/received")
    code = wait_for("the return code", lambda: _trade(anna, trade)["return_code"])
    for _ in range(2):
        assert _send_code(bo, f"{path}/bring-back", code) == {"chat": path}
    wait_for("the return", lambda: "Drill Returned Relist" in anna.read("/things"))
    assert f'action="{path}/put-back"' in anna.get("/things").page
    assert anna.post(f"{path}/put-back", back="/things").location == "/things"
    assert "Drill" in anna.read("/things").partition("Wanted listings")[0]
