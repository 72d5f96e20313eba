"""A state machine over real participants, in which offers change while they are being ordered.

Ann has two devices with one offer each. Ben and Cyd order, confirm, cancel and pick up. Meanwhile
Ann edits, pauses and resumes her offers, a device may be lost, and somebody may break a commitment.
Entries are delivered with a delay. In every ordering, no unit is reserved or listed twice, no unit
is lost, all nodes see the same reservations, and the audit accuses exactly those who broke a
commitment.

To run many more examples: HYPOTHESIS_PROFILE=long make test T=tests/stateful
"""

from __future__ import annotations

import logging
import random
from contextlib import suppress
from hashlib import sha256
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    precondition,
    rule,
    run_state_machine_as_test,
)
from tests.examples import examples
from tests.stateful.test_trades import (
    DAY,
    HOUR,
    MINUTE,
    OPEN,
    T0,
    assert_same_view,
    copy_entries,
    quick,
    wait_for,
)

from passby.geo.cells import cell_at
from passby.ledger.audit import audit
from passby.ledger.audit_chain import Severity
from passby.ledger.entry_drafts import Draft, Resolve
from passby.ledger.store_sqlite import MemoryStore
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.market.listing import draft_of, read_listed
from passby.node.market.listing_edit_entries import first_id
from passby.node.participant import Participant
from passby.node.storage._trade_signing import append_step
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trade import handover
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.root_statements import Revocation
from passby.protocol.trade import Trade, TradeState

pytestmark = pytest.mark.slow

HOME = cell_at(52.375, 4.884)
PIECES = 12
LAPTOP, PHONE, BEN, CYD = range(4)
JAM: dict[str, Any] = {
    "side": "offer",
    "name": "Jam",
    "category": "food/jam",
    "unit": "H87",
    "amount": PIECES,
    "price": {"minor": 300, "per_amount": 1, "currency": "EUR"},
    "until_ms": T0 + 300 * DAY,
}
logging.getLogger("passby.node.trade.trade_service").setLevel(logging.CRITICAL)


class Device:
    """A participant without background tasks. The test drives its actions and its sync."""

    def __init__(self, name: str, root: str, world: ChangingOffers) -> None:
        self.world = world
        self.here = True
        self.root = SigningKey(sha256(root.encode()).digest())
        key = SigningKey(sha256(name.encode()).digest())
        certificate = Certificate.issue(self.root, key.public, T0)
        self.key = key.public
        self.store = MemoryStore()
        identity = Identity(key, root, certificate.raw, bytes(16), sha256(key.public).digest())

        async def made() -> Participant:
            storage, network = InlineStorage(self.store, key.public), MemoryWorld(1).node(name)
            node = Participant(
                identity, HOME, storage, network, lambda: world.now_ms, world.dice.randbytes
            )
            node.chains.clock_guard.accept()
            await node.say([identity.genesis()])
            return node

        self.node = wait_for(made)

    def list(self) -> bytes:
        draft = draft_of(read_listed(JAM), HOME, self.world.now_ms)
        (record,) = wait_for(lambda: self.node.say([draft]))
        return record.entry.id

    def sync_from(self, author: Device, most: int) -> None:
        copy_entries(author.node.chains, self.node.chains, most)

    def trade(self, trade: bytes) -> Trade | None:
        try:
            return self.node.trading.trade_service.trade(trade)
        except RefusedError:
            return None

    def work(self) -> None:
        """Run the node's automatic trade steps."""
        for trade in self.world.trades:
            if self.trade(trade) is not None:
                wait_for(lambda trade=trade: self.node.trading.trade_service._advance(trade))
        wait_for(self.node.own_offers.tidy)


