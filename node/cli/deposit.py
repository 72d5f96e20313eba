"""The deposit of a loan, which a listing states in its description."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from passby.node.cli.framework import Session, clean
from passby.protocol.errors import LocalError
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


def deposit_of(lot: Mapping[str, Any]) -> str:
    """Return the deposit as the lender wrote it, such as "20.00 EUR", or "" if there is none."""
    match = _DEPOSIT.search(lot["text"] or "") if lot["lent_s"] else None
    return clean(match[1] or match[2]) if match else ""


def deposit_facts(session: Session, trade: TradeJson) -> list[tuple[str, str]]:
    """Return a labelled line for each loan in a trade that has a deposit, saying when it is due."""
    facts = []
    for leg in trade["legs"]:
        if not leg["lent_s"] or (leg["released"] and not leg["handed_over"]):
            continue
        try:
            # The entry is the version that was agreed on. The listing may have been edited since.
            payload = session.get(f"/v1/ledger/entries/{leg['lot']}")["payload"] or {}
        except LocalError:
            continue  # the offer has been pruned
        if money := deposit_of({"text": payload.get("text"), "lent_s": leg["lent_s"]}):
            facts.append((_("deposit"), _due_text(leg, money)))
    return facts


def _due_text(leg: LegJson, money: str) -> str:
    if leg["returned"]:
        return _("{money}, to be paid back now that the item is returned", money=money)
    if leg["handed_over"]:
        return _("{money}, due at pickup and paid back on return", money=money)
    return _("{money}, due at pickup", money=money)
