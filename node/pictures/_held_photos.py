"""Stores the photos of connected sellers' offers, so that they outlast the seller's connection.

The node fetches them with ordinary photo requests, so this works for sellers of every version, and
nobody can deposit a photo that no stored offer refers to. Every direct peer stores thumbnails. An
always-on node stores both sizes. A community node also fetches those of its partners' users.
"""

from __future__ import annotations

import logging
import math
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.ledger.open_lots import cell_until, said_in
from passby.node import _wakeups
from passby.node._community import SCALE_MAX, Community
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.network._uptime import Uptime
from passby.node.network.backoff import Backoff
from passby.node.network.interface import PeerId
from passby.node.pictures.store import PictureStore
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError
from passby.protocol.payloads import Offer
from passby.protocol.picture import HASH_BYTES, PictureRequest, PictureSize

HELD_BYTES_MAX: Final = 192 * 2**20
"""Maximum bytes of all held photos on a community node, before `Community.scale`."""
NEIGHBOUR_BYTES_MAX: Final = 32 * 2**20
"""Maximum bytes of all held photos on any other node."""
MEMBER_BYTES_MAX: Final = 48 * 2**20
"""Maximum bytes for one member of the community: the thumbnails of a shop's 2,000 offers."""
SELLER_BYTES_MAX: Final = 2 * 2**20
"""Maximum bytes for any other seller: about 100 thumbnails, or ten photos in both sizes."""
_FILE_BYTES_MIN: Final = 8192
"""The least that a photo counts for, which bounds the number of files."""
_OFFERS_PER_SLICE: Final = 64
_DELAY_S: Final = 0.5
"""Seconds after a change before fetching, in which the order book catches up with the ledger."""
_RETRY_FIRST_S: Final = 5
_RETRY_MAX_S: Final = 3600
_MISSES_MAX: Final = 8
"""Number of unavailable photos that end a round, because the seller limits its upload rate."""
_FIRST_SWEEP_S: Final = 600
"""Seconds before the first sweep, which needs the whole order book."""
_SWEEP_S: Final = 3600
_FILE_MS: Final = 90 * 24 * 3_600_000
"""Age at which a file is deleted in any case. It is fetched again if its seller returns."""

_Key = tuple[bytes, PictureSize]
Fetch = Callable[[PeerId, PictureRequest], Awaitable[bytes | None]]
log = logging.getLogger(__name__)


class _Held(msgspec.Struct, frozen=True, gc=False):
    author: bytes
    offer: bytes
    weight: int


def disk_bytes(path: Path) -> int:
    """Return the size of the photos that are held for others in the photo directory `path`."""
    total = 0
    for file in path.glob("held-*/*"):
        with suppress(OSError):  # evicted meanwhile
            total += file.stat().st_size
    return total


