"""Product lookups in Open Food Facts, which the user has to enable.

The service learns the barcode and this node's IP address, and nothing else. Responses are cached,
so that a product is not requested twice. The data is under the Open Database License, and the
pictures are under CC BY-SA 3.0.

Source: https://openfoodfacts.github.io/openfoodfacts-server/api/ (version 2). It specifies
`GET /api/v2/product/{code}`, a custom User-Agent, and at most 15 product requests per minute.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from importlib import metadata
from typing import Any, Final
from urllib.parse import urlencode, urlsplit

import msgspec
import trio

from passby.node.home.atomic_files import PrivateFile
from passby.node.network.http_client import http_get, resolve_endpoint
from passby.node.parsing.amounts import parse_amount
from passby.node.parsing.html_text import NAME_MAX, WORD_MAX, clean
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.units import Unit

FACTS_ASKED_AGAIN_MS: Final = 30 * 24 * 3600 * 1000
"""Milliseconds to cache an "unknown product" result. It expires as products are added daily."""
FACTS_KEPT_MAX: Final = 2_000
"""Maximum number of cached products, at 300 bytes each: years of a household's shopping."""
FACTS_MAX: Final = 256 * 1024
"""Maximum size in bytes of a response from Open Food Facts, which has eight product fields."""
FACTS_PER_MINUTE: Final = 10
"""Maximum number of Open Food Facts lookups per minute. The service allows 15 per IP address."""
FACTS_WITHIN_S: Final = 10
"""Timeout in seconds for a request to Open Food Facts, while the user waits with the item."""
PRODUCT_PHOTO_MAX: Final = 4 * 2**20
"""Maximum size in bytes of a product photo from Open Food Facts (at most 400 pixels wide)."""

FOOD_FACTS: Final = "https://world.openfoodfacts.org"
_FIELDS: Final = (
    "product_name", "generic_name", "brands", "quantity", "product_quantity",
    "product_quantity_unit", "categories_tags", "image_front_url",
)  # fmt: skip
_USER_AGENT: Final = {"User-Agent": f"passby/{metadata.version('passby')}"}
_MINUTE_MS: Final = 60_000
_OK, _NOT_FOUND = 200, 404


class ProductFacts(msgspec.Struct, frozen=True, omit_defaults=True):
    """Product data from Open Food Facts. An empty `name` means that the product is unknown.

    Attributes:
        name, brand: as printed on the package.
        amount, unit: the package contents.
        tags: the product's categories, broadest first.
        picture: the URL of a photo of the front of the package.
        asked_ms: the time of the lookup, in Unix milliseconds.
    """

    name: str = ""
    brand: str = ""
    amount: int | None = None
    unit: Unit | None = None
    tags: tuple[str, ...] = ()
    picture: str = ""
    asked_ms: int = 0


