"""Provenance in the web UI: recalls and unverified claims."""

from __future__ import annotations

from typing import Any

import pytest
from tests.node.web.browsers import Browser, wait_for_listing
from tests.polling import until

from passby.node.lab.demo.local_cluster import wait_for
from passby.node.parsing.reporting_periods import parse_period
from passby.node.parsing.times import local_zone
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]

GTIN = "4012345678901"


def add_item(home: Browser, **new: Any) -> str:
    (thing,) = home.home.post("/v1/things", {"things": [new]})["things"]
    return f"/at-home/{thing['id']}"


def test_listing_a_recalled_item_needs_confirmation_only_if_its_maker_is_verified(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    product = {"name": "Honey", "gtin": GTIN}
    mint = anna.home.post("/v1/mints", {"product": product, "serials": ["1"]})["id"]
    coded = add_item(bo, code=anna.home.get(f"/v1/mints/{mint}/codes")["codes"][0]["code"])
    plain = add_item(bo, product=product)
    anna.home.post("/v1/own-notices", {"kind": "recall", "text": "Glass.", "gtin": GTIN})
    wait_for("the recall", lambda: "Recalled by Anna" in bo.read(coded))
    assert "couldn't verify that Anna made this item" not in bo.read(coded)
    assert "couldn't verify that Anna made this item" in bo.read(plain)
    assert "List this item" in bo.read(plain)
    assert bo.post(f"{plain}/offer", way="give").status == 303
    assert bo.post(f"{coded}/offer", way="give").status == 422
    path = bo.post(f"{coded}/offer", way="give", anyway="yes").location.partition("?")[0]
    wait_for_listing(anna, path.rpartition("/")[2])
    above = anna.read(path, whole="1").partition(" History ")[0]
    assert (
        above.count("Anna has recalled this item: Glass.") == 1
    )  # count only the warning: the offer's text further down repeats the recall
    assert "The maker, Anna, has only confirmed" in above
    assert "are unverified" in above


def test_the_purchase_date_is_shown_as_entered(browser_pair: tuple[Browser, Browser]) -> None:
    notes = {"bought_ms": parse_period("2024-03-12", 1_800_000_000_000, local_zone()).from_ms}
    assert "12 March 2024" in browser_pair[0].read(
        add_item(browser_pair[0], product={"name": "Saw"}, notes=notes)
    )


def test_a_buyer_is_warned_that_publishing_an_items_history_reveals_their_private_purchase(
    browser_pair,
):
    anna, bo = browser_pair
    warning = "shows everyone, permanently, that you bought it"
    page = add_item(anna, product={"name": "Saw"})
    assert warning not in anna.read(page)
    lot = anna.post(f"{page}/offer", way="give").location.partition("?")[0].rpartition("/")[2]
    wait_for_listing(bo, lot)
    trade = "/v1/trades/" + bo.home.post("/v1/trades", {"lot": lot})["id"]
    until(lambda: anna.home.post(f"{trade}/accept", {}))
    code = until(lambda: bo.home.get(trade)["code"])
    until(lambda: anna.home.post(f"{trade}/handover", {"code": code}))
    wait_for("the saw", lambda: bo.home.get("/v1/things")["things"])
    assert warning in bo.read(page)
    assert 'name="reveal_purchase"' in bo.get(page).page
    item = f"/v1/things/{page.rpartition('/')[2]}"
    with pytest.raises(LocalError, match="show everyone"):
        bo.home.post(f"{item}/publish", {"reveal_purchase": False})
    assert "would show everyone" in bo.post(f"{page}/offer", way="give").page
    assert bo.home.get(item)["reveals_purchase"]
    assert bo.post(f"{page}/offer", way="give", reveal_purchase="yes").status == 303
    assert not bo.home.get(item)["reveals_purchase"]
