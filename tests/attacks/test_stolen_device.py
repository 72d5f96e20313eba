"""Attack 21: a thief steals a device with its key, and keeps using it in its owner's name."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, Household, Street, street

from passby.ledger.checkpoint import WitnessKey
from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.ingest import SignatureCheck
from passby.ledger.validation_verdicts import Frozen
from passby.ledger.witness_policy import k_of
from passby.node.market.listing import draft_of, read_listed
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Stated, encode_payload
from passby.protocol.root_statements import Opening, Revocation
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def revoke_device(
    lost: Household, by: Household, seq: int, opening: Opening | None = None
) -> None:
    """Publish the lost device's revocation in the chain of another of the user's devices."""
    await eventually(lambda: by.participant.chains.head_seq(lost.author) >= seq)
    last = by.participant.chains.reader.record_at(lost.author, seq)
    assert last is not None
    made = Revocation.issue(lost.root, lost.author, seq, last.entry.id, by.clock(), opening)
    draft = Draft(EntryType.STATEMENT, payload=encode_payload(Stated(made.raw)))
    await by.participant.say([draft])


@pytest.mark.slow
async def test_a_stolen_devices_entries_after_its_revocation_are_refused_by_all_nodes(
    lane: Street,
) -> None:
    phone, bo, cleo = await lane.start_connected("phone", "bo", "cleo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(phone, bo)
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot) and cleo.has_lot(lot) and laptop.has_lot(lot))
    # The thief stops the node, which would refuse to append, and signs with its key directly.
    await phone.stop()
    await revoke_device(phone, laptop, 2)
    draft = draft_of(read_listed(BRAKE_FLUID), phone.home, phone.clock())
    (later,) = compose(phone.key, phone.store, [draft], phone.clock(), bytes)
    for other in (bo, cleo, laptop):
        await eventually(lambda other=other: not other.has_lot(lot))  # type: ignore[misc]  # bound early
        assert other.participant.chains.reader.sealed() == {phone.author: 2}
        chains = other.participant.chains
        assert list(await chains.admit([later], SignatureCheck.EACH)) == [Frozen(phone.author, 3)]
        assert chains.head_seq(phone.author) == 2
        assert not other.has_lot(later.entry.id)
        with pytest.raises(RefusedError, match="has removed the device"):
            await other.participant.trading.trade_service.propose(lot, 100)


@pytest.mark.slow
async def test_keeping_a_stolen_device_offline_does_not_evade_its_revocation(lane: Street) -> None:
    phone, bo = await lane.start_connected("phone", "bo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(bo)
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot))
    await phone.network.disconnect(bo.network.peer_id)
    false = await phone.list(name="Not mine to give")
    await revoke_device(phone, laptop, 2)
    await eventually(lambda: not bo.has_lot(lot))
    await phone.join(bo)
    later = await laptop.list(name="Honest goods")
    await eventually(lambda: bo.has_lot(later))
    # The phone itself receives the revocation, and stops appending.
    await eventually(lambda: phone.participant.chains.is_closed(phone.author))
    with pytest.raises(RefusedError, match="can no longer add entries"):
        await phone.list(name="Too late")
    assert not bo.has_lot(false)
    assert bo.participant.chains.head_seq(phone.author) == 2


async def test_revoking_a_stolen_anonymous_device_removes_its_listing_and_reveals_its_owner(
    lane: Street,
) -> None:
    laptop, bo = await lane.start_connected("laptop", "bo")
    phone = await lane.open("phone", of=laptop, trip=True)
    await phone.join(laptop, bo)
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot) and laptop.has_lot(lot))
    assert bo.participant.chains.reader.person_of(phone.author) == phone.author
    await revoke_device(phone, laptop, 2, Opening(bytes(16), phone.certificate))
    for other in (bo, laptop):
        await eventually(lambda other=other: not other.has_lot(lot))  # type: ignore[misc]  # bound early
        assert other.participant.chains.reader.sealed() == {phone.author: 2}
        assert other.participant.chains.reader.person_of(phone.author) == laptop.root.public
    await eventually(lambda: phone.participant.chains.is_closed(phone.author))


@pytest.mark.slow
async def test_a_stranger_can_neither_revoke_an_anonymous_device_nor_reveal_its_owner(
    lane: Street,
) -> None:
    phone = await lane.open("phone", trip=True)
    bo, thief = await lane.start_connected("bo", "thief")
    await phone.join(bo, thief)
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot) and thief.has_lot(lot))
    genesis = thief.participant.chains.reader.record_at(phone.author, 1)
    assert genesis is not None
    # The thief tries two proofs of ownership: a certificate from the thief's own root key, and the
    # owner's certificate with a guessed salt.
    own = Opening(bytes(16), Certificate.issue(thief.root, phone.author, thief.clock()))
    seen = Opening(bytes(16), phone.certificate)
    sealed = [
        Revocation.issue(thief.root, phone.author, 1, genesis.entry.id, thief.clock(), opening)
        for opening in (None, own, seen)
    ]
    drafts = [Draft(EntryType.STATEMENT, payload=encode_payload(Stated(one.raw))) for one in sealed]
    carried = await thief.participant.say(drafts)
    told: dict[bytes, bytes] = {}
    heals = bo.participant.replication.heals
    await heals.heard([one.raw for one in sealed[:2]], told)
    with pytest.raises(RemoteError):
        await heals.heard([sealed[2].raw], told)
    last = carried[-1].entry.seq
    await eventually(lambda: bo.participant.chains.head_seq(thief.author) >= last)
    assert bo.has_lot(lot)
    assert bo.participant.chains.reader.sealed() == {}
    assert bo.participant.chains.reader.person_of(phone.author) == phone.author


@pytest.mark.slow
async def test_a_thiefs_unconfirmed_reservation_disappears_when_the_revocation_arrives(
    lane: Street,
) -> None:
    phone, bo = await lane.start_connected("phone", "bo")
    laptop = await lane.open("laptop", of=phone)
    await laptop.join(phone, bo)
    # Bo requires a cosignature from an absent witness, so he never confirms.
    absent = SigningKey(b"w" * 32)
    bo.policy = k_of(1, [WitnessKey(absent).verifier])
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot))
    desk = bo.participant.trading.trade_service
    trade = await desk.propose(lot, 473)
    await phone.wait_for_trade(trade.id, TradeState.PROPOSED)
    await phone.participant.trading.trade_service.accept(trade.id)
    await eventually(lambda: bool(desk.trade(trade.id).legs[0].reserves))
    await revoke_device(phone, laptop, 2)
    await eventually(lambda: bo.participant.chains.is_closed(phone.author))
    assert not desk.trade(trade.id).legs[0].reserves


async def test_a_thief_cannot_revoke_a_device_without_its_recovery_phrase(lane: Street) -> None:
    phone, bo, thief = await lane.start_connected("phone", "bo", "thief")
    lot = await phone.list()
    await eventually(lambda: bo.has_lot(lot) and thief.has_lot(lot))
    genesis = thief.participant.chains.reader.record_at(phone.author, 1)
    assert genesis is not None
    forged = Revocation.issue(thief.root, phone.author, 1, genesis.entry.id, thief.clock())
    draft = Draft(EntryType.STATEMENT, payload=encode_payload(Stated(forged.raw)))
    (carried,) = await thief.participant.say([draft])
    await eventually(lambda: bo.participant.chains.head_seq(thief.author) >= carried.entry.seq)
    assert bo.has_lot(lot)
    assert bo.participant.chains.reader.sealed() == {}
