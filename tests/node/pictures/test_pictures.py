"""Storing and fetching photos: quota, retention and sources."""

from __future__ import annotations

import io
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
import trio
from PIL import Image
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import Household, OffsetClock, street

from passby.node.network.interface import Stream
from passby.node.network.rpc import read_framed
from passby.node.pictures import store as store_module
from passby.node.pictures.peer_transfer import (
    PICTURE_KEPT_S,
    PICTURE_PROTOCOL,
    SHRUNK,
    PhotoResizer,
    Pictures,
)
from passby.node.pictures.store import PictureStore
from passby.protocol.codec import encode_uvarint
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.picture import (
    HASH_BYTES,
    QUESTION_BYTES,
    PictureSize,
    encode_answer,
    picture_hash,
)

DAY_MS = 24 * 3600 * 1000
SMALL, LARGE = PictureSize.SMALL, PictureSize.LARGE


def jpeg(shade: int, side: int = 64, **how: Any) -> bytes:
    made = io.BytesIO()
    Image.new("RGB", (side, side), (shade, 90, 90)).save(made, "JPEG", **how)
    return made.getvalue()


def files(folder: Path) -> list[Path]:
    return list(folder.iterdir())


async def store_photo(
    store: PictureStore, shade: int, until_ms: int, *, is_own: bool = False
) -> bytes:
    """Store a small photo and return its hash."""
    small, large = jpeg(shade), jpeg(shade, 400)
    picture = picture_hash(small, large)
    await store.put(picture, SMALL, encode_answer(small, large), until_ms, is_own=is_own)
    return picture


