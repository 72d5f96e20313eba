"""The operator's blocking actions on an existing guest. Shared by the CLI and the API."""

from __future__ import annotations

from pathlib import Path

from passby.node.api import admin_endpoints
from passby.node.features.guest_hosting._closing import removal as _removal
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _


def sign_in_path(guests: Guests, name: str, how_to_start: str = "") -> str:
    """Return the URL path of a new single-use link that signs a browser in as a guest.

    Raises:
        NotRunningError: the guest's node is not running. The hint names `how_to_start`.
    """
    home = guests.home(name)
    link = admin_endpoints.create_sign_in_link(NodeTransport(home, how_to_start))["link"]
    return f"/enter/{home.ledger_key().public.hex()[:8]}-{link.rpartition('/')[2]}"


def remove_guest(guests: Guests, name: str, now_ms: int, retry_hint: str = "") -> Path:
    """Close a guest's account, archive their data directory, and return its new path.

    Raises:
        RefusedError: there is no such guest, or the account was already being erased.
        LocalError: closing did not finish in time. The error has the hint `retry_hint`.
    """
    archive = _removal.remove(guests, name, now_ms, erase=False, retry_hint=retry_hint)
    if archive is None:
        raise RefusedError(_("There is no guest named {name}.", name=name))
    return archive
