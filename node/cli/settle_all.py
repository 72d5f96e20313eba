"""Paying or confirming all of the money that is due between the user and one person."""

from __future__ import annotations

import shlex
from collections import Counter
from typing import TYPE_CHECKING, Final, TypeAlias

import click

from passby.node.api import market_endpoints as api
from passby.node.cli import formatting
from passby.node.cli.framework import Session, agree, clean
from passby.node.cli.messages import payment_lines
from passby.node.cli.resolve_names import chosen, chosen_line, which
from passby.node.nlu.phrase_matcher import plain
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.parsing_types import NameMatch
    from passby.node.api.payment_types import OwedJson, OwedPaymentJson
    from passby.node.parsing.prices import TypedPrice

_Debts: TypeAlias = "list[OwedPaymentJson]"
_ALL_WORDS: Final = frozenset({"all", "everything", "alles"})


def without_all(words: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """Remove a leading or trailing "all" or "everything", and return whether there was one."""
    tokens = tuple(" ".join(words).split())
    if tokens and plain(tokens[-1]) in _ALL_WORDS:
        return tokens[:-1], True
    if tokens and plain(tokens[0]) in _ALL_WORDS:
        return tokens[1:], True
    return tuple(words), False


def names_person(session: Session, words: Sequence[str]) -> bool:
    """Return whether `words` are empty or name a person, as opposed to an item."""
    try:
        response = api.resolve_name(session, for_="person", words=" ".join(words))
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        return not words
    return response["question"] is None or len(response["found"]) > 1


def _due_debts(session: Session, person: Sequence[str]) -> _Debts:
    """Return the unpaid prices of goods that were handed over, with one person in either direction.

    If `person` is empty and several people qualify, the user chooses one.

    Raises:
        RefusedError: no payment is due.
    """
    owed: OwedJson = session.get("/v1/owed")
    debts = [debt for debt in owed["debts"] if debt["due"] and not debt["refund"]]
    people = {debt["author"]: _other(debt) for debt in debts}
    if person:
        key = which(session, "person", person)
    elif len(people) > 1:
        found: list[NameMatch] = [
            {"id": key, "kind": "person", "name": name, "who": "", "detail": "", "gives": False}
            for key, name in people.items()
        ]
        key = chosen(session, {"question": _("Who do you mean?"), "found": found}, ())["id"]
    else:
        key = ""
    # A person's devices have different keys but the same displayed name.
    known = api.resolve_name(session, for_="person", words="")["found"]
    namesakes = Counter(entry["name"] for entry in known)
    names = {entry["name"] for entry in known if entry["id"].startswith(key)}
    debts = [
        debt
        for debt in debts
        if debt["author"].startswith(key)
        or (debt["author_name"] in names and namesakes[debt["author_name"]] == 1)
    ]
    if not debts:
        raise RefusedError(
            _("No payment is due."), _("`passby trade owed` lists all open payments.")
        )
    return debts


def is_total(session: Session, person: Sequence[str], price: TypedPrice, *, to_you: bool) -> bool:
    """Return whether `price` is exactly what is due with `person` for two or more trades."""
    if not person or not names_person(session, person):
        return False
    try:
        debts = [debt for debt in _due_debts(session, person) if debt["to_you"] is to_you]
    except RefusedError:
        return False
    return len(_trade_ids(debts)) > 1 and _sums(debts) == {price.currency: price.minor}


def settle_all(session: Session, person: Sequence[str], *, yes: bool) -> None:
    """Confirm or report full payment, whichever applies. Asks if both do."""
    debts = _due_debts(session, person)
    incoming, outgoing = _split(debts)
    is_incoming = bool(incoming)
    if incoming and outgoing:
        key, name = debts[0]["author"], _other(debts[0])
        confirm_line = ["receive", key, "--money", "--all"]
        choices = [
            (_("{who} has paid you {price}", who=name, price=_total(incoming)), confirm_line),
            (
                _("You have paid {who} {price}", who=name, price=_total(outgoing)),
                ["pay", key, "--all", "--yes"],
            ),
        ]
        is_incoming, yes = chosen_line(session, _("Who has paid?"), choices) == confirm_line, False
    if is_incoming:
        _confirm(session, incoming, yes=yes)
    else:
        _report(session, outgoing, yes=yes)


def confirm_all(session: Session, person: Sequence[str], *, yes: bool) -> None:
    """Sign a payment receipt for every trade for which `person` owes the user money."""
    incoming, outgoing = _split(_due_debts(session, person))
    if not incoming:
        raise RefusedError(
            _("{who} owes you nothing.", who=_other(outgoing[0])),
            _("To pay what you owe: {command}", command=_line(session, "pay", outgoing, "--all")),
        )
    _confirm(session, incoming, yes=yes)


def pay_all(session: Session, person: Sequence[str], *, yes: bool) -> None:
    """Show everything that the user owes `person` and how to pay it, then report it as paid.

    The report is sent only with `yes` or after a confirmation, because the user may not have paid
    yet.
    """
    incoming, outgoing = _split(_due_debts(session, person))
    if not outgoing:
        command = _line(session, "receive", incoming, "--money", "--all")
        raise RefusedError(
            _("You owe {who} nothing.", who=_other(incoming[0])),
            _("To confirm that they have paid you: {command}", command=command),
        )
    if yes:
        _report(session, outgoing, yes=True)
        return
    trades = [api.get_trade(session, trade_id) for trade_id in _trade_ids(outgoing)]
    instructions = payment_lines([payment for trade in trades for payment in trade["payments"]])
    if session.can_ask:
        _report(session, outgoing, yes=False, instructions=instructions)
        return
    command = _line(session, "pay", outgoing, "--all", "--yes")
    hint = _("After you have paid: {command}", command=command)
    session.out({"debts": outgoing}, lambda: [*_debt_lines(outgoing), *instructions, hint])


def _confirm(session: Session, debts: _Debts, *, yes: bool) -> None:
    fields = {"who": _other(debts[0]), "price": _total(debts)}
    _preview(session, debts, _("Confirm that {who} has paid you {price}?", **fields), yes=yes)
    trades = [api.trade_step(session, trade_id, "paid", {}) for trade_id in _trade_ids(debts)]
    result = _("Confirmed: {who} has paid you {price} for {items}.", **fields, items=_items(debts))
    session.out({"trades": trades}, lambda: [result])


def _report(
    session: Session, debts: _Debts, *, yes: bool, instructions: Sequence[str] = ()
) -> None:
    name, total = _other(debts[0]), _total(debts)
    unreported = [debt for debt in debts if not debt["said_paid_ms"]]
    if not unreported:
        raise UsageError(_("You have already told {who} that you paid.", who=name))
    question = _("Tell {who} that you have paid {price}?", who=name, price=total)
    _preview(session, debts, question, yes=yes, instructions=instructions)
    trades = []
    for trade_id in _trade_ids(unreported):
        price = _total([debt for debt in debts if debt["trade"] == trade_id])
        text = _("I have paid {price}.", price=price)
        trades.append(api.trade_step(session, trade_id, "pay", {"text": text}))
    result = _(
        "You told {who} that you have paid {price} for {items}. It is settled once they confirm.",
        who=name,
        price=total,
        items=_items(debts),
    )
    session.out({"trades": trades}, lambda: [result])


def _preview(
    session: Session, debts: _Debts, question: str, *, yes: bool, instructions: Sequence[str] = ()
) -> None:
    if session.can_ask and not yes:
        click.echo("\n".join([*_debt_lines(debts), *instructions]))
        agree(question)


def _debt_lines(debts: _Debts) -> list[str]:
    name = _other(debts[0])
    heading = (
        _("{who} owes you:", who=name) if debts[0]["to_you"] else _("You owe {who}:", who=name)
    )
    rows = [[clean(debt["name"] or "?"), _total([debt])] for debt in debts]
    table = formatting.table(["what", ">price"], [*rows, [_("Total"), _total(debts)]])
    return [heading, *table]


def _split(debts: _Debts) -> tuple[_Debts, _Debts]:
    """Return the debts owed to the user, and those that the user owes."""
    incoming = [debt for debt in debts if debt["to_you"]]
    return incoming, [debt for debt in debts if not debt["to_you"]]


def _sums(debts: _Debts) -> Counter[str]:
    sums: Counter[str] = Counter()
    for debt in debts:
        sums[debt["currency"]] += debt["minor"]
    return sums


def _total(debts: _Debts) -> str:
    return " + ".join(formatting.money(minor, currency) for currency, minor in _sums(debts).items())


def _items(debts: _Debts) -> str:
    return ", ".join(clean(debt["name"] or "?") for debt in debts)


def _trade_ids(debts: _Debts) -> list[str]:
    return list(dict.fromkeys(debt["trade"] for debt in debts))


def _other(debt: OwedPaymentJson) -> str:
    return formatting.who(debt["author_name"], debt["author"])


def _line(session: Session, command: str, debts: _Debts, *options: str) -> str:
    return session.line(shlex.join([command, formatting.short(debts[0]["author"]), *options]))
