"""Saved searches that buy automatically by a rule, and bidding in auction queues."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio
from msgspec import structs
from tests.node.bystanders import assert_hidden
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street
from tests.private_state import stored_bytes, with_database

from passby.node.features.items.provenance_checks import ProvenanceChecker
from passby.node.features.saved_searches._public_offers import PublicOfferNotices
from passby.node.features.saved_searches.auctions import QUEUE_ANSWER_S, QUEUE_REOPENS_S
from passby.node.features.saved_searches.auto_buy import AutoBuy
from passby.node.features.saved_searches.watcher import Wish, Wishes
from passby.node.market.listing import read_listed
from passby.node.market.name_classifier import NameClassifier
from passby.node.messages.message_store import MessageStore
from passby.node.notifications.notice_store import NoticeStore
from passby.node.participant import PrivateData
from passby.node.storage.trade_queries import terms_in
from passby.node.trade.automation_rules import parse_rules
from passby.protocol.direct_messages import MessageKind, QueueTotals, Quote, Seek, Status, compose
from passby.protocol.errors import ConfigError
from passby.protocol.item_event_payloads import Product
from passby.protocol.maker_notice import MakerNotice, NoticeKind
from passby.protocol.trade import Trade, TradeState

TEA: dict[str, Any] = {
    "name": "Tea",
    "category": "food/tea",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
}
TAKE = """
[[take]]
category = "food"
per_day = {per_day}
currency = "EUR"
trades_a_day = {trades}
"""
COLLECT = """
[[collect]]
to = "vouched"
minutes = 40
"""
ACCEPT = """
[[accept]]
to = "vouched"
"""


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


class AutoBuyer:
    """A node whose saved searches buy automatically."""

    def __init__(self, house: Household, folder: Path) -> None:
        self.house = house
        self.taken: list[Trade] = []
        node = house.participant
        self.wishes = Wishes(None, node.market, house.author, house.clock)
        self.notices = NoticeStore(None, house.clock)
        self.bidding = AutoBuy(
            folder / f"{house.name}.taken",
            self.wishes,
            node,
            lambda _wish, trade: self.taken.append(trade),
            _notices=PublicOfferNotices(node, self.notices),
        )

    def want(self, **wish: Any) -> Wish:
        saved = self.wishes.save(read_listed({**TEA, "side": "request", **wish}))
        self.bidding.look()
        return saved

    def total(self, trade: Trade) -> int:
        terms = terms_in(self.house.participant.chains, trade)
        assert terms is not None
        return sum(lot.total_minor for lot in terms.lots)


async def with_rules(house: Household, folder: Path, text: str, *others: Household) -> None:
    path = folder / f"{house.name}.toml"
    path.write_text(text, encoding="utf-8")
    house.private = PrivateData(rules_path=path)
    await house.restart(*others)


async def bid_until(wisher: AutoBuyer, holds: Callable[[], object]) -> None:
    """Run bidding rounds until the condition holds, and then five more."""
    with trio.fail_after(60):
        while not holds():
            await wisher.bidding._seek_all()
            await trio.sleep(0.02)
    for _ in range(5):
        await wisher.bidding._seek_all()
        await trio.sleep(0.02)


def price(minor: int) -> dict[str, Any]:
    return {"price": {"minor": minor, "per_amount": 1, "currency": "EUR"}}


@pytest.mark.slow
async def test_a_saved_search_requests_a_matching_offer_and_the_sellers_rule_accepts_it(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ann, tmp_path, ACCEPT, ben)
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=3), ann)
    await ann.vouch(ben)
    wisher = AutoBuyer(ben, tmp_path)
    lane.nursery.start_soon(wisher.bidding.run)
    wisher.want(amount=2, **price(150))
    lot = await ann.list(**TEA | {"amount": 5})
    await eventually(lambda: len(wisher.taken) == 1)
    trade = await ben.wait_for_trade(wisher.taken[0].id, TradeState.CONFIRMED)
    assert (trade.legs[0].lot, trade.legs[0].amount, wisher.total(trade)) == (lot, 2, 200)
    # The search stays fulfilled after a restart.
    again = AutoBuyer(ben, tmp_path)
    assert [taken.trade for taken in again.bidding._file.read()] == [trade.id]
    more = await ann.list(**TEA)
    await eventually(lambda: ben.has_lot(more))
    await wisher.bidding._seek_all()
    assert len(wisher.taken) == 1


@pytest.mark.slow
async def test_a_saved_search_never_buys_on_a_category_match_alone(
    lane: Street, tmp_path: Path
) -> None:
    """Names that arrive in bulk are classified later. Until then, matching uses the category."""
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ann, tmp_path, ACCEPT, ben)
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=9).replace("food", "tools"))
    await ann.vouch(ben)
    wisher = AutoBuyer(ben, tmp_path)
    wish = wisher.want(name="Ladder", category="tools/ladder", **price(150))
    in_place = TEA | {"category": "tools/ladder"}
    others = [await ann.list(**in_place | {"name": name}) for name in ("Drill", "Zorgle")]
    ladder = await ann.list(**in_place | {"name": "Leiter"})
    await eventually(lambda: all(map(ben.has_lot, (*others, ladder))))
    offers = ben.participant.market.offers
    for lot_id in (*others, ladder):
        lot = offers.get(lot_id)
        assert lot is not None
        offers.insert(structs.replace(lot, kind=None))
    assert {match.offer.id for match in wisher.wishes.matches(wish, 9)} == {*others, ladder}
    assert wisher.bidding._find_lots(wish, wisher.bidding._rule_for(wish)).matches.keys() == {
        ladder
    }
    await bid_until(wisher, lambda: wisher.taken)
    assert [leg.lot for trade in wisher.taken for leg in trade.legs] == [ladder]


@pytest.mark.slow
@pytest.mark.parametrize("value", [price(200), {"name": "Coffee", "category": "food/coffee"}])
async def test_a_saved_search_does_not_buy_a_listing_that_no_longer_matches_after_an_edit(
    lane: Street, tmp_path: Path, value: dict[str, Any]
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ann, tmp_path, ACCEPT, ben)
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=3), ann)
    await ann.vouch(ben)
    wisher = AutoBuyer(ben, tmp_path)
    wish = wisher.want(**price(150))
    lot = await ann.list(**TEA)
    await eventually(lambda: wisher.wishes.matches(wish, 1))
    await wisher.bidding._seek_all()
    newer = await ann.participant.own_offers.change(lot, value)
    await eventually(lambda: ben.has_lot(newer))
    for _ in range(5):
        await wisher.bidding._seek_all()
        await trio.sleep(0.02)
    assert wisher.taken == []
    again = await ann.participant.own_offers.change(newer, {**price(120), "name": "Tea"})
    await eventually(lambda: ben.has_lot(again))
    await bid_until(wisher, lambda: wisher.taken)
    assert [wisher.total(trade) for trade in wisher.taken] == [120]


@pytest.mark.slow
async def test_a_bystander_learns_neither_buyer_nor_price_of_an_automatic_purchase(
    autojump_clock: object, lane: Street, tmp_path: Path
) -> None:
    ann, ben, cleo = await lane.start_connected("ann", "Benedict", "cleo")
    await with_rules(ann, tmp_path, ACCEPT, ben, cleo)
    await with_rules(ben, tmp_path, TAKE.format(per_day=500_000, trades=3), ann)
    await ann.vouch(ben)
    wisher = AutoBuyer(ben, tmp_path)
    wisher.want(**price(200_002))
    await ann.list(**TEA | price(180_001))
    await bid_until(wisher, lambda: wisher.taken)
    trade = await cleo.wait_for_trade(wisher.taken[0].id, TradeState.CONFIRMED)
    assert_hidden(cleo.participant, ben.participant, trade.id, 180_001, 200_002)


@pytest.mark.usefixtures("public_trades")
async def test_a_saved_search_notifies_instead_of_buying_if_the_purchase_would_be_public(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=3), ann)
    wisher = AutoBuyer(ben, tmp_path)
    wish = wisher.want(**price(150))
    lot = await ann.list(**TEA)
    await bid_until(wisher, wisher.notices.latest)
    (notice,) = wisher.notices.latest()
    assert notice.lot == lot.hex()
    assert "everyone would see the purchase" in notice.text
    assert wisher.taken == []
    assert not list(ben.participant.messenger.about(lot))

    await ben.participant.trading.trade_service.propose(lot, 1)
    await bid_until(wisher, lambda: not wisher.bidding._buying[wish.id].seeker.wanted)


@pytest.mark.usefixtures("public_trades")
@pytest.mark.parametrize("has_rule", [True, False])
async def test_a_legacy_saved_search_buys_publicly_only_if_it_had_a_buying_rule_at_the_upgrade(
    lane: Street, tmp_path: Path, has_rule: bool
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    rule = TAKE.format(per_day=1000, trades=3)
    await with_rules(ben, tmp_path, rule if has_rule else "", ann)
    wisher = AutoBuyer(ben, tmp_path)
    stored = msgspec.to_builtins(wisher.want(**price(150)))
    del stored["only_private"]
    wisher.wishes._file.write((msgspec.convert(stored, Wish),))
    await wisher.bidding._seek_all()
    (tmp_path / f"{ben.name}.toml").write_text(rule, encoding="utf-8")
    await ann.list(**TEA)
    await bid_until(wisher, lambda: wisher.taken if has_rule else wisher.notices.latest())
    (notice,) = wisher.notices.latest()
    assert ("still buys" if has_rule else "didn't buy") in notice.text
    assert len(wisher.taken) == has_rule


def test_a_buying_rule_matches_an_explicit_category_or_a_confidently_classified_name() -> None:
    meanings = NameClassifier()
    assert meanings.is_surely_in("Zorgle", "food/jam", "food")
    assert meanings.is_surely_in("Marmelade", "other", "food")
    assert meanings.is_surely_in("Leiter", "other", "tools/ladder")
    assert meanings.is_surely_in("Leiter", "other", None)
    assert not meanings.is_surely_in("Leiter", "other", "food")
    assert not meanings.is_surely_in("Wing chair", "other", "furniture/armchair")
    assert not meanings.is_surely_in("Zorgle", "other", "food")


async def test_a_crash_before_the_trade_is_recorded_does_not_cause_a_second_purchase(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=9), ann)
    lots = [await ann.list(**TEA) for _ in range(2)]
    await eventually(lambda: all(map(ben.has_lot, lots)))

    class Crash(BaseException):
        """Simulates a power failure."""

    def power_cut(_kept: object) -> None:
        if list(wisher.bidding._chains.reader.trades(0)):
            raise Crash

    wisher = AutoBuyer(ben, tmp_path)
    write = wisher.bidding._file.write
    wisher.bidding._file.write = lambda kept: (power_cut(kept), write(kept))[1]  # type: ignore[method-assign]  # simulated crash
    wisher.want()
    with pytest.raises(Crash):
        await bid_until(wisher, lambda: False)
    again = AutoBuyer(ben, tmp_path)
    again.bidding._wishes = wisher.wishes
    await bid_until(again, lambda: [kept for kept in again.bidding._file.read() if kept.trade])
    (trade,) = ben.participant.chains.reader.trades(0)
    assert again.bidding._file.read()[0].trade == trade


async def test_without_a_rule_a_saved_search_only_finds_matches(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    wisher = AutoBuyer(ben, tmp_path)
    lane.nursery.start_soon(wisher.bidding.run)
    wish = wisher.want()
    lot = await ann.list(**TEA)
    await eventually(lambda: ben.has_lot(lot))
    assert [match.offer.id for match in wisher.wishes.matches(wish, 5)] == [lot]
    await wisher.bidding._seek_all()
    assert wisher.taken == []
    assert list(ben.participant.messenger.said(MessageKind.SEEK)) == []


async def test_a_search_for_tea_does_not_buy_eggs_in_the_same_category(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=9), ann)
    wisher = AutoBuyer(ben, tmp_path)
    wish = wisher.want(amount=9, **price(150))
    eggs = await ann.list(**TEA | {"name": "Duck eggs"})
    tea = await ann.list(**TEA | {"name": "Green teas, loose"})
    await eventually(lambda: ben.has_lot(eggs) and ben.has_lot(tea))
    assert {match.offer.id for match in wisher.wishes.matches(wish, 5)} == {tea}
    await bid_until(wisher, lambda: wisher.taken)
    assert [leg.lot for trade in wisher.taken for leg in trade.legs] == [tea]


async def test_a_saved_search_stays_within_its_rules_daily_budget(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=250, trades=9), ann)
    wisher = AutoBuyer(ben, tmp_path)
    lane.nursery.start_soon(wisher.bidding.run)
    lots = [await ann.list(**TEA) for _ in range(4)]
    await eventually(lambda: all(map(ben.has_lot, lots)))
    wisher.want(amount=4)
    await eventually(lambda: len(wisher.taken) == 2)
    await eventually(
        lambda: (
            sum(h.state == "refused" for lot in lots for h in ben.participant.messenger.about(lot))
            == 4
        )
    )
    for _ in range(3):
        await wisher.bidding._seek_all()
    assert [wisher.total(trade) for trade in wisher.taken] == [100, 100]


async def bidding(
    lane: Street, folder: Path, *prices: int, amount: int = 1
) -> tuple[Household, list[AutoBuyer], bytes]:
    """Start an auction with one bidder per maximum price. Return seller, bidders, listing id."""
    names = [f"bidder{number}" for number, _ in enumerate(prices)]
    ann, *others = await lane.start_connected("ann", *names)
    await with_rules(ann, folder, COLLECT, *others)
    wishers = []
    for house, most in zip(others, prices, strict=True):
        await with_rules(house, folder, TAKE.format(per_day=5000, trades=9), ann)
        await ann.vouch(house)
        wisher = AutoBuyer(house, folder)
        wisher.want(**price(most))
        wishers.append(wisher)
        lane.nursery.start_soon(wisher.bidding.run)
    lot = await ann.list(**TEA | {"amount": amount})
    return ann, wishers, lot


def pass_time(lane: Street, ms: int, ann: Household, *wishers: AutoBuyer) -> None:
    houses = (ann, *(wisher.house for wisher in wishers))
    lane.pass_time(ms, *houses)
    ann.participant.auctions.look()
    for wisher in wishers:
        wisher.bidding.look()


def queued_bids(ann: Household, lot: bytes) -> dict[bytes, int]:
    """Return the bids in the seller's auction queue for a listing, keyed by bidder."""
    queued = ann.participant.auctions._queued.get(lot)
    held = queued.counter.queue.held if queued else []
    return {bid.who: bid.worth for bid in held}


