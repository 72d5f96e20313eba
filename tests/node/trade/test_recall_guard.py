"""However a user enters a trade, they are warned of a product recall before they sign.

To cover a new way, write a function that takes a `Scene` and add it to `WAYS`.
"""

from __future__ import annotations

import csv
import html
import re
import shlex
import time
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

import pytest
from tests.node.trade.recalled_goods import RECALL, Goods, offer_goods, plain_offer
from tests.node.web.browsers import Browser, page_text, publish_listing
from tests.node.web.conftest import browser_pair as browser_pair  # noqa: PLC0414 - a fixture

from passby.node.cli import run
from passby.node.cli.offer_fast_path import offered_at_once
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import RecalledError

pytestmark = pytest.mark.e2e


class Attempt(NamedTuple):
    """A user's attempt to enter a trade for recalled goods.

    Attributes:
        user: the node that must not be committed yet.
        shown: the text that its user saw.
        go_ahead: acknowledges the recall as that text suggests, which must commit the user.
        binding: the type of the ledger entry that commits the user.
    """

    user: LocalNode
    shown: str
    go_ahead: Callable[[], object]
    binding: str = "propose"


class Scene:
    """A product recall scenario with a seller who makes the goods (Anna) and a buyer (Bo)."""

    goods: Goods
    earlier_trades: tuple[str, ...] = ()
    """Trades made during test setup, which `signed` ignores."""

    def __init__(self, both: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]) -> None:
        self.seller, self.buyer = (browser.home for browser in both)
        # Sign in again, because a node's app gets a new port when a test restarts it.
        self.seller_app, self.buyer_app = Browser(self.seller), Browser(self.buyer)
        self._capsys = capsys

    def offer(self, name: str = "honey", **fields: Any) -> str:
        self.goods = offer_goods(self.seller, self.buyer, name, **fields)
        return self.goods.lot

    def recall(self) -> None:
        self.goods.recall(self.seller, self.buyer)

    def recalled_offer(self, name: str = "honey", **fields: Any) -> str:
        self.offer(name, **fields)
        self.recall()
        return self.goods.lot

    def cli(self, user: LocalNode, line: str, exit_code: int = 0) -> str:
        self._capsys.readouterr()
        actual = run([*shlex.split(line), "--home", str(user.home.path)])
        output = "".join(self._capsys.readouterr())
        assert actual == exit_code, output
        return output

    def command(self, user: LocalNode, line: str, binding: str = "propose") -> Attempt:
        """Assert that a CLI command is refused. Return an attempt that can add `--anyway`."""
        shown = self.cli(user, line, 2)
        assert "--anyway" in shown
        return Attempt(user, shown, lambda: self.cli(user, f"{line} --anyway"), binding)

    def form(
        self, app: Browser, page: str, action: str, binding: str = "propose", **fields: str
    ) -> Attempt:
        """Assert that a page shows the recall above a form, then submit the form."""
        above, button, _ = app.get(page).page.partition(f'action="{action}"')
        assert button
        assert RECALL in above
        question = app.post(action, **fields)
        return Attempt(
            app.home,
            page_text(question),
            lambda: app.post(action, **_hidden(question.page)),
            binding,
        )

    def automatic(self, user: LocalNode, go_ahead: str, binding: str = "propose") -> Attempt:
        """Wait for the recall notification that a node sends instead of trading automatically."""
        shown = self.notification(user)
        return Attempt(user, shown, lambda: self.cli(user, f"{go_ahead} --anyway"), binding)

    def notification(self, user: LocalNode) -> str:
        """Wait for a recall notification about the offer or its trade, and return its text."""
        texts = wait_for(
            "a notification",
            lambda: [
                notice["text"]
                for notice in user.get("/v1/news")["notices"]
                if (notice["kind"], notice["lot"]) == ("recall", self.goods.lot)
            ],
        )
        return " ".join(texts)

    def propose(self, **fields: Any) -> str:
        trade: str = self.buyer.post("/v1/trades", {"lot": self.goods.lot, **fields})["id"]
        self.seller.wait_for_trade(trade)
        return trade

    def recall_ids(self) -> list[str]:
        report = self.buyer.get(f"/v1/lots/{self.goods.lot}/history")
        return [recall["id"] for recall in report["recalls"]]

    def bid(self) -> str:
        """Have the buyer bid on the offer, and return the command's output."""
        shown = self.cli(self.buyer, f"bid {self.goods.lot} 4 euro")
        wait_for(
            "the bid",
            lambda: any(
                bid["about"] == self.goods.lot for bid in self.seller.get("/v1/quotes")["bids"]
            ),
        )
        return shown

    def quote(self) -> str:
        """Have the seller answer a bid, and return the quote's id once the buyer has it."""
        lot = self.goods.lot
        self.bid()
        self.seller.post("/v1/quotes", {"about": lot, "lot": lot, "total_minor": 400})
        return self.received_quote()

    def received_quote(self) -> str:
        quotes = wait_for(
            "the quote",
            lambda: [
                quote["id"]
                for quote in self.buyer.get("/v1/quotes")["quotes"]
                if quote["lot"] == self.goods.lot
            ],
        )
        return str(quotes[0])

    def signed(self, user: LocalNode, binding: str) -> int:
        """Count the user's entries of type `binding` in the open trades for the goods."""
        me = user.get("/v1/id")["author"]
        return sum(
            (entry["author"], entry["type"]) == (me, binding)
            for trade in user.get("/v1/trades", state="open")["trades"]
            if any(leg["first"] == self.goods.lot for leg in trade["legs"])
            and trade["id"] not in self.earlier_trades
            for entry in user.get(f"/v1/trades/{trade['id']}")["entries"]
        )


