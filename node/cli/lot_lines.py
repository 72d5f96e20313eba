"""Lots and matches as lines that people read; several commands show them."""

from __future__ import annotations

import shlex
from typing import Any, Final

import click

from passby.node.api.seen import seen_in_lot
from passby.node.cli import show
from passby.node.cli.command import Session, clean
from passby.protocol.language import say

_WHY: Final = frozenset({"surplus", "expiry", "trust"})
"""Reasons for a match that its first line does not tell."""


def named(lot: dict[str, Any]) -> str:
    """Return the name of a lot; of a loan also how long, of a ride from where to where and when."""
    lent = f", {loan(lot)}" if lot.get("lent_s") else ""
    goes = say(", to {place}", place=show.place(lot["carry_to"])) if lot.get("carry_to") else ""
    goes = show.way(lot.get("way")) or goes
    warning = f"({lot['warning']}) " if lot.get("warning") else ""
    return warning + clean(lot["name"] or "?") + lent + clean(goes)


def said_of(lot: dict[str, Any], every_s: int | None = None) -> str:
    """Return what a lot says, in one line: name, amount, price, times and text."""
    unit = lot["unit"]
    parts = [named(lot), "" if is_single(lot) else show.amount(lot["amount"], unit), price_of(lot)]
    if lot.get("per_person"):
        share = show.amount(lot["per_person"], unit).removesuffix(" pc")
        parts.append(say("{amount} a person", amount=share))
    if lot.get("window"):
        parts.append(show.window(lot["window"]))
    if lot.get("best_before_ms"):
        parts.append(say("best before {time}", time=show.until(lot["best_before_ms"])))
    if lot.get("until_ms"):
        parts.append(say("ends {time}", time=show.until(lot["until_ms"])))
    if every_s:
        parts.append(say("again every {span}", span=show.every(every_s)))
    return ", ".join(part for part in [*parts, clean(lot.get("text") or "")] if part)


def loan(lot: dict[str, Any]) -> str:
    """Return until when a thing is lent, or for how long from its hand-over."""
    from passby.node.formats.said_lot import lent_until_ms

    until_ms = lent_until_ms(lot, show.now_ms())
    if until_ms is not None:
        return say("to borrow until {day}", day=show.hour(until_ms))
    return say("to borrow for {span}", span=show.span(lot["lent_s"]))


def listed_by(lot: dict[str, Any]) -> str:
    """Return whose lot it is: yours, that of another device of yours, or a person's name."""
    if lot.get("other_device"):
        return say("your other device {author}", author=show.short(lot["author"]))
    return say("you") if lot["own"] else show.who(lot.get("author_name"), lot["author"])


def is_single(lot: dict[str, Any]) -> bool:
    """Return whether a lot is one thing, of which nobody says the number."""
    much = lot["remaining"] if lot.get("remaining") is not None else lot["amount"]
    return bool(lot["unit"] == "H87" and much == 1)


def price_of(lot: dict[str, Any]) -> str:
    """Return what a lot costs, in money or in goods."""
    money = show.price(lot["price"], lot["unit"], is_single=is_single(lot))
    goods = say(" or ").join(
        say(
            "{amount} of {category}",
            amount=show.amount(one["amount"], one["unit"]),
            category=show.category(one["category"]),
        )
        for one in lot.get("swap") or ()
    )
    if not goods:
        return money
    return (
        say("for {goods}", goods=goods)
        if lot["price"]["minor"] == 0
        else say("{money}, or {goods}", money=money, goods=goods)
    )


def taking(
    session: Session, lot: dict[str, Any], options: str = "", amount: int | None = None
) -> str:
    """Return the command that asks for a lot, or so much of it, if it costs no more than now.

    In a swap, it has what you give for it instead.
    """
    price, line = lot["price"], f"propose {show.short(lot['id'])}{options}"
    if lot["swap"] and not (price["minor"] or any(minor for _, minor in price.get("knots", ()))):
        line += f' --give "{_to_give(session, lot["swap"])}"'
    else:
        (seen,) = seen_in_lot(lot, lot["remaining"] if amount is None else amount, show.now_ms())
        money = show.money(seen["total_minor"], seen["currency"])
        line += f" --most {shlex.quote(money.replace(' ', ''))}"
    return session.line(line)


def _to_give(session: Session, swap: list[dict[str, Any]]) -> str:
    """Return an offer of your own that a swap asks for, and how much of it."""
    for wanted in swap:
        own = session.get("/v1/book", side="offer", own=1, category=wanted["category"])["lots"]
        for lot in own:
            is_here = not lot.get("other_device")
            fits = is_here and lot["minimum"] <= wanted["amount"] <= lot["remaining"]
            if fits and lot["unit"] == wanted["unit"]:
                return f"{show.short(lot['id'])}={show.amount(wanted['amount'], wanted['unit'])}"
    return f"YOURS={show.amount(swap[0]['amount'], swap[0]['unit'])}"


def match_lines(session: Session, match: dict[str, Any]) -> list[str]:
    """Return a match in lines: what, for how much, why, and the command to take it."""
    offer, request = match["offer"], match["request"]
    amount = show.amount(match["amount"], offer["unit"])
    title = click.style(named(offer), bold=True)
    giver, asker = (
        say("you") if lot["own"] else show.who(lot.get("author_name"), lot["author"])
        for lot in (offer, request)
    )
    paid = show.money(match["total_minor"], match["currency"])
    away = show.distance(match["distance_m"])
    lines = [
        say(
            "{title}: {amount} for {paid}, from {giver} to {asker}, {away} away",
            title=title,
            amount=amount,
            paid=paid,
            giver=giver,
            asker=asker,
            away=away,
        )
    ]
    if why := [
        clean(one["words"]) for one in match["reasons"] if one["points"] and one["part"] in _WHY
    ]:
        lines.append(f"    {'; '.join(why)}")
    suggested = match.get("suggested")
    if suggested is not None and suggested != match["amount"]:
        share = show.amount(suggested, offer["unit"]) if suggested else say("nothing")
        lines.append(say("    others want it too; your share of it would be {share}", share=share))
    lines += [
        say("    fits your {thing}", thing=clean(thing)) for thing in offer.get("fits_yours") or ()
    ]
    if request["own"]:
        fulfilled = f" --for {show.short(request['id'])}"
        step = taking(session, offer, fulfilled, match["amount"])
        lines.append(say("    take it: {step}", step=step))
    else:
        lines.append(
            say(
                "    offer {offer}, request {request}",
                offer=show.short(offer["id"]),
                request=show.short(request["id"]),
            )
        )
    return lines


def together_lines(session: Session, matches: list[dict[str, Any]]) -> list[str]:
    """Return the commands that fulfil a request of yours with several offers in one trade."""
    shares: dict[str, list[str]] = {}
    for match in matches:
        if match["request"]["own"] and match.get("suggested"):
            offer = match["offer"]
            share = show.amount(match["suggested"], offer["unit"])
            shares.setdefault(match["request"]["id"], []).append(
                say("{share} of {id}", share=share, id=show.short(offer["id"]))
            )
    return [
        say(
            "Together: {offers}; you get all of it or nothing: {command}",
            offers=", ".join(parts),
            command=session.line(f"propose --for {show.short(request)}"),
        )
        for request, parts in shares.items()
        if len(parts) > 1
    ]