@pytest.mark.slow
async def test_the_higher_bidder_wins_without_exceeding_their_maximum(
    lane: Street, tmp_path: Path
) -> None:
    ann, (poor, rich), lot = await bidding(lane, tmp_path, 150, 400)
    # Both have bid, and the lower bidder has reached their maximum.
    await eventually(
        lambda: (
            queued_bids(ann, lot).keys() == {rich.house.author}
            and lot not in poor.wishes.matches(poor.wishes.held()[0], 1)
            and len(list(ann.participant.messenger.heard(MessageKind.SEEK))) == 2
        )
    )
    assert poor.taken == rich.taken == []
    pass_time(lane, 41 * MINUTE_MS, ann, poor, rich)
    await eventually(lambda: len(rich.taken) == 1)
    trade = await rich.house.wait_for_trade(rich.taken[0].id, TradeState.CONFIRMED)
    assert 100 < rich.total(trade) <= 400, "above the price asked, and never above its own"
    assert poor.taken == []
    assert ann.participant.trading.trade_service.trade(trade.id).state is TradeState.CONFIRMED


@pytest.mark.slow
async def test_next_bidder_wins_if_the_winner_does_not_respond(
    lane: Street, tmp_path: Path
) -> None:
    ann, (next_, gone), lot = await bidding(lane, tmp_path, 150, 400)
    # Wait until this bid exceeds the other bidder's maximum, so that it is sure to win.
    await eventually(lambda: queued_bids(ann, lot).get(gone.house.author, 0) > 26)
    await gone.house.stop()
    pass_time(lane, 41 * MINUTE_MS, ann, next_)
    await eventually(
        lambda: gone.house.author in ann.participant.auctions._queued[lot].counter.promised
    )
    pass_time(lane, QUEUE_ANSWER_S * 1000, ann, next_)
    await eventually(lambda: queued_bids(ann, lot).keys() == {next_.house.author})
    pass_time(lane, QUEUE_REOPENS_S * 1000, ann, next_)
    await eventually(lambda: len(next_.taken) == 1)
    await next_.house.wait_for_trade(next_.taken[0].id, TradeState.CONFIRMED)