def _hidden(page: str) -> dict[str, str]:
    fields = re.findall(r'<input type="hidden" name="([^"]+)" value="([^"]*)">', page)
    return {name: html.unescape(value) for name, value in fields}


@pytest.fixture
def scene(
    browser_pair: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]
) -> Iterator[Scene]:
    scene = Scene(browser_pair, capsys)
    yield scene
    for node in (scene.seller, scene.buyer):
        node.home.rules_path.unlink(missing_ok=True)


def _buy(scene: Scene) -> Attempt:
    return scene.command(scene.buyer, f"buy {scene.recalled_offer()} --yes")


def _api(scene: Scene) -> Attempt:
    scene.recalled_offer()
    with pytest.raises(RecalledError) as refusal:
        scene.propose(acknowledged_recalls=["ab" * 32])
    ids = [recall["id"] for recall in refusal.value.recalls]
    return Attempt(
        scene.buyer, refusal.value.message, lambda: scene.propose(acknowledged_recalls=ids)
    )


def _barcode_only(scene: Scene) -> Attempt:
    gtin = "4012345678901"
    lot = plain_offer(scene.seller, scene.buyer, "syrup", gtin=gtin)
    scene.goods = Goods(scene.seller, "syrup", "", "", lot)
    scene.seller.post("/v1/own-notices", {"kind": "recall", "text": RECALL, "gtin": gtin})
    wait_for("the mark", lambda: "(possibly recalled) syrup" in scene.cli(scene.buyer, "book"))
    assert "possibly recalled" in scene.cli(scene.buyer, f"show {lot}")
    return scene.command(scene.buyer, f"propose {lot}")


def _bid(scene: Scene) -> Attempt:
    scene.recalled_offer("mustard")
    assert RECALL in scene.bid()
    assert RECALL in scene.cli(scene.seller, "accept mustard")
    scene.received_quote()
    assert RECALL in scene.cli(scene.buyer, "quotes")
    return scene.command(scene.buyer, "accept mustard")


def _quote(scene: Scene) -> Attempt:
    scene.recalled_offer()
    return scene.command(scene.buyer, f"propose --quote {scene.quote()}")


def _swap_for_recalled(scene: Scene) -> Attempt:
    lot = scene.recalled_offer()
    own = plain_offer(scene.buyer, scene.seller, "lamp")
    return scene.command(scene.buyer, f"swap {own} for {lot}")


