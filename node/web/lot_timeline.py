"""Views of an offer's history: its stock recount, who received how much, and a timeline."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import tzinfo
from typing import Any, Final, NamedTuple

from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.units import Unit

# The recount: on request, the node recomputes an offer's stock from the signed entries.

_LESS: Final = frozenset({"taken_off", "set_aside", "handed_over"})
_MINUS: Final = "\N{MINUS SIGN}\N{NARROW NO-BREAK SPACE}"


class TallyLine(NamedTuple):
    """One line of a stock recount, as display text: the kind of change, its amount and its time."""

    what: str
    amount: str
    when: str


class Tally(NamedTuple):
    """The result of recounting an offer's stock from its signed entries, as display text.

    Attributes:
        lines: the additions to and removals from the stock.
        left: the remaining quantity, or "" if the recount failed.
        checked: a sentence that says how many signatures were verified.
        wrong: an explanation of any failure or discrepancy, or "" if there is none.
    """

    lines: tuple[TallyLine, ...]
    left: str
    checked: str
    wrong: str


async def tally_of(visit: RequestContext, lot: dict[str, Any]) -> Tally | None:
    """Recount an offer's stock if the query string has `count=again`. Otherwise return None."""
    if visit.query.get("count") != "again" or lot["side"] != "offer":
        return None
    counted = await visit.node.recounting.count(lot["entry"])
    unit, name = lot["unit"], lot["author_name"] or _("a neighbour")
    names = {
        "listed": _("Put up"),
        "added": _("Added"),
        "taken_off": _("Taken off"),
        "set_aside": _("Set aside"),
        "handed_over": _("Handed on"),
    }
    lines = tuple(
        TallyLine(
            names[line["kind"]],
            (_MINUS if line["kind"] in _LESS else "") + formatting.amount(line["amount"], unit),
            formatting.ago(line["at_ms"], visit.now_ms, visit.zone),
        )
        for line in counted["lines"]
    )
    checked = gettext_plural(
        counted["signatures"],
        "Checked now, from {number} signature.",
        "Checked now, from {number} signatures.",
    )
    if counted["fault"] is not None:
        return Tally((), "", "", _fault(counted["fault"], name))
    left = formatting.amount(counted["left"], unit)
    wrong = ""
    if counted["left"] != counted["stored"] or counted["left"] != lot["remaining"]:
        wrong = _(
            "The page said {amount}. That is not what {who} has signed: something has changed the"
            " data on this computer.",
            amount=formatting.amount(lot["remaining"], unit),
            who=name,
        )
    return Tally(lines, left, checked, wrong)


def _fault(fault: str, name: str) -> str:
    """Return the message that explains why a recount failed. `name` is the seller's name."""
    match fault:
        case "pruned":
            return _("Its oldest lines were cleared away here, so it cannot be counted again.")
        case "missing":
            return _("Some of its lines are missing on this computer, so it cannot be counted.")
        case "false":
            return _("{who} has signed sums that are wrong. Do not rely on them.", who=name)
        case _:
            return _(
                "It cannot be counted: the data on this computer is not what {who} has signed.",
                who=name,
            )


_WIDTH: Final = 1000
"""Width, in SVG units, of the stacked bar that shows who received an offer's stock."""
_GAP: Final = 4
_LEAST_WIDTH: Final = 60
"""Minimum width of a segment in the stacked bar, so that a small share is still visible."""
_SHADES: Final = ("c3", "c4", "c2")
_GONE: Final = frozenset({"IN_CUSTODY", "DELIVERED", "SETTLED", "DISPUTED"})
_PROMISED: Final = frozenset({"RESERVED", "CONFIRMED"})
_BOTTLE: Final = 71
"""Height, in SVG units, of the liquid in the drawing of a full bottle."""


class Share(NamedTuple):
    """A segment of the bar that shows where an offer's stock went: amount, recipient, layout."""

    amount: str
    who: str
    shade: str
    x: int
    width: int


class Stage(NamedTuple):
    """One event in the timeline of the user's own offer.

    Attributes:
        title, when, detail: display text that describes the event.
        amount: the quantity remaining after the event, as a label for the drawing.
        level: the fill height of the bottle drawing in SVG units, or 0 if the goods are not liquid.
        author: the key of the person who received goods, or "".
        path: the URL path of the trade, or "".
        is_ahead: whether the event is in the future.
    """

    title: str
    when: str
    detail: str
    amount: str
    level: int
    author: str = ""
    path: str = ""
    is_ahead: bool = False


