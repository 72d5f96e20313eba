"""Runs several real nodes in one process, in memory or with libp2p and ledgers on disk."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any

import trio
from tests.node.networks import NetworkFactory, eventually

from passby.geo.cells import cell_at
from passby.ledger.entry_drafts import Draft
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.witness_policy import NO_POLICY
from passby.node.clock import machine_clock
from passby.node.features.items.inventory import Inventory
from passby.node.features.items.ownership_transfer import OwnershipTransfers
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.home.rollback_guard import begin
from passby.node.market.listing import draft_of, read_listed
from passby.node.network.interface import Network
from passby.node.participant import NETWORK_ID, Participant, PrivateData
from passby.node.storage.writer_thread import InlineStorage, open_storage
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Stated, encode_payload
from passby.protocol.root_statements import Revocation
from passby.protocol.trade import Trade, TradeState

HOME = cell_at(52.375, 4.884)
AWAY = cell_at(-33.87, 151.21)
MINUTE_MS = 60_000
BRAKE_FLUID: dict[str, Any] = {
    "side": "offer",
    "name": "Brake fluid DOT 4",
    "category": "fluids/brake-fluid",
    "unit": "MLT",
    "amount": 946,
    "price": {"minor": 400, "per_amount": 946, "currency": "EUR"},
}


class OffsetClock:
    """The system clock plus an offset that the test controls."""

    def __init__(self) -> None:
        self.ahead_ms = 0

    def __call__(self) -> int:
        return machine_clock() + self.ahead_ms


class Household:
    """One user's test node, with the state that survives restarts: key, store and address."""

    participant: Participant
    things: Inventory
    ownership_transfers: OwnershipTransfers
    makers: MakerContact
    network: Network
    scope: trio.CancelScope
    certificate: Certificate
    stopped: trio.Event

    def __init__(self, street: Street, name: str, home: int, network_id: bytes) -> None:
        self.street = street
        self.name = name
        self.home = home
        self.network_id = network_id
        self.key = SigningKey(sha256(name.encode()).digest())
        self.root = SigningKey(sha256(b"root" + name.encode()).digest())
        self.store = MemoryStore()
        self.clock = street.clock
        self.address = ""
        self.policy = NO_POLICY
        self.private = PrivateData()
        self.trip = False
        self.wide = False

    async def start(self) -> None:
        """Start this node on its existing ledger."""
        network_factory = self.street.network_factory
        self.network = (
            network_factory.recreate(self.address)
            if self.address
            else network_factory.node(self.name)
        )
        self.scope, self.stopped = trio.CancelScope(), trio.Event()
        await self.street.nursery.start(self._run)
        self.address = self.network.addresses()[0]

    async def _run(self, *, task_status: trio.TaskStatus[None]) -> None:
        self.certificate = Certificate.issue(self.root, self.key.public, machine_clock())
        identity = Identity(
            self.key,
            self.name,
            self.certificate.raw,
            bytes(16),
            sha256(self.key.public).digest(),
            trip=self.trip,
        )
        async with AsyncExitStack() as stack:
            stack.callback(self.stopped.set)
            stack.enter_context(self.scope)
            folder = self.street.folder
            if folder is not None and not self.address:
                begin(folder / f"{self.name}.guard")
            storage = (
                InlineStorage(self.store, self.key.public)
                if folder is None
                else await stack.enter_async_context(
                    open_storage(
                        folder / f"{self.name}.db",
                        self.key.public,
                        guard_path=folder / f"{self.name}.guard",
                    )
                )
            )
            self.participant = Participant(
                identity,
                self.home,
                storage,
                self.network,
                self.clock,
                os.urandom,
                self.network_id,
                lambda: self.policy,
                private=self.private,
                wide=self.wide,
                words_path=None if folder is None else folder / f"{self.name}.words.db",
            )
            self.things = Inventory(None, self.participant.chains)
            self.ownership_transfers = OwnershipTransfers(self.things, self.participant)
            self.makers = MakerContact(self.participant, self.things)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self.ownership_transfers.run)
                nursery.start_soon(self.makers.run)
                await self.participant.run(task_status=task_status)

    async def stop(self) -> None:
        """Stop this node. Its ledger retains all committed entries."""
        self.scope.cancel()
        await self.stopped.wait()

    async def restart(self, *neighbours: Household) -> None:
        """Restart this node on the same ledger, and connect to `neighbours`."""
        await self.stop()
        await self.start()
        await self.join(*neighbours)

    async def join(self, *others: Household) -> None:
        """Connect this node to each of `others`, without an invite or a vouch."""
        for other in others:
            await self.network.connect(other.network.addresses()[0])

    async def vouch(self, *others: Household) -> None:
        """Vouch for others, as an inviter does."""
        for other in others:
            await self.participant.web_of_trust.vouch(other.author, stands=True)

    async def revoke(self, lost: Household) -> None:
        """Revoke another device of this user, after the last entry that it has written."""
        head = lost.participant.chains.heads[lost.author]
        statement = Revocation.issue(self.root, lost.author, head.seq, head.id, self.clock(), None)
        draft = Draft(EntryType.STATEMENT, payload=encode_payload(Stated(statement.raw)))
        await self.participant.append_drafts([draft])

    @property
    def author(self) -> bytes:
        return self.key.public

    async def list(self, **changes: Any) -> bytes:
        """Publish the brake fluid listing with `changes` applied, and return its id."""
        draft = draft_of(read_listed(BRAKE_FLUID | changes), self.home, self.clock())
        (record,) = await self.participant.say([draft])
        return record.entry.id

    def has_lot(self, lot: bytes) -> bool:
        return lot in self.participant.market.offers

    def remaining(self, lot: bytes) -> int | None:
        """Return an offer's stock, or None if unlisted. Assert that book and ledger agree."""
        found = self.participant.market.offers.get(lot)
        stock = self.participant.chains.reader.lot(lot)
        if found is None or stock is None:
            return None
        assert found.remaining == stock.remaining
        return found.remaining

    def trade(self, trade: bytes) -> Trade | None:
        try:
            return self.participant.trading.trade_service.trade(trade)
        except RefusedError:
            return None

    async def wait_for_trade(self, trade: bytes, state: TradeState) -> Trade:
        """Wait until the trade is in `state` on this node, and return the trade."""

        def look() -> bool:
            found = self.trade(trade)
            return found is not None and found.state is state

        await eventually(look)
        return self.participant.trading.trade_service.trade(trade)

    def code(self, trade: bytes) -> str:
        code = self.participant.trading.trade_service.code(
            self.participant.trading.trade_service.trade(trade)
        )
        assert code is not None
        return code

    def check_deadlines(self) -> None:
        """Make the trade service check its deadlines now."""
        self.participant.trading.trade_service.look()