class HeldPhotos:
    """Fetches, stores and evicts other people's photos under a byte quota.

    Args:
        offers_of: returns the ids of an author's open offers, newest first.
        is_member: returns whether an author has joined this node's community.
    """

    def __init__(
        self,
        path: Path,
        chains: Chains,
        maps: PersistentMaps,
        uptime: Uptime,
        offers_of: Callable[[bytes], Iterable[bytes]],
        is_member: Callable[[bytes], bool],
        community: Community | None = None,
    ) -> None:
        self._community = community or Community()
        self._due: dict[bytes, Backoff] = {}
        """When to fetch next for each user of a partner."""
        self._partner_wakeup = trio.Event()
        self._community.on_changed(self._on_partners_changed)
        # Two stores, because a store erases both sizes of a photo together.
        self._stores = {
            size: PictureStore(path / f"held-{size.name.lower()}", chains.now_ms, _scale=SCALE_MAX)
            for size in PictureSize
        }
        self._held = {
            size: maps.map(
                f"{size.name.lower()} photos", _Held, SCALE_MAX * HELD_BYTES_MAX // _FILE_BYTES_MIN
            )
            for size in PictureSize
        }
        self._chains, self._maps, self._uptime = chains, maps, uptime
        self._offers_of, self._is_member = offers_of, is_member
        self._usage = Counter[bytes]()
        for held in self._held.values():
            for _, photo in held.items():  # noqa: PERF102 - not a dict
                self._usage[photo.author] += photo.weight
        self._sellers: dict[PeerId, bytes] = {}
        self._changed: dict[PeerId, _wakeups.Wakeup] = {}
        """A wake-up for each peer that has a task."""
        self._wakeup = _wakeups.Wakeup()
        self._write_lock = trio.Lock()
        self._has_erasures = False
        chains.on_erased(lambda _entry: self._on_erased())

    async def read(self, picture: bytes, size: PictureSize) -> bytes | None:
        return await self._stores[size].read(picture, size)

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims, or None if it has disconnected."""
        self._sellers.pop(peer, None)
        if author is not None and author != self._chains.author:
            self._sellers[peer] = author
        self._changed.get(peer, self._wakeup).set()

    def offers_changed(self, authors: Iterable[bytes]) -> None:
        changed = set(authors)
        for peer, wakeup in self._changed.items():
            if self._sellers.get(peer) in changed:
                wakeup.set()
        for author in changed & self._due.keys():
            self._due[author].reset()
            self._partner_wakeup.set()

    def _on_partners_changed(self) -> None:
        self._due = {
            author: self._due.get(author) or Backoff(_RETRY_FIRST_S, _RETRY_MAX_S)
            for author in self._community.partner_users
        }
        self._partner_wakeup.set()

    async def _follow_partners(self, fetch: Fetch) -> None:
        """Fetch the photos that the partners hold for their users, one seller at a time."""
        while True:
            due_s = min((retry.until_s for retry in self._due.values()), default=float("inf"))
            with trio.move_on_at(due_s):
                await self._partner_wakeup.wait()
            await trio.sleep(_RETRY_FIRST_S)  # the partner has to fetch them first
            self._partner_wakeup = trio.Event()
            for author, retry in self._due.items():
                peer = self._community.partner_users.get(author, "")
                if retry.take(trio.current_time()) and peer in self._sellers:
                    await trio.lowlevel.checkpoint()
                    try:
                        await self._fetch_all(peer, author, await self._photos_of(author), fetch)
                    except LocalError as error:
                        log.info("could not store a neighbour's photo: %s", error)

    def _on_erased(self) -> None:
        self._has_erasures = True
        self._wakeup.set()

    async def run(self, fetch: Fetch) -> None:
        """Follow each connected seller, and delete the photos of ended offers, until cancelled."""
        sweep_s = trio.current_time() + _FIRST_SWEEP_S
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._follow_partners, fetch)
            while True:
                if self._has_erasures or trio.current_time() >= sweep_s:
                    self._has_erasures, sweep_s = False, trio.current_time() + _SWEEP_S
                    await self._sweep()
                for peer in self._sellers.keys() - self._changed.keys():
                    self._changed[peer] = _wakeups.Wakeup()
                    nursery.start_soon(self._follow, peer, fetch)
                await self._wakeup.wait(sweep_s)

    async def _follow(self, peer: PeerId, fetch: Fetch) -> None:
        retry = Backoff(_RETRY_FIRST_S, _RETRY_MAX_S)
        try:
            while peer in self._sellers:
                await trio.sleep(_DELAY_S)
                changed = self._changed[peer] = _wakeups.Wakeup()
                if (author := self._sellers.get(peer)) is None:
                    return
                started_s, previous_usage = trio.current_time(), self._usage[author]
                wanted = await self._photos_of(author)
                scan_s = trio.current_time() - started_s
                try:
                    await self._fetch_all(peer, author, wanted, fetch)
                except LocalError as error:
                    log.info("could not store a neighbour's photo: %s", error)
                if self._usage[author] != previous_usage:
                    retry.reset()
                retry.extend(trio.current_time())
                await trio.sleep(10 * scan_s)  # a busy shop takes at most a tenth of the time
                # Even stored photos need another look: they can be evicted, and quotas change.
                await changed.wait(retry.until_s if wanted else math.inf)
        finally:
            del self._changed[peer]

    async def _photos_of(self, author: bytes) -> dict[_Key, bytes]:
        """Return the offer of each wanted photo: covers, other thumbnails, then full sizes."""
        photos: list[tuple[int, bytes, bytes]] = []
        for count, lot in enumerate(self._offers_of(author), 1):
            offer = said_in(self._chains.reader.record(lot))
            for index, reference in enumerate(offer.pictures if isinstance(offer, Offer) else ()):
                photos.append((index, reference[:HASH_BYTES], lot))
            if count % _OFFERS_PER_SLICE == 0:
                await trio.lowlevel.checkpoint()
        photos.sort(key=lambda photo: photo[0])
        sizes = list(PictureSize) if self._uptime.is_always_on() else [PictureSize.SMALL]
        return {(picture, size): lot for size in sizes for _, picture, lot in photos}

    async def _fetch_all(
        self, peer: PeerId, author: bytes, wanted: dict[_Key, bytes], fetch: Fetch
    ) -> None:
        room, misses = self._quota_of(author), 0
        ranks = {key: rank for rank, key in enumerate(wanted)}
        for (picture, size), lot in wanted.items():
            held = self._held[size].get(picture)
            if held is not None and (picture, size) in self._stores[size]:
                room -= held.weight
                continue
            if room < size.bytes_max or misses >= _MISSES_MAX:
                return
            response = await fetch(peer, PictureRequest(picture, size))
            if not response:
                misses += 1
                continue
            photo = _Held(author, lot, max(len(response), _FILE_BYTES_MIN))
            room -= photo.weight
            async with self._write_lock:
                await self._delete((picture, size))
                if not await self._make_room(photo, ranks, ranks[picture, size]):
                    return
                await self._store((picture, size), photo, response)

    def _quota_of(self, author: bytes) -> int:
        is_member = self._is_member(author) or self._community.serves(author)
        return MEMBER_BYTES_MAX if is_member else SELLER_BYTES_MAX

    async def _make_room(self, new: _Held, ranks: dict[_Key, int], rank: int) -> bool:
        """Evict from the seller who uses the most. Return False if `new` has the weakest claim."""
        total_max = HELD_BYTES_MAX if self._uptime.is_community_node else NEIGHBOUR_BYTES_MAX
        total_max *= self._community.scale
        while True:
            own_bytes = self._usage[new.author] + new.weight
            is_within_quota = own_bytes <= self._quota_of(new.author)
            if is_within_quota and self._usage.total() + new.weight <= total_max:
                return True
            largest, largest_bytes = self._usage.most_common(1)[0]
            if is_within_quota and largest_bytes > own_bytes:
                victim = self._keys_of(largest)[-1]
            else:
                own = {key: ranks.get(key, len(ranks)) for key in self._keys_of(new.author)}
                if max(own.values(), default=rank) <= rank:
                    return False
                victim = max(own, key=own.__getitem__)
            await self._delete(victim)

    def _keys_of(self, author: bytes) -> list[_Key]:
        """Return an author's held photos, thumbnails first."""
        return [
            (picture, size)
            for size, held in self._held.items()
            for picture, photo in held.items()
            if photo.author == author
        ]

    async def _store(self, key: _Key, photo: _Held, response: bytes) -> None:
        picture, size = key
        self._held[size].put(picture, photo)
        self._usage[photo.author] += photo.weight
        await self._maps.save()  # first, so that a crash leaves no file that is not counted
        until_ms = self._chains.now_ms() + _FILE_MS
        await self._stores[size].put(picture, size, response, until_ms, is_own=False)

    async def _delete(self, key: _Key) -> None:
        picture, size = key
        await self._stores[size].erase([picture])
        if (photo := self._held[size].get(picture)) is not None:
            self._held[size].drop(picture)
            self._usage -= Counter({photo.author: photo.weight})

    async def _sweep(self) -> None:
        async with self._write_lock:
            current: dict[bytes, dict[_Key, bytes]] = {}
            for size, held in self._held.items():
                for picture, photo in list(held.items()):
                    await trio.lowlevel.checkpoint()
                    if self._is_live(photo.offer):
                        continue
                    # An edit replaces the offer, and usually keeps its photos.
                    if photo.author not in current:
                        current[photo.author] = await self._photos_of(photo.author)
                    if lot := current[photo.author].get((picture, PictureSize.SMALL)):
                        held.put(picture, msgspec.structs.replace(photo, offer=lot))
                    else:
                        await self._delete((picture, size))
                await self._stores[size].delete_expired()
            await self._maps.try_save()

    def _is_live(self, lot: bytes) -> bool:
        """Return whether an offer is open or reserved, so that a buyer may look at its photos."""
        record, stock = self._chains.reader.record(lot), self._chains.reader.lot(lot)
        if record is None or record.payload is None or stock is None:
            return False
        is_open = stock.remaining > 0 and cell_until(record)[1] >= self._chains.now_ms()
        return is_open or stock.reserved > 0
