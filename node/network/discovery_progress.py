"""The state of the search for neighbours on the public IPFS network."""

from __future__ import annotations

from typing import Literal, TypedDict


class DiscoveryProgress(TypedDict):
    """A snapshot of public discovery, as the API reports it.

    Attributes:
        state: "off" if the setting is off, "connecting" until a DHT server has responded,
            "offline" if none could be reached, "searching" during a lookup, and "waiting" between
            lookups.
        servers: the number of DHT servers that have responded.
        reachable: how others can dial this node, or "unknown" until that has been tested.
        announced: whether a server has accepted this node's current provider record.
        cells_searched: the number of topic cells looked up so far in the latest round.
        cells_total: the number of topic cells in that round.
        candidates: the number of other nodes that the latest round's records name.
        found: the peer ids of the connected neighbours that public discovery has found.
        next_search_s: seconds until the next round, or null if none is scheduled.
        error: why no server could be reached, or null.
    """

    state: Literal["off", "connecting", "offline", "searching", "waiting"]
    servers: int
    reachable: Literal["unknown", "direct", "relayed", "unreachable"]
    announced: bool
    cells_searched: int
    cells_total: int
    candidates: int
    found: list[str]
    next_search_s: int | None
    error: str | None


def discovery_off() -> DiscoveryProgress:
    """Return the progress of a node whose public discovery is off."""
    return {
        "state": "off",
        "servers": 0,
        "reachable": "unknown",
        "announced": False,
        "cells_searched": 0,
        "cells_total": 0,
        "candidates": 0,
        "found": [],
        "next_search_s": None,
        "error": None,
    }