async def test_a_bid_that_loses_its_place_in_the_auction_queue_is_resent_even_if_unchanged(
    lane: Street, tmp_path: Path
) -> None:
    ann, (ben,), lot = await bidding(lane, tmp_path, 150)
    await eventually(lambda: queued_bids(ann, lot).keys() == {ben.house.author})
    talk = ben.house.participant.messenger
    await eventually(lambda: list(talk.heard(MessageKind.FLOORS)) != [])
    (before,) = talk.said(MessageKind.SEEK)
    body = QueueTotals(held=False, totals=((1, 100),))
    key, at_ms = ann.participant.identity.key, ann.clock() + 1_000
    beaten = compose(key, ben.house.author, at_ms, bytes(16), MessageKind.FLOORS, lot, body)
    assert talk._accept_message(beaten) is Status.TAKEN

    def again() -> bool:
        (now,) = talk.said(MessageKind.SEEK)
        return now.id != before.id and now.body == before.body

    await eventually(again)


async def test_fake_competing_bids_raise_a_bid_at_most_halfway_to_its_maximum(
    lane: Street, tmp_path: Path
) -> None:
    ann, (ben,), lot = await bidding(lane, tmp_path, 500)
    talk = ben.house.participant.messenger
    await eventually(lambda: list(talk.said(MessageKind.SEEK)) != [])

    def bid() -> int:
        (said,) = talk.said(MessageKind.SEEK)
        assert isinstance(said.body, Seek)
        return said.body.total_minor if said.body.amount else 0

    bids = [bid()]
    for number in range(100):
        # The seller claims a higher bid each time.
        body = QueueTotals(held=False, totals=((1, bids[-1] + 1),))
        at_ms = ann.clock() + 1_000 + number
        key = ann.participant.identity.key
        lie = compose(key, ben.house.author, at_ms, bytes(16), MessageKind.FLOORS, lot, body)
        assert talk._accept_message(lie) is Status.TAKEN
        await ben.bidding._seek_all()
        if bid() <= bids[-1]:
            break
        bids.append(bid())
    assert len(bids) > 3, "it does bid against others"
    assert 250 < max(bids) <= 300


