"""Peers that are known of: where they may be dialled, and the two that are dialled first.

What others tell is hearsay until a dial has proven it. Each who tells has a share of the places, so
that a liar fills its own and no more; who was once reached is given up last. The anchors are two
neighbours that have proven themselves: dialled first at the next start, so that whoever surrounds
this node has to outlast its restart.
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
from passby.protocol.discovery_messages import PeerRecord
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.limits import EXCHANGE_OWN_MAX, MULTIADDR_MAX, PEER_RECORD_MAX

KNOWN_MAX: Final = 1024
"""Peers known of, a few hundred bytes each; hearsay makes room for what was reached."""
KNOWN_PER_TELLER_MAX: Final = 64
"""Of hearsay, what one neighbour may fill with its inventions."""
KNOWN_ADDRESSES_MAX: Final = 4
"""Addresses of one peer, as many as it may give of itself (EXCHANGE_OWN_MAX)."""
PAST_MAX: Final = 256
"""Neighbours remembered, a kilobyte each with what they signed. Strangers make room first."""
SEEK_BACKOFF_FIRST_S: Final = 60
"""Until a peer that did not answer is dialled again; doubled each time."""
SEEK_TRIES_MAX: Final = 4
"""Dials in vain after which hearsay is dropped; of one that was reached before twice as many."""

KNOWN_SAVED_MAX: Final = 256
"""Of those, how many are written down, the last reached first: a start needs a few that answer."""
PAST_FOR_S: Final = 60 * 24 * 3600
"""Strangers, and signed addresses, are kept for so long: a summer away, and a late return."""
PAST_SAVED_EVERY_S: Final = 3600
"""How often it is written down who is still here; who has come or moved is at once."""
PAST_DIALLED_MAX: Final = 3
"""Addresses of one neighbour at which it was dialled: one may be a name, which moves with it."""
FUTURE_MS: Final = 24 * 3600 * 1000
"""How far ahead another's clock may be: a word from next year would outlive all later ones."""
SEEK_BACKOFF_MAX_S: Final = 6 * 3600
"""The longest such wait: who is up in the evening only is still found."""

log = logging.getLogger("passby.net")
_AddressText = Annotated[str, msgspec.Meta(max_length=MULTIADDR_MAX)]


class _SavedPeer(msgspec.Struct, frozen=True):
    peer: Annotated[str, msgspec.Meta(max_length=128)]
    addresses: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=KNOWN_ADDRESSES_MAX)]
    reached_ms: int = 0


class _File(msgspec.Struct, frozen=True):
    peers: tuple[_SavedPeer, ...] = ()
    anchors: Annotated[tuple[_SavedPeer, ...], msgspec.Meta(max_length=ANCHORS)] = ()


@dataclass(slots=True)
class KnownPeer:
    """One peer that is known of.

    Attributes:
        addresses: full multiaddrs, the latest first.
        teller: who told where it is; empty for what was learnt otherwise.
        reached_ms: when a dial last proved one of them, Unix milliseconds; 0 for never.
        tries: dials that failed since.
        not_before_s: when it may be dialled again, by trio's clock.
    """

    peer: str
    addresses: tuple[str, ...]
    teller: str = ""
    reached_ms: int = 0
    tries: int = 0
    not_before_s: float = 0.0

    @property
    def place(self) -> str:
        """Where it lies; a peer that is known by no IP address is a place of its own."""
        return place_in(self.addresses) or self.peer


def place_of(peer: str, ends: Sequence[str]) -> str:
    """Return where a connected peer is: by its IP address, its relay, or else itself.

    Whoever comes through a relay stands with all who do, or one relay would be many places.
    """
    through = (end for end in ends if "/p2p-circuit" in end)
    return place_in(ends) or next(through, peer)


def place_in(addresses: Iterable[str]) -> str | None:
    """Return the place of the first address that has an IP, as `place_at` counts them."""
    return next((found for text in addresses if (found := _place(text)) is not None), None)


@lru_cache(maxsize=4 * KNOWN_MAX)
def _place(text: str) -> str | None:
    found = ip_in(text)
    return None if found is None else str(place_at(found))


