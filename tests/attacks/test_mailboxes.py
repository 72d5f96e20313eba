"""Attacks on mailboxes: on the stored mail, the storage quotas and access control."""

from __future__ import annotations

import os
import struct
import threading
from collections.abc import AsyncIterator
from hashlib import sha256
from pathlib import Path

import pytest
import trio
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    eventually,
)
from tests.node.street import Household, Street, street

from passby.ledger.entry_drafts import Draft
from passby.ledger.side_databases import ValueStore
from passby.node.clock import machine_clock
from passby.node.features.mailbox._deposit import envelope
from passby.node.features.mailbox._session import announce
from passby.node.features.mailbox.server import MAIL_PEER_BURST, MAIL_PROTOCOL, MailboxUsers
from passby.node.features.mailbox.store import (
    MAIL_AUTHOR_ALL_MAX,
    MAIL_BYTES_MAX,
    MAIL_CROWD_ALL_MAX,
    MAIL_CROWD_MAX,
    MAIL_HELD_MAX,
    MAIL_PEER_MAX,
    MAIL_TOLD_MAX,
    MailboxStore,
)
from passby.node.messages.messenger import MailboxOperation
from passby.node.messages.retention_limits import (
    MAIL_AUTHOR_MAX,
    MAIL_BOX_MAX,
    MAIL_FOR_S,
    TALK_WAITING_MAX,
)
from passby.node.network.interface import Stream
from passby.node.network.rpc import ask, read_framed
from passby.node.network.token_bucket import Buckets
from passby.protocol.codec import encode, encode_uvarint
from passby.protocol.direct_messages import MessageKind, MessageText, compose
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, SigningKey
from passby.protocol.mailbox_requests import (
    ANSWER_MAX,
    NONCE_BYTES,
    SEALED_MAX,
    MailStatus,
    encode_ask,
    encode_back,
    encode_fetch,
    encode_named,
    encode_put,
    fetching,
    mail_id,
    parse_request,
)
from passby.protocol.payloads import Posted, encode_payload

MAKERS: list[type[MemoryNetworkFactory] | type[Libp2pNetworkFactory]] = [
    MemoryNetworkFactory,
    Libp2pNetworkFactory,
]
SETTLED = bytes([MailStatus.TAKEN]) + bytes(16)


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def mailbox_nodes(here: Street) -> tuple[Household, Household, Household]:
    """Set up Ann (offline), Hal (her mailbox) and Mallory (a stranger)."""
    ann, hal = await here.start_connected("ann", "hal")
    hal.participant.mailbox_server.serve(MailboxUsers("named", (ann.author.hex(),)))
    await ann.participant.mailbox_client.use(hal.network.peer_id)
    await ann.stop()
    mallory = await here.open("mallory")
    await mallory.join(hal)
    return ann, hal, mallory


def junk(number: int, size: int = 200) -> bytes:
    return sha256(str(number).encode()).digest().ljust(size, b"\x00")


async def request_status(who: Household, hal: Household, request: bytes) -> MailStatus:
    answer = await ask(who.network, hal.network.peer_id, MAIL_PROTOCOL, request, ANSWER_MAX)
    return MailStatus(answer[0])


async def fetch_mail(who: Household, hal: Household, owner: bytes, signature: bytes) -> bytes:
    """Fetch an owner's mail with the given signature. Return the response, or b"" on a reset."""
    stream = await who.network.open_stream(hal.network.peer_id, MAIL_PROTOCOL)
    await stream.send_all(encode_fetch(owner))
    await read_framed(stream, NONCE_BYTES)
    await stream.send_all(encode_uvarint(len(signature)) + signature)
    try:
        return await read_framed(stream, 4096)
    except RemoteError:
        return b""
    finally:
        await stream.reset()


@pytest.mark.slow
@pytest.mark.parametrize("maker", MAKERS)
async def test_nobody_can_fetch_another_users_mail(maker: type[NetworkFactory]) -> None:
    async with street(maker()) as here:
        ann, hal, mallory = await mailbox_nodes(here)
        assert (
            await request_status(mallory, hal, encode_put(ann.author, junk(1))) is MailStatus.HELD
        )
        # Try a signature by another key, no signature, and one that Ann made for another stream.
        said = fetching(bytes(32), hal.network.peer_id, mallory.network.peer_id, ann.author)
        for signature in (mallory.key.sign(said), bytes(64), b"", ann.key.sign(said)):
            assert await fetch_mail(mallory, hal, ann.author, signature) == b""
        assert len(hal.participant.mailbox_server.room.held(ann.author)) == 1
        await eventually(lambda: hal.network.peer_id in mallory.network.peers())


