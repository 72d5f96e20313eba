"""Attacks on witnesses and on buyers who require them: a trade may stall but is never cheated."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import cast

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, MINUTE_MS, Household, Street, street
from tests.node.trust.test_witness import policy, quorum_status, reserved_trade

from passby.ledger.checkpoint import RootClaim, WitnessKey, cosigned_at, origin_of, sign_checkpoint
from passby.ledger.fraud_proof import ROOTS_RULE, Proof, ProofKind, prove_evidence
from passby.ledger.merkle import consistency_proof, root_at
from passby.ledger.validation_verdicts import ProofTopic as EvidenceKind
from passby.ledger.witness import (
    AddCheckpoint,
    AskKey,
    Conflict,
    Cosigned,
    Refuse,
    WitnessRefusal,
    encode_answer,
    encode_reply,
    encode_request,
    parse_question,
    parse_reply,
)
from passby.node.api.witnesses import WitnessesApi
from passby.node.lab.simulate.memory_network import MemoryNetwork
from passby.node.network.interface import Stream
from passby.node.network.rpc import ask, read_framed
from passby.node.participant import NETWORK_ID
from passby.node.trust.witness import CHECKPOINT_PROTOCOL, WITNESS_PEER_BURST, WITNESS_PROTOCOL
from passby.node.trust.witness_quorum import NoQuorumError
from passby.protocol.errors import Exit, RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import ADD_CHECKPOINT_MAX, WITNESS_REPLY_MAX
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    """Yield an in-memory network that uses real time and threads."""
    async with street(MemoryNetworkFactory()) as here:
        yield here


def maker(lane: Street) -> MemoryNetworkFactory:
    return cast("MemoryNetworkFactory", lane.network_factory)


async def twin(lane: Street, liar: Household) -> Household:
    """Start a second, unconnected node with the cheater's key and a copy of its ledger."""
    other = Household(lane, f"{liar.name}-again", HOME, NETWORK_ID)
    other.key, other.store = liar.key, liar.store.twin()
    await other.start()
    return other


# --- a seller with a forked chain --------------------------------------------------------


@pytest.mark.slow
async def test_a_seller_who_forks_in_a_partition_cannot_sell_twice_to_buyers_who_need_a_quorum(
    lane: Street,
) -> None:
    liar, ben, cleo, *witnesses = await lane.start_connected(
        "liar", "ben", "cleo", "w1", "w2", "w3"
    )
    lot = await liar.list()
    await eventually(lambda: all(one.has_lot(lot) for one in (ben, cleo, *witnesses)))
    ben.policy = cleo.policy = policy(2, *witnesses)
    again = await twin(lane, liar)
    here, there = ["liar", "ben", "w1"], ["liar-again", "cleo", "w2", "w3"]
    maker(lane).world.partition([here, there])
    await again.join(cleo, *witnesses[1:])
    trades = {}
    for seller, buyer in ((liar, ben), (again, cleo)):
        trade = await buyer.participant.trading.trade_service.propose(lot, None)
        await seller.wait_for_trade(trade.id, TradeState.PROPOSED)
        await seller.participant.trading.trade_service.accept(trade.id)
        trades[buyer] = trade.id
    await cleo.wait_for_trade(trades[cleo], TradeState.CONFIRMED)
    await eventually(lambda: quorum_status(ben, trades[ben]).cosigned == ("w1",))
    maker(lane).world.heal()
    await ben.join(cleo)
    for one in (ben, cleo, *witnesses):
        await eventually(lambda one=one: one.participant.chains.is_frozen(liar.author))
        (evidence,) = one.participant.chains.reader.evidence(liar.author)
        assert prove_evidence(evidence) is not None
    assert not quorum_status(ben, trades[ben]).reached
    assert "is forked" in quorum_status(ben, trades[ben]).why
    assert not ben.trade(trades[ben]).confirms


