"""Converts between the tagger's fields and the typed parts of a listing."""

from __future__ import annotations

from datetime import datetime, time
from typing import TYPE_CHECKING, Any, Final, cast

from passby.node.nlu.slot_values import typed_amount
from passby.node.parsing.amount_words import CONTAINERS, ENGLISH_CONTAINERS
from passby.node.parsing.amounts import Counted, TypedAmount
from passby.node.parsing.datetime_grammar import Span
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.month_arithmetic import MONTH_S
from passby.node.parsing.offer_sentence import ListingParts, inferred_amount
from passby.node.parsing.prices import TypedPrice
from passby.node.parsing.region import current_region
from passby.node.parsing.sentence_parts import ONE, Sentence
from passby.node.parsing.sentence_per_person_limits import in_unit_of
from passby.node.parsing.sentence_times import Times
from passby.node.parsing.unit_table import Measure, base_unit_of
from passby.node.parsing.word_table_loader import words
from passby.protocol.units import LENGTH_UNITS, MM_PER_METRE, Unit

if TYPE_CHECKING:
    from collections.abc import Mapping

    from passby.node.nlu.parse_result import ReadSentence
    from passby.node.parsing.datetime_grammar import Now

_UNITS: Final = {
    "g": (Unit.GRAM, 1),
    "ml": (Unit.MILLILITRE, 1),
    "m": (Unit.METRE, 1),
    "hour": (Unit.MINUTE, 60),
    "day": (Unit.MINUTE, 1440),
    "seat": (Unit.SEAT, 1),
}
"""Maps the tagger's unit names to a base unit and a size. Any other name counts pieces."""
_OF: Final = words("of von van de")
_ARTICLES: Final = words("the your my der die das de het le la les el los las")
_WITH: Final = words("with mit met avec con for für voor pour para")
_VAGUE_QUANTITIES: Final = words("loads lots heaps tons")
_HOUR_S: Final = 3600
_DAY_S: Final = 86_400


def counted(thing: str) -> tuple[str, str]:
    """Split an item name such as "jars of jam" into its container word and the rest.

    The container is "" if the name does not start with one, or starts with a vague quantity such as
    "loads of".
    """
    first, *rest = thing.split()
    container = first.casefold()
    has_of = len(rest) > 1 and rest[0].casefold() in _OF
    if container not in CONTAINERS or not rest or (container in ENGLISH_CONTAINERS and not has_of):
        return "", thing  # "bar stool"
    name = rest[1:] if has_of else rest
    while len(name) > 1 and name[0].casefold() in _ARTICLES:
        name = name[1:]
    if name[0].casefold() in _WITH:
        return "", thing  # "pots with rosemary"
    return ("" if container in _VAGUE_QUANTITIES else first), " ".join(name)


def quantity(value: float, unit_name: str | None) -> TypedAmount:
    """Convert one of the tagger's amounts, such as 1.5 in "hour", to base units."""
    if unit_name and base_unit_of(unit_name) in (Unit.GRAM, Unit.MILLILITRE, *LENGTH_UNITS):
        return typed_amount(value, unit_name, cast("Measure | None", current_region().measure))
    unit, size = _UNITS.get(unit_name or "", (Unit.PIECE, 1))
    return TypedAmount(round(value * size), unit)


def parts_of(reading: ReadSentence, now: Now, *, lend: bool | None) -> ListingParts:
    """Build the parts of a listing from a tagged sentence.

    Raises:
        UsageError: the per-person limit and the amount are in different units.
    """
    values = reading.values
    unit = values.get("unit")
    amount = quantity(values["amount"], unit) if "amount" in values else None
    name = ""
    if values.get("thing"):
        container, name = counted(str(values["thing"]))
        if container and (amount or ONE).unit is Unit.PIECE:
            count = (amount or ONE).value
            is_vague = amount is None and container.casefold() in ENGLISH_CONTAINERS
            if not (is_vague and container.endswith("s")):  # "jars of jam" gives no number
                amount = Counted.of(count, f"{count} {container}")
    price = _price(values, amount)
    per_person = quantity(values["at_most"], unit) if "at_most" in values else None
    total = amount or inferred_amount(price, per_person)
    stated = Sentence(name, total, price, per_person=per_person and in_unit_of(total, per_person))
    return ListingParts(stated, _times(values, now), lend, amount is not None, open_name=name)