async def test_an_auction_refuses_a_strangers_bid_however_high_it_is(
    lane: Street, tmp_path: Path
) -> None:
    ann, (ben,), lot = await bidding(lane, tmp_path, 150)
    await eventually(lambda: queued_bids(ann, lot).keys() == {ben.house.author})
    eve = await lane.open("eve")
    await eve.join(ann)
    await eventually(lambda: eve.has_lot(lot))
    eve.participant.messenger.say(ann.author, MessageKind.SEEK, lot, Seek(1, 10**9, "EUR"))
    await eventually(lambda: [h.state for h in eve.participant.messenger.about(lot)] == ["refused"])
    assert queued_bids(ann, lot).keys() == {ben.house.author}


@pytest.mark.slow
@pytest.mark.parametrize("closes_first", [True, False])
async def test_a_bidder_cannot_win_an_auction_cheaply_by_lowering_the_winning_bid(
    lane: Street, tmp_path: Path, closes_first: bool
) -> None:
    ann, eve = await lane.start_connected("ann", "eve")
    await with_rules(ann, tmp_path, COLLECT, eve)
    await ann.vouch(eve)
    lot = await ann.list(**TEA)
    await eventually(lambda: eve.has_lot(lot))
    collecting, talk = ann.participant.auctions, eve.participant.messenger

    async def seek(total_minor: int) -> None:
        message = talk.say(ann.author, MessageKind.SEEK, lot, Seek(1, total_minor, "EUR"))
        await eventually(lambda: message in list(ann.participant.messenger.heard(MessageKind.SEEK)))

    await seek(10_000)
    assert queued_bids(ann, lot) == {eve.author: 9_901}
    if closes_first:
        pass_time(lane, 41 * MINUTE_MS, ann)
        await eventually(lambda: eve.author in collecting._queued[lot].counter.promised)
    lane.pass_time(1, eve)
    await seek(0)
    if not closes_first:
        assert queued_bids(ann, lot) == {}
        pass_time(lane, 41 * MINUTE_MS, ann)
    quoted = [said.body for said in ann.participant.messenger.said(MessageKind.QUOTE)]
    assert [body.total_minor for body in quoted if isinstance(body, Quote)] == (
        [10_000] if closes_first else []
    )