class KnownPeers:
    """The peers known of, within KNOWN_MAX."""

    def __init__(self, path: Path | None = None, dice: random.Random | None = None) -> None:
        self._file: PrivateFile[_File] = PrivateFile(path, _File, _File())
        self._dice = dice or random.Random()  # noqa: S311  # jitter, not a secret
        saved = self._file.read()
        self._held = {
            one.peer: KnownPeer(one.peer, one.addresses, reached_ms=one.reached_ms)
            for one in saved.peers[:KNOWN_SAVED_MAX]
        }
        self.anchors: tuple[KnownPeer, ...] = tuple(
            KnownPeer(one.peer, one.addresses, reached_ms=one.reached_ms) for one in saved.anchors
        )

    @property
    def count(self) -> int:
        return len(self._held)

    def get(self, peer: str) -> KnownPeer | None:
        return self._held.get(peer)

    def tell(self, peer: str, addresses: Sequence[str], teller: str) -> bool:
        """Take hearsay of where a peer is; False where the teller's share is used up.

        What a dial has proven is not replaced by what somebody says, nor pushed out by it; and
        what a peer says of itself, where it was seen, not by others' word.
        """
        fresh = tuple(dict.fromkeys(addresses))[:KNOWN_ADDRESSES_MAX]
        held = self._held.get(peer)
        if held is not None:
            if not held.reached_ms or held.tries:
                sure = _sure(held, teller)
                held.addresses = tuple(dict.fromkeys((*sure, *fresh, *held.addresses)))[
                    :KNOWN_ADDRESSES_MAX
                ]
                if teller == peer and not held.reached_ms:
                    held.teller = teller
            return True
        if not fresh or sum(one.teller == teller for one in self._held.values()) >= (
            KNOWN_PER_TELLER_MAX
        ):
            return False
        if len(self._held) >= KNOWN_MAX:
            hearsay = [one for one in self._held.values() if not one.reached_ms]
            if not hearsay:
                return False
            # Of the fullest place the oldest: many tellers from one place push out their own.
            crowd = Counter(one.place for one in hearsay)
            del self._held[max(hearsay, key=lambda one: crowd[one.place]).peer]
        self._held[peer] = KnownPeer(peer, fresh, teller)
        return True

    def reached(self, peer: str, address: str, now_ms: int) -> None:
        """Note that a peer was dialled there with success."""
        held = self._held.pop(peer, None) or KnownPeer(peer, ())
        held.addresses = tuple(dict.fromkeys((address, *held.addresses)))[:KNOWN_ADDRESSES_MAX]
        held.reached_ms, held.tries, held.teller = now_ms, 0, ""
        self._held[peer] = held
        while len(self._held) > KNOWN_MAX:
            oldest = min(self._held.values(), key=lambda one: one.reached_ms)
            del self._held[oldest.peer]

    def failed(self, peer: str, now_s: float) -> None:
        """Note that a peer could not be reached: it waits longer each time, and then is forgotten.

        The wait has a jitter of a half either way.
        """
        held = self._held.get(peer)
        if held is None:
            return
        held.tries += 1
        if held.tries >= SEEK_TRIES_MAX * (2 if held.reached_ms else 1):
            del self._held[peer]
            return
        wait_s = min(SEEK_BACKOFF_MAX_S, SEEK_BACKOFF_FIRST_S * 2 ** min(held.tries - 1, 16))
        held.not_before_s = now_s + wait_s * (0.5 + self._dice.random())

    def candidates(self, connected: Collection[str], now_s: float) -> list[KnownPeer]:
        """Return who may be dialled now."""
        return [
            one
            for one in self._held.values()
            if one.peer not in connected and one.not_before_s <= now_s
        ]

    def set_anchors(self, anchors: Iterable[KnownPeer]) -> None:
        """Dial these first at the next start."""
        self.anchors = tuple(anchors)[:ANCHORS]

    def save(self) -> None:
        """Write down the anchors, and whom a dial has proven, the latest first.

        Hearsay is not saved: neighbours will tell it again.
        """
        proven = sorted(
            (one for one in self._held.values() if one.reached_ms), key=lambda one: -one.reached_ms
        )
        file = _File(
            tuple(_saved(one) for one in proven[:KNOWN_SAVED_MAX]),
            tuple(_saved(one) for one in self.anchors),
        )
        if file == self._file.read():
            return
        try:
            self._file.write(file)
        except LocalError as error:
            log.warning("known peers cannot be saved: %s", error)


def _sure(held: KnownPeer, teller: str) -> tuple[str, ...]:
    """Return the addresses that stay first, whatever is told of others."""
    if held.reached_ms:
        return held.addresses[:1]
    return held.addresses if held.teller == held.peer != teller else ()


def _saved(one: KnownPeer) -> _SavedPeer:
    return _SavedPeer(one.peer, one.addresses, one.reached_ms)


