"""Photos of offers: how they are referenced, requested from peers and validated.

    reference = hash b32 ‖ sketch b12             sketch: four RGB colours, row by row
    hash      = SHA-256(08 ‖ SHA-256(small) ‖ SHA-256(large))
    request   = size u8 ‖ hops u8 ‖ hash b32      hops: how often it may still be forwarded
    response  = SHA-256(the other size) ‖ JPEG    or empty

A response can be verified against the hash, so any peer may serve a photo. The JPEG is not decoded
here. Its segments are parsed, and only those needed to display a baseline JPEG are allowed. A photo
therefore cannot reveal its location, time or camera, and cannot contain much besides the image.

See docs/reference/protocol/services.md.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import IntEnum
from hashlib import sha256
from typing import Final, NamedTuple

from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import (
    PICTURE_HOPS_MAX,
    PICTURE_MAX,
    PICTURE_SIDE_MAX,
    SMALL_PICTURE_MAX,
    SMALL_PICTURE_SIDE_MAX,
)

HASH_BYTES: Final = 32
SKETCH_BYTES: Final = 12
NAMED_BYTES: Final = HASH_BYTES + SKETCH_BYTES
QUESTION_BYTES: Final = 2 + HASH_BYTES
ANSWER_MAX: Final = HASH_BYTES + PICTURE_MAX

_SOI: Final = b"\xff\xd8"
_EOI: Final = b"\xff\xd9"
_SOF0, _TABLES, _SOS = 0xC0, (0xC4, 0xDB, 0xDD), 0xDA
_JFIF: Final = 0xE0
_JFIF_BYTES: Final = 16
"""Length of a plain JFIF segment, which gives the pixel density. Longer ones embed a thumbnail."""
_NEXT_MARKER: Final = re.compile(rb"\xff[^\x00\xd0-\xd7]", re.DOTALL)
"""Matches the marker that ends a JPEG's scan data.

