"""A state machine of two- and three-party trades over real trade services, chains and ledgers.

It covers pickups, deliveries, loans, swaps, multi-lot trades, quoted prices, backup takers and lots
that close mid-trade. Swaps are public, and all other trades are private.

Entries may be lost or delayed, and parties may cancel, keep goods or lie. Once all deadlines have
passed and all deliverable entries have arrived, no trade is open, every unit is accounted for, the
remaining nodes agree, and the audit is clean or accuses the cheater.

To run many more examples: HYPOTHESIS_PROFILE=long make test T=tests/stateful
"""

from __future__ import annotations

import logging
import random
from collections.abc import Awaitable, Callable
from contextlib import suppress
from hashlib import sha256
from typing import Any, TypeVar
from unittest.mock import patch

import pytest
import trio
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
from tests.node.networks import MemoryNetworkFactory
from trio.testing import MockClock

from passby.geo.cells import cell_at, cell_text
from passby.ledger.audit import audit
from passby.ledger.audit_chain import Severity
from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.node.home._private_trades import Keyring
from passby.node.market.listing import close, draft_of, read_listed
from passby.node.messages.messenger import Messenger
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.storage._trade_signing import append_step
from passby.node.storage.chains import Chains
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trade import handover as codes_module
from passby.node.trade.price_negotiation import Quotes
from passby.node.trade.trade_service import TradeService
from passby.node.trade.waitlist import WaitingList
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.trade import TAKER, Trade, TradeState
from passby.protocol.trade_model import custody_of
from passby.protocol.trade_next_steps import Step, turns

T = TypeVar("T")
T0 = 1_700_000_000_000
MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
HOME = cell_at(52.375, 4.884)
STOCK = 900
GIVER, TAKES, CARRIES = 0, 1, 2
SHAPES = ("carried", "carried", "fetched", "by cyd", "together", "swapped", "backup", "quoted")
OPEN = {TradeState.PROPOSED, TradeState.RESERVED, TradeState.CONFIRMED, TradeState.IN_CUSTODY}
CHEATS = (
    EntryType.RESERVE,
    EntryType.CONFIRM,
    EntryType.COMMIT,
    EntryType.HANDOVER,
    EntryType.RECEIPT,
    EntryType.RELEASE,
    EntryType.CANCEL,
)
ONWARD = (EntryType.RESERVE, EntryType.HANDOVER, EntryType.RECEIPT)
PERSONS_STEPS = (*ONWARD, EntryType.CANCEL, EntryType.RELEASE, EntryType.ADJUST)
logging.getLogger("passby.node.trade.trade_service").setLevel(logging.CRITICAL)


def quick(code: str, propose: bytes, giver: bytes, holder: bytes) -> bytes:
    """Replace Argon2id, which takes 60 ms per call and has its own tests."""
    return sha256(b"\x00".join((code.encode(), propose, giver, holder))).digest()[:16]


CLOCK = MockClock(autojump_threshold=0)
"""Shared by all `trio.run` calls, so that the times in a ledger stay valid in the next call."""


def wait_for(work: Callable[[], Awaitable[T]]) -> T:
    return trio.run(work, clock=CLOCK)


def keys_of(chains: Chains) -> list[bytes]:
    """Return a device's key, and the one-time keys of its private purchases."""
    return [chains.author, *(row.chain for row in chains.private_trades.stored.values())]


def copy_entries(source: Chains, target: Chains, most: int) -> None:
    """Copy at most `most` new entries of each chain that the source device writes."""
    for key in keys_of(source):
        have = target.head_seq(key)
        if records := source.reader.run(key, have + 1, have + most, 10**7):
            wait_for(lambda records=records: target.admit(records, SignatureCheck.RUNS))


def assert_same_view(trades: list[Trade]) -> None:
    """Assert that all agree on a trade, except for what only those who know the buyer can see."""
    first_by_buyer: dict[bytes | None, Trade] = {}
    for trade in trades:
        first = first_by_buyer.setdefault(trade.buyer, trade)
        assert trade.state is trades[0].state
        assert trade.legs == first.legs
        assert custody_of(trade) == custody_of(first)
    assert len(first_by_buyer.keys() - {None}) <= 1


