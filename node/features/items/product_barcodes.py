"""Decoding of typed or photographed barcodes, and lookup of their products."""

from __future__ import annotations

from collections.abc import AsyncIterable, Callable
from contextlib import suppress

import msgspec
import trio

from passby.node.api.route_registration import whole_body
from passby.node.features.items.document_import_export import ThingDocuments
from passby.node.features.items.open_food_facts import FoodFacts
from passby.node.features.items.responses import (
    PhotoCodeJson,
    PhotoCodesJson,
    ProductCodeJson,
    ProductFactsJson,
)
from passby.node.home.config import Config
from passby.node.pictures.peer_transfer import Pictures, run_image_subprocess
from passby.node.pictures.refusals import too_many_bytes
from passby.node.pictures.sandbox import PHOTO_MAX, SHRUNK_AT_ONCE
from passby.protocol.errors import UsageError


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

    async def said(self, text: str, *, with_photo: bool = False) -> ProductCodeJson:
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
        facts_json = msgspec.convert(msgspec.to_builtins(facts), ProductFactsJson)
        photo = await self._facts.photo(facts) if with_photo else None
        if photo is not None:
            with suppress(UsageError):
                facts_json["photo"] = (await self._pictures.add(photo)).hex()
        return {**scan, "facts": facts_json}

    async def in_photo(
        self, photo: AsyncIterable[bytes], *, with_photo: bool = False
    ) -> PhotoCodesJson:
        """Decode all barcodes in a photo and return their contents, the most central first.

        Codes that are not product codes are skipped.

        Raises:
            UsageError: the photo is unreadable or contains no product code.
        """
        texts = await self._reader.codes(await whole_body(photo, PHOTO_MAX, too_many_bytes))
        codes: list[PhotoCodeJson] = []
        first_error = None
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
            raise too_many_bytes()
        async with self._limiter:
            output = await run_image_subprocess("barcode_reader", photo, check=True)
        assert output is not None
        texts = msgspec.json.decode(output, type=list[str])
        if not texts:
            raise UsageError(
                "No barcode was found in this photo.",
                "Take a closer photo in good light, or type the digits under the barcode.",
            )
        return texts
