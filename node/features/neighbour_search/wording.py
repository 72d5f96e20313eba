"""Describes the search for neighbours in words, for both the CLI and the web app."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, assert_never

from passby.node.network.discovery_progress import DiscoveryProgress
from passby.node.network.neighbour_search import Neighbour, Situation
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_NAMES_SHOWN_MAX: Final = 3
"""Names listed before the rest is only counted, so that a sentence fits on a phone."""


def names_text(neighbours: Sequence[Neighbour]) -> str:
    """Return text such as "Anna, Bo and 2 others", or "" if there are no neighbours."""
    # A person may be connected with several devices.
    names = list(dict.fromkeys(name for peer in neighbours if (name := peer["name"])))
    shown = names[:_NAMES_SHOWN_MAX]
    others = sum(peer["name"] not in shown for peer in neighbours)
    if not others:
        return ", ".join(shown)
    if not shown:
        return gettext_plural(others, "{number} neighbour", "{number} neighbours")
    return gettext_plural(
        others, "{names} and {number} other", "{names} and {number} others", names=", ".join(shown)
    )


def situation_text(
    situation: Situation, neighbours: Sequence[Neighbour], *, has_listings: bool
) -> str:
    """Return a sentence that says who is connected, and whether any listings have arrived."""
    names = names_text(neighbours)
    match situation:
        case "alone":
            return _("No neighbours found yet.")
        case "disconnected":
            return _("No neighbours are connected right now.")
        case "syncing":
            return _("Connected: {names}. Checking for listings…", names=names)
        case "stalled":
            return _(
                "Connected: {names}. Getting listings is taking longer than usual.", names=names
            )
        case "connected" if has_listings:
            return _("Connected: {names}.", names=names)
        case "connected":
            return _("Connected: {names}. No listings from neighbours yet.", names=names)
        case _:
            assert_never(situation)


def discovery_text(progress: DiscoveryProgress) -> str:
    """Return one to three sentences on what public discovery is doing."""
    match progress["state"]:
        case "off":
            return _("Public discovery is off.")
        case "connecting":
            return _("Starting the search for neighbours…")
        case "offline":
            return _("Can’t search for neighbours right now. passby keeps trying.")
        case "searching":
            searched = _(
                "Searching for neighbours: {done} of {total} areas checked.",
                done=progress["cells_searched"],
                total=progress["cells_total"],
            )
            return f"{searched} {_visibility_text(progress)}"
        case "waiting":
            return f"{_result_text(progress)} {_visibility_text(progress)}"
        case _:
            assert_never(progress["state"])


def _result_text(progress: DiscoveryProgress) -> str:
    if progress["found"]:
        return _("Search finished. passby keeps looking for more neighbours.")
    if progress["candidates"]:
        # Records are unsigned and outlive their nodes, so a candidate may not be a neighbour.
        return gettext_plural(
            progress["candidates"],
            "The last search turned up {number} possible neighbour. passby keeps looking.",
            "The last search turned up {number} possible neighbours. passby keeps looking.",
        )
    return _("The last search found nobody nearby. passby keeps looking.")


def _visibility_text(progress: DiscoveryProgress) -> str:
    if progress["reachable"] == "unreachable":
        return _("Others can’t connect to you at the moment, but you can connect to them.")
    if progress["announced"]:
        return _("Neighbours can find you.")
    return _("Neighbours can’t find you yet.")
