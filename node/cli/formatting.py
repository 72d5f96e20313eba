"""What people read: tables, times, money, distances and short ids."""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from typing import Any, Final

import click

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.cli.framework import clean
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language, gettext_plural
from passby.protocol.i18n import gettext as _

PREFIX_MIN: Final = 6
"""Characters of an id that a person must type at least."""
SHORT_ID: Final = 8
"""Characters of an id that people see."""
MINUTE_S: Final = 60
HOUR_S: Final = 3600
DAY_S: Final = 86_400
FAR_M: Final = 1000
_SKIN: Final = "\U0001f3fb\U0001f3fc\U0001f3fd\U0001f3fe\U0001f3ff"


def now_ms() -> int:
    """Return the time, Unix milliseconds."""
    return time.time_ns() // 1_000_000


def short(identity: str) -> str:
    """Return the beginning of an id."""
    return clean(identity[:SHORT_ID])


def who(name: str | None, key: str | None) -> str:
    """Return a person's name, or the beginning of their key."""
    return clean(name) if name else short(key) if key else _("somebody")


def amount(value: int, unit: str | None) -> str:
    """Return an amount with its unit: "473 ml", "1.5 l"; without a known unit, the number."""
    if not unit:
        return str(value)
    from passby.node.parsing.amounts import TypedAmount
    from passby.node.parsing.display_formatting import show_amount
    from passby.protocol.units import Unit

    try:
        return show_amount(TypedAmount(value, Unit(unit)))
    except ValueError:
        return f"{value} {clean(unit)}"


def money(minor: int, currency: str) -> str:
    """Return money with its currency: "4.00 EUR", "free"."""
    from passby.node.parsing.display_formatting import show_money

    return clean(show_money(minor, currency))  # a peer's currency may be any three characters


def price(terms: dict[str, Any], unit: str, *, is_single: bool = False) -> str:
    """Return a price with what it is for: "4.00 EUR per 946 ml", "2.00 EUR each", "free".

    A price that changes is shown as it is now, with its last step: "2.00 EUR each, free in 3 days".
    """
    knots = terms.get("knots") or []
    ahead = [knot for knot in knots if knot[0] > now_ms()]
    minor = terms["minor"]
    if knots:
        from passby.protocol.price import price_from

        minor = price_from(terms).minor_at(now_ms())
    if minor >= ANY_PRICE_MINOR:
        return _("any price")
    paid = money(minor, terms["currency"])
    then = f", {money(ahead[-1][1], terms['currency'])} {until(ahead[-1][0])}" if ahead else ""
    if not minor:
        return paid + then
    if is_single:
        return paid + then
    per = amount(terms["per_amount"], unit)
    return (
        _("{paid} each", paid=paid)
        if per == amount(1, "H87")
        else _("{paid} per {per}", paid=paid, per=per.removeprefix("1 "))
    ) + then


def category(path: str | None) -> str:
    """Return a category: as it is typed, "tools/ladder"; in another language by its name there."""
    if not path or current_language() == "en":
        return clean(path or "")
    from passby.geo.lexicon.classify import called

    if path == "other":
        return _("other things")
    listed = path if "/" in path else f"{path}/"
    return clean(called(listed, current_language().partition("-")[0]) or path)


