"""The return date of a loan request: `--return-by`, typed dates and the lender's consent."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, agree
from passby.node.cli.option_parsers import moment_option
from passby.node.parsing._message_text import sent_times
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.display_formatting import named_day
from passby.node.parsing.times import local_zone, show_until
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.listing_types import LotJson
    from passby.node.api.trade_types import LegJson, ProposeFields, StepFields, TradeJson

_DUE_TOLERANCE_MS: Final = 3_600_000
"""Milliseconds within which a requested return time counts as equal to a loan's due time."""
_DAY_MS: Final = 86_400_000

option = click.option(
    "--return-by",
    metavar="TIME",
    help="For a loan: the return date that you suggest. The price stays the same.",
)


def field(return_by: str | None) -> ProposeFields:
    """Return the field of a proposal for the value of `--return-by`."""
    return {} if return_by is None else {"return_by_ms": moment_option(return_by)}


def implied_ms(lot: LotJson, dates: str | None) -> int | None:
    """Return the end of the period in `dates`, such as "this weekend", if a loan ends otherwise."""
    from passby.node.parsing.sentence_times import take_times
    from passby.node.parsing.sentence_to_lot import lent_until_ms

    if not dates or not lot["lent_s"]:
        return None
    now_ms = formatting.now_ms()
    try:
        times = take_times(dates, Now(now_ms, local_zone()))
    except (UsageError, OverflowError, ValueError):  # not a valid date
        return None
    span, from_ms, until_ms = times.span, now_ms, times.until_ms
    if span is not None:
        from_ms = max(span.from_ms, now_ms)
        until_ms = span.until_ms if span.until_ms - span.from_ms > _DAY_MS else until_ms
    until_ms = from_ms + times.lent_s * 1000 if times.lent_s else until_ms
    due_ms = lent_until_ms(lot, now_ms) or from_ms + lot["lent_s"] * 1000
    return None if until_ms is None or abs(until_ms - due_ms) < _DUE_TOLERANCE_MS else until_ms


def sentence(return_ms: int) -> str:
    return _("Suggested return date: {day}", day=named_day(return_ms, local_zone())) + "."


def in_message(text: str | None, return_ms: int | None) -> str | None:
    """Add a return date to the message of a bid, which has no trade to agree on it in yet."""
    if return_ms is None:
        return text
    wish = _("I’d like to return it by {day}.", day=sent_times.stamp(return_ms, local_zone()))
    return f"{wish} {text or ''}".strip()


def argument(return_ms: int | None) -> str:
    """Return the option that repeats a return date in a suggested command, with a leading space."""
    return f" --return-by {shlex.quote(show_until(return_ms, local_zone()))}" if return_ms else ""


def _awaited_ms(trade: TradeJson) -> int | None:
    returns = trade.get("return_date")
    return returns["suggested_ms"] if returns and not returns["by_you"] else None


def typed_ms(trade: TradeJson, text: str) -> int:
    """Parse a return date, or "agree" for the one that the other party has suggested."""
    if text != "agree":
        return moment_option(text)
    if (return_ms := _awaited_ms(trade)) is None:
        raise UsageError(_("Nobody has suggested a return date."))
    return return_ms


def consent(session: Session, trade: TradeJson) -> StepFields:
    """Show the borrower's return date and the fee, and return the field that agrees to the date."""
    if (return_ms := _awaited_ms(trade)) is None:
        return {}
    if session.can_ask:
        minor, currency = trade["view"]["prices_minor"][0], trade["legs"][0]["currency"] or ""
        agree(
            _(
                "Lend it until {day} ({price})?",
                day=named_day(return_ms, local_zone()),
                price=formatting.money(minor, currency),
            )
        )
    return {"return_by_ms": return_ms}


def loan_period(trade: TradeJson, leg: LegJson) -> str:
    """Return the end of a trade's summary line that says how long a loan lasts, or ""."""
    if not leg["lent_s"]:
        return ""
    returns, start_ms = trade.get("return_date"), leg["handed_over_ms"] or 0
    due_ms = leg["back_by_ms"] or (returns and returns["agreed_ms"])
    if due_ms and due_ms != start_ms + leg["lent_s"] * 1000:
        return _(", lent until {day}", day=named_day(due_ms, local_zone()))
    return _(", lent for {span}", span=formatting.span(leg["lent_s"]))
