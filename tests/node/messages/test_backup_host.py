"""Backups hosted by peers: who may store one, the size limits, and who can fetch it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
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

from passby.node.features.mailbox.server import MailboxUsers
from passby.node.messages import backup_host
from passby.node.messages.backup_host import (
    BACKUP_PROTOCOL,
    BACKUPS_OF_PERSON_MAX,
    BackupKeeper,
    BackupStore,
)
from passby.node.messages.daily_backup import DailyBackup, fetch_backup, leave_backup
from passby.node.network.rpc import ask, read_framed
from passby.protocol.backup_messages import (
    NONCE_BYTES,
    FetchBackup,
    KeepBackup,
    KeepStatus,
    fetching_backup,
    parse_fetched,
)
from passby.protocol.codec import encode_uvarint
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.limits import KEPT_BACKUP_MAX

DATA = b"sealed for its person " * 5000
DAY_MS = 24 * 3600 * 1000
MAKERS: list[type[MemoryNetworkFactory] | type[Libp2pNetworkFactory]] = [
    MemoryNetworkFactory,
    Libp2pNetworkFactory,
]


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def host_backups(who: Household, path: Path, *served: Household) -> BackupKeeper:
    """Make a household host backups for others, as its daemon does."""
    node = who.participant
    node.mailbox_server.serve(MailboxUsers("named", tuple(one.author.hex() for one in served)))
    store = BackupStore(path, who.clock)
    return BackupKeeper(
        who.network, node.chains, store, node.mailbox_server.holds_for, who.root.public
    )


def signed_request(who: Household, data: bytes = DATA, made_at_ms: int = 1_000) -> KeepBackup:
    """Return the signed request to store `data` as this user's backup."""
    return KeepBackup.sign(who.certificate, who.key, made_at_ms, data)


async def upload(
    who: Household, keeper: Household, data: bytes = DATA, made_at_ms: int = 1_000
) -> KeepStatus:
    """Upload a backup from `who` to `keeper`, and return the response status."""
    label = signed_request(who, data, made_at_ms)
    return await leave_backup(who.network, keeper.network.peer_id, label, data)


async def fetch(who: Household, keeper: Household) -> bytes | None:
    found = await fetch_backup(who.network, keeper.network.peer_id, who.root)
    return None if found is None else found[1]


@pytest.mark.slow
@pytest.mark.parametrize("maker", MAKERS)
async def test_the_newest_backup_is_stored_only_for_users_that_the_host_serves(
    maker: type[NetworkFactory], tmp_path: Path
) -> None:
    async with street(maker()) as here:
        ann, ben, hal = await here.start_connected("ann", "ben", "hal")
        keeper = host_backups(hal, tmp_path / "kept", ann)
        assert await fetch(ann, hal) is None
        assert await upload(ann, hal) is KeepStatus.KEPT
        assert await upload(ben, hal) is KeepStatus.NOT_SERVED
        assert await fetch(ann, hal) == DATA
        assert await fetch(ben, hal) is None
        # An older or replayed backup does not replace it.
        assert await upload(ann, hal) is KeepStatus.NOT_NOW
        assert await upload(ann, hal, b"newer", 2_000) is KeepStatus.KEPT
        assert await upload(ann, hal, b"older", 1_500) is KeepStatus.NOT_NOW
        assert await fetch(ann, hal) == b"newer"
        assert [held.size for held in keeper.store.all()] == [len(b"newer")]
        assert BackupStore(tmp_path / "kept", hal.clock).all() == keeper.store.all()


@pytest.mark.parametrize("maker", MAKERS)
async def test_uploading_to_a_node_without_the_backup_protocol_fails_without_a_penalty(
    maker: type[NetworkFactory],
) -> None:
    async with street(maker()) as here:
        ann, old = await here.start_connected("ann", "old")
        with pytest.raises(RemoteError) as caught:
            await upload(ann, old)
        assert (caught.value.code, caught.value.penalty) == (Code.VERSION, 0)
        assert old.network.peers()[ann.network.peer_id].score == 0


