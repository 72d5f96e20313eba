"""A bar code that stands at a slant in its photo is one product, and no second one."""

from __future__ import annotations

import io

import numpy as np
import pytest
import zxingcpp
from PIL import Image

from passby.node.pictures.barcode_reader import read_codes


def photo(digits: str, kind: zxingcpp.BarcodeFormat, degrees: int) -> bytes:
    drawn = zxingcpp.write_barcode_to_image(zxingcpp.create_barcode(digits, kind), scale=4)
    turned = Image.fromarray(np.array(drawn)).rotate(
        degrees, Image.Resampling.BICUBIC, expand=True, fillcolor=255
    )
    made = io.BytesIO()
    turned.save(made, "PNG")
    return made.getvalue()


@pytest.mark.parametrize("degrees", [17, -17, 25])
def test_half_of_a_slanted_code_is_no_product_but_a_short_code_is(degrees: int) -> None:
    kinds = zxingcpp.BarcodeFormat
    assert read_codes(photo("4012345111118", kinds.EAN13, degrees)) == ["4012345111118"]
    assert len(read_codes(photo("01234565", kinds.UPCE, degrees))) == 1