# The neighbours that this node was connected with, whoever dialled: who they are, and where.
#
# What makes one is a connection, never hearsay; so nobody is pushed out by what others tell. Known
# people stay whatever happens, and strangers make room, of the fullest place first.

_Signed = Annotated[bytes, msgspec.Meta(max_length=PEER_RECORD_MAX)]


class _SavedNeighbour(msgspec.Struct, frozen=True, omit_defaults=True):
    peer: Annotated[str, msgspec.Meta(max_length=128)]
    seen_ms: int
    author: Annotated[str, msgspec.Meta(pattern="^([0-9a-f]{64})?$")] = ""
    dialled: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=PAST_DIALLED_MAX)] = ()
    told: Annotated[tuple[_AddressText, ...], msgspec.Meta(max_length=EXCHANGE_OWN_MAX)] = ()
    told_ms: int = 0
    records: Annotated[tuple[_Signed, ...], msgspec.Meta(max_length=EXCHANGE_OWN_MAX)] = ()


class _NeighboursFile(msgspec.Struct, frozen=True):
    neighbours: Annotated[tuple[_SavedNeighbour, ...], msgspec.Meta(max_length=PAST_MAX)] = ()


@dataclass(slots=True)
class PastNeighbour:
    """One peer that was, or is, a neighbour.

    Attributes:
        seen_ms: when it was last connected, Unix milliseconds.
        author: whose node it has proven to be, in hexadecimal; empty for nobody's.
        dialled: where it was dialled with success, the latest first.
        told: where it says it is; only what it was seen at counts, or what it has signed.
        told_ms: when it said so, by its own clock if it was signed.
        records: its signed words on `told`, which others may hear.
        tries: dials in vain since it went.
        not_before_s: when it may be dialled again, by trio's clock.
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
        """Where to dial it: what it said last comes first."""
        return tuple(dict.fromkeys((*self.told, *self.dialled)))


class PastNeighbours:
    """The neighbours remembered, PAST_MAX at most."""

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[_NeighboursFile] = PrivateFile(
            path, _NeighboursFile, _NeighboursFile()
        )
        self._held = {one.peer: _opened(one) for one in self._file.read().neighbours}
        self._is_saved = path is not None
        self._saved_ms = 0
        self._has_news = False
        self.is_known: Callable[[bytes], bool] = lambda _author: False
        """Whether the person knows an author, as by a vouch or an open trade."""

    def knows(self, one: PastNeighbour) -> bool:
        """Tell whether the person knows whose node it is."""
        return bool(one.author) and self.is_known(bytes.fromhex(one.author))

    def get(self, peer: str) -> PastNeighbour | None:
        return self._held.get(peer)

    def away(self, here: Collection[str]) -> list[PastNeighbour]:
        """Return those not connected: known people first, then whoever was here last."""
        away = [one for one in self._held.values() if one.peer not in here]
        return sorted(away, key=lambda one: (not self.knows(one), -one.seen_ms))

    def begin_with(self, known: Iterable[KnownPeer]) -> None:
        """Take over whom an earlier version has dialled, if nobody is remembered yet."""
        if not self._held:
            for one in known:
                if one.reached_ms:
                    at = one.addresses[:PAST_DIALLED_MAX]
                    self._remember(one.peer, one.reached_ms).dialled = at

    def seen(
        self, peer: str, now_ms: int, author: bytes | None = None, dialled: str | None = None
    ) -> None:
        """Note that a peer is connected, whose node it is, and where it was dialled.

        One that is remembered stays so; of others, only who was dialled or is known becomes it.
        """
        held = self._held.get(peer)
        if held is None:
            if dialled is None and (author is None or not self.is_known(author)):
                return
            held = self._remember(peer, now_ms)
        held.seen_ms = now_ms
        if author is not None and author.hex() != held.author:
            held.author, self._has_news = author.hex(), True
        if dialled is not None and len(dialled) <= MULTIADDR_MAX:
            held.dialled = tuple(dict.fromkeys((dialled, *held.dialled)))[:PAST_DIALLED_MAX]
            self._has_news = True

    def says(
        self, peer: str, addresses: Sequence[str], records: Sequence[PeerRecord], now_ms: int
    ) -> None:
        """Note where a connected peer says it is, and what of that others may hear."""
        held = self._held.get(peer)
        if held is None:
            if not addresses:
                return
            held = self._remember(peer, now_ms)
        self._has_news = self._has_news or held.told != tuple(addresses)
        held.told, held.records = tuple(addresses), _latest(records)
        held.told_ms = held.records[0].at_ms if held.records else now_ms

    def _remember(self, peer: str, now_ms: int) -> PastNeighbour:
        self._has_news = True
        while len(self._held) >= PAST_MAX:
            strangers = [one for one in self._held.values() if not self.knows(one)]
            crowd = Counter(_place_of(one) for one in strangers)
            leaving = min(
                strangers or self._held.values(),
                key=lambda one: (-crowd[_place_of(one)], one.seen_ms),
            )
            del self._held[leaving.peer]
        held = self._held[peer] = PastNeighbour(peer, now_ms)
        return held

    def hear(self, records: Iterable[PeerRecord], now_ms: int) -> set[str]:
        """Take signed addresses that others hand on; return whose are new.

        Only those of past neighbours count, and only a later word than the last: what somebody was
        seen at is not replaced by an older one.
        """
        fresh: dict[str, list[PeerRecord]] = {}
        for record in records:
            held = self._held.get(record.peer)
            is_dated = now_ms - PAST_FOR_S * 1000 < record.at_ms < now_ms + FUTURE_MS
            if held is not None and is_dated and record.at_ms > held.told_ms:
                fresh.setdefault(record.peer, []).append(record)
        for peer, found in fresh.items():
            held, latest = self._held[peer], _latest(found)
            held.told, held.records = tuple(one.address for one in latest), latest
            held.told_ms, self._has_news = latest[0].at_ms, True
        return set(fresh)

    def records_of(self, peer: str, now_ms: int) -> tuple[PeerRecord, ...]:
        """Return a past neighbour's signed addresses, if they are not too old to tell."""
        held = self._held.get(peer)
        if held is None or held.told_ms < now_ms - PAST_FOR_S * 1000:
            return ()
        return held.records

    async def save(self, now_ms: int, *, at_end: bool = False) -> None:
        """Write down who is new or has moved, and now and then who is still here.

        Strangers who have been away for PAST_FOR_S are forgotten.
        """
        since_ms = now_ms - self._saved_ms
        if not (self._has_news or at_end or since_ms >= PAST_SAVED_EVERY_S * 1000):
            return
        self._has_news, self._saved_ms = False, now_ms
        for one in list(self._held.values()):
            if one.seen_ms < now_ms - PAST_FOR_S * 1000 and not self.knows(one):
                del self._held[one.peer]
        if not self._is_saved:
            return
        file = _NeighboursFile(tuple(_to_save(one) for one in self._held.values()))
        try:
            await in_thread(self._file.write, file)
        except LocalError as error:
            log.warning("past neighbours cannot be saved: %s", error)


