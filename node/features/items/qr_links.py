"""QR labels and barcodes of items, and product lookups in Open Food Facts.

`ScannedThings` builds the link for an item's label and decides what a scan reveals. `ProductCodes`
decodes typed or photographed barcodes, and `FoodFacts` looks up their products.
"""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterable, Callable
from contextlib import suppress
from functools import partial
from importlib import metadata
from typing import Any, Final
from urllib.parse import urlencode, urlsplit

import msgspec
import trio

from passby.geo.book_lots import Side
from passby.node.api.routing import whole_body
from passby.node.features.items.documents import ThingDocuments
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.items.serialization import events_of
from passby.node.features.items.standards.battery_passport import BatteryReader, view
from passby.node.features.items.standards.digital_link import thing_link
from passby.node.features.items.standards.epcis_vocabulary import is_gs1_text
from passby.node.features.items.standards.item_draft import ScannedPart
from passby.node.features.items.standards.scanned_code import ScannedCode, read_code
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.market.offer_entries import thing_named
from passby.node.network.http_client import ask_place, find_place
from passby.node.parsing.amounts import parse_amount
from passby.node.parsing.html_text import NAME_MAX, WORD_MAX, clean
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.pictures.exchange import Pictures, ask_reader
from passby.node.pictures.sandbox import PHOTO_MAX, SHRUNK_AT_ONCE
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened, Life
from passby.protocol.units import Unit

_REPAIR_KINDS: Final = frozenset({Happened.REPAIRED, Happened.PART_IN, Happened.PART_OUT})
_HOST_MAX: Final = 200


class ScannedThings:
    """Builds the links for item labels and resolves scanned links back to items.

    `passes`, the store of browser sessions, supplies the address at which phones reach the web UI.
    """

    def __init__(self, node: Participant, things: OwnThings, passes: BrowserSessions) -> None:
        self._node = node
        self._things = things
        self._sessions = passes

    def label(self, thing: str, host: str | None = None) -> Json:
        """Return the link for an item's QR label, with the details that a scan reveals.

        A GS1 link identifies a single item only if it has both a GTIN and a serial number. If
        either is missing, or the serial number has characters that GS1 does not allow, the link
        contains the item's id instead, which cannot be guessed.

        Raises:
            RefusedError: no `host` is given and the web UI is not reachable on the LAN.
            UsageError: `host` is not a valid address.
        """
        item = self._things.find(thing)
        lan_origin = self._sessions.home_origin()
        if host is None and lan_origin is None:
            raise RefusedError(
                _("Phones cannot reach this node’s pages yet."),
                _("Have it show them: passby config set page_home 0.0.0.0:4481"),
            )
        address = str(lan_origin) if host is None else _parse_base_url(host)
        product = item.life.product
        has_gs1_identity = product and product.gtin and is_gs1_text(product.serial or "")
        now_ms, link_product = self._node.clock(), product if has_gs1_identity else None
        return {
            "id": item.id.hex(),
            "link": thing_link(address, link_product, item.id, now_ms, local_zone()),
            "at_home": host is None,
            "shown": list(item.notes.scan_shows),
        }

    async def scanned(self, link: str, recalls_of: Callable[[Life], list[Json]]) -> Json:
        """Return the item that a scanned link identifies, and the details that others may see.

        `thing` is None if the link matches no item. `shown` is also None if the owner shares
        nothing.
        """
        item = self._find(link)
        if item is None:
            return {"thing": None, "shown": None}
        shared = item.notes.scan_shows
        return {
            "thing": item.id.hex(),
            "shown": await self._shared_details(item, set(shared), recalls_of) if shared else None,
        }

    def _find(self, link: str) -> OwnThing | None:
        try:
            code = read_code(link, self._node.clock(), local_zone())
        except UsageError:
            return None
        matches = [
            item for item in self._things.every() if item.is_here and _identifies(code, item)
        ]
        return max(
            matches, key=lambda item: (bool(item.notes.scan_shows), item.number), default=None
        )

    async def _shared_details(
        self, item: OwnThing, shared: set[ScannedPart], recalls_of: Callable[[Life], list[Json]]
    ) -> Json:
        life, notes = item.life, item.notes
        product = life.product
        details: Json = {}
        if "name" in shared and product is not None:
            description = {
                name: getattr(product, name) for name in ("name", "brand", "model", "category")
            }
            details["name"] = {name: value for name, value in description.items() if value}
        if "best_before" in shared and life.best_before_ms:
            details["best_before"] = life.best_before_ms
        if "repairs" in shared:
            steps = await self._things.steps(item)
            repairs = events_of([step for step in steps if step.event.kind in _REPAIR_KINDS])
            details["repairs"] = [
                {name: event[name] for name in ("kind", "at_ms", "said")} for event in repairs
            ]
        if "recalls" in shared:
            details["recalls"] = recalls_of(life)
        if "give_back" in shared and notes.give_back:
            details["give_back"] = notes.give_back
        if "battery" in shared and product is not None and product.battery is not None:
            fields = msgspec.to_builtins(product.battery)
            details["battery"] = view(fields, BatteryReader.ANYBODY)
        if "offer" in shared and (lot := await self._open_offer_id(item)):
            details["offer"] = lot
        return details

    async def _open_offer_id(self, item: OwnThing) -> str | None:
        reader, now_ms = self._node.chains.reader, self._node.clock()
        for lot in self._node.market.own(Side.OFFER):
            record = reader.record(lot.id)
            entry_id = record and thing_named(record)
            item_record = reader.record(entry_id) if entry_id else None
            if item_record is None or lot.until_ms <= now_ms:
                continue
            if any(
                candidate.id == item.id
                for candidate in await self._things.named_by(item_record.entry)
            ):
                return lot.id.hex()
        return None


