"""The node's address books: candidate peers to dial, and peers that were connected before.

An address reported by another peer is unverified until a dial to it succeeds. Each reporting peer
has a quota of entries, so a malicious peer can fill only its own share. Verified peers are evicted
last.

The anchors are two long-standing peers that are dialled first at the next start. An eclipse attack
therefore cannot take over all connections just because the node restarts.
"""

from __future__ import annotations

import logging
import random
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Final

import msgspec

from passby.node.home.atomic_files import PrivateFile, in_thread
from passby.node.home.config import DialAddress
from passby.node.home.data_directory import Home
from passby.node.network.limits import ANCHORS
from passby.node.network.subnets import ip_in, place_at
from passby.node.network.websocket_address import UNKNOWN_REMOTE
from passby.protocol.discovery_messages import PeerRecord
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.limits import EXCHANGE_OWN_MAX, MULTIADDR_MAX, PEER_RECORD_MAX

KNOWN_MAX: Final = 1024
"""Maximum number of known peers, at a few hundred bytes each. Unverified ones are evicted first."""
KNOWN_PER_TELLER_MAX: Final = 64
"""Maximum number of unverified peers that one reporting peer may add to the address book."""
KNOWN_ADDRESSES_MAX: Final = 4
"""Maximum number of addresses stored per peer, as many as it may announce (EXCHANGE_OWN_MAX)."""
PAST_MAX: Final = 256
"""Maximum number of past peers remembered, at about 1 kB each with their signed records.

Peers of people whom the user does not know are evicted first.
"""
SEEK_BACKOFF_FIRST_S: Final = 60
"""Seconds before a known peer is dialled again after a failure. Doubles with each failure."""
SEEK_TRIES_MAX: Final = 4
"""Number of failed dials after which an unverified peer is dropped. Doubled for verified peers."""

KNOWN_SAVED_MAX: Final = 256
"""Maximum number of known peers saved to disk, most recently reached first.

A restart needs only a few peers that respond.
"""
PAST_FOR_S: Final = 60 * 24 * 3600
"""Seconds for which absent strangers and signed peer records are retained.

This covers a node that is away for a summer and returns late.
"""
PAST_SAVED_EVERY_S: Final = 3600
"""Seconds between saves of the past peers' last-seen times. Other changes are saved at once."""
PAST_DIALLED_MAX: Final = 3
"""Maximum number of successfully dialled addresses stored per past peer.

More than one is stored because a host name keeps working when the peer's IP address changes.
"""
FUTURE_MS: Final = 24 * 3600 * 1000
"""Maximum milliseconds by which a peer record may be dated in the future.

A record dated next year would otherwise override all the genuine records until then.
"""
SEEK_BACKOFF_MAX_S: Final = 6 * 3600
"""Maximum backoff in seconds between dials of a known peer.

It is short enough to find a peer that is online only in the evenings.
"""

log = logging.getLogger("passby.net")
_AddressText = Annotated[str, msgspec.Meta(max_length=MULTIADDR_MAX)]


class _SavedPeer(msgspec.Struct, frozen=True):
    peer: Annotated[str, msgspec.Meta(max_length=128)]
    addresses: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=KNOWN_ADDRESSES_MAX)]
    reached_ms: int = 0


class _KnownPeersFile(msgspec.Struct, frozen=True):
    peers: tuple[_SavedPeer, ...] = ()
    anchors: Annotated[tuple[_SavedPeer, ...], msgspec.Meta(max_length=ANCHORS)] = ()


@dataclass(slots=True)
class KnownPeer:
    """An address book entry for a peer that may be dialled.

    Attributes:
        peer: the peer id.
        addresses: full multiaddrs, most recent first.
        teller: the peer that reported the address, or "" once it is verified.
        reached_ms: the time of the last successful dial in Unix milliseconds, or 0 for never.
        tries: the number of failed dials since then.
        not_before_s: the earliest trio time for the next dial.
    """

    peer: str
    addresses: tuple[str, ...]
    teller: str = ""
    reached_ms: int = 0
    tries: int = 0
    not_before_s: float = 0.0

    @property
    def place(self) -> str:
        """The peer's network group: its subnet, or its peer id if no IP address is known."""
        return place_in(self.addresses) or self.peer


