"""Verifies WebAuthn registrations and assertions. `static/passkeys.js` is the browser's half.

Both require the exact origin, because a member's subdomain may use the host's relying party ID.
Both require user verification, because a passkey is the only factor. The `webauthn` package is
imported on demand, since only hosts need it.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Final
from urllib.parse import urlsplit

from passby.node.features._accounts.passkeys import Passkey, Registration
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_CREDENTIAL_BYTES_MAX: Final = 4096
"""Size of a credential's ID (at most 1,023 bytes in WebAuthn) and public key together."""

log = logging.getLogger(__name__)


def domain_of(origin: str) -> str:
    """Return the relying party ID of an origin such as "https://elm.example:8443"."""
    return urlsplit(origin).hostname or ""


def register(
    registration: Registration, challenge: str, origin: str, browser: str, now_ms: int
) -> Passkey:
    """Return the passkey to store. Raises `UsageError` if the registration is invalid."""
    import webauthn
    from webauthn.helpers import bytes_to_base64url

    try:
        verified = webauthn.verify_registration_response(
            credential=registration.credential,
            expected_challenge=challenge.encode(),
            expected_rp_id=domain_of(origin),
            expected_origin=origin,
            require_user_verification=True,
        )
    except Exception as error:  # noqa: BLE001 - malformed CBOR also raises built-in exceptions
        log.info("rejected a new passkey: %.200r", error)
        raise invalid_registration() from None
    if len(verified.credential_id + verified.credential_public_key) > _CREDENTIAL_BYTES_MAX:
        raise invalid_registration()
    return Passkey(
        bytes_to_base64url(verified.credential_id),
        verified.credential_public_key,
        domain_of(origin),
        browser,
        now_ms,
        registration.wrapped_phrase,
    )


def invalid_registration() -> UsageError:
    """Return the error for a new passkey that cannot be accepted."""
    return UsageError(_("We couldn't save this passkey."), _("Please try again."))


def is_valid_assertion(
    credential: Mapping[str, object], passkey: Passkey, challenge: str, origin: str
) -> bool:
    """Return whether `passkey` has signed `challenge` on a page of `origin`."""
    import webauthn

    try:
        webauthn.verify_authentication_response(
            credential=dict(credential),
            expected_challenge=challenge.encode(),
            expected_rp_id=passkey.domain,
            expected_origin=origin,
            credential_public_key=passkey.public_key,
            # Synced passkeys have no counter. The single-use challenge prevents replays.
            credential_current_sign_count=0,
            require_user_verification=True,
        )
    except Exception as error:  # noqa: BLE001 - as above
        log.info("rejected a passkey assertion: %.200r", error)
        return False
    return passkey.domain == domain_of(origin)