class FoodFacts:
    """A caching, rate-limited client for Open Food Facts.

    Args:
        kept: the cache file, which maps GTINs to product data.
        clock: returns the time in Unix milliseconds.
        url: the base URL of the service.
        at_home: whether the service may be at a LAN or loopback address.
    """

    def __init__(
        self,
        kept: PrivateFile[dict[str, ProductFacts]],
        clock: Callable[[], int],
        url: str = FOOD_FACTS,
        *,
        at_home: bool = False,
    ) -> None:
        self._cache_file = kept
        self._clock = clock
        self._url = url
        self._allow_lan = at_home
        self._request_times: deque[int] = deque(maxlen=FACTS_PER_MINUTE)
        self._lookup_lock = trio.Lock()

    async def about(self, gtin: str, language: str) -> ProductFacts | None:
        """Look up a product by GTIN, using the cache if possible.

        Returns None if the product is unknown, the rate limit is reached or the request fails.
        """
        async with self._lookup_lock:
            now_ms = self._clock()
            cached = self._cache_file.read().get(gtin)
            if cached and (cached.name or now_ms - cached.asked_ms < FACTS_ASKED_AGAIN_MS):
                return cached if cached.name else None
            if (
                len(self._request_times) == FACTS_PER_MINUTE
                and now_ms - self._request_times[0] < _MINUTE_MS
            ):
                return None
            self._request_times.append(now_ms)
            try:
                facts = await trio.to_thread.run_sync(
                    partial(self._request_product, gtin, language, now_ms), abandon_on_cancel=True
                )
            except LocalError:
                return None
            self._cache_facts(gtin, facts)
        return facts if facts.name else None

    async def photo(self, facts: ProductFacts) -> bytes | None:
        """Download a product's photo. Return None if it has none or the download fails."""
        if not facts.picture:
            return None
        try:
            return await trio.to_thread.run_sync(
                partial(self._download_photo, facts.picture), abandon_on_cancel=True
            )
        except LocalError:
            return None

    def _download_photo(self, picture: str) -> bytes:
        host, service_host = urlsplit(picture).hostname or "", urlsplit(self._url).hostname or ""
        # Anyone can edit the URL, so allow only the service's own hosts (prevents SSRF).
        if host != service_host and not host.endswith(f".{service_host.removeprefix('world.')}"):
            raise LocalError("The photo isn't hosted by Open Food Facts.")
        endpoint = resolve_endpoint(picture, at_home=self._allow_lan)
        endpoint, path = endpoint._replace(path=""), urlsplit(picture).path
        status, data = http_get(
            endpoint, path, _USER_AGENT, within_s=FACTS_WITHIN_S, most=PRODUCT_PHOTO_MAX
        )
        if status != _OK:
            raise LocalError("The photo could not be downloaded.")
        return data

    def _cache_facts(self, gtin: str, found: ProductFacts) -> None:
        cache = {code: fact for code, fact in self._cache_file.read().items() if code != gtin}
        while len(cache) >= FACTS_KEPT_MAX:
            cache.pop(next(iter(cache)))
        self._cache_file.write(cache | {gtin: found})

    def _request_product(self, gtin: str, language: str, now_ms: int) -> ProductFacts:
        query = urlencode({"fields": ",".join(_FIELDS), "lc": language.partition("-")[0]})
        status, data = http_get(
            resolve_endpoint(self._url, at_home=self._allow_lan),
            f"/api/v2/product/{gtin}?{query}",
            _USER_AGENT,
            within_s=FACTS_WITHIN_S,
            most=FACTS_MAX,
        )
        if status not in (_OK, _NOT_FOUND):
            raise LocalError("Open Food Facts isn't responding.")
        try:
            return _parse_response(msgspec.json.decode(data), now_ms)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            raise LocalError("Open Food Facts isn't responding.") from None


def _parse_response(response: Any, now_ms: int) -> ProductFacts:
    """Parse a response from Open Food Facts, treating its user-edited fields as untrusted."""
    product = response.get("product") if isinstance(response, dict) else None
    if not isinstance(product, dict):
        return ProductFacts(asked_ms=now_ms)

    def text(field: str, max_length: int) -> str:
        amount_text = product.get(field)
        try:
            return clean(amount_text, max_length) if isinstance(amount_text, str) else ""
        except UsageError:
            return ""

    amount = unit = None
    net_quantity = (
        f"{product.get('product_quantity') or ''} {text('product_quantity_unit', 4) or 'g'}"
    )
    for value in (text("quantity", WORD_MAX), net_quantity):
        try:
            amount, unit = parse_amount(value, mark=None)
            break
        except UsageError:
            continue
    tags = product.get("categories_tags")
    categories = [tag for tag in tags if isinstance(tag, str)] if isinstance(tags, list) else []
    picture = text("image_front_url", _LINK_MAX)
    return ProductFacts(
        name=text("product_name", NAME_MAX) or text("generic_name", NAME_MAX),
        brand=text("brands", NAME_MAX).partition(",")[0][:WORD_MAX],
        amount=amount,
        unit=unit,
        tags=tuple(
            tag.partition(":")[2].replace("-", " ")[:WORD_MAX] for tag in categories[:_TAGS_MAX]
        ),
        picture=picture if picture.startswith(("https://", "http://")) else "",
        asked_ms=now_ms,
    )


_TAGS_MAX: Final = 8
_LINK_MAX: Final = 512
