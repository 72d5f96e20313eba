"""The QR form of a pickup code or return code, and reading it from a scan, a photo or a form.

The QR code contains plain text and no URL. A phone's camera app therefore has nothing to open, and
the code stays out of browser histories, referrers and server logs. Forms send it in a POST body.
"""

from __future__ import annotations

import re
from typing import Final, Literal, NamedTuple

import msgspec
import trio

from passby.node.api.trade_types import TradeJson
from passby.node.pictures.peer_transfer import run_image_subprocess
from passby.node.pictures.refusals import too_many_bytes
from passby.node.pictures.sandbox import PHOTO_MAX, SHRUNK_AT_ONCE
from passby.node.web import qr_code
from passby.node.web.trade_view import TradeView
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_TRADE_ID_DIGITS: Final = 8
"""Hex digits of the trade's ID in a QR code, enough to notice a code from another trade."""
_QR_TEXT: Final = re.compile(r"PASSBY CODE ([0-9A-F]{8})((?: [A-Z]+){4})", re.IGNORECASE)
"""The content of a QR code. `static/handover.js` recognises it by its first two words."""
_decoders: Final = trio.lowlevel.RunVar[trio.CapacityLimiter]("handover code decoders")
_Kind = Literal["pickup", "return"]


class ShownCode(NamedTuple):
    """A code for display: its four words in order, and the content and drawing of its QR code."""

    kind: _Kind
    words: tuple[str, ...]
    text: str
    qr: qr_code.QrCode


def qr_text(trade_id: str, words: str) -> str:
    """Return the content of a trade's QR code. Upper case gives a coarser, more readable code."""
    return f"PASSBY CODE {trade_id[:_TRADE_ID_DIGITS]} {words}".upper()


def shown_code(trade: TradeJson, kind: _Kind) -> ShownCode | None:
    """Return the user's pickup code or return code for display, or None if there is none."""
    words = trade["code"] if kind == "pickup" else trade["return_code"]
    if not words:
        return None
    text = qr_text(trade["id"], words)
    return ShownCode(kind, tuple(words.split()), text, qr_code.drawn(text))


def code_to_show(trade: TradeJson, view: TradeView) -> ShownCode | None:
    """Return the code that the user has to show next in a trade, or None."""
    kinds = {turn.kind for turn in (view.turn, view.beside) if turn}
    if "words" in kinds:
        return shown_code(trade, "pickup")
    return shown_code(trade, "return") if "return-words" in kinds else None


def words_in(entered: str, trade_id: str) -> str:
    """Return the words of a scanned or typed code. The numbers beside the words may be typed too.

    Raises:
        UsageError: nothing was entered, or the QR code belongs to another trade.
    """
    if scanned := _QR_TEXT.fullmatch(entered.strip()):
        if scanned[1].lower() != trade_id[:_TRADE_ID_DIGITS]:
            raise UsageError(
                _("This code is for a different trade."),
                _("Check that you both have the same trade open."),
            )
        return scanned[2].strip().lower()
    if not entered.strip():
        raise UsageError(_("Scan the QR code or enter the four-word code."))
    return re.sub(r"\d+", " ", entered)


async def read_photo(photo: bytes) -> str:
    """Return the content of the passby QR code in a photo, which is not stored.

    Raises:
        UsageError: the photo is too large or unreadable, or shows no such code.
    """
    if len(photo) > PHOTO_MAX:
        raise too_many_bytes()
    limiter = _decoders.get(trio.CapacityLimiter(SHRUNK_AT_ONCE))
    _decoders.set(limiter)
    async with limiter:
        output = await run_image_subprocess("barcode_reader", photo, check=True)
    assert output is not None
    for text in msgspec.json.decode(output, type=list[str]):
        if _QR_TEXT.fullmatch(text):
            return text
    raise UsageError(
        _("We couldn’t find the code in this photo."),
        _("Take a closer photo, or enter the four-word code instead."),
    )
