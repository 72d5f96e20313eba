"""The deposit of a loan. Listings from older nodes can state it only in their description."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.trade_types import LegJson, TradeJson

_WORD: Final = r"\b(?:deposit|kaution|pfand|borg|caution|fianza)\b"
_NUMBER: Final = r"[0-9]+(?:[.,][0-9]+){0,3}"
_CURRENCY: Final = r"(?:[€$£¥₹]|(?-i:[A-Z]{3})\b|euros?\b|dollars?\b|pounds?\b)"
_MONEY: Final = rf"(?:{_NUMBER}\s?{_CURRENCY}|{_CURRENCY}\s?{_NUMBER})"
_DEPOSIT: Final = re.compile(
    rf"(?<!no ){_WORD}(?::| of| von)?\s?({_MONEY})|({_MONEY})\s{_WORD}", re.IGNORECASE
)


def money_option(text: str, currency: str) -> int:
    """Parse a sum of money into minor units, raising `UsageError` unless it is in `currency`."""
    from passby.node.parsing.prices import parse_money

    minor, typed = parse_money(text, currency)
    if typed != currency:
        raise UsageError(
            _("This listing is priced in {currency}, not {typed}.", currency=currency, typed=typed)
        )
    return minor


def deposit_argument(minor: int | None, currency: str) -> str:
    """Return the `--deposit` option with a leading space, or "" if there is no deposit."""
    from passby.node.parsing.prices import show_money

    return f" --deposit {show_money(minor, currency).replace(' ', '')}" if minor else ""


def deposit_of(lot: Mapping[str, Any]) -> str:
    """Return a listing's deposit, such as "20.00 EUR", or "" if there is none."""
    if lot.get("deposit_minor"):
        return formatting.money(lot["deposit_minor"], lot["price"]["currency"])
    match = _DEPOSIT.search(lot["text"] or "") if lot["lent_s"] else None
    return clean(match[1] or match[2]) if match else ""


def deposit_facts(session: Session, trade: TradeJson) -> list[tuple[str, str]]:
    """Return a labelled line for each loan in a trade that has a deposit, saying when it is due."""
    facts, deposits = [], trade.get("deposits", [])
    for deposit in deposits:
        facts.append((_("deposit"), clean(deposit["words"])))
        for step in deposit["steps"]:
            option = step.removeprefix("deposit-")
            line = session.line(f"trade deposit {formatting.short(trade['id'])} --{option}")
            facts.append(("", _("to record the payment: {command}", command=line)))
    for leg in trade["legs"]:
        if not leg["lent_s"] or (leg["released"] and not leg["handed_over"]):
            continue
        if any(deposit["number"] == leg["number"] for deposit in deposits):
            continue
        try:
            # The entry is the version that was agreed on. The listing may have been edited since.
            payload = admin_endpoints.get_entry(session, leg["lot"])["payload"]
        except LocalError:
            continue  # the offer has been pruned
        text = payload.get("text") if isinstance(payload, dict) else None
        if money := deposit_of({"text": text, "lent_s": leg["lent_s"]}):
            facts.append((_("deposit"), _due_text(leg, money)))
    return facts


def _due_text(leg: LegJson, money: str) -> str:
    if leg["returned"]:
        return _("{money}, to be paid back now that the item is returned", money=money)
    if leg["handed_over"]:
        return _("{money}, due at pickup and paid back on return", money=money)
    return _("{money}, due at pickup", money=money)
