"""Validate and normalise GTINs (the product numbers under bar codes).

Section numbers refer to the GS1 General Specifications, release 18.
"""

from __future__ import annotations

import re
from typing import Final

from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

LENGTHS: Final = (8, 12, 13, 14)
_SHORT_LENGTH: Final = 8
"""Number of digits in a GTIN-8 or a UPC-E code."""
_PADDED_MIN: Final = 6
"""Minimum number of digits for restoring leading zeros that a spreadsheet has dropped.

A shorter number is unlikely to be a GTIN.
"""

_IN_STORE_PREFIXES: Final = ("2", "02", "04")
"""Prefixes of 13-digit in-store numbers ("restricted circulation", sections 1.4 and 2.1.13).

These numbers do not identify a product globally. Another shop may use the same number for something
else, or encode the price in it.
"""


def product_gtin(text: str, *, padded: bool = False) -> str | None:
    """Parse a GTIN like `parse_gtin`, but return None for a shop's internal number."""
    digits = re.sub(r"[\s-]", "", text[:TYPED_MAX])
    if re.fullmatch("[0-9]{12,13}", digits) and digits.zfill(13).startswith(_IN_STORE_PREFIXES):
        return None  # in-store numbers need not have a valid check digit
    gtin = parse_gtin(text, padded=padded)
    return None if is_own_number(gtin) else gtin


def maker_gtin(text: str) -> str:
    """Parse a GTIN like `parse_gtin`, but also raise `UsageError` for a shop's internal number."""
    gtin = product_gtin(text)
    if gtin is None:
        raise UsageError(
            _(
                "{text} is a shop's internal barcode and may identify a different product"
                " elsewhere.",
                text=text,
            ),
            "Omit it, or use the barcode number printed by the manufacturer.",
        )
    return gtin


def gtin_or_none(digits: str | None) -> str | None:
    """Return the normalised GTIN, or None if it is missing, invalid or a shop's internal number."""
    try:
        return product_gtin(digits) if digits else None
    except UsageError:
        return None


def is_own_number(gtin: str) -> bool:
    """Return whether a GTIN, as normalised by `parse_gtin`, is a shop's internal number."""
    # A GTIN-14 identifies a package of the product that its other digits identify.
    return gtin[-13:].startswith(_IN_STORE_PREFIXES if len(gtin) > _SHORT_LENGTH else "2")


def parse_gtin(text: str, *, padded: bool = False) -> str:
    """Validate a GTIN and return its shortest form of 8, 13 or 14 digits.

    Each product thus has one canonical code, whether it was typed as twelve digits with or without
    a leading zero, or as the eight digits of the equivalent UPC-E. Spaces and hyphens are ignored.
    With `padded`, leading zeros that a spreadsheet has dropped are restored.

    Raises:
        UsageError: the text is not 8, 12, 13 or 14 digits, or the check digit is wrong.
    """
    digits = re.sub(r"[\s-]", "", text) if len(text) <= TYPED_MAX else text
    if not re.fullmatch(r"[0-9]{1,14}", digits) or not digits.strip("0"):
        raise UsageError(
            _('"{text}" is not a valid barcode number (GTIN)', text=shown(text)),
            "enter the 8, 12, 13 or 14 digits under the barcode",
        )
    if len(digits) not in LENGTHS and not (padded and len(digits) >= _PADDED_MIN):
        raise UsageError(
            _(
                "{digits} has {length} digits, but a GTIN has 8, 12, 13 or 14",
                digits=digits,
                length=len(digits),
            ),
            "enter all the digits under the barcode, including leading zeros",
        )
    expected = check_digit(digits[:-1])
    expanded = _expand_upc_e(digits)
    if expanded is not None and digits[-1] == check_digit(expanded):
        return f"0{expanded}{digits[-1]}"
    if digits[-1] != expected:
        raise UsageError(
            _(
                "{digits} ends in {value}, but its check digit should be {expected}",
                digits=digits,
                value=digits[-1],
                expected=expected,
            ),
            "check the digits under the barcode for a typo",
        )
    significant = digits.lstrip("0")
    return significant.zfill(next(n for n in (8, 13, 14) if len(significant) <= n))


def _expand_upc_e(digits: str) -> str | None:
    """Expand a UPC-E code to the first 11 digits of its UPC-A form.

    Returns None if `digits` has eight or more significant digits: a UPC-E code starts with 0, which
    a GTIN-8 never does. The caller must verify the last digit, which is the check digit of the
    expanded form (sections 2.1.3.3 and 7.10).
    """
    significant = digits.lstrip("0")
    if len(significant) >= _SHORT_LENGTH:
        return None
    body, pattern_digit = (
        significant.zfill(_SHORT_LENGTH)[1:-2],
        int(significant.zfill(_SHORT_LENGTH)[-2]),
    )
    match pattern_digit:
        case 0 | 1 | 2:
            return f"0{body[:2]}{pattern_digit}0000{body[2:]}"
        case 3:
            return f"0{body[:3]}00000{body[3:]}"
        case 4:
            return f"0{body[:4]}00000{body[4:]}"
        case _:
            return f"0{body}0000{pattern_digit}"


def check_digit(digits: str) -> str:
    """Return the GS1 check digit to append to `digits` (section 7.9)."""
    from stdnum.ean import calc_check_digit

    return calc_check_digit(digits)
