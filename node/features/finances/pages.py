"""Web pages and fragments that show debts, monthly totals and the savings from a trade."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Any, Final, NamedTuple

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.finances.api import FinancesFeature
from passby.node.features.finances.totals import month_of
from passby.node.web import formatting
from passby.node.web.formatting import owing, sum_of
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

SHOWN_MONTHS: Final = 24
"""Number of months on the money page, so that each of the last 12 has its previous year."""
_BAR: Final = 100
"""Width of the longest bar in the charts on the money page, in SVG user units."""


class MoneyLine(NamedTuple):
    """One debt or deal in a list on the money page. `path` links to its trade."""

    author: str
    heading: str
    text: str
    path: str


class MoneyMonth(NamedTuple):
    """One month on the money page: a summary (`says`), bars for income and spending, and deals."""

    name: str
    says: str
    bars: tuple[int, int]
    lines: list[MoneyLine]


async def money(visit: RequestContext) -> Response:
    """Render the money page, with outstanding debts and the totals for each month."""
    asked = visit.node.feature(FinancesFeature)
    owed, totals = await asked.owed(), await asked.totals()
    debts, now = owed["debts"], month_of(visit.now_ms, visit.zone)
    sums = next((one["sums"] for one in totals["months"] if one["month"] == now), None)
    return await visit.page(
        "money",
        heading=_balance(debts),
        due=[_debt(one) for one in debts if one["due"]],
        later=[_debt(one) for one in debts if not one["due"]],
        sums=list(_figures(sums)) if sums else [],
        months=list(_months(visit, totals)),
        year=await _year(visit),
    )


def _balance(debts: list[dict[str, Any]]) -> str:
    """Summarise the due debts in a sentence, leaving out those the user claims to have paid."""
    due = [one for one in debts if one["due"]]
    to_you = [one for one in due if one["to_you"]]
    by_you = [one for one in due if not one["to_you"] and not one["said_paid_ms"]]
    if to_you and by_you:
        return _(
            "You owe {out}, and {back} is owed to you", out=sum_of(by_you), back=sum_of(to_you)
        )
    if len({one["author"] for one in to_you or by_you}) == 1:
        return owing(to_you or by_you)
    if to_you:
        return _("Neighbours owe you {money}", money=sum_of(to_you))
    if by_you:
        return _("You owe {money}", money=sum_of(by_you))
    return _("Nothing is due yet") if len(due) < len(debts) else _("Nothing is left to pay")


def _debt(debt: dict[str, Any]) -> MoneyLine:
    thing = debt["name"] or _("Something")
    if debt["refund"]:
        text = _("{thing} has gone back, and the money has not", thing=thing)
    elif debt["said_paid_ms"]:
        text = _("{thing}: it is not confirmed yet", thing=thing)
    else:
        text = thing
    return MoneyLine(debt["author"], owing([debt]), text, f"/trade/{debt['trade']}")


def _months(visit: RequestContext, totals: dict[str, Any]) -> Iterator[MoneyMonth]:
    months = totals["months"][:SHOWN_MONTHS]
    both = [[one["sums"][kind] for kind in ("earned", "spent")] for one in months]
    found = [one for month in both for sums in month for one in sums]
    # The bars show only the currency with the largest sum. The text lists all currencies.
    most = max(found, key=lambda one: one["minor"], default={"minor": 0, "currency": ""})

    def bar(sums: list[dict[str, Any]]) -> int:
        minor = sum(one["minor"] for one in sums if one["currency"] == most["currency"])
        return int(-(-_BAR * minor // most["minor"])) if minor else 0

    lines: dict[str, list[MoneyLine]] = {}
    for deal in totals["deals"]:
        lines.setdefault(month_of(deal["at_ms"], visit.zone), []).append(_deal(visit, deal))
    for one, (earned, spent) in zip(months, both, strict=True):
        year, number = one["month"].split("-")
        parts = (
            _("{money} earned", money=sum_of(earned)) if earned else "",
            _("{money} spent", money=sum_of(spent)) if spent else "",
        )
        yield MoneyMonth(
            f"{formatting.month(int(number))} {year}",
            ", ".join(filter(None, parts)) or _("all without money"),
            (bar(earned), bar(spent)),
            lines.get(one["month"], []),
        )


def _deal(visit: RequestContext, deal: dict[str, Any]) -> MoneyLine:
    who = deal["author_name"] or _("a neighbour")
    paid = formatting.money(deal["minor"], deal["currency"]) if deal["minor"] else ""
    says = {
        "earned": _("{money} from {who}", money=paid, who=who),
        "spent": _("{amount} to {who}", amount=paid, who=who),
        "gave": _("given to {who}", who=who),
        "got": _("a gift from {who}", who=who),
        "lent": _("lent to {who}", who=who),
        "borrowed": _("borrowed from {who}", who=who),
        "swapped": _("swapped with {who}", who=who),
    }[deal["kind"]]
    text = f"{says}, {formatting.ago(deal['at_ms'], visit.now_ms, visit.zone)}"
    return MoneyLine(
        deal["author"], deal["name"] or _("Something"), text, f"/trade/{deal['trade']}"
    )


def _figures(sums: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield (formatted value, label) for each non-zero total."""
    names = {"earned": _("earned"), "saved": _("saved"), "spent": _("spent")}
    for name, text in names.items():
        if found := [one for one in sums[name] if one["minor"]]:
            yield sum_of(found), text
    counts = sums["counts"]
    if given := counts["gave"] + counts["earned"] + counts["lent"]:
        yield str(given), gettext_plural(given, "thing to neighbours", "things to neighbours")
    if got := counts["got"] + counts["spent"] + counts["borrowed"]:
        yield str(got), gettext_plural(got, "thing from neighbours", "things from neighbours")


async def _year(visit: RequestContext) -> list[tuple[str, str]]:
    year = datetime.fromtimestamp(visit.now_ms / 1000, visit.zone).year
    from_ms = int(datetime(year, 1, 1, tzinfo=visit.zone).timestamp() * 1000)
    totals = await visit.node.feature(FinancesFeature).totals(from_ms)
    if not (met := len(totals["people"])):
        return []
    people = gettext_plural(met, "neighbour met", "neighbours met")
    return [*_figures(totals["sums"]), (str(met), people)]


async def _on_things(visit: RequestContext) -> Markup:
    """Render the user's all-time totals, with a link to the money page."""
    sums = (await visit.node.feature(FinancesFeature).totals())["sums"]
    return visit.piece("money_brought", sums=list(_figures(sums)))


async def _on_trade(visit: RequestContext, trade: dict[str, Any]) -> Markup:
    """Render the savings from a delivered trade and this year's totals, for the trade's page."""
    if not visit.is_owner or not (trade["fulfilled"] or any(one["due"] for one in trade["debts"])):
        return Markup("")
    saved = None
    for deal in visit.node.feature(FinancesFeature).deals_of(trade["id"]):
        if kept := deal["saved_minor"]:
            paid, currency = deal["minor"], deal["currency"]
            saved = {
                "share": _BAR * paid // (paid + kept),
                "paid": formatting.money(paid, currency),
                "kept": formatting.money(kept, currency),
                "first": formatting.money(paid + kept, currency),
            }
    return visit.piece("money_saved", saved=saved, year=await _year(visit))


async def _on_home(visit: RequestContext) -> Markup:
    return visit.piece("money_row") if visit.is_owner else Markup("")


PATHS: Final[list[Path]] = [("GET", "/money", money)]
SLOTS: Final[Slots] = {"things-brought": _on_things, "trade-end": _on_trade, "home_ways": _on_home}
