"""Photos from peers: only plain JPEGs without metadata are accepted."""

from __future__ import annotations

import io

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PIL import Image

from passby.protocol.errors import RemoteError
from passby.protocol.limits import SMALL_PICTURE_MAX, SMALL_PICTURE_SIDE_MAX
from passby.protocol.picture import (
    PictureSize,
    check_jpeg,
    encode_answer,
    jpeg_in,
    picture_hash,
    plain_jpeg,
)

PHOTO = Image.linear_gradient("L").resize((60, 40)).convert("RGB")


def jpeg(photo: Image.Image = PHOTO, **how: object) -> bytes:
    made = io.BytesIO()
    photo.save(made, "JPEG", **how)  # type: ignore[arg-type]  # whatever Pillow takes
    return made.getvalue()


PLAIN = jpeg()
NOTES = Image.Exif()
NOTES[271] = "Spycam"


@pytest.mark.parametrize(
    "told",
    [
        b"",
        b"<svg onload=alert(1)>",
        PLAIN[:-1],
        PLAIN + b"hidden",
        PLAIN[:200],
        jpeg(exif=NOTES),
        jpeg(comment=b"at home"),
        jpeg(icc_profile=b"a profile of colours"),
        jpeg(progressive=True),
        jpeg(PHOTO.convert("CMYK")),
        jpeg(PHOTO.resize((SMALL_PICTURE_SIDE_MAX + 1, 8))),
        jpeg(Image.effect_noise((320, 320), 200), quality=95),
    ],
)
def test_anything_but_a_plain_jpeg_is_refused(told: bytes) -> None:
    check_jpeg(PLAIN, PictureSize.SMALL)
    with pytest.raises(RemoteError):
        check_jpeg(told, PictureSize.SMALL)


def test_stripping_a_photo_removes_metadata_and_keeps_the_pixels() -> None:
    plain = plain_jpeg(jpeg(exif=NOTES, comment=b"at home", icc_profile=b"colours"))
    check_jpeg(plain, PictureSize.SMALL)
    assert len(plain) < len(PLAIN) < SMALL_PICTURE_MAX
    shown, original = Image.open(io.BytesIO(plain)), Image.open(io.BytesIO(PLAIN))
    assert shown.tobytes() == original.tobytes()


@pytest.mark.slow
@given(st.integers(0, len(PLAIN) - 1), st.integers(1, 255))
def test_an_altered_photo_fails_its_hash_check(at: int, change: int) -> None:
    large = jpeg(PHOTO.resize((900, 600)))
    picture = picture_hash(PLAIN, large)
    for size, one, other in (
        (PictureSize.SMALL, PLAIN, large),
        (PictureSize.LARGE, large, PLAIN),
    ):
        answer = bytearray(encode_answer(one, other))
        assert jpeg_in(bytes(answer), picture, size) == one
        answer[at] ^= change
        with pytest.raises(RemoteError):
            jpeg_in(bytes(answer), picture, size)
