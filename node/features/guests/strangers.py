"""Whoever comes without a pass: how often each may try, and the place that such a one is given.

Nobody guesses a link; this bounds what the tries cost. So whoever opens made-up ones uses up what
their own address may do, and shuts out nobody else, nor a good link that comes the same way.
"""

from __future__ import annotations

import re
import time
from typing import Final

from starlette.datastructures import Headers
from starlette.types import Scope

from passby.node.clock import machine_clock
from passby.node.features.guests.guests import Guests
from passby.node.features.guests.limits import (
    COMING_FOR_MS,
    COMING_MAX,
    GUESTS_MAX,
    KEPT_FREE,
    STRANGERS_AT_ONCE,
    STRANGERS_KNOWN_MAX,
    STRANGERS_PER_MINUTE,
)
from passby.node.features.guests.room import check_load, check_space, room_at
from passby.node.network.request import Buckets
from passby.node.network.subnets import owner_of, read_ip
from passby.node.trust.invite_link import Invite
from passby.protocol.errors import RefusedError
from passby.protocol.language import say

_BEGIN: Final = re.compile(r"/begin/([^/]+)")


class Strangers:
    """Counts tries.

    Args:
        is_led: whether a server with a certificate leads here, which says who calls.
    """

    def __init__(self, guests: Guests, *, is_led: bool) -> None:
        self._guests = guests
        self._is_led = is_led
        self._tries: Buckets[str] = Buckets(
            STRANGERS_PER_MINUTE / 60, STRANGERS_AT_ONCE, STRANGERS_KNOWN_MAX
        )

    def may_try(self, scope: Scope, called: str = "") -> bool:
        """Count one more try; return False if it is one too many.

        Args:
            scope: the request.
            called: the guest whose node a link leads to.
        """
        link = _BEGIN.match(scope["path"])
        invited = link and self._guests.invited_by(link[1], machine_clock())
        who = f"invited {invited.name}" if invited else f"{self._caller(scope)} {called}"
        return self._tries.take(who, time.monotonic())

    def _caller(self, scope: Scope) -> str:
        """Return from where a browser calls; the server that leads here puts it last."""
        told = Headers(scope=scope).get("x-forwarded-for", "").rpartition(",")[2].strip()
        is_told = self._is_led and read_ip(told) is not None
        return owner_of(told if is_told else str((scope.get("client") or [""])[0]))


# A place for whoever comes by an invitation; or by a shared offer, if the operator wants that.

OPEN_DOOR = "/come"
"""The path at which somebody says a name, and gets a link."""


def let_come(guests: Guests, name: str, now_ms: int) -> str:
    """Return the path at which somebody becomes a guest whom nobody has invited.

    Args:
        guests: who lives here.
        name: as typed.
        now_ms: Unix milliseconds.

    Raises:
        UsageError: the name does not do.
        RefusedError: there is no room now.
        LocalError: the disk.
    """
    invited = guests.invited(now_ms)
    coming = [one for one in invited if one.until_ms <= now_ms + COMING_FOR_MS]
    taken = {*guests.names(), *(one.name for one in invited)}
    if len(coming) >= COMING_MAX or len(taken) >= GUESTS_MAX - KEPT_FREE:
        raise RefusedError(
            say("There is no room for somebody new just now."), say("Try it again in an hour.")
        )
    room = room_at(guests.path)
    check_space(room)
    check_load(room)
    # A link that somebody of that name has must not end by this.
    return f"/begin/{guests.invite(guests.free_name(name, now_ms), now_ms, COMING_FOR_MS)}"


def let_in(guests: Guests, invite: str | None, now_ms: int) -> str:
    """Return the path at which somebody becomes a guest who has an invite of the operator.

    An invite gives one place: asked again, it ends the path that it gave before.

    Args:
        guests: who lives here.
        invite: its link, as the operator's node knows it; None if that is used up.
        now_ms: Unix milliseconds.

    Raises:
        RefusedError: it is used up, or there is no room.
        LocalError: the disk.
    """
    token = Invite.parse(invite).token if invite else None
    # The operator's node hears of it only once the guest's has started.
    used = {Invite.parse(one).token for one in map(guests.came_by, guests.names()) if one}
    if invite is None or token is None or token in used:
        raise RefusedError(
            say("This link is used up, or too old."),
            say("Ask whoever gave it to you for a new one."),
        )
    check_space(room_at(guests.path))
    return f"/begin/{guests.invite(f'Invited {token[:8].hex()}', now_ms, COMING_FOR_MS, invite)}"
