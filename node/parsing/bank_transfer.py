"""Bank transfers: IBAN validation, and the EPC QR code that banking apps scan."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import is_iban

if TYPE_CHECKING:
    from segno import QRCode


_CENTS_MAX = 99_999_999_999
"""Largest amount in euro cents that a European Payments Council (EPC) QR code can hold."""
_BYTES_MAX: Final = 331
"""Maximum size in bytes of an EPC QR code's payload.

Banking apps need only read QR codes up to version 13 (EPC069-12, section 2).
"""
_NAME_BYTES_MAX: Final = 200
"""Maximum bytes of the payee's name, leaving room for the IBAN, amount and payment reference."""


def parse_iban(text: str) -> str:
    """Validate an IBAN and return it in upper case without spaces.

    Raises:
        UsageError: the format or the check digits (ISO 13616, modulo 97) are wrong.
    """
    iban = "".join(text.split()).upper()
    if not is_iban(iban):
        raise UsageError(
            _("{text!r} is not a valid IBAN: the check digits don't match.", text=text),
            "Enter it exactly as shown on your bank card.",
        )
    return iban


def epc_code(name: str, iban: str, cents: int, words: str) -> str | None:
    """Return the QR code payload for a SEPA credit transfer (EPC069-12, version 002, UTF-8).

    Args:
        name: the payee's name, truncated to at most 70 characters.
        iban: the payee's account.
        cents: the amount in euro cents.
        words: the payment reference, truncated to at most 140 characters.

    Returns:
        The payload, or None if the amount is outside the range that the format allows.
    """
    if not 1 <= cents <= _CENTS_MAX:
        return None
    amount = f"EUR{cents // 100}.{cents % 100:02}"
    fields = [" ".join(part.split()) for part in (name[:70], words[:140])]
    payee = _truncate_utf8(fields[0], _NAME_BYTES_MAX)
    header = "\n".join(["BCD", "002", "1", "SCT", "", payee, iban, amount, "", "", ""])
    return header + _truncate_utf8(fields[1], _BYTES_MAX - len(header.encode()))


def _truncate_utf8(text: str, max_bytes: int) -> str:
    """Truncate `text` to at most `max_bytes` of UTF-8, without splitting a character."""
    return text.encode()[:max_bytes].decode(errors="ignore").rstrip()


def epc_picture(text: str) -> QRCode:
    """Encode a payload from `epc_code` as a QR code that conforms to EPC069-12, section 2.

    The standard requires error correction level M exactly, and the character set that the payload
    declares (UTF-8). By default, segno would use ISO 8859-1 where possible.
    """
    import segno

    return segno.make_qr(text, error="m", boost_error=False, encoding="utf-8")
