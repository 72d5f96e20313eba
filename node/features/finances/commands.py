"""The `totals` and `owed` commands, which show trading totals and outstanding payments."""

from __future__ import annotations

from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean, command, command_hooks
from passby.node.parsing.times import local_zone
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_MONEY: Final = ("earned", "spent", "saved")
_THINGS: Final = {
    "gave": "gave away",
    "got": "got as a gift",
    "lent": "lent",
    "borrowed": "borrowed",
    "swapped": "swapped",
}


@command("totals", "passby totals", "passby totals last month", "passby totals march to may")
@click.argument("when", nargs=-1)
@click.option("--each", is_flag=True, help="List each deal, too.")
def totals_command(session: Session, *, when: tuple[str, ...], each: bool) -> None:
    """See what you earned, spent, gave, got, lent, borrowed and saved.

    WHEN is this year, unless you name another time: a year, a month, a day, "last month",
    "last 30 days", "january to march", or "all".

    The trades of all your devices count, and each currency stays apart. Money counts from the day
    on which its receipt was signed. Saved is how much less you paid than was first asked for as
    much of the same thing.
    """
    from passby.node.parsing.periods import parse_period

    period = parse_period(" ".join(when) or _("this year"), formatting.now_ms(), local_zone())
    found = session.get("/v1/totals", from_ms=period.from_ms, until_ms=period.until_ms)
    session.out(
        found,
        lambda: [
            *_total_lines(session, found, each=each),
            *(
                line
                for tell in command_hooks("totals")
                for line in tell(session, found["from_ms"], found["until_ms"])
            ),
        ],
    )


def _total_lines(session: Session, found: dict[str, Any], *, each: bool) -> list[str]:
    sums = found["sums"]
    first, last = (formatting.day(at) for at in (found["from_ms"], found["until_ms"] - 1))
    if first == last:
        span = _("On {day}", day=first)
    else:
        span = _("From {first} to {last}", first=first, last=last)
    if not any(sums["counts"].values()):
        return [
            _("{span}, no trade of yours has come to its end.", span=span),
            _("See what is under way: {command}", command=session.line("trade list")),
        ]
    money = {kind: _sum(sums[kind]) for kind in _MONEY}
    if sums["saved"]:
        money["saved"] = money["saved"] or _("nothing")
    things = [(words, _things(sums["counts"][kind])) for kind, words in _THINGS.items()]
    lines = [f"{span}:", *formatting.facts([*money.items(), *things])]
    if sums["saved"]:
        lines.append(f"  {clean(found['saved_means'])}")
    if sums["uncompared"]:
        said = gettext_plural(
            sums["uncompared"],
            "One thing that you got or borrowed never had a price to compare with.",
            "{number} things that you got or borrowed never had a price to compare with.",
        )
        lines.append(f"  {said}")
    if found["unread"]:
        said = gettext_plural(
            found["unread"],
            "One trade is left out: its terms are not held here.",
            "{number} trades are left out: their terms are not held here.",
        )
        lines.append(f"  {said}")
    people = [(formatting.who(one["author_name"], one["author"]), one) for one in found["people"]]
    kinds = [
        (formatting.category(one["category"]) or _("other things"), one) for one in found["kinds"]
    ]
    lines += ["", *_table("with", people), "", *_table("what", kinds)]
    if each:
        rows = [_deal_row(deal) for deal in found["deals"]]
        lines += ["", *formatting.table(["day", "you", "what", ">money", "with", "trade"], rows)]
    return lines


def _table(head: str, named: list[tuple[str, dict[str, Any]]]) -> list[str]:
    """Return a table with one row of totals per name, leaving out empty columns."""
    kinds = [
        kind
        for kind in (*_MONEY, *_THINGS)
        if any(
            _sum(one["sums"][kind]) if kind in _MONEY else one["sums"]["counts"][kind]
            for _, one in named
        )
    ]
    rows = [
        [
            name,
            *(
                _sum(one["sums"][kind])
                if kind in _MONEY
                else str(one["sums"]["counts"][kind] or "")
                for kind in kinds
            ),
        ]
        for name, one in named
    ]
    return formatting.table([head, *(f">{_THINGS.get(kind, kind)}" for kind in kinds)], rows)


def _deal_row(deal: dict[str, Any]) -> list[str]:
    amount = formatting.amount(deal["amount"], deal["unit"])
    what = _("{amount} of {thing}", amount=amount, thing=clean(deal["name"] or "something"))
    return [
        formatting.day(deal["at_ms"]),
        _(_THINGS.get(deal["kind"], deal["kind"])),
        what,
        formatting.money(deal["minor"], deal["currency"]) if deal["minor"] else "",
        formatting.who(deal["author_name"], deal["author"]),
        formatting.short(deal["trade"]),
    ]


@command("owed", "passby owed")
def owed_command(session: Session) -> None:
    """See what is agreed but not paid yet, and who owes whom."""
    found = session.get("/v1/owed")
    session.out(found, lambda: _owed_lines(session, found))


def _owed_lines(session: Session, found: dict[str, Any]) -> list[str]:
    if not found["debts"]:
        return [_("Nobody owes you money, and you owe nobody.")]
    rows = []
    for debt in found["debts"]:
        who = formatting.who(debt["author_name"], debt["author"])
        rows.append(
            [
                _("{name} owes you", name=who) if debt["to_you"] else _("you owe {name}", name=who),
                formatting.money(debt["minor"], debt["currency"]),
                clean(debt["name"] or "something"),
                _due(debt),
                session.line(clean(debt["command"]).removeprefix("passby ")),
            ]
        )
    lines = formatting.table(
        ["who", _(">how much"), "for", "due", _("to settle it")], rows, squeeze=2
    )
    sums = [("due to you", _sum(found["to_you"])), ("due by you", _sum(found["by_you"]))]
    if any(not debt["to_you"] for debt in found["debts"]):
        lines += [
            "",
            _("What you owe is settled once the other side says that the money has come."),
        ]
    return [*lines, *formatting.facts(sums)]


def _due(debt: dict[str, Any]) -> str:
    if debt["said_paid_ms"]:
        return _("said to be paid")
    return _("now") if debt["due"] else _("at the hand-over")


def _sum(money: list[dict[str, Any]]) -> str:
    return ", ".join(
        formatting.money(one["minor"], one["currency"]) for one in money if one["minor"]
    )


def _things(number: int) -> str:
    return formatting.count(number, "thing") if number else ""
