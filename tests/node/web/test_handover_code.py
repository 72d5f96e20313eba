"""Reading a pickup code from a QR code, a photo or typed words."""

from __future__ import annotations

import io

import pytest
import segno

from passby.node.web.handover_code import qr_text, read_photo, words_in
from passby.protocol.errors import UsageError

TRADE = "0a1b2c3d" * 8
WORDS = "lamp river spoon oak"


def _photo(text: str) -> bytes:
    picture = io.BytesIO()
    segno.make(text, micro=False).save(picture, kind="png", scale=8)
    return picture.getvalue()


@pytest.mark.parametrize("entered", [qr_text(TRADE, WORDS), WORDS, "1 lamp 2 river 3spoon 4 oak"])
def test_a_pickup_code_is_read_from_qr_text_plain_words_or_numbered_words(entered: str) -> None:
    assert words_in(entered, TRADE).split() == WORDS.split()


def test_another_trades_code_is_refused_and_the_error_does_not_quote_it() -> None:
    with pytest.raises(UsageError, match=r"^This code is for a different trade\.") as refusal:
        words_in(qr_text("f" * 64, WORDS), TRADE)
    assert "lamp" not in f"{refusal.value.message} {refusal.value.hint}".lower()


@pytest.mark.slow
async def test_only_a_passby_code_is_read_from_a_photo() -> None:
    assert await read_photo(_photo(qr_text(TRADE, WORDS))) == qr_text(TRADE, WORDS)
    with pytest.raises(UsageError, match="find the code"):
        await read_photo(_photo("https://example.org"))
