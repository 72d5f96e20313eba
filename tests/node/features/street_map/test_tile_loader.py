"""Downloads follow OpenStreetMap's tile usage policy, checked against a local server."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
import trio
from tests.node.features.street_map.local_tiles import PNG, LocalTiles, local_tiles
from trio.testing import wait_all_tasks_blocked

from passby.node.features.street_map import tile_loader
from passby.node.features.street_map.tile_cache import TileCache
from passby.node.features.street_map.tile_loader import PAUSE_S, TileLoader
from passby.node.features.street_map.tile_server import TILE_BYTES_MAX, TileId, TileServer

WEEK_MS = 7 * 24 * 3600 * 1000


class User:
    """A tile loader with a test-controlled clock. Setting `server` to None withdraws consent."""

    def __init__(self, tiles: LocalTiles, folder: Path) -> None:
        self.tiles, self.now_ms, self.cache = tiles, 10**12, TileCache(folder)
        self.server: TileServer | None = TileServer(tiles.template, "©", "anna@example.org")
        self._loader = TileLoader(self.cache, lambda: self.server, lambda: self.now_ms)

    async def load(self, x: int = 1) -> bytes | None:
        return await self._loader.load(TileId(5, x, 2), "https://elm.example/")


@pytest.fixture
def user(tmp_path: Path) -> Iterator[User]:
    with local_tiles() as tiles:
        yield User(tiles, tmp_path)


async def test_a_tile_request_has_a_user_agent_and_referer_but_no_cache_bypassing_headers(
    user: User,
) -> None:
    assert await user.load() == PNG
    ((path, headers),) = user.tiles.requests
    assert path == "/5/1/2.png"
    assert re.fullmatch(r"passby/\S+ \(contact: anna@example.org\)", headers["User-Agent"])
    assert headers["Referer"] == "https://elm.example/"
    assert headers.keys() == {"Host", "Accept", "Accept-Encoding", "User-Agent", "Referer"}


async def test_a_tile_without_caching_headers_is_cached_for_seven_days(user: User) -> None:
    for elapsed_ms, requests in ((0, 1), (WEEK_MS - 1, 1), (1, 2)):
        user.now_ms += elapsed_ms
        assert (await user.load(), len(user.tiles.requests)) == (PNG, requests)


async def test_an_expired_tile_is_revalidated_and_is_then_fresh_again(user: User) -> None:
    modified = "Tue, 01 Sep 2026 10:00:00 GMT"
    user.tiles.headers = {"Cache-Control": "max-age=60", "ETag": '"v1"', "Last-Modified": modified}
    await user.load()
    user.now_ms += 60_000
    user.tiles.status, user.tiles.headers = 304, {}
    assert [await user.load(), await user.load()] == [PNG, PNG]
    (_, (_, headers)) = user.tiles.requests
    assert (headers["If-None-Match"], headers["If-Modified-Since"]) == ('"v1"', modified)


async def test_a_tile_sent_with_cache_control_no_store_is_returned_but_not_cached(
    user: User,
) -> None:
    user.tiles.headers = {"Cache-Control": "no-store"}
    assert (await user.load(), user.cache.size_bytes()) == (PNG, 0)


@pytest.mark.parametrize(
    ("rule", "image"), [("public", PNG), ("must-revalidate", None)], ids=["stale", "strict"]
)
async def test_an_expired_tile_is_served_on_a_server_error_unless_marked_must_revalidate(
    user: User, rule: str, image: bytes | None
) -> None:
    user.tiles.headers = {"Cache-Control": f"max-age=0, {rule}"}
    await user.load()
    user.tiles.status = 500
    assert await user.load() == image


@pytest.mark.parametrize(("headers", "pause_s"), [({}, PAUSE_S), ({"Retry-After": "600"}, 600)])
async def test_tile_requests_pause_after_the_server_responds_with_429(
    user: User, headers: dict[str, str], pause_s: int
) -> None:
    user.tiles.status, user.tiles.headers = 429, headers
    assert await user.load(1) is None
    user.tiles.status = 200
    user.now_ms += pause_s * 1000 - 1
    assert (await user.load(2), len(user.tiles.requests)) == (None, 1)
    user.now_ms += 1
    assert await user.load(2) == PNG


@pytest.mark.parametrize(
    ("status", "headers", "body"),
    [
        (200, {"Content-Type": "image/png"}, b"<html>Sign in to this Wi-Fi</html>"),
        (200, {}, PNG.ljust(TILE_BYTES_MAX + 1)),
        (200, {"Content-Length": str(len(PNG))}, PNG[:100]),
        (302, {"Location": "/elsewhere.png"}, PNG),
        (404, {}, PNG),
    ],
    ids=["no image", "too large", "truncated", "redirect", "not found"],
)
async def test_a_response_that_is_not_a_complete_image_is_neither_returned_nor_cached(
    user: User, status: int, headers: dict[str, str], body: bytes
) -> None:
    user.tiles.status, user.tiles.headers, user.tiles.body = status, headers, body
    assert await user.load() is None
    assert (user.tiles.paths, user.cache.size_bytes()) == (["/5/1/2.png"], 0)


async def test_downloads_are_rate_limited(user: User, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tile_loader, "DOWNLOADS_BURST", 2)
    monkeypatch.setattr(tile_loader, "DOWNLOADS_PER_S", 0)
    assert [await user.load(x) for x in (1, 2, 3, 1)] == [PNG, PNG, None, PNG]


@pytest.mark.parametrize("is_withdrawn", [False, True])
async def test_only_two_tiles_download_at_once_and_queued_ones_stop_if_consent_is_withdrawn(
    user: User, *, is_withdrawn: bool
) -> None:
    arrived, release = threading.Semaphore(0), threading.Event()
    user.tiles.before_response = lambda: (arrived.release(), release.wait())
    async with trio.open_nursery() as nursery:
        try:
            for x in (1, 1, 2, 2, 3, 4):
                nursery.start_soon(user.load, x)
            for _ in range(2):
                await trio.to_thread.run_sync(arrived.acquire)
            await wait_all_tasks_blocked()
            assert len(user.tiles.requests) == 2
            if is_withdrawn:
                user.server = None
        finally:
            release.set()
    assert len(user.tiles.paths) == len(set(user.tiles.paths)) == (2 if is_withdrawn else 4)
    assert (user.cache.size_bytes() == 0) == is_withdrawn