def place_of(peer: str, ends: Sequence[str]) -> str:
    """Return a connected peer's network group, given its remote multiaddrs `ends`.

    The group is the peer's subnet, or else its relay, or else its own id. All peers behind one
    relay share a group, or a single relay could pose as many networks. The same goes for peers
    whose address is hidden by a reverse proxy.
    """
    hidden = (address for address in ends if "/p2p-circuit" in address or address == UNKNOWN_REMOTE)
    return place_in(ends) or next(hidden, peer)


def place_in(addresses: Iterable[str]) -> str | None:
    """Return the subnet (see `place_at`) of the first multiaddr with an IP address, or None."""
    return next((subnet for text in addresses if (subnet := _subnet_name(text)) is not None), None)


@lru_cache(maxsize=4 * KNOWN_MAX)
def _subnet_name(address: str) -> str | None:
    ip = ip_in(address)
    return None if ip is None else str(place_at(ip))


class KnownPeers:
    """The address book of candidate peers to dial, limited to KNOWN_MAX entries."""

    def __init__(self, path: Path | None = None, dice: random.Random | None = None) -> None:
        self._file: PrivateFile[_KnownPeersFile] = PrivateFile(
            path, _KnownPeersFile, _KnownPeersFile()
        )
        self._rng = dice or random.Random()  # noqa: S311  # jitter, not a secret
        saved = self._file.read()
        self._entries = {
            stored.peer: KnownPeer(stored.peer, stored.addresses, reached_ms=stored.reached_ms)
            for stored in saved.peers[:KNOWN_SAVED_MAX]
        }
        self.anchors: tuple[KnownPeer, ...] = tuple(
            KnownPeer(stored.peer, stored.addresses, reached_ms=stored.reached_ms)
            for stored in saved.anchors
        )
        self._on_reported: Callable[[], None] = lambda: None
        """Called when addresses are reported, which may provide a new peer to dial."""

    @property
    def count(self) -> int:
        return len(self._entries)

    def get(self, peer: str) -> KnownPeer | None:
        return self._entries.get(peer)

    def add_reported(self, peer: str, addresses: Sequence[str], teller: str) -> bool:
        """Record unverified addresses for `peer`, as reported by the peer `teller`.

        Returns False if a new peer was not added because it has no addresses, the reporter's quota
        is used up, or the address book is full of verified peers.

        A report is ignored if the last dial of `peer` succeeded. It never displaces the most
        recently verified address. While `peer` is unverified, a third party's report does not
        displace the addresses that the peer gave itself.
        """
        self._on_reported()
        reported = tuple(dict.fromkeys(addresses))[:KNOWN_ADDRESSES_MAX]
        entry = self._entries.get(peer)
        if entry is not None:
            if not entry.reached_ms or entry.tries:
                protected = _protected_addresses(entry, teller)
                entry.addresses = tuple(dict.fromkeys((*protected, *reported, *entry.addresses)))[
                    :KNOWN_ADDRESSES_MAX
                ]
                if teller == peer and not entry.reached_ms:
                    entry.teller = teller
            return True
        if not reported or sum(other.teller == teller for other in self._entries.values()) >= (
            KNOWN_PER_TELLER_MAX
        ):
            return False
        if len(self._entries) >= KNOWN_MAX:
            unverified = [other for other in self._entries.values() if not other.reached_ms]
            if not unverified:
                return False
            # Evict the oldest entry of the largest group, so a flood from one subnet evicts itself.
            group_sizes = Counter(other.place for other in unverified)
            del self._entries[max(unverified, key=lambda other: group_sizes[other.place]).peer]
        self._entries[peer] = KnownPeer(peer, reported, teller)
        return True

    def reached(self, peer: str, address: str, now_ms: int) -> None:
        """Record a successful dial of `peer` at `address`, which verifies that address."""
        entry = self._entries.pop(peer, None) or KnownPeer(peer, ())
        entry.addresses = tuple(dict.fromkeys((address, *entry.addresses)))[:KNOWN_ADDRESSES_MAX]
        entry.reached_ms, entry.tries, entry.teller = now_ms, 0, ""
        self._entries[peer] = entry
        while len(self._entries) > KNOWN_MAX:
            oldest = min(self._entries.values(), key=lambda other: other.reached_ms)
            del self._entries[oldest.peer]

    def failed(self, peer: str, now_s: float) -> None:
        """Record a failed dial, and back off exponentially with a jitter of ±50%.

        The peer is removed after too many failures. See SEEK_TRIES_MAX.
        """
        entry = self._entries.get(peer)
        if entry is None:
            return
        entry.tries += 1
        if entry.tries >= SEEK_TRIES_MAX * (2 if entry.reached_ms else 1):
            del self._entries[peer]
            return
        backoff_s = min(SEEK_BACKOFF_MAX_S, SEEK_BACKOFF_FIRST_S * 2 ** min(entry.tries - 1, 16))
        entry.not_before_s = now_s + backoff_s * (0.5 + self._rng.random())

    def candidates(self, connected: Collection[str], now_s: float) -> list[KnownPeer]:
        """Return the known peers that are neither connected nor in their backoff period."""
        return [
            entry
            for entry in self._entries.values()
            if entry.peer not in connected and entry.not_before_s <= now_s
        ]

    def set_anchors(self, anchors: Iterable[KnownPeer]) -> None:
        """Set the anchors: the peers to dial first at the next start."""
        self.anchors = tuple(anchors)[:ANCHORS]

    def save(self) -> None:
        """Save the verified peers and the anchors (the peers to dial first at startup) to disk.

        The most recently reached come first. Unverified addresses are not saved, because peers will
        report them again. New contact times alone are saved once an hour. A write error is logged.
        """
        verified = sorted(
            (entry for entry in self._entries.values() if entry.reached_ms),
            key=lambda entry: -entry.reached_ms,
        )
        contents = _KnownPeersFile(
            tuple(_to_saved_peer(entry) for entry in verified[:KNOWN_SAVED_MAX]),
            tuple(_to_saved_peer(entry) for entry in self.anchors),
        )
        if _essentials(contents) == _essentials(self._file.read()):
            return
        try:
            self._file.write(contents)
        except LocalError as error:
            log.warning("could not save the known peers: %s", error)

    # Deprecated alias.
    tell = add_reported


