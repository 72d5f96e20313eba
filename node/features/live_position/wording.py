"""Describes positions and tokens for the CLI and the web app."""

from __future__ import annotations

from datetime import datetime, tzinfo

from passby.node.features.live_position.responses import PositionJson, TokenJson
from passby.node.features.routes.wording import day_text
from passby.protocol.i18n import gettext as _


def motion_text(position: PositionJson) -> str:
    """Format the motion, such as "Heading north-east" or "Standing still"."""
    if position["heading_deg"] is None:
        return _("Standing still")
    directions = (
        _("Heading north"),
        _("Heading north-east"),
        _("Heading east"),
        _("Heading south-east"),
        _("Heading south"),
        _("Heading south-west"),
        _("Heading west"),
        _("Heading north-west"),
    )
    return directions[round(position["heading_deg"] / 45) % len(directions)]


def token_status_text(token: TokenJson, zone: tzinfo) -> str:
    """Describe a token's last position, and what to change if it was ignored."""
    if token["last_used_ms"] is None:
        return _("No location received since passby started.")
    at = datetime.fromtimestamp(token["last_used_ms"] / 1000, zone)
    received = _("Last location received on {day} at {time}.", day=day_text(at), time=f"{at:%H:%M}")
    problems = {
        "old": _("It was too old to use."),
        "future": _("Its time was in the future. Check the phone's clock."),
        "imprecise": _("It was too imprecise. Allow OwnTracks to use your precise location."),
        "encrypted": _("It was encrypted. Remove the encryption key in OwnTracks."),
    }
    return f"{received} {problems.get(token['last_result'] or '', '')}".strip()
