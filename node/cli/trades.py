"""The `trade`, `dispute`, `rate` and `reputation` commands."""

from __future__ import annotations

import re
import textwrap
from typing import TYPE_CHECKING, Any

import click

from passby.node.api import market_endpoints as api
from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean, command
from passby.node.cli.option_parsers import amount_option, in_unit, known_unit, measure_option
from passby.node.cli.render_trades import kept_lines, rating_lines, trade_lines, trade_row
from passby.node.cli.resolve_names import spoken_of, which, which_person
from passby.node.cli.trade_state_text import called_off, counted_marks, how_early, state_words
from passby.node.manifest import manifests
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.trade_types import LegJson, StepFields, TradeJson

trade_command = CommandGroup("trade", help="See your trades: what was agreed, and what is next.")
trade_command.examples = ("passby trade list", "passby trade show 5c77aa01")


@trade_command.add("list", "passby trade list", "passby trade list --all")
@click.option("--all", "finished", is_flag=True, help="Finished ones too.")
def trade_list(session: Session, *, finished: bool) -> None:
    """List your trades, and whose turn it is in each."""
    response = api.list_trades(session, state="all" if finished else "open")

    def lines() -> list[str]:
        if not response["trades"]:
            if finished:
                return [_("You have no trades yet.")]
            return [
                _(
                    "You have no open trades. See all: {command}",
                    command=session.line("trade list --all"),
                )
            ]
        headers = ["id", "state", "what", ">how much", ">pays", "with", "next"]
        return formatting.table(
            headers, [trade_row(session, trade) for trade in response["trades"]], squeeze=2
        )

    session.out(response, lines)


@trade_command.add("show", "passby trade show 5c77aa01", "passby trade show 5c77aa01 --evidence")
@click.argument("trade", nargs=-1)
@click.option("--owed", is_flag=True, hidden=True, help="One that you still have to pay.")
@click.option("--evidence", is_flag=True, help="What each side has signed and said, side by side.")
def trade_show(session: Session, *, trade: tuple[str, ...], owed: bool, evidence: bool) -> None:
    """Show one trade: all steps so far, and the next."""
    details = api.get_trade(session, which(session, "pay" if owed else "trade", trade))
    if evidence:
        session.out(details, lambda: evidence_lines(details))
        return
    tell(session, details)


@trade_command.add("check", "passby trade check 5c77aa01")
@click.argument("trade", nargs=-1)
def trade_check(session: Session, *, trade: tuple[str, ...]) -> None:
    """Ask the witnesses once more, before you pay in advance.

    The exit code is 3 if too few of them have signed.
    """
    updated = api.trade_step(session, which(session, "trade", trade), "check", {})
    session.out(
        updated,
        lambda: [
            *trade_lines(session, updated),
            _("Enough witnesses have just signed that this still stands."),
        ],
    )


for _manifest in manifests():
    for _command in _manifest.trade_subcommands() if _manifest.trade_subcommands else ():
        trade_command.add_command(_command)


def tell(session: Session, trade: TradeJson) -> None:
    """Print a trade in its detail view, or as JSON with `--json`."""
    session.out(trade, lambda: trade_lines(session, trade))


# `dispute`, and the side-by-side view of each party's signed entries.


_COMPLAIN = re.compile(r"(?i)^(?:complain|dispute)\b(?: about| that)?[:,]? ")
"""Matches the command word, which sentence routing leaves at the start of the message."""
COLUMN = 44
"""Width in characters of each party's column, so that two fit in a 92-column terminal."""


