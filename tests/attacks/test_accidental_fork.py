"""Not an attack: a device forks its chain by accident, and its owner resolves the fork."""

from __future__ import annotations

import os
from collections.abc import Sequence

import pytest
import trio
from tests.ledger.people import Person, append_statement
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, Street, street

from passby.geo.cells import topic_cell
from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.frame_ingest import places_in
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.write_batch import Appended, Batch
from passby.node.network.interface import Stream
from passby.node.participant import NETWORK_ID
from passby.node.storage.writer_tasks import Intake
from passby.node.sync.replication import SYNC_PROTOCOL
from passby.protocol.entry import Record, encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import Stated, encode_payload
from passby.protocol.root_statements import ForkResolution, Statement
from passby.protocol.sync_messages import (
    End,
    FrameKind,
    FrameReader,
    Heads,
    Hello,
    Listed,
    NamedHead,
    Want,
    Wants,
    decode_message,
    encode_message,
    frame,
)


def statement_drafts(heal: ForkResolution) -> list[Draft]:
    return [Draft(EntryType.STATEMENT, payload=encode_payload(Stated(heal.raw)))]


@pytest.mark.slow
async def test_nodes_on_both_branches_of_a_resolved_fork_converge_on_the_chosen_branch() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, bo = await lane.start_connected("anna", "bo")
        cleo = await lane.open("cleo")
        await cleo.join(bo)
        first = await anna.list(name="Before the mishap")
        await eventually(lambda: bo.has_lot(first) and cleo.has_lot(first))
        await anna.network.disconnect(bo.network.peer_id)
        await bo.network.disconnect(cleo.network.peer_id)
        twin = Household(lane, "twin", anna.home, anna.network_id)
        twin.key, twin.root = anna.key, anna.root
        chain = anna.participant.chains.reader.log(anna.author, None, 9)[::-1]
        twin.store.commit([admit(twin.store, chain, SignatureCheck.EACH)], durable=False)
        await twin.start()
        kept = await anna.list(name="Kept")
        await twin.list(name="Given up")
        given_up = await twin.list(name="Given up, too")
        await anna.join(bo)
        await twin.join(cleo)
        await eventually(lambda: bo.has_lot(kept) and cleo.has_lot(given_up))
        await twin.stop()
        await bo.join(cleo)
        await eventually(lambda: bo.participant.chains.is_frozen(anna.author))
        laptop = await lane.open("laptop", of=anna)
        entry = bo.participant.chains.reader.record(kept)
        assert entry is not None
        heal = ForkResolution.issue(anna.root, anna.author, entry.entry.seq, kept, anna.clock())
        await laptop.join(bo)
        await laptop.participant.say(statement_drafts(heal))
        await eventually(lambda: bo.has_lot(kept))
        # The forked device also learned of the fork, and appends nothing until it gets the
        # resolution.
        await eventually(lambda: not anna.participant.chains.is_frozen(anna.author))
        # Once the kept branch is the longer one, nodes on the abandoned branch receive it.
        more = [await anna.list(name=f"And on {number}") for number in range(3)]
        await eventually(lambda: all(bo.has_lot(lot) for lot in more))
        await eventually(lambda: cleo.participant.chains.reader.record(given_up) is None)
        await eventually(lambda: all(cleo.has_lot(lot) for lot in (kept, *more)))
        assert not cleo.has_lot(given_up)
        for other in (bo, cleo):
            assert other.participant.chains.reader.frozen() == {}


class ScriptedPeer:
    """A scripted peer that serves requests and sends other messages only when the test says so."""

    def __init__(self, stream: Stream, chains: Sequence[Sequence[Record]]) -> None:
        self._stream = stream
        self._chains = {chain[0].entry.author: chain for chain in chains}
        self._reader = FrameReader()
        self._next: dict[bytes, int] = {}

    async def send(self, *frames: bytes) -> None:
        await self._stream.send_all(b"".join(frames))

    def head(self, author: bytes) -> bytes:
        last = self._chains[author][-1].entry
        return encode_message(Heads((NamedHead(author, last.seq, last.id[:8]),)))

    def entries(self, author: bytes, first: int, last: int) -> bytes:
        records = self._chains[author][first - 1 : last]
        self._next[author] = first + len(records)
        return frame(FrameKind.ENTRIES, b"".join(map(encode_record, records)))

    async def next_request(self) -> Wants:
        """Return the node's next request for entries, skipping other sync messages."""
        with trio.fail_after(60):
            return await self._parse_requests()

    async def _parse_requests(self) -> Wants:
        while True:
            while (taken := self._reader.take()) is not None:
                if taken[0] == FrameKind.WANT:
                    message = decode_message(*taken)
                    assert isinstance(message, Wants)
                    return message
            self._reader.feed(await self._stream.receive_some(self._reader.room))

    async def serve(self, after: bytes) -> None:
        """Serve requests, starting once the chain `after` has been requested."""
        wanted: dict[bytes, Want] = {}
        waiting = True
        while True:
            for want in (await self.next_request()).wants:
                waiting = waiting and want.author != after
                if not want.takes_back:
                    wanted[want.author] = want
                    self._next[want.author] = want.from_seq
                else:
                    wanted.pop(want.author, None)
                    await self.send(encode_message(End(want.author, self._next[want.author])))
            while wanted and not waiting:
                author, want = wanted.popitem()
                await self.send(self.entries(author, want.from_seq, want.to_seq))