async def test_a_mailbox_cannot_reuse_a_users_signature_to_fetch_mail_from_another_mailbox(
    lane: Street,
) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    await request_status(mallory, hal, encode_put(ann.author, junk(1)))
    # The attacker is also one of Ann's mailboxes. She poses as Ann to the honest mailbox (Hal), and
    # has Ann sign Hal's nonce.
    stream = await mallory.network.open_stream(hal.network.peer_id, MAIL_PROTOCOL)
    await stream.send_all(encode_fetch(ann.author))
    nonce = await read_framed(stream, NONCE_BYTES)
    given = fetching(nonce, mallory.network.peer_id, "ann", ann.author)
    signature = ann.key.sign(given)
    await stream.send_all(encode_uvarint(len(signature)) + signature)
    with pytest.raises(RemoteError):
        await read_framed(stream, 4096)


@pytest.mark.slow
async def test_strangers_share_one_small_quota_and_a_vouched_sender_has_its_own(
    lane: Street,
) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    ben = await lane.open("ben")
    await ben.join(hal)
    await hal.vouch(ben)
    hal.participant.mailbox_server._buckets = Buckets(1e6, 1e6, 64)
    # A single peer cannot fill the strangers' quota.
    answers = [
        await request_status(mallory, hal, encode_put(ann.author, junk(n)))
        for n in range(MAIL_PEER_MAX + 2)
    ]
    assert answers == [MailStatus.HELD] * MAIL_PEER_MAX + [MailStatus.CROWDED] * 2
    # Many peers can, and naming an unvouched author makes no difference.
    room = hal.participant.mailbox_server.room
    for number in range(1000, 1000 + MAIL_CROWD_MAX):
        await room.put(ann.author, junk(number), f"sybil-{number}", None)
    assert len(room.held(ann.author)) == MAIL_CROWD_MAX
    named = encode_named(ann.author, junk(1), mallory.key, hal.network.peer_id)
    assert (
        await request_status(mallory, hal, named) is MailStatus.HELD
    )  # a duplicate of stored mail
    named = encode_named(ann.author, junk(77), mallory.key, hal.network.peer_id)
    assert await request_status(mallory, hal, named) is MailStatus.CROWDED
    # A vouched sender gets through, up to a quota of its own.
    assert await request_status(ben, hal, encode_put(ann.author, junk(88))) is MailStatus.CROWDED
    holder = hal.network.peer_id
    answers = [
        await request_status(ben, hal, encode_named(ann.author, junk(2000 + n), ben.key, holder))
        for n in range(MAIL_AUTHOR_MAX + 1)
    ]
    assert answers == [MailStatus.HELD] * MAIL_AUTHOR_MAX + [MailStatus.NOT_NOW]


async def test_a_sender_cannot_use_another_authors_quota(lane: Street) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    ben = SigningKey(sha256(b"ben").digest())
    for holder, owner, sealed in (
        ("another holder", ann.author, junk(1)),
        (hal.network.peer_id, mallory.author, junk(1)),
        (hal.network.peer_id, ann.author, junk(2)),
    ):
        said = encode_named(owner, sealed, ben, holder)
        signature = said[-len(sealed) - 64 : -len(sealed)]
        forged = b"\x03" + ann.author + ben.public + signature + junk(1)
        with pytest.raises(RemoteError, match="in another's name"):
            parse_request(forged, hal.network.peer_id)
    assert hal.participant.mailbox_server.room.all() == []


async def test_delivered_mail_is_not_delivered_again_when_replayed(
    lane: Street, tmp_path: Path
) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    sealed = junk(1)
    assert await request_status(mallory, hal, encode_put(ann.author, sealed)) is MailStatus.HELD
    assert await request_status(mallory, hal, encode_put(ann.author, sealed)) is MailStatus.HELD
    room = hal.participant.mailbox_server.room
    assert len(room.held(ann.author)) == 1
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: not room.held(ann.author))
    assert await request_status(mallory, hal, encode_put(ann.author, sealed)) is MailStatus.REFUSED
    assert room.held(ann.author) == []
    # Replayed mail is not delivered after the mailbox restarts either.
    kept = MailboxStore(tmp_path / "mail", machine_clock)
    await kept.put(ann.author, sealed, "peer", None)
    await kept.settle(kept.held(ann.author)[0], SETTLED)
    kept.close()
    again = MailboxStore(tmp_path / "mail", machine_clock)
    assert (await again.put(ann.author, sealed, "peer", None))[0] is MailStatus.TAKEN
    assert again.all() == []


