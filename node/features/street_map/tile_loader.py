"""Serves tiles from the cache, and downloads missing ones without overloading the tile server.

This follows OpenStreetMap's tile usage policy: https://operations.osmfoundation.org/policies/tiles/.
A tile is downloaded only when a browser asks for it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Final
from weakref import WeakValueDictionary

import trio

from passby.node.features.street_map import http_caching
from passby.node.features.street_map.tile_cache import CachedTile, TileCache
from passby.node.features.street_map.tile_server import TileId, TileServer, image_type
from passby.node.network.http_client import HttpResponse
from passby.node.network.token_bucket import Bucket
from passby.protocol.errors import LocalError

CONNECTIONS_MAX: Final = 2
"""Maximum number of simultaneous connections to the tile server."""
DOWNLOADS_BURST: Final = 600
"""Number of downloads allowed in a burst: about 100 phone screens."""
DOWNLOADS_PER_S: Final = 1
"""Sustained download rate, which is enough for browsing but not for scraping."""
PAUSE_S: Final = 30
"""How long the server is left alone after a failure, unless it asks for longer."""
_PAUSE_MAX_S: Final = 24 * 3600
"""The longest `Retry-After` that is honoured."""
_WAITING_MAX: Final = 64
"""Maximum number of requests that wait for a download. One map asks for three tiles at a time."""
_WAIT_MAX_S: Final = 20
"""How long a request waits for a download, which occupies one of the browser's connections."""

log = logging.getLogger(__name__)


class TileLoader:
    """Loads the tiles of whichever server the user has agreed to use.

    Args:
        cache: the tiles downloaded earlier.
        allowed_server: returns the tile server, or None while the user has not agreed. It is asked
            again before and after each download, because consent can be withdrawn meanwhile.
        clock: returns the time in Unix milliseconds.
    """

    def __init__(
        self,
        cache: TileCache,
        allowed_server: Callable[[], TileServer | None],
        clock: Callable[[], int],
    ) -> None:
        self._cache = cache
        self._allowed_server = allowed_server
        self._clock = clock
        self._connections = trio.Semaphore(CONNECTIONS_MAX)
        self._threads = trio.CapacityLimiter(CONNECTIONS_MAX)
        """Also counts the downloads that continue after their request has timed out."""
        self._tile_locks: WeakValueDictionary[str, trio.Lock] = WeakValueDictionary()
        self._waiting = 0
        self._downloads: Bucket | None = None
        self._pause: tuple[TileServer, int] | None = None
        """The server that failed last, and when to try it again."""

    async def load(self, tile: TileId, referer: str) -> bytes | None:
        """Return a tile's image, or None if it is unavailable or the user has not agreed.

        Args:
            tile: the tile.
            referer: the web app's origin, which the tile usage policy requires a proxy to pass on.
        """
        if (server := self._allowed_server()) is None:
            return None
        name = f"{server.key}-{tile.z}-{tile.x}-{tile.y}"
        cached = self._cache.get(name)
        if cached is not None and cached.expires_ms > self._clock():
            return cached.image
        image = None
        if self._waiting < _WAITING_MAX:
            self._waiting += 1
            try:
                with trio.move_on_after(_WAIT_MAX_S):
                    async with self._tile_locks.setdefault(name, trio.Lock()), self._connections:
                        image = await self._refresh(server, tile, name, referer)
            finally:
                self._waiting -= 1
        if image is None and cached is not None and http_caching.may_serve_stale(cached.headers):
            return cached.image
        return image

    async def _refresh(
        self, server: TileServer, tile: TileId, name: str, referer: str
    ) -> bytes | None:
        """Download or revalidate a tile, unless another request has just done so."""
        cached = self._cache.get(name)
        if cached is not None and cached.expires_ms > self._clock():
            return cached.image
        if self._allowed_server() != server or not self._may_download(server):
            return None
        stored = cached.headers if cached else {}
        headers = {"Referer": referer, **http_caching.conditional_headers(stored)}
        try:
            response = await trio.to_thread.run_sync(
                server.download, tile, headers, abandon_on_cancel=True, limiter=self._threads
            )
        except LocalError as error:
            self._start_pause(server, error.message, 0)
            return None
        if self._allowed_server() != server:
            return None
        return self._accept(server, name, response, cached)

    def _accept(
        self, server: TileServer, name: str, response: HttpResponse, cached: CachedTile | None
    ) -> bytes | None:
        """Update the cache from a response, and return the tile's image if there is one."""
        now_s = self._clock() // 1000
        if response.status == 304 and cached is not None:
            image, headers = cached.image, {**cached.headers, **response.headers}
        elif response.status == 200 and image_type(response.data):
            image, headers = response.data, dict(response.headers)
        else:
            if response.status != 404:  # a regional server has no tiles for other places
                reason = f"{server.host} sent no tile (HTTP status {response.status})."
                requested_s = http_caching.retry_after_s(response.headers, now_s)
                self._start_pause(server, reason, requested_s)
            return None
        if http_caching.may_store(headers):
            expires_ms = (now_s + http_caching.fresh_for_s(headers, now_s)) * 1000
            stored = http_caching.stored_headers(headers)
            self._cache.put(name, CachedTile(image, expires_ms, stored))
        else:
            self._cache.remove(name)
        return image

    def _may_download(self, server: TileServer) -> bool:
        """Return whether to contact the server now. Counts against the rate limit."""
        if self._pause and self._pause[0] == server and self._clock() < self._pause[1]:
            return False
        if self._downloads is None:
            self._downloads = Bucket(DOWNLOADS_PER_S, DOWNLOADS_BURST, trio.current_time())
        return self._downloads.take(trio.current_time())

    def _start_pause(self, server: TileServer, reason: str, requested_s: int) -> None:
        pause_s = min(max(PAUSE_S, requested_s), _PAUSE_MAX_S)
        until_ms = self._clock() + pause_s * 1000
        if self._pause and self._pause[0] == server:
            until_ms = max(until_ms, self._pause[1])
        self._pause = server, until_ms
        log.info("Map tiles are paused for %d s. %s", pause_s, reason)