class Person:
    """A key, a ledger and a trade service, without a network."""

    def __init__(self, name: str, world: Trades, skew_ms: int) -> None:
        self.name = name
        self.world = world
        self.skew_ms = skew_ms
        self.here = True
        key = SigningKey(sha256(name.encode()).digest())
        root = SigningKey(sha256(b"root" + name.encode()).digest())
        certificate = Certificate.issue(root, key.public, T0)
        self.identity = Identity(key, name, certificate.raw, bytes(16), sha256(key.public).digest())
        self.store = MemoryStore()
        storage = InlineStorage(self.store, key.public)
        salt = world.dice.randbytes
        keyring = Keyring(key, [self.identity.box], {key.public: self.identity.code_key})
        self.chains = Chains(storage, key, self.clock, salt, _keyring=keyring)
        self.chains.clock_guard.accept()
        sealing = TradeEncryption(self.chains, self.identity.box, salt)
        self.desk = TradeService(self.chains, self.clock, self.identity.code_key, salt, sealing)
        network = MemoryNetworkFactory().node(name)
        self.talk = Messenger(
            None, network, self.chains, sealing, key, self.identity.box, self.clock, lambda _: True
        )
        self.quoting = Quotes(self.talk, self.chains, self.clock)
        self.desk.on_terms(self.quoting.quoted)
        self.desk.on_asked(self.quoting.accepts)
        self.backups = WaitingList(None, self.chains, self.clock, self.desk.yes.refusal, bytes)
        self.desk.on_asked(self.backups.accepts)
        self.desk.on_trade(self.backups.see_trade)
        wait_for(lambda: self.chains.say(lambda _: [self.identity.genesis()]))

    @property
    def key(self) -> bytes:
        return self.chains.author

    def clock(self) -> int:
        return self.world.now_ms + self.skew_ms

    def list(self, **changes: Any) -> bytes:
        lot = {
            "side": "offer",
            "name": "Brake fluid",
            "category": "fluids",
            "unit": "MLT",
            "amount": STOCK,
            "price": {"minor": 400, "per_amount": STOCK, "currency": "EUR"},
            "until_ms": T0 + 300 * DAY,
        }
        draft = draft_of(read_listed(lot | changes), HOME, self.clock())
        (record,) = wait_for(lambda: self.chains.say(lambda _: [draft]))
        return record.entry.id

    def trade(self, trade_id: bytes) -> Trade | None:
        try:
            return self.desk.trade(trade_id)
        except RefusedError:
            return None

    def steps(self, trade: Trade) -> list[Step]:
        return [step for step in turns(trade, self.clock()) if step.party == self.key]

    def work(self) -> None:
        """Run the node's automatic trade steps."""
        if self.here:
            for trade_id in self.world.proposed:
                if self.trade(trade_id) is not None:
                    wait_for(lambda trade_id=trade_id: self.desk._advance(trade_id))

    def sync_from(self, author: Person, most: int) -> None:
        copy_entries(author.chains, self.chains, most)


