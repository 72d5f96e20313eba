"""Localised formatting of money, amounts, times and distances for the web app.

Examples: "€3", "tomorrow at 17:30", "3 minutes' walk". Parameters that end in `_ms` are Unix times
in milliseconds, and are displayed in the time zone `zone`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, Final

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.api.listing_types import LotJson
from passby.node.parsing import display_formatting as formats
from passby.node.parsing.amounts import TypedAmount, show_amount
from passby.node.parsing.region import conventions
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.price import price_from
from passby.protocol.units import Unit

_TABLES: Final = tables(__file__)

_WEEKDAYS: Final = tuple(lines_of(_TABLES["weekdays"]).values())
_MONTHS: Final = tuple(lines_of(_TABLES["months"]).values())
_WALKING_M_PER_MIN: Final = 80
_WALK_MAX_MINUTES: Final = 30
"""Longest walk, in minutes, that is shown as a walking time. Longer distances are shown in km."""
_WEEK_DAYS: Final = 7
_OMIT_YEAR_WITHIN_DAYS: Final = 90
"""Dates within this many days of today are shown without a year.

In December, "4 January" is unambiguous.
"""
_WEEKDAY_LETTERS: Final = 2
"""Number of letters in an abbreviated weekday name."""
_CONDITIONS: Final = lines_of(_TABLES["conditions"])


def money(minor: int, currency: str) -> str:
    """Format minor units with a currency symbol: "€3", "$3.50", or in German "3,50 €"."""
    return formats.money_with_sign(minor, currency)


def plain_money(minor: int, currency: str, point: str = "") -> str:
    """Format minor units as a plain number for a bank transfer form: "1800.50".

    `point` is the decimal separator, and defaults to that of the current language.
    """
    digits = formats.money_digits(minor, currency)
    return digits.replace(conventions().decimal, point) if point else digits


def sum_of(debts: Iterable[Mapping[str, Any]]) -> str:
    """Format the total of some API debt records, with one sum per currency, or "" if none."""
    sums = Counter[str]()
    for debt in debts:
        sums[debt["currency"]] += debt["minor"]
    return _(" and ").join(money(minor, currency) for currency, minor in sums.items())


def owing(debts: Sequence[Mapping[str, Any]]) -> str:
    """Return a sentence that states who owes whom how much, or who has reported paying.

    `debts` must not be empty, and must all be owed in the same direction.
    """
    names = dict.fromkeys(debt["author_name"] or _("a neighbour") for debt in debts)
    people, owed = _(" and ").join(names), sum_of(debts)
    is_paid = all(debt["said_paid_ms"] for debt in debts)
    if debts[0]["to_you"]:
        if is_paid:
            return _("{who} marked {money} as paid", who=people, money=owed)
        return _("{who} owes you {money}", who=people, money=owed)
    if is_paid:
        return _("You have paid {who} {money}", who=people, money=owed)
    return _("You owe {who} {money}", who=people, money=owed)


def amount(value: int, unit: str) -> str:
    """Format a quantity with its unit, such as "200 ml". Pieces have no unit: "4"."""
    if unit == Unit.PIECE.value:
        return formats.integer(value)
    try:
        return formats.show_amount(TypedAmount(value, Unit(unit)))
    except ValueError:
        return f"{formats.integer(value)} {unit}"


def typed_amount(value: int, unit: str) -> str:
    """Format a quantity as the value of a form field. It is exact, and the same in every locale."""
    return str(value) if unit == Unit.PIECE.value else show_amount(TypedAmount(value, Unit(unit)))


def number(value: float, digits: int = 1) -> str:
    """Format a number with at most `digits` decimal places: "21.5", or in German "21,5"."""
    return formats.number(value, digits)


def quantity(value: int, unit: str) -> str:
    """Format a quantity that stands on its own, so pieces are named too: "6 pieces", "200 ml"."""
    if unit == Unit.PIECE.value:
        return gettext_plural(value, "{number} piece", "{number} pieces")
    return amount(value, unit)


def joined(*parts: str | None) -> str:
    """Join the non-empty parts of a summary line: "6 pieces · €1.80"."""
    return " · ".join(part for part in parts if part)


def price_tag(lot: LotJson, now_ms: int) -> str:
    """Return the current price label of an offer, or "" if the listing accepts any price.

    The label says what the price is for, unless the offer is a single item: "€4", "€2 each",
    "€2 / kg", "€5 for 3", "€2 for 10 kg". Other labels are "Free", "Swap", "Free to borrow" and
    "€3 to borrow". A trailing "↓" means that the price will fall.
    """
    curve = price_from(lot["price"])
    minor = curve.minor_at(now_ms)
    if minor >= ANY_PRICE_MINOR:
        return ""
    is_loan = bool(lot.get("lent_s"))
    if not minor:
        return _("Swap") if lot.get("swap") else _("Free to borrow") if is_loan else _("Free")
    label = _with_priced_amount(money(minor, curve.currency), lot)
    if is_loan:
        label = _("{price} to borrow", price=label)
    will_fall = any(at_ms > now_ms and later_minor < minor for at_ms, later_minor in curve.knots)
    return label + (" ↓" if will_fall else "")


def _with_priced_amount(price: str, lot: LotJson) -> str:
    per_amount, unit = lot["price"]["per_amount"], lot["unit"]
    # A paused, reserved or sold offer has no remaining stock.
    stock = lot["remaining"] or lot.get("listed") or per_amount
    if unit in {Unit.PIECE.value, Unit.SEAT.value} and per_amount == 1:
        return price if stock == 1 else _("{price} each", price=price)
    priced = amount(per_amount, unit)
    if unit in set(Unit) - {Unit.PIECE}:
        sold_in = lot["price"].get("sold_in")
        priced = formats.priced_amount(TypedAmount(per_amount, Unit(unit)), sold_in)
    count, _space, symbol = priced.partition(" ")
    if count == "1" and symbol and stock != per_amount:
        return f"{price} / {symbol}"
    return _("{price} for {amount}", price=price, amount=priced)


def clock(at: datetime) -> str:
    """Format the time of day: "17:30" or "5:30 pm"."""
    return formats.clock(at)


def day(at: datetime, now: datetime) -> str:
    """Format a date relative to `now`: "today", "Saturday" or "22 October"."""
    days = (at.date() - now.date()).days
    if -1 <= days <= 1:
        return (_("yesterday"), _("today"), _("tomorrow"))[days + 1]
    if 1 < days < _WEEK_DAYS or -_WEEK_DAYS < days < 0:
        return _(_WEEKDAYS[at.weekday()])
    if conventions().date_order == "mdy":
        day_and_month, year = f"{month(at.month)} {at.day}", f", {at.year}"
    else:
        day_and_month, year = _("{day} {month}", day=at.day, month=month(at.month)), f" {at.year}"
    is_near = at.year == now.year or abs(days) < _OMIT_YEAR_WITHIN_DAYS
    return day_and_month if is_near else day_and_month + year


def month(number: int) -> str:
    """Return the localised name of a month, numbered from 1 to 12."""
    return _(_MONTHS[number - 1])


def weekday(at: datetime) -> str:
    """Return the localised name of the day of the week: "Saturday"."""
    return _(_WEEKDAYS[at.weekday()])


def moment(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a day and time, such as "today at 17:30", or "later" if it is out of range."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    if at is None or now is None:
        return _("later")
    return _("{day} at {time}", day=day(at, now), time=clock(at))


def about(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format an estimated time, such as "Monday at about 17:20", or "" if it is out of range."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    if at is None or now is None:
        return ""
    return _("{day} at about {time}", day=day(at, now), time=clock(at))


def until(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a deadline: "until 20:00" if it is today, otherwise like "until Saturday"."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    if at is None or now is None:
        return ""
    if at.date() == now.date():
        return _("until {time}", time=clock(at))
    return _("until {day}", day=day(at - timedelta(minutes=1), now))


def last_day(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format the last day before a deadline: "yesterday" or "3 May"."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    return "" if at is None or now is None else day(at - timedelta(minutes=1), now)


def back(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format the return deadline of a loan: "until Saturday", or "overdue since ..." if past."""
    if at_ms >= now_ms:
        return until(at_ms, now_ms, zone)
    return _("overdue since {time}", time=ago(at_ms, now_ms, zone))


