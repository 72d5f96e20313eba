"""Recurring purchases, such as a weekly vegetable box, which run as automatic saved searches."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from passby.node.api import market_endpoints as api
from passby.node.cli import formatting
from passby.node.cli.framework import Session, run_instead
from passby.node.cli.option_parsers import amount_option, deal_in, in_unit, price_in
from passby.node.cli.resolve_names import is_named, which, without_joining
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.sentence_times import Times, take_times
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

if TYPE_CHECKING:
    from collections.abc import Sequence

_DAYS_MAX: Final = 366
"""Longest interval that a saved search supports."""


def _times(text: str) -> Times:
    return take_times(text, Now(formatting.now_ms(), local_zone()))


def has_interval(words: Sequence[str]) -> bool:
    """Return whether `words` contain an interval such as "every week" or "monthly"."""
    try:
        return _times(" ".join(words)).every_s is not None
    except (UsageError, OverflowError, ValueError):  # not a valid date
        return False


def order_regularly(
    session: Session,
    words: Sequence[str],
    *,
    every: str | None,
    price: str | None,
    amount: str | None,
    measure: str | None,
    yes: bool,
) -> None:
    """Save a search that buys an item at a fixed interval, after a confirmation unless `yes`.

    The price limit defaults to the current price of the matching offer. `every` is the `--every`
    value. Without it, the interval must be in `words`.

    Raises:
        UsageError: the interval is invalid or names a day or time, or no price limit is known.
    """
    times = _times(" ".join(words))
    if every is not None and times.every_s is not None:
        raise UsageError(_("Give the interval only once."))
    days = _days(times if every is None else _interval_option(every), every or " ".join(words))
    _check_no_dates(times, " ".join(words))
    tokens = times.text.split()
    deal = deal_in(session, tokens)
    name = without_joining([word.strip(",") for word in deal.words])
    if not name:
        raise UsageError(_("What do you want to buy?"), session.line("buy eggs --every 7"))
    quantity = deal.amount if amount is None else amount_option(session, amount, measure)
    price = price or price_in(session, tokens).text or None
    options: dict[str, Any] = {"amount": quantity and formatting.amount(*quantity[:2])}
    if is_named(session, "take", name):
        lot = api.get_lot(session, which(session, "take", name))
        name = (
            [lot["name"]] if lot["name"] else name
        )  # with a category, the name is not parsed again
        default = lot["minimum"] if lot["unit"] == Unit.PIECE else lot["remaining"]
        count = default if quantity is None else in_unit(quantity, lot["unit"])
        options = {"amount": formatting.amount(count, lot["unit"]), "category": lot["category"]}
        terms = lot["price"]
        total_minor = -(-terms["minor"] * count // terms["per_amount"])
        price = price or f"{formatting.money(total_minor, terms['currency'])} in all"
    run_instead(
        session,
        ["wish", "save"],
        name=tuple(name),
        price=price,
        buy=True,
        every=days,
        yes=yes,
        **options,
    )


def _interval_option(every: str) -> Times:
    """Parse an `--every` value: a number of days, or words such as "week" or "2 weeks"."""
    text = f"{every} days" if every.strip().isdecimal() else every
    times = _times(text) if has_interval([text]) else _times(f"every {text}")
    return times._replace(every_s=None) if times.text.strip() else times


def _days(times: Times, typed: str) -> int:
    _check_no_dates(times, typed)
    days = round((times.every_s or 0) / formatting.DAY_S)
    if not 1 <= days <= _DAYS_MAX:
        raise UsageError(
            _("An order must repeat every 1 to {most} days.", most=_DAYS_MAX),
            _("Give the number of days, such as --every 7"),
        )
    return days


def _check_no_dates(times: Times, typed: str) -> None:
    if times.span or times.until_ms or times.lent_s or times.other_days:
        raise UsageError(
            _(
                "A recurring order starts now and can't have a fixed day or an end date: “{text}”.",
                text=typed,
            ),
            _("Give the number of days, such as --every 7"),
        )