async def test_a_backup_that_is_too_large_is_refused_before_it_is_sent(
    lane: Street, tmp_path: Path
) -> None:
    ann, hal = await lane.start_connected("ann", "hal")
    keeper = host_backups(hal, tmp_path / "kept", ann)
    assert await upload(ann, hal) is KeepStatus.KEPT
    large = bytes(KEPT_BACKUP_MAX + 1)
    asked = signed_request(ann, large, 2_000).encode()
    # Only the request is sent, and the host responds to it.
    request = encode_uvarint(len(asked)) + asked
    answer = await ask(ann.network, hal.network.peer_id, BACKUP_PROTOCOL, request, 1)
    assert answer == bytes([KeepStatus.TOO_LARGE])
    assert await upload(ann, hal, large, 2_000) is KeepStatus.TOO_LARGE
    assert await fetch(ann, hal) == DATA
    assert len(keeper.store.all()) == 1


async def test_a_stranger_cannot_fetch_another_users_backup(lane: Street, tmp_path: Path) -> None:
    ann, eve, hal = await lane.start_connected("ann", "eve", "hal")
    host_backups(hal, tmp_path / "kept", ann)
    assert await upload(ann, hal) is KeepStatus.KEPT
    stream = await eve.network.open_stream(hal.network.peer_id, BACKUP_PROTOCOL)
    asked = FetchBackup(ann.root.public).encode()
    await stream.send_all(encode_uvarint(len(asked)) + asked)
    nonce = await read_framed(stream, NONCE_BYTES)
    signature = eve.root.sign(fetching_backup(nonce, hal.network.peer_id, eve.network.peer_id))
    await stream.send_all(encode_uvarint(len(signature)) + signature)
    with pytest.raises(RemoteError) as caught:
        await read_framed(stream, KEPT_BACKUP_MAX)
    assert caught.value.penalty == 0
    await eventually(lambda: hal.network.peers()[eve.network.peer_id].score < 0)
    assert hal.network.peers()[ann.network.peer_id].score == 0


async def test_data_that_does_not_match_the_signature_is_not_stored(
    lane: Street, tmp_path: Path
) -> None:
    ann, hal = await lane.start_connected("ann", "hal")
    keeper = host_backups(hal, tmp_path / "kept", ann)
    with pytest.raises(RemoteError):
        await leave_backup(ann.network, hal.network.peer_id, signed_request(ann), DATA[::-1])
    assert keeper.store.all() == []


def test_a_host_cannot_forge_a_backup() -> None:
    root, other = SigningKey(b"r" * 32), SigningKey(b"o" * 32)
    device, thief = SigningKey(b"d" * 32), SigningKey(b"t" * 32)
    certificate = Certificate.issue(root, device.public, 1)
    good = KeepBackup.sign(certificate, device, 1_000, DATA)
    assert parse_fetched(good.encode(), DATA, root.public) == good
    forged = KeepBackup.sign(certificate, thief, 1_000, DATA)
    with pytest.raises(RemoteError, match="not signed") as caught:
        parse_fetched(forged.encode(), DATA, root.public)
    assert caught.value.code is Code.BAD_SIGNATURE
    with pytest.raises(RemoteError, match="someone else"):
        parse_fetched(good.encode(), DATA, other.public)
    with pytest.raises(RemoteError, match="does not match"):
        parse_fetched(good.encode(), DATA + b"!", root.public)