async def test_two_conflicting_checkpoints_of_the_same_size_give_the_witness_a_fork_proof(
    lane: Street,
) -> None:
    liar, carl = await lane.start_connected("liar", "carl")
    await liar.list()
    await eventually(lambda: carl.participant.chains.head_seq(liar.author) == 2)
    rows = carl.participant.chains.reader.tree(liar.author)
    told = sign_checkpoint(liar.key, 2, root_at(rows, 2))
    assert isinstance(await request_cosignature(liar, carl, AddCheckpoint(0, (), told)), Cosigned)
    lie = sign_checkpoint(liar.key, 2, bytes(32))
    refused = await request_cosignature(liar, carl, AddCheckpoint(2, (), lie))
    assert isinstance(refused, Refuse)
    assert refused.reason is WitnessRefusal.INCONSISTENT
    (evidence,) = carl.participant.chains.reader.evidence(liar.author)
    assert evidence.proof is EvidenceKind.CHECKPOINT
    assert prove_evidence(evidence) is not None
    assert carl.participant.chains.is_frozen(liar.author)
    # The witness also refuses the first tree from now on, and responds with the proof.
    again = await request_cosignature(liar, carl, AddCheckpoint(2, (), told))
    assert isinstance(again, Refuse)
    assert again.reason is WitnessRefusal.INCONSISTENT
    assert again.proof == refused.proof == prove_evidence(evidence)


async def test_a_witness_does_not_cosign_a_tree_that_does_not_match_its_stored_chain(
    lane: Street,
) -> None:
    liar, carl = await lane.start_connected("liar", "carl")
    await eventually(lambda: carl.participant.chains.head_seq(liar.author) == 1)
    lie = sign_checkpoint(liar.key, 1, bytes(32))
    assert await request_cosignature(liar, carl, AddCheckpoint(0, (), lie)) == Refuse(
        WitnessRefusal.INCONSISTENT
    )
    ahead = sign_checkpoint(liar.key, 7, bytes(32))
    assert await request_cosignature(liar, carl, AddCheckpoint(0, (), ahead)) == Refuse(
        WitnessRefusal.BUSY
    )
    stranger = SigningKey(bytes(31) + b"\x07")
    unknown = sign_checkpoint(stranger, 1, bytes(32))
    assert await request_cosignature(liar, carl, AddCheckpoint(0, (), unknown)) == Refuse(
        WitnessRefusal.UNKNOWN
    )
    assert carl.participant.chains.reader.all_witnessed() == []


async def test_a_witness_does_not_cosign_a_smaller_tree_than_before(
    lane: Street,
) -> None:
    ann, carl = await lane.start_connected("ann", "carl")
    await ann.list()
    await ann.list(name="Another")
    await eventually(lambda: carl.participant.chains.head_seq(ann.author) == 3)
    rows = carl.participant.chains.reader.tree(ann.author)
    three, two = (sign_checkpoint(ann.key, size, root_at(rows, size)) for size in (3, 2))
    assert isinstance(await request_cosignature(ann, carl, AddCheckpoint(0, (), three)), Cosigned)
    for old in (0, 1, 2):
        proof = consistency_proof(rows, old, 2)
        assert await request_cosignature(ann, carl, AddCheckpoint(old, proof, two)) == Conflict(3)
    backwards = await request_cosignature(ann, carl, AddCheckpoint(3, (), two))
    assert backwards == Refuse(WitnessRefusal.MALFORMED)
    assert carl.participant.chains.reader.witnessed(origin_of(ann.author)).size == 3


# --- a witness that crashes ---------------------------------------------------------------


