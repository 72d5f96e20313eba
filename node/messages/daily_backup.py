"""Uploads a daily encrypted backup to the user's other devices and to one neighbour.

A node that stores a backup is called a keeper. Each of the user's other devices receives one backup
a day when it is connected. Among neighbours, one copy is enough. The order of preference is this
device's mailbox, then a previous keeper, then any other trusted peer. A peer whose user has not
agreed to store backups refuses, and is tried again later.

A guest in a community of several nodes uploads after each change instead, and hardly while idle.

The module also has the client side of the backup protocol, including fetching a backup for a
restore.
"""

from __future__ import annotations

import logging
import math
import secrets
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from passby.node import _community, _wakeups
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import SEED_BYTES
from passby.node.messages.backup_host import BACKUP_PROTOCOL
from passby.node.messages.delivery import NamedMailboxes
from passby.node.messages.retention_limits import BACKUP_CARRY_S
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limited_streams import byte_limit_of
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_identity import PeerIdentities
from passby.node.network.rpc import read_framed
from passby.node.parsing.json_value import HexText
from passby.node.storage.chains import Chains
from passby.node.trust.invite_link import Invite
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.backup_messages import (
    KEEP_MAX,
    NONCE_BYTES,
    FetchBackup,
    KeepBackup,
    KeepStatus,
    fetching_backup,
    parse_fetched,
)
from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.errors import Code, LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.limits import KEPT_BACKUP_MAX

BACKUP_EVERY_S: Final = 24 * 3600
"""Age in seconds at which an uploaded backup is renewed.

A day's changes can be entered again by hand.
"""
BACKUP_LOOK_S: Final = 5
"""Seconds between attempts while a backup is due but cannot be created."""
BACKUP_ASK_AGAIN_S: Final = 300
"""Seconds to wait before offering a backup again to a peer that did not store it.

The peer's user may agree at any time, and will then want to see that it works.
"""
BACKUP_PLACES_MAX: Final = 16
"""Maximum number of keepers to remember: the user's other devices and a few neighbours."""

_GATHER_S: Final = 2
"""Seconds to wait after a change, in which a new peer can send this device's missing entries."""
_UNCHANGED_S: Final = 20 * 24 * 3600
"""Age at which a guest's backup is renewed without a change, before it counts as outdated."""
_GUEST_PAUSE_S: Final = 30
"""Minimum seconds between a guest's uploads."""
_GUEST_BYTES_PER_S: Final = 64 * 1024
"""A large backup extends that pause, to under five minutes, which spares the hosts' disks."""
MakeBackup = Callable[[Sequence[str], int], bytes]
"""A function that builds an encrypted backup.

Its arguments are the peers' addresses and the time in Unix milliseconds. It reads the disk, so it
is run in a worker thread.
"""
log = logging.getLogger(__name__)


class BackupPlace(msgspec.Struct, frozen=True):
    """A device that stores a backup of this device, with the creation time of that backup."""

    author: HexText
    made_at_ms: int
    own: bool
    """Whether the backup is stored on another of the user's own devices."""
    left_out: tuple[str, ...] = ()
    """The names of the parts for which that device had no room."""


class _TooLargeForRelayError(RemoteError):
    def __init__(self, bytes_max: int) -> None:
        super().__init__(Code.GONE, "the backup is too large for the relay", penalty=0)
        self.bytes_max = bytes_max


_Fitted = tuple[bytes, tuple[str, ...]]
"""An encrypted backup, and the names of the parts that it lacks."""
_SHRUNK_BYTES_MIN: Final = 2**20
"""Size below which a backup is not shrunk for a full peer, because it would lack too much."""
_ATTEMPTS_MAX: Final = 3
"""Maximum number of ever smaller backups that are offered to a peer in a row."""


@dataclass(frozen=True, slots=True)
class _Keeper:
    """A connected peer that is a candidate for storing this device's backup."""

    peer: PeerId
    author: bytes
    own: bool
    is_mailbox: bool


