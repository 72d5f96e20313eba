"""The life of an own thing: when it was put up, who got how much of it, and what is left."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import tzinfo
from typing import Any, Final, NamedTuple

from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.units import Unit

# What is left of a thing, counted again by the node when somebody asks: a few lines and a sum.

_LESS: Final = frozenset({"taken_off", "set_aside", "handed_over"})
_MINUS: Final = "\N{MINUS SIGN}\N{NARROW NO-BREAK SPACE}"


class TallyLine(NamedTuple):
    """What happened, to how much of it, and when."""

    what: str
    amount: str
    when: str


class Tally(NamedTuple):
    """A count.

    Attributes:
        lines: what came and went.
        left: what they come to; "" if it could not be counted.
        checked: by what it was checked.
        wrong: what is wrong, and what that means; "" if all is well.
    """

    lines: tuple[TallyLine, ...]
    left: str
    checked: str
    wrong: str


async def tally_of(visit: RequestContext, lot: dict[str, Any]) -> Tally | None:
    """Return the count of an offer, if the page is asked for it."""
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
    """Return why it could not be counted."""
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
"""Of the bar that shows where all of it went, in its own units."""
_GAP: Final = 4
_LEAST_WIDTH: Final = 60
"""So that a small share can be seen."""
_SHADES: Final = ("c3", "c4", "c2")
_GONE: Final = frozenset({"IN_CUSTODY", "DELIVERED", "SETTLED", "DISPUTED"})
_PROMISED: Final = frozenset({"RESERVED", "CONFIRMED"})
_BOTTLE: Final = 71
"""The height of what a full bottle holds, in its drawing."""


class Share(NamedTuple):
    """A part of a thing in the bar: how much, where it is, and where it is drawn."""

    amount: str
    who: str
    shade: str
    x: int
    width: int


class Stage(NamedTuple):
    """A moment in the life of a thing.

    Attributes:
        title, when, detail: what happened.
        amount: what was there then, as a number to stand on a bottle.
        level: how high a bottle was filled, in the units of its drawing; 0 for what is not poured.
        author: who got some of it; "" for nobody.
        path: of the trade.
        is_ahead: it is still to come.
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
    """Return the parts of a lot that trades in one of these states took, the oldest first."""
    found = [
        _GoneOut(trade, leg)
        for trade in trades
        for leg in trade["legs"]
        if leg["own"] and leg["first"] == lot and trade["state"] in states
    ]
    return sorted(found, key=lambda one: int(one.trade["at_ms"]))


def asking(trades: Sequence[dict[str, Any]], lot: str) -> list[dict[str, Any]]:
    """Return the open trades about an own lot."""
    open_states = frozenset({"PROPOSED", "IN_CUSTODY", "DELIVERED"}) | _PROMISED
    return [one.trade for one in _given(trades, lot, open_states)]


def shares_of(lot: dict[str, Any], trades: Sequence[dict[str, Any]]) -> tuple[Share, ...]:
    """Return where all of a thing went; nothing where all of it is still here."""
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
    """Yield the life of an own offer: put up, handed on part by part, and when it ends."""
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
"""The last hand-overs that stand on the shelf: with its beginning and end, a row on a wide page."""
