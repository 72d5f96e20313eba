"""Current nodes use every new feature over TCP, and an older node penalises none of it.

The older node is a real daemon from Git history, in its own process. All clocks advance together,
so that hours and days pass between the steps.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import (
    CANCELLED_FINDING,
    MISSING_ENTRIES_FINDING,
    OldReleaseNode,
)
from tests.mixed_versions.releases import Release
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import HOME, Household, Street, street

from passby.geo.cells import cell_at, cell_text
from passby.node.messages.delivery import TALK_PROTOCOL
from passby.node.participant import NETWORK_ID, PrivateData
from passby.node.trust.invite_redemption import InviteAnswer
from passby.protocol.direct_messages import DeviceRequest, DeviceResponse, MessageKind, MessageText
from passby.protocol.limits import ORDER_MAX
from passby.protocol.trade import Trade, TradeState

pytestmark = [pytest.mark.e2e, pytest.mark.long]

HOUR_MS, DAY_MS, DAY_S = 3_600_000, 86_400_000, 86_400
NEXT_STREET = cell_at(52.381, 4.884)
JAM: dict[str, Any] = {
    "name": "Jam",
    "category": "food/jam",
    "unit": "H87",
    "amount": 6,
    "price": {"minor": 300, "per_amount": 1, "currency": "EUR"},
}
EGGS = JAM | {"side": "offer", "name": "Eggs", "category": "food/eggs", "amount": 12}


class MixedNetwork:
    """A test network of two current nodes (Ann and Cleo) and one on an older release (Bo)."""

    def __init__(self, here: Street, ann: Household, cleo: Household, bo: OldReleaseNode) -> None:
        self.here, self.ann, self.cleo, self.bo = here, ann, cleo, bo
        self.bo_key = bo.home.ledger_key().public
        self.bo_peer = ""
        self.connected_s: dict[Household, float] = {}

    async def join_bo(self, *guests: Household) -> None:
        """Have current nodes join or rejoin the older node with its invite link."""
        for guest in guests:
            link = (await self.bo.get("/v1/invite"))["link"]
            peer, answer = await guest.participant.joining.join(link)
            assert answer is InviteAnswer.WELCOME
            self.bo_peer = peer
            self.connected_s[guest] = guest.network.connected_since()[peer]

    def pass_time(self, ms: int) -> None:
        """Advance all clocks together."""
        self.here.pass_time(ms, self.ann, self.cleo)
        self.bo.set_clock_offset(self.here.clock.ahead_ms)

    async def wait_for_listings_at_bo(
        self, *lots: tuple[str, int, int], side: str = "offer"
    ) -> None:
        """Wait until the older node sees exactly these listings: (name, remaining, price)."""
        ann = self.ann.author.hex()

        def finds() -> bool:
            book = self.bo.client.call("GET", "/v1/book", query={"side": side})["lots"]
            shown = [
                (lot["name"], lot["remaining"], lot["price"]["minor"])
                for lot in book
                if lot["author"] == ann
            ]
            return shown == list(lots)

        await self.bo.until(finds)

    async def request_as_bo(self, lot: bytes, amount: int, **more: int) -> bytes:
        """Have the older node request a listing. Return the trade once the seller has it."""
        asked = await self.bo.post("/v1/trades", lot=lot.hex(), amount=amount, **more)
        trade = bytes.fromhex(asked["id"])
        await self.ann.wait_for_trade(trade, TradeState.PROPOSED)
        return trade

    def bo_genesis(self) -> bytes:
        """Return the id of the older node's first entry, which inter-device messages refer to."""
        record = self.ann.participant.chains.reader.record_at(self.bo_key, 1)
        assert record is not None
        return record.entry.id

    async def bo_lists_eggs(self) -> bytes:
        """Have the older node publish an offer. Return its id once Ann's node has it."""
        (listed,) = (await self.bo.post("/v1/lots", lots=[EGGS]))["results"]
        lot = bytes.fromhex(listed["id"])
        await eventually(lambda: self.ann.has_lot(lot))
        return lot

    async def wait_for_message_at_bo(self, trade: bytes, words: str) -> None:
        """Wait until the older node has received a message about a trade."""

        def has_message() -> bool:
            talk = self.bo.client.call("GET", f"/v1/trades/{trade.hex()}")["talk"]
            return any(said.get("text") == words for said in talk)

        await self.bo.until(has_message)

    async def both_see(self, trade: bytes, state: TradeState) -> Trade:
        """Wait until both versions see a trade in the same state, and assert it has no faults."""
        seen = await self.ann.wait_for_trade(trade, state)
        assert not seen.faults
        assert not (await self.bo.wait_for_trade(trade.hex(), str(state)))["faults"]
        return seen

    async def assert_no_penalties(self) -> None:
        """Assert that no node has penalised or disconnected another."""
        peers = (await self.bo.get("/v1/peers"))["peers"]
        scores = {peer["peer_id"]: peer["score"] for peer in peers}
        for one in (self.ann, self.cleo):
            assert scores[one.network.peer_id] == 0
            assert one.network.gate.standing.worst(9, 0) == []
            assert self.connected_s[one] in one.network.connected_since().values()