async def test_photos_stay_within_the_quota(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = OffsetClock()
    store = PictureStore(tmp_path / "p", clock)
    until_ms = clock() + DAY_MS
    own = await store_photo(store, 0, until_ms, is_own=True)
    one = store.size
    monkeypatch.setattr(store_module, "PICTURES_BYTES_MAX", 3 * one + one // 2)
    first, second = [await store_photo(store, shade, until_ms) for shade in (50, 100)]
    assert await store.read(first, SMALL)
    third = await store_photo(store, 150, until_ms)
    # The least recently viewed photo was evicted. Own photos never make room for others'.
    here = [each for each in (own, first, second, third) if (each, SMALL) in store]
    assert here == [own, first, third]
    assert store.size == sum(file.stat().st_size for file in files(tmp_path / "p"))
    for shade in (160, 170):
        await store_photo(store, shade, until_ms, is_own=True)
    with pytest.raises(RefusedError):
        await store_photo(store, 180, until_ms, is_own=True)
    assert store.size <= 3 * one + one // 2


async def test_expired_photos_are_deleted(tmp_path: Path) -> None:
    clock = OffsetClock()
    now_ms = clock()
    store = PictureStore(tmp_path, clock)
    short, long = (
        await store_photo(store, 1, now_ms + DAY_MS),
        await store_photo(store, 99, now_ms + DAY_MS),
    )
    store.keep_until(long, now_ms + 3 * DAY_MS)
    clock.ahead_ms = 2 * DAY_MS
    again = PictureStore(tmp_path, clock)
    await again.forget()
    assert await again.read(short, SMALL) is None
    assert await again.read(long, SMALL)
    # A corrupted file is not returned as a photo.
    (file,) = files(tmp_path)
    file.write_bytes(file.read_bytes()[:-9])
    assert await again.read(long, SMALL) is None
    assert files(tmp_path) == []


async def test_a_photo_that_is_identical_to_its_thumbnail_survives_a_restart(
    tmp_path: Path,
) -> None:
    # A 120 by 90 photo is not downscaled, so both files have the same size and time.
    clock, only = OffsetClock(), jpeg(7, 90)
    picture, until_ms = picture_hash(only, only), clock() + DAY_MS
    store = PictureStore(tmp_path, clock)
    for size in PictureSize:
        await store.put(picture, size, encode_answer(only, only), until_ms, is_own=True)
    # A crash may leave an older file next to the own one. The photo counts once, as own.
    (tmp_path / f"{picture.hex()}.small").write_bytes(b"cut short")
    again = PictureStore(tmp_path, clock)
    assert again.size == store.size
    for size in PictureSize:
        assert await again.read(picture, size) == encode_answer(only, only)


async def pictures_of(who: Household, path: Path) -> Pictures:
    """Give a node a `Pictures` component, as the daemon does."""
    node, store = who.participant, PictureStore(path, who.clock)
    found = Pictures(who.network, node.chains, node.peer_identities, store)
    who.street.nursery.start_soon(found.run)
    while found._nursery is None:  # no photo is requested from peers before this
        await trio.lowlevel.checkpoint()
    return found


async def test_photos_of_inventory_items_are_kept_as_long_as_the_items(tmp_path: Path) -> None:
    clock = OffsetClock()
    store = PictureStore(tmp_path, clock)
    lamp, _ = (
        await store_photo(store, 1, clock() + DAY_MS),
        await store_photo(store, 99, clock() + DAY_MS),
    )
    store.stay = lambda: {lamp}
    clock.ahead_ms = 400 * DAY_MS
    await store.forget()
    assert len(files(tmp_path)) == 1
    assert await store.read(lamp, SMALL)


async def test_a_photo_is_fetched_from_any_peer_and_a_peer_that_sends_wrong_data_is_penalised(
    tmp_path: Path,
) -> None:
    small, large = jpeg(7), jpeg(7, 400)
    picture = picture_hash(small, large)
    answers = [encode_answer(jpeg(8), large), encode_answer(small, large) + b"more", b"x", b""]

    async def lie(stream: Stream) -> None:
        await read_framed(stream, QUESTION_BYTES)
        said = answers[-1]
        await stream.send_all(encode_uvarint(len(said)) + said)

    async with street(MemoryNetworkFactory()) as here:
        ann, liar = await here.start_connected("ann", "liar")
        liar.network.handle(PICTURE_PROTOCOL, lie)
        at_ann = await pictures_of(ann, tmp_path / "ann")
        for _ in range(4):
            before = ann.network.peers()[liar.network.peer_id].score
            was_honest = not answers[-1]
            assert await at_ann.get(picture, SMALL) is None
            at_ann._missed.clear()
            answers.pop()
            after = ann.network.peers()[liar.network.peer_id].score
            assert (after == before) is was_honest
        assert at_ann.store.size == 0
        (ben,) = await here.start_connected("ben")
        at_ben = await pictures_of(ben, tmp_path / "ben")
        await at_ben.store.put(
            picture, SMALL, encode_answer(small, large), ben.clock() + DAY_MS, is_own=True
        )
        answers.append(b"")  # the lying peer now responds that it has none
        await ann.join(ben)
        assert await at_ann.get(picture, SMALL) == small
        assert await at_ann.get(picture, LARGE) is None


@pytest.mark.slow
async def test_a_photo_is_fetched_over_several_hops(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory()) as here:
        row = [await here.open(name) for name in ("ann", "ben", "cleo", "dan")]
        kept = [await pictures_of(each, tmp_path / each.name) for each in row]
        named = await kept[-1].add(jpeg(7, 900))
        for one, other in pairwise(row):
            await one.join(other)
        assert await kept[0].get(named[:HASH_BYTES], SMALL)
        assert await kept[0].get(bytes(HASH_BYTES), SMALL) is None
        # The intermediate nodes cache it too, but only the size that was requested.
        assert [(named[:HASH_BYTES], SMALL) in each.store for each in kept] == [True] * 4
        assert [(named[:HASH_BYTES], LARGE) in each.store for each in kept[:-1]] == [False] * 3


@pytest.mark.slow
async def test_a_photo_is_fetched_through_a_peer_that_has_many_peers(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory()) as here:
        everyone = [await here.open(f"home {number}") for number in range(9)]
        shared, *others = everyone
        buyer, *_, seller = [await pictures_of(each, tmp_path / each.name) for each in others]
        await pictures_of(shared, tmp_path / "shared")
        await shared.join(*others)
        named = await seller.add(jpeg(7, 900))
        for size in PictureSize:
            assert await buyer.get(named[:HASH_BYTES], size)


@pytest.mark.slow
async def test_the_users_own_photo_is_deleted_a_month_after_its_offer_expires(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        (ann,) = await here.start_connected("ann")
        pictures = await pictures_of(ann, tmp_path)
        named = await pictures.add(jpeg(7, 900))
        until_ms = ann.clock() + 5 * DAY_MS
        await ann.list(pictures=(named.hex(),), until_ms=until_ms)
        here.clock.ahead_ms = 5 * DAY_MS + PICTURE_KEPT_S * 1000 - 60_000
        await pictures.store.forget()
        assert await pictures.get(named[:HASH_BYTES], LARGE)
        here.clock.ahead_ms += 120_000
        await pictures.store.forget()
        assert pictures.store.size == 0


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["PNG", "WEBP", "GIF", "AVIF", "MPO"])
async def test_photos_in_many_formats_are_converted_to_plain_jpegs(kind: str) -> None:
    made = io.BytesIO()
    one = Image.new("RGBA", (1500, 700), (200, 0, 0, 128))
    if kind == "MPO":  # phones put two pictures into one JPEG
        one = one.convert("RGB")
        one.save(made, kind, save_all=True, append_images=[one])
    else:
        one.save(made, kind)
    photo = await PhotoResizer().photo(made.getvalue())
    assert Image.open(io.BytesIO(photo.large)).size == (1280, 597)


@pytest.mark.slow
async def test_a_browser_upload_is_stripped_of_metadata_and_its_size_is_checked() -> None:
    notes = Image.Exif()
    notes[271] = "Spycam"
    small, large = jpeg(9, 300, exif=notes), jpeg(9, 1200, exif=notes)
    made = SHRUNK + bytes(12) + len(small).to_bytes(4) + small
    photo = await PhotoResizer().photo(made + large)
    assert b"Spycam" not in photo.small + photo.large
    for wrong in (made, made + large[:-5], made + jpeg(9, 1300), SHRUNK, b"", b"no photo"):
        with pytest.raises(UsageError):
            await PhotoResizer().photo(wrong)