def _identifies(code: ScannedCode, item: OwnThing) -> bool:
    """Return whether a code identifies exactly this item, by id or by GTIN and serial number."""
    if code.thing is not None:
        return item.id == code.thing
    product = item.life.product
    return (
        product is not None
        and None not in (code.gtin, code.serial)
        and (product.gtin, product.serial) == (code.gtin, code.serial)
    )


def _parse_base_url(host: str) -> str:
    """Validate a host name or base URL and return it as a URL, with https as the default."""
    stripped = host.strip().rstrip("/")
    url = stripped if stripped.startswith(("https://", "http://")) else f"https://{stripped}"
    name = url.partition("://")[2]
    if (
        not name
        or len(url) > _HOST_MAX
        or any(not char.isprintable() or char in ' "<>?#&@' for char in name)
    ):
        raise UsageError(
            _("“{text}” is no address.", text=host[:40]),
            _("Like this: {one}", one="ada.example"),
        )
    return url


# Barcode decoding for the HTTP API, from scanned or typed text or from a photo.


class ProductCodes:
    """Decodes barcodes for the API and adds product data from Open Food Facts if enabled."""

    def __init__(
        self,
        documents: ThingDocuments,
        facts: FoodFacts,
        pictures: Pictures,
        config: Callable[[], Config],
    ) -> None:
        self._documents = documents
        self._facts = facts
        self._pictures = pictures
        self._config = config
        self._reader = CodeReader()

    async def said(self, text: str, *, with_photo: bool = False) -> Json:
        """Decode a barcode's text and return its fields, with product data under `facts`.

        `facts` is None if the `food_facts` setting is off or the lookup finds nothing. `with_photo`
        also downloads and stores the product's photo.
        """
        scan = self._documents.scanned(text)
        config, facts = self._config(), None
        if config.food_facts and scan["gtin"]:
            facts = await self._facts.about(scan["gtin"], config.language)
        if facts is None:
            return {**scan, "facts": None}
        facts_json = msgspec.to_builtins(facts)
        photo = await self._facts.photo(facts) if with_photo else None
        if photo is not None:
            with suppress(UsageError):
                facts_json["photo"] = (await self._pictures.add(photo)).hex()
        return {**scan, "facts": facts_json}

    async def in_photo(self, photo: AsyncIterable[bytes], *, with_photo: bool = False) -> Json:
        """Decode all barcodes in a photo and return their contents, the most central first.

        Codes that are not product codes are skipped.

        Raises:
            UsageError: the photo is unreadable or contains no product code.
        """
        texts = await self._reader.codes(await whole_body(photo, PHOTO_MAX))
        codes, first_error = [], None
        for text in texts:
            try:
                codes.append({"text": text, **await self.said(text, with_photo=with_photo)})
            except UsageError as error:
                first_error = first_error or error
        if first_error is not None and not codes:
            raise first_error
        return {"codes": codes}