async def test_an_older_node_treats_no_new_feature_as_misbehaviour(
    first_release: Release, tmp_path: Path
) -> None:
    bo = OldReleaseNode(first_release, tmp_path / "bo", "Bo", "52.377,4.884")
    dora = OldReleaseNode(first_release, tmp_path / "dora", "Dora", "52.376,4.884")
    async with bo.running(), street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, cleo = (Household(here, name, HOME, NETWORK_ID) for name in ("ann", "cleo"))
        for one in (ann, cleo):
            one.private = PrivateData(offers_path=tmp_path / f"{one.name}.offers")
            await one.start()
        await cleo.join(ann)
        lane = MixedNetwork(here, ann, cleo, bo)
        await lane.join_bo(ann, cleo)
        jam = await edit_offer(lane)
        await edit_request(lane)
        trade = await accept_late_then_cancel(lane, jam)
        await cancel_as_buyer(lane)
        await reschedule_handover(lane, jam)
        await send_inter_device_messages(lane, trade)
        await lane.assert_no_penalties()
        await change_location(lane, jam)
        await trade_both_ways(lane, jam)
        await lane.assert_no_penalties()
        dora.set_clock_offset(here.clock.ahead_ms)
        async with dora.running():
            await sync_late_joiner(lane, dora)
        await provoke_penalty(lane)
    assert not bo.logged_problems()
    assert not dora.logged_problems()
    # Every node has every chain.
    for ledger in (tmp_path / "ann.db", tmp_path / "cleo.db", bo.ledger, dora.ledger):
        today = audit_ledger(ledger, here.clock())
        assert (today.exit_code, today.trades) == (0, 5)
        assert [CANCELLED_FINDING in finding for finding in today.findings] == [True, True]
    for ledger in (bo.ledger, dora.ledger):
        former = first_release.audit(ledger, here.clock())
        assert (former.exit_code, former.trades) == (3, 5)
        assert former.findings == 2 * [f"incomplete {MISSING_ENTRIES_FINDING}"]


def left(household: Household, lot: bytes) -> int:
    """Return a listing's remaining amount in a node's order book, or 0 if it is not there."""
    found = household.participant.market.offers.get(lot)
    return found.remaining if found else 0


async def edit_offer(lane: MixedNetwork) -> bytes:
    """Edit, pause and resume an offer. The older node never sees more than one version of it."""
    ann, own = lane.ann, lane.ann.participant.own_offers
    jam = await ann.list(**JAM, pictures=("ab" * 44,))
    await lane.wait_for_listings_at_bo(("Jam", 6, 300))
    lane.pass_time(HOUR_MS)
    await own.change(jam, {"price": JAM["price"] | {"minor": 200}})
    await lane.wait_for_listings_at_bo(("Jam", 6, 200))
    await own.change(jam, {"name": "Plum jam"})
    await own.change(jam, {"amount": 5})
    await lane.wait_for_listings_at_bo(("Plum jam", 5, 200))
    await own.pause(jam)
    await lane.wait_for_listings_at_bo()
    lane.pass_time(HOUR_MS)
    await own.resume(jam)
    await lane.wait_for_listings_at_bo(("Plum jam", 5, 200))
    return jam


