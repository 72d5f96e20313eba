"""Whom a home calls that is restored from a backup: nobody knows its new name on the network."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec

from passby.node.home.config import DialAddress
from passby.node.home.folder import Home
from passby.node.network.known_peers import PastNeighbours

TO_CALL_MAX: Final = 8
"""Each is dialled until it answers; one who does tells of the others."""


def to_call(home: Home) -> list[str]:
    """Return an address each of neighbours who have said who they are, also of who only called."""
    found: list[str] = []
    for one in PastNeighbours(home.neighbours_path).away(()):
        if one.author and one.addresses and len(found) < TO_CALL_MAX:
            at = (one.dialled or one.addresses)[0]
            with suppress(msgspec.ValidationError):  # it would spoil the settings
                whole = at if at.endswith(f"/p2p/{one.peer}") else f"{at}/p2p/{one.peer}"
                found.append(msgspec.convert(whole, DialAddress))
    return found