def _essentials(contents: _KnownPeersFile) -> object:
    """Return the part of the saved peers whose change is worth a write."""
    peers = {
        stored.peer: (stored.addresses, stored.reached_ms // (PAST_SAVED_EVERY_S * 1000))
        for stored in contents.peers
    }
    return peers, [(anchor.peer, anchor.addresses) for anchor in contents.anchors]


def _protected_addresses(entry: KnownPeer, teller: str) -> tuple[str, ...]:
    """Return a known peer's addresses that a report from the peer `teller` must not displace."""
    if entry.reached_ms:
        return entry.addresses[:1]
    return entry.addresses if entry.teller == entry.peer != teller else ()


def _to_saved_peer(entry: KnownPeer) -> _SavedPeer:
    return _SavedPeer(entry.peer, entry.addresses, entry.reached_ms)


# Past peers: the identities and addresses of peers that this node has been connected to.
#
# Only an inbound or outbound connection creates an entry, so reports from other peers cannot evict
# one. Strangers are evicted before people whom the user knows, starting with the largest network
# group.

_SignedRecord = Annotated[bytes, msgspec.Meta(max_length=PEER_RECORD_MAX)]


class _SavedNeighbour(msgspec.Struct, frozen=True, omit_defaults=True):
    peer: Annotated[str, msgspec.Meta(max_length=128)]
    seen_ms: int
    author: Annotated[str, msgspec.Meta(pattern="^([0-9a-f]{64})?$")] = ""
    dialled: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=PAST_DIALLED_MAX)] = ()
    told: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=EXCHANGE_OWN_MAX)] = ()
    told_ms: int = 0
    records: Annotated[tuple[_SignedRecord, ...], msgspec.Meta(max_length=EXCHANGE_OWN_MAX)] = ()


class _NeighboursFile(msgspec.Struct, frozen=True):
    neighbours: Annotated[tuple[_SavedNeighbour, ...], msgspec.Meta(max_length=PAST_MAX)] = ()