class Trades(RuleBasedStateMachine):
    """A state machine of trades between a seller (Ann), a buyer (Ben) and a third user (Cyd).

    Cyd is a carrier or a second buyer. One of them may cheat, and any may go offline.
    """

    people: tuple[Person, ...] = ()
    now_ms = T0
    goods = more = room = eggs = b""

    def __init__(self) -> None:
        super().__init__()
        self.dice = random.Random(0)
        self.proposed: list[bytes] = []
        self.told: set[tuple[bytes, int, bytes]] = set()
        self.cheater: Person | None = None
        self.patched = patch.object(codes_module, "stretch", quick)
        self.patched.start()

    @initialize(
        skews_s=st.tuples(*[st.integers(-45, 45)] * 3),
        cheater=st.sampled_from([None, GIVER, TAKES, CARRIES]),
        seed=st.integers(0, 2**16),
    )
    def begin(self, skews_s: tuple[int, ...], cheater: int | None, seed: int) -> None:
        self.dice.seed(seed)
        self.people = tuple(
            Person(name, self, skew_s * 1000)
            for name, skew_s in zip(("ann", "ben", "cyd"), skews_s, strict=True)
        )
        self.cheater = None if cheater is None else self.people[cheater]
        ann, ben, cyd = self.people
        # Ann lends or gives away her goods, and accepts Ben's goods in a swap.
        wanted = [{"category": "food/eggs", "unit": "H87", "amount": 6}]
        self.goods = ann.list(swap=wanted, **({"lent_s": 86_400} if seed % 2 else {}))
        self.more = ann.list()
        self.room = cyd.list(category="carriage", carry_to=cell_text(HOME))
        self.eggs = ben.list(name="Eggs", category="food/eggs", unit="H87")
        self.sync_all()

    # --- what people and nodes do ------------------------------------------------------

    @precondition(lambda self: len(self.proposed) < 3)
    @rule(
        shape=st.sampled_from(SHAPES),
        amount=st.integers(1, 600),
        rounds=st.integers(0, 4),
    )
    def propose(self, shape: str, amount: int, rounds: int) -> None:
        taker = self.people[CARRIES if shape == "by cyd" else TAKES]
        if not taker.here:
            return
        parts: dict[str, Any] = {"handover_until_ms": self.now_ms + 2 * HOUR}
        match shape:
            case "carried":
                parts["carriers"] = [(self.room, None)]
            case "together":
                parts["more"] = [(self.more, amount)]
            case "swapped":
                parts["given"] = [(self.eggs, 6)]
            case "backup" | "by cyd":
                parts["backup"] = True
            case "quoted":
                parts["quoted_minor"] = self.quoted(amount)
            case "fetched":
                pass
            case _:
                raise AssertionError(shape)
        try:
            trade = wait_for(
                lambda: taker.desk.propose(
                    self.goods,
                    amount,
                    respond_within_s=6 * 3600 if parts.get("backup") else 600,
                    **parts,
                )
            )
        except RefusedError:
            return  # too little is left
        self.proposed.append(trade.id)
        self.sync_all(most=3)
        if rounds:
            self.run_healthy_rounds(len(self.proposed) - 1, rounds, 1, 0)

    def quoted(self, amount: int) -> int | None:
        """Have Ann quote Ben a lower price for a quantity, if both are online."""
        ann, ben = self.people[GIVER], self.people[TAKES]
        record, request = ann.store.record(self.goods), None
        stock = ann.store.lot(self.goods)
        if not ann.here or record is None or stock is None or stock.remaining < amount:
            return None
        request = ben.list(side="request", amount=amount)
        ann.sync_from(ben, 1000)
        asked = ann.store.record(request)
        if asked is None:
            return None
        said = ann.quoting.quote(asked, record, amount, 7, ann.clock() + HOUR, None)
        ben.sync_from(ann, 1000)
        ben.talk._accept_message(said)
        return 7

    @precondition(lambda self: self.proposed)
    @rule(at=st.integers(0, 2))
    def queue(self, at: int) -> None:
        ann, trade_id = self.people[GIVER], self.proposed[at % len(self.proposed)]
        trade = ann.trade(trade_id)
        if ann.here and trade is not None:
            with suppress(RefusedError):
                ann.backups.add(trade)

    @rule(which=st.sampled_from(["goods", "more", "room", "eggs"]), sure=st.integers(0, 4))
    def close_lot(self, which: str, sure: int) -> None:
        lot = {"goods": self.goods, "more": self.more, "room": self.room, "eggs": self.eggs}[which]
        for person in self.people:
            record = person.store.record(lot)
            if (
                sure == 0
                and person.here
                and record is not None
                and record.entry.author == person.key
            ):
                with suppress(RefusedError):
                    # mypy cannot infer the type of a lambda with default arguments.
                    wait_for(lambda p=person, r=record: close(p.chains, r))  # type: ignore[misc]

    @precondition(lambda self: self.proposed)
    @rule(
        which=st.integers(0, 2), at=st.integers(0, 2), choice=st.integers(0, 20), odd=st.booleans()
    )
    def act(self, which: int, at: int, choice: int, odd: bool) -> None:
        person, trade_id = self.people[which], self.proposed[at % len(self.proposed)]
        trade = person.trade(trade_id)
        if not person.here or trade is None:
            return
        steps = [step for step in person.steps(trade) if step.type in PERSONS_STEPS]
        if steps:
            step = steps[choice % len(steps)]
            if step.type not in (EntryType.CANCEL, EntryType.RELEASE) or choice > 10:
                self.take(person, trade, step, odd=odd)

    @rule(which=st.integers(0, 2))
    def run_automatic_steps(self, which: int) -> None:
        self.people[which].work()

    @precondition(lambda self: self.proposed)
    @rule(
        at=st.integers(0, 2),
        rounds=st.integers(1, 5),
        odd=st.integers(0, 5),
        then_ms=st.sampled_from([0, 3 * HOUR, 30 * MINUTE, 4 * DAY]),
    )
    def run_healthy_rounds(self, at: int, rounds: int, odd: int, then_ms: int) -> None:
        """Run some rounds in which all nodes sync and take the trade's next step.

        Time then advances without a sync, so the nodes check their deadlines before they have
        received the latest entries.
        """
        trade_id = self.proposed[at % len(self.proposed)]
        for number in range(rounds):
            self.now_ms += 5000
            for person in self.people:
                person.work()
                self.sync_all()
            for person in self.people:
                trade = person.trade(trade_id) if person.here else None
                steps = person.steps(trade) if trade is not None else []
                steps = [step for step in steps if step.type in ONWARD and not step.back]
                if trade is not None and steps:
                    self.take(person, trade, steps[0], odd=odd == 0)
                    if number < rounds - 1 or not then_ms:
                        self.sync_all()
        if then_ms:
            self.now_ms += then_ms
            for person in self.people:
                person.work()

    @rule(hearer=st.integers(0, 2), author=st.integers(0, 2), most=st.sampled_from([1, 2, 100]))
    def sync_from(self, hearer: int, author: int, most: int) -> None:
        if hearer != author and self.people[hearer].here:
            self.people[hearer].sync_from(self.people[author], most)

    @rule(ms=st.sampled_from([1000, MINUTE, 12 * MINUTE, 20 * MINUTE, 2 * HOUR, DAY, 4 * DAY]))
    def time_passes(self, ms: int) -> None:
        self.now_ms += ms

    @rule(which=st.integers(0, 2), sure=st.integers(0, 3))
    def vanish(self, which: int, sure: int) -> None:
        if sure == 0 and sum(person.here for person in self.people) > 2:
            self.people[which].here = False

    @precondition(lambda self: self.cheater is not None and self.proposed)
    @rule(kind=st.sampled_from(CHEATS), at=st.integers(0, 2), seed=st.integers(0, 2**16))
    def cheat(self, kind: EntryType, at: int, seed: int) -> None:
        """Append any entry that the cheater can sign and its ledger accepts, even out of turn."""
        cheater, dice = self.cheater, random.Random(seed)
        assert cheater is not None
        trade = cheater.trade(self.proposed[at % len(self.proposed)])
        if trade is None or not cheater.here:
            return
        draft = self.lie(cheater, trade, kind, dice)
        if draft is not None:
            # Its own ledger may reject the entry as malformed or out of stock.
            with suppress(LocalError):
                wait_for(lambda: append_step(cheater.chains, trade, lambda _: [draft]))

    # --- helpers -----------------------------------------------------------------------

    def take(self, person: Person, trade: Trade, step: Step, *, odd: bool) -> None:
        """Take a manual step through the trade service."""
        desk, leg = person.desk, trade.legs[step.number - 1]
        try:
            match step.type:
                case EntryType.RESERVE:
                    wait_for(lambda: desk.accept(trade.id))
                case EntryType.CANCEL | EntryType.RELEASE:
                    wait_for(lambda: desk.cancel(trade.id))
                case EntryType.ADJUST:
                    wait_for(lambda: desk.put_back(trade.id, None))
                case EntryType.RECEIPT if step.party == leg.lister and step.party != trade.party(
                    leg.to
                ):
                    wait_for(lambda: desk.paid(trade.id, None))
                case EntryType.RECEIPT:
                    wait_for(lambda: desk.receive(trade.id, 0 if odd or not leg.handover else None))
                case EntryType.HANDOVER:
                    self.meet(person, trade, step, odd=odd)
                case _:
                    raise AssertionError(step)
        except RefusedError:
            pass  # a step for another listing is due first, or the terms have not arrived yet
        except LocalError:
            # A cheater that has corrupted its own lot's stock cannot continue trading it.
            assert person is self.cheater

    def meet(self, giver: Person, trade: Trade, step: Step, *, odd: bool) -> None:
        """Hand over or return goods. The receiver reveals its handover code if appropriate."""
        leg = trade.legs[step.number - 1]
        number = leg.number if step.back else leg.to
        holder = next(each for each in self.people if each.key == trade.party(number))
        seen = holder.trade(trade.id)
        place = (trade.id, step.number + 100 * step.back, holder.key)
        if not holder.here or seen is None or place in self.told:
            return
        theirs = turns(seen, holder.clock())
        if holder is not self.cheater and not any(
            (turn.party, turn.type, turn.number, turn.back)
            == (giver.key, EntryType.HANDOVER, step.number, step.back)
            for turn in theirs
        ):
            return
        words = holder.desk.words_for(seen, leg.to if step.back else leg.number, number)
        if step.back:
            wait_for(lambda: giver.desk.give_back(trade.id, words))
        else:
            together = sum(each.lister == giver.key and each.to == leg.to for each in trade.legs)
            some = 1 if odd and together == 1 else None
            wait_for(lambda: giver.desk.handover(trade.id, words, some))
        self.told.add(place)

    def lie(
        self, cheater: Person, trade: Trade, kind: EntryType, dice: random.Random
    ) -> Draft | None:
        mine = [leg for leg in trade.legs if leg.lister == cheater.key]
        leg = dice.choice(mine) if mine else trade.legs[0]
        held = [record.entry.id for record in cheater.store.trade(trade.id)]
        some = tuple(dice.sample(held, min(len(held), dice.randrange(3))))
        name = (trade.id,)
        reserve = leg.reserves[0] if leg.reserves else None
        hashes = tuple(dice.randbytes(32) for _ in trade.givers_to(leg.number))
        match kind:
            case EntryType.RESERVE if leg.offer is not None and mine:
                move = ReserveStock(leg.offer.seq, dice.choice([leg.amount, 1]))
                facts = (cheater.clock() + MINUTE, *hashes)
                return Draft(kind, (*name, leg.lot), facts, move=move)
            case EntryType.CONFIRM:
                reserves = tuple(each.reserve.id for each in trade.legs if each.reserve)
                facts = (trade.commit_by_ms or T0, *(dice.randbytes(32) for _ in hashes))
                return Draft(kind, (*name, *(reserves or some)), facts)
            case EntryType.COMMIT if trade.confirms and reserve:
                return Draft(kind, (*name, trade.confirms[0].id, reserve.id))
            case EntryType.HANDOVER if reserve and leg.offer is not None and mine:
                move = Resolve(leg.offer.seq, reserve.seq, leg.amount, leg.amount)
                facts = (dice.randbytes(16), leg.amount)
                return Draft(kind, (*name, dice.choice(held), reserve.id), facts, move=move)
            case EntryType.RECEIPT:
                facts = (dice.choice([1, 2]), dice.choice([0, 1, leg.amount]))
                return Draft(kind, (*name, dice.choice(held)), facts)
            case EntryType.RELEASE if reserve and leg.offer is not None and mine:
                move = Resolve(leg.offer.seq, reserve.seq, reserve.body.stock[3], 0)
                return Draft(kind, (*name, reserve.id, *some), (0,), move=move)
            case EntryType.CANCEL:
                return Draft(kind, (*name, *some), (0,))
            case _:
                return None

    def sync_all(self, most: int = 1000) -> None:
        for hearer in self.people:
            for author in self.people:
                if hearer is not author and hearer.here:
                    hearer.sync_from(author, most)

    # --- final checks ------------------------------------------------------------------

    def teardown(self) -> None:
        try:
            if self.people:
                self.end()
        finally:
            self.patched.stop()

    def end(self) -> None:
        """Pass all deadlines, deliver all entries, and check the invariants."""
        for _ in range(2):
            self.now_ms += 40 * DAY
            for _ in range(4):
                self.sync_all()
                for person in self.people:
                    person.work()
        left = [person for person in self.people if person.here]
        for trade_id in self.proposed:
            self.check_trade(trade_id, left)
        for lot in (self.goods, self.more, self.room, self.eggs):
            self.check_stock(lot, left)
        for person in left:
            self.check_audit(person)

    def check_trade(self, trade_id: bytes, left: list[Person]) -> None:
        trades = [person.desk.trade(trade_id) for person in left]
        first = trades[0]
        assert first.state not in OPEN, first.state
        assert_same_view(trades)
        buyer = next(one for one in self.people if first.propose.author in keys_of(one.chains))
        for person, trade in zip(left, trades, strict=True):
            is_party = person is buyer or person.key in {leg.lister for leg in trade.legs}
            assert trade.taker == (buyer.key if is_party else first.propose.author)
            if person is not self.cheater:
                accused = {fault.accused for fault in trade.faults}
                assert accused.isdisjoint(keys_of(person.chains)), trade.faults
                for leg in trade.legs:
                    if leg.lister == person.key and leg.reserves:
                        assert len([*leg.releases, *leg.handovers]) == 1, trade.state
        if first.state is TradeState.SETTLED:
            for leg in first.legs:
                assert leg.returned or leg.to != TAKER or leg.handover or leg.received

    def check_stock(self, lot: bytes, left: list[Person]) -> None:
        """Assert that stock = remaining + reserved + handed over - returned."""
        for person in left:
            offer, stock = person.store.record(lot), person.store.lot(lot)
            assert offer is not None
            assert stock is not None
            gone = back = 0
            for record in person.store.log(offer.entry.author, None, 10**4):
                body = record.entry.body
                if not body.stock or body.stock[0] != offer.entry.seq:
                    continue
                if body.type == EntryType.HANDOVER:
                    gone += body.stock[3]
                elif body.type == EntryType.ADJUST:
                    back += body.stock[3]
                elif body.type == EntryType.CLOSE:
                    gone += body.stock[3]
            assert stock.remaining + stock.reserved + gone - back == STOCK
            lister = next(each for each in self.people if each.key == offer.entry.author)
            if lister.here and lister is not self.cheater:
                assert stock.reserved == 0
            elsewhere = left[0].store.lot(lot)
            assert elsewhere is not None
            assert (stock.remaining, stock.reserved) == (elsewhere.remaining, elsewhere.reserved)

    def check_audit(self, person: Person) -> None:
        report = audit(person.store, person.clock(), signatures=True)
        guilty = {found.author for found in report.findings if found.severity is Severity.PROVEN}
        assert guilty <= set(keys_of(self.cheater.chains) if self.cheater else ()), report.findings
        assert not [f for f in report.findings if f.severity is Severity.CORRUPT]