# Reading barcodes from photos. The photos are never stored.


class CodeReader:
    """Reads barcodes from photos in a sandboxed process, with limited concurrency."""

    def __init__(self) -> None:
        self._limiter = trio.CapacityLimiter(SHRUNK_AT_ONCE)

    async def codes(self, photo: bytes) -> list[str]:
        """Return the text of each barcode in a photo, the most central first.

        Raises:
            UsageError: the photo is too large or unreadable, or contains no barcode.
        """
        if len(photo) > PHOTO_MAX:
            raise UsageError(
                _("A photo may have {size} MB.", size=PHOTO_MAX // 2**20), "Choose a smaller one."
            )
        async with self._limiter:
            output = await ask_reader("barcode_reader", photo)
        if output is None:
            raise UsageError(
                "This photo cannot be read.", "Photos are JPEG, PNG, WebP, GIF or AVIF."
            )
        texts = msgspec.json.decode(output, type=list[str])
        if not texts:
            raise UsageError(
                "There is no bar code in this photo.",
                "Take it from nearer, in good light, or type the digits under the code.",
            )
        return texts


# Product lookups in Open Food Facts, which the user has to enable.
#
# The service learns the barcode and this node's IP address, and nothing else. Responses are cached,
# so that a product is not requested twice. The data is under the Open Database License, and the
# pictures are under CC BY-SA 3.0.
#
# Source: https://openfoodfacts.github.io/openfoodfacts-server/api/ (version 2). It specifies
# `GET /api/v2/product/{code}`, a custom User-Agent, and at most 15 product requests per minute.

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
        self._kept = kept
        self._clock = clock
        self._url = url
        self._allow_lan = at_home
        self._asked: deque[int] = deque(maxlen=FACTS_PER_MINUTE)
        self._limiter = trio.Lock()

    async def about(self, gtin: str, language: str) -> ProductFacts | None:
        """Look up a product by GTIN, using the cache if possible.

        Returns None if the product is unknown, the rate limit is reached or the request fails.
        """
        async with self._limiter:
            now_ms = self._clock()
            cached = self._kept.read().get(gtin)
            if cached and (cached.name or now_ms - cached.asked_ms < FACTS_ASKED_AGAIN_MS):
                return cached if cached.name else None
            if len(self._asked) == FACTS_PER_MINUTE and now_ms - self._asked[0] < _MINUTE_MS:
                return None
            self._asked.append(now_ms)
            try:
                facts = await trio.to_thread.run_sync(
                    partial(self._request_product, gtin, language, now_ms), abandon_on_cancel=True
                )
            except LocalError:
                return None
            self._keep(gtin, facts)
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
            raise LocalError("The photo lies elsewhere.")
        endpoint = find_place(picture, at_home=self._allow_lan)
        endpoint, path = endpoint._replace(path=""), urlsplit(picture).path
        status, data = ask_place(
            endpoint, path, _USER_AGENT, within_s=FACTS_WITHIN_S, most=PRODUCT_PHOTO_MAX
        )
        if status != _OK:
            raise LocalError("The photo is not there.")
        return data

    def _keep(self, gtin: str, found: ProductFacts) -> None:
        cache = {code: fact for code, fact in self._kept.read().items() if code != gtin}
        while len(cache) >= FACTS_KEPT_MAX:
            cache.pop(next(iter(cache)))
        self._kept.write(cache | {gtin: found})

    def _request_product(self, gtin: str, language: str, now_ms: int) -> ProductFacts:
        query = urlencode({"fields": ",".join(_FIELDS), "lc": language.partition("-")[0]})
        status, data = ask_place(
            find_place(self._url, at_home=self._allow_lan),
            f"/api/v2/product/{gtin}?{query}",
            _USER_AGENT,
            within_s=FACTS_WITHIN_S,
            most=FACTS_MAX,
        )
        if status not in (_OK, _NOT_FOUND):
            raise LocalError("Open Food Facts does not answer now.")
        try:
            return _parse_response(msgspec.json.decode(data), now_ms)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            raise LocalError("Open Food Facts does not answer now.") from None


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
