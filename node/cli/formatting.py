"""Formatting of tables, times, money, distances and ids for terminal output."""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import click

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.cli.framework import clean
from passby.node.parsing import display_formatting as formats
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language, gettext_plural, use_catalogue, use_formats
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from datetime import datetime

    from passby.node.api.listing_types import WayJson
    from passby.node.parsing.listing_types import PriceJson, WindowJson

PREFIX_MIN: Final = 6
"""Minimum number of hex digits that the user must type to abbreviate an id."""
SHORT_ID: Final = 8
"""Number of hex digits shown of an id."""
MINUTE_S: Final = 60
HOUR_S: Final = 3600
DAY_S: Final = 86_400
FAR_M: Final = 1000
_SKIN_TONES: Final = "\U0001f3fb\U0001f3fc\U0001f3fd\U0001f3fe\U0001f3ff"


def now_ms() -> int:
    """Return the current Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


def short(identity: str) -> str:
    """Return the first `SHORT_ID` characters of an id, sanitised for the terminal."""
    return clean(identity[:SHORT_ID])


def who(name: str | None, key: str | None) -> str:
    """Return a person's display name, falling back to their abbreviated key, then "somebody"."""
    return clean(name) if name else short(key) if key else _("somebody")


def amount(value: int, unit: str | None) -> str:
    """Format a quantity in base units for display, such as "473 ml" or "10 lb".

    Without a unit, only the number is returned. An unknown unit code is appended as it is.
    """
    if not unit:
        return str(value)
    from passby.node.parsing.amounts import TypedAmount
    from passby.protocol.units import Unit

    try:
        return formats.show_amount(TypedAmount(value, Unit(unit)))
    except ValueError:
        return f"{value} {clean(unit)}"


def typed_amount(value: int, unit: str | None) -> str:
    """Format a quantity as an argument for a command in a hint. It is the same in every locale."""
    with use_catalogue(None), use_formats(None):
        return amount(value, unit)


def money(minor: int, currency: str) -> str:
    """Format a sum in minor units (cents) for display, such as "4.00 EUR", or "free" for zero."""
    return clean(
        formats.show_money(minor, currency)
    )  # a peer can send any three characters as currency


def typed_money(minor: int, currency: str) -> str:
    """Format a sum as an argument for a command in a hint. It is the same in every locale."""
    with use_catalogue(None), use_formats(None):
        return money(minor, currency)


def price(terms: PriceJson, unit: str, *, is_single: bool = False) -> str:
    """Format a listing's price terms, such as "4.00 EUR per 946 ml", "2.00 EUR each" or "free".

    A price that changes over time is shown at its current value, followed by its final value if
    that is still to come: "2.00 EUR each, free in 3 days". `is_single` omits the "each" or "per"
    part.
    """
    knots = terms.get("knots") or []
    future_knots = [knot for knot in knots if knot[0] > now_ms()]
    minor = terms["minor"]
    if knots:
        from passby.protocol.price import price_from

        minor = price_from(terms).minor_at(now_ms())
    if minor >= ANY_PRICE_MINOR:
        return _("any price")
    paid = money(minor, terms["currency"])
    final_price = (
        f", {money(future_knots[-1][1], terms['currency'])} {until(future_knots[-1][0])}"
        if future_knots
        else ""
    )
    if not minor:
        return paid + final_price
    if is_single:
        return paid + final_price
    per = _priced_amount(terms, unit)
    return (
        _("{paid} each", paid=paid)
        if per == amount(1, "H87")
        else _("{paid} per {per}", paid=paid, per=per.removeprefix("1 "))
    ) + final_price


def _priced_amount(terms: PriceJson, unit: str) -> str:
    from passby.node.parsing.amounts import TypedAmount
    from passby.protocol.units import Unit

    if unit not in list(Unit):
        return amount(terms["per_amount"], unit)
    return formats.priced_amount(TypedAmount(terms["per_amount"], Unit(unit)), terms.get("sold_in"))


def category(path: str | None) -> str:
    """Format a listing's category for display in the current language.

    English shows the category's path, such as "tools/ladder". Other languages show its translated
    name.
    """
    if not path or current_language() == "en":
        return clean(path or "")
    from passby.geo.lexicon.classify import called

    if path == "other":
        return _("other items")
    lexicon_path = path if "/" in path else f"{path}/"
    return clean(called(lexicon_path, current_language().partition("-")[0]) or path)