async def test_backups_per_user_are_limited_and_the_oldest_device_is_evicted(
    tmp_path: Path,
) -> None:
    root = SigningKey(b"r" * 32)
    store = BackupStore(tmp_path / "kept", lambda: DAY_MS)
    devices = [SigningKey(bytes([at + 1]) * 32) for at in range(BACKUPS_OF_PERSON_MAX + 1)]
    for at, device in enumerate(devices):
        certificate = Certificate.issue(root, device.public, 1)
        data = b"backup %d" % at
        assert await store.put(KeepBackup.sign(certificate, device, at, data), data)
    assert [held.device for held in store.all()] == [device.public for device in devices[1:]]
    assert {file.name for file in (tmp_path / "kept").iterdir()} == {
        device.public.hex() for device in devices[1:]
    }
    third = store.newest(root.public, devices[2].public.hex()[:8])
    assert third is not None
    assert third.device == devices[2].public
    assert store.newest(root.public, devices[0].public.hex()) is None
    # A truncated file is ignored. The other backups remain valid.
    newest = tmp_path / "kept" / devices[-1].public.hex()
    newest.write_bytes(newest.read_bytes()[:-1])
    again = BackupStore(tmp_path / "kept", lambda: DAY_MS)
    found = again.newest(root.public)
    assert found is not None
    assert found.device == devices[-2].public


@pytest.mark.slow
async def test_a_daily_backup_goes_to_the_users_other_device_and_to_one_neighbour(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben, hal = await lane.start_connected("ann", "ben", "hal")
    phone = await lane.open("phone", of=ann)
    await phone.join(ann)
    for one in (ben, hal):
        host_backups(one, tmp_path / one.name, ann)
    host_backups(phone, tmp_path / "phone")
    await ann.vouch(ben, hal)
    made: list[int] = []

    def make(_peers: Sequence[str], now_ms: int) -> bytes:
        made.append(now_ms)
        # With the user's items, which make it too large for a neighbour.
        return bytes(KEPT_BACKUP_MAX + 1)

    node = ann.participant
    daily = DailyBackup(
        ann.network,
        node.chains,
        node.peer_identities,
        node.web_of_trust,
        node.mailbox_client,
        ann.certificate,
        ann.key,
        make,
        tmp_path / "places.json",
        lambda _peers, _now_ms: DATA,
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(node.peer_identities.run)
        nursery.start_soon(daily.run)
        await eventually(lambda: {place.own for place in daily.places()} == {True, False})
        assert len(daily.places()) == 2
        first = {place.author: place.made_at_ms for place in daily.places()}
        lane.pass_time(DAY_MS, ann, ben, hal, phone)
        await eventually(
            lambda: all(
                place.made_at_ms >= first[place.author] + DAY_MS for place in daily.places()
            )
        )
        assert {place.author for place in daily.places()} == first.keys()
        nursery.cancel_scope.cancel()
    assert len(made) <= 4
    assert daily.lacks_things


async def test_a_smaller_backup_is_sent_to_a_full_host_and_none_while_local_data_is_damaged(
    lane, tmp_path, monkeypatch
):
    ann, hal = await lane.start_connected("ann", "hal")
    keeper, node, obstacles = host_backups(hal, tmp_path / "kept", ann), ann.participant, [""]
    monkeypatch.setattr(backup_host, "BACKUPS_BYTES_MAX", 2**20)
    await node.web_of_trust.vouch(hal.author, stands=True)
    await eventually(lambda: node.web_of_trust.has(hal.author))
    await node.peer_identities.prove(hal.network.peer_id)
    full = bytes(2**21)
    daily = DailyBackup(
        *(ann.network, node.chains, node.peer_identities, node.web_of_trust, node.mailbox_client),
        *(ann.certificate, ann.key, lambda _peers, _now_ms: full, None),
        _fit=lambda _peers, _now_ms, room: (full, ()) if room >= len(full) else (DATA, ("photos",)),
        _obstacle=lambda: obstacles[-1],
    )
    await daily._upload_if_due(ann.certificate)
    assert not daily.places()  # the neighbour may only be busy
    daily._attempted_at_s.clear()
    await daily._upload_if_due(ann.certificate)
    assert [place.left_out for place in daily.places()] == [("photos",)]
    first = keeper.store.all()
    monkeypatch.undo()
    lane.pass_time(DAY_MS, ann, hal)
    for obstacle in ("damaged", ""):
        obstacles.append(obstacle)
        await daily._upload_if_due(ann.certificate)
        assert (keeper.store.all() == first) == bool(obstacle)