@command(
    "dispute",
    "passby dispute chest a leg is broken",
    'passby dispute 5c77aa01 --amount "400 ml" --text "The bottle had leaked"',
)
@click.argument("trade", nargs=-1, metavar="[TRADE] [TEXT]")
@click.option(
    "--amount", metavar="AMOUNT", help="How much really came; with --text alone, nothing."
)
@click.option("--text", metavar="TEXT", help="What is wrong. The other side reads it.")
@measure_option
def dispute_command(
    session: Session,
    *,
    trade: tuple[str, ...],
    amount: str | None,
    text: str | None,
    measure: str | None,
) -> None:
    """Say what is wrong with something that you got.

    They read it, and you see on what you two can agree. If less came than they handed over, say how
    much with --amount: you sign that.
    """
    is_inline_text = text is None
    if text is None:
        trade_id, text = spoken_of(session, "dispute", trade)
        text = _COMPLAIN.sub("", text)
    else:
        trade_id = which(session, "dispute", trade)
    if not text:
        raise UsageError(_("What is wrong with it?"), "passby dispute chest a leg is broken")
    details = api.get_trade(session, trade_id)
    legs = [leg for leg in details["legs"] if leg["to"] == 0]
    if details["role"] != "taker" or not legs:
        raise UsageError(
            "Only the person who gets the goods can say how much came.",
            _("Write to them: {command}", command=session.line(f"say {trade_id} TEXT")),
        )
    leg = legs[0]
    if is_inline_text and amount is None and not leg["handed_over"]:
        updated = api.trade_step(session, trade_id, "say", {"text": text})
        seller = formatting.who(leg["lister_name"], leg["lister"])
        confirmation = _("You told {who}: {text}", who=seller, text=clean(text))
        advice = _("Tell {who} your four words only if you keep it.", who=seller)
        session.out(updated, lambda: [confirmation, advice])
        return
    if amount is None and (is_inline_text or (leg["received"] and not leg["disputed"])):
        updated = api.trade_step(session, trade_id, "say", {"text": text})
        session.out(updated, lambda: _remedy_lines(session, updated, leg, text))
        return
    if leg["carries"]:
        raise UsageError(
            "These goods were brought by somebody else, so --amount works differently.",
            _(
                "Say how much came: {command}",
                command=session.line(f"receive {trade_id} --amount AMOUNT"),
            ),
        )
    received_amount = 0
    if amount is not None:
        received_amount = in_unit(amount_option(session, amount, measure), known_unit(leg["unit"]))
    if received_amount == leg["handed_amount"]:
        raise UsageError(
            "That is as much as was handed over, so nothing is in dispute.",
            _("Say that it came: {command}", command=session.line(f"receive {trade_id}")),
        )
    api.trade_step(session, trade_id, "receive", {"amount": received_amount})
    updated = api.trade_step(session, trade_id, "say", {"text": text})
    session.out(
        updated, lambda: [*evidence_lines(updated), *_remedy_lines(session, updated, leg, text)]
    )


def _remedy_lines(session: Session, trade: TradeJson, leg: LegJson, text: str) -> list[str]:
    """Return lines that confirm a complaint and suggest remedies: a return, or a lower price."""
    seller, short_id = (
        formatting.who(leg["lister_name"], leg["lister"]),
        formatting.short(trade["id"]),
    )
    return_line = session.line(f"return {short_id}")
    lines = [_("You told {who}: {text}", who=seller, text=clean(text)), _("You two can agree:")]
    lines.append(_("  to give it back: {line}", line=return_line))
    if not leg["total_minor"]:
        return lines
    if leg["paid"]:
        return [*lines, _("  on less money: {who} gives you some of it back", who=seller)]
    discount_line = f"passby paid {short_id} 5 euro"
    return [
        *lines,
        _("  on less money: {who} then types, say, {line}", who=seller, line=discount_line),
    ]