def distance(metres: int | None) -> str:
    """Format a distance in metres, such as "350 m", "1.4 km" or "0.9 mi". Returns "" for None."""
    return "" if metres is None else formats.distance(metres)


def span(seconds: float) -> str:
    """Format a duration, rounded to a single unit, such as "3 min" or "5 weeks"."""
    whole_s = max(0, round(seconds))
    if (weeks := round(whole_s / (7 * DAY_S))) >= 2:
        return gettext_plural(weeks, "{number} week", "{number} weeks")
    for unit_s, symbol in ((DAY_S, ""), (HOUR_S, "h"), (MINUTE_S, "min")):
        if whole_s >= unit_s:
            count = round(whole_s / unit_s)
            return f"{count} {symbol}" if symbol else _days(count)
    return f"{whole_s} s"


def _days(count: int) -> str:
    return gettext_plural(count, "{number} day", "{number} days")


def every(seconds: int) -> str:
    """Format the interval of a repeating offer, such as "1 month" or "20 days".

    Unlike `span`, this does not round whole months or whole days to weeks.
    """
    from passby.node.parsing.month_arithmetic import months_in

    if months := months_in(seconds):
        return gettext_plural(months, "{number} month", "{number} months")
    days, rest = divmod(seconds, DAY_S)
    return span(seconds) if rest or days % 7 == 0 or days < 14 else _days(days)


def moment(at_ms: int) -> str:
    """Format a timestamp in local time: with seconds if it is today, and else with the date."""
    at = _local(at_ms)
    if at is None:
        return f"{at_ms} ms"
    return formats.clock(at, with_seconds=True) if _is_today(at) else formats.date_time(at)


def _local(at_ms: int) -> datetime | None:
    """Convert Unix milliseconds to local time, or return None if they are beyond the year 9999."""
    from datetime import datetime

    from passby.node.parsing.times import local_zone

    try:
        return datetime.fromtimestamp(at_ms / 1000, local_zone())
    except (OverflowError, OSError, ValueError):
        return None


def _is_today(at: datetime) -> bool:
    return at.date() == at.now(at.tzinfo).date()


def day(at_ms: int) -> str:
    """Format a timestamp as a local date, such as "2026-12-24" or "12/24/2026"."""
    from passby.node.parsing.times import from_ms, local_zone

    return formats.numeric_date(from_ms(at_ms, local_zone()))


def hour(at_ms: int) -> str:
    """Format a scheduled time in local time, to the minute, with the date unless it is today."""
    at = _local(at_ms)
    return formats.clock(at) if at is not None and _is_today(at) else moment(at_ms)


def window(times: WindowJson) -> str:
    """Format a time range with `from_ms` and `until_ms`, such as "2026-11-27 13:00 to 17:00".

    A range that starts today reads "today 18:00 to 20:00", so that it is not taken for daily hours.
    A range of whole days is shown as dates.
    """
    from passby.node.parsing.times import from_ms, local_zone

    ends_ms = (times["from_ms"], times["until_ms"])
    try:
        start, end = (from_ms(at_ms, local_zone()) for at_ms in ends_ms)
    except UsageError:  # a peer can send a timestamp beyond the year 9999
        begins, ends = (formats.moment(at_ms, local_zone()) for at_ms in ends_ms)
        return _("{begins} to {ends}", begins=begins, ends=ends)
    if start.hour == start.minute == 0 and (end.hour, end.minute) == (23, 59):
        return " - ".join(dict.fromkeys(map(formats.numeric_date, (start, end))))
    ends = formats.clock(end) if start.date() == end.date() else hour(times["until_ms"])
    begins = hour(times["from_ms"])
    if _is_today(start):
        begins = _("today {time}", time=begins)
    return _("{begins} to {ends}", begins=begins, ends=ends)


def place(cell: str) -> str:
    """Return the name of the place near an H3 cell, or its coordinates if none is nearby.

    Examples are "Haarlem" and "52.371,4.885".
    """
    from passby.geo.cells import centre_of, parse_cell
    from passby.geo.places.reverse_geocode import place_near

    latitude, longitude = centre_of(parse_cell(cell))
    return place_near(parse_cell(cell)) or f"{latitude:.3f},{longitude:.3f}"