@pytest.mark.long
@pytest.mark.slow
def test_every_trade_terminates_and_conserves_stock() -> None:
    run_state_machine_as_test(  # type: ignore[no-untyped-call]  # Hypothesis gives it no types
        Trades, settings=settings(max_examples=examples(40), stateful_step_count=20)
    )


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("then_ms", [20 * MINUTE, 3 * HOUR, 4 * DAY])
@pytest.mark.parametrize("rounds", range(1, 7))
@pytest.mark.parametrize("shape", ["carried", "fetched", "together", "swapped", "quoted"])
def test_a_trade_abandoned_at_any_step_still_terminates_and_conserves_stock(
    shape: str, rounds: int, then_ms: int
) -> None:
    # In the third round of a delivery, the giver's handover is in progress. A carrier that released
    # its capacity at that point would appear to have kept the goods.
    trades = Trades()
    trades.begin((0, 20, -20), None, rounds)
    trades.propose(shape, 100, 0)
    trades.run_healthy_rounds(0, rounds, 1, then_ms)
    trades.teardown()


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("shape", sorted({*SHAPES}))
def test_every_kind_of_trade_can_be_settled(shape: str) -> None:
    trades = Trades()
    trades.begin((0, 20, -20), None, 2)
    trades.propose(shape, 6, 0)
    trades.run_healthy_rounds(0, 8, 1, 0)
    trades.end()
    assert trades.people[GIVER].desk.trade(trades.proposed[0]).state is TradeState.SETTLED
    is_private = trades.people[GIVER].desk.trade(trades.proposed[0]).buyer is not None
    assert is_private == (shape != "swapped")
    trades.teardown()


def test_a_waitlisted_buyer_gets_the_reservation_after_a_no_show() -> None:
    trades = Trades()
    trades.begin((0, 0, 0), None, 2)
    trades.propose("fetched", STOCK, 1)
    for person in (*trades.people, *trades.people):
        person.work()
        trades.sync_all()
    trades.now_ms += HOUR
    trades.propose("by cyd", STOCK, 0)
    trades.queue(1)
    ann = trades.people[GIVER]
    assert [ann.desk.trade(i).state for i in trades.proposed] == [
        TradeState.CONFIRMED,
        TradeState.PROPOSED,
    ]
    # Ben's two-hour deadline has passed, but Cyd's has not.
    trades.now_ms += HOUR + MINUTE
    trades.people[GIVER].work()
    trades.sync_all()
    assert [ann.desk.trade(i).state for i in trades.proposed] == [
        TradeState.NO_SHOW,
        TradeState.RESERVED,
    ]
    trades.teardown()
