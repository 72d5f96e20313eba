"""Every line of the trade page, the inbox and "My trades" is true, in each state and role."""

from __future__ import annotations

import re
from typing import Any, Final
from zoneinfo import ZoneInfo

import pytest
from tests.node.web.browsers import Browser, page_text
from tests.node.web.every_state import (
    STORIES,
    create_trades,
    listing_body,
    publish_listings,
    take_step,
)

from passby.node.api.terms_snapshot import seen_in_lot
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.trade_view import trade_view
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.e2e

CLAIMS: Final = {
    "time": "ickup: ",
    "progress": 'class="steps"',
    "address": "data-address",
    "directions": "Directions in",
    "reschedule": "Change pickup time",
    "extend": "Change return time",
    "cancel": "Yes, cancel",
    "decline": "Yes, decline",
    "answer": "Please reply by",
    "unanswered": "to accept or decline",
    "suggestion": 'id="new-time"',
    "suggested": "to accept.",
    "code": 'data-kind="pickup"',
    "scan": "Confirm handover",
    "pay-later": "Due when you get the item",
    "check": "Is everything OK?",
    "pay": "You owe Anna",
    "owed": "Bo owes you",
    "short": "received only 3 of 4",
    "due": "Return: ",
    "overdue": "overdue since",
    "return-code": 'data-kind="return"',
    "return": "Confirm return",
    "returned": "The item has been returned.",
    "relist": "Relist item",
    "review": "Submit review",
    "declined": "This request was declined.",
    "request-cancelled": "This request was cancelled.",
    "cancelled": "This trade was cancelled.",
    "expired": "This request has expired.",
    "offer": 'id="make-offer"',
    "report": "I have an issue",
    "issue": 'data-issue="open"',
    "collected": 'id="collected"',
    "deposit": "data-deposit",
    "confirming": "will be confirmed as soon as",
}
"""Each statement that a trade page can make, and the markup or text that shows it."""
AGREED: Final = "progress time address reschedule cancel"
LENT: Final = "progress due extend review"
TRUE: Final = {
    "Zange": (
        "Requested",
        "progress time reschedule answer offer",
        "progress time reschedule cancel unanswered offer",
    ),
    "Hammer": ("Awaiting pickup", f"{AGREED} scan", f"{AGREED} directions code pay-later"),
    "Marmelade": (
        "Awaiting pickup",
        f"{AGREED} scan suggestion",
        f"{AGREED} directions code pay-later suggested",
    ),
    "Kanne": ("Picked up", "progress owed review", "progress check report review"),
    "Tasse": ("Awaiting payment", "progress owed review", "progress pay report review"),
    "Teller": ("Completed", "progress review", "progress report review"),
    "Gabel": ("Issue reported", "progress short", "progress short report"),
    "Leiter": ("On loan", f"{LENT} owed return-code", f"{LENT} address pay return report"),
    "Zelt": (
        "Overdue",
        f"{LENT} overdue owed return-code",
        f"{LENT} overdue address return report",
    ),
    "Schlitten": ("Returned", "progress returned relist review", "progress returned pay review"),
    "Koffer": ("Returned", "progress returned review", "progress returned review"),
    "Lampe": ("Cancelled", "cancelled", "cancelled"),
    "Besen": ("Declined", "declined", "declined"),
    "Eimer": ("Cancelled", "request-cancelled", "request-cancelled"),
    "Wecker": ("Request expired", "expired", "expired"),
}
"""For each item: the trade's status, and all that the seller's and the buyer's page may say."""


@pytest.fixture(scope="module")
def trades(browser_pair: tuple[Browser, Browser]) -> dict[str, str]:
    """Create a trade for each of `STORIES` and an expired one. Return their IDs by listing name."""
    anna, bo = (browser.home for browser in browser_pair)
    anna.post("/v1/settings", {"key": "place", "value": "Elderstraat 14"})
    (clock,) = publish_listings(anna, listing_body("Wecker"))
    bo.wait_for_offer(clock)
    expiring = bo.post("/v1/trades", {"lot": clock, "respond_within_s": 1})["id"]
    ids = dict(zip((story.name for story in STORIES), create_trades(anna, bo), strict=True))
    anna.wait_for_state(expiring, "LAPSED")
    return ids | {"Wecker": expiring}


