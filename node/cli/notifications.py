"""The `news`, `notify` and `remind` commands, for notifications and trade reminders."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import click

from passby.node import _trade_status
from passby.node.api import admin_endpoints
from passby.node.api import market_endpoints as api
from passby.node.api.amount_due import is_payment_on_hold, unpaid_minor
from passby.node.cli import _sent_line, _trade_headline, formatting
from passby.node.cli.framework import CommandGroup, Session, agree, clean, command
from passby.node.cli.option_parsers import change
from passby.node.cli.quotes import answer_lines
from passby.node.cli.render_lots import listed_by, named, price_of
from passby.node.cli.resolve_names import which
from passby.node.parsing import times as _times
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.protocol.errors import Exit, RefusedError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.message_types import MessageJson
    from passby.node.api.notification_types import NotificationList
    from passby.node.api.trade_types import LegJson, PartyJson, TradeJson


@command("news", "passby notifications")
def news_command(session: Session) -> None:
    """Show new notifications, starting with those that need your action."""
    news = admin_endpoints.list_notifications(session)
    session.out(news, lambda: [*_lines(session, news), *_offer_lines(session, news["seen_ms"])])
    admin_endpoints.mark_seen(session, shown=[notice["id"] for notice in news["notices"]])


def _lines(session: Session, news: NotificationList) -> list[str]:
    lines = []
    if news["your_turn"]:
        lines.append(click.style(_("Your turn:"), bold=True))
    for trade in news["your_turn"]:
        leg, turn = trade["legs"][0], trade["your_turn"][0]
        other_name = trade["taker_name"] if leg["own"] else leg["lister_name"]
        title = _trade_headline.title(_of_same_seller(trade, leg))
        lines.append(
            f"  {title}, {clean(other_name or '?')}, {clean(turn['words'])}:"
            f" {session.line(turn['command'].removeprefix('passby '))}"
        )
    lines += _pickup_code_lines(session)
    unseen = [notice for notice in news["notices"] if notice["new"]]
    since = (
        _(" since {moment}", moment=formatting.moment(news["seen_ms"])) if news["seen_ms"] else ""
    )
    if not unseen:
        return [*lines, _("Nothing new{since}.", since=since)]
    lines.append(click.style(_("New{since}:", since=since), bold=True))
    prices = _open_prices(session) if any(notice["kind"] == "price" for notice in unseen) else {}
    for notice in unseen:
        lines.append(f"  {formatting.moment(notice['at_ms'])}  {clean(notice['text'])}")
        if price := prices.get(notice["id"]):
            lines += [f"    {line}" for line in answer_lines(session, price)]
        elif notice["kind"] != "price" and (command := notice.get("command")):
            lines.append(f"    {session.line(command.removeprefix('passby '))}")
    if any(notice["kind"] == "fits" for notice in unseen):
        command = session.line("item garage alerts off")
        lines.append(
            _("To turn off notifications about matching offers: {command}", command=command)
        )
    return lines


def _open_prices(session: Session) -> dict[str, MessageJson]:
    """Return the bids and quotes that the user can still answer, by notification id."""
    from passby.node.notifications.notice_store import notice_id  # imports trio

    response = api.list_quotes(session)
    bids = [bid for bid in response["bids"] if not bid["answered"]]
    return {
        notice_id(bytes.fromhex(message["id"])): message for message in (*bids, *response["quotes"])
    }


def _pickup_code_lines(session: Session) -> list[str]:
    """Return the code of each purchase that is ready for pickup, or no lines if there is none."""
    lines = [
        f"  {_trade_headline.title(_of_same_seller(trade, leg))},"
        f" {formatting.who(leg['lister_name'], leg['lister'])}:"
        f" {click.style(clean(leg['code']), bold=True)}"
        for trade in api.list_trades(session, state="open")["trades"]
        if _trade_status.stage_in(trade) == "agreed"
        for leg in trade["legs"]
        if leg["code"]
    ]
    heading = _("Your pickup codes (share a code only at the handover):")
    return [click.style(heading, bold=True), *dict.fromkeys(lines)] if lines else []


_OFFERS_SHOWN = 5


def _offer_lines(session: Session, seen_ms: int | None) -> list[str]:
    """Return lines listing other people's newest offers since `seen_ms`, or no lines if none."""
    lots = api.search(session, side="offer", own=False, limit=1000)["lots"]
    recent = sorted(
        (lot for lot in lots if lot["at_ms"] > (seen_ms or 0)), key=lambda lot: -lot["at_ms"]
    )
    if not recent:
        return []
    lines = [f"  {named(lot)}, {price_of(lot)}, {listed_by(lot)}" for lot in recent[:_OFFERS_SHOWN]]
    hint = _("See everything: {command}", command=session.line("search"))
    return [click.style(_("New offers:"), bold=True), *lines, hint]


@click.group("notify", cls=CommandGroup)
def notify_command() -> None:
    """Manage your notifications."""


notify_command.examples = ("passby config notify on", "passby config notify test")


@notify_command.add("on", "passby config notify on")
def notify_on(session: Session) -> None:
    """Turn on desktop notifications and your `notify_command`."""
    change(session, "notify", "on")
    session.out({"notify": "on"}, lambda: [_("Desktop notifications are on.")])


@notify_command.add("off", "passby config notify off")
def notify_off(session: Session) -> None:
    """Turn off notifications on this computer. Phones still get them."""
    change(session, "notify", "off")
    session.out(
        {"notify": "off"},
        lambda: [_("Desktop notifications are off. Run `passby notifications` to see what's new.")],
    )


@notify_command.add("status", "passby config notify status")
def notify_status(session: Session) -> None:
    """Show how notifications are delivered and whether they work."""
    status = admin_endpoints.get_channels(session)
    session.out(
        status,
        lambda: [
            _("You get notifications {detail}.", detail=clean(status["detail"]))
            if status["ok"]
            else clean(status["detail"])
        ],
    )