def evidence_lines(trade: TradeJson) -> list[str]:
    """Format a trade's evidence, with each party's signed entries and messages in a column."""
    sides: dict[str, list[str]] = {}
    for entry in trade.get("entries", []):
        line = f"{formatting.moment(entry['at_ms'])} {clean(entry['words'])} [{entry['id'][:8]}]"
        text = f": {clean(entry['text'])}" if entry["text"] else ""
        sides.setdefault(entry["author"], []).append(line + text)
    for message in trade.get("talk", []):
        if message["kind"] == "say":
            text = _("writes: {text} [{id}]", text=clean(message["text"]), id=message["id"][:8])
            sides.setdefault(message["author"], []).append(
                f"{formatting.moment(message['at_ms'])} {text}"
            )
    names = _party_names(trade)
    keys = sorted(sides, key=lambda key: (key != trade["taker"], key))
    lines = [
        _(
            "Trade {id}: {state_words}.",
            id=formatting.short(trade["id"]),
            state_words=state_words(trade),
        )
    ]
    lines += [_amounts(leg) for leg in trade["legs"]]
    for start in range(0, len(keys), 2):
        pair = keys[start : start + 2]
        columns = [_column(names.get(key), key, sides[key]) for key in pair]
        for row in range(max(map(len, columns))):
            cells = [column[row] if row < len(column) else "" for column in columns]
            lines.append("   ".join(f"{cell:<{COLUMN}}" for cell in cells).rstrip())
    lines += [
        _(
            "  broken rule: {rule}, by {accused}",
            rule=clean(fault["rule"]),
            accused=formatting.short(fault["accused"]),
        )
        for fault in trade["faults"]
    ]
    lines += [_("  called off {mark}", mark=mark) for mark in called_off(trade)]
    if not trade["faults"]:
        lines.append(
            _(
                "No rule was broken, as far as these entries can prove. You have to "
                "talk to each other."
            )
        )
    return lines


def _amounts(leg: LegJson) -> str:
    agreed = _amount(leg["amount"], leg["unit"])
    steps = ("handed over", leg["handed_amount"]), ("received", leg["received_amount"])
    actual_amounts = [f"{_(label)} {_amount(value, leg['goods_unit'])}" for label, value in steps]
    amounts = ", ".join([_("agreed {agreed}", agreed=agreed), *actual_amounts])
    return f"  {clean(leg['name'] or _('something'))}: {amounts}" + (
        _(" (disputed)") if leg["disputed"] else ""
    )


def _column(name: str | None, key: str, lines: list[str]) -> list[str]:
    rows = [formatting.who(name, key)]
    for line in lines:
        rows += textwrap.wrap(line, COLUMN, subsequent_indent="  ")
    return rows


def _party_names(trade: TradeJson) -> dict[str, str | None]:
    names = {trade["taker"]: trade.get("taker_name")}
    return names | {leg["lister"]: leg["lister_name"] for leg in trade["legs"] if leg["lister"]}


def _amount(value: int | None, unit: str | None) -> str:
    return _("not said") if value is None else formatting.amount(value, unit)


# `rate` and `reputation`: rating a trade, and showing how far a person can be trusted.

_CALLED_OFF_SHOWN = 5
_STARS = ("1", "2", "3", "4", "5")