async def test_bids_are_not_stored_on_disk(lane: Street, tmp_path: Path) -> None:
    ann, (ben,), lot = await bidding(lane, tmp_path, 150)
    await eventually(lambda: queued_bids(ann, lot).keys() == {ben.house.author})
    talk = ben.house.participant.messenger
    await eventually(lambda: list(talk.heard(MessageKind.FLOORS)) != [])
    store = MessageStore(with_database(tmp_path / "store") / "talk.json")
    for stored in talk.every():
        store.keep(stored.message, stored.state)
    await store.save()
    assert list(store)
    assert not stored_bytes(tmp_path / "store/talk.json")


@pytest.mark.parametrize(
    "text",
    [
        '[[take]]\ncategory = "food"',
        '[[take]]\nper_day = -1\ncurrency = "EUR"\ntrades_a_day = 1',
        '[[take]]\nper_day = 1\ncurrency = "euro"\ntrades_a_day = 1',
        '[[take]]\nper_day = 1\ncurrency = "EUR"\ntrades_a_day = 1000',
        '[[collect]]\nto = "everybody"\nminutes = 1',
        '[[collect]]\nto = "vouched"\nminutes = 0',
    ],
)
def test_buying_and_auction_rules_with_missing_or_invalid_fields_are_refused(text: str) -> None:
    with pytest.raises(ConfigError):
        parse_rules(text, "rules.toml")


