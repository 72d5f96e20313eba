"""Where a trade stands, in plain words: with whom, its state, who called it off, if put off."""

from __future__ import annotations

from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _

_TABLES: Final = tables(__file__)

STATES: Final = lines_of(_TABLES["states"])
_NOT_AGREED: Final = frozenset({"PROPOSED", "RESERVED"})


def seen(trade: dict[str, Any]) -> tuple[list[dict[str, Any]], tuple[str | None, str]]:
    """Return what the reader gets, or gives if that is nothing; and name and key of the other."""
    takes = trade["role"] == "taker"
    legs = [leg for leg in trade["legs"] if leg["own"] is not takes] or trade["legs"]
    if takes or trade["role"] == "observer":
        return legs, (legs[0].get("lister_name"), legs[0]["lister"])
    return legs, (trade.get("taker_name"), trade["taker"])


def state_words(trade: dict[str, Any]) -> str:
    """Return where a trade stands."""
    state = trade["state"]
    if state == "SETTLED" and _is_lent_out(trade):
        return _("not back yet")
    if state == "SETTLED" and any(leg["paid_minor"] for leg in trade["legs"]):
        return _("paid")
    if state == "NO_SHOW" and is_put_off(trade):
        return _("put off")
    if state == "CANCELLED" and not any(leg["reserved"] for leg in trade["legs"]):
        return _(STATES["WITHDRAWN"])
    return _(STATES[state]) if state in STATES else clean(state)


# --- called off ------------------------------------------------------------------------------


def called_off(trade: dict[str, Any]) -> list[str]:
    """Return who stepped back after the yes, and how long before the hand-over was due."""
    return [
        _(
            "by {name}, {how_early}",
            name=formatting.who(mark["name"], mark["party"]),
            how_early=how_early(mark),
        )
        for mark in trade["called_off"]
    ]


def how_early(mark: dict[str, Any]) -> str:
    """Return how long before its last moment a hand-over was called off."""
    return _(
        "{span} before it was due" if mark["before_ms"] >= 0 else "{span} after it was due",
        span=formatting.span(abs(mark["before_ms"]) / 1000),
    )


# --- another day -----------------------------------------------------------------------------


def is_put_off(trade: dict[str, Any]) -> bool:
    """Return whether the hand-over waits for a later day that all have agreed to."""
    return (trade["put_off_until_ms"] or 0) > formatting.now_ms()


def _is_lent_out(trade: dict[str, Any]) -> bool:
    """Return whether something is out on loan, so that another day is one to bring it back."""
    return any(leg["back_by_ms"] for leg in trade["legs"])


def asked_day(trade: dict[str, Any]) -> dict[str, Any] | None:
    """Return who has asked last for another day, and for which, if not all have agreed to it.

    Before the two have agreed at all, a yes is one to the trade.
    """
    return None if trade["state"] in _NOT_AGREED else trade["day_asked"]


def has_said(trade: dict[str, Any], until_ms: int) -> bool:
    """Return whether the reader has asked for that time last, or agreed to it."""
    asked = trade["day_asked"]
    return bool(asked and asked["said"] and asked["until_ms"] == until_ms)


def day_to_agree(trade: dict[str, Any]) -> int | None:
    """Return the other day that somebody asks for, and to which the reader has not said yes."""
    asked = asked_day(trade)
    return asked["until_ms"] if asked and not has_said(trade, asked["until_ms"]) else None


def day(until_ms: int) -> str:
    """Return a day, or the hour of one: "2026-12-24", "2026-12-24 18:00"."""
    from passby.node.parsing.times import local_zone, show_until

    return show_until(until_ms, local_zone())


def agreeing(trade: dict[str, Any], until_ms: int) -> str:
    """Return what agrees to the day that is asked for, and to no other."""
    return f"later {formatting.short(trade['id'])} {day(until_ms)}"


def other_day_facts(session: Session, trade: dict[str, Any]) -> list[tuple[str, str]]:
    """Return until when the hand-over is put off, who asks for that, and what to type for it."""
    if not trade["can_ask_later"] or trade["state"] in _NOT_AGREED:
        return []
    identity = formatting.short(trade["id"])
    facts, asked = [], trade["day_asked"]
    if is_put_off(trade):
        facts.append(("new day", _("{day}, as all agreed", day=day(trade["put_off_until_ms"]))))
    if asked and asked["said"]:
        facts.append(("another day", _("you have asked for {day}", day=day(asked["until_ms"]))))
    elif asked:
        who, until = formatting.who(asked["name"], asked["party"]), day(asked["until_ms"])
        line = click.style(session.line(agreeing(trade, asked["until_ms"])), fg="yellow")
        facts += [
            ("another day", _("{who} asks for {until}", who=who, until=until)),
            ("to agree", line),
        ]
    elif trade["state"] != "IN_CUSTODY":
        facts.append(("another day", session.line(f"later {identity} WHEN")))
    if trade["may_leave"]:
        facts.append(("to call off", session.line(f"cancel {identity}")))
    return facts