class _GoneOut(NamedTuple):
    trade: dict[str, Any]
    leg: dict[str, Any]


def _given(trades: Sequence[dict[str, Any]], lot: str, states: frozenset[str]) -> list[_GoneOut]:
    """Return the user's trade legs for the listing `lot` in the given states, oldest first."""
    found = [
        _GoneOut(trade, leg)
        for trade in trades
        for leg in trade["legs"]
        if leg["own"] and leg["first"] == lot and trade["state"] in states
    ]
    return sorted(found, key=lambda one: int(one.trade["at_ms"]))


def asking(trades: Sequence[dict[str, Any]], lot: str) -> list[dict[str, Any]]:
    """Return the open trades for one of the user's listings, given its ID as `lot`."""
    open_states = frozenset({"PROPOSED", "IN_CUSTODY", "DELIVERED"}) | _PROMISED
    return [one.trade for one in _given(trades, lot, open_states)]


def shares_of(lot: dict[str, Any], trades: Sequence[dict[str, Any]]) -> tuple[Share, ...]:
    """Return the bar segments that show who received or reserved an offer's stock.

    The result is empty for loans, and if all the stock is still available.
    """
    parts: dict[tuple[str, str], int] = {}
    for trade, leg in _given(trades, lot["id"], _GONE | _PROMISED):
        if leg["lent_s"]:
            return ()
        name = trade["taker_name"] or _("a neighbour")
        who = _("for {who}", who=name) if trade["state"] in _PROMISED else name
        parts[trade["taker"], who] = parts.get((trade["taker"], who), 0) + leg["amount"]
    if not parts:
        return ()
    taken = [(who, amount) for (_, who), amount in parts.items()]
    if lot["remaining"]:
        taken.append((_("still here"), lot["remaining"]))
    whole = sum(amount for _, amount in taken)
    free = _WIDTH - _GAP * (len(taken) - 1) - _LEAST_WIDTH * len(taken)
    found, x = [], 0
    for number, (who, amount) in enumerate(taken):
        is_left = lot["remaining"] and number == len(taken) - 1
        width = _LEAST_WIDTH + max(free, 0) * amount // whole
        shade = "c5" if is_left else _SHADES[number % len(_SHADES)]
        found.append(Share(formatting.amount(amount, lot["unit"]), who, shade, x, width))
        x += width + _GAP
    return tuple(found)


def stages_of(
    lot: dict[str, Any],
    trades: Sequence[dict[str, Any]],
    listed_ms: int,
    now_ms: int,
    zone: tzinfo,
) -> Iterator[Stage]:
    """Yield the timeline of the user's offer: publication, the latest handovers, and its end."""
    gone = _given(trades, lot["id"], _GONE)
    promised = sum(one.leg["amount"] for one in _given(trades, lot["id"], _PROMISED))
    is_lent = bool(lot["lent_s"])
    left = lot["remaining"] + promised
    whole = left if is_lent else left + sum(one.leg["amount"] for one in gone)
    is_poured = lot["unit"] == Unit.MILLILITRE.value

    def stage(title: str, at_ms: int, detail: str, now: int, **more: Any) -> Stage:
        level = _BOTTLE * now // max(whole, 1) if is_poured else 0
        shown = f"{now:,}" if now > 1 or is_poured else ""
        return Stage(
            title,
            formatting.ago(at_ms, now_ms, zone),
            detail,
            shown,
            max(level, int(is_poured)),
            **more,
        )

    now = whole
    yield stage(_("Put up"), listed_ms, formatting.amount(whole, lot["unit"]), now)
    for trade, leg in gone[-_SHOWN:]:
        name = trade["taker_name"] or _("a neighbour")
        minor = leg["total_minor"] or 0
        much = "" if leg["amount"] == 1 else formatting.amount(leg["amount"], lot["unit"])
        paid = formatting.money(minor, leg["currency"]) if minor else _("for nothing")
        if not is_lent:
            now -= leg["amount"]
        title = _("Lent to {who}", who=name) if is_lent else _("To {who}", who=name)
        detail = ", ".join(part for part in (much, paid) if part)
        path = f"/trade/{trade['id']}"
        yield stage(title, trade["at_ms"], detail, now, author=trade["taker"], path=path)
    end = formatting.until(lot["until_ms"], now_ms, zone)
    if lot["until_ms"] > now_ms:
        yield stage(_("On offer"), now_ms, end, left, is_ahead=True)._replace(when="")


_SHOWN: Final = 3
"""Maximum number of handovers in the timeline. With its start and end, they fill one wide row."""
