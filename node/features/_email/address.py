"""Validates email addresses, and looks up that of an account."""

from __future__ import annotations

import re
import unicodedata
from contextlib import suppress
from typing import Final

from passby.node.features._email.state import account_file
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

_ADDRESS_MAX: Final = 254
_LOCAL_PART_MAX: Final = 64
"""The limits of RFC 5321, section 4.5.3.1."""
_ATOM: Final = r"[a-z0-9#$&'*+/=^_~-]+"
"""Leaves out `%` and `!`, with which some servers route mail, and the `?` of encoded words."""
_LABEL: Final = r"[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_ADDRESS: Final = re.compile(rf"{_ATOM}(\.{_ATOM})*@({_LABEL}\.)+(?=[a-z].){_LABEL}")


def normalise(typed: str) -> str:
    """Return one address in lower-case ASCII, which is safe in a header and an SMTP command.

    Raises:
        UsageError: `typed` is not a plain address. The message does not quote it.
    """
    text = unicodedata.normalize("NFC", typed.strip()[: _ADDRESS_MAX + 1].lower())
    local_part, __, domain = text.rpartition("@")
    with suppress(UnicodeError):
        encoded = domain.encode("idna")
        # Python's IDNA 2003 turns "straße" into "strasse", which is someone else's domain.
        is_same_domain = domain.isascii() or encoded.decode("idna") == domain
        address = f"{local_part}@{encoded.decode()}"
        fits = len(address) <= _ADDRESS_MAX and len(local_part) <= _LOCAL_PART_MAX
        if is_same_domain and fits and _ADDRESS.fullmatch(address):
            return address
    raise UsageError(_("Enter an email address such as name@example.org."))


def confirmed(home: Home) -> str | None:
    """Return the account's confirmed address, or None if it has none or its data is unreadable.

    Works from any process. Several accounts can have the same address.
    """
    try:
        return account_file(home).read().address
    except (LocalError, OSError):
        return None