Inside the scan, 0xFF is followed only by 0x00 or by a restart marker (0xD0 to 0xD7).
"""


class PictureSize(IntEnum):
    """The two sizes in which a photo is available: thumbnail and full size."""

    SMALL = 1
    LARGE = 2

    @property
    def bytes_max(self) -> int:
        """The maximum file size in bytes of a JPEG of this size."""
        return SMALL_PICTURE_MAX if self is PictureSize.SMALL else PICTURE_MAX

    @property
    def side_max(self) -> int:
        """The maximum width and height in pixels of a JPEG of this size."""
        return SMALL_PICTURE_SIDE_MAX if self is PictureSize.SMALL else PICTURE_SIDE_MAX


class _Segment(NamedTuple):
    """A JPEG segment. `data` includes the marker bytes and, for the scan, the image data."""

    marker: int
    data: bytes


def picture_hash(small: bytes, large: bytes) -> bytes:
    """Return the hash that identifies a photo in an offer, given its small and large JPEG."""
    return _combine_digests(sha256(small).digest(), sha256(large).digest())


def _combine_digests(small: bytes, large: bytes) -> bytes:
    return sha256(b"\x08" + small + large).digest()


class PictureRequest(NamedTuple):
    """Request for the photo with the hash `picture`, which peers may forward `hops` more times."""

    picture: bytes
    size: PictureSize
    hops: int = 0


def encode_picture_asked(asked: PictureRequest) -> bytes:
    """Encode a request for a photo."""
    return bytes([asked.size, asked.hops]) + asked.picture


def parse_picture_asked(data: bytes) -> PictureRequest:
    """Parse a peer's request for a photo.

    Raises:
        RemoteError: the request is malformed or its hop count exceeds PICTURE_HOPS_MAX.
    """
    if len(data) != QUESTION_BYTES or data[0] not in tuple(PictureSize):
        raise RemoteError(Code.MALFORMED, "invalid photo request")
    if data[1] > PICTURE_HOPS_MAX:
        raise RemoteError(Code.BAD_FIELD, "a question for everybody")
    return PictureRequest(data[2:], PictureSize(data[0]), data[1])


def encode_answer(jpeg: bytes, other: bytes) -> bytes:
    """Encode a response that carries `jpeg`. `other` is the same photo in its other size."""
    return sha256(other).digest() + jpeg


def jpeg_in(answer: bytes, picture: bytes, size: PictureSize) -> bytes:
    """Verify a peer's response to a photo request and return the JPEG in it.

    Args:
        answer: the peer's response.
        picture: the hash of the requested photo.
        size: the requested size.

    Raises:
        RemoteError: the response does not match the hash, or fails `check_jpeg`.
    """
    other_digest, jpeg = answer[:HASH_BYTES], answer[HASH_BYTES:]
    jpeg_digest = sha256(jpeg).digest()
    actual_hash = (
        _combine_digests(jpeg_digest, other_digest)
        if size is PictureSize.SMALL
        else _combine_digests(other_digest, jpeg_digest)
    )
    if actual_hash != picture:
        raise RemoteError(Code.BAD_FIELD, "received a different photo from the one requested")
    check_jpeg(jpeg, size)
    return jpeg


def check_jpeg(data: bytes, size: PictureSize) -> None:
    """Check that `data` is a baseline JPEG without metadata, within the limits for `size`.

    Raises:
        RemoteError: the JPEG is malformed, too large or has a forbidden segment.
    """
    if len(data) > size.bytes_max:
        raise RemoteError(Code.TOO_LARGE, f"a photo of {len(data)} bytes")
    frames = 0
    for marker, segment in _segments(data):
        if marker == _SOF0:
            frames += 1
            _check_frame(segment, size.side_max)
        elif marker == _JFIF:
            if len(segment) != 2 + _JFIF_BYTES or segment[4:9] != b"JFIF\x00":
                raise RemoteError(Code.BAD_FIELD, "photo contains metadata")
        elif marker not in (*_TABLES, _SOS):
            raise RemoteError(Code.BAD_FIELD, f"a photo with a segment {marker:02x}")
    if frames != 1:
        raise RemoteError(Code.MALFORMED, "a JPEG without its size, or with several")


def _check_frame(segment: bytes, side_max: int) -> None:
    """Check that an SOF0 segment describes an 8-bit grey or colour image within `side_max`."""
    if len(segment) < 10 or len(segment) != 10 + 3 * segment[9] or segment[9] not in (1, 3):
        raise RemoteError(Code.MALFORMED, "unsupported JPEG type")
    height, width = int.from_bytes(segment[5:7]), int.from_bytes(segment[7:9])
    if segment[4] != 8 or not 1 <= width <= side_max or not 1 <= height <= side_max:
        raise RemoteError(Code.TOO_LARGE, f"a photo of {width} x {height} pixels")


def plain_jpeg(data: bytes) -> bytes:
    """Strip a baseline JPEG of all metadata, such as location, time, camera and comments.

    Raises:
        RemoteError: the JPEG is malformed, has several scans, or has data after its end marker.
    """
    image_markers = (_SOF0, *_TABLES, _SOS)
    return b"".join(
        (_SOI, *(segment for marker, segment in _segments(data) if marker in image_markers), _EOI)
    )


def _segments(data: bytes) -> Iterator[_Segment]:
    """Yield the segments between a JPEG's start and end markers, ending with the scan."""
    offset = len(_SOI)
    if not data.startswith(_SOI):
        raise RemoteError(Code.MALFORMED, "no JPEG")
    while offset + 4 <= len(data) and data[offset] == 0xFF:
        marker, length = data[offset + 1], int.from_bytes(data[offset + 2 : offset + 4])
        end = offset + 2 + length
        if length < 2 or end > len(data):
            break
        if marker == _SOS:
            next_marker = _NEXT_MARKER.search(data, end)
            if next_marker is None or data[next_marker.start() :] != _EOI:
                break
            yield _Segment(marker, data[offset : next_marker.start()])
            return
        yield _Segment(marker, data[offset:end])
        offset = end
    raise RemoteError(Code.MALFORMED, "JPEG is truncated or has trailing data")