# Late loans, missed meetings, less than was said: as lines that people read. None is a fault.


_LABELS: Final = {"late": "late", "nobody_came": "missed", "less_came": "less came"}
_COUNTED: Final = {
    "late": ("loan was not back in time", "loans were not back in time", "back by now"),
    "nobody_came": (
        "meeting did not happen; nobody can know who stayed away",
        "meetings did not happen; nobody can know who stayed away",
        "met later",
    ),
    "less_came": (
        "time one side got less than the other says it gave",
        "times one side got less than the other says it gave",
        "agreed on since",
    ),
}
"""One, several, and what it means that some of them were put right."""


def mark_facts(session: Session, trade: dict[str, Any]) -> list[tuple[str, str]]:
    """Return what did not go as agreed in a trade, each with what the reader may type for it."""
    facts = []
    turns = [turn["command"] for turn in trade["your_turn"]]
    for mark in trade.get("marks", []):
        facts.append((_LABELS.get(mark["kind"], "mark"), clean(mark["words"])))
        # What is the reader's turn anyway is said there.
        if mark["command"] and not any(turn.startswith(mark["command"]) for turn in turns):
            facts.append((_purpose(mark), click.style(step_line(session, mark), fg="yellow")))
    return facts


def _purpose(mark: dict[str, Any]) -> str:
    return _(
        "to remind"
        if mark["kind"] == "late"
        else "to agree"
        if mark["kind"] == "less_came"
        else "once more"
    )


def lateness(trade: dict[str, Any]) -> str:
    """Return for how long a loan is late, "3 days late"; empty if none is out past its time."""
    late = _late(trade)
    return (
        _("{span} late", span=formatting.span((formatting.now_ms() - late["since_ms"]) / 1000))
        if late
        else ""
    )


def reminder(session: Session, trade: dict[str, Any]) -> str:
    """Return what the reader types about a late loan, or to offer again what nobody fetched.

    Empty if there is nothing to type.
    """
    for mark in trade.get("marks", []):
        is_to_offer = mark["kind"] == "nobody_came" and trade["role"] == "lister"
        if mark["command"] and (mark["kind"] == "late" or is_to_offer):
            return click.style(_("you: {line}", line=step_line(session, mark)), fg="yellow")
    return ""


def _late(trade: dict[str, Any]) -> dict[str, Any] | None:
    marks: list[dict[str, Any]] = trade.get("marks", [])
    late = (mark for mark in marks if mark["kind"] == "late" and not mark["put_right"])
    return next(late, None)


def late_facts(session: Session, status: dict[str, Any]) -> list[tuple[str, str]]:
    """Return the loans that are late, for `passby status`, with what to type about each."""
    return [
        ("late", f"{clean(one['words'])}: {click.style(step_line(session, one), fg='yellow')}")
        for one in status.get("late", [])
        if one["command"]
    ]


def counted_marks(answer: dict[str, Any]) -> list[str]:
    """Return how often something did not go as agreed in somebody's trades."""
    lines = []
    for mark in answer.get("marks", []):
        one, several, right = map(_, _COUNTED[mark["kind"]])
        put_right = f" ({mark['put_right']} {right})" if mark["put_right"] else ""
        lines.append(f"  {mark['count']} {one if mark['count'] == 1 else several}{put_right}")
    return [_("Not as agreed, which is no fault and lowers no trust:"), *lines] if lines else []


def step_line(session: Session, mark: dict[str, Any]) -> str:
    """Return the command of a mark or of a step, as it is typed here."""
    return session.line(clean(mark["command"]).removeprefix("passby "))


def keep_facts(session: Session, told: dict[str, Any]) -> list[tuple[str, str]]:
    """Return how to see or begin the history of what came by a trade, if anything did lately."""
    if not (found := told.get("keep")):
        return []
    line = session.line(clean(found["command"]).removeprefix("passby "))
    name = clean(found["name"])
    if found["thing"]:
        return [("its history", _("{name}: {command}", name=name, command=line))]
    return [("to keep", _("a history of “{name}”: {command}", name=name, command=line))]