def _claims(browser: Browser, trade_id: str) -> set[str]:
    page = browser.get(f"/trade/{trade_id}").page
    assert f'action="/trade/{trade_id}/say"' in page
    state_lines = page.partition('id="talk-heading"')[0]
    return {claim for claim, shown in CLAIMS.items() if shown in state_lines}


def _assert_claims(browser: Browser, trade_id: str, expected: str) -> None:
    """Wait until the trade page shows exactly the `CLAIMS` named in `expected`, or fail."""
    try:
        wait_for("the page", lambda: _claims(browser, trade_id) == set(expected.split()))
    finally:
        assert _claims(browser, trade_id) == set(expected.split())


@pytest.mark.long
@pytest.mark.parametrize("item", TRUE)
def test_the_trade_page_and_trade_list_show_each_party_the_expected_text_in_each_state(
    browser_pair: tuple[Browser, Browser], trades: dict[str, str], item: str
) -> None:
    status, *expected = TRUE[item]
    for browser, claims in zip(browser_pair, expected, strict=True):
        _assert_claims(browser, trades[item], claims)
        rows = _all_rows(browser)
        (row,) = re.findall(rf'href="/trade/{trades[item]}".*?</li>', rows, re.DOTALL)
        assert status in row


def _rows(browser: Browser, **query: str) -> str:
    return browser.get("/trades", **query).page


def _all_rows(browser: Browser) -> str:
    """Return every page of "My trades"."""
    pages = [_rows(browser)]
    while 'rel="next"' in pages[-1]:
        pages.append(_rows(browser, page=str(len(pages) + 1)))
    return "".join(pages)


@pytest.mark.long
def test_every_trade_has_a_conversation_with_a_message_box(
    browser_pair: tuple[Browser, Browser], trades: dict[str, str]
) -> None:
    for browser, other in zip(browser_pair, ("Bo", "Anna"), strict=True):
        rows = re.findall(
            rf'href="(/messages/\w+)">{other} <span class="about">(\w+)',
            browser.get("/messages").page,
        )
        paths = {item: path for path, item in rows}
        assert paths.keys() == trades.keys()
        declined = browser.get(paths["Besen"])
        assert "declined the request" in page_text(declined)
        assert f'action="{paths["Besen"]}"' in declined.page
    anna, bo = browser_pair
    assert "Bo Zange , unread Requested" in anna.read("/messages")
    assert bo.post(paths["Besen"], text="Schade").status == 303
    wait_for("the message", lambda: "Schade" in anna.read(f"/trade/{trades['Besen']}"))


@pytest.mark.long
def test_every_trade_state_has_a_status_label_even_in_json_from_an_older_node(
    browser_pair: tuple[Browser, Browser], trades: dict[str, str]
) -> None:
    shown = browser_pair[0].home.get(f"/v1/trades/{trades['Hammer']}")
    del shown["view"]
    for state in TradeState:
        assert trade_view(shown | {"state": state}, shown["at_ms"], ZoneInfo("UTC")).status


@pytest.mark.long
def test_my_trades_are_filtered_and_paged(
    browser_pair: tuple[Browser, Browser], trades: dict[str, str]
) -> None:
    anna, bo = browser_pair

    def ids(browser: Browser, **query: str) -> list[str]:
        return re.findall(r'href="/trade/(\w+)"', _rows(browser, **query))

    items = ("Teller", "Krug", "Koffer", "Lampe", "Besen", "Eimer", "Wecker")
    finished = {trades[item] for item in items}
    wait_for("the last steps", lambda: set(ids(anna, state="finished")) == finished)
    assert set(ids(anna, state="open", side="selling")) == set(trades.values()) - finished
    assert ids(anna, side="buying") == ids(bo, side="selling") == []
    assert "Older trades" not in bo.read("/trades", state="finished")
    assert "Older trades" in bo.read("/trades")
    first, second = ids(bo, side="buying"), ids(bo, side="buying", page="2")
    assert (len(first), second[-1]) == (20, trades["Wecker"])
    assert sorted(first + second) == sorted(trades.values())
    assert 'href="/trades?side=buying&amp;page=2"' in _rows(bo, side="buying")
    assert bo.get("/trades", page="9").location == "/trades"
    assert ids(bo, page="-1", side="x", state="y") == first