async def test_a_fork_resolution_sent_with_a_conflicting_chain_head_applies_at_once() -> None:
    """Applying the resolution deletes the conflicting entry while the conflict is pending."""
    anna = Person("anna")
    kept, laptop = anna.device("phone"), anna.device("laptop")
    kept.note()
    given_up = kept.fork(3)
    for _ in range(2):
        kept.note()
        given_up.note(payload=b"\x81\xa1x\xc0")
    append_statement(laptop, anna.fork_resolution(kept.records[2]))
    fence = Person("dora").device("phone")
    async with street(MemoryNetworkFactory()) as lane:
        cleo = await lane.open("cleo")
        chains = cleo.participant.chains
        await chains.admit([*given_up.records, kept.records[2]], SignatureCheck.EACH)
        assert chains.reader.frozen() == {kept.public: 3}
        network = lane.network_factory.node("bo, by hand")
        async with network.run(), trio.open_nursery() as serving:
            await network.connect(cleo.address)
            bo = ScriptedPeer(
                await network.open_stream(cleo.network.peer_id, SYNC_PROTOCOL),
                [kept.records, laptop.records, fence.records],
            )
            hello = Hello(NETWORK_ID, at_ms=cleo.clock())
            await bo.send(encode_message(hello), bo.head(laptop.public), encode_message(Listed()))
            await bo.next_request()
            # Send both in one write, so that the conflict is noticed before the resolution is
            # stored.
            await bo.send(
                bo.entries(laptop.public, 1, 2), bo.head(kept.public), bo.head(fence.public)
            )
            serving.start_soon(bo.serve, fence.public)
            last = kept.records[-1].entry
            await eventually(lambda: chains.reader.record(last.id) is not None)
            serving.cancel_scope.cancel()


async def forked(lane: Street, *names: str) -> tuple[Household, list[Household], bytes]:
    """Fork Anna's chain on all nodes. Return her node, the others and her own branch's head id."""
    anna, *others = await lane.start_connected("anna", *names)
    first = await anna.list(name="Before the mishap")
    await eventually(lambda: all(other.has_lot(first) for other in others))
    twin = MemoryStore()
    chain = anna.participant.chains.reader.log(anna.author, None, 9)[::-1]
    twin.commit([admit(twin.view(chain), chain, SignatureCheck.EACH)], durable=False)
    wish = Draft(EntryType.REQUEST, facts=(topic_cell(HOME), 2**47))
    false = compose(anna.key, twin.view(()), [wish], lane.clock(), os.urandom)
    kept = await anna.list(name="Kept")
    await eventually(lambda: all(other.has_lot(kept) for other in others))
    for one in (anna, *others):
        await one.participant.chains.admit(false, SignatureCheck.EACH)
        assert one.participant.chains.is_frozen(anna.author)
    return anna, others, kept


@pytest.mark.slow
async def test_a_fork_resolution_spreads_although_the_forked_devices_chain_is_frozen() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo, cleo), kept = await forked(lane, "bo", "cleo")
        await anna.network.disconnect(cleo.network.peer_id)
        with pytest.raises(RefusedError, match="can no longer add entries"):
            await anna.list(name="Too early")
        heal = ForkResolution.issue(anna.root, anna.author, 3, kept, anna.clock())
        await anna.participant.replication.heals.heal(heal)
        await anna.participant.say(statement_drafts(heal))
        after = await anna.list(name="And on")
        await eventually(lambda: bo.has_lot(after) and cleo.has_lot(after))
        for one in (anna, bo, cleo):
            assert one.participant.chains.reader.frozen() == {}
        # A node that was offline receives it when it connects.
        dora = await lane.open("dora")
        await dora.join(cleo)
        await eventually(lambda: dora.has_lot(after))
        assert dora.participant.replication.heals.known() == [heal.raw]


async def test_a_fork_resolution_signed_by_another_users_root_key_leaves_the_chain_frozen() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo, mallory), kept = await forked(lane, "bo", "mallory")
        forged = ForkResolution.issue(mallory.root, anna.author, 3, kept, anna.clock())
        with pytest.raises(RefusedError, match=r"isn't one of your (known )?devices"):
            await mallory.participant.replication.heals.heal(forged)
        mallory.participant.replication._send_fork_resolutions([forged.raw])
        fence = await mallory.list(name="Fence")
        await eventually(lambda: bo.has_lot(fence))
        assert bo.participant.chains.is_frozen(anna.author)
        assert bo.participant.replication.heals.known() == []