def _swap_recalled_away(scene: Scene) -> Attempt:
    lot = scene.recalled_offer()
    other = plain_offer(scene.buyer, scene.seller, "vase")
    return scene.command(scene.seller, f"swap {lot} for {other}")


def _accept_swap(scene: Scene) -> Attempt:
    lot = scene.recalled_offer()
    other = plain_offer(scene.buyer, scene.seller, "stool")
    body = {"lot": other, "given": [{"lot": lot}], "even": True}
    body |= {"acknowledged_recalls": scene.recall_ids()}
    trade = scene.seller.post("/v1/trades", body)["id"]
    scene.buyer.wait_for_trade(trade)
    attempt = scene.command(scene.buyer, f"accept {trade}", "reserve")
    return attempt._replace(
        go_ahead=lambda: (attempt.go_ahead(), scene.buyer.wait_for_state(trade, "CONFIRMED"))
    )


def _listing_page(scene: Scene) -> Attempt:
    path = f"/thing/{scene.recalled_offer()}"
    return scene.form(scene.buyer_app, path, f"{path}/ask")


def _quote_in_messages(scene: Scene) -> Attempt:
    lot, quote = scene.recalled_offer(), scene.quote()
    (thread,) = scene.buyer.get("/v1/threads", text=lot)["threads"]
    page = f"/messages/{thread['id']}"
    return scene.form(scene.buyer_app, page, f"/price-offers/{quote}/accept", back=page)


def _quote_for_a_wanted_listing(scene: Scene) -> Attempt:
    """Try to accept a quote for a wanted listing, using the button in the chat."""
    lot = scene.recalled_offer("quinces")
    request = publish_listing(scene.buyer_app, side="request", name="quinces")
    wait_for("the request", lambda: request in str(scene.seller.get("/v1/book", side="request")))
    scene.seller.post("/v1/quotes", {"about": request, "lot": lot, "total_minor": 400})
    quote = scene.received_quote()
    (thread,) = scene.buyer.get("/v1/threads", text="quinces")["threads"]
    page = f"/messages/{thread['id']}"
    return scene.form(scene.buyer_app, page, f"/thing/{lot}/take", quote=quote)


def _accept_page(scene: Scene) -> Attempt:
    scene.recalled_offer()
    path = f"/trade/{scene.propose(acknowledged_recalls=scene.recall_ids())}"
    return scene.form(scene.seller_app, path, f"{path}/yes", "reserve")


def _on_the_way(scene: Scene, name: str, **fields: Any) -> str:
    """Give the buyer a route and saved search, and return the id of a matching recalled offer."""
    scene.cli(scene.buyer, "route add --from 52.375,4.86 --to 52.375,4.92 --days daily --at 7:30")
    scene.cli(scene.buyer, f"wish save {name}")
    return scene.recalled_offer(name, **fields)


def _pickup(scene: Scene) -> Attempt:
    return scene.command(scene.buyer, f"route request {_on_the_way(scene, 'ketchup')}")


def _pickup_page(scene: Scene) -> Attempt:
    app, path = scene.buyer_app, f"/routes/pickups/{_on_the_way(scene, 'vinegar')}"
    action = html.unescape(re.findall(rf'action="({path}/request[^"]*)"', app.get(path).page)[0])
    question = app.post(action)
    assert html.escape(action) in question.page
    return Attempt(
        app.home, page_text(question), lambda: app.post(action, **_hidden(question.page))
    )


def _pickup_at_a_falling_price(scene: Scene) -> Attempt:
    now_ms = time.time_ns() // 1_000_000
    knots = [[now_ms, 90_000], [now_ms + 5 * 86_400_000, 100]]
    price = {"minor": 90_000, "per_amount": 1, "currency": "EUR", "knots": knots}
    lot = _on_the_way(scene, "olives", price=price)
    return scene.command(scene.buyer, f"route request {lot}")


