"""The `pay` and `refund` commands, and helpers for reporting and confirming payments.

passby does not transfer money. It shows the buyer how to pay, and the seller confirms receipt.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.messages import payment_lines
from passby.node.cli.option_parsers import price_in
from passby.node.cli.resolve import can_be_done, which
from passby.node.cli.trade_state import seen
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.ids import is_id
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.parsing.prices import TypedPrice


@command("pay", "passby pay bike", "passby pay anna 40 euro")
@click.argument("words", nargs=-1, metavar="[WHOM OR WHAT]")
def pay_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Show how to pay for what you got.

    passby moves no money. Whoever gets it says that it has come.
    """
    named = price_in(session, words, bare=True).rest
    trade = session.get(f"/v1/trades/{which(session, 'pay', named)}")
    session.out(trade, lambda: how_to_pay(session, trade))


def how_to_pay(session: Session, trade: dict[str, Any]) -> list[str]:
    """Return lines that show what the user owes in a trade, how to pay, and who confirms it."""
    lines = []
    told = payment_lines(trade.get("payments", []))
    owed = [leg for leg in trade["legs"] if leg["total_minor"] and not (leg["paid"] or leg["own"])]
    for leg in owed:
        who = formatting.who(leg["lister_name"], leg["lister"])
        price, thing = (
            formatting.money(leg["total_minor"], leg["currency"]),
            clean(leg["name"] or "?"),
        )
        lines.append(_("You owe {who} {price} for {thing}.", who=who, price=price, thing=thing))
        if not told:
            ask = session.line(f"say {formatting.short(trade['id'])} how shall I pay?")
            lines.append(_("Pay in cash when you meet, or ask: {line}", line=ask))
    lines += told
    for who in dict.fromkeys(formatting.who(leg["lister_name"], leg["lister"]) for leg in owed):
        lines.append(_("Once it has come, {who} confirms it: passby paid", who=who))
    return lines or [_("Nothing is left to pay here.")]


def tell_paid(session: Session, trade_id: str, text: str) -> None:
    """Send the seller the message `text` to report a payment, which only the seller can confirm.

    If the user has an open debt in the trade, the debt is also marked as reported paid.
    """
    debts = session.get(f"/v1/trades/{trade_id}")["debts"]
    step = "pay" if any(not (one["to_you"] or one["refund"]) for one in debts) else "say"
    after = session.post(f"/v1/trades/{trade_id}/{step}", {"text": text})
    who = formatting.who(*seen(after)[1])
    lines = [
        _("Sent to {name}: {text}", name=who, text=text),
        _("Once the money has come, {who} confirms it: passby paid", who=who),
    ]
    session.out(after, lambda: lines)


def paid_trade(
    session: Session, words: Sequence[str], price: TypedPrice | None = None
) -> tuple[str, bool]:
    """Resolve the trade that a payment refers to. Return its id and whether the user is the payee.

    If `price` is given and exactly one matching trade has that sum outstanding to the user, that
    trade is chosen.
    """
    if len(words) == 1 and is_id(words[0]):
        # An explicit id is taken as it is. The node rejects the step if it is not possible.
        return which(session, "paid", words), True
    if not can_be_done(session, "paid", words) and can_be_done(session, "pay", words):
        return which(session, "pay", words), False
    if price is not None and (one := _of_price(session, words, price)):
        return one, True
    found = which(session, "paid", words)
    legs = session.get(f"/v1/trades/{found}")["legs"]
    return found, any(leg["own"] for leg in legs)


def _of_price(session: Session, words: Sequence[str], price: TypedPrice) -> str | None:
    """Return the id of the only matching trade with `price` owed to the user, or else None."""
    there = session.get("/v1/which", **{"for": "paid"}, words=" ".join(words))["found"]
    owed = (price.minor, price.currency)
    found = [
        str(one["id"])
        for one in there
        for leg in session.get(f"/v1/trades/{one['id']}")["legs"]
        if leg["own"] and not leg["paid"] and (leg["total_minor"], leg["currency"]) == owed
    ]
    return found[0] if len(found) == 1 else None


# `refund`: a seller records how much of a payment they have given back.


@command("refund", "passby refund ida 10 euro", "passby refund sledge 5 euro")
@click.argument("words", nargs=-1, metavar="[WHOM OR WHAT] PRICE")
@click.option("--reason", metavar="TEXT", hidden=True, help="What it is for.")
def refund_command(session: Session, *, words: tuple[str, ...], reason: str | None = None) -> None:
    """Say how much money you have given back.

    passby moves no money. Both of you find it among the messages of the trade, and in your totals.
    """
    named = price_in(session, words, bare=True)
    one, why = _refunded(session, named.rest)
    reason = reason or why
    trade = session.get(f"/v1/trades/{one}")
    paid = [leg for leg in trade["legs"] if leg["own"] and leg["paid_minor"]]
    if not paid:
        raise UsageError(_("Nobody has paid you anything here."))
    most = sum(leg["paid_minor"] - leg["refunded_minor"] for leg in paid)
    currency = paid[0]["currency"]
    if not most:
        raise RefusedError(_("You have given all of it back."))
    if (price := named.price) is None or price.minor > most or price.currency != currency:
        # A recorded refund cannot be retracted, so never guess the sum.
        line = session.line(
            f"refund {formatting.short(trade['id'])} {formatting.money(most, currency)}"
        )
        raise UsageError(_("You got {money} for it.", money=formatting.money(most, currency)), line)
    who, thing = formatting.who(trade["taker_name"], trade["taker"]), clean(paid[0]["name"] or "?")
    money = formatting.money(price.minor, currency)
    text = _("I have given you {money} back for “{thing}”.", money=money, thing=thing)
    if reason:
        text = f"{text} ({reason})"
    body = {"text": text, "amount_minor": price.minor}
    after = session.post(f"/v1/trades/{trade['id']}/refund", body)
    session.out(after, lambda: [_("You told {who}: {text}", who=who, text=text)])


def _refunded(session: Session, words: Sequence[str]) -> tuple[str, str]:
    """Resolve the trade that a refund refers to, and return its id and the typed reason or "".

    In "Bo, for the missing egg", the words after the name match no trade. They count as the reason
    only if Bo has exactly one refundable trade and they mention no other item that the user offers
    or has traded. This is strict because a recorded refund cannot be retracted.
    """
    try:
        return which(session, "refund", words), ""
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        from passby.node.api.resolve_matching import Candidate, mentioned

        text = " ".join(words)
        paid = session.get("/v1/which", **{"for": "refund"}, words="")["found"]
        with_them = mentioned(text, [Candidate(one["id"], "trade", "", one["who"]) for one in paid])
        if len(with_them) != 1:
            raise
        traded = [leg for one in session.get("/v1/trades")["trades"] for leg in one["legs"]]
        offered = session.get("/v1/which", **{"for": "own"}, words="")["found"]
        this = next(one["name"] for one in paid if one["id"] == with_them[0].id)
        others = {one["name"] or "" for one in (*traded, *offered)} - {this}
        names = set(map(plain, with_them[0].who.split()))
        reason = " ".join(word for word in words if plain(word) not in names)
        if mentioned(reason, [Candidate(name, "offer", name, "") for name in others]):
            raise
        return with_them[0].id, reason
