"""Keeps this node's provider records in the DHT current."""

from __future__ import annotations

import logging
from bisect import bisect_left
from collections.abc import Callable, Collection
from functools import partial
from typing import Final, Literal, NamedTuple, Protocol

import trio
from base58 import b58decode

from passby.node import _wakeups
from passby.node.features.discovery.public.client import KadClient, OfflineError
from passby.node.network.interface import PeerId
from passby.node.network.token_bucket import Bucket
from passby.node.participant import Participant
from passby.protocol.rendezvous import ROTATION_MS, announcement_keys

RENEW_MS: Final = 4 * 3600 * 1000
"""Milliseconds after which a record is announced again.

Servers retain its addresses for 24 hours, but lose them at a restart, and new servers lack it.
"""
RETRY_FIRST_S: Final = 5
RETRY_MAX_S: Final = 600
ANNOUNCEMENTS_BURST: Final = 12
ANNOUNCEMENTS_PER_S: Final = 1 / 120
"""Sustained rate of announcements, which limits the cost of a relay that keeps failing."""
_DEBOUNCE_S: Final = 0.5
"""Seconds to wait after a change of the addresses, because a second relay usually follows."""

log = logging.getLogger("passby.net")


class AddressSource(Protocol):
    """The part of `PublicReachability` that public discovery uses."""

    @property
    def state(self) -> Literal["unknown", "direct", "relayed", "unreachable"]:
        """How others can dial this node."""

    def addresses(self) -> list[str]:
        """Return the full public multiaddrs to announce."""

    def relays(self) -> Collection[PeerId]:
        """Return the peers whose connections must stay open."""

    async def changed(self) -> None:
        """Return at the next change of the addresses."""

    async def run(self) -> None:
        """Test reachability and hold relay reservations until cancelled."""


def _next_rotation_ms(key_at: Callable[[int], object], now_ms: int) -> int:
    """Return the first time at which `key_at`, a function of the time, has a new result."""
    key, times_ms = key_at(now_ms), range(now_ms, now_ms + ROTATION_MS)
    return now_ms + bisect_left(times_ms, 1, key=lambda at_ms: int(key_at(at_ms) != key))


class _Announcement(NamedTuple):
    addresses: frozenset[str]
    at_ms: int


class Announcer:
    """Announces this node under the key of its home cell, and under its own peer id.

    The second record puts the node's addresses on the servers that a FIND_NODE for its id reaches.

    Args:
        on_moved: called as soon as others can find new addresses under the home cell's key.
    """

    def __init__(
        self,
        node: Participant,
        client: KadClient,
        source: AddressSource,
        on_moved: Callable[[], None],
    ) -> None:
        self._node = node
        self._client = client
        self._source = source
        self._on_moved = on_moved
        self._accepted: dict[bytes, _Announcement] = {}
        self._renewals = 0
        self._latest_addresses: frozenset[str] = frozenset()
        self._wait = trio.CancelScope()
        self._limit = Bucket(ANNOUNCEMENTS_PER_S, ANNOUNCEMENTS_BURST, trio.current_time())

    @property
    def is_announced(self) -> bool:
        """Whether a server has accepted the current addresses under the cell's current key."""
        accepted = self._accepted.get(self._keys()[0])
        return accepted is not None and accepted.addresses == frozenset(self._source.addresses())

    def renew(self) -> None:
        """Announce all records again, for example because the servers may have restarted."""
        self._accepted.clear()
        self._renewals += 1
        self._wait.cancel()

    async def run(self) -> None:
        """Announce whenever the addresses or keys change or a record is old, until cancelled."""
        with _wakeups.on_clock_jump(self._node.clock, lambda _skipped_ms: self._wait.cancel()):
            await self._announce_when_due()

    async def _announce_when_due(self) -> None:
        backoff_s = RETRY_FIRST_S
        while True:
            addresses = frozenset(self._source.addresses())
            key = self._next_due(addresses)
            if key is None:
                wait_s = self._until_due_s()
            elif not self._limit.take(trio.current_time()):
                wait_s = self._limit._ready_s() - trio.current_time()  # noqa: SLF001 - not part of the public interface
            else:
                if await self._announce(key, addresses):
                    backoff_s = RETRY_FIRST_S
                    continue
                wait_s, backoff_s = backoff_s, min(RETRY_MAX_S, 2 * backoff_s)
            if addresses == frozenset(self._source.addresses()):
                with trio.move_on_after(max(0, wait_s)) as self._wait:
                    await self._source.changed()
                await trio.sleep(_DEBOUNCE_S)

    def _until_due_s(self) -> float:
        """Return the seconds until the keys change or a record is old."""
        node, now_ms = self._node, self._node.clock()
        keys_at = partial(announcement_keys, node.network_id, node.location_privacy.topic)
        times_ms = [_next_rotation_ms(keys_at, now_ms)]
        if self._source.addresses():
            times_ms += (last.at_ms + RENEW_MS for last in self._accepted.values())
        return (min(times_ms) - now_ms) / 1000

    def _keys(self) -> list[bytes]:
        node = self._node
        cell_keys = announcement_keys(node.network_id, node.location_privacy.topic, node.clock())
        return [*cell_keys, b58decode(node.network.peer_id)]

    def _next_due(self, addresses: frozenset[str]) -> bytes | None:
        keys, now_ms = self._keys(), self._node.clock()
        self._accepted = {key: self._accepted[key] for key in keys if key in self._accepted}
        for key in keys if addresses else ():
            last = self._accepted.get(key)
            if last is None or last.addresses != addresses or abs(now_ms - last.at_ms) >= RENEW_MS:
                return key
        return None

    async def _announce(self, key: bytes, addresses: frozenset[str]) -> bool:
        has_moved = addresses != self._latest_addresses
        renewals = self._renewals

        def on_findable() -> None:
            self._latest_addresses = addresses
            if has_moved:
                self._on_moved()

        try:
            servers = await self._client.announce(key, sorted(addresses), on_findable)
        except OfflineError:
            return False
        if not servers:
            return False
        if renewals == self._renewals:  # otherwise it may have missed a server, and stays due
            self._accepted[key] = _Announcement(addresses, self._node.clock())
        if has_moved:
            log.info("announced this node on %d DHT servers", servers, extra={"kind": "announced"})
        return True