def _new_trade(anna: Browser, bo: Browser, item: str, steps: str, **terms: Any) -> str:
    (offer,) = publish_listings(anna.home, listing_body(item, **terms))
    bo.home.wait_for_offer(offer)
    shown = bo.home.get(f"/v1/lots/{offer}")
    seen = seen_in_lot(shown, 1, shown["at_ms"])
    trade_id = str(bo.home.post("/v1/trades", {"lot": offer, "seen": seen})["id"])
    anna.home.wait_for_trade(trade_id)
    for step in steps.split():
        take_step(anna.home, bo.home, trade_id, step)
    return trade_id


@pytest.mark.long
def test_a_request_that_is_accepted_at_a_lower_price_leads_to_the_new_trade(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    first = _new_trade(anna, bo, "Vase", "")
    assert bo.post("/price-offers", trade=first, price="1", back=f"/trade/{first}").status == 303
    _assert_claims(anna, first, "progress time reschedule decline")
    (accept,) = re.findall(r'action="(/price-offers/\w+/accept)"', anna.get(f"/trade/{first}").page)
    assert anna.post(accept).status == 303
    second = wait_for("the new trade", lambda: bo.get(f"/trade/{first}").location)
    wait_for("the acceptance", lambda: "Anna accepted at €1" in bo.read(second))
    assert first not in _all_rows(bo)


@pytest.mark.long
def test_an_issue_puts_the_payment_on_hold_and_an_accepted_return_shows_a_return_code(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    trade_id = _new_trade(anna, bo, "Krug", "accept handover")
    bo.home.wait_for_state(trade_id, "IN_CUSTODY")
    bo.home.post(f"/v1/trades/{trade_id}/issue", {"problem": "damaged", "remedy": "return"})
    for browser in browser_pair:
        _assert_claims(browser, trade_id, "progress issue review")
    (row,) = re.findall(rf'href="/trade/{trade_id}".*?</li>', _rows(anna), re.DOTALL)
    assert "Issue reported · Your turn" in " ".join(re.sub(r"<[^>]+>", " ", row).split())
    take_step(anna.home, bo.home, trade_id, "accept-issue")
    _assert_claims(anna, trade_id, "progress return-code review")
    _assert_claims(bo, trade_id, "progress address return review")


@pytest.mark.long
def test_a_collected_gift_shows_no_pickup_details(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    free = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    trade_id = _new_trade(anna, bo, "Kiste", "accept collected", price=free)
    for browser in browser_pair:
        _assert_claims(browser, trade_id, "progress collected cancel")


@pytest.mark.long
def test_a_deposit_is_among_the_terms_of_a_loan(browser_pair: tuple[Browser, Browser]) -> None:
    trade_id = _new_trade(*browser_pair, "Bohrer", "accept", lent_s=86_400, deposit_minor=2000)
    for browser in browser_pair:
        assert "€2 · 1 day · €20 deposit" in browser.read(f"/trade/{trade_id}")
        assert "deposit" in _claims(browser, trade_id)


@pytest.mark.long
def test_an_accepted_trade_shows_as_awaiting_confirmation_while_the_buyer_is_offline(
    browser_pair: tuple[Browser, Browser], trades: dict[str, str]
) -> None:
    """This test must come last in the file, because it stops the shared buyer's node."""
    anna, bo = browser_pair
    bo.home.stop()
    take_step(anna.home, bo.home, trades["Zange"], "accept")
    assert _claims(anna, trades["Zange"]) - {"address"} == {
        *("progress", "time", "reschedule", "cancel", "confirming")
    }
    take_step(anna.home, bo.home, trades["Zange"], "cancel")
    anna.home.wait_for_state(trades["Zange"], "WITHDRAWN")
    assert _claims(anna, trades["Zange"]) == {"cancelled"}
