"""An older node does not treat incidents, such as a short delivery, as protocol violations."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.people import PeopleApi
from passby.node.trust.invite_redemption import InviteAnswer
from passby.node.trust.reputation import rate
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TradeState

pytestmark = [pytest.mark.e2e, pytest.mark.long]

DAY_MS, DAY_S = 86_400_000, 86_400
EGGS: dict[str, Any] = {
    "side": "offer",
    "name": "Eggs",
    "category": "food/eggs",
    "unit": "H87",
    "amount": 12,
    "price": {"minor": 0, "per_amount": 1, "currency": "EUR"},
}
LADDER = EGGS | {"name": "Ladder", "category": "tools/ladder", "amount": 1, "lent_s": 2 * DAY_S}


class Pair:
    """A current node (Ann) and one on an older release (Bo), whose clocks advance together."""

    def __init__(self, here: Street, ann: Household, bo: OldReleaseNode) -> None:
        self.here, self.ann, self.bo = here, ann, bo

    def pass_time(self, ms: int) -> None:
        self.here.pass_time(ms, self.ann)
        self.bo.set_clock_offset(self.here.clock.ahead_ms)

    async def both_see(self, trade: bytes, state: TradeState) -> None:
        """Wait until both see a trade in the same state, and assert that it has no faults."""
        assert not (await self.ann.wait_for_trade(trade, state)).faults
        assert not (await self.bo.wait_for_trade(trade.hex(), str(state)))["faults"]

    async def bo_takes(self, **what: Any) -> bytes:
        """Have Ann publish a listing, Bo request it, and Ann accept."""
        lot = (await self.ann.list(**what)).hex()
        await self.bo.until(lambda: self.bo.client.call("GET", f"/v1/lots/{lot}"))
        trade = bytes.fromhex((await self.bo.post("/v1/trades", lot=lot))["id"])
        await self.ann.wait_for_trade(trade, TradeState.PROPOSED)
        await self.ann.participant.desk.accept(trade)
        await self.both_see(trade, TradeState.CONFIRMED)
        return trade

    async def bo_gets(self, trade: bytes, **amount: int) -> None:
        """Hand the goods over to the older node's user, who confirms the amount received."""
        path = f"/v1/trades/{trade.hex()}"
        code = (await self.bo.get(path))["code"]
        await self.ann.participant.desk.handover(trade, code, None)
        await self.both_see(trade, TradeState.IN_CUSTODY)
        await self.bo.post(f"{path}/receive", **amount)
        await self.both_see(trade, TradeState.SETTLED)

    def incidents(self, trade: bytes) -> list[tuple[str, bool]]:
        node = self.ann.participant
        found = node.reputations.marks_in(node.desk.trade(trade))
        return [(str(mark.kind), mark.is_put_right) for mark in found]


async def test_an_older_node_does_not_treat_trade_incidents_as_protocol_violations(
    first_release: Release, tmp_path: Path
) -> None:
    bo = OldReleaseNode(first_release, tmp_path / "bo", "Bo", "52.377,4.884")
    async with bo.running(), street(Libp2pNetworkFactory(), tmp_path) as here:
        ann = await here.open("ann")
        link = (await bo.get("/v1/invite"))["link"]
        assert (await ann.participant.joining.join(link))[1] is InviteAnswer.WELCOME
        pair = Pair(here, ann, bo)
        eggs = await pair.bo_takes(**EGGS)
        await pair.bo_gets(eggs, amount=10)
        assert pair.incidents(eggs) == [("less_came", True)]
        await reply_to_review(pair, eggs)
        await return_loan_before_receipt(pair)
        ladder = await pair.bo_takes(**LADDER)
        await pair.bo_gets(ladder)
        missed = await pair.bo_takes(**EGGS | {"name": "Duck eggs"})
        pair.pass_time(8 * DAY_MS)
        await pair.both_see(missed, TradeState.NO_SHOW)
        assert pair.incidents(missed) == [("nobody_came", False)]
        assert pair.incidents(ladder) == [("late", False)]
        desk = ann.participant.desk
        code = desk.return_code(desk.trade(ladder))
        await bo.post(f"/v1/trades/{ladder.hex()}/return", code=code)
        await pair.both_see(ladder, TradeState.RETURNED)
        assert pair.incidents(ladder) == [("late", True)]
    assert not bo.logged_problems()
    former = first_release.audit(bo.ledger, here.clock())
    assert (former.exit_code, former.trades, former.findings) == (0, 4, [])
    today = audit_ledger(tmp_path / "ann.db", here.clock())
    assert (today.exit_code, len(today.findings)) == (0, 3)
    assert all("trade incident" in finding for finding in today.findings)


async def return_loan_before_receipt(pair: Pair) -> None:
    """Have Ann borrow an item from Bo and return it before she has confirmed receipt."""
    ann, bo, desk = pair.ann, pair.bo, pair.ann.participant.desk
    (listed,) = (await bo.post("/v1/lots", lots=[LADDER | {"name": "Drill"}]))["results"]
    lot = bytes.fromhex(listed["id"])
    await eventually(lambda: ann.has_lot(lot))
    trade = (await desk.propose(lot, 1)).id
    path = f"/v1/trades/{trade.hex()}"
    await bo.wait_for_trade(trade.hex(), "PROPOSED")
    await bo.post(f"{path}/accept")
    await pair.both_see(trade, TradeState.CONFIRMED)
    await bo.post(f"{path}/handover", code=ann.code(trade))
    await pair.both_see(trade, TradeState.IN_CUSTODY)
    await desk.give_back(trade, (await bo.get(path))["return_code"])
    await pair.both_see(trade, TradeState.RETURNED)
    assert (await bo.get(path))["legs"][0]["received"]
    assert pair.incidents(trade) == []


async def reply_to_review(pair: Pair, trade: bytes) -> None:
    """Reply to the older node's review. That node ignores the reply as a duplicate rating."""
    node, path = pair.ann.participant, f"/v1/trades/{trade.hex()}"
    people = PeopleApi(node)
    await pair.bo.post(f"{path}/rate", stars=2, text="Two were missing")
    await rate(node.chains, node.desk.trade(trade), 4, "Punctual")
    await eventually(lambda: people.reviews()["total"] == 1)
    await people.reply(trade.hex(), "Sorry")
    reply = node.chains.reader.noted(EntryType.RATING, trade, node.chains.author)[1].entry.id
    await pair.bo.until(lambda: pair.bo.client.call("GET", f"/v1/ledger/entries/{reply.hex()}"))
    ratings = (await pair.bo.get(path))["ratings"]
    assert sorted(rating["text"] for rating in ratings) == ["Punctual", "Two were missing"]
