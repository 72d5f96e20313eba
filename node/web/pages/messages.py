"""The messages page: the list of conversations, unread first, next to one open conversation."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from starlette.responses import Response

from passby.node.web import formatting
from passby.node.web.http_base import SHOWN_THREADS
from passby.node.web.lot_view import picture_of
from passby.node.web.request_context import Path, RequestContext
from passby.node.web.trade_view import TradeView, trade_view
from passby.protocol.i18n import gettext as _

SHOWN_SAID: Final = 200
"""Maximum number of messages shown in one conversation. The newest are shown."""

# Rendering of a conversation about a listing as lines: chat messages, bids and quotes.

_ELSEWHERE: Final = frozenset({"place", "payment"})
"""Message kinds that the trade page shows instead of the chat: pickup address and bank details."""


class Said(NamedTuple):
    """One message of a conversation, prepared for display.

    Attributes:
        text: the text of the message.
        mine: whether the user sent it.
        waits: whether it is still waiting to be delivered.
        lost: a note that delivery has failed permanently, or "".
        quote: the message's ID if it is a quote that can be accepted now, or "".
        thing: the URL path of the quoted listing, or "".
    """

    text: str
    mine: bool
    waits: bool
    quote: str = ""
    thing: str = ""
    lost: str = ""


async def talk_of(visit: RequestContext, found: dict[str, Any]) -> list[Said]:
    """Return the display lines of a conversation, oldest first, given its API JSON as `found`."""
    said = [one for one in found["messages"] if one["kind"] not in _ELSEWHERE][-SHOWN_SAID:]
    offered = any(one["kind"] == "quote" and one["state"] == "in" for one in said)
    quotes = visit.node.talking.quotes()["quotes"] if offered else []
    can_take = {one["id"] for one in quotes}
    other, name = found["other_name"] or _("a neighbour"), found["name"] or _("Something")
    return [
        Said(
            text,
            mine=one["state"] != "in",
            waits=one["state"] in {"waiting", "held"},
            lost=_lost(one, found["trade"], other),
            quote=one["id"] if one["id"] in can_take else "",
            thing=f"/thing/{one['lot']}" if one["id"] in can_take else "",
        )
        for one in said
        if (text := line_of(one, other, name))
    ]


def _lost(said: dict[str, Any], trade: str | None, other: str) -> str:
    if said["state"] != "refused":
        return ""
    if trade is None and said["kind"] == "say":
        return _(
            "not delivered: {who}’s node takes no questions. It may be of an earlier version; ask"
            " for the thing, and say it there.",
            who=other,
        )
    return _("not delivered")


def line_of(said: dict[str, Any], other: str, name: str) -> str:
    """Return the display text of a message, including the price if it is a bid or a quote.

    `other` is the other party's name, and `name` is the name of the listing.
    """
    text: str = said.get("text") or ""
    if said["kind"] not in {"quote", "bid"}:
        return text
    minor = said["total_minor"]
    price = formatting.money(minor, said["currency"]) if minor else _("for nothing")
    is_mine = said["state"] != "in"
    if said["kind"] == "bid":
        told = (
            _("You would pay: {price}", price=price)
            if is_mine
            else _("{who} would pay: {price}", who=other, price=price)
        )
    elif is_mine:
        told = _("You have this for {who}: {thing}, {price}", who=other, thing=name, price=price)
    else:
        told = _("{who} has this for you: {thing}, {price}", who=other, thing=name, price=price)
    return f"{told}. {text}" if text else told


async def messages(visit: RequestContext) -> Response:
    """Render the list of conversations."""
    return await _shown(visit, None)


async def thread(visit: RequestContext) -> Response:
    """Render one conversation and mark it as read."""
    found = await visit.ask(visit.node.threads.read, visit.part("id"))
    return await _shown(visit, found)


async def answer(visit: RequestContext) -> Response:
    """Send a chat message and redirect to its conversation."""
    text = visit.form.get("text", "")
    await visit.do(visit.node.threads.say, visit.part("id"), text=text)
    return visit.go(f"/messages/{visit.part('id')}#say")


async def _shown(visit: RequestContext, opened: dict[str, Any] | None) -> Response:
    text = visit.query.get("q", "").strip() or None
    found = visit.node.threads.all(text=text, limit=SHOWN_THREADS)
    hidden = (visit.node.people.vouches()["blocked"] or ()) if found["threads"] else ()
    # For a blocked person, only messages that an open trade needs count as unread.
    heard = (each for each in found["threads"] if each["unread"] or each["other"] not in hidden)
    threads = [_line(visit, each) for each in heard]
    # A wide screen shows the first conversation beside the list. A phone does not, so the
    # conversation is not marked as read.
    ids = sorted((one["id"] for one in threads), key=lambda one: one != visit.query.get("beside"))
    shown = opened or (visit.node.threads.one(ids[0]) if ids else None)
    trade = _open_trade(visit, shown["trade"]) if shown and shown["trade"] else None
    return await visit.page(
        "messages",
        threads=threads,
        new=len({each["other_key"] for each in threads if each["unread"]}),
        is_opened=opened is not None,
        opened=None if shown is None else _line(visit, shown),
        talk=[] if shown is None else await talk_of(visit, shown),
        trade=trade,
        asks_place=trade is not None and not visit.own_place(),
    )


def _open_trade(visit: RequestContext, trade_id: str) -> TradeView | None:
    """Return the view of a trade if the user must respond to its proposal or a new date."""
    found = visit.node.trading.trades(state="open")["trades"]
    views = (trade_view(one, visit.now_ms, visit.zone) for one in found if one["id"] == trade_id)
    return next(
        (one for one in views if one.asks_day or (one.turn and one.turn.kind == "answer")), None
    )


def _line(visit: RequestContext, found: dict[str, Any]) -> dict[str, Any]:
    """Return the template values for one row in the list of conversations."""
    last, name = found["last"], found["name"] or _("Something")
    other = found["other_name"] or _("a neighbour")
    said = line_of(last, other, name) if last and last["kind"] not in _ELSEWHERE else ""
    if not said:
        said = other
    elif last["kind"] not in {"quote", "bid"}:  # the text of these kinds already names the sender
        is_mine = last["state"] != "in"
        said = _("You to {who}: {words}", who=other, words=said) if is_mine else f"{other}: {said}"
    return {
        "id": found["id"],
        "path": f"/messages/{found['id']}",
        "trade": found["trade"] and f"/trade/{found['trade']}",
        "thing": f"/thing/{found['lot']}",
        "name": name,
        "other": other,
        "other_key": found["other"],
        "picture": picture_of(found),
        "said": said,
        "when": formatting.ago(last["at_ms"], visit.now_ms, visit.zone) if last else "",
        "unread": found["unread"],
    }


PATHS: Final[list[Path]] = [
    ("GET", "/messages", messages),
    ("GET", "/messages/{id}", thread),
    ("POST", "/messages/{id}", answer),
]