@notify_command.add("test", "passby config notify test")
def notify_test(session: Session) -> int:
    """Send a test notification. The exit code is 1 if it fails."""
    results = admin_endpoints.send_test_notification(session)["told"]
    lines = [
        f"{result['way']}: {clean(result['fault']) if result['fault'] else _('sent')}"
        for result in results
    ] or [_("Notifications are off. Turn them on with `passby config notify on`.")]
    session.out({"told": results}, lambda: lines)
    return Exit.DONE if results and not any(result["fault"] for result in results) else Exit.FAILED


# `remind`: send a polite reminder to a party who has yet to return, pay or hand over.


_REMINDER_INTERVAL_MS: Final = 86_400_000
"""Minimum number of milliseconds before the same reminder can be sent again: one day."""


@command("remind", "passby trade remind bo", "passby trade remind sledge")
@click.argument("words", nargs=-1, metavar="[NAME|THING]")
def remind_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Send the other party a friendly reminder that it's their turn."""
    trade = api.get_trade(session, which(session, "remind", words))
    recipient, sent_text = reminder_for(trade)
    text = _sent_times.localised(sent_text)
    if (
        last_ms := _last_sent_ms(trade, text)
    ) and formatting.now_ms() - last_ms < _REMINDER_INTERVAL_MS:
        raise RefusedError(
            _(
                "You already sent {name} a reminder at {moment}.",
                name=recipient,
                moment=formatting.moment(last_ms),
            ),
            _(
                "To send your own message, run `passby message send {id} TEXT`.",
                id=formatting.short(trade["id"]),
            ),
        )
    if session.can_ask:
        click.echo(_("To {name}: {text}", name=recipient, text=text))
        agree(_("Send this reminder?"), default=True)
    response = api.trade_step(session, trade["id"], "say", {"text": sent_text})
    session.out(response, lambda: [_sent_line.describe(response, recipient, text)])


def _last_sent_ms(trade: TradeJson, text: str) -> int:
    """Return when a message with exactly `text` was last sent in a trade (Unix ms), or 0."""
    return max(
        (message["at_ms"] for message in trade["talk"] if message.get("text") == text), default=0
    )


def reminder_for(trade: TradeJson) -> tuple[str, str]:
    """Return the name of the party that a trade is waiting for, and a reminder to send them.

    Raises:
        RefusedError: the user is not waiting for anything in this trade.
    """
    awaited = {pending["step"]: pending for pending in reversed(trade["waiting_for"])}
    step = next((name for name in ("return", "handover", "reserve") if name in awaited), "")
    leg = _leg(trade, awaited[step]["number"] if step else 0)
    item_name = _trade_headline.title(_of_same_seller(trade, leg))
    payable = [] if is_payment_on_hold(trade) else trade["legs"]
    unpaid = [owed for owed in payable if is_owed(owed) and unpaid_minor(trade, owed)]
    if step == "return" and leg["back_by_ms"]:
        recipient = _name(awaited[step])
        day = _sent_times.stamp(leg["back_by_ms"], _times.local_zone())
        text = _(
            "Hi {name}, just a reminder about “{thing}”. We agreed that you'd return it by {day}.",
            name=recipient,
            thing=item_name,
            day=day,
        )
    elif unpaid:
        recipient = formatting.who(trade["taker_name"], trade["taker"])
        unpaid = [owed for owed in unpaid if owed["currency"] == unpaid[0]["currency"]]
        total_minor = sum(unpaid_minor(trade, owed) for owed in unpaid)
        money = formatting.money(total_minor, unpaid[0]["currency"] or "")
        text = _(
            "Hi {name}, just a reminder about the {money} for “{thing}”.",
            name=recipient,
            money=money,
            thing=_trade_headline.title(unpaid),
        )
    elif step == "handover":
        recipient = _name(awaited[step])
        text = _("Hi {name}, when can I pick up “{thing}”?", name=recipient, thing=item_name)
    elif step == "reserve":
        recipient = _name(awaited[step])
        text = _(
            "Hi {name}, I sent you a request for “{thing}”. Is it still available?",
            name=recipient,
            thing=item_name,
        )
    elif _trade_status.stage_in(trade) == "agreed" and leg["own"]:
        recipient = formatting.who(trade["taker_name"], trade["taker"])
        text = _(
            "Hi {name}, when are you coming to pick up “{thing}”?", name=recipient, thing=item_name
        )
    elif not awaited:
        raise RefusedError(
            _("There's nothing to send a reminder about for “{thing}”.", thing=item_name),
            _(
                "To send your own message, run `passby message send {id} TEXT`.",
                id=formatting.short(trade["id"]),
            ),
        )
    else:
        recipient = _name(next(iter(awaited.values())))
        text = _(
            "Hi {name}, did you receive “{thing}”? If so, please confirm it.",
            name=recipient,
            thing=item_name,
        )
    return recipient, text


def is_owed(leg: LegJson) -> bool:
    """Return whether the buyer owes the user money for a handed-over item (leg) of a trade."""
    return bool(leg["own"] and leg["handed_over"] and leg["total_minor"] and not leg["paid"])


def _of_same_seller(trade: TradeJson, leg: LegJson) -> list[LegJson]:
    """Return `leg` and the other items that its seller hands over in the trade."""
    return [other for other in trade["legs"] if other["lister"] == leg["lister"]]


def _leg(trade: TradeJson, number: int) -> LegJson:
    legs: list[LegJson] = trade["legs"]
    return next((leg for leg in legs if leg["number"] == number), legs[0])


def _name(party: PartyJson) -> str:
    return formatting.who(party["name"], party["party"])
