"""Prompts and notices around the steps of a trade: pickup codes, confirmations and warnings."""

from __future__ import annotations

from typing import Any

import click

from passby.node.api.terms_snapshot import seen_in_trade
from passby.node.cli import formatting
from passby.node.cli.confirm_preview import much_of
from passby.node.cli.framework import Session, agree, clean, command_hooks
from passby.node.cli.render_lots import loan
from passby.node.cli.trade_state import day, seen
from passby.node.parsing.cancellation_reasons import tells_no_longer_good
from passby.node.parsing.display_formatting import with_weekdays
from passby.protocol.errors import ChangedError, UsageError
from passby.protocol.i18n import gettext as _


def open_leg(trade: dict[str, Any]) -> dict[str, Any]:
    """Return the lot that the person's step is about: the first that waits for them."""
    numbers = {turn["number"] for turn in trade["your_turn"]}
    legs: list[dict[str, Any]] = trade["legs"]
    return next((leg for leg in legs if leg["number"] in numbers), legs[0])


def asked_at_door(session: Session, trade: dict[str, Any]) -> str:
    """Return the four words of whoever gets goods back, or say how the two come by them."""
    leg = open_leg(trade)
    who, identity = formatting.who(leg["lister_name"], leg["lister"]), formatting.short(trade["id"])
    told = _(
        "Bring {thing} to {who}, who reads you four words at the door: `passby return {trade}`.",
        thing=clean(leg["name"] or "it"),
        who=who,
        trade=identity,
    )
    if not session.can_ask:
        raise UsageError(told, session.line(f"return {identity} FOUR WORDS"))
    words: str = click.prompt(_("The four words that {who} reads you", who=who))
    return words


def said_at_return(trade: dict[str, Any]) -> str:
    """Return what a giver says who gets goods back, and when."""
    words, who = trade["back_code"], formatting.who(trade["taker_name"], trade["taker"])
    if not words:
        return _("{who} has nothing of yours that could come back now.", who=who)
    said = _(
        "Once it is back in your hands, read {who} these four words: {words}",
        who=who,
        words=click.style(clean(words), bold=True),
    )
    again = f"passby putback {formatting.short(trade['id'])}"
    return _("It is on offer again only when you say so: {line}", line=again) + f"\n{said}"


def check_call_off(session: Session, trade: dict[str, Any], *, heard: bool = False) -> None:
    """Ask before something agreed is called off that nobody has named.

    Args:
        session: this call.
        trade: what it is about.
        heard: a sentence only probably means it, so that a request is asked about, too.
    """
    legs, other = seen(trade)
    told = {"thing": clean(legs[0]["name"] or "it"), "who": formatting.who(*other)}
    if trade["state"] == "CONFIRMED":
        question = _("Call off {thing} with {who}? You two have agreed on it.", **told)
    elif heard and trade["role"] == "taker":
        question = _("Take back that you asked {who} for {thing}?", **told)
    elif heard:
        question = _("Say no to {who}, who asks for {thing}?", **told)
    else:
        return
    if not session.can_ask:
        raise UsageError(question, session.line(f"cancel {formatting.short(trade['id'])}"))
    agree(question)


# A yes to what the terminal has shown; if that has changed meanwhile, it is asked about anew.


def post_as_seen(session: Session, path: str, body: dict[str, Any]) -> Any:
    """Send a yes with what was `seen`; while something has changed, ask about it as it is now.

    If `seen` is None, it is shown and asked about first.
    """
    while True:
        try:
            return session.post(path, body)
        except ChangedError as changed:
            if not session.can_ask:
                raise
            if body["seen"] is not None:
                click.echo(clean(changed.message))
            agree(question(changed.now, given=len(body.get("given", ()))))
            body = {**body, "seen": changed.now}


def question(seen: list[dict[str, Any]], when: str | None = None, *, given: int = 0) -> str:
    """Return the question whether to ask for it, with how much, at what price and for when.

    Args:
        seen: what was shown of each lot.
        when: for which day.
        given: how many of the last lots go for the others.
    """
    told, more = [], len(seen) > 1
    for one in seen[: len(seen) - given]:
        told.append(much_of(one, is_named=more))
        if one["total_minor"]:
            told.append(formatting.money(one["total_minor"], one["currency"]))
    what = ", ".join([*told, *([when] if when else [])])
    if not given:
        return _("Ask for {what}?", what=what)
    mine = ", ".join(much_of(one, is_named=True) for one in seen[len(seen) - given :])
    return _("Give {mine} for {what}?", mine=mine, what=what)


def is_known(session: Session, body: dict[str, Any]) -> bool:
    """Tell whether a person surely knows what a proposal takes and gives, and at what price.

    An offer may have been changed since they have read it, or others have got some of it. What is
    suggested for a request is computed only now, and so is what a carrier gets.
    """
    if body.get("carriers") or not body.get("lot"):
        return False
    parts = [body, *body.get("more", ()), *body.get("given", ())]
    lots = [session.get(f"/v1/lots/{one['lot']}") for one in parts]
    return all(
        lot["entry"] == lot["id"] and ("amount" in one or lot["remaining"] == lot["listed"])
        for lot, one in zip(lots, parts, strict=True)
    )