@pytest.mark.slow
async def test_a_witness_killed_before_responding_refuses_a_conflicting_checkpoint_after_restart(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    chains = carl.participant.chains
    swap = chains.swap_witnessed

    async def swap_and_die(*args: object) -> bool:
        await swap(*args)  # type: ignore[arg-type]  # arguments are forwarded unchanged
        carl.scope.cancel()
        await trio.sleep_forever()
        raise AssertionError

    chains.swap_witnessed = swap_and_die  # type: ignore[method-assign]  # injects the crash
    trade = await reserved_trade(ann, ben)
    await carl.stopped.wait()
    stored = carl.store.witnessed(origin_of(ann.author))
    assert stored.size >= 3
    assert not ben.trade(trade).confirms
    await carl.start()
    other = sign_checkpoint(ann.key, stored.size, bytes(32))
    assert isinstance(
        await carl.participant.own_witness.add(AddCheckpoint(stored.size, (), other)), Refuse
    )
    assert carl.store.witnessed(origin_of(ann.author)) == stored


@pytest.mark.slow
async def test_a_witness_keeps_cosigning_a_growing_chain_after_a_restart(lane: Street) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    await eventually(lambda: carl.participant.chains.head_seq(ann.author) == 1)
    rows = carl.participant.chains.reader.tree(ann.author)
    signed = sign_checkpoint(ann.key, 1, root_at(rows, 1))
    await carl.participant.own_witness.add(AddCheckpoint(0, (), signed))
    await carl.restart(ann, ben)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert carl.store.witnessed(origin_of(ann.author)).size >= 3


# --- a buyer among malicious peers --------------------------------------------------------

Answer = Callable[[Stream, bytes], Awaitable[None]]


async def sybil(lane: Street, name: str, claimed: Household, answer: Answer) -> MemoryNetwork:
    """Start a peer that claims another's witness key and gives scripted add-checkpoint replies."""
    network = maker(lane).world.node(name)

    async def claim_key(stream: Stream) -> None:
        question = parse_question(await read_framed(stream, 1000))
        if isinstance(question, AskKey):
            await stream.send_all(encode_answer(claimed.participant.own_witness.verifier))
        else:
            await stream.send_all(encode_answer(Refuse(WitnessRefusal.UNKNOWN)))

    async def add(stream: Stream) -> None:
        await answer(stream, await read_framed(stream, ADD_CHECKPOINT_MAX))

    network.handle(CHECKPOINT_PROTOCOL, claim_key)
    network.handle(WITNESS_PROTOCOL, add)

    async def live(*, task_status: trio.TaskStatus[None]) -> None:
        async with network.run():
            task_status.started()
            await trio.sleep_forever()

    await lane.nursery.start(live)
    return network


async def garbage(stream: Stream, _request: bytes) -> None:
    await stream.send_all(b"\x09not a reply")


async def too_much(stream: Stream, _request: bytes) -> None:
    await stream.send_all(b"\xff\xff\x7f" + bytes(100_000))


async def silence(_stream: Stream, _request: bytes) -> None:
    await trio.sleep_forever()


async def a_larger_tree(stream: Stream, _request: bytes) -> None:
    await stream.send_all(encode_reply(Conflict(2**62)))


async def endless_size_conflicts(stream: Stream, request: bytes) -> None:
    await stream.send_all(encode_reply(Conflict(1 if b"old 0\n" in request else 0)))


async def a_foreign_cosignature(stream: Stream, request: bytes) -> None:
    key = WitnessKey(SigningKey(b"\x09" * 32))
    text = request.partition(b"\n\n")[2].partition(b"\n\n")[0] + b"\n"
    await stream.send_all(encode_reply(Cosigned((key.cosign(text, 1_900_000_000),))))


def forged_by(claimed: Household) -> Answer:
    """Return a handler that forges a cosignature: the witness's key name, but another key."""

    async def answer(stream: Stream, request: bytes) -> None:
        verifier = claimed.participant.own_witness.verifier
        key = WitnessKey(SigningKey(b"\x09" * 32), verifier.name)
        key.verifier = verifier
        text = request.partition(b"\n\n")[2].partition(b"\n\n")[0] + b"\n"
        await stream.send_all(encode_reply(Cosigned((key.cosign(text, 1_700_000_000),))))

    return answer


@pytest.mark.slow
async def test_a_buyer_with_only_malicious_peers_gets_no_quorum_and_does_not_confirm(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Shorten the timeout for the peer that never responds.
    monkeypatch.setattr("passby.node.network.rpc.ASK_WITHIN_S", 0.5)
    carl = await lane.open("carl")
    ann, ben = await lane.start_connected("ann", "ben")
    ben.policy = policy(1, carl)
    answers = {
        "garbage": garbage,
        "much": too_much,
        "silent": silence,
        "larger": a_larger_tree,
        "turning": endless_size_conflicts,
        "foreign": a_foreign_cosignature,
        "forged": forged_by(carl),
    }
    for name, answer in answers.items():
        network = await sybil(lane, name, carl, answer)
        await ben.network.connect(network.addresses()[0])
    trade = await reserved_trade(ann, ben)
    await eventually(lambda: ann.author in ben.participant.quorum._notes)
    found = ben.participant.trading.trade_service.trade(trade)
    shown = await ben.participant.quorum.renew(found, 0)
    assert shown is not None
    assert (shown.reached, shown.cosigned, shown.lacking) == (False, (), ("carl",))
    assert not ben.trade(trade).confirms
    # Peers that claim an honest witness's key do not keep the buyer from reaching that witness.
    await carl.join(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)


@pytest.mark.slow
@pytest.mark.parametrize("is_true", [True, False])
async def test_a_witness_refusal_freezes_the_sellers_chain_only_if_its_fork_proof_is_valid(
    lane: Street, is_true: bool
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    ben.policy = policy(1, carl)
    await carl.stop()
    key = ann.key if is_true else SigningKey(b"\x09" * 32)
    two = [sign_checkpoint(key, 2, bytes([at]) * 32).encode() for at in (1, 2)]
    claims = [
        RootClaim(note.replace(key.public.hex().encode(), ann.author.hex().encode()))
        for note in two
    ]
    proof = Proof(ProofKind.CHECKPOINT, ROOTS_RULE, (), claims=tuple(claims))

    async def refuse(stream: Stream, _request: bytes) -> None:
        await stream.send_all(encode_reply(Refuse(WitnessRefusal.INCONSISTENT, proof)))

    network = await sybil(lane, "teller", carl, refuse)
    await ben.network.connect(network.addresses()[0])
    vouched = await ben.participant.quorum.renew(
        ben.participant.trading.trade_service.trade(trade), 0
    )
    assert vouched is not None
    assert not vouched.reached
    assert ben.participant.chains.is_frozen(ann.author) is is_true


@pytest.mark.slow
async def test_the_witness_check_before_payment_fails_with_no_quorum_if_the_witness_is_unreachable(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    maker(lane).world.partition([["carl"]])
    lane.pass_time(10 * MINUTE_MS, ann, ben, carl)
    with pytest.raises(NoQuorumError, match=r"No quorum: 0 of 1 .* missing: carl") as refused:
        await WitnessesApi(ben.participant).check(trade)
    assert refused.value.exit_code == Exit.NO_QUORUM == 3


@pytest.mark.slow
async def test_a_cosigned_checkpoint_older_than_the_reservation_does_not_count_for_the_quorum(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    await eventually(lambda: carl.participant.chains.head_seq(ann.author) == 1)
    signed = sign_checkpoint(
        ann.key, 1, root_at(carl.participant.chains.reader.tree(ann.author), 1)
    )
    reply = await carl.participant.own_witness.add(AddCheckpoint(0, (), signed))
    assert isinstance(reply, Cosigned)
    old = signed.with_lines(reply.lines)
    await carl.stop()

    async def replay(stream: Stream, _request: bytes) -> None:
        await stream.send_all(encode_reply(Cosigned(old.note.signatures)))

    network = await sybil(lane, "replay", carl, replay)

    async def serve_old_checkpoint(stream: Stream) -> None:
        await read_framed(stream, 1000)
        await stream.send_all(encode_answer(old))

    network.handle(CHECKPOINT_PROTOCOL, serve_old_checkpoint)
    await ben.network.connect(network.addresses()[0])
    await ben.participant.chains.keep_checkpoint(old)
    trade = await reserved_trade(ann, ben)
    await eventually(lambda: ann.author in ben.participant.quorum._notes)
    shown = await ben.participant.quorum.renew(
        ben.participant.trading.trade_service.trade(trade), 0
    )
    assert shown is not None
    assert shown.cosigned == ()
    assert not ben.trade(trade).confirms


@pytest.mark.slow
async def test_invalid_cosignatures_on_a_checkpoint_do_not_invalidate_the_valid_ones(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    ben.policy = policy(1, carl)
    quorum = ben.participant.quorum
    vouched = await quorum.renew(ben.participant.trading.trade_service.trade(trade), 0)
    assert vouched is not None
    assert vouched.reached
    note = quorum._notes[ann.author]
    verifier = carl.participant.own_witness.verifier
    at_s = cosigned_at(note.note, verifier)
    assert at_s is not None
    forger = WitnessKey(SigningKey(b"\x09" * 32), verifier.name)
    forger.verifier = verifier
    spoiled = note.with_lines((forger.cosign(note.note.text, at_s + 9),))
    quorum._store_checkpoint(ann.author, spoiled)
    assert quorum_status(ben, trade).cosigned == ("carl",)


# --- floods -------------------------------------------------------------------------------


@pytest.mark.slow
async def test_a_peer_that_floods_a_witness_is_rate_limited_and_others_are_served(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    await eventually(lambda: carl.participant.chains.head_seq(ann.author) == 1)
    mallory = maker(lane).world.node("mallory")
    root = root_at(carl.participant.chains.reader.tree(ann.author), 1)
    request = AddCheckpoint(0, (), sign_checkpoint(ann.key, 1, root))
    replies = []

    async def flood() -> None:
        for _ in range(WITNESS_PEER_BURST):
            data = encode_request(request)
            answer = await ask(
                mallory, carl.network.peer_id, WITNESS_PROTOCOL, data, WITNESS_REPLY_MAX
            )
            replies.append(parse_reply(answer))

    async with mallory.run():
        await mallory.connect(carl.network.addresses()[0])
        async with trio.open_nursery() as nursery:
            for _ in range(3):
                nursery.start_soon(flood)
        put_off = [reply for reply in replies if reply == Refuse(WitnessRefusal.BUSY)]
        assert len(replies) - len(put_off) >= WITNESS_PEER_BURST
        assert len(put_off) >= WITNESS_PEER_BURST
        trade = await reserved_trade(ann, ben)
        await ben.wait_for_trade(trade, TradeState.CONFIRMED)


@pytest.mark.slow
async def test_a_peer_that_opens_many_idle_request_streams_does_not_block_the_witness(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    mallory = maker(lane).world.node("mallory")
    async with mallory.run():
        await mallory.connect(carl.network.addresses()[0])
        streams = [
            await mallory.open_stream(carl.network.peer_id, WITNESS_PROTOCOL) for _ in range(20)
        ]
        for stream in streams[-10:]:
            assert parse_reply(await read_framed(stream, 100)) == Refuse(WitnessRefusal.BUSY)
        trade = await reserved_trade(ann, ben)
        await ben.wait_for_trade(trade, TradeState.CONFIRMED)


async def test_an_oversized_request_is_not_read(lane: Street) -> None:
    (carl,) = await lane.start_connected("carl")
    mallory = maker(lane).world.node("mallory")
    async with mallory.run():
        await mallory.connect(carl.network.addresses()[0])
        for data in (b"\xff\xff\xff\x7f", b"\x80\x80\x80\x80\x80\x01", b"\x85\x00"):
            with pytest.raises(RemoteError):
                await ask(mallory, carl.network.peer_id, WITNESS_PROTOCOL, data, 100)
        answer = await ask(mallory, carl.network.peer_id, WITNESS_PROTOCOL, b"\x03old", 100)
        assert parse_reply(answer) == Refuse(WitnessRefusal.MALFORMED)


async def request_cosignature(
    asker: Household, carl: Household, request: AddCheckpoint
) -> Cosigned | Conflict | Refuse:
    """Ask the witness `carl` to cosign a checkpoint, and return its parsed reply."""
    data = encode_request(request)
    peer = carl.network.peer_id
    return parse_reply(await ask(asker.network, peer, WITNESS_PROTOCOL, data, WITNESS_REPLY_MAX))