@pytest.mark.slow
async def test_fork_resolutions_by_another_user_do_not_block_the_owners_resolution() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo, mallory), kept = await forked(lane, "bo", "mallory")
        for seq in (2, 3):
            forged = ForkResolution.issue(mallory.root, anna.author, seq, kept, anna.clock())
            await mallory.participant.say(statement_drafts(forged))
        fence = await mallory.list(name="Fence")
        await eventually(lambda: bo.has_lot(fence) and anna.has_lot(fence))
        for one in (anna, bo):
            assert one.participant.chains.reader.statements(anna.author)
            assert one.participant.replication.heals.known() == []
        heal = ForkResolution.issue(anna.root, anna.author, 3, kept, anna.clock())
        await anna.participant.replication.heals.heal(heal)
        await eventually(lambda: not bo.participant.chains.is_frozen(anna.author))
        assert bo.participant.replication.heals.known() == [heal.raw]


async def test_a_node_shares_a_fork_resolution_only_once_it_stores_the_forked_chain() -> None:
    anna = Person("anna")
    phone, laptop = anna.device("phone"), anna.device("laptop")
    phone.note()
    heal = anna.fork_resolution(phone.records[1])
    append_statement(laptop, heal)
    for bulk in (False, True):
        async with street(MemoryNetworkFactory()) as lane:
            bo = await lane.open("bo")
            chains, heals = bo.participant.chains, bo.participant.replication.heals
            for records in (laptop.records, phone.records):
                assert heals.known() == []
                if bulk:
                    packed = b"".join(map(encode_record, records))
                    intake = Intake([packed])
                    await chains.take(intake)
                    batch = Batch(
                        appended=[Appended(record, checked=True) for record in records],
                        statements=[heal] if records is laptop.records else [],
                    )
                    intake.places = places_in(batch)
                    await chains.catch_up(intake)
                else:
                    await chains.admit(records, SignatureCheck.EACH)
            assert heals.known() == [heal.raw]


async def test_a_fork_resolution_with_a_forged_signature_penalises_its_sender() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo, mallory), kept = await forked(lane, "bo", "mallory")
        heal = ForkResolution.issue(anna.root, anna.author, 3, kept, anna.clock())
        forged = bytes([heal.raw[0] ^ 1]) + heal.raw[1:]
        mallory.participant.replication._send_fork_resolutions([forged])
        await eventually(lambda: bo.network.peers()[mallory.network.peer_id].score < 0)
        assert bo.participant.chains.is_frozen(anna.author)


async def test_a_fork_resolution_received_early_applies_once_the_fork_is_detected() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo,), kept = await forked(lane, "bo")
        heal = ForkResolution.issue(anna.root, anna.author, 3, kept, anna.clock())
        waiting: dict[bytes, bytes] = {}
        cleo = await lane.open("cleo")
        heals = cleo.participant.replication.heals
        await heals.heard([heal.raw, heal.raw], waiting)
        assert waiting == {heal.raw: anna.author}
        held = bo.participant.chains.reader
        chain = held.log(anna.author, None, 9)[::-1]
        await cleo.participant.chains.admit(chain, SignatureCheck.EACH)
        await heals.look_again(waiting)
        assert heals.known() == []
        (evidence,) = held.evidence(anna.author)
        false = next(side[0] for side in evidence.elements if side[0].id != kept)
        await cleo.participant.chains.admit([Record(false)], SignatureCheck.EACH)
        assert cleo.participant.chains.is_frozen(anna.author)
        await heals.look_again(waiting)
        assert not waiting
        assert not cleo.participant.chains.is_frozen(anna.author)


@pytest.mark.slow
async def test_a_full_disk_does_not_crash_a_node_with_a_pending_revocation(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    anna = Person("anna")
    phone = anna.device("phone")
    seal = anna.revocation(phone.note())
    async with street(MemoryNetworkFactory()) as lane:
        bo, cleo = await lane.start_connected("bo", "cleo")
        chains, replication = bo.participant.chains, bo.participant.replication
        await eventually(lambda: cleo.network.peer_id in replication._links)
        waiting = replication._links[cleo.network.peer_id].heals_waiting
        await replication.heals.heard([seal.raw], waiting)
        tried = trio.Event()

        def full(_statement: Statement) -> bool:
            tried.set()
            raise LocalError("The disk is full.")

        with monkeypatch.context() as patched:
            patched.setattr(bo.store, "add_statement", full)
            await chains.admit(phone.records, SignatureCheck.EACH)
            with trio.fail_after(60):
                await tried.wait()
        await eventually(lambda: phone.public in chains.sealed)
        assert not waiting
        assert replication.heals.known() == [seal.raw]


@pytest.mark.slow
async def test_a_frozen_chain_that_was_truncated_is_refetched_only_up_to_its_fork() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, (bo, cleo), _ = await forked(lane, "bo", "cleo")
        await bo.network.disconnect(cleo.network.peer_id)
        await bo.network.disconnect(anna.network.peer_id)
        chains = cleo.participant.chains
        await chains.call(lambda store: store.cut(anna.author, 1, "not what was written"))
        await cleo.restart(bo)
        chains = cleo.participant.chains
        assert chains.frozen_from(anna.author) == 3
        await eventually(lambda: chains.head_seq(anna.author) == 2)
        fence = await bo.list(name="Fence")
        await eventually(lambda: cleo.has_lot(fence))
        assert chains.head_seq(anna.author) == 2