class Street:
    """A group of in-process test nodes that share a network and a clock."""

    def __init__(
        self, network_factory: NetworkFactory, folder: Path | None, nursery: trio.Nursery
    ) -> None:
        self.network_factory = network_factory
        self.folder = folder
        self.nursery = nursery
        self.clock = OffsetClock()

    async def start_connected(self, *names: str, home: int = HOME) -> list[Household]:
        """Start a node for each name, connect them all, and wait until they have synced."""
        found = [await self.open(name, home=home) for name in names]
        for at, household in enumerate(found):
            await household.join(*found[:at])
        await eventually(
            lambda: all(a.participant.chains.head_seq(b.author) for a in found for b in found)
        )
        return found

    async def open(
        self,
        name: str,
        *,
        home: int = HOME,
        network_id: bytes = NETWORK_ID,
        of: Household | None = None,
        trip: bool = False,
    ) -> Household:
        """Start an unconnected node for a new user, or for another device of the user `of`."""
        household = Household(self, name, home, network_id)
        household.trip = trip
        if of is not None:
            household.root = of.root
        await household.start()
        return household

    def pass_time(self, ms: int, *households: Household) -> None:
        """Advance the clock, and have the given nodes accept the jump and check deadlines."""
        for household in households:
            household.participant.chains.clock_guard.accept()
        self.clock.ahead_ms += ms
        for household in households:
            household.check_deadlines()


@asynccontextmanager
async def street(
    network_factory: NetworkFactory, folder: Path | None = None
) -> AsyncIterator[Street]:
    """Yield an empty test network, whose nodes are stopped when the block ends."""
    async with trio.open_nursery() as nursery:
        yield Street(network_factory, folder, nursery)
        nursery.cancel_scope.cancel()
