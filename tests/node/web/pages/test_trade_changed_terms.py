"""If terms change between review and confirmation, nobody owes more than they were shown.

Each term is changed during the review, and each way to confirm is tried: the API, a page without
JavaScript, and a terminal. The tests use two real nodes.
"""

from __future__ import annotations

import html
import re
import shlex
import time
from typing import Any, Final

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.confirmation_clients import ApiClient, Page, Terminal

from passby.geo.cells import cell_at, cell_text
from passby.node.api.terms_snapshot import seen_in_lot, seen_in_trade
from passby.node.cli import run
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.protocol.errors import ChangedError, Exit

pytestmark = pytest.mark.e2e

HOUR_MS: Final = 3_600_000
ELSEWHERE: Final = cell_text(cell_at(52.36, 4.91))
EURO: Final = {"minor": 1200, "per_amount": 1, "currency": "EUR"}
CHANGE_NOTICE: Final = (
    r"\bnow\b|has changed|has been renamed|new date has been proposed"
    r"|Choose a quantity from 1 to 2|no longer available"
)


def _tomorrow(hour: int) -> dict[str, int]:
    day_ms = (time.time_ns() // 1_000_000 // (24 * HOUR_MS) + 2) * 24 * HOUR_MS
    return {"from_ms": day_ms + hour * HOUR_MS, "until_ms": day_ms + (hour + 2) * HOUR_MS}


def _changes() -> dict[str, dict[str, Any]]:
    """Return the seller's possible edits, keyed by the term that each changes."""
    return {
        "price": {"price": {**EURO, "minor": 2000}},
        "currency": {"price": {**EURO, "minor": 1200, "currency": "GBP"}},
        "amount": {"amount": 2},
        "unit": {"unit": "GRM", "amount": 3},
        "day": {"window": _tomorrow(18)},
        "place": {"cell": ELSEWHERE},
        "name": {"name": "Umbrella stand"},
        "deposit": {"text": "You leave 50 euro with me until it is back"},
        "loan": {"lent_s": 86_400},
    }


def _offered(anna: Browser, bo: Browser, name: str = "Vase") -> dict[str, Any]:
    """Have Anna offer three vases at 12 euro each; return them as Bo sees them."""
    lot = publish_listing(anna, name=name, amount=3, price=EURO, window=_tomorrow(10))
    wait_for_listing(bo, lot)
    found: dict[str, Any] = bo.home.get(f"/v1/lots/{lot}")
    return found


def _changed(anna: Browser, bo: Browser, lot: str, changes: dict[str, Any]) -> None:
    """Have Anna edit the listing, and wait until the edit reaches Bo's node."""
    before = bo.home.get(f"/v1/lots/{lot}")
    anna.home.post(f"/v1/lots/{lot}/edit", {"changes": changes})
    wait_for("the change", lambda: bo.home.get(f"/v1/lots/{lot}") != before)


def _requests_for(bo: Browser, lot: str) -> list[dict[str, Any]]:
    """Return Bo's requests for a listing."""
    trades = bo.home.get("/v1/trades")["trades"]
    return [leg for trade in trades for leg in trade["legs"] if leg["first"] == lot]


class RequestScenario:
    """A scenario in which the seller edits an offer while the buyer reviews a request for it."""

    name = "Vase"

    def __init__(self, anna: Browser, bo: Browser) -> None:
        self.anna, self.bo = anna, bo
        self.lot = _offered(anna, bo, self.name)

    def look(self, way: str) -> ApiClient | Page | Terminal:
        lot = self.lot
        path, thing = lot["id"], f"/thing/{lot['id']}"
        if way == "program":
            shown = seen_in_lot(lot, lot["remaining"], lot["at_ms"])
            return ApiClient(self.bo, "/v1/trades", {"lot": path, "request": ""}, shown)
        if way == "page":
            return Page(self.bo, thing, f"{thing}/ask")
        return Terminal(self.bo, f"buy {path[:12]}")

    def change(self, value: str) -> None:
        _changed(self.anna, self.bo, self.lot["id"], _changes()[value])

    def agreed(self) -> object:
        return _requests_for(self.bo, self.lot["id"])


class SwapScenario(RequestScenario):
    """A scenario in which the seller edits an offer while the buyer reviews a swap for it."""

    def __init__(self, anna: Browser, bo: Browser) -> None:
        super().__init__(anna, bo)
        self.lamp = publish_listing(bo, name="Lamp")
        # A terminal first shows any earlier change.
        _changed(anna, bo, self.lot["id"], {"text": "They are blue"})
        self.lot = bo.home.get(f"/v1/lots/{self.lot['id']}")

    def look(self, way: str) -> ApiClient | Page | Terminal:
        lot = self.lot
        if way == "terminal":
            return Terminal(self.bo, f"swap {self.lamp[:12]} for {lot['id'][:12]}")
        body = {"lot": lot["id"], "given": [{"lot": self.lamp}], "even": True, "request": ""}
        with pytest.raises(ChangedError) as shown:
            self.bo.home.post("/v1/trades", {**body, "seen": None})
        return ApiClient(self.bo, "/v1/trades", body, shown.value.now)


class BidScenario(RequestScenario):
    """A scenario in which the buyer sends a new bid while the seller reviews the previous one."""

    name = "Mirror"

    def __init__(self, anna: Browser, bo: Browser) -> None:
        super().__init__(anna, bo)
        self._bid(3000, 3)

    def _bid(self, total_minor: int, amount: int) -> None:
        lot = self.lot["id"]
        before = _bids(self.anna, lot)
        self.bo.home.post("/v1/bids", {"lot": lot, "total_minor": total_minor, "amount": amount})
        wait_for("the bid", lambda: _bids(self.anna, lot) != before)

    def look(self, way: str) -> ApiClient | Page | Terminal:
        lot, thing = self.lot["id"], f"/thing/{self.lot['id']}"
        if way == "program":
            said = [{"total_minor": 3000, "amount": 3}]
            body = {"about": lot, "lot": lot, "total_minor": 3000}
            return ApiClient(self.anna, "/v1/quotes", body, said)
        if way == "page":
            return Page(self.anna, thing, r"/price-offers/\w+/accept")
        return Terminal(self.anna, f"accept {self.lot['name']}")

    def change(self, value: str) -> None:
        self._bid(*{"price": (2000, 3), "amount": (2900, 2)}[value])

    def agreed(self) -> object:
        return [
            one
            for one in self.bo.home.get("/v1/quotes")["quotes"]
            if one["about"] == self.lot["id"]
        ]


class RescheduleScenario(RequestScenario):
    """A scenario in which the seller changes a proposed pickup time while the buyer reviews it."""

    def __init__(self, anna: Browser, bo: Browser) -> None:
        super().__init__(anna, bo)
        self.trade = bo.home.post("/v1/trades", {"lot": self.lot["id"], "request": ""})["id"]
        anna.home.wait_for_trade(self.trade)
        anna.home.post(f"/v1/trades/{self.trade}/accept")
        bo.home.wait_for_state(self.trade, "CONFIRMED")
        self._ask(12)

    def _ask(self, hour: int) -> None:
        path, until_ms = f"/v1/trades/{self.trade}", _tomorrow(hour)["until_ms"]
        self.anna.home.post(f"{path}/later", {"until_ms": until_ms})
        wait_for("the day", lambda: self._asked() == [until_ms])

    def _asked(self) -> list[int]:
        trade = self.bo.home.get(f"/v1/trades/{self.trade}")
        return [one["until_ms"] for one in trade["asked_later"]]

    def look(self, way: str) -> ApiClient | Page | Terminal:
        if way == "program":
            shown = [{"until_ms": self._asked()[-1]}]
            return ApiClient(self.bo, f"/v1/trades/{self.trade}/later", {}, shown)
        if way == "page":
            return Page(self.bo, f"/trade/{self.trade}", f"/trade/{self.trade}/another-day")
        return Terminal(self.bo, f"later {self.trade[:12]}")

    def change(self, value: str) -> None:
        assert value == "day"
        self._ask(18)

    def agreed(self) -> object:
        return self.bo.home.get(f"/v1/trades/{self.trade}")["put_off_until_ms"]


TABLE: Final = [
    (step, way, value)
    for step, ways, values in (
        (RequestScenario, ("program", "page", "terminal"), tuple(_changes())),
        (SwapScenario, ("program", "terminal"), ("amount", "day", "place", "name", "deposit")),
        (BidScenario, ("program", "page", "terminal"), ("price", "amount")),
        (RescheduleScenario, ("program", "page", "terminal"), ("day",)),
    )
    for way in ways
    for value in values
]

QUANTITY_REFUSALS = {"amount": "Only 2 pc left", "unit": "measured in g, not in pc"}
"""`buy` sends the quantity that it showed, so it fails if that can no longer be ordered."""
TABLE = [
    (step, way, value)
    for step, way, value in TABLE
    if not (step is RequestScenario and way == "terminal" and value in QUANTITY_REFUSALS)
]


@pytest.mark.long
@pytest.mark.parametrize(("value", "refusal"), QUANTITY_REFUSALS.items())
def test_buy_sends_no_request_if_the_confirmed_quantity_is_no_longer_available(
    value: str, refusal: str, browser_pair: tuple[Browser, Browser]
) -> None:
    matter = RequestScenario(*browser_pair)
    with Terminal(matter.bo, f"buy {matter.lot['id'][:12]} --amount all") as shown:
        matter.change(value)
        assert refusal in shown.yes()
    assert not matter.agreed()


@pytest.mark.long
@pytest.mark.parametrize(("step", "way", "value"), TABLE)
def test_a_confirmation_applies_only_to_the_terms_that_were_shown(
    step: type[RequestScenario], way: str, value: str, browser_pair: tuple[Browser, Browser]
) -> None:
    matter = step(*browser_pair)
    with matter.look(way) as shown:
        matter.change(value)
        told = shown.yes()
        assert re.search(CHANGE_NOTICE, told)
        assert not matter.agreed()
        assert shown.yes() == ""
    assert wait_for("the yes", matter.agreed)


def test_an_api_request_that_omits_the_seen_field_uses_the_current_terms(
    browser_pair: tuple[Browser, Browser],
) -> None:
    lot = _offered(*browser_pair)["id"]
    _changed(*browser_pair, lot, _changes()["price"])
    browser_pair[1].home.post("/v1/trades", {"lot": lot})
    (leg,) = _requests_for(browser_pair[1], lot)
    assert leg["total_minor"] == 6000


def _refused(home: LocalNode, path: str, **body: Any) -> str:
    """Post a step that must be refused because its terms changed, and return the error."""
    with pytest.raises(ChangedError) as refused:
        home.post(path, body)
    return refused.value.message


def test_a_step_is_refused_if_the_trade_changed_since_it_was_seen(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = (one.home for one in browser_pair)
    lot = _offered(*browser_pair)["id"]
    asked = bo.post("/v1/trades", {"lot": lot, "amount": 3})
    path = f"/v1/trades/{asked['id']}"
    anna.wait_for_trade(asked["id"])
    by_anna = seen_in_trade(anna.get(path))

    # Withdrawing a request leaves no mark, but cancelling an agreed trade shows who did it.
    taken_back = seen_in_trade(bo.get(path), "cancel")
    anna.post(f"{path}/accept", {"seen": by_anna})
    for each in (anna, bo):
        each.wait_for_state(asked["id"], "CONFIRMED")
    assert "status of this trade has changed" in _refused(bo, f"{path}/cancel", seen=taken_back)

    # Anna proposes one day, and then another while Bo is reading.
    days = [_tomorrow(hour)["until_ms"] for hour in (10, 18)]
    for number, until_ms in enumerate(days, 1):
        anna.post(f"{path}/later", {"until_ms": until_ms})
        wait_for("the day", lambda number=number: len(bo.get(path)["talk"]) == number)  # type: ignore[misc]
        if number == 1:
            friday = seen_in_trade(bo.get(path), "later")
    assert "A new date has been proposed" in _refused(bo, f"{path}/later", seen=friday)
    assert bo.get(path)["put_off_until_ms"] is None
    bo.post(f"{path}/later", {"seen": seen_in_trade(bo.get(path), "later")})
    assert bo.get(path)["put_off_until_ms"] == days[1]

    # Only two of three arrived, so the earlier confirmation would now give up a third.
    anna.post(f"{path}/handover", {"code": bo.get(path)["code"]})
    bo.wait_for_state(asked["id"], "IN_CUSTODY")
    handed = seen_in_trade(anna.get(path), "paid")
    bo.post(f"{path}/receive", {"amount": 2})
    anna.wait_for_state(asked["id"], "DISPUTED")
    assert "status of this trade has changed" in _refused(anna, f"{path}/accept", seen=by_anna)
    assert "The amount of “Vase” has changed from 3 pc to 2 pc." in _refused(
        anna, f"{path}/paid", seen=handed
    )
    anna.post(f"{path}/paid", {"seen": seen_in_trade(anna.get(path), "paid")})


def test_a_bid_and_a_quote_are_refused_if_the_seen_terms_changed(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = _offered(anna, bo)
    shown = seen_in_lot(lot, 3, lot["at_ms"])
    bid = {"lot": lot["id"], "total_minor": 3000, "amount": 3}
    bo.home.post("/v1/bids", bid | {"seen": shown})
    wait_for("the bid", lambda: _bids(anna, lot["id"]))
    (first,) = _bids(anna, lot["id"])
    bo.home.post("/v1/bids", bid | {"total_minor": 2000})
    wait_for("the next bid", lambda: _bids(anna, lot["id"])[0] != first)
    answer = {"about": lot["id"], "lot": lot["id"], "total_minor": 3000}
    was = [{"total_minor": first["total_minor"], "amount": first["amount"]}]
    assert "from 30.00 EUR to 20.00 EUR" in _refused(anna.home, "/v1/quotes", **answer, seen=was)

    _changed(anna, bo, lot["id"], {"price": {**EURO, "minor": 900}})
    assert "from 36.00 EUR to 27.00 EUR" in _refused(bo.home, "/v1/bids", **bid, seen=shown)
    bo.home.post("/v1/bids", bid | {"total_minor": 2500, "seen": shown})


def _bids(who: Browser, lot: str) -> list[dict[str, Any]]:
    return [one for one in who.home.get("/v1/quotes")["bids"] if one["about"] == lot]


def _fields(page: str, form: str = "") -> dict[str, str]:
    """Return a form's hidden `seen` field, which holds the trade terms shown to the user."""
    (shown,) = re.findall(form + r'.*?name="seen" value="([^"]+)"', page, re.DOTALL)[:1]
    return {"seen": html.unescape(shown)}


def test_the_trade_page_accepts_only_the_terms_that_it_shows(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = _offered(anna, bo)["id"]
    trade = bo.post(f"/thing/{lot}/ask", amount="2").location
    anna.home.wait_for_trade(trade.rpartition("/")[2])
    taken_back = _fields(bo.get(trade).page, "/no")
    for page in ("/", trade):
        assert '"total_minor":2400' in _fields(anna.get(page).page)["seen"]
    assert anna.post(f"{trade}/yes", **_fields(anna.get(trade).page)).status == 303
    bo.home.wait_for_state(trade.rpartition("/")[2], "CONFIRMED")
    refused = bo.post(f"{trade}/no", **taken_back)
    assert (refused.status, "status of this trade has changed" in page_text(refused)) == (409, True)
    assert bo.post(f"{trade}/no", **_fields(refused.page, "/no")).status == 303
    bo.home.wait_for_state(trade.rpartition("/")[2], "CANCELLED")


def _run_cli(who: Browser, line: str) -> None:
    assert run([*line.split(), "--home", str(who.home.home.path)]) == 0


def test_a_request_is_accepted_at_the_reduced_price_that_the_buyer_was_told(
    browser_pair: tuple[Browser, Browser],
) -> None:
    """The seller cuts the price after the request, and accepts in the CLI or the web app."""
    anna, bo = browser_pair
    for says_yes in (
        lambda trade: _run_cli(anna, f"accept {trade[:12]}"),
        lambda trade: anna.post(f"/trade/{trade}/yes", **_fields(anna.get(f"/trade/{trade}").page)),
    ):
        lot = publish_listing(anna, name="Curtains", price={**EURO, "minor": 1500})
        wait_for_listing(bo, lot)
        trade = bo.home.post("/v1/trades", {"lot": lot, "request": ""})["id"]
        anna.home.wait_for_trade(trade)
        _run_cli(anna, f"edit {lot[:12]} 2 euro cheaper")
        wait_for("the price", lambda lot=lot: bo.home.get("/v1/quotes")["quotes"])  # type: ignore[misc]
        says_yes(trade)

        def agreed(lot: str = lot) -> list[int]:
            trades = bo.home.get("/v1/trades")["trades"]
            agreed = [one["legs"][0] for one in trades if one["state"] == "CONFIRMED"]
            return [leg["total_minor"] for leg in agreed if leg["first"] == lot]

        assert wait_for("the yes", agreed) == [1300]


def test_a_suggested_command_never_pays_more_than_the_price_shown_with_it(
    browser_pair: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]
) -> None:
    anna, bo = browser_pair
    lot = _offered(anna, bo)["id"]
    home = ["--home", str(bo.home.home.path)]
    assert run(["buy", lot[:12], *home]) == Exit.USAGE
    told = capsys.readouterr().err
    assert "12.00 EUR each" in told
    (line,) = re.findall(r"passby (trade propose .+)", told)
    _changed(anna, bo, lot, {"price": {**EURO, "minor": 2000}})
    assert run(shlex.split(line)) == Exit.REFUSED
    assert "The price of “Vase” has changed from 12.00 EUR to 20.00 EUR." in capsys.readouterr().err
    assert _requests_for(bo, lot) == []
    assert run(shlex.split(line.replace("12.00", "20.00"))) == 0


def test_a_seller_is_told_before_accepting_that_the_listed_price_has_risen(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = _offered(anna, bo)["id"]
    trade = bo.home.post("/v1/trades", {"lot": lot, "amount": 1, "request": ""})["id"]
    anna.home.wait_for_trade(trade)
    _changed(anna, bo, lot, {"price": {**EURO, "minor": 2000}})
    for page in ("/", f"/trade/{trade}"):
        assert "€12 (now listed at €20)" in anna.read(page)
    with Terminal(anna, f"accept {trade[:12]}") as typed:
        assert (
            "They pay 12.00 EUR, the price at the time of their request. The current price"
            " is 20.00 EUR."
        ) in typed.shown
        typed.answer("n")
    assert anna.home.get(f"/v1/trades/{trade}")["state"] == "PROPOSED"