def distance(metres: int | None) -> str:
    """Return a distance: "350 m", "1.4 km"."""
    if metres is None:
        return ""
    if metres < FAR_M:
        return f"{metres} m"
    # Not rounded up, as in the reasons of a match, which stand beside it.
    return _("{km}.{tenth} km", km=metres // FAR_M, tenth=metres % FAR_M // 100)


def span(seconds: float) -> str:
    """Return a span of time in its largest unit: "3 min", "5 weeks"."""
    whole = max(0, round(seconds))
    if (weeks := round(whole / (7 * DAY_S))) >= 2:
        return gettext_plural(weeks, "{number} week", "{number} weeks")
    for size, sign in ((DAY_S, ""), (HOUR_S, "h"), (MINUTE_S, "min")):
        if whole >= size:
            count = round(whole / size)
            return f"{count} {sign}" if sign else _days(count)
    return f"{whole} s"


def _days(count: int) -> str:
    return gettext_plural(count, "{number} day", "{number} days")


def every(seconds: int) -> str:
    """Return after how long something comes again, and no rounded number: a month is no 4 weeks."""
    from passby.node.parsing.months import months_in

    if months := months_in(seconds):
        return gettext_plural(months, "{number} month", "{number} months")
    days, rest = divmod(seconds, DAY_S)
    return span(seconds) if rest or days % 7 == 0 or days < 14 else _days(days)


def moment(at_ms: int) -> str:
    """Return a time of day for today, else a date with it, in the machine's own zone."""
    at = time.localtime(at_ms / 1000)
    today = time.localtime()
    same = (at.tm_year, at.tm_yday) == (today.tm_year, today.tm_yday)
    return time.strftime("%H:%M:%S" if same else "%Y-%m-%d %H:%M", at)


def day(at_ms: int) -> str:
    """Return a day on the calendar."""
    from passby.node.parsing.times import from_ms, local_zone

    return from_ms(at_ms, local_zone()).strftime("%Y-%m-%d")


def hour(at_ms: int) -> str:
    """Return a time of day for today, else a date with it; to the minute, for what is planned."""
    said = moment(at_ms)
    return said[:5] if len(said) == len("00:00:00") else said


def window(times: dict[str, int]) -> str:
    """Return a span of time: "18:00 to 20:00", "2026-11-27 13:00 to 17:00", or whole days."""
    from passby.node.parsing.times import from_ms, local_zone, show_hours, show_moment

    ends_ms = (times["from_ms"], times["until_ms"])
    try:
        start, end = (from_ms(at_ms, local_zone()) for at_ms in ends_ms)
    except UsageError:  # beyond the year 9999: a neighbour may write any number
        begins, ends = (show_moment(at_ms, local_zone()) for at_ms in ends_ms)
        return _("{begins} to {ends}", begins=begins, ends=ends)
    if start.hour == start.minute == 0 and (end.hour, end.minute) == (23, 59):
        return show_hours(start, end)
    begins, ends = hour(times["from_ms"]), hour(times["until_ms"])
    day = begins[: -len("00:00")]
    return _("{begins} to {ends}", begins=begins, ends=ends.removeprefix(day))


def place(cell: str) -> str:
    """Return about where a cell is: "Haarlem", or "52.371,4.885" far from any town."""
    from passby.geo.cells import centre_of, parse_cell
    from passby.geo.places.reverse_geocode import place_near

    latitude, longitude = centre_of(parse_cell(cell))
    return place_near(parse_cell(cell)) or f"{latitude:.3f},{longitude:.3f}"


def way(told: dict[str, Any] | None) -> str:
    """Return from where to where a ride goes, and when: ": Haarlem to Utrecht, Fri 08:00"."""
    if not told:
        return ""
    start, goal = told["from"] or "?", told["to"] or "?"
    ends = (
        _("within {start}", start=start)
        if start == goal
        else _("{start} to {goal}", start=start, goal=goal)
    )
    return f": {ends}" + (
        _(", from {hour}", hour=hour(told["window"]["from_ms"])) if told["window"] else ""
    )


def until(at_ms: int | None) -> str:
    """Return when something ends: "in 5 weeks", or "over"; within days, which day and hour."""
    if at_ms is None:
        return ""
    left_s = at_ms / 1000 - time.time()
    if DAY_S <= left_s < 7 * DAY_S:
        return hour(at_ms)  # tomorrow evening is not "in 2 days"
    if span(left_s) == _days(days := round(left_s / DAY_S)):  # German bends this word here
        return gettext_plural(days, "in {number} day", "in {number} days")
    return _("in {span}", span=span(left_s)) if left_s > 0 else _("over")


def width(text: str) -> int:
    """Return how many columns `text` takes."""
    if text.isascii():
        return len(text)
    import unicodedata

    columns, before = 0, ""
    for letter in text:
        is_drawn = unicodedata.category(letter) not in {"Mn", "Me", "Cf"}
        # A joiner makes one emoji of two, and a colour of the skin is part of the person.
        is_part = before == "\N{ZERO WIDTH JOINER}" and not letter.isalpha()
        if is_drawn and not is_part and letter not in _SKIN:
            columns += 2 if unicodedata.east_asian_width(letter) in "WF" else 1
        before = letter
    return columns


def table(
    head: Sequence[str], rows: Sequence[Sequence[str]], *, squeeze: int | None = None
) -> list[str]:
    """Return aligned lines, a row each under the head.

    Args:
        head: the columns' names; one that starts with ">" is aligned to the right.
        rows: the cells.
        squeeze: the column to shorten if the terminal is too narrow.
    """
    titles = [_(name.lstrip(">")) for name in head]
    widths = [
        max(width(title), *(width(row[at]) for row in rows)) if rows else width(title)
        for at, title in enumerate(titles)
    ]
    if squeeze is not None and sys.stdout.isatty():
        import shutil

        over = sum(widths) + 2 * (len(widths) - 1) - shutil.get_terminal_size().columns
        if over > 0:
            widths[squeeze] = max(12, widths[squeeze] - over)

    def line(cells: Sequence[str]) -> str:
        parts = []
        for at, cell in enumerate(cells):
            fitted = _cut(cell, widths[at])
            pad = " " * (widths[at] - width(fitted))
            parts.append(pad + fitted if head[at].startswith(">") else fitted + pad)
        return "  ".join(parts).rstrip()

    return [click.style(line(titles), bold=True), *(line(row) for row in rows)]


def facts(pairs: Sequence[tuple[str, str]]) -> list[str]:
    """Return lines of a label and its value; pairs without a value are left out."""
    kept = [(_(label), value) for label, value in pairs if value]
    wide = max((width(label) for label, _ in kept), default=0)
    return [
        f"  {click.style(label, dim=True)}{' ' * (wide - width(label))}  {value}"
        for label, value in kept
    ]


def count(number: int, one: str, many: str = "") -> str:
    """Return "1 peer", "2 peers"."""
    return f"{number:,} {gettext_plural(number, one, many or one + 's')}"


def _cut(text: str, columns: int) -> str:
    if width(text) <= columns:
        return text
    cut = ""
    for letter in text:
        if width(cut + letter) >= columns:
            break
        cut += letter
    return cut + "…"