async def edit_request(lane: MixedNetwork) -> None:
    own = lane.ann.participant.own_offers
    ladder = await lane.ann.list(**JAM | {"side": "request", "name": "Ladder", "amount": 1})
    await lane.wait_for_listings_at_bo(("Ladder", 1, 300), side="request")
    await own.change(ladder, {"price": JAM["price"] | {"minor": 900}})
    await lane.wait_for_listings_at_bo(("Ladder", 1, 900), side="request")


async def accept_late_then_cancel(lane: MixedNetwork, jam: bytes) -> bytes:
    """Accept the older node's request late, edit the price, try to reschedule, then cancel."""
    node = lane.ann.participant
    trade = await lane.request_as_bo(node.own_offers.newest(jam), 2, respond_within_s=DAY_S)
    lane.pass_time(5 * HOUR_MS)
    await node.desk.accept(trade)
    await lane.both_see(trade, TradeState.CONFIRMED)
    await node.own_offers.change(jam, {"price": JAM["price"] | {"minor": 250}})
    await lane.wait_for_listings_at_bo(("Plum jam", 3, 250))
    node.another_day.ask(node.desk.trade(trade), node.clock() + 3 * DAY_MS, "On Friday?")
    await lane.wait_for_message_at_bo(trade, "On Friday?")
    await lane.bo.post(f"/v1/trades/{trade.hex()}/say", text="No, sorry")
    await eventually(lambda: len(node.messenger.about(trade)) > 1)
    lane.pass_time(HOUR_MS)
    await node.desk.cancel(trade, "Then it will not do")
    await lane.both_see(trade, TradeState.CANCELLED)
    await lane.wait_for_listings_at_bo(("Plum jam", 5, 250))
    return trade


async def cancel_as_buyer(lane: MixedNetwork) -> None:
    desk, eggs = lane.ann.participant.desk, await lane.bo_lists_eggs()
    trade = (await desk.propose(eggs, 6)).id
    await lane.bo.wait_for_trade(trade.hex(), "PROPOSED")
    lane.pass_time(5 * HOUR_MS)
    await lane.bo.post(f"/v1/trades/{trade.hex()}/accept")
    await lane.both_see(trade, TradeState.CONFIRMED)
    lane.pass_time(HOUR_MS)
    await desk.cancel(trade)
    await lane.both_see(trade, TradeState.CANCELLED)
    await eventually(lambda: left(lane.ann, eggs) == EGGS["amount"])


