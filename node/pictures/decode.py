"""Decoding a photo of any size and colour mode into a small RGB image, with bounded memory."""

from __future__ import annotations

import io
from typing import Final

from PIL import ExifTags, Image, ImageMath, ImageOps, JpegImagePlugin

from passby.node.pictures.sandbox import FORMATS, PHOTO_PIXELS_MAX, TooManyPixelsError

_STRIP_PIXELS: Final = 2_000_000
"""Number of pixels converted at a time, so that a large photo is never copied as a whole."""
_COEFFICIENT_BYTES_MAX: Final = 700_000_000
"""Maximum memory for the coefficients of a progressive JPEG, which are all buffered at once."""
_WHITE: Final = (255, 255, 255)


def decode(
    data: bytes, side: int, resampling: Image.Resampling = Image.Resampling.LANCZOS
) -> Image.Image:
    """Return a photo as an upright RGB image without metadata, at most `side` pixels per side.

    Transparent areas become white.

    Raises:
        TooManyPixelsError: decoding would need too much memory.
        ValueError, OSError: the data is damaged or not in one of `FORMATS`.
    """
    with Image.open(io.BytesIO(data), formats=FORMATS) as image:
        width, height = image.size
        buffered_bytes = _coefficient_bytes(image)
        # A JPEG can be decoded at down to an eighth of its width and height.
        longer = max(image.size)
        image.draft("RGB", (max(1, side * width // longer), max(1, side * height // longer)))
        if image.width * image.height > PHOTO_PIXELS_MAX or buffered_bytes > _COEFFICIENT_BYTES_MAX:
            raise TooManyPixelsError(width, height)
        image.load()
        picture = _reduce(image, max(1, max(image.size) // (2 * side)))
        picture.getexif()[ExifTags.Base.Orientation] = image.getexif().get(
            ExifTags.Base.Orientation, 1
        )
    picture.thumbnail((side, side), resampling)
    return ImageOps.exif_transpose(picture)


def _coefficient_bytes(image: Image.Image) -> int:
    if not isinstance(image, JpegImagePlugin.JpegImageFile) or not image.info.get("progressive"):
        return 0
    samples = [horizontal * vertical for _, horizontal, vertical, _ in image.layer]
    return 2 * image.width * image.height * sum(samples) // max([1, *samples])


def _reduce(image: Image.Image, factor: int) -> Image.Image:
    """Return a new RGB image that is `factor` times smaller, converting one strip at a time."""
    reduced = Image.new("RGB", (-(-image.width // factor), -(-image.height // factor)))
    rows = factor * max(1, _STRIP_PIXELS // (image.width * factor))
    for top in range(0, image.height, rows):
        strip = image.crop((0, top, image.width, min(top + rows, image.height)))
        reduced.paste(_to_rgb(strip).reduce(factor), (0, top // factor))
    return reduced


def _to_rgb(image: Image.Image) -> Image.Image:
    if image.mode.startswith("I"):
        # `convert` would clip 16-bit grey values at 255 instead of scaling them.
        transparent = image.info.get("transparency", -1)
        return ImageMath.lambda_eval(  # type: ignore[no-any-return]
            lambda args: args["grey"] / 256 + (args["grey"] == transparent) * 255,
            grey=image.convert("I"),
        ).convert("RGB")
    if not image.has_transparency_data:
        return image.convert("RGB")
    rgba, flattened = image.convert("RGBA"), Image.new("RGB", image.size, _WHITE)
    flattened.paste(rgba, mask=rgba)
    return flattened