async def test_a_mailbox_cannot_claim_that_mail_was_read(lane: Street) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))

    async def pretend(stream: Stream) -> None:
        await read_framed(stream, 8192)
        await stream.send_all(bytes([17, MailStatus.TAKEN]) + bytes(16))

    message = compose(
        ben.key, ann.author, ben.clock(), os.urandom(16), MessageKind.SAY, lot, MessageText("Psst")
    )
    eve.participant.mailbox_server.serve(MailboxUsers("named", (ann.author.hex(),)))
    await ann.participant.mailbox_client.use(eve.network.peer_id)
    await eventually(lambda: ben.participant.mailbox_client.named_by(ann.author) is not None)
    await ann.stop()
    eve.network.handle(MAIL_PROTOCOL, pretend)
    assert (
        await ben.participant.mailbox_client.post(message, MailboxOperation.LEAVE)
        is MailStatus.NOT_NOW
    )


async def test_a_mail_request_reveals_neither_the_sender_nor_the_content_to_the_mailbox(
    lane: Street,
) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    about = os.urandom(32)
    message = compose(
        mallory.key, ann.author, 1, bytes(16), MessageKind.PLACE, about, MessageText("the red door")
    )
    box_key = ann.participant.identity.box.public
    twice = {envelope(message, box_key, mallory.key) for _ in range(2)}
    assert len(twice) == 1, "left again, it must be known again"
    (first,) = twice
    request = encode_put(ann.author, first)
    for secret in (b"red door", mallory.author, about, message.id, message.receipt):
        assert secret not in request
    other = compose(
        mallory.key, ann.author, 2, bytes(16), MessageKind.PLACE, about, MessageText("the red door")
    )
    # No two messages share an ephemeral key, which would link them.
    sealed = envelope(other, box_key, mallory.key)
    assert sealed[8:40] != first[8:40]
    assert await request_status(mallory, hal, request) is MailStatus.HELD