def names_hour(at_ms: int, zone: tzinfo) -> bool:
    """Return whether a deadline appears to have an explicitly chosen time of day.

    That is the case if it falls on a whole minute other than 00:00 or 23:59.
    """
    at = _to_local(at_ms, zone)
    return at is not None and not at_ms % 60_000 and f"{at:%H:%M}" not in {"00:00", "23:59"}


def due(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a handover deadline: "Sunday at 11:00" if a time was chosen, else like `until`."""
    return (moment if names_hour(at_ms, zone) else until)(at_ms, now_ms, zone)


def ago(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a past time: as a clock time ("12:04") if it is today, otherwise as a day."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    if at is None or now is None:
        return ""
    return clock(at) if at.date() == now.date() else day(at, now)


def short_moment(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a future time compactly: "17:30" today, "Sa 17:30" this week, else "22.10."."""
    at, now = _to_local(at_ms, zone), _to_local(now_ms, zone)
    if at is None or now is None:
        return _("later")
    if at.date() == now.date():
        return clock(at)
    if at - now < timedelta(days=_WEEK_DAYS):
        weekday_abbreviation = _(_WEEKDAYS[at.weekday()])[:_WEEKDAY_LETTERS]
        return weekday_abbreviation if at.hour == 0 else f"{weekday_abbreviation} {clock(at)}"
    if conventions().date_separator == "/":
        return formats.numeric_date(at, with_year=False)
    return f"{at.day}.{at.month}."


def offset_ms(at_ms: int, zone: tzinfo) -> int:
    """Return the UTC offset of `zone` at the time `at_ms`, in milliseconds."""
    at = _to_local(at_ms, zone)
    offset = at.utcoffset() if at is not None else None
    return 0 if offset is None else round(offset.total_seconds() * 1000)


def length(seconds: int) -> str:
    """Format a duration in rounded minutes, hours, days or weeks: "2 days", "3 weeks"."""
    hours = round(seconds / 3600)
    days = round(hours / 24)
    if days >= 2 * _WEEK_DAYS and not days % _WEEK_DAYS:
        return gettext_plural(days // _WEEK_DAYS, "{number} week", "{number} weeks")
    if days and not hours % 24:
        return gettext_plural(days, "{number} day", "{number} days")
    if hours:
        return gettext_plural(hours, "{number} hour", "{number} hours")
    return gettext_plural(max(1, round(seconds / 60)), "{number} minute", "{number} minutes")


def condition(name: str | None) -> str:
    """Return the localised label for an item's condition, or "" if it is missing or unknown."""
    return _(_CONDITIONS[name]) if name in _CONDITIONS else ""


def span(from_ms: int, until_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a time range: "today, 18:00 to 20:00"."""
    start, end, now = (_to_local(time_ms, zone) for time_ms in (from_ms, until_ms, now_ms))
    if start is None or end is None or now is None:
        return ""
    if start.date() == end.date():
        if f"{start:%H:%M}-{end:%H:%M}" == "00:00-23:59":
            return day(start, now)
        return _("{day}, {start} to {end}", day=day(start, now), start=clock(start), end=clock(end))
    return _("{start} to {end}", start=day(start, now), end=day(end, now))


def walk(metres: int | None) -> str:
    """Format a distance: "around the corner", "5 minutes' walk" or "4 km". None gives ""."""
    if metres is None:
        return ""
    minutes = round(metres / _WALKING_M_PER_MIN)
    if minutes <= 1:
        return _("around the corner")
    if minutes <= _WALK_MAX_MINUTES:
        return gettext_plural(minutes, "{number} minute’s walk", "{number} minutes’ walk")
    return formats.long_distance(metres)


def _to_local(at_ms: int, zone: tzinfo) -> datetime | None:
    """Convert Unix milliseconds to local time, or return None if out of range (after 9999)."""
    try:
        return datetime.fromtimestamp(at_ms / 1000, zone)
    except (OverflowError, OSError, ValueError):
        return None