async def reschedule_handover(lane: MixedNetwork, jam: bytes) -> None:
    """Reschedule a pickup between two current nodes. The older node sees it as a late handover."""
    ann, cleo = lane.ann, lane.cleo
    lot = ann.participant.own_offers.newest(jam)
    await eventually(lambda: left(cleo, lot) == 5)
    day_ms = lane.here.clock() + DAY_MS
    trade = (await cleo.participant.desk.propose(lot, 1, handover_until_ms=day_ms)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.desk.accept(trade)
    for one in (ann, cleo):
        seen = await one.wait_for_trade(trade, TradeState.CONFIRMED)
        one.participant.another_day.ask(seen, day_ms + 3 * DAY_MS, "On Friday")
    for one in (ann, cleo):
        await eventually(lambda one=one: one.participant.another_day.agreed_until_ms(seen))
    lane.pass_time(3 * DAY_MS)
    await ann.participant.desk.handover(trade, cleo.code(trade), None)
    await cleo.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await cleo.participant.desk.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.desk.paid(trade, None)
    await cleo.wait_for_trade(trade, TradeState.SETTLED)
    await lane.wait_for_listings_at_bo(("Plum jam", 4, 250))


async def send_inter_device_messages(lane: MixedNetwork, trade: bytes) -> None:
    """Send the older node inter-device messages, which it refuses or shows as plain trade chat."""
    talk, genesis = lane.ann.participant.messenger, lane.bo_genesis()
    largest = bytes(ORDER_MAX)
    messages = (
        MessageText("An order", order=DeviceRequest("/v1/lots", largest)),
        MessageText("What came of it", outcome=DeviceResponse(genesis, 200, largest)),
        MessageText("The codes", codes=bytes(32)),
    )
    for said in messages:
        talk.say(lane.bo_key, MessageKind.SAY, genesis, said)
        talk.say(lane.bo_key, MessageKind.SAY, trade, said)
    # Bo receives the text if it is about a trade. The older version accepts no other subject.
    for said in messages:
        await lane.wait_for_message_at_bo(trade, said.text)
    refused = len(messages) * ["refused"]
    await eventually(lambda: [held.state for held in talk.about(genesis)] == refused)


async def change_location(lane: MixedNetwork, jam: bytes) -> None:
    lane.ann.home = NEXT_STREET
    await lane.ann.restart(lane.cleo)
    await lane.join_bo(lane.ann)
    there = cell_text(NEXT_STREET)

    def has_moved() -> bool:
        book = lane.bo.client.call("GET", "/v1/book")["lots"]
        return [lot["cell"] for lot in book if lot["name"] == "Plum jam"] == [there]

    await lane.bo.until(has_moved)
    assert lane.ann.participant.own_offers.first(jam) == jam


async def trade_both_ways(lane: MixedNetwork, jam: bytes) -> None:
    """Complete a trade in each direction, from the proposal to the payment."""
    ann, bo, desk = lane.ann, lane.bo, lane.ann.participant.desk
    trade = await lane.request_as_bo(ann.participant.own_offers.newest(jam), 1)
    path = f"/v1/trades/{trade.hex()}"
    await desk.accept(trade)
    await lane.both_see(trade, TradeState.CONFIRMED)
    await desk.handover(trade, (await bo.get(path))["code"], None)
    await lane.both_see(trade, TradeState.IN_CUSTODY)
    await bo.post(f"{path}/receive")
    await lane.both_see(trade, TradeState.DELIVERED)
    await desk.paid(trade, None)
    await lane.both_see(trade, TradeState.SETTLED)

    trade = (await desk.propose(await lane.bo_lists_eggs(), 6)).id
    path = f"/v1/trades/{trade.hex()}"
    await bo.wait_for_trade(trade.hex(), "PROPOSED")
    await bo.post(f"{path}/accept")
    await lane.both_see(trade, TradeState.CONFIRMED)
    await bo.post(f"{path}/handover", code=ann.code(trade))
    await lane.both_see(trade, TradeState.IN_CUSTODY)
    await desk.receive(trade, None)
    await lane.both_see(trade, TradeState.DELIVERED)
    await bo.post(f"{path}/paid")
    await lane.both_see(trade, TradeState.SETTLED)


async def sync_late_joiner(lane: MixedNetwork, dora: OldReleaseNode) -> None:
    """Have an older node join at the end, so that it gets everything by sync, not gossip."""
    ann = lane.ann.participant
    link = ann.joining.invite(ann.location_privacy.topic, "Ann").link()
    entries = ann.chains.reader.counts().entries + (await dora.get("/v1/status"))["entries"]
    await dora.post("/v1/join", address=link)

    def has_all() -> bool:
        # The two nodes vouch for each other.
        return bool(dora.client.call("GET", "/v1/status")["entries"] >= entries + 2)

    await dora.until(has_all)
    (seen,) = (await dora.get("/v1/peers"))["peers"]
    assert (seen["peer_id"], seen["score"]) == (lane.ann.network.peer_id, 0)
    assert lane.ann.network.gate.standing.worst(9, 0) == []


async def provoke_penalty(lane: MixedNetwork) -> None:
    """Send the older node a malformed message, to show that it does penalise real violations."""
    peer = lane.bo_peer
    stream = await lane.ann.network.open_stream(peer, TALK_PROTOCOL)
    await stream.send_all(b"\xff" * 9)  # a length prefix that never ends
    await stream.close()

    def has_penalised() -> bool:
        peers = lane.bo.client.call("GET", "/v1/peers")["peers"]
        return any(seen["score"] < 0 for seen in peers)

    await lane.bo.until(has_penalised)