def _accept_rule(scene: Scene) -> Attempt:
    scene.seller.home.rules_path.write_text('[[accept]]\nto = "vouched"\ncategory = "food/tea"\n')
    scene.offer("tea", category="food/tea")
    scene.buyer.wait_for_state(scene.propose(), "CONFIRMED")  # the rule works without a recall
    scene.recalled_offer("tea", category="food/tea")
    trade = scene.propose(acknowledged_recalls=scene.recall_ids())
    return scene.automatic(scene.seller, f"accept {trade}", "reserve")


def _waiting_list(scene: Scene) -> Attempt:
    scene.offer()
    first, second = scene.propose(), scene.propose()
    scene.earlier_trades = (first,)
    scene.seller.post(f"/v1/trades/{first}/accept")
    scene.seller.post(f"/v1/trades/{second}/queue")
    scene.buyer.wait_for_state(first, "CONFIRMED")
    scene.recall()
    scene.seller.post(f"/v1/trades/{first}/cancel")
    return scene.automatic(scene.seller, f"accept {second}", "reserve")


def _saved_search(scene: Scene) -> Attempt:
    rule = '[[take]]\nper_day = 1000\ncurrency = "EUR"\ntrades_a_day = 3\n'
    scene.buyer.home.rules_path.write_text(rule)
    lot = scene.recalled_offer("coffee")
    scene.cli(scene.buyer, "wish save coffee --price 6EUR")
    return scene.automatic(scene.buyer, f"propose {lot}")


def _lowered_price(scene: Scene) -> Attempt:
    lot = scene.recalled_offer()
    ids = scene.recall_ids()
    trade = scene.propose(acknowledged_recalls=ids)
    scene.earlier_trades = (trade,)
    scene.cli(scene.seller, f"edit {lot} --price 3EUR")
    scene.cli(scene.seller, f"accept {trade} --anyway")
    return scene.automatic(scene.buyer, f"propose {lot}")


def _recall_after_proposal(scene: Scene) -> Attempt:
    scene.offer()
    trade = scene.propose()
    scene.recall()
    scene.cli(scene.seller, f"accept {trade} --anyway")
    scene.buyer.wait_for_state(trade, "RESERVED")
    assert f"accept {trade[:8]} --anyway" in scene.cli(scene.buyer, f"trade show {trade}")
    return scene.automatic(scene.buyer, f"accept {trade}", "confirm")


def _subscribe(scene: Scene, maker: LocalNode, name: str, gtin: str) -> None:
    """Give the buyer a product of `maker` and a subscription to its refills."""
    codes = maker.home.path / f"{name}.csv"
    scene.cli(maker, f"maker mint --serials A1..A2 --name {name} --gtin {gtin} --out {codes}")
    with codes.open(newline="") as file:
        scene.cli(scene.buyer, f"thing add {next(csv.DictReader(file))['code']}")
    scene.cli(maker, f"maker refill {name} --price 6EUR --every '2 months'")
    wait_for("the refill offer", lambda: _refill(scene, name))
    scene.cli(scene.buyer, f"refill subscribe {name}")
    wait_for("the maker's listing", lambda: not _refill(scene, name)["is_maker_distant"])


def _refill(scene: Scene, name: str) -> dict[str, Any]:
    refills = scene.buyer.get("/v1/refills")["refills"]
    return next((refill for refill in refills if refill["name"] == name), {})


def _refill_from_a_neighbour(scene: Scene) -> Attempt:
    """Try to request a neighbour's offer that is recalled while the refills page is open."""
    folder, now_ms = scene.buyer.home.path.with_name("Cem"), time.time_ns() // 1_000_000
    maker = LocalNode(folder, "Cem", scene.buyer.cell, free_ports(1)[0], now_ms)
    maker.start()
    try:
        maker.wait_until_up()
        maker.post("/v1/join", {"address": scene.buyer.get("/v1/invite")["link"]})
        _subscribe(scene, maker, "cocoa", "4012345678918")
    finally:
        maker.stop()
    app, action = scene.buyer_app, f"/thing/{scene.offer('cocoa')}/ask"
    wait_for("the surplus", lambda: action in app.get("/refills").page)
    form = app.get("/refills").page.partition(action)[2].partition("</form>")[0]
    scene.recall()
    wait_for("its removal", lambda: action not in app.get("/refills").page)
    question = app.post(action, **_hidden(form))
    return Attempt(
        app.home, page_text(question), lambda: app.post(action, **_hidden(question.page))
    )