@dataclass(slots=True)
class PastNeighbour:
    """A peer that is connected to this node or has been in the past.

    Attributes:
        peer: the peer id.
        seen_ms: when it was last connected, in Unix milliseconds.
        author: the device key that it has proved to hold, in hex, or "" if none.
        dialled: addresses at which it was dialled successfully, most recent first.
        told: addresses that it announced, and that matched its connection or were signed.
        told_ms: the time of that announcement, by the peer's own clock if it was signed.
        records: its signed peer records for `told`, which may be forwarded to other peers.
        tries: the number of failed dials since it disconnected.
        not_before_s: the earliest trio time for the next dial.
    """

    peer: str
    seen_ms: int
    author: str = ""
    dialled: tuple[str, ...] = ()
    told: tuple[str, ...] = ()
    told_ms: int = 0
    records: tuple[PeerRecord, ...] = ()
    tries: int = 0
    not_before_s: float = 0.0

    @property
    def addresses(self) -> tuple[str, ...]:
        """All addresses at which to dial the peer, its own latest announcement first."""
        return tuple(dict.fromkeys((*self.told, *self.dialled)))


class PastNeighbours:
    """The persistent store of peers that have been connected, limited to PAST_MAX entries."""

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[_NeighboursFile] = PrivateFile(
            path, _NeighboursFile, _NeighboursFile()
        )
        self._entries = {
            stored.peer: _from_saved_neighbour(stored) for stored in self._file.read().neighbours
        }
        self._is_persistent = path is not None
        self._saved_ms = 0
        self._is_dirty = False
        self.is_known: Callable[[bytes], bool] = lambda _author: False
        """Callback: whether the user knows an author, for example by a vouch or an open trade."""

    def knows(self, one: PastNeighbour) -> bool:
        """Return whether a past peer has proved that it belongs to someone the user knows."""
        return bool(one.author) and self.is_known(bytes.fromhex(one.author))

    def get(self, peer: str) -> PastNeighbour | None:
        return self._entries.get(peer)

    def away(self, here: Collection[str]) -> list[PastNeighbour]:
        """Return the previously connected peers that are not among the connected peers `here`.

        Those of people the user knows come first, then the most recently seen.
        """
        away = [entry for entry in self._entries.values() if entry.peer not in here]
        return sorted(away, key=lambda entry: (not self.knows(entry), -entry.seen_ms))

    def begin_with(self, known: Iterable[KnownPeer]) -> None:
        """Seed an empty store with verified known peers, as saved by older versions of passby."""
        if not self._entries:
            for entry in known:
                if entry.reached_ms:
                    addresses = entry.addresses[:PAST_DIALLED_MAX]
                    self._add(entry.peer, entry.reached_ms).dialled = addresses

    def seen(
        self, peer: str, now_ms: int, author: bytes | None = None, dialled: str | None = None
    ) -> None:
        """Record that a peer is connected, with its proven device key and dialled address if known.

        A new entry is created only if this node dialled the peer or the user knows the device
        `author`.
        """
        entry = self._entries.get(peer)
        if entry is None:
            if dialled is None and (author is None or not self.is_known(author)):
                return
            entry = self._add(peer, now_ms)
        entry.seen_ms = now_ms
        if author is not None and author.hex() != entry.author:
            entry.author, self._is_dirty = author.hex(), True
        if dialled is not None and len(dialled) <= MULTIADDR_MAX:
            entry.dialled = tuple(dict.fromkeys((dialled, *entry.dialled)))[:PAST_DIALLED_MAX]
            self._is_dirty = True

    def says(
        self, peer: str, addresses: Sequence[str], records: Sequence[PeerRecord], now_ms: int
    ) -> None:
        """Record the addresses that a connected peer announced, and its signed records of them."""
        entry = self._entries.get(peer)
        if entry is None:
            if not addresses:
                return
            entry = self._add(peer, now_ms)
        self._is_dirty = self._is_dirty or entry.told != tuple(addresses)
        entry.told, entry.records = tuple(addresses), _latest_records(records)
        entry.told_ms = entry.records[0].at_ms if entry.records else now_ms

    def _add(self, peer: str, now_ms: int) -> PastNeighbour:
        self._is_dirty = True
        while len(self._entries) >= PAST_MAX:
            strangers = [other for other in self._entries.values() if not self.knows(other)]
            group_sizes = Counter(_group_of(other) for other in strangers)
            evicted = min(
                strangers or self._entries.values(),
                key=lambda other: (-group_sizes[_group_of(other)], other.seen_ms),
            )
            del self._entries[evicted.peer]
        entry = self._entries[peer] = PastNeighbour(peer, now_ms)
        return entry

    def hear(self, records: Iterable[PeerRecord], now_ms: int) -> set[str]:
        """Store signed address records forwarded by another peer, and return the updated peers.

        A record is accepted only if it is about a previously connected peer, has a plausible date
        and is newer than that peer's last announcement.
        """
        accepted: dict[str, list[PeerRecord]] = {}
        for record in records:
            entry = self._entries.get(record.peer)
            has_valid_date = now_ms - PAST_FOR_S * 1000 < record.at_ms < now_ms + FUTURE_MS
            if entry is not None and has_valid_date and record.at_ms > entry.told_ms:
                accepted.setdefault(record.peer, []).append(record)
        for peer, peer_records in accepted.items():
            entry, latest = self._entries[peer], _latest_records(peer_records)
            entry.told, entry.records = tuple(newest.address for newest in latest), latest
            entry.told_ms, self._is_dirty = latest[0].at_ms, True
        return set(accepted)

    def records_of(self, peer: str, now_ms: int) -> tuple[PeerRecord, ...]:
        """Return a past peer's signed address records, or () if they are too old to forward."""
        entry = self._entries.get(peer)
        if entry is None or entry.told_ms < now_ms - PAST_FOR_S * 1000:
            return ()
        return entry.records

    async def save(self, now_ms: int, *, at_end: bool = False) -> None:
        """Save the store if it has changed, if a periodic save is due, or if `at_end` is set.

        Also removes strangers that have been away for PAST_FOR_S. A write error is logged.
        """
        elapsed_ms = now_ms - self._saved_ms
        if not (self._is_dirty or at_end or elapsed_ms >= PAST_SAVED_EVERY_S * 1000):
            return
        self._is_dirty, self._saved_ms = False, now_ms
        for entry in list(self._entries.values()):
            if entry.seen_ms < now_ms - PAST_FOR_S * 1000 and not self.knows(entry):
                del self._entries[entry.peer]
        if not self._is_persistent:
            return
        contents = _NeighboursFile(
            tuple(_to_saved_neighbour(entry) for entry in self._entries.values())
        )
        try:
            await in_thread(self._file.write, contents)
        except LocalError as error:
            log.warning("could not save the past peers: %s", error)


