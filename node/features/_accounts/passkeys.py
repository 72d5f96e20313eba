"""A guest's passkeys. The guest's node writes them, and the gateway reads them."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Final

import msgspec

from passby.node.home.atomic_files import PrivateFile

PASSKEYS_MAX: Final = 20
"""Passkeys per account. One is enough for all the devices that share a password manager."""

WrappedPhrase = Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9_-]{0,400}\Z")]
"""The recovery phrase, encrypted with a passkey's PRF output, in base64url. Empty without PRF."""


class Passkey(msgspec.Struct, frozen=True):
    """A registered WebAuthn credential.

    Attributes:
        id: the credential ID in base64url.
        public_key: in COSE format.
        domain: the relying party ID. Browsers offer the passkey on no other domain.
        browser: the browser that created it, such as "Safari, iPhone".
        wrapped_phrase: released only after a valid assertion, because a member's subdomain can
            obtain the PRF output that decrypts it.
    """

    id: str
    public_key: bytes
    domain: str
    browser: str
    created_ms: int
    wrapped_phrase: WrappedPhrase = ""


class Registration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A new passkey as the browser sends it, not verified yet."""

    credential: dict[str, object]
    wrapped_phrase: WrappedPhrase = ""


def stored_in(home: Path) -> PrivateFile[tuple[Passkey, ...]]:
    """Open the passkeys of the account with this data directory."""
    return PrivateFile(home / "passkeys.json", tuple[Passkey, ...], ())
