"""The messages page: the list of conversations, unread first, next to one open conversation."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from starlette.responses import Response

from passby.node.api.message_types import MessageJson, ThreadJson
from passby.node.messages.delay_wording import delay_text, last_delayed
from passby.node.web import formatting
from passby.node.web.http_base import SHOWN_THREADS
from passby.node.web.lot_view import picture_of
from passby.node.web.request_context import Path, RequestContext
from passby.node.web.trade_view import TradeView, trade_view
from passby.protocol.errors import Recall
from passby.protocol.i18n import gettext as _

SHOWN_SAID: Final = 200
"""Maximum number of messages shown in one conversation. The newest are shown."""

# Rendering of a conversation about a listing as lines: chat messages, bids and quotes.

_TRADE_PAGE_KINDS: Final = frozenset({"place", "payment"})
"""Message kinds that the trade page shows instead of the chat: pickup address and bank details."""


class ChatLine(NamedTuple):
    """One message of a conversation, prepared for display.

    Attributes:
        text: the text of the message.
        mine: whether the user sent it.
        waits: whether it is still waiting to be delivered.
        lost: a note that delivery has failed permanently, or "".
        quote: the message's ID if it is a quote that can be accepted now, or "".
        thing: the URL path of the quoted listing, or "".
        recalls: the recalls of the quoted listing.
        is_note: whether this is no message, but the explanation of a delay.
    """

    text: str
    mine: bool
    waits: bool
    quote: str = ""
    thing: str = ""
    lost: str = ""
    recalls: tuple[Recall, ...] = ()
    is_note: bool = False


async def talk_of(visit: RequestContext, found: ThreadJson) -> list[ChatLine]:
    """Return the display lines of a conversation, oldest first, given its API JSON as `found`."""
    shown_messages = [
        message for message in found["messages"] if message["kind"] not in _TRADE_PAGE_KINDS
    ][-SHOWN_SAID:]
    has_quote = any(
        message["kind"] == "quote" and message["state"] == "in" for message in shown_messages
    )
    quotes = visit.node.talking.quotes()["quotes"] if has_quote else []
    open_quotes = {quote["id"]: quote["recalls"] for quote in quotes}
    other, name = found["other_name"] or _("a neighbour"), found["name"] or _("Something")
    lines = [
        ChatLine(
            text,
            mine=message["state"] != "in",
            waits=message["state"] in {"waiting", "held"},
            lost=_delivery_failure(message, found["trade"], other),
            quote=message["id"] if message["id"] in open_quotes else "",
            thing=f"/thing/{message['lot']}" if message["id"] in open_quotes else "",
            recalls=tuple(open_quotes.get(message["id"], ())),
        )
        for message in shown_messages
        if (text := line_of(message, other, name))
    ]
    # This includes the pickup address and the bank details, which have no line of their own.
    if delayed := last_delayed(found["messages"]):
        note = delay_text(delayed["delay"], delayed["other_name"] or other)
        lines.append(ChatLine(note, mine=False, waits=False, is_note=True))
    return lines


def _delivery_failure(message: MessageJson, trade: str | None, other: str) -> str:
    if message["state"] != "refused":
        return ""
    if trade is None and message["kind"] == "say":
        return _(
            "not delivered: {who}’s node takes no questions. It may be of an earlier version; ask"
            " for the thing, and say it there.",
            who=other,
        )
    return _("not delivered")


def line_of(said: MessageJson, other: str, name: str) -> str:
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
        price_line = (
            _("You would pay: {price}", price=price)
            if is_mine
            else _("{who} would pay: {price}", who=other, price=price)
        )
    elif is_mine:
        price_line = _(
            "You have this for {who}: {thing}, {price}", who=other, thing=name, price=price
        )
    else:
        price_line = _(
            "{who} has this for you: {thing}, {price}", who=other, thing=name, price=price
        )
    return f"{price_line}. {text}" if text else price_line


async def messages(visit: RequestContext) -> Response:
    """Render the list of conversations."""
    return await _render_inbox(visit, None)


async def thread(visit: RequestContext) -> Response:
    """Render one conversation and mark it as read."""
    conversation = await visit.call(visit.node.threads.read, visit.part("id"))
    return await _render_inbox(visit, conversation)


async def answer(visit: RequestContext) -> Response:
    """Send a chat message and redirect to its conversation."""
    text = visit.form.get("text", "")
    await visit.do(visit.node.threads.say, visit.part("id"), text=text)
    return visit.redirect(f"/messages/{visit.part('id')}#say")


async def _render_inbox(visit: RequestContext, opened: ThreadJson | None) -> Response:
    text = visit.query.get("q", "").strip() or None
    inbox = visit.node.threads.all(text=text, limit=SHOWN_THREADS)
    blocked = (visit.node.people.vouches()["blocked"] or ()) if inbox["threads"] else ()
    # For a blocked person, only messages that an open trade needs count as unread.
    visible = (
        conversation
        for conversation in inbox["threads"]
        if conversation["unread"] or conversation["other"] not in blocked
    )
    threads = [_conversation_row(visit, conversation) for conversation in visible]
    # A wide screen shows the first conversation beside the list. A phone does not, so the
    # conversation is not marked as read.
    ids = sorted(
        (row["id"] for row in threads), key=lambda thread_id: thread_id != visit.query.get("beside")
    )
    selected = opened or (visit.node.threads.one(ids[0]) if ids else None)
    trade = (
        _trade_awaiting_reply(visit, selected["trade"]) if selected and selected["trade"] else None
    )
    return await visit.page(
        "messages",
        threads=threads,
        new=len({row["other_key"] for row in threads if row["unread"]}),
        is_opened=opened is not None,
        opened=None if selected is None else _conversation_row(visit, selected),
        talk=[] if selected is None else await talk_of(visit, selected),
        trade=trade,
        asks_place=trade is not None and not visit.own_place(),
    )


def _trade_awaiting_reply(visit: RequestContext, trade_id: str) -> TradeView | None:
    """Return the view of a trade if the user must respond to its proposal or a new date."""
    trades = visit.node.trading.trades(state="open")["trades"]
    views = (
        trade_view(trade, visit.now_ms, visit.zone) for trade in trades if trade["id"] == trade_id
    )
    return next(
        (view for view in views if view.asks_day or (view.turn and view.turn.kind == "answer")),
        None,
    )


def _conversation_row(visit: RequestContext, conversation: ThreadJson) -> dict[str, Any]:
    """Return the template values for one row in the list of conversations."""
    last, name = conversation["last"], conversation["name"] or _("Something")
    other = conversation["other_name"] or _("a neighbour")
    preview = line_of(last, other, name) if last and last["kind"] not in _TRADE_PAGE_KINDS else ""
    if last is None or not preview:
        preview = other
    elif last["kind"] not in {"quote", "bid"}:  # the text of these kinds already names the sender
        is_mine = last["state"] != "in"
        preview = (
            _("You to {who}: {words}", who=other, words=preview)
            if is_mine
            else f"{other}: {preview}"
        )
    return {
        "id": conversation["id"],
        "path": f"/messages/{conversation['id']}",
        "trade": conversation["trade"] and f"/trade/{conversation['trade']}",
        "thing": f"/thing/{conversation['lot']}",
        "name": name,
        "other": other,
        "other_key": conversation["other"],
        "picture": picture_of(conversation),
        "said": preview,
        "when": formatting.ago(last["at_ms"], visit.now_ms, visit.zone) if last else "",
        "unread": conversation["unread"],
    }


PATHS: Final[list[Path]] = [
    ("GET", "/messages", messages),
    ("GET", "/messages/{id}", thread),
    ("POST", "/messages/{id}", answer),
]