async def test_a_mailbox_address_must_match_its_peer_id_and_is_not_redialled_right_after_a_failure(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A recipient must not be able to make a sender dial arbitrary addresses repeatedly."""
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    victim = "/memory/victim/p2p/victim"

    async def name(*at: str) -> None:
        posted = Posted("victim", at)
        await announce(ann.participant.chains, encode_payload(posted))
        head = ann.participant.chains.head_seq(ann.author)
        await eventually(lambda: ben.participant.chains.head_seq(ann.author) == head)

    dialled: list[str] = []

    async def connect(address: str, *, keep: bool = True) -> str:
        del keep
        dialled.append(address)
        raise LocalError("nobody there")

    monkeypatch.setattr(ben.network, "connect", connect)
    message = compose(
        ben.key, ann.author, ben.clock(), os.urandom(16), MessageKind.SAY, lot, MessageText("Psst")
    )
    using = ben.participant.mailbox_client
    await name("/ip4/192.0.2.7/tcp/22/p2p/somebody-else")
    assert using.named_by(ann.author) is None
    assert await using.post(message, MailboxOperation.LEAVE) is MailStatus.NOT_SERVED
    await name(victim)
    for _ in range(20):
        assert await using.post(message, MailboxOperation.LEAVE) is MailStatus.NOT_NOW
    assert dialled == [victim]


async def test_an_author_can_switch_to_another_mailbox_only_a_limited_number_of_times(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("passby.node.features.mailbox._session.MAIL_MOVES_MAX", 3)
    (ann,) = await lane.start_connected("ann")
    using = ann.participant.mailbox_client
    for number in range(3):
        await announce(ann.participant.chains, encode_payload(Posted(f"peer {number}", ())))
    with pytest.raises(RefusedError, match=r"limit of \d+ mailbox changes"):
        await announce(ann.participant.chains, encode_payload(Posted("one more", ())))
    assert using.named_by(ann.author) == Posted("peer 2", ())
    # Changes beyond the limit are ignored.
    last = using._last(ann.author)
    assert last is not None
    for number in range(3, 6):
        draft = Draft(
            EntryType.MAILBOX,
            refs=(last.entry.id,),
            payload=encode_payload(Posted(f"peer {number}", ())),
        )
        (last,) = await ann.participant.say([draft])
    assert using.named_by(ann.author) == Posted("peer 2", ())


@pytest.mark.slow
async def test_fetching_stops_if_a_mailbox_sends_endless_garbage(lane: Street) -> None:
    ann, hal, _ = await mailbox_nodes(lane)
    handed = 0

    async def flood(stream: Stream) -> None:
        nonlocal handed
        await read_framed(stream, 8192)
        await stream.send_all(encode_uvarint(32) + bytes(32))
        await read_framed(stream, 8192)
        told = encode([int(MailStatus.WELCOME), []])
        await stream.send_all(encode_uvarint(len(told)) + told)
        while True:
            await read_framed(stream, 8192)
            handed += 1
            await stream.send_all(encode_uvarint(100) + junk(handed, 100))

    hal.network.handle(MAIL_PROTOCOL, flood)
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: "invalid messages" in ann.participant.mailbox_client.fetched.said)
    assert handed <= MAIL_BOX_MAX + 1
    assert list(ann.participant.messenger._store) == []


@pytest.mark.slow
async def test_only_a_peer_that_knows_a_message_can_query_or_recall_it(lane: Street) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    await request_status(mallory, hal, encode_put(ann.author, junk(1)))
    assert (
        await request_status(mallory, hal, encode_ask(ann.author, junk(5)[:32]))
        is MailStatus.UNKNOWN
    )
    assert (
        await request_status(mallory, hal, encode_ask(hal.author, junk(5)[:32]))
        is MailStatus.UNKNOWN
    )
    assert (
        await request_status(mallory, hal, encode_back(ann.author, junk(5)[:32]))
        is MailStatus.UNKNOWN
    )
    held = mail_id(ann.author, junk(1))
    assert (
        await request_status(mallory, hal, encode_back(mallory.author, held)) is MailStatus.UNKNOWN
    )
    assert await request_status(mallory, hal, encode_ask(ann.author, held)) is MailStatus.HELD
    assert (
        await request_status(mallory, hal, encode_put(mallory.author, junk(1)))
        is MailStatus.NOT_SERVED
    )
    assert (
        await request_status(mallory, hal, encode_back(ann.author, held)) is MailStatus.TAKEN_BACK
    )
    assert await request_status(mallory, hal, encode_ask(ann.author, held)) is MailStatus.UNKNOWN


async def test_mail_that_is_being_fetched_cannot_be_recalled(lane: Street) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    await request_status(mallory, hal, encode_put(ann.author, junk(1)))
    held = mail_id(ann.author, junk(1))
    # Ann fetches over one of Mallory's connections.
    stream = await mallory.network.open_stream(hal.network.peer_id, MAIL_PROTOCOL)
    await stream.send_all(encode_fetch(ann.author))
    nonce = await read_framed(stream, NONCE_BYTES)
    said = fetching(nonce, hal.network.peer_id, mallory.network.peer_id, ann.author)
    await stream.send_all(encode_uvarint(SIGNATURE_BYTES) + ann.key.sign(said))
    await read_framed(stream, 4096)
    await stream.send_all(encode_uvarint(0))
    assert await read_framed(stream, 4096) == junk(1)
    assert await request_status(mallory, hal, encode_back(ann.author, held)) is MailStatus.HELD
    # Without an acknowledgement, the mail does not count as read.
    await stream.reset()
    await eventually(lambda: not hal.participant.mailbox_server.room.in_hand)
    assert (
        await request_status(mallory, hal, encode_back(ann.author, held)) is MailStatus.TAKEN_BACK
    )


async def test_writing_mail_to_disk_does_not_block_the_event_loop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    room, owner = MailboxStore(tmp_path / "mail", machine_clock), b"o" * 32
    reached, may_go_on = threading.Event(), threading.Event()

    def slow(store, changes, write=ValueStore.write) -> None:
        reached.set()
        assert may_go_on.wait(30)
        write(store, changes)

    monkeypatch.setattr(ValueStore, "write", slow)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(room.put, owner, junk(1), "peer", None)
        nursery.start_soon(room.put, owner, junk(1), "peer", None)
        try:
            await eventually(reached.is_set)
            # The event loop keeps running, and the mail is not reported as stored before it is
            # written.
            assert room.answer(owner, mail_id(owner, junk(1)))[0] is MailStatus.UNKNOWN
        finally:
            may_go_on.set()
    (mail,) = room.held(owner)
    assert room.sealed(mail) == junk(1)
    room.close()


@pytest.mark.slow
async def test_a_peer_that_floods_a_mailbox_is_rate_limited(lane: Street) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    answers = []
    while MailStatus.NOT_NOW not in answers:
        assert len(answers) < 100 * MAIL_PEER_BURST
        answers.append(await request_status(mallory, hal, encode_ask(ann.author, bytes(32))))
    assert answers[:MAIL_PEER_BURST] == [MailStatus.UNKNOWN] * MAIL_PEER_BURST


async def test_malformed_and_oversized_mail_is_refused_and_not_stored(lane: Street) -> None:
    ann, hal, mallory = await mailbox_nodes(lane)
    for request in (
        b"\x01\x00",
        b"\x00",
        encode_put(ann.author, b"short"),
        encode_put(ann.author, bytes(SEALED_MAX + 1)),
        encode_put(bytes(32), junk(1)),
        encode_ask(ann.author, b"short"),
        encode_fetch(ann.author + b"x"),
    ):
        with pytest.raises(RemoteError):
            await request_status(mallory, hal, request)
    assert hal.participant.mailbox_server.room.all() == []


@pytest.mark.long
@pytest.mark.slow
async def test_mail_storage_is_limited_in_total_per_mailbox_and_in_time(tmp_path: Path) -> None:
    now_ms = [1_800_000_000_000]
    room = MailboxStore(None, lambda: now_ms[0])
    owner = b"o" * 32
    authors = [sha256(bytes([n])).digest() for n in range(MAIL_BOX_MAX // MAIL_AUTHOR_MAX + 1)]
    answers = [
        (await room.put(owner, junk(number, 4000), "peer", author))[0]
        for number, author in enumerate(
            author for author in authors for _ in range(MAIL_AUTHOR_MAX)
        )
    ]
    assert answers.count(MailStatus.HELD) == MAIL_BOX_MAX == len(room.held(owner))
    # Strangers who write to everybody leave space for vouched senders, as does each vouched sender.
    for start, author, most in (
        (10_000, None, MAIL_CROWD_ALL_MAX),
        (20_000, b"v" * 32, MAIL_AUTHOR_ALL_MAX),
    ):
        answers = [
            (await room.put(number.to_bytes(32), junk(number, 4000), f"peer {number}", author))[0]
            for number in range(start, start + most + 8)
        ]
        assert answers.count(MailStatus.HELD) == most
    number = 50_000
    while (await room.put(number.to_bytes(32), junk(number, 4000), "", number.to_bytes(32)))[0] is (
        MailStatus.HELD
    ):
        number += 1
    assert MAIL_BYTES_MAX - 4000 < sum(mail.size for mail in room.all()) <= MAIL_BYTES_MAX
    assert len(room.all()) <= MAIL_HELD_MAX
    now_ms[0] += (MAIL_FOR_S + 1) * 1000
    assert room.all() == []
    assert (await room.put(owner, junk(1), "peer", None))[0] is MailStatus.HELD


async def test_a_mailbox_remembers_the_delivery_status_of_only_the_newest_messages(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("passby.node.features.mailbox._mail_store.MAIL_TOLD_MAX", 8)
    assert MAIL_TOLD_MAX >= TALK_WAITING_MAX
    room, owner = MailboxStore(tmp_path, machine_clock), b"o" * 32
    for number in range(10):
        await room.put(owner, junk(number), "peer", None)
        await room.settle(room.held(owner)[0], SETTLED)
    room.close()
    room = MailboxStore(tmp_path, machine_clock)
    statuses = [room.answer(owner, mail_id(owner, junk(number)))[0] for number in range(10)]
    assert statuses == [MailStatus.UNKNOWN] * 2 + [MailStatus.TAKEN] * 8


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_migrating_mail_files_to_the_database_keeps_only_the_undelivered_messages(
    tmp_path, is_interrupted
):
    owner, at = b"o" * 32, struct.pack(">Q", machine_clock())
    waiting, delivered = (mail_id(owner, junk(number)) for number in (1, 2))
    for _ in range(1 + is_interrupted):  # a crash may come before the files are deleted
        (folder := tmp_path / owner.hex()).mkdir()
        (folder / waiting.hex()).write_bytes(at + bytes(32) + junk(1))
        (folder / delivered.hex()).write_bytes(at + bytes(32) + junk(2))
        (folder / "answers").write_bytes(delivered + at + SETTLED + b"torn")
        room = MailboxStore(tmp_path, machine_clock)
        await room.expire()
        room.close()
    room = MailboxStore(tmp_path, machine_clock)
    assert [room.sealed(mail) for mail in room.all()] == [junk(1)]
    assert room.answer(owner, delivered)[0] is MailStatus.TAKEN
    assert [path.name for path in tmp_path.iterdir()] == ["mail.db"]


async def test_mail_that_was_altered_on_disk_is_not_delivered(tmp_path: Path) -> None:
    room, file = MailboxStore(tmp_path, machine_clock), tmp_path / "mail.db"
    await room.put(b"o" * 32, junk(1), "peer", None)
    room.close()
    file.write_bytes(file.read_bytes().replace(junk(1), junk(2)))
    room = MailboxStore(tmp_path, machine_clock)
    (mail,) = room.all()
    assert room.sealed(mail) is None