def _latest_records(records: Sequence[PeerRecord]) -> tuple[PeerRecord, ...]:
    """Return the signed address records with the latest timestamp, at most EXCHANGE_OWN_MAX."""
    at_ms = max((record.at_ms for record in records), default=0)
    return tuple(record for record in records if record.at_ms == at_ms)[:EXCHANGE_OWN_MAX]


def _group_of(entry: PastNeighbour) -> str:
    return place_in(entry.addresses) or entry.peer


def _from_saved_neighbour(stored: _SavedNeighbour) -> PastNeighbour:
    records: list[PeerRecord] = []
    for raw in stored.records:
        try:
            records.append(PeerRecord.parse(raw))
        except RemoteError as error:  # perhaps written by a newer version
            log.info("ignoring an invalid saved address: %s", error, extra={"peer": stored.peer})
    return PastNeighbour(
        stored.peer,
        stored.seen_ms,
        stored.author,
        stored.dialled,
        stored.told,
        stored.told_ms,
        tuple(records),
    )


def _to_saved_neighbour(entry: PastNeighbour) -> _SavedNeighbour:
    raw_records = tuple(record.raw for record in entry.records)
    return _SavedNeighbour(
        entry.peer,
        entry.seen_ms,
        entry.author,
        entry.dialled,
        entry.told,
        entry.told_ms,
        raw_records,
    )


# Bootstrap addresses for a node restored from a backup, whose new peer id no peer knows yet.

TO_CALL_MAX: Final = 8
"""Maximum number of past peers that a restored node gets as bootstrap addresses.

Each is dialled until it responds, and one that responds reports the others.
"""


def bootstrap_addresses_for_backup(home: Home) -> list[str]:
    """Return one address each for up to TO_CALL_MAX past peers, to be stored in a backup.

    Only peers that have proved their identity are included, whether inbound or outbound.
    """
    addresses: list[str] = []
    for entry in PastNeighbours(home.neighbours_path).away(()):
        if entry.author and entry.addresses and len(addresses) < TO_CALL_MAX:
            address = (entry.dialled or entry.addresses)[0]
            with suppress(msgspec.ValidationError):  # an invalid address would break the settings
                full_address = (
                    address
                    if address.endswith(f"/p2p/{entry.peer}")
                    else f"{address}/p2p/{entry.peer}"
                )
                addresses.append(msgspec.convert(full_address, DialAddress))
    return addresses
