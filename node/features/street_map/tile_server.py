"""Tile addresses, and the download of one tile from the configured server."""

from __future__ import annotations

import re
from collections.abc import Mapping
from hashlib import blake2b
from importlib import metadata
from typing import Final, NamedTuple, Self
from urllib.parse import urlsplit

from passby.node.home.config import Config
from passby.node.network.http_client import HttpResponse, http_get_response, resolve_endpoint

ZOOM_MAX: Final = 17
"""The closest zoom level. It shows street names, and an area of 0.7 km² fills several screens."""
TILE_BYTES_MAX: Final = 512 * 1024
"""Maximum size of a tile. A dense city tile has about 50 kB."""
_SOCKET_TIMEOUT_S: Final = 10
_IMAGE_SIGNATURES: Final = {
    "image/png": re.compile(rb"\x89PNG\r\n\x1a\n"),
    "image/jpeg": re.compile(rb"\xff\xd8\xff"),
    "image/webp": re.compile(rb"RIFF....WEBP", re.DOTALL),
}


class TileId(NamedTuple):
    """The zoom level, column and row of a Web Mercator tile."""

    z: int
    x: int
    y: int

    @classmethod
    def parse(cls, *parts: str) -> Self | None:
        """Return the tile that three decimal numbers name, or None if there is no such tile."""
        if not all(re.fullmatch("[0-9]{1,6}", part) for part in parts):
            return None
        z, x, y = map(int, parts)
        return cls(z, x, y) if z <= ZOOM_MAX and max(x, y) < 2**z else None


class TileServer(NamedTuple):
    """The settings `tile_server`, `tile_attribution` and `tile_contact`."""

    template: str
    attribution: str
    contact: str | None

    @classmethod
    def of(cls, config: Config) -> Self:
        """Return the tile server that a node's settings name."""
        return cls(config.tile_server, config.tile_attribution, config.tile_contact)

    @property
    def host(self) -> str:
        """The server's host name, for display. The rest of the URL may contain an API key."""
        return urlsplit(self.template).hostname or ""

    @property
    def key(self) -> str:
        """A short digest of the URL, which separates the tiles of different servers in caches."""
        return blake2b(self.template.encode(), digest_size=4).hexdigest()

    def download(self, tile: TileId, headers: Mapping[str, str]) -> HttpResponse:
        """Request a tile with some additional headers. Blocks, and follows no redirect.

        Raises:
            LocalError: the request failed, or the response is too large or incomplete.
        """
        url = self.template
        for name, number in tile._asdict().items():
            url = url.replace(f"{{{name}}}", str(number))
        parts = urlsplit(url)
        origin = f"{parts.scheme}://{parts.netloc}"
        user_agent = f"passby/{metadata.version('passby')}"
        if self.contact:
            user_agent += f" (contact: {self.contact})"
        return http_get_response(
            # Only the operator chooses the server, so it may be on the local network.
            resolve_endpoint(origin, at_home=True, use_proxy=True),
            url.removeprefix(origin),
            {"User-Agent": user_agent, **headers},
            timeout_s=_SOCKET_TIMEOUT_S,
            max_bytes=TILE_BYTES_MAX,
        )


def image_type(data: bytes) -> str | None:
    """Return the media type of a PNG, JPEG or WebP file, or None for any other data."""
    return next((name for name, start in _IMAGE_SIGNATURES.items() if start.match(data)), None)