def at_most(session: Session, typed: str) -> list[dict[str, Any]]:
    """Return what was seen by somebody who names the most that they pay."""
    from passby.node.parsing.prices import parse_price

    price = parse_price(typed, session.home.config().currency)
    return [{"total_minor": price.minor, "currency": price.currency}]


def yes_to_trade(session: Session, trade_id: str, *, is_named: bool) -> dict[str, Any]:
    """Return what goes with a yes to who has asked, once the person has agreed to its terms.

    They are asked where it costs more today, and where the same neighbour had asked before for
    something else of the same: by its name, the person may mean that.
    """
    trade = session.get(f"/v1/trades/{trade_id}")
    if session.as_json:
        return {}
    if session.can_ask and trade["state"] == "PROPOSED":
        _show_words(session, trade)
    for leg in trade["legs"]:
        if (leg["now_minor"] or 0) > (leg["total_minor"] or 0):
            told = {
                "price": formatting.money(leg["total_minor"], leg["currency"]),
                "now": formatting.money(leg["now_minor"], leg["currency"]),
            }
            session.note(_("  They pay {price}, as they asked; today it is {now}.", **told))
            if session.can_ask:
                agree(_("Say yes to {price}?", **told))
            break
    else:
        if is_named and session.can_ask and _has_asked_before(session, trade):
            (leg,) = trade["legs"][:1]
            told = {
                "who": formatting.who(trade["taker_name"], trade["taker"]),
                "what": much_of(leg, is_named=True),
                "price": formatting.money(leg["total_minor"] or 0, leg["currency"]),
            }
            agree(_("{who} asks for {what} now, {price}. Say yes?", **told))
    return _compared(trade, seen_in_trade(trade))


def _show_words(session: Session, trade: dict[str, Any]) -> None:
    """Show what the taker has written; of a loan also its length, which words do not change."""
    who = formatting.who(trade["taker_name"], trade["taker"])
    said = (*trade["entries"], *trade["talk"])
    texts = [one["text"] for one in said if one["author"] == trade["taker"] and one.get("text")]
    for text in texts:
        click.echo(_("{who} writes: “{text}”", who=who, text=clean(text)))
    for leg in trade["legs"] if texts else ():
        if leg["own"] and leg["lent_s"]:
            lent = loan(session.get(f"/v1/lots/{leg['lot']}"))
            click.echo(with_weekdays(f"{clean(leg['name'] or '?')}: {lent}"))


def _has_asked_before(session: Session, trade: dict[str, Any]) -> bool:
    """Tell whether the taker of a trade has asked for the same, and taken that back."""
    lots = {leg["first"] for leg in trade["legs"]}
    return any(
        one["taker"] == trade["taker"] and lots & {leg["first"] for leg in one["legs"]}
        for one in session.get("/v1/trades")["trades"]
        if one["state"] in {"WITHDRAWN", "CANCELLED"}
    )


def yes_to_day(session: Session, trade: dict[str, Any]) -> dict[str, Any]:
    """Return what goes with a yes to another day, once the person has read which."""
    asked = trade["day_asked"]
    until_ms = asked["until_ms"]
    if session.can_ask:
        told = {"who": formatting.who(asked["name"], asked["party"]), "day": day(until_ms)}
        thing = clean(trade["legs"][0]["name"] or "?")
        agree(f"{thing}: " + _("{who} asks for {day}. Say yes?", **told))
    return {"until_ms": until_ms} | _compared(trade, [{"until_ms": until_ms}])


def _compared(trade: dict[str, Any], seen: list[dict[str, Any]]) -> dict[str, Any]:
    """Return what was seen, for a step; another device may be of a version that knows no such."""
    return {} if trade["other_device"] else {"seen": seen}


def note_left_off(session: Session, trade: dict[str, Any], reason: str) -> None:
    """Say which offers of a trade stay off the market, since its reason calls them broken."""
    for leg in trade["legs"]:
        if leg["own"] and tells_no_longer_good(reason, leg["name"] or ""):
            session.note(
                _(
                    "“{name}” is offered to nobody else until you say so: {command}",
                    name=clean(leg["name"] or "?"),
                    command=session.line(f"resume {formatting.short(leg['lot'])}"),
                )
            )


# What features know of an offer is shown before anybody asks for it.

anyway_option = click.option(
    "--anyway", is_flag=True, help="Also if it is recalled, or somebody else offers the same."
)


def tell_known(session: Session, *lots: str | None, anyway: bool) -> None:
    """Show who has signed what of offers, and what speaks against them.

    Raises:
        UsageError: that is grave, nobody can be asked, and `anyway` was not said.
    """
    for tell in command_hooks("asking"):
        for lot in filter(None, lots):
            tell(session, lot, anyway=anyway)
