"""The `passby item notices`, `answer` and `mute` commands for owners of makers' items."""

from __future__ import annotations

from typing import Final

import click

from passby.node.api import market_endpoints
from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.resolve_names import thing_in, which
from passby.node.features.makers.api import MakersFeature
from passby.node.features.makers.responses import AffectedItemJson, MakerNoticeJson
from passby.node.home.shell_quoting import shell_text
from passby.node.parsing.ids import is_id
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

_KINDS: Final = {
    "recall": "recall",
    "take_back": "take-back",
    "part": "part",
    "software": "software",
    "manual": "manual",
}


@command("notices", "passby item notices", "passby item notices brake fluid")
@click.argument("thing", nargs=-1)
def thing_notices(session: Session, *, thing: tuple[str, ...]) -> None:
    """Show manufacturers' notices about your items, recalls first.

    Your node matches the notices locally, so nobody learns what you own.
    """
    response = session.call(MakersFeature.notices, which(session, "owned", thing) if thing else "")
    session.out(response, lambda: _notice_lines(session, response["notices"]))


def _notice_lines(session: Session, notices: list[MakerNoticeJson]) -> list[str]:
    unmuted = [notice for notice in notices if not notice["muted"]]
    if not unmuted:
        return [_("There are no maker notices for your items.")]
    lines = []
    for notice in unmuted:
        kind, maker_name = (
            click.style(_("refill") if notice["refill"] else _(_KINDS[notice["kind"]]), bold=True),
            clean(notice["maker_name"]),
        )
        lines.append(
            f"{kind}  {maker_name}, {formatting.moment(notice['at_ms'])}: {clean(notice['text'])}"
        )
        if notice["refill"]:
            lines.append(
                "  " + _("To subscribe: {command}", command=session.line("item refill list"))
            )
        if notice["link"]:
            lines.append(f"  {clean(notice['link'])}")
        lines += [
            line for thing in notice["things"] for line in _item_lines(session, notice, thing)
        ]
    return lines + [
        _(
            "You're still offering {name} ({warning}). To close the offer: {command}",
            name=clean(lot["name"] or "?"),
            warning=lot["warning"],
            command=session.line(f"listing remove {formatting.short(lot['id'])}"),
        )
        for lot in market_endpoints.search(session, own=True, side="offer")["lots"]
        if lot.get("warning")
    ]


def _item_lines(session: Session, notice: MakerNoticeJson, thing: AffectedItemJson) -> list[str]:
    name, short_id = clean(thing["name"] or "?"), formatting.short(thing["id"])
    line = f"  {short_id}  {name}"
    if not thing["sure"]:
        line += _(", if it is one of these: {which}", which=_format_filters(notice))
    if not thing["is_makers_word"]:
        caveat = _(
            "Your item has no registered maker, so passby can't verify that {who} made it.",
            who=clean(notice["maker_name"]),
        )
        line += f"\n      {caveat}"
    answer = thing["answer"]
    if answer is None:
        answer_command = session.line(
            f"item answer {short_id} {shell_text(_('Where can I return it?'))}"
        )
        return (
            [line, f"      {_('to answer:')} {answer_command}"]
            if notice["takes_answers"]
            else [line]
        )
    replies = [f"      {clean(reply['text'])}" for reply in answer["replies"]]
    return [line, f"      {_('you:')} {clean(answer['text'])}", *replies]


def _format_filters(notice: MakerNoticeJson) -> str:
    """Format the batch, serial range, manufacture dates and age that a notice selects."""
    parts = [notice["batch"], "..".join(notice["serials"] or ())]
    if notice["made_ms"]:
        parts.append(" - ".join(map(formatting.moment, notice["made_ms"])))
    if notice["older_than_s"]:
        parts.append(_("older than {days} days", days=notice["older_than_s"] // 86_400))
    return clean(", ".join(part for part in parts if part))


@command("answer", "passby item answer brake fluid Where can I bring it?")
@click.argument("thing", nargs=-1, required=True, metavar="THING TEXT")
def thing_answer(session: Session, *, thing: tuple[str, ...]) -> None:
    """Reply anonymously to an item's manufacturer.

    The reply is end-to-end encrypted and relayed from peer to peer. Don't include anything that
    identifies you.
    """
    item = thing_in(session, "owned", thing)
    if not item.rest:
        raise UsageError("Enter your message to the maker.", session.line("item notices"))
    notices = session.call(MakersFeature.notices, item.id)["notices"]
    unanswered = [
        notice
        for notice in notices
        if notice["takes_answers"] and not _is_answered(notice, item.id)
    ]
    if not unanswered and any(_is_answered(notice, item.id) for notice in notices):
        raise UsageError(
            "You have already answered this notice. You can only answer once per item.",
            _("To see the maker's reply: {command}", command=session.line("item notices")),
        )
    if not unanswered:
        raise UsageError(
            "This item has no notice that you can answer.", session.line("item notices")
        )
    result = session.call(MakersFeature.answer, unanswered[0]["id"], item.id, " ".join(item.rest))
    maker_name = clean(result["maker_name"])
    session.out(
        result,
        lambda: [_("Your answer is being sent to {who} anonymously.", who=maker_name)],
    )


def _is_answered(notice: MakerNoticeJson, thing: str) -> bool:
    return any(item["answer"] and item["id"].startswith(thing) for item in notice["things"])


@command("mute", "passby item mute Volt", "passby item mute Volt --off")
@click.argument("maker", nargs=-1, required=True)
@click.option("--off", is_flag=True, help="Unmute this manufacturer.")
def thing_mute(session: Session, *, maker: tuple[str, ...], off: bool) -> None:
    """Mute all notices from a manufacturer, including recalls."""
    name = folded(" ".join(maker))
    senders = {
        (notice["maker"], notice["maker_name"])
        for notice in session.call(MakersFeature.notices)["notices"]
    }
    senders |= {
        (muted["maker"], muted["maker_name"] or "")
        for muted in session.call(MakersFeature.muted)["makers"]
    }
    keys = {key for key, maker_name in senders if folded(maker_name) == name}
    if len(keys) > 1:
        raise UsageError(
            _("Several makers are called {name}.", name=name),
            _(
                "Specify one by its key: {keys}",
                keys=", ".join(sorted(map(formatting.short, keys))),
            ),
        )
    if not keys and not is_id(name):
        raise UsageError(
            _("None of your items has a maker named {name}.", name=" ".join(maker)),
            session.line("item notices"),
        )
    key = keys.pop() if keys else name
    result = session.call(MakersFeature.mute, key, muted=not off)
    maker_label = formatting.who(result["maker_name"], result["maker"])
    message = (
        _("You'll receive notices from {who} again.", who=maker_label)
        if off
        else _("You won't receive any more notices from {who}, including recalls.", who=maker_label)
    )
    session.out(result, lambda: [message])


COMMANDS: Final = (thing_notices, thing_answer, thing_mute)