@command("rate", "passby rate 5", 'passby rate 5c77aa01 5 "Sealed, as described"')
@click.argument("words", nargs=-1, metavar="[TRADE] STARS [TEXT]")
def rate_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Rate a trade, from 1 to 5 stars. Everybody can read it, and it cannot be changed.

    Between the hand-over and the end of the trade, your node keeps it and publishes it then.
    """
    stars_index = next((index for index, word in enumerate(words) if word in _STARS), None)
    if stars_index is None:
        raise UsageError("How many stars, from 1 to 5?", "Like this: `passby rate 5`")
    text = " ".join(words[stars_index + 1 :])
    body: StepFields = {"stars": int(words[stars_index])}
    if text:
        body["text"] = text
    response = api.trade_step(session, which(session, "rate", words[:stars_index]), "rate", body)
    session.out(response, lambda: [*rating_lines(response["ratings"]), *kept_lines(response)])


@command("reputation", "passby reputation Ben", "passby reputation 4be1f0a2 --json")
@click.argument("author", nargs=-1, required=True, metavar="NAME")
def reputation_command(session: Session, *, author: tuple[str, ...]) -> None:
    """Show how far you can trust somebody, by the trades they finished.

    What counts is with how many different people they were. You trust those you have traded with,
    and half as much those whom they have traded with, and so on.
    """
    response = session.get("/v1/reputation", author=which_person(session, author))
    session.out(response, lambda: _reputation_lines(response))


def _reputation_lines(report: dict[str, Any]) -> list[str]:
    name = formatting.who(report["name"], report["author"])
    notes = [_("You have blocked {who}.", who=name)] if report["blocked"] else []
    if report["frozen"]:
        notes.append(
            _(
                "{who} has broken a rule, which is proven: there are two versions of their chain.",
                who=name,
            )
        )
    if not report["partners"]:
        empty_message = _("Your node knows no finished trade of {who}.", who=name)
        return [*notes, empty_message, *_cancellation_lines(report), *counted_marks(report)]
    steps = report["steps"]
    through = ", ".join(
        formatting.who(intermediary["name"], intermediary["author"])
        for intermediary in report["through"]
    )
    distance = (
        _("nobody you know has traded with them")
        if steps is None
        else _("you have traded with them, or know them")
        if steps == 1
        else _("{steps} steps away, through {through}", steps=steps, through=through)
    )
    rows = [
        [
            _("you") if partner["you"] else formatting.who(partner["name"], partner["author"]),
            str(partner["trades"]),
            formatting.moment(partner["first_ms"]),
            formatting.moment(partner["last_ms"]),
            "-" if partner["you"] else f"{partner['trust']:.0%}",
        ]
        for partner in report["partners"]
    ]
    trades = formatting.count(report["trades"], "finished trade")
    people = formatting.count(report["counterparties"], "person", "people")
    return [
        *notes,
        _(
            "You trust {who} {trust:.0%}: {distance}.",
            who=name,
            trust=report["trust"],
            distance=distance,
        ),
        _("{trades} with {people}:", trades=trades, people=people),
        *formatting.table(
            ["with", ">trades", "first", "last", _(">you trust them")], rows, squeeze=0
        ),
        *_stars_lines(report),
        *_supplied_lines(report),
        *_cancellation_lines(report),
        *counted_marks(report),
    ]


def _supplied_lines(report: dict[str, Any]) -> list[str]:
    """Return a line with the categories that a person has supplied, with counts and ratings."""
    summaries = [
        _(
            "{category} in {count}",
            category=formatting.category(totals["category"]),
            count=formatting.count(totals["trades"], "trade"),
        )
        + ("" if totals["stars"] is None else _(" ({stars:.1f} of 5)", stars=totals["stars"]))
        for totals in report["given"]
    ]
    return [_("They have given {given}.", given=", ".join(summaries))] if summaries else []


def _cancellation_lines(report: dict[str, Any]) -> list[str]:
    """Return lines that count a person's cancellations of agreed trades and list the latest."""
    marks = report["called_off"]
    if not marks:
        return []
    lines = [
        _(
            "  trade {trade}, {how_early}",
            trade=formatting.short(mark["trade"]),
            how_early=how_early(mark),
        )
        for mark in marks[::-1]
    ]
    return [
        _("Called off {count}:", count=formatting.count(len(marks), "agreed trade")),
        *lines[:_CALLED_OFF_SHOWN],
    ]


def _stars_lines(report: dict[str, Any]) -> list[str]:
    """Return lines listing a person's ratings from trusted people, and counting the others."""
    ratings = report["ratings"]
    counted = [rating for rating in ratings if rating["trust"]]
    others = len(ratings) - len(counted)
    uncounted_note = (
        _("; {count} by others, not counted", count=formatting.count(others, "rating"))
        if others
        else ""
    )
    if report["stars"] is None:
        return [_("Nobody you trust has rated them{more}.", more=uncounted_note)] if ratings else []
    lines = [
        _(
            "People you trust give {stars:.1f} of 5{more}:",
            stars=report["stars"],
            more=uncounted_note,
        )
    ]
    for rating in counted:
        rater = _("you") if rating["you"] else formatting.who(rating["name"], rating["author"])
        lines.append(
            _(
                "  {stars} of 5 by {by}, trade {trade}",
                stars=rating["stars"],
                by=rater,
                trade=formatting.short(rating["trade"]),
            )
        )
    return lines
