"""Explains to the user why a message has not been delivered yet, for the CLI and the web app."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TypeVar

from passby.protocol.i18n import gettext as _

_M = TypeVar("_M", bound=Mapping[str, object])


def last_delayed(messages: Sequence[_M]) -> _M | None:
    """Return the last of these API messages that has a `delay`, or None."""
    return next((message for message in reversed(messages) if message.get("delay")), None)


def delay_text(delay: str, who: str) -> str:
    """Return the cause of a message's `delay` and what would help. `who` is the recipient."""
    if delay == "no_peers":
        return _(
            "You're not connected to any neighbour. They may be offline, or your internet "
            "connection may be down. Your message will be sent as soon as {who} can be reached.",
            who=who,
        )
    if delay == "deferred":
        return _(
            "{who} is online but can't take this message yet. passby keeps trying. "
            "If you have sent several questions, wait for a reply.",
            who=who,
        )
    return _(
        "{who} cannot be reached, and none of your connected neighbours can store this for them. "
        "passby keeps trying for 30 days while it is running. An up-to-date community node in "
        "their area would store it.",
        who=who,
    )
