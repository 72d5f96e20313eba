"""Turns the photo model's results into name and price suggestions and inventory matches."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from pathlib import Path
from statistics import median_low
from typing import Final

import trio

from passby.geo.lexicon.classify import SAME, alike_things, called
from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.api.service import Service
from passby.node.features.items.api import ItemsFeature
from passby.node.features.photo_recognition.limits import COMPARED_AT_ONCE, LOOKS_KEPT, SHOWN
from passby.node.features.photo_recognition.model_manager import PhotoModel
from passby.node.features.photo_recognition.responses import (
    LikeThing,
    LikeThings,
    MedianPrice,
    PhotoName,
    PhotoNames,
    PhotoPart,
    Sighting,
)
from passby.node.home.atomic_files import in_thread, replace_private, unwritable
from passby.node.market.name_classifier import listed_names
from passby.node.parsing.gtin import gtin_or_none
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _
from passby.protocol.picture import HASH_BYTES, PictureSize
from passby.protocol.units import Unit

SAME_THING: Final = 0.8
"""Minimum cosine similarity at which two photos may show the same item."""
QUARTERS: Final = tuple((x, y, x + 0.55, y + 0.55) for y in (0, 0.45) for x in (0, 0.45))
"""The four slightly overlapping regions of a photo that are searched for separate items."""


class Looks:
    """Recognises the items in uploaded photos, each identified by its `POST /v1/pictures` ID."""

    def __init__(self, node: Service, model: PhotoModel) -> None:
        self._node, self._model = node, model
        self._seen: dict[str, Sighting] = {}
        self._comparing = trio.Lock()

    async def names(self, picture: str) -> PhotoNames:
        """Suggest names for the item in a photo. A barcode of a known product takes precedence."""
        jpeg = await self._jpeg(picture)
        seen, fault = Sighting([], is_sure=False, vector=b""), None

        async def look() -> None:
            nonlocal seen, fault
            try:
                seen = await self._look(picture)
            except LocalError as error:  # the nursery would wrap it in an exception group
                fault = error

        async with trio.open_nursery() as nursery:
            nursery.start_soon(look)
            gtin, coded = await self._coded(jpeg)
        if fault is not None and not coded:
            raise fault
        is_sure = bool(coded) or seen.is_sure
        names = [
            await self._named(name, is_sure=is_sure and not number)
            for number, name in enumerate(dict.fromkeys([*coded[:1], *_called(seen.things)]))
        ]
        return {"names": names[:SHOWN], "gtin": gtin}

    async def several(self, picture: str) -> list[PhotoName]:
        """Return one name for each distinct item recognised in the whole photo or its quarters."""
        jpeg = await self._jpeg(picture)
        parts = [
            await self._look(picture),
            *await self._model.look([PhotoPart(jpeg, box) for box in QUARTERS]),
        ]
        found, taken = [], set[str]()
        for seen in sorted(parts, key=lambda one: not one.is_sure):
            if seen.things and seen.things[0] not in taken:
                taken |= _with_alike(seen.things[:SHOWN] if not seen.is_sure else seen.things[:1])
                found.append(await self._named(_called(seen.things)[0], is_sure=seen.is_sure))
        return found

    async def mine(self, picture: str) -> LikeThings:
        """Return the inventory items whose photo is similar or whose product type matches."""
        seen = await self._look(picture)
        things = (await self._node.feature(ItemsFeature).every())["things"]
        kinds = _with_alike(seen.things)
        named = await trio.to_thread.run_sync(
            lambda: {
                one["id"]
                for one in things
                if listed_names().meaning(one["product"]["name"]).thing in kinds
            }
        )
        things.sort(key=lambda one: one["id"] not in named)
        photos = {one["id"]: (one["notes"].get("pictures") or [""])[0] for one in things}
        kept = [one for one in dict.fromkeys(photos.values()) if self._is_kept(one)]
        alike = await self._compared(seen, kept)
        found: list[LikeThing] = []
        for one in things:
            likeness = alike.get(photos[one["id"]])
            if one["id"] in named or (likeness or 0) >= SAME_THING:
                place = one["notes"].get("place", [])
                found.append(
                    {
                        "id": one["id"],
                        "name": one["product"]["name"],
                        "place": place,
                        "likeness": likeness,
                    }
                )
        # Items that match by name only rank below similar photos and above dissimilar ones.
        found.sort(key=lambda one: -(one["likeness"] or SAME_THING))
        return {"things": found, "left": len(kept) - len(alike)}

    async def _compared(self, seen: Sighting, pictures: list[str]) -> dict[str, float]:
        """Return the similarity of `sighting` to each of `pictures` that has an embedding.

        Computes and caches up to `COMPARED_AT_ONCE` missing embeddings per call.
        """
        folder = self._model.seen
        async with self._comparing:
            try:
                alike = await trio.to_thread.run_sync(_kept_likeness, folder, seen, pictures)
                if new := [one for one in pictures if one not in alike][:COMPARED_AT_ONCE]:
                    parts = [PhotoPart(await self._jpeg(one)) for one in new]
                    for one, other in zip(new, await self._model.look(parts), strict=True):
                        await in_thread(replace_private, folder / one, other.vector)
                        alike[one] = _cosine(seen.vector, other.vector)
            except OSError as error:
                raise unwritable(folder, error) from None
        return alike

    def _is_kept(self, picture: str) -> bool:
        """Return whether a photo is stored locally.

        Returns False for a non-hex reference, since item notes from other programs can hold file
        names.
        """
        with suppress(ValueError):
            return (
                bytes.fromhex(picture)[:HASH_BYTES],
                PictureSize.LARGE,
            ) in self._node.pictures.store
        return False

    async def _jpeg(self, picture: str) -> bytes:
        # Never fetch the photo from peers, because the request would reveal that it exists.
        if not self._is_kept(picture):
            raise RefusedError(_("This photo is not here any more."))
        return bytes((await self._node.photos.jpeg(picture)).body)

    async def _look(self, picture: str) -> Sighting:
        if picture not in self._seen:
            (seen,) = await self._model.look([PhotoPart(await self._jpeg(picture))])
            self._seen = dict([*self._seen.items(), (picture, seen)][-LOOKS_KEPT:])
        return self._seen[picture]

    async def _coded(self, jpeg: bytes) -> tuple[str | None, list[str]]:
        """Return the GTIN of the first barcode in a photo, or None, and names for that product.

        The names come from the inventory, the product facts and the listings, in that order.
        """

        async def whole() -> AsyncIterator[bytes]:
            yield jpeg

        keeping, gtin, found = self._node.feature(ItemsFeature), None, list[str]()
        with suppress(LocalError):  # most photos have no barcode
            for code in (await keeping.codes_in(whole()))["codes"][:1]:
                gtin = gtin_or_none(code["gtin"])
                found += [(await keeping.get(one))["product"]["name"] for one in code["things"][:1]]
                found.append((code["facts"] or {}).get("name", ""))
                if gtin:
                    book = await self._node.lots.book(gtin=gtin, limit=1)
                    found += [lot["name"] for lot in book["lots"]]
        return gtin, list(filter(None, found))

    async def _named(self, name: str, *, is_sure: bool) -> PhotoName:
        price = await self._price(name)
        return {
            "name": name,
            "category": self._node.lots.category(name),
            "price": price,
            "is_sure": is_sure,
        }

    async def _price(self, name: str) -> MedianPrice | None:
        """Return neighbours' median price per piece, or None if most are free or none is listed."""
        currency = self._node.settings.currency
        prices = [
            lot["price"]["minor"] // lot["price"]["per_amount"]
            for lot in (await self._node.lots.book(own=False, text=name))["lots"]
            if lot["unit"] == Unit.PIECE.value and not lot["lent_s"]
            if lot["price"]["currency"] == currency or not lot["price"]["minor"]
            if lot["price"]["minor"] < ANY_PRICE_MINOR
            and listed_names().same(name, lot["name"] or "") >= SAME
        ]
        minor = median_low(prices or [0])
        return {"minor": minor, "currency": currency} if minor else None


def _called(things: Sequence[str]) -> list[str]:
    language = current_language().partition("-")[0]
    names = (called(thing, language) or thing.partition("/")[2] for thing in things)
    return [name[:1].upper() + name[1:] if name.split()[0].islower() else name for name in names]


def _with_alike(things: Sequence[str]) -> set[str]:
    return set(things).union(*(group for group in alike_things() if set(group) & set(things)))


def _kept_likeness(folder: Path, seen: Sighting, pictures: list[str]) -> dict[str, float]:
    """Return the similarity of `sighting` to each of `pictures` whose embedding is in `folder`.

    Deletes all other files in `folder`.
    """
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    alike = {}
    for file in folder.iterdir():
        if file.name in pictures and file.stat().st_size == len(seen.vector):
            alike[file.name] = _cosine(seen.vector, file.read_bytes())
        else:
            file.unlink()
    return alike


def _cosine(one: bytes, other: bytes) -> float:
    ours, theirs = (memoryview(vector).cast("f") for vector in (one, other))
    return round(float(sum(a * b for a, b in zip(ours, theirs, strict=True))), 3)