def _recalled_refills(scene: Scene, name: str, gtin: str) -> str:
    """Have the seller recall a product whose refills the buyer gets. Return the listing's id."""
    _subscribe(scene, scene.seller, name, gtin)
    (source,) = wait_for("the refills", lambda: _refill(scene, name)["sources"])
    scene.goods = Goods(scene.seller, name, "", "", source["lot"]["id"])
    scene.seller.post("/v1/own-notices", {"kind": "recall", "text": RECALL, "gtin": gtin})
    wait_for("the mark", lambda: _refill(scene, name)["sources"][0]["lot"]["warning"])
    return scene.goods.lot


def _refill_from_the_maker(scene: Scene) -> Attempt:
    _recalled_refills(scene, "descaler", "4012345678925")
    return scene.command(scene.buyer, "refill order descaler --maker --confirm 6EUR")


def _refill_from_the_maker_page(scene: Scene) -> Attempt:
    app, action = scene.buyer_app, f"/thing/{_recalled_refills(scene, 'ink', '4012345678932')}/ask"
    form = app.get("/refills").page.partition(action)[2].partition("</form>")[0]
    assert "recall" in form.partition("<button")[0].casefold()
    question = app.post(action, **_hidden(form))
    return Attempt(
        app.home, page_text(question), lambda: app.post(action, **_hidden(question.page))
    )


def _inventory_rule(scene: Scene) -> Attempt:
    """Try to accept a quote for a request that an inventory rule has published."""
    scene.buyer.home.rules_path.write_text(
        '[[when]]\nthing = "lentils"\nbelow = "50 %"\nthen = "ask"\namount = "1 piece"\n'
        'price = "6 EUR"\nalone = true\nper_month = "20 EUR"\n'
    )
    lot = scene.recalled_offer("lentils")
    scene.cli(scene.buyer, "thing add 4 pieces lentils")
    scene.cli(scene.buyer, "thing use lentils 3 pieces")
    (request,) = wait_for(
        "the rule's request",
        lambda: scene.seller.get("/v1/book", side="request", text="lentils")["lots"],
    )
    scene.cli(scene.seller, f"quote {request['id']} --lot {lot} --price 5EUR")
    scene.received_quote()
    return scene.command(scene.buyer, "accept lentils")


WAYS: Final[dict[str, Callable[[Scene], Attempt]]] = {
    "buy": _buy,
    "api": _api,
    "barcode only": _barcode_only,
    "bid": _bid,
    "quote": _quote,
    "swap for a recalled item": _swap_for_recalled,
    "swap a recalled item away": _swap_recalled_away,
    "accept a swap": _accept_swap,
    "listing page": _listing_page,
    "quote in messages": _quote_in_messages,
    "quote for a wanted listing": _quote_for_a_wanted_listing,
    "accept in the app": _accept_page,
    "accept rule": _accept_rule,
    "waiting list": _waiting_list,
    "saved search": _saved_search,
    "lowered price": _lowered_price,
    "on your way": _pickup,
    "on your way in the app": _pickup_page,
    "on your way at a falling price": _pickup_at_a_falling_price,
    "refill from a neighbour": _refill_from_a_neighbour,
    "refill from the maker": _refill_from_the_maker,
    "refill from the maker in the app": _refill_from_the_maker_page,
    "inventory rule": _inventory_rule,
    "recall after the proposal": _recall_after_proposal,
}


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
def test_every_way_to_trade_recalled_goods_shows_a_warning_before_anything_is_signed(
    scene: Scene, way: str
) -> None:
    attempt = WAYS[way](scene)
    assert RECALL in attempt.shown
    assert scene.signed(attempt.user, attempt.binding) == 0
    attempt.go_ahead()
    wait_for("the commitment", lambda: scene.signed(attempt.user, attempt.binding) == 1)