class ChangingOffers(RuleBasedStateMachine):
    """A state machine in which a seller changes her offers while buyers order from them.

    `total` is the quantity of each item, available or reserved, as the seller last stated it.
    """

    now_ms = T0
    devices: list[Device]
    things: list[bytes]

    def __init__(self) -> None:
        super().__init__()
        self.dice = random.Random(0)
        self.devices: list[Device] = []
        self.trades: list[bytes] = []
        self.broke: set[bytes] = set()
        self.first_lie_seq: dict[bytes, int] = {}
        self.revoked_before_lying: set[bytes] = set()
        self.patched = patch.object(handover, "stretch", quick)
        self.patched.start()

    @initialize()
    def begin(self) -> None:
        owners = {"laptop": "ann", "phone": "ann", "ben": "ben", "cyd": "cyd"}
        self.devices = [Device(name, owner, self) for name, owner in owners.items()]
        self.things = [self.devices[at].list() for at in (LAPTOP, PHONE)]
        self.total = [PIECES, PIECES]
        self.sync_all()
        for ann in self.devices[:BEN]:
            # A seller accepts only one proposal at a time from a stranger.
            for taker in self.devices[BEN:]:
                wait_for(lambda a=ann, t=taker: a.node.web_of_trust.vouch(t.key, stands=True))

    # --- Ann changes her offers ------------------------------------------------------------

    @rule(which=st.integers(0, 1), minor=st.integers(1, 500))
    def edit(self, which: int, minor: int) -> None:
        own, thing = self.devices[which].node.own_offers, self.things[which]
        if self.devices[which].here:
            price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
            with suppress(RefusedError):  # all of it is reserved
                wait_for(lambda: own.change(thing, {"price": price}))

    @rule(which=st.integers(0, 1), amount=st.integers(1, PIECES), renamed=st.booleans())
    def change_quantity(self, which: int, amount: int, renamed: bool) -> None:
        own, thing = self.devices[which].node.own_offers, self.things[which]
        if self.devices[which].here:
            more = {"name": f"Jam {amount}"} if renamed else {}
            wait_for(lambda: own.change(thing, {"amount": amount, **more}))
            self.total[which] = amount + self.reserved_amount(which)

    @rule(which=st.integers(0, 1), until_ms=st.sampled_from([0, HOUR, DAY]))
    def pause(self, which: int, until_ms: int) -> None:
        own, thing = self.devices[which].node.own_offers, self.things[which]
        if self.devices[which].here:
            wait_for(lambda: own.pause(thing, until_ms and self.now_ms + until_ms))

    @rule(which=st.integers(0, 1))
    def resume(self, which: int) -> None:
        own, thing = self.devices[which].node.own_offers, self.things[which]
        if self.devices[which].here:
            with suppress(RefusedError):  # it is not paused
                wait_for(lambda: own.resume(thing))

    # --- trades ----------------------------------------------------------------------------

    @precondition(lambda self: len(self.trades) < 6)
    @rule(
        taker=st.sampled_from([BEN, CYD]),
        which=st.integers(0, 1),
        amount=st.integers(1, 5),
        rounds=st.sampled_from([3, 2, 1, 0]),
    )
    def propose(self, taker: int, which: int, amount: int, rounds: int) -> None:
        """Order some units. After three rounds of sync and replies, both sides have committed."""
        node = self.devices[taker].node
        lot = node.own_offers.newest(self.things[which])
        try:
            trade = wait_for(lambda: node.trading.trade_service.propose(lot, amount)).id
        except RefusedError:
            return  # too little is left, as far as the taker knows
        self.trades.append(trade)
        for _ in range(rounds):
            self.sync_all()
            self.accept(-1)
            self.sync_and_step_all()

    @precondition(lambda self: self.trades)
    @rule(at=st.integers(0, 5))
    def accept(self, at: int) -> None:
        trade = self.trades[at % len(self.trades)]
        for device in self.devices[:BEN]:
            if device.here and device.trade(trade) is not None:
                with suppress(RefusedError):  # another device's trade, already answered, or expired
                    wait_for(lambda device=device: device.node.trading.trade_service.accept(trade))

    @precondition(lambda self: self.trades)
    @rule(at=st.integers(0, 5), who=st.integers(LAPTOP, CYD))
    def cancel_trade(self, at: int, who: int) -> None:
        device, trade = self.devices[who], self.trades[at % len(self.trades)]
        if device.here and device.trade(trade) is not None:
            with suppress(RefusedError):  # not a party, or already handed over
                wait_for(lambda: device.node.trading.trade_service.cancel(trade))

    @precondition(lambda self: self.agreed())
    @rule(at=st.integers(0, 5))
    def fetch(self, at: int) -> None:
        """Hand over the goods if both parties see that the trade is ready."""
        found = self.parties(self.agreed()[at % len(self.agreed())])
        if found is None:
            return
        lister, taker, trade = found
        seen = taker.trade(trade.id)
        if {trade.state, seen and seen.state} == {TradeState.CONFIRMED} and lister.here and seen:
            code = taker.node.trading.trade_service.code(seen)
            with suppress(RefusedError):  # the deadline has passed
                wait_for(
                    lambda: lister.node.trading.trade_service.handover(trade.id, code or "", None)
                )
                self.total[self.devices.index(lister)] -= trade.legs[0].amount

    @precondition(lambda self: self.agreed())
    @rule(at=st.integers(0, 5), by_lister=st.booleans(), sure=st.booleans())
    def break_commitment(self, at: int, by_lister: bool, sure: bool) -> None:
        """Have a party back out of a confirmed trade with an entry that breaks the protocol."""
        found = self.parties(self.agreed()[at % len(self.agreed())])
        if found is None or not sure:
            return
        lister, taker, _ = found
        one = lister if by_lister else taker
        trade = one.trade(found[2].id)
        if trade is None or trade.state is not TradeState.CONFIRMED or not one.here:
            return
        (leg,) = trade.legs
        assert leg.reserve is not None
        if by_lister:
            offer = lister.store.record(leg.lot)
            assert offer is not None
            move = Resolve(offer.entry.seq, leg.reserve.seq, leg.amount, 0)
            lie = Draft(EntryType.RELEASE, (trade.id, leg.reserve.id), (0,), move=move)
        else:
            lie = Draft(EntryType.CANCEL, (trade.id,), (0,))
        (record,) = wait_for(lambda: append_step(one.node.chains, trade, lambda _: [lie]))
        self.broke.add(record.entry.author)
        self.first_lie_seq.setdefault(record.entry.author, record.entry.seq)

    # --- external events -------------------------------------------------------------------

    @rule(who=st.integers(LAPTOP, CYD))
    def run_automatic_steps(self, who: int) -> None:
        if self.devices[who].here:
            self.devices[who].work()

    @rule(hearer=st.integers(0, 3), author=st.integers(0, 3), most=st.sampled_from([1, 3, 100]))
    def sync_from(self, hearer: int, author: int, most: int) -> None:
        if hearer != author and self.devices[hearer].here:
            self.devices[hearer].sync_from(self.devices[author], most)

    @rule()
    def run_healthy_rounds(self) -> None:
        for _ in range(3):
            self.sync_and_step_all()

    @rule(ms=st.sampled_from([MINUTE, HOUR, 10 * HOUR, 2 * DAY, 8 * DAY]))
    def time_passes(self, ms: int) -> None:
        self.now_ms += ms

    @precondition(lambda self: self.devices[LAPTOP].here)
    @rule(sure=st.integers(0, 5))
    def lose_the_laptop(self, sure: int) -> None:
        """Revoke the laptop with the recovery phrase, after the last entry that the phone has."""
        laptop, phone = self.devices[LAPTOP], self.devices[PHONE]
        head = phone.node.chains.heads[laptop.key]
        if sure == 4:
            laptop.here = False
            if self.first_lie_seq.get(laptop.key, 0) > head.seq:
                self.revoked_before_lying.add(laptop.key)  # the revocation voids that entry
            seal = Revocation.issue(laptop.root, laptop.key, head.seq, head.id, self.now_ms)
            for device in self.devices[PHONE:]:
                wait_for(lambda device=device: device.node.chains.state(seal))

    # --- invariants ------------------------------------------------------------------------

    def agreed(self) -> list[bytes]:
        """Return the trades that both sides have committed to, in the seller's view."""
        found = {trade: self.parties(trade) for trade in self.trades}
        return [one for one, seen in found.items() if seen and seen[2].state == "CONFIRMED"]

    def parties(self, trade_id: bytes) -> tuple[Device, Device, Trade] | None:
        """Return seller and buyer of a trade, and the trade as the seller sees it."""
        for lister in self.devices[:BEN]:
            trade = lister.trade(trade_id)
            if trade is not None and trade.legs[0].lister == lister.key:
                taker = next(each for each in self.devices if each.key == trade.taker)
                return lister, taker, trade
        return None

    def lots(self, which: int) -> list[Any]:
        """Return the state of every version of one item's offer."""
        device = self.devices[which]
        offers = [
            record.entry.id
            for record in device.store.log(device.key, None, 10**4)
            if record.entry.body.type == EntryType.OFFER
        ]
        assert all(first_id(device.node.chains, lot) == self.things[which] for lot in offers)
        return [device.store.lot(lot) for lot in offers]

    def reserved_amount(self, which: int) -> int:
        return sum(lot.reserved for lot in self.lots(which))

    def sync_all(self) -> None:
        for hearer in self.devices:
            for author in self.devices:
                if hearer is not author and hearer.here:
                    hearer.sync_from(author, 1000)

    def sync_and_step_all(self) -> None:
        self.sync_all()
        for device in self.devices:
            if device.here:
                device.work()
        self.sync_all()

    def teardown(self) -> None:
        try:
            if not self.devices:  # Hypothesis can stop before `begin`
                return
            self.sync_and_step_all()
            for which in (LAPTOP, PHONE):
                if self.devices[which].here:
                    self.check_item_stock(which)
            self.now_ms += 40 * DAY
            for _ in range(3):
                self.sync_and_step_all()
            self.check_final_state()
        finally:
            self.patched.stop()

    def check_item_stock(self, which: int) -> None:
        """Assert that each unit is exactly one of reserved, listed or paused."""
        device, lots = self.devices[which], self.lots(which)
        own = device.node.own_offers
        newest = device.store.lot(own.newest(self.things[which]))
        assert newest is not None
        put_by = own._put_by(newest)
        left = [lot.remaining for lot in lots if lot.remaining]
        assert sum(left) + put_by + self.reserved_amount(which) == self.total[which]
        assert len(left) <= 1
        assert not (left and self.things[which] in own.paused())

    def check_final_state(self) -> None:
        """Assert that all nodes agree, no trade is open, and only cheaters are accused."""
        left = [device for device in self.devices if device.here]
        for trade_id in self.trades:
            seen = [device.node.trading.trade_service.trade(trade_id) for device in left]
            assert_same_view(seen)
            assert seen[0].state not in OPEN
        for device in left:
            report = audit(device.store, self.now_ms, signatures=True)
            proven = {one.author for one in report.findings if one.severity is Severity.PROVEN}
            assert self.broke - self.revoked_before_lying <= proven <= self.broke, report.findings


@pytest.mark.long
def test_editing_offers_during_trades_never_reserves_a_unit_twice() -> None:
    run_state_machine_as_test(  # type: ignore[no-untyped-call]  # Hypothesis gives it no types
        ChangingOffers, settings=settings(max_examples=examples(40), stateful_step_count=25)
    )


def test_a_new_amount_includes_units_that_were_just_released_on_an_earlier_version() -> None:
    state = ChangingOffers()
    state.begin()
    state.propose(taker=CYD, which=LAPTOP, amount=3, rounds=3)
    state.edit(which=LAPTOP, minor=359)
    state.cancel_trade(at=0, who=LAPTOP)
    assert sorted(lot.remaining for lot in state.lots(LAPTOP)) == [3, 9]
    state.change_quantity(which=LAPTOP, amount=7, renamed=False)
    state.teardown()