def _price(values: Mapping[str, Any], amount: TypedAmount | None) -> TypedPrice | None:
    if "price" not in values:
        return None
    price, per = TypedPrice(values["price"], values.get("currency", "EUR")), values.get("per")
    is_several = amount is not None and amount.value > 1
    if not per or per == "all" or values.get("per_unit") == "weekend":
        return price._replace(per="all" if is_several or per else None)
    is_seat = amount is not None and amount.unit is Unit.SEAT
    return price._replace(per=quantity(per, values.get("per_unit", "seat" if is_seat else None)))


def _times(values: Mapping[str, Any], now: Now) -> Times:
    def instant(moment: str, *, is_end: bool = False) -> int:
        parsed = datetime.fromisoformat(moment)
        if is_end and "T" not in moment:
            parsed = datetime.combine(parsed, time.max)
        return to_ms(parsed.replace(tzinfo=now.tz))

    start, end = values.get("at") or values.get("from"), values.get("until")
    span = None
    if start and end:
        span = Span(instant(start), instant(end, is_end=True))
    elif start:  # "from six" lasts until midnight
        span = Span(instant(start), instant(start if "at" in values else start[:10], is_end=True))
    every_s = values.get("months", 0) * MONTH_S or values.get("every", 0) * _DAY_S
    return Times(
        "",
        until_ms=instant(end, is_end=True) if end and not start else None,
        span=span,
        is_moment=span is not None and span.is_moment,
        lent_s=round(values["lasts"] * _HOUR_S) if "lasts" in values else None,
        every_s=every_s or None,
    )


def values_of(parts: ListingParts, now: Now) -> dict[str, Any]:
    """Return the parts of a listing as the fields of `ReadSentence.values`."""
    stated, times = parts.stated, parts.times
    values: dict[str, Any] = {"thing": stated.name}
    if parts.has_amount:
        values["amount"], values["unit"] = _in_tagger_unit(stated.amount)
    if stated.per_person is not None:
        values["at_most"], values["unit"] = _in_tagger_unit(stated.per_person)
    if (price := stated.price) is not None and price.minor:
        values["price"] = price.minor
        if price.currency != "EUR":
            values["currency"] = price.currency
        if isinstance(price.per, TypedAmount):
            values["per"], values["per_unit"] = _in_tagger_unit(price.per)
        elif price.per:
            values["per"] = price.per
    if times.span is not None:
        start, end = (iso_time(at_ms, now) for at_ms in times.span)
        values |= {"at": start} if start == end else {"from": start, "until": end}
    if times.until_ms is not None:
        values["until"] = iso_time(times.until_ms, now)
    if times.lent_s is not None:
        values["lasts"] = _whole(times.lent_s / _HOUR_S)
    if times.every_s is not None:
        values["every"] = round(times.every_s / _DAY_S)
    return values


def iso_time(at_ms: int, now: Now) -> str:
    """Format a local time as "2026-12-25T18:30", or as a date if it starts or ends a day."""
    moment = from_ms(at_ms, now.tz).isoformat()[:16]
    return moment[:10] if moment.endswith(("T00:00", "T23:59")) else moment


def _in_tagger_unit(amount: TypedAmount) -> tuple[float, str]:
    if amount.unit is Unit.MILLIMETRE:
        return _whole(amount.value / MM_PER_METRE), "m"
    if amount.unit is Unit.MINUTE:
        name = "hour" if amount.value % _UNITS["day"][1] else "day"
    else:
        name = next((name for name, (unit, __) in _UNITS.items() if unit is amount.unit), "piece")
    return _whole(amount.value / _UNITS.get(name, (None, 1))[1]), name


def _whole(value: float) -> float:
    return int(value) if value.is_integer() else value
