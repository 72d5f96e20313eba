"""A seller's peers store her photos, within a quota and for as long as her offers are open."""

from __future__ import annotations

import struct

import pytest
import trio
from tests.node.pictures.test_decode import _grey_jpeg
from tests.node.strangers import (
    online_session,
    publish,
    simulated_test,
)
from tests.node.sync.test_grants import close

from passby.node.daemon._photo_wiring import make_pictures
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.pictures import _held_photos
from passby.node.pictures.peer_transfer import SHRUNK
from passby.protocol.picture import HASH_BYTES, SKETCH_BYTES, PictureSize


def jpeg(number, size):
    """Return a distinct JPEG of the maximum number of bytes for `size`."""
    head = _grey_jpeg(16, 16)[:-2] + str(number).encode()
    return head.ljust(size.bytes_max - 2, b"\0") + b"\xff\xd9"


def with_photos(world):
    """Give every node a `pictures` component, as the daemon does."""

    def add(household):
        pictures = make_pictures(household.node, world.folder / household.name / "pictures")
        household.node.add("pictures", pictures, pictures.run)

    add(world.hub)
    world.on_start(add)


async def publish_photo(node, number=0):
    """Publish an offer with a photo, and return the ids of both."""
    small, large = (jpeg(number, size) for size in PictureSize)
    upload = SHRUNK + bytes(SKETCH_BYTES) + struct.pack(">I", len(small)) + small + large
    reference = await node.pictures.add(upload)
    return await publish(node, pictures=[reference.hex()]), reference[:HASH_BYTES]


def photo_bytes(world):
    return sum(path.stat().st_size for path in world.folder.glob("Hub/pictures/*/*"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "uptime_h", "has_large"),
    [(Setup.COMMUNITY, 1, True), (Setup.NEIGHBOUR, 24, True), (Setup.NEIGHBOUR, 1, False)],
)
@simulated_test
async def test_a_listing_photo_is_available_from_a_peer_while_the_seller_is_offline(
    world, ann, ben, setup, uptime_h, has_large
):
    with_photos(world)
    async with online_session(ann, uptime_h) as node:
        _, photo = await publish_photo(node)
    async with online_session(ben, after_h=48) as node:
        assert await node.pictures.get(photo, PictureSize.SMALL) == jpeg(0, PictureSize.SMALL)
        assert bool(await node.pictures.get(photo, PictureSize.LARGE)) is has_large


@pytest.mark.slow
@simulated_test
async def test_a_peer_stores_all_thumbnails_when_a_sellers_photos_exceed_the_quota(world, ann, ben):
    with_photos(world)
    async with online_session(ann, after_h=24) as node:
        photos = []
        for number in range(20):
            photos.append((await publish_photo(node, number))[1])
            await trio.sleep(60)
    assert _held_photos.SELLER_BYTES_MAX / 2 < photo_bytes(world) <= _held_photos.SELLER_BYTES_MAX
    async with online_session(ben) as node:
        assert all([await node.pictures.get(photo, PictureSize.SMALL) for photo in photos])


@pytest.mark.slow
@simulated_test
async def test_the_photo_of_a_closed_offer_is_deleted(world, ann, ben):
    with_photos(world)
    async with online_session(ann) as node:
        lot, _ = await publish_photo(node)
    assert photo_bytes(world) > 0
    async with online_session(ann) as node:
        await close(node, lot)
    await trio.sleep(3600)
    assert photo_bytes(world) == 0
