"""The operator's blocking actions on an existing guest. Shared by the CLI and the API."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Final

from passby.node.api import admin_endpoints
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

_STOP_TIMEOUT_S: Final = 20.0
_POLL_INTERVAL_S: Final = 0.1


def sign_in_path(guests: Guests, name: str, how_to_start: str = "") -> str:
    """Return the URL path of a new single-use link that signs a browser in as a guest.

    Raises:
        NotRunningError: the guest's node is not running. The hint names `how_to_start`.
    """
    home = guests.home(name)
    link = admin_endpoints.create_sign_in_link(NodeTransport(home, how_to_start))["link"]
    return f"/enter/{home.ledger_key().public.hex()[:8]}-{link.rpartition('/')[2]}"


def remove_guest(guests: Guests, name: str, now_ms: int, retry_hint: str = "") -> Path:
    """Stop a guest's node for good, archive their data directory, and return its new path.

    Raises:
        RefusedError: there is no such guest.
        LocalError: the node did not stop in time. The error has the hint `retry_hint`.
    """
    guests.leave(name)
    guests.wake()
    deadline_s = time.monotonic() + _STOP_TIMEOUT_S
    while guests.home(name).daemon_pid() is not None:
        if time.monotonic() > deadline_s:
            raise LocalError(_("{name}’s node hasn't stopped yet.", name=name), retry_hint)
        time.sleep(_POLL_INTERVAL_S)
    return guests.put_away(name, now_ms)
