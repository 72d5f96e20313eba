"""Product codes (GS1's GTIN, the digits under a bar code), checked and brought into one form.

Sections named here are those of the GS1 General Specifications, release 18.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import is_iban

if TYPE_CHECKING:
    from segno import QRCode

LENGTHS: Final = (8, 12, 13, 14)
_SHORT: Final = 8
"""Digits of a GTIN-8 and of a UPC-E."""
_PADDED_MIN: Final = 6
"""Spreadsheets drop leading zeros. A number of less than six digits is hardly a GTIN, though."""

_OWN: Final = ("2", "02", "04")
"""How the thirteen digits of a shop's own number begin ("restricted circulation", 1.4 and 2.1.13).

Another shop gives the same number to something else, or prints the price in it.
"""


def product_gtin(text: str, *, padded: bool = False) -> str | None:
    """Return the GTIN in `text`, as `parse_gtin`; None for a number that is a shop's own."""
    digits = re.sub(r"[\s-]", "", text[:TYPED_MAX])
    if re.fullmatch("[0-9]{12,13}", digits) and digits.zfill(13).startswith(_OWN):
        return None  # its last digit need not check the others
    found = parse_gtin(text, padded=padded)
    return None if is_own_number(found) else found


def gtin_or_none(digits: str | None) -> str | None:
    """Return a GTIN as products have it; None for one that is mistyped or a shop's own."""
    try:
        return product_gtin(digits) if digits else None
    except UsageError:
        return None


def is_own_number(gtin: str) -> bool:
    """Tell whether a GTIN, as `parse_gtin` returns it, names a product in one shop only."""
    # A GTIN-14 is a package of what its other digits name.
    return gtin[-13:].startswith(_OWN if len(gtin) > _SHORT else "2")


def parse_gtin(text: str, *, padded: bool = False) -> str:
    """Return the GTIN in `text` in the shortest of its forms of 8, 13 or 14 digits.

    So a product has one code, whether its twelve digits were typed with a leading zero or without,
    or the eight of a UPC-E, which stand for twelve. Spaces and hyphens are ignored. With `padded`,
    leading zeros that a spreadsheet has dropped are put back.

    Raises:
        UsageError: not digits, not 8, 12, 13 or 14 of them, or a wrong check digit.
    """
    digits = re.sub(r"[\s-]", "", text) if len(text) <= TYPED_MAX else text
    if not re.fullmatch(r"[0-9]{1,14}", digits) or not digits.strip("0"):
        raise UsageError(
            _('"{text}" is not a GTIN', text=shown(text)),
            "give the 8, 12, 13 or 14 digits under the bar code",
        )
    if len(digits) not in LENGTHS and not (padded and len(digits) >= _PADDED_MIN):
        raise UsageError(
            _(
                "{digits} has {length} digits, where a GTIN has 8, 12, 13 or 14",
                digits=digits,
                length=len(digits),
            ),
            "give all digits under the bar code, with leading zeros",
        )
    expected = check_digit(digits[:-1])
    long = _without_suppression(digits)
    if long is not None and digits[-1] == check_digit(long):
        return f"0{long}{digits[-1]}"
    if digits[-1] != expected:
        raise UsageError(
            _(
                "{digits} ends in {value}, where its check digit would be {expected}",
                digits=digits,
                value=digits[-1],
                expected=expected,
            ),
            "compare it with the digits under the bar code: one is mistyped",
        )
    bare = digits.lstrip("0")
    return bare.zfill(next(n for n in (8, 13, 14) if len(bare) <= n))


def _without_suppression(digits: str) -> str | None:
    """Return the first 11 digits for which those of a UPC-E stand; None if they cannot be one.

    Its first digit is 0, with which no GTIN-8 begins; its last is the check digit of the long form
    (2.1.3.3 and 7.10).
    """
    bare = digits.lstrip("0")
    if len(bare) >= _SHORT:
        return None
    first, last = bare.zfill(_SHORT)[1:-2], int(bare.zfill(_SHORT)[-2])
    match last:
        case 0 | 1 | 2:
            return f"0{first[:2]}{last}0000{first[2:]}"
        case 3:
            return f"0{first[:3]}00000{first[3:]}"
        case 4:
            return f"0{first[:4]}00000{first[4:]}"
        case _:
            return f"0{first}0000{last}"


def check_digit(digits: str) -> str:
    """Return the digit that follows those of any number of GS1's (7.9)."""
    from stdnum.ean import calc_check_digit

    return calc_check_digit(digits)


# Bank accounts: an IBAN checked by its own digits, and the QR code that banks' apps read.


_CENTS_MAX = 99_999_999_999
"""The European Payments Council's code holds up to 999,999,999.99 euros."""
_BYTES_MAX: Final = 331
"""What the largest code holds that banks' apps must read: version 13 (EPC069-12, section 2)."""
_NAME_BYTES_MAX: Final = 200
"""Of which a name leaves room for the account, the amount and what the payment is for."""


def parse_iban(text: str) -> str:
    """Return an IBAN without blanks.

    Raises:
        UsageError: its check digits (ISO 13616, modulo 97) do not fit.
    """
    plain = "".join(text.split()).upper()
    if not is_iban(plain):
        raise UsageError(
            _("{text!r} is no IBAN: its check digits do not fit.", text=text),
            "Type it as it is on your bank card.",
        )
    return plain


def epc_code(name: str, iban: str, cents: int, words: str) -> str | None:
    """Return the text of a credit transfer's QR code: EPC069-12, version 002, in UTF-8.

    Args:
        name: the payee's, of which 70 characters are used.
        iban: the payee's account.
        cents: euro cents.
        words: what the payment is for, of which up to 140 characters are used.

    Returns:
        None if the code cannot hold the amount.
    """
    if not 1 <= cents <= _CENTS_MAX:
        return None
    amount = f"EUR{cents // 100}.{cents % 100:02}"
    plain = [" ".join(part.split()) for part in (name[:70], words[:140])]
    payee = _cut(plain[0], _NAME_BYTES_MAX)
    begin = "\n".join(["BCD", "002", "1", "SCT", "", payee, iban, amount, "", "", ""])
    return begin + _cut(plain[1], _BYTES_MAX - len(begin.encode()))


def _cut(text: str, most: int) -> str:
    """Return as much of `text` as fits into `most` bytes."""
    return text.encode()[:most].decode(errors="ignore").rstrip()


def epc_picture(text: str) -> QRCode:
    """Return the QR code of what `epc_code` returned, as EPC069-12 wants it (section 2).

    That is error level M and no higher, and the character set that the text names: segno would take
    ISO 8859-1 where it can.
    """
    import segno

    return segno.make_qr(text, error="m", boost_error=False, encoding="utf-8")