def _latest(records: Sequence[PeerRecord]) -> tuple[PeerRecord, ...]:
    """Return those that were signed last, all at once."""
    at_ms = max((record.at_ms for record in records), default=0)
    return tuple(one for one in records if one.at_ms == at_ms)[:EXCHANGE_OWN_MAX]


def _place_of(one: PastNeighbour) -> str:
    return place_in(one.addresses) or one.peer


def _opened(one: _SavedNeighbour) -> PastNeighbour:
    records: list[PeerRecord] = []
    for raw in one.records:
        try:
            records.append(PeerRecord.parse(raw))
        except RemoteError as error:  # of a later version, perhaps
            log.info("a saved address of %s is passed over: %s", one.peer, error)
    return PastNeighbour(
        one.peer, one.seen_ms, one.author, one.dialled, one.told, one.told_ms, tuple(records)
    )


def _to_save(one: PastNeighbour) -> _SavedNeighbour:
    raws = tuple(record.raw for record in one.records)
    return _SavedNeighbour(
        one.peer, one.seen_ms, one.author, one.dialled, one.told, one.told_ms, raws
    )


# Whom a home calls that is restored from a backup: nobody knows its new name on the network.

TO_CALL_MAX: Final = 8
"""Each is dialled until it answers; one who does tells of the others."""


def to_call(home: Home) -> list[str]:
    """Return an address each of neighbours who have said who they are, also of who only called."""
    found: list[str] = []
    for one in PastNeighbours(home.neighbours_path).away(()):
        if one.author and one.addresses and len(found) < TO_CALL_MAX:
            at = (one.dialled or one.addresses)[0]
            with suppress(msgspec.ValidationError):  # it would spoil the settings
                whole = at if at.endswith(f"/p2p/{one.peer}") else f"{at}/p2p/{one.peer}"
                found.append(msgspec.convert(whole, DialAddress))
    return found
