"""Trades linked to a wanted listing, which closes once the goods have been received."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, MINUTE_MS, Household, Street, street

from passby.node.api.limits import API_LIST_MAX
from passby.node.api.messages import MessagesApi
from passby.node.api.trades import ProposeBody, StepBody, TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.node.participant import PrivateData
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

WANTED: dict[str, Any] = BRAKE_FLUID | {"side": "request", "amount": 473}
FREE: dict[str, Any] = {"minor": 0, "per_amount": 1, "currency": "EUR"}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def trades_api(household: Household) -> TradesApi:
    node = household.participant
    return TradesApi(node, MessagesApi(node), WitnessesApi(node))


def has_request(household: Household, request: bytes) -> bool:
    return request in household.participant.market.requests


async def handed_over(
    lister: Household, taker: Household, proposed: dict[str, Any], amount: int | None = None
) -> None:
    trade = bytes.fromhex(proposed["id"])
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await lister.participant.trading.trade_service.accept(trade)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), amount)
    await taker.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await trades_api(taker).step(proposed["id"], "receive", StepBody())


@pytest.mark.slow
async def test_a_wanted_listing_is_closed_once_the_goods_are_received(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    proposed = await trades_api(ben).propose(ProposeBody(lot.hex()))
    assert proposed["request"] == request.hex()
    assert proposed["legs"][0]["amount"] == 473
    await handed_over(ann, ben, proposed)
    await eventually(lambda: not has_request(ben, request) and not has_request(ann, request))


@pytest.mark.slow
async def test_a_wanted_listing_stays_open_until_the_full_amount_is_received(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    await handed_over(ann, ben, await trades_api(ben).propose(ProposeBody(lot.hex(), 400)))
    assert has_request(ben, request)
    await handed_over(ann, ben, await trades_api(ben).propose(ProposeBody(lot.hex(), 73)))
    await eventually(lambda: not has_request(ben, request))


async def test_a_match_is_capped_at_the_offers_per_person_limit(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    swap = [{"category": "other", "unit": "H87", "amount": 1}]
    shared, swapped = await ann.list(per_person=100), await ann.list(price=FREE, swap=swap)
    await eventually(
        lambda: ben.has_lot(shared) and ben.has_lot(swapped) and has_request(ben, request)
    )
    matches = ben.participant.market.matches(request, 9)
    assert [(match.offer.id, match.amount) for match in matches] == [(shared, 100)]
    proposed = await trades_api(ben).propose(ProposeBody(shared.hex(), request=request.hex()))
    assert proposed["legs"][0]["amount"] == 100


@pytest.mark.slow
async def test_a_wanted_listing_stays_open_for_the_remainder_after_a_partial_handover(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    await handed_over(ann, ben, await trades_api(ben).propose(ProposeBody(lot.hex())), 200)
    assert has_request(ben, request)
    await eventually(lambda: ben.remaining(lot) == BRAKE_FLUID["amount"] - 200)
    rest = await trades_api(ben).propose(ProposeBody(lot.hex()))
    assert (rest["request"], rest["legs"][0]["amount"]) == (request.hex(), 273)
    await handed_over(ann, ben, rest)
    await eventually(lambda: not has_request(ben, request))


async def test_accepting_a_quote_for_a_different_product_does_not_fulfil_the_wanted_listing(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED | {"name": "Ladder"})
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ann, request))
    about, own = (ann.participant.chains.reader.record(one) for one in (request, lot))
    assert about is not None
    assert own is not None
    ann.participant.trading.quotes.quote(
        about, own, None, 1, ann.clock() + MINUTE_MS, "as good as new"
    )
    await eventually(lambda: len(ben.participant.trading.quotes.open()) == 1)
    [message] = ben.participant.trading.quotes.open()
    assert (await trades_api(ben).propose(ProposeBody(quote=message.id.hex())))["request"] is None


async def test_a_purchase_is_linked_to_the_users_wanted_listing_among_a_thousand_by_others(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    requests = ben.participant.market.requests
    own = requests.get(request)
    assert own is not None
    dearer = msgspec.structs.replace(own.price, minor=10 * own.price.minor)
    for number in range(API_LIST_MAX):
        other = {"id": number.to_bytes(32), "author": bytes(32), "price": dearer}
        requests.insert(msgspec.structs.replace(own, **other))
    proposed = await trades_api(ben).propose(ProposeBody(lot.hex()))
    assert proposed["request"] == request.hex()


async def test_proposing_a_zero_amount_is_refused_even_if_a_wanted_listing_has_an_amount(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    with pytest.raises(RefusedError):
        await trades_api(ben).propose(ProposeBody(lot.hex(), 0))


@pytest.mark.slow
async def test_a_purchase_is_not_linked_to_a_wanted_listing_if_ambiguous_or_the_user_opts_out(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    desk = trades_api(ben)
    assert (await desk.propose(ProposeBody(lot.hex(), request="")))["request"] is None
    other = await ben.list(**WANTED)
    await eventually(lambda: has_request(ben, other))
    assert (await desk.propose(ProposeBody(lot.hex())))["request"] is None
    named = await desk.propose(ProposeBody(lot.hex(), request=other.hex()))
    assert named["request"] == other.hex()
    with pytest.raises(RefusedError, match="not one of your open requests"):
        await desk.propose(ProposeBody(lot.hex(), request=lot.hex()))
    ladder = await ben.list(**WANTED | {"name": "Ladder"})
    await eventually(lambda: has_request(ben, ladder))
    with pytest.raises(RefusedError, match="doesn't match that request"):
        await desk.propose(ProposeBody(lot.hex(), request=ladder.hex()))


@pytest.mark.slow
async def test_a_wanted_listing_is_closed_even_if_the_node_stopped_right_after_the_receipt(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ben.stop()
    ben.private = PrivateData(fulfilled_path=tmp_path / "fulfilled.json")
    await ben.start()
    await ben.join(ann)
    request = await ben.list(**WANTED)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    trade = bytes.fromhex((await trades_api(ben).propose(ProposeBody(lot.hex())))["id"])
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)

    async def hang(_trade: bytes) -> None:
        await trio.sleep_forever()

    ben.participant.trading.fulfilled_requests.see_goods = hang  # type: ignore[method-assign]
    await ben.participant.trading.trade_service.receive(trade, None)
    assert has_request(ben, request)
    await ben.restart(ann)
    await eventually(lambda: not has_request(ben, request) and not has_request(ann, request))


async def test_a_purchase_is_linked_to_its_wanted_listing_even_if_the_offer_is_unclassified(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    saw = {"name": "Saw", "gtin": None, "unit": "H87", "amount": 1}
    request = await ben.list(**saw, side="request", category="tools/saw")
    lot = await ann.list(**saw, category="other")
    await eventually(lambda: ben.has_lot(lot) and has_request(ben, request))
    offers = ben.participant.market.offers
    offers.insert(msgspec.structs.replace(offers.get(lot), kind=None))  # as after a restart
    assert (await trades_api(ben).propose(ProposeBody(lot.hex())))["request"] == request.hex()