def way(told: WayJson | None) -> str:
    """Format a ride's route and departure time as a suffix for a listing's name.

    An example is ": Haarlem to Utrecht, from 08:00". `told` is the route, from the `way` field of a
    listing or of an offer in a trade. Returns "" if it is None.
    """
    if not told:
        return ""
    start, destination = told["from"] or "?", told["to"] or "?"
    route = (
        _("within {start}", start=start)
        if start == destination
        else _("{start} to {goal}", start=start, goal=destination)
    )
    return f": {route}" + (
        _(", from {hour}", hour=hour(told["window"]["from_ms"])) if told["window"] else ""
    )


def until(at_ms: int | None) -> str:
    """Format a deadline relative to now, such as "in 5 weeks", or "over" if it has passed.

    A deadline between one and seven days away is shown as a date and time. Returns "" for None.
    """
    if at_ms is None:
        return ""
    left_s = at_ms / 1000 - time.time()
    if DAY_S <= left_s < 7 * DAY_S:
        return hour(at_ms)  # rounding could turn tomorrow evening into "in 2 days"
    if span(left_s) == _days(days := round(left_s / DAY_S)):  # German inflects "days" after "in"
        return gettext_plural(days, "in {number} day", "in {number} days")
    return _("in {span}", span=span(left_s)) if left_s > 0 else _("over")


def width(text: str) -> int:
    """Return the number of terminal columns that `text` occupies."""
    if text.isascii():
        return len(text)
    import unicodedata

    columns, previous = 0, ""
    for letter in text:
        is_visible = unicodedata.category(letter) not in {"Mn", "Me", "Cf"}
        # An emoji after a zero-width joiner, or a skin tone modifier, merges with the previous
        # emoji.
        is_joined = previous == "\N{ZERO WIDTH JOINER}" and not letter.isalpha()
        if is_visible and not is_joined and letter not in _SKIN_TONES:
            columns += 2 if unicodedata.east_asian_width(letter) in "WF" else 1
        previous = letter
    return columns


def table(
    head: Sequence[str], rows: Sequence[Sequence[str]], *, squeeze: int | None = None
) -> list[str]:
    """Format a table as lines with aligned columns, starting with a bold header line.

    Args:
        head: the column headings, which are translated. A leading ">" right-aligns the column.
        rows: the cells of each row.
        squeeze: the index of the column to truncate if the terminal is too narrow.
    """
    titles = [_(name.lstrip(">")) for name in head]
    widths = [
        max(width(title), *(width(row[column]) for row in rows)) if rows else width(title)
        for column, title in enumerate(titles)
    ]
    if squeeze is not None and sys.stdout.isatty():
        import shutil

        overflow = sum(widths) + 2 * (len(widths) - 1) - shutil.get_terminal_size().columns
        if overflow > 0:
            widths[squeeze] = max(12, widths[squeeze] - overflow)

    def line(cells: Sequence[str]) -> str:
        parts = []
        for column, cell in enumerate(cells):
            fitted = _truncate(cell, widths[column])
            pad = " " * (widths[column] - width(fitted))
            parts.append(pad + fitted if head[column].startswith(">") else fitted + pad)
        return "  ".join(parts).rstrip()

    return [click.style(line(titles), bold=True), *(line(row) for row in rows)]


def facts(pairs: Sequence[tuple[str, str]]) -> list[str]:
    """Format `(label, value)` pairs as aligned lines, skipping pairs with an empty value.

    The labels are translated.
    """
    rows = [(_(label), value) for label, value in pairs if value]
    label_width = max((width(label) for label, _ in rows), default=0)
    return [
        f"  {click.style(label, dim=True)}{' ' * (label_width - width(label))}  {value}"
        for label, value in rows
    ]


def count(number: int, one: str, many: str = "") -> str:
    """Format a number with a translated singular or plural noun, such as "1 peer" or "2 peers".

    `one` is the singular. `many` is the plural, which defaults to the singular plus "s".
    """
    return f"{formats.integer(number)} {gettext_plural(number, one, many or one + 's')}"


def _truncate(text: str, columns: int) -> str:
    if width(text) <= columns:
        return text
    prefix = ""
    for letter in text:
        if width(prefix + letter) >= columns:
            break
        prefix += letter
    return prefix + "…"
