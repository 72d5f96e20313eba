"""Reviews of private purchases: who is named, what is counted, and what needs consent."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio
from tests.node.networks import eventually
from tests.node.street import Household, Street
from tests.node.trade.test_pending_ratings import agree, hand_over
from tests.node.trust.test_reputation import lane, settled_trade

from passby.node.api.people import PeopleApi
from passby.node.participant import PrivateData
from passby.node.storage._trade_signing import RevealError
from passby.node.storage.trade_queries import terms_in
from passby.node.trade.handover import revealing_receipts
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState

__all__ = ["lane"]


async def _rate(
    rater: Household, trade: bytes, stars: int, text: str | None = None, *, reveal: bool = False
) -> None:
    await rater.participant.trading.pending_ratings.give(trade, stars, text, reveal_buyer=reveal)


def _reviews(reader: Household, name: str) -> list[tuple[str | None, int, str]]:
    reviews = PeopleApi(reader.participant).reviews(name)["reviews"]
    return [(review["name"], review["stars"], review["status"]) for review in reviews]


@pytest.mark.slow
async def test_bystanders_see_a_private_buyers_review_but_do_not_count_it_in_the_rating(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await cem.vouch(ann)
    await cem.vouch(ben)
    trade = await settled_trade(ann, ben)
    await _rate(ben, trade, 2, "Leaks")
    await _rate(ann, trade, 4)
    await eventually(lambda: _reviews(ann, "ann") == [("ben", 2, "counted")])
    assert (await PeopleApi(ann.participant).reply(trade.hex(), "Sorry"))["name_hidden"]
    await eventually(lambda: _reviews(ben, "ben") == [("ann", 4, "counted")])
    await PeopleApi(ben.participant).reply(trade.hex(), "Thanks")

    people = PeopleApi(cem.participant)
    await eventually(lambda: any(review["reply"] for review in people.reviews("ann")["reviews"]))
    assert _reviews(cem, "ann") == [("Private buyer", 2, "unnamed")]
    await eventually(lambda: people.reputation("ann")["trust"] == 1)
    seller, buyer = people.reputation("ann"), people.reputation("ben")
    assert (seller["stars"], seller["reviews"], seller["counted_reviews"]) == (None, 1, 0)
    assert (seller["trades"], seller["private_sales"], seller["counterparties"]) == (1, 1, 0)
    assert (buyer["trades"], buyer["reviews"]) == (0, 0)
    assert set(cem.participant.reputations.trust) == {ann.author}


@pytest.mark.slow
async def test_the_people_api_does_not_treat_a_private_trades_key_as_a_person(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    trade = await settled_trade(ann, ben)
    await cem.wait_for_trade(trade, TradeState.SETTLED)
    chain = cem.participant.trading.trade_service.trade(trade).taker.hex()
    await eventually(lambda: cem.participant.chains.heads.keys() >= {ann.author, ben.author})
    assert PeopleApi(cem.participant).vouches()["strangers"]["authors"] == 2
    for household in (ann, ben, cem):
        people = PeopleApi(household.participant)
        assert not people.is_person(chain)
        for text in (chain, chain[:12], "Private buyer"):
            for request in (people.reputation, people.reviews, people.follow):
                with pytest.raises(RefusedError):
                    request(text)
            with pytest.raises(RefusedError):
                await people.vouch(text)


@pytest.mark.slow
@pytest.mark.parametrize("revealer", ["buyer", "seller"])
async def test_either_party_can_reveal_a_private_buyer_without_revealing_the_price(
    lane: Street, revealer: str
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await cem.vouch(ann)
    await cem.vouch(ben)
    trade = await settled_trade(ann, ben)
    await cem.wait_for_trade(trade, TradeState.SETTLED)
    await _rate(ben, trade, 5, reveal=revealer == "buyer")
    await _rate(ann, trade, 3, "Late", reveal=revealer == "seller")

    await eventually(lambda: _reviews(cem, "ann") == [("ben", 5, "counted")])
    await eventually(lambda: _reviews(cem, "ben") == [("ann", 3, "counted")])
    people = PeopleApi(cem.participant)
    assert not people.reviews("ann")["reviews"][0]["name_hidden"]
    seller = people.reputation("ann")
    assert (seller["trades"], seller["private_sales"], seller["counterparties"]) == (1, 0, 1)
    seen = cem.participant.trading.trade_service.trade(trade)
    assert terms_in(cem.participant.chains, seen) is None
    assert seen.legs[0].paid_minor == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_named", [True, False])
async def test_a_pending_rating_remembers_whether_to_reveal_the_buyer_across_a_restart(
    lane: Street, tmp_path: Path, *, is_named: bool
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ben.stop()
    ben.private = PrivateData(ratings_path=tmp_path / "ratings.json")
    await ben.start()
    await ben.join(ann)
    trade = await agree(ann, ben, await ann.list(), 400)
    await hand_over(ann, ben, trade)
    with pytest.raises(UsageError, match="too long"):
        await _rate(ben, trade, 5, "\N{RED APPLE}" * 1000, reveal=True)
    await _rate(ben, trade, 5, reveal=is_named)
    await ben.participant.trading.trade_service.receive(trade, None)
    await ben.restart(ann)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    name = "ben" if is_named else "Private buyer"
    await eventually(lambda: [review[0] for review in _reviews(cem, "ann")] == [name])


async def test_a_device_without_the_trade_key_needs_consent_to_sign_steps_that_reveal_the_buyer(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await agree(ann, ben, await ann.list(), 400)
    await hand_over(ann, ben, trade)
    chains, service = ben.participant.chains, ben.participant.trading.trade_service
    monkeypatch.setattr(chains.private_trades, "key_of", lambda _chain: None)
    head = chains.head_seq(ben.author)
    with pytest.raises(RevealError):
        await service.receive(trade, None)
    with pytest.raises(RevealError):
        await _rate(ben, trade, 5)
    await trio.testing.wait_all_tasks_blocked()
    assert chains.head_seq(ben.author) == head

    with revealing_receipts(is_agreed=True):
        await service.receive(trade, None)
    assert chains.head_seq(ben.author) == head + 1
