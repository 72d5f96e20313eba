"""Explains an empty market in the output of `status`, `book` and `matches`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.cli.discovery_consent import disclosure
from passby.node.cli.framework import Session, clean
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.network.neighbour_search import NeighbourSearch


def discovery_facts(search: NeighbourSearch | None) -> list[tuple[str, str]]:
    """Return the rows of `passby status` on public discovery, or none if it is not reported."""
    if search is None:
        return []
    if search["discovery"]["state"] == "off":
        return [(_("discovery"), _("off"))]
    return [
        (_("discovery"), clean(search["discovery_text"])),
        (_("found"), clean(search["found_text"])),
    ]


def why_empty(session: Session, *, suggests_listing: bool = True) -> list[str]:
    """Return lines to append to an empty result, or none if the market itself looks healthy.

    Pass `suggests_listing=False` if the caller already suggests listing something.
    """
    try:
        search: NeighbourSearch = session.get("/v1/neighbour-search")
    except LocalError:  # an older node, or the feature is disabled
        return []
    if search["situation"] == "connected" and search["has_listings"]:
        return []
    is_searching = search["discovery"]["state"] != "off"
    return [
        "",
        clean(search["text"]),
        *([clean(search["discovery_text"])] if is_searching else ()),
        *next_steps(session, search, suggests_listing=suggests_listing),
    ]


def next_steps(
    session: Session, search: NeighbourSearch, *, suggests_listing: bool = True
) -> list[str]:
    """Return indented hints on how to reach more neighbours. There are none during a sync."""
    if search["situation"] == "syncing":
        return []
    state, steps = search["discovery"]["state"], []
    if state == "offline" or search["situation"] in {"disconnected", "stalled"}:
        steps.append(_("Check your connection: {command}", command=session.line("doctor")))
    if state != "off":
        steps.append(_("Leave passby running. Neighbours can only find you while it’s on."))
    if state == "off" and search["can_discover"]:
        turn_on = session.line("config set public_discovery true")
        steps.append(_("Turn on public discovery: {command}", command=turn_on))
        steps += [f"  {line}" for line in disclosure()]
    steps += [
        _("Invite someone you know: {command}", command=session.line("invite")),
        _("Join with an invite or a community link: {command}", command=session.line("join LINK")),
    ]
    if suggests_listing and not search["has_own_listings"]:
        steps.append(
            _("List something in the meantime: {command}", command=session.line('offer "..."'))
        )
    return [f"  {step}" for step in steps]
