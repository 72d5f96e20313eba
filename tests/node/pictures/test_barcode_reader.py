"""Reading barcodes from realistic photos."""

from __future__ import annotations

import io

import pytest
import segno
from PIL import Image

from passby.node.features.items.product_barcodes import CodeReader
from passby.protocol.errors import UsageError

PAPER = (205, 196, 180)


def photo(*codes: Image.Image, turned: int = 0) -> bytes:
    """Return a photo of codes lying side by side on a table."""
    table = Image.new("RGB", (2400, 1800), PAPER)
    for place, code in enumerate(codes):
        turned_code = code.convert("RGB").rotate(turned, expand=True, fillcolor=PAPER)
        table.paste(turned_code, (900 + 700 * place, 700))
    made = io.BytesIO()
    table.save(made, "JPEG", quality=70)
    return made.getvalue()


def ean(digits: str) -> Image.Image:
    # Imported here, so that only the tests that need it fail if it is not installed.
    import zxingcpp

    code = zxingcpp.create_barcode(digits, zxingcpp.BarcodeFormat.EAN13)
    return Image.fromarray(code.to_image(scale=4))


def qr(text: str) -> Image.Image:
    made = io.BytesIO()
    segno.make(text).save(made, kind="png", scale=8, border=4)
    return Image.open(made)


@pytest.mark.slow
async def test_a_code_is_read_from_a_tilted_photo() -> None:
    assert await CodeReader().codes(photo(ean("4006381333931"), turned=11)) == ["4006381333931"]


@pytest.mark.slow
async def test_the_barcode_nearest_the_centre_of_a_photo_is_returned_first() -> None:
    link = "https://id.gs1.org/01/04012345111118/21/98"
    found = await CodeReader().codes(photo(qr(link), ean("4006381333931")))
    assert found == [link, "4006381333931"]


@pytest.mark.slow
async def test_a_photo_without_a_code_gives_a_hint() -> None:
    with pytest.raises(UsageError, match="No barcode") as caught:
        await CodeReader().codes(photo())
    assert "digits under the barcode" in caught.value.hint


async def test_data_that_is_not_a_photo_is_refused() -> None:
    with pytest.raises(UsageError, match="cannot be read"):
        await CodeReader().codes(b"\xff\xd8\xff no photo")
