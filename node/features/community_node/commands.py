"""The `street` commands for running a community node, and `report` for moderating offers."""

from __future__ import annotations

from typing import Any, Final, Literal

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean, command
from passby.node.cli.resolve import spoken_of, which
from passby.node.features.autostart.commands import start_with_computer
from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

street_command = CommandGroup("street", help="Let your node serve the people of your street.")
street_command.examples = ("passby street on", "passby street status", "passby street off")


@street_command.add("on", "passby street on")
def street_on(session: Session) -> None:
    """Serve your street from now on, with a machine that is always on.

    Your node starts with the computer. It keeps messages and backups for neighbours who are away,
    lets those be reached whose router lets nobody in, and witnesses their chains.
    """
    answer = session.call(CommunityNodeFeature.turn, on=True)
    answer["autostart"] = start_with_computer(session)

    def lines() -> list[str]:
        reach = answer["reach"]
        found = [
            _("Your node serves your street."),
            *formatting.facts([("reach", clean(reach["text"]))]),
        ]
        if reach["mend"]:
            found.append(clean(session.addressed(reach["mend"])))
        if not answer["autostart"]:
            found.append(
                _(
                    "It does not start with this computer: {command}",
                    command=session.line("autostart on"),
                )
            )
        return [*found, *_served(answer)]

    session.out(answer, lines)


@street_command.add("status", "passby street status", "passby street status --json")
def street_status(session: Session) -> None:
    """Show whom your node serves, and what that costs."""
    answer = session.call(CommunityNodeFeature.show)
    session.out(
        answer,
        lambda: [
            _(
                "Your node serves your street since {time}.",
                time=formatting.moment(answer["since_ms"]),
            )
            if answer["on"]
            else _(
                "Your node does not serve your street: {command}", command=session.line("street on")
            ),
            *_served(answer),
        ],
    )


@street_command.add("off", "passby street off")
def street_off(session: Session) -> None:
    """Serve nobody any more.

    The nodes of those you served learn of it at once, or when they come back, and look for others.
    What you hold for them stays until they have fetched it.
    """
    answer = session.call(CommunityNodeFeature.turn, on=False)

    def lines() -> list[str]:
        told = [one["name"] or formatting.short(one["author"]) for one in answer["told"]]
        found = [_("Your node serves nobody any more.")]
        if told:
            found.append(_("Told: {names}", names=clean(", ".join(told))))
        return found

    session.out(answer, lines)


def _served(answer: dict[str, Any]) -> list[str]:
    people, most = answer["people"], answer["most"]
    ways = ("mailbox", "backup", "relay", "witness")
    rows = [
        [
            clean(one["name"] or "-"),
            formatting.short(one["author"]),
            *("x" if one[way] else "" for way in ways),
        ]
        for one in people
    ]
    costs = formatting.facts(
        [
            ("people", str(len(people))),
            ("disk", _("{number:.1f} MB", number=answer["disk_bytes"] / 1e6)),
            ("relayed", _("{number:.1f} MB", number=answer["relayed_bytes"] / 1e6)),
            (
                "at most",
                _("{mailbox} mailboxes, {relay} relayed, {witness} witnessed", **most),
            ),
        ]
    )
    return [*costs, *(formatting.table(["for", "device", *ways], rows, squeeze=0) if rows else [])]


_WHY: Final = {
    "unsafe": lambda: _("unsafe"),
    "forbidden": lambda: _("not allowed"),
    "fraud": lambda: _("a fraud"),
}


@command(
    "report",
    "passby report ladder a rung is broken --unsafe",
    "passby report",
    'passby report ladder --take-down "A rung is broken."',
    "passby report ladder --put-back",
)
@click.argument("words", nargs=-1, metavar="[WHICH] [TEXT]")
@click.option("--unsafe", "why", flag_value="unsafe", help="Somebody could get hurt by it.")
@click.option("--forbidden", "why", flag_value="forbidden", help="It may not be sold or lent.")
@click.option("--fraud", "why", flag_value="fraud", help="It is not there, or not what it says.")
@click.option("--nothing", "why", flag_value="nothing", help="Take back what you have said.")
@click.option("--take-down", metavar="WHY", help="Show it no more on your node; its owner is told.")
@click.option("--put-back", is_flag=True, help="Show it again.")
def report_command(
    session: Session,
    *,
    words: tuple[str, ...],
    why: Literal["unsafe", "forbidden", "fraud", "nothing"] | None,
    take_down: str | None,
    put_back: bool,
) -> None:
    """Warn your neighbours of an offer, for all to read. Or see what is reported.

    It stays on offer: everybody decides alone. Who runs a node for others can take it down there.
    """
    if sum((why is not None, take_down is not None, put_back)) != (1 if words else 0):
        raise UsageError(
            "Say which offer, and what is wrong with it.",
            "passby report ladder a rung is broken --unsafe",
        )
    if not words:
        answer = session.call(OfferReportsFeature.show)
        session.out(answer, lambda: _lines(answer) or [_("Nothing is reported.")])
        if any(not one["taken_down"] for one in answer["offers"]):
            command = session.line('report WHICH --take-down "WHY"')
            session.note(_("Show one no more on your node: {command}", command=command))
        return
    if why is not None:
        lot, text = spoken_of(session, "ask", words)
        answer = session.call(OfferReportsFeature.flag, lot, why, text)
    else:
        lot = _taken_down(session, words) if put_back else which(session, "ask", words)
        answer = session.call(OfferReportsFeature.take_down, lot, take_down or "")
    session.out(answer, lambda: _lines(answer) or [_("You say nothing against it any more.")])


def _taken_down(session: Session, words: tuple[str, ...]) -> str:
    """Return the id of the taken-down offer that matches a name or an id prefix."""
    text = folded(" ".join(words))
    found = [
        one["id"]
        for one in session.call(OfferReportsFeature.show)["offers"]
        if one["taken_down"] and (one["id"].startswith(text) or text in folded(one["name"]))
    ]
    if len(found) != 1:
        raise RefusedError(
            _("{number} offers that you took down are called so.", number=len(found)),
            "`passby report` lists them.",
        )
    return str(found[0])


def _lines(answer: dict[str, Any]) -> list[str]:
    found = []
    for one in answer["offers"]:
        whose = clean(one["author_name"] or "?")
        if not one["flags"] and not one["taken_down"]:
            continue
        found.append(
            _("{thing} of {whose}", thing=clean(one["name"] or "?"), whose=whose)
            + f"  {formatting.short(one['id'])}"
        )
        if one["taken_down"]:
            found.append("  " + _("taken down: {why}", why=clean(one["taken_down"]["why"])))
        for flag in one["flags"]:
            who = clean(flag["name"] or formatting.short(flag["author"]))
            if not flag["known"]:
                who = _("{who} (a stranger)", who=who)
            said = f"  {who}: {_WHY[flag['why']]()}"
            found.append(f"{said}: {clean(flag['text'])}" if flag["text"] else said)
    if answer.get("note"):
        found.append(_("Its owner could not be told: {why}", why=clean(answer["note"])))
    return found
