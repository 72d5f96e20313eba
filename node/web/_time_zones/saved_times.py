"""Finds the saved times that a change of the account's time zone affects.

Features add theirs by returning a list of `SavedTime` from the slot "saved-times".
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from passby.node.api.listing_types import LotJson
from passby.node.trade.limits import HANDOVER_GRACE_S
from passby.node.web.request_context import RequestContext
from passby.node.web.trade_schedule import pickup_deadline_ms
from passby.protocol.i18n import gettext as _

_LISTINGS_MAX: Final = 200
"""Maximum number of offers, and of requests, to list. Nobody would check more on one page."""
_TYPED_REMAINDERS_MS: Final = (0, 59_000, 59_999)
"""A typed expiry is a whole minute or the end of a day, unlike one that passby has computed."""


class SavedTime(NamedTuple):
    """Something that the user has scheduled.

    Attributes:
        path: the page on which the user can change it, or "" if there is none.
        when: an instant in Unix milliseconds, which does not move. Or the text of a schedule,
            such as "22:00-07:00", which follows the account's clock.
    """

    title: str
    path: str
    when: int | str


def of_trades(visit: RequestContext) -> Iterator[SavedTime]:
    """Yield the next pickup or return of each open trade."""
    for trade in visit.node.trades.trades(state="open")["trades"]:
        leg, at_ms = trade["legs"][0], pickup_deadline_ms(trade)
        if (window := leg["window"]) and at_ms == window["until_ms"] + HANDOVER_GRACE_S * 1000:
            at_ms = window["from_ms"]
        if leg["back_by_ms"] or not leg["handed_over_ms"]:
            at_ms = leg["back_by_ms"] or trade["pickup_ms"] or at_ms
            yield SavedTime(leg["name"] or _("Untitled"), f"/trade/{trade['id']}", at_ms)


async def of_account(visit: RequestContext) -> list[SavedTime]:
    """Return the schedules and the future times that the user can change on their own."""
    times = [saved for found in await visit.collect_slot("saved-times") for saved in found]
    if hours := visit.node.settings.notify_quiet:
        times.append(SavedTime(_("Quiet hours"), "/node#quiet", hours))
    for side in ("offer", "request"):
        book = await visit.node.lots.book(side, own=True, limit=_LISTINGS_MAX)
        times += (saved for lot in book["lots"] for saved in _of_listing(lot))
    return [saved for saved in times if isinstance(saved.when, str) or saved.when > visit.now_ms]


def _of_listing(lot: LotJson) -> Iterator[SavedTime]:
    window, knots = lot["window"], lot["price"].get("knots")
    is_typed = lot["until_ms"] % 60_000 in _TYPED_REMAINDERS_MS
    times_ms = {
        _("Pickup from"): window["from_ms"] if window else None,
        _("Pick up by"): window["until_ms"] if window else None,
        _("Final price applies from"): knots[-1][0] if knots else None,
        _("Trusted people only until"): lot.get("trusted_until_ms"),
        _("Listing ends"): lot["until_ms"] if is_typed else None,
    }
    for field, at_ms in times_ms.items():
        if at_ms:
            yield SavedTime(
                f"{lot['name'] or _('Untitled')} · {field}", f"/thing/{lot['id']}", at_ms
            )