def test_a_recall_before_pickup_notifies_both_parties_and_offers_to_cancel(scene: Scene) -> None:
    scene.offer()
    trade = scene.propose()
    scene.seller.post(f"/v1/trades/{trade}/accept")
    scene.buyer.wait_for_state(trade, "CONFIRMED")
    scene.goods.recall()
    for user in (scene.buyer, scene.seller):
        assert scene.notification(user).count(RECALL) == 1
        assert RECALL in scene.cli(user, "news")
        assert re.search(f"recalled +passby trade show {trade[:8]}", scene.cli(user, "status"))
    shown = scene.cli(scene.buyer, f"trade show {trade}")
    assert shown.index(RECALL) < shown.index("your pickup code")
    assert RECALL in scene.buyer_app.read("/")
    page = scene.buyer_app.get(f"/trade/{trade}/words").page
    assert page.index(RECALL) < page.index('id="slip"')
    (cancel,) = re.findall(r"To cancel the trade: passby (trade cancel \w+)", shown)
    scene.cli(scene.buyer, cancel)
    scene.seller.wait_for_state(trade, "CANCELLED")


def test_an_acknowledged_product_recall_stays_acknowledged_after_a_restart(scene: Scene) -> None:
    scene.recalled_offer()
    trade = scene.propose(acknowledged_recalls=scene.recall_ids())
    scene.buyer.stop()
    scene.buyer.start()
    scene.buyer.wait_until_up()
    scene.cli(scene.seller, f"accept {trade} --anyway")
    scene.buyer.wait_for_state(trade, "CONFIRMED")
    wait_for("the recall", lambda: scene.buyer.get(f"/v1/trades/{trade}")["recalls"])


def test_offering_an_item_named_like_a_recalled_item_asks_whether_it_is_the_same(
    scene: Scene,
) -> None:
    seller, app = scene.seller, scene.seller_app
    scene.cli(seller, f"close {scene.recalled_offer('plum jam')}")
    question = "plum jam has been recalled. Is this the item you’re listing?"
    assert offered_at_once(["sell jam for 2 euro", "--home", str(seller.home.path)]) is None
    shown = scene.cli(seller, "offer jam 2 euro", 2)
    assert question in shown
    (hint,) = re.findall(r"passby (item offer .* --anyway)", shown)
    assert f"has recalled this item: {RECALL}\n" in scene.cli(seller, hint)
    assert "Listed: " in scene.cli(seller, "offer jam 2 euro --not-recalled")
    assert "Listed: " in scene.cli(seller, "offer jam funnel 2 euro")
    page = app.post("/offer", what="jam", way="give")
    assert question in page_text(page)
    assert app.post("/offer", **_hidden(page.page), not_recalled="yes").status == 303


def test_the_history_of_a_resold_item_counts_its_previous_owner(scene: Scene) -> None:
    seller, buyer = scene.seller, scene.buyer
    scene.goods = Goods(seller, "drill", "", "", plain_offer(seller, buyer, "drill"))
    trade = scene.propose()
    seller.post(f"/v1/trades/{trade}/accept")
    seller.wait_for_state(trade, "CONFIRMED")
    code = wait_for("the code", lambda: buyer.get(f"/v1/trades/{trade}")["code"])
    seller.post(f"/v1/trades/{trade}/handover", {"code": code})
    wait_for("the handover", lambda: buyer.get(f"/v1/trades/{trade}")["legs"][0]["handed_over"])
    for line in (f"receive {trade}", f"thing keep {trade}", "thing offer drill 25 euro"):
        scene.cli(buyer, line)
    (lot,) = (lot["id"] for lot in buyer.get("/v1/book", own=1, text="drill")["lots"])
    seller.wait_for_offer(lot)
    for shown in (
        scene.cli(seller, f"thing history {lot}"),
        scene.seller_app.read(f"/thing/{lot}", whole="1"),
    ):
        assert "t least 2 owners" in shown
        assert "Nothing earlier is known." in shown