@pytest.mark.slow
async def test_a_saved_search_skips_recalled_items(lane: Street, tmp_path: Path) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=3), ann)
    ProvenanceChecker(ben.participant, ben.things, ben.makers.concerned.recalls)
    mint = await ann.makers.minting.mint(Product(name="Tea", batch="7"), ["1"])
    (tea,) = await ann.makers.minting.make(mint, ["1"])
    recall = MakerNotice(kind=NoticeKind.RECALL, maker="Ann", text="Glass.", batch="7")
    await ann.makers.notify(recall, ann.clock() + 60 * MINUTE_MS)
    recalled = await ann.list(**TEA | price(10), thing=(await ann.things.publish(tea)).hex())
    plain = await ann.list(**TEA)
    await eventually(lambda: ben.has_lot(recalled) and ben.has_lot(plain))
    await eventually(lambda: ben.makers.concerned.recalls(mint.product, None))
    wisher = AutoBuyer(ben, tmp_path)
    wisher.want(amount=2, **price(150))
    await bid_until(wisher, lambda: len(wisher.taken) + len(wisher.bidding._warned) == 2)
    assert [trade.legs[0].lot for trade in wisher.taken] == [plain]


@pytest.mark.slow
async def test_a_saved_search_without_a_price_limit_buys_only_in_the_currency_of_its_buying_rule(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await with_rules(ben, tmp_path, TAKE.format(per_day=1000, trades=3).replace("EUR", "GBP"), ann)
    lots = {
        code: await ann.list(**TEA | {"price": {"minor": 100, "per_amount": 1, "currency": code}})
        for code in ("USD", "GBP")
    }
    await eventually(lambda: all(map(ben.has_lot, lots.values())))
    wisher = AutoBuyer(ben, tmp_path)
    wish = wisher.want(amount=2, price={"minor": 10**9, "per_amount": 2, "currency": "EUR"})
    await eventually(lambda: len(wisher.wishes.matches(wish, 5)) == 2)
    await bid_until(wisher, lambda: wisher.taken)
    assert [trade.legs[0].lot for trade in wisher.taken] == [lots["GBP"]]