class DailyBackup:
    """Creates this device's backup once a day and uploads it to suitable peers.

    Args:
        network: the network over which backups are uploaded.
        chains: supplies this device's key and the time, and reports revoked or frozen devices.
        who: maps peer ids to device keys.
        circle: the web of trust, which also lists the user's own devices.
        mailbox: looks up this device's mailbox.
        certificate: this device's certificate. None on a trip device, which uploads no backups
            because they would reveal its owner.
        key: the device key, which signs each backup's header.
        make: builds the full backup.
        path: the file that records where backups are stored, or None to record that in memory only.
        make_small: builds a backup without the user's items, for when the full backup exceeds
            `KEPT_BACKUP_MAX`. Defaults to `make`.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        who: PeerIdentities,
        circle: WebOfTrust,
        mailbox: NamedMailboxes,
        certificate: Certificate | None,
        key: SigningKey,
        make: MakeBackup,
        path: Path | None,
        make_small: MakeBackup | None = None,
        *,
        _fit: Callable[[Sequence[str], int, int], _Fitted] | None = None,
        _obstacle: Callable[[], str] = str,
        _hosted: _community.Hosted | None = None,
    ) -> None:
        self._hosted = _hosted or _community.Hosted()
        self._paused_until_s = float("-inf")
        self._fit = _fit or self._full_or_small
        self._refusing: set[bytes] = set()
        self._obstacle = _obstacle
        """Returns why a new backup would be worse than the last one, or ""."""
        self._network = network
        self._chains = chains
        self._identities = who
        self._web_of_trust = circle
        self._mailbox = mailbox
        self._certificate = certificate
        self._key = key
        self._make = make
        self._build_small = make if make_small is None else make_small
        self._file = PrivateFile[tuple[BackupPlace, ...]](path, tuple[BackupPlace, ...], ())
        self._attempted_at_s: dict[tuple[bytes, bool], float] = {}
        """The trio time of the last failed attempt, by (keeper's key, is it the mailbox)."""
        self.fault = ""
        """Why the last backup could not be created or was too large to upload.

        Empty if there was no such error.
        """
        self.lacks_things = False
        """Whether the last backup left out the user's items, to be small enough to upload."""
        self._wakeup = _wakeups.Wakeup()
        changes = _wakeups.network_changes(network)
        changes.on_peers(self._wakeup.set)
        changes.on_identified(self._wakeup.set)
        circle.on_changed(self._wakeup.set)
        chains.on_freed(self._wakeup.set)
        chains.on_heads(self._on_heads)
        self._hosted.on_changed(self._wakeup.set)

    def _on_heads(self, authors: Iterable[bytes]) -> None:
        if self._chains.author in authors:  # this device may have named another mailbox
            self._wakeup.set()

    @property
    def is_on(self) -> bool:
        """Whether this device uploads backups. False on a trip device (a pseudonymous device)."""
        return self._certificate is not None

    def places(self) -> tuple[BackupPlace, ...]:
        """Return the devices that store a backup of this device, most recent upload first."""
        return self._file.read()

    async def copy(self) -> bytes:
        """Build and return a full encrypted backup for the user to save."""
        return await trio.to_thread.run_sync(
            self._make, self._outbound_addresses(), self._chains.now_ms()
        )

    async def run(self) -> None:
        """Upload backups when due, until cancelled.

        Returns at once on a trip device (a pseudonymous device). Nothing is uploaded while this
        device is revoked or its chain is frozen.
        """
        if self._certificate is None:
            return
        while True:
            await self._upload_if_due(self._certificate)
            await self._wakeup.wait_until(self._chains.now_ms, self._stale_ms(), self._retry_s())
            await trio.sleep(_GATHER_S)
            if self._hosted.changed_ms is not None:
                await trio.sleep_until(self._paused_until_s)

    def _stale_ms(self) -> int | None:
        """Return the time at which the next of the stored backups stops being fresh."""
        times_ms = [place.made_at_ms + self._fresh_s() * 1000 for place in self.places()]
        times_ms.append(self._hosted.changed_ms or 0)  # ahead if the clock was set back
        now_ms = self._chains.now_ms()
        return min((at_ms for at_ms in times_ms if at_ms > now_ms), default=None)

    def _retry_s(self) -> float:
        """Return the trio time at which a failed upload may be repeated."""
        if any(self._due_keepers()) and not self._chains.is_closed(self._chains.author):
            return trio.current_time() + BACKUP_LOOK_S - _GATHER_S
        return min(self._attempted_at_s.values(), default=math.inf) + self._retry_pause_s()

    def _retry_pause_s(self) -> int:
        is_patient = self._hosted.changed_ms is None or self.fault
        return BACKUP_ASK_AGAIN_S if is_patient else _GUEST_PAUSE_S

    def _fresh_s(self) -> int:
        return BACKUP_EVERY_S if self._hosted.changed_ms is None else _UNCHANGED_S

    async def _upload_if_due(self, certificate: Certificate) -> None:
        keepers = list(self._due_keepers())
        if not keepers or self._chains.is_closed(self._chains.author):
            return
        now_ms = self._chains.now_ms()
        fit = cache(partial(self._fit, self._outbound_addresses(), now_ms))
        sign = partial(KeepBackup.sign, certificate, self._key, now_ms)
        has_neighbour = False
        try:
            self.fault = self._obstacle()
            for keeper in () if self.fault else keepers:
                if keeper.own or not has_neighbour:
                    is_stored = await self._upload_what_fits(keeper, fit, sign)
                    has_neighbour |= is_stored and not keeper.own
        except LocalError as error:
            self._postpone(keepers, str(error))

    def _full_or_small(self, peers: Sequence[str], now_ms: int, bytes_max: int) -> _Fitted:
        data = self._make(peers, now_ms)
        return (
            (data, ())
            if len(data) <= bytes_max
            else (self._build_small(peers, now_ms), ("things",))
        )

    def _postpone(self, keepers: Sequence[_Keeper], reason: str) -> None:
        log.warning("could not store an off-site backup: %s", reason)
        self.fault = reason
        for keeper in keepers:
            self._attempted_at_s[keeper.author, keeper.is_mailbox] = trio.current_time()

    async def _upload_what_fits(
        self, keeper: _Keeper, fit: Callable[[int], _Fitted], sign: Callable[[bytes], KeepBackup]
    ) -> bool:
        """Upload the largest backup that a peer accepts, and return whether it has stored one."""
        self._attempted_at_s[keeper.author, keeper.is_mailbox] = trio.current_time()
        bytes_max, refused = KEPT_BACKUP_MAX, None
        for _attempt in range(_ATTEMPTS_MAX):
            data, left_out = await trio.to_thread.run_sync(fit, bytes_max)
            if len(data) > KEPT_BACKUP_MAX:
                size = f"{len(data) / 2**20:.0f}"
                raise LocalError(_("It is too large for others to keep, {size} MiB.", size=size))
            if len(data) == refused:
                break
            header, refused = sign(data), len(data)
            pause_s = _GUEST_PAUSE_S + len(data) / _GUEST_BYTES_PER_S
            self._paused_until_s = trio.current_time() + pause_s
            try:
                status = await leave_backup(self._network, keeper.peer, header, data)
            except _TooLargeForRelayError as error:
                bytes_max = error.bytes_max
                continue
            except RemoteError as error:
                log.debug("%s keeps no backup: %s", keeper.peer, error)
                if error.penalty:
                    self._network.penalise(keeper.peer, error.penalty)
                break
            if status is KeepStatus.KEPT:
                self._record(keeper, header.made_at_ms, left_out)
                return True
            log.debug("%s keeps no backup: %s", keeper.peer, status.name)
            if status is KeepStatus.NOT_SERVED or len(data) <= _SHRUNK_BYTES_MIN:
                break
            if self._hosted.changed_ms is not None:  # a busy host must not cost a guest's photos
                break
            # NOT_NOW means busy or full. Only a peer that refuses in two rounds counts as full.
            if keeper.author not in self._refusing:
                self._refusing.add(keeper.author)
                break
            bytes_max = max(len(data) // 4, _SHRUNK_BYTES_MIN)
        return False

    def _record(self, keeper: _Keeper, made_at_ms: int, left_out: tuple[str, ...]) -> None:
        self._refusing.discard(keeper.author)
        self.lacks_things = "things" in left_out
        place = BackupPlace(keeper.author.hex(), made_at_ms, keeper.own, left_out)
        others = [other for other in self.places() if other.author != place.author]
        try:
            self._file.write((place, *others)[:BACKUP_PLACES_MAX])
        except LocalError as error:
            log.warning("stored an off-site backup, but could not record that: %s", error)
        else:
            del self._attempted_at_s[keeper.author, keeper.is_mailbox]

    def _due_keepers(self) -> Iterator[_Keeper]:
        """Yield the connected peers that are due to receive our backup, in order of preference."""
        now_s = trio.current_time()
        for key, at_s in list(self._attempted_at_s.items()):
            if now_s >= at_s + self._retry_pause_s():
                del self._attempted_at_s[key]
        fresh = {place.author for place in self.places() if self._is_fresh(place)}
        has_neighbour = any(self._is_fresh(place) for place in self.places() if not place.own)
        previous_keepers = [place.author for place in self.places()]
        for keeper in sorted(
            self._connected_keepers(),
            key=lambda candidate: (
                not candidate.own,
                not candidate.is_mailbox,
                candidate.author.hex() not in previous_keepers,
            ),
        ):
            is_wanted = keeper.author.hex() not in fresh if keeper.own else not has_neighbour
            if is_wanted and (keeper.author, keeper.is_mailbox) not in self._attempted_at_s:
                yield keeper

    def _is_fresh(self, place: BackupPlace) -> bool:
        # A backup dated in the future came from a wrong clock and does not count as fresh.
        now_ms, changed_ms = self._chains.now_ms(), self._hosted.changed_ms
        if changed_ms is not None and place.made_at_ms <= changed_ms <= now_ms:
            return False
        return 0 <= now_ms - place.made_at_ms < self._fresh_s() * 1000

    def _connected_keepers(self) -> Iterator[_Keeper]:
        """Yield the connected peers that may store our backup.

        These are the user's other devices, this device's mailbox node and trusted peers. Peers that
        are unidentified or revoked, or whose chain is frozen, are skipped.
        """
        own_author = self._chains.author
        mailbox = self._mailbox.named_by(own_author)
        for peer in self._network.connected_since():
            author = self._identities.of(peer)
            if author is None or author == own_author or self._chains.is_closed(author):
                continue
            is_own, is_mailbox = (
                author in self._web_of_trust.own,
                mailbox is not None and mailbox.peer == peer,
            )
            if is_own or is_mailbox or self._web_of_trust.has(author):
                yield _Keeper(peer, author, is_own, is_mailbox)

    def _outbound_addresses(self) -> list[str]:
        """Return one multiaddr, including the peer id, for each connected outbound peer."""
        return [
            address if "/p2p/" in address else f"{address}/p2p/{peer}"
            for peer, info in self._network.peers().items()
            if info.outbound
            for address in info.addresses[:1]
        ]


# The client side of the protocol: uploading a backup, and fetching it with the owner's root key.

_FETCHED_MAX = KEPT_BACKUP_MAX + KEEP_MAX + 2
_BACKUP_CIRCUITS_MAX: Final = 8
"""Maximum size of an uploaded backup, as a multiple of a limited relay circuit's data limit.

A larger one would delay sync, and is too much to ask of a public relay every day.
"""


async def leave_backup(
    network: Network, peer: PeerId, label: KeepBackup, data: bytes
) -> KeepStatus:
    """Upload an encrypted backup with its signed header `label` to a connected peer.

    Returns:
        KEPT if the peer stored the backup, otherwise the status with which it refused.

    Raises:
        RemoteError: the peer timed out or sent a malformed response, or the backup is too large for
            the relay between the two nodes.
    """
    with trio.move_on_after(ASK_WITHIN_S) as scope:
        stream = await network.open_stream(peer, BACKUP_PROTOCOL)
        try:
            byte_limit = byte_limit_of(stream)
            if byte_limit is not None and len(data) > _BACKUP_CIRCUITS_MAX * byte_limit:
                raise _TooLargeForRelayError(_BACKUP_CIRCUITS_MAX * byte_limit)
            await _send_framed(stream, label.encode())
            status = _parse_status(await read_framed(stream, 1))
            if status is not KeepStatus.SEND:
                return status
            scope.deadline = trio.current_time() + BACKUP_CARRY_S
            await _send_framed(stream, data)
            return _parse_status(await read_framed(stream, 1))
        finally:
            with trio.CancelScope(shield=True):
                await stream.reset()
    raise RemoteError(Code.GONE, "no response to the backup request", penalty=0)


async def fetch_backup(
    network: Network, peer: PeerId, root: SigningKey, device: str = ""
) -> tuple[KeepBackup, bytes] | None:
    """Download the newest backup that a connected peer stores for the owner of `root`.

    Args:
        network: a running network.
        peer: the peer that stores the backup.
        root: the root key, derived from the owner's recovery phrase.
        device: a hex prefix of the key of the device whose backup to fetch, or "" for any device.

    Returns:
        The backup's signed header and encrypted data, or None if the peer has no matching backup.

    Raises:
        RemoteError: the peer is busy, timed out, or sent an invalid backup.
    """
    with trio.move_on_after(ASK_WITHIN_S) as scope:
        stream = await network.open_stream(peer, BACKUP_PROTOCOL)
        try:
            await _send_framed(stream, FetchBackup(root.public, device).encode())
            nonce = await read_framed(stream, NONCE_BYTES)
            _raise_if_busy(nonce)
            await _send_framed(stream, root.sign(fetching_backup(nonce, peer, network.peer_id)))
            scope.deadline = trio.current_time() + BACKUP_CARRY_S
            response = await read_framed(stream, _FETCHED_MAX)
            _raise_if_busy(response)
        finally:
            with trio.CancelScope(shield=True):
                await stream.reset()
        if not response:
            return None
        length, offset = read_uvarint(response, 0, KEEP_MAX)
        data = response[offset + length :]
        return parse_fetched(response[offset : offset + length], data, root.public), data
    raise RemoteError(Code.GONE, "no response to the backup request", penalty=0)


async def _send_framed(stream: Stream, data: bytes) -> None:
    await stream.send_all(encode_uvarint(len(data)) + data)


def _raise_if_busy(response: bytes) -> None:
    if response == bytes([KeepStatus.NOT_NOW]):
        raise RemoteError(Code.GONE, "it is busy", penalty=0)


def _parse_status(response: bytes) -> KeepStatus:
    if len(response) != 1 or response[0] not in set(KeepStatus):
        raise RemoteError(Code.MALFORMED, "invalid response to the backup request")
    return KeepStatus(response[0])


# Fetching a backup for a restore, on a machine that has no data directory yet.


class FetchedBackup(NamedTuple):
    """A downloaded encrypted backup and the address of the node that it came from."""

    data: bytes
    address: str


def fetch_backup_from(text: str, root: SigningKey, device: str = "") -> FetchedBackup:
    """Connect to a node and download the newest backup that it stores for the owner of `root`.

    This function blocks and runs its own trio event loop.

    Args:
        text: the node's multiaddr, or an invite link from that node. The invite is not redeemed.
        root: the root key, derived from the owner's recovery phrase.
        device: a hex prefix of the key of the device whose backup to fetch, or "" for any device.

    Raises:
        RefusedError: the node has no matching backup.
        LocalError: `text` is invalid, the node is unreachable, or the download failed.
    """
    addresses = Invite.parse(text).addresses if Invite.is_link(text) else (text.strip(),)
    return trio.run(_fetch, addresses, root, device)


async def _fetch(addresses: tuple[str, ...], root: SigningKey, device: str) -> FetchedBackup:
    # Imported here because the import takes half a second and only this function needs it.
    from passby.node.net_libp2p import Libp2pNetwork

    # Use a throwaway peer id that cannot be linked to the user.
    network = Libp2pNetwork(secrets.token_bytes(SEED_BYTES), [])
    if not addresses:
        raise UsageError("This invite doesn't contain an address.")
    async with network.run():
        peer, address = await connect_first(network, addresses, keep=False, is_requested=True)
        try:
            backup = await fetch_backup(network, peer, root, device)
        except RemoteError as error:
            raise LocalError(
                _("Could not get a backup from that node: {detail}.", detail=error.detail),
                "Try again in a moment. That node's version of passby may also be too old"
                " to store backups.",
            ) from None
    if backup is None:
        raise RefusedError(
            _(
                "That node has no backup for this device."
                if device
                else "That node has no backup for this recovery phrase."
            ),
            "Try another neighbour, such as one who hosted your mailbox.",
        )
    return FetchedBackup(backup[1], address)
