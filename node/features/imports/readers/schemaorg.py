"""Reader for schema.org JSON-LD. Each Offer becomes an offer and each Demand a request.

`jsonld_graph` finds these objects, including within products, lists and catalogues. `offer_terms`
parses their prices. The following properties are read:

    itemOffered                     name, description, category, brand, gtin, gtin8 to gtin14,
                                    itemCondition, expires, and compatible products from
                                    isAccessoryOrSparePartFor and isConsumableFor
    inventoryLevel,                 value, minValue, unitCode (UN/CEFACT Recommendation 20).
    eligibleQuantity                The default is one piece
    availability                    an unavailable offer becomes a `GoneRow`
    businessFunction                a sale, a rental for the eligibleDuration, or a request
    price with priceCurrency, or    per referenceQuantity. Without one, the price is per piece
    priceSpecification              or seat, or for the whole of a measured amount
    validThrough, priceValidUntil   the listing expires at the earliest of these
    availabilityStarts, ...Ends     together, the pickup window
    availableAtOrFrom, areaServed   geo, or a GeoCircle
    acceptedPaymentMethod
    seller, offeredBy, customer     the name

Fields that schema.org lacks are read from PropertyValue objects in the `additionalProperty` of the
entry or its item: bestBefore, neededUntil, window, step, place, swap ("6 pieces of food/eggs"),
fits, lend ("1 day"), perPerson, perDay, carryTo and priceTerms. The last describes a price that
changes over time, and overrides all other prices.

Times may be relative, so that a document stays valid. An ISO 8601 duration ("P5W") counts from
`Reading.now_ms`, and phrases are parsed as on the command line ("tomorrow 18:00-20:00").

Numbers are parsed exactly from their text, never as floats.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Any, Final

import msgspec

from passby.node.features.imports.readers.cell_grid import too_many_rows
from passby.node.features.imports.readers.jsonld_graph import (
    JsonEntry,
    JsonGraph,
    JsonNumber,
    Offered,
    graph_of,
    json_entries,
    many,
    maybe_object,
    number_in,
    object_in,
    one,
    scripts_in,
    text_in,
)
from passby.node.features.imports.readers.lot_draft import (
    UNSAID_CATEGORY,
    BadRow,
    GoneRow,
    LatLon,
    LotDraft,
    Reading,
    SideName,
    category_of,
    condition_of,
    draft_lot,
    exported_id,
    fits_of,
    known_as,
    latlon_of,
    name_of,
    naming,
    open_text,
    text_of,
    until_of,
    way_of,
)
from passby.node.features.imports.readers.number_conventions import TableHabits
from passby.node.features.imports.readers.offer_terms import (
    asked,
    begins_ms,
    code_in,
    deal_of,
    gone,
    measured,
    said_lent_s,
)
from passby.node.features.imports.readers.table_cells import IMPORT_PAY_MAX, CellParsers
from passby.node.parsing.ambiguity import UNKNOWN
from passby.node.parsing.amounts import TypedAmount, amount_in
from passby.node.parsing.charset import encoding_of
from passby.node.parsing.gtin import parse_gtin
from passby.node.parsing.html_text import NAME_MAX, WORD_MAX, clean
from passby.node.parsing.numbers import shown
from passby.node.parsing.prices import parse_terms
from passby.node.parsing.times import parse_moment, parse_until
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Window
from passby.protocol.price import Price
from passby.protocol.units import SYMBOL, Unit

_GTINS: Final = ("gtin", "gtin13", "gtin14", "gtin12", "gtin8")


def read_schemaorg(path: Path, reading: Reading) -> Iterator[LotDraft | BadRow]:
    """Return an iterator over the listings in a JSON-LD file, or in HTML that embeds JSON-LD.

    Raises:
        UsageError: the file is unreadable, has too many offers, or is a page without JSON-LD.
    """
    with open_text(path) as file:
        # JSON must be UTF-8 (https://www.rfc-editor.org/rfc/rfc8259#section-8.1), but some editors
        # save UTF-16. With any other encoding, only the entries with invalid bytes fail.
        codec = encoding_of(path).codec
        if codec.startswith(("utf-16", "utf-32")):
            text = file.buffer.read().decode(codec, "replace")
        else:
            text = file.read()
    if not text.lstrip("\ufeff \t\r\n").startswith("<"):
        text = text.removeprefix("\ufeff")
        if reading.rows_max is not None and _has_more(text, reading.rows_max):
            raise too_many_rows(path, reading.rows_max)
        return _drafts(text, reading)
    within = scripts_in(text)
    if within is None:
        raise UsageError(
            f"{path.name} is a page without schema.org data",
            "ask the shop for a product feed, or write a table",
        )
    return _drafts(within, reading)


def _has_more(text: str, most: int) -> bool:
    """Return whether a JSON-LD document contains more than `most` offers."""
    if text.count("price") <= most:
        return False  # every offer contains the word "price"
    entries = (each.value for each in json_entries(text) if isinstance(each, JsonEntry))
    graph = JsonGraph()
    offered = (found for value in entries for found in _offered(value, graph))
    return next(islice(offered, most, None), None) is not None


def _drafts(text: str, reading: Reading) -> Iterator[LotDraft | BadRow]:
    """Yield a parsed row for each offer or demand in a JSON-LD document, without duplicates.

    If the document has none, yields one `BadRow` that explains why its first entry is not an offer.
    """
    entries = json_entries(text)
    graph = graph_of(
        text, (each.value for each in json_entries(text) if isinstance(each, JsonEntry))
    )
    parse = CellParsers(reading, TableHabits(UNKNOWN, UNKNOWN, frozenset()))
    met: set[tuple[tuple[str, int], LotDraft]] = set()
    nothing: BadRow | None = None
    is_empty = True
    for number, entry in enumerate(entries, start=1):
        if isinstance(entry, BadRow):
            yield entry
            return
        found = None
        for found in _offered(entry.value, graph):
            row = _row(entry.line, number, found, reading, parse)
            if found.known_by is not None and isinstance(row, LotDraft):
                known = (found.known_by, msgspec.structs.replace(row, line=0))
                if known in met:
                    continue
                met.add(known)
            is_empty = False
            yield row
        if found is None and nothing is None:
            first = one(entry.value)
            what = shown(" ".join(map(text_in, many(first.get("@type")))))
            nothing = BadRow(entry.line, f'entry {number}: its @type is "{what}"', _WHAT_IS_A_LOT)
    if is_empty and nothing is not None:
        yield nothing


_WHAT_IS_A_LOT: Final = "give schema.org's Offer or Demand, or a Product with its offers"


def _offered(value: Any, graph: JsonGraph) -> Iterator[Offered]:
    """Yield the offers in a top-level JSON entry.

    An entry that is not an object is yielded under the key "", for `_row` to report as an error.
    """
    if isinstance(value, Mapping):
        yield from graph.offered(value)
    elif isinstance(value, list) and value and all(isinstance(each, Mapping) for each in value):
        for each in value:
            yield from graph.offered(each)
    else:
        yield Offered({"": value}, {})


# --- A single offer or demand ---


def _row(
    line: int, number: int, found: Offered, reading: Reading, parse: CellParsers
) -> LotDraft | BadRow:
    """Convert an offer or demand to a listing draft, or to a `BadRow` that explains the error."""
    try:
        if "" in found.terms:
            raise UsageError("the entry is not an object", "write it as {...}, with an @type")
        if not found.terms:
            what = shown(" ".join(map(text_in, many(found.item.get("@type")))))
            named = shown(text_in(found.item.get("name")))
            raise UsageError(f'its @type is "{what}", and "{named}" has no offers', _WHAT_IS_A_LOT)
        return known_as(_exported(found.terms), _draft(line, number, found, reading, parse))
    except UsageError as error:
        name = text_in(found.item.get("name"))
        named = f'"{shown(name)}": ' if name and found.terms else ""
        return BadRow(line, f"entry {number}: {named}{error.message}", error.hint)


def _exported(terms: Mapping[str, Any]) -> str | None:
    return exported_id([text_in(terms.get("@id"))])


def _draft(
    line: int, number: int, found: Offered, reading: Reading, parse: CellParsers
) -> LotDraft | GoneRow:
    thing = found.terms
    item = _item(thing) or found.item
    deal = deal_of(thing, item)
    side = deal.side
    name = name_of(_named(found, item))
    extra = _extra(item) | _extra(thing)
    brand = clean(text_in(item.get("brand")), WORD_MAX) or None
    gtin = _gtin(item) or _gtin(thing)
    why = hint = None
    if side == "offer":
        why = gone(thing) or _none_left(thing, item)
        if why is None and (why := _not_now(thing, reading)) is not None:
            hint = "change the date if it is on offer now"
    if why is not None:
        unit = _unit(thing, item)
        reason = f'entry {number}: "{shown(name)}": {why}'
        return GoneRow.of(
            line, reason, name=name, unit=unit, brand=brand, gtin=gtin, hint=hint or ""
        )
    with naming("price"):
        terms = None
        if not extra.get("priceterms"):
            terms = asked(thing, deal, extra.get("lend", ""), reading)
    amount, minimum = _quantity(thing, item, side, terms.price.per if terms else None)
    with naming("price"):
        price = terms.price.price(amount) if terms else _terms(extra["priceterms"], amount, reading)
    point, radius_m = _where(thing)
    category = _first(thing, item, "category")
    condition = text_in(_first(thing, item, "itemCondition"))
    extra["bestbefore"] = (
        extra.get("neededuntil", "")
        if side == "request"
        else extra.get("bestbefore") or text_in(item.get("expires"))
    )
    said = parse.fields(lambda column: extra.get(column.replace("_", ""), ""), amount)
    return draft_lot(
        line,
        side,
        amount,
        _until_ms(thing, terms.until if terms else "", side, reading),
        **{
            **said,
            "minimum": minimum,
            "window": said.get("window") or _window(thing, reading),
            "pay": _pay(thing),
            "fits": fits_of((*said.get("fits", ()), *_fitted(item))),
            "radius_m": said.get("radius_m") if radius_m is None else radius_m,
        },
        name=name,
        category=category_of(text_in(category) or UNSAID_CATEGORY),
        price=price,
        gtin=gtin,
        brand=brand,
        condition=condition_of(condition) if condition else None,
        text=text_of(
            text_in(_first(thing, item, "description")), is_own=_exported(thing) is not None
        ),
        lent_s=terms.lent_s if terms else said_lent_s(extra.get("lend", ""), reading),
        at=point,
        place=(clean(extra.get("place", ""), NAME_MAX) or None) if point is None else None,
        who=_who(thing),
    )


def _item(thing: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the product that an offer describes. A bundle becomes one product named "A + B"."""
    items = many(thing.get("itemOffered"))
    if not items:
        bundle = [part for part in many(thing.get("includesObject")) if isinstance(part, Mapping)]
        names = [_counted(part) for part in bundle]
        return {"name": " + ".join(names)} if names else {}
    if len(items) > 1:
        first = object_in(items[0], "itemOffered") if isinstance(items[0], Mapping) else {}
        return {**first, "name": " + ".join(filter(None, map(text_in, items)))}
    item = items[0]
    named = isinstance(item, str) and not isinstance(item, JsonNumber)
    return {"name": item} if named else object_in(item, "itemOffered")


def _counted(part: Mapping[str, Any]) -> str:
    """Return the name of one part of a bundle, with its count: "6 x Egg cup".

    See https://schema.org/TypeAndQuantityNode.
    """
    count, name = text_in(part.get("amountOfThisGood")), text_in(part.get("typeOfGood"))
    return f"{count} x {name}" if name and count not in ("", "1") else name


def _named(found: Offered, item: Mapping[str, Any]) -> str:
    """Return a listing's name: that of the product, plus the offer's if there are several offers."""
    name, own = text_in(item.get("name")), text_in(found.terms.get("name"))
    if found.among > 1 and own and name.casefold() != own.casefold():
        return own if name.casefold() in own.casefold() else f"{name}, {own}"
    return name or own


# --- Quantity and validity period ---


def _stock(thing: Mapping[str, Any], item: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the `inventoryLevel` as a QuantitativeValue, even if it is written as a number."""
    level = one(_first(thing, item, "inventoryLevel"))
    if isinstance(level, str):
        return {"value": level}
    return maybe_object(level, "inventoryLevel")


def _unit(thing: Mapping[str, Any], item: Mapping[str, Any]) -> Unit:
    """Return the base unit of an offer, even if its stock is zero. Defaults to pieces."""
    spec = one(thing.get("priceSpecification"))
    priced = spec.get("referenceQuantity") if isinstance(spec, Mapping) else None
    for quantity in (_stock(thing, item), one(thing.get("eligibleQuantity")), one(priced)):
        if isinstance(quantity, Mapping) and quantity.get("valueReference") is None:
            unit = text_in(quantity.get("unitCode")) or text_in(quantity.get("unitText"))
            if unit:
                return amount_in(Fraction(1000), code_in(unit)).unit
    return Unit.PIECE


def _quantity(
    thing: Mapping[str, Any], item: Mapping[str, Any], side: SideName, priced: object
) -> tuple[TypedAmount, int]:
    """Return the amount offered or wanted, and the minimum per trade in base units.

    If no amount is given, it defaults to the minimum, then to the quantity that the price refers to
    (`priced`), then to one piece.
    """
    eligible = maybe_object(thing.get("eligibleQuantity"), "eligibleQuantity")
    stock = _stock(thing, item)
    of = stock if stock and side == "offer" else eligible or stock
    with naming("quantity"):
        least = measured(eligible, ("minValue",)) or measured(stock, ("minValue",))
        amount = measured(of, ("value", "maxValue")) or least
        if amount is None:
            amount = priced if isinstance(priced, TypedAmount) else TypedAmount(1, Unit.PIECE)
        if least is not None and least.unit is not amount.unit:
            raise UsageError("minValue is in another kind of unit", "use one unit for both")
    return amount, least.value if least else 1


def _none_left(thing: Mapping[str, Any], item: Mapping[str, Any]) -> str | None:
    """Return a sold-out message if an offer's `inventoryLevel` is zero, or else None."""
    left = text_in(_stock(thing, item).get("value"))
    if not left or left.strip("0."):
        return None
    return f"nothing is left of it: 0 {SYMBOL[_unit(thing, item)]}"


def _not_now(thing: Mapping[str, Any], reading: Reading) -> str | None:
    """Return a message if an offer has expired or is not valid yet, or None if it is current."""
    begins = text_in(thing.get("validFrom"))
    with naming("validFrom"):
        if begins and begins_ms(begins, reading) > reading.now_ms:
            return f"it is not on offer before {shown(begins)}"
    for field in _ENDS:
        text = text_in(thing.get(field))
        with naming(field):
            if text and _end_ms(field, text, reading) <= reading.now_ms:
                return f'{field}: "{shown(text)}" is over'
    return None


_ENDS: Final = ("validThrough", "availabilityEnds", "priceValidUntil")


def _end_ms(field: str, text: str, reading: Reading) -> int:
    if field == "priceValidUntil":
        # https://schema.org/priceValidUntil is a date, so a time of 00:00 means the whole day.
        text = re.sub(r"[T ]00:00(?::00(?:\.0+)?)?(?:Z|[+-][0-9:]+)?$", "", text)
    return parse_moment(text, reading.now_ms, reading.tz)


def _until_ms(thing: Mapping[str, Any], price_until: str, side: SideName, reading: Reading) -> int:
    """Return a listing's expiry in Unix milliseconds, or the default if none is given.

    An offer expires when its validity, its availability or its price ends, whichever is first.
    """
    if side == "request":
        with naming("validThrough"):
            ends = text_in(thing.get("validThrough")) or text_in(thing.get("availabilityEnds"))
            return until_of(ends, reading)
    found = []
    for field in _ENDS:
        text = text_in(thing.get(field))
        if text:
            with naming(field):
                found.append(_end_ms(field, text, reading))
    if price_until:
        found.append(parse_moment(price_until, reading.now_ms, reading.tz))
    return min(found) if found else until_of("", reading)


def _terms(words: str, amount: TypedAmount, reading: Reading) -> Price:
    """Parse the `priceTerms` property, which describes a price that changes over time."""
    return parse_terms(words, amount, reading.now_ms, reading.tz, reading.currency, reading.measure)


def _fitted(item: Mapping[str, Any]) -> Iterator[str]:
    """Yield the names of the products for which an item is a spare part or a consumable."""
    for key in ("isAccessoryOrSparePartFor", "isConsumableFor"):
        found = item.get(key)
        for product in found if isinstance(found, list) else [found]:
            yield text_in(product)


def _where(thing: Mapping[str, Any]) -> tuple[LatLon | None, int | None]:
    """Return an entry's coordinates and radius in metres. Either is None if not given."""
    for key in ("availableAtOrFrom", "areaServed"):
        place = one(thing.get(key))
        if not isinstance(place, Mapping):
            continue
        with naming(key):
            geo = maybe_object(place.get("geo"), "geo") or place
            middle = maybe_object(geo.get("geoMidpoint"), "geoMidpoint") or geo
            lat, lon = text_in(middle.get("latitude")), text_in(middle.get("longitude"))
            radius = text_in(geo.get("geoRadius"))
            radius_m = None
            if radius:
                radius_m = int(number_in(radius.removesuffix("m").strip()))
            if lat or lon:
                return latlon_of(lat, lon), radius_m
    return None, None


def _window(thing: Mapping[str, Any], reading: Reading) -> Window | None:
    starts, ends = text_in(thing.get("availabilityStarts")), text_in(thing.get("availabilityEnds"))
    if not (starts and ends):
        return None
    with naming("availability"):
        start_ms = parse_moment(starts, reading.now_ms, reading.tz)
        end_ms = parse_until(ends, reading.now_ms, reading.tz)
        if end_ms < start_ms:
            raise UsageError("it ends before it starts", "exchange the two")
        return Window(start_ms, end_ms)


def _gtin(thing: Mapping[str, Any]) -> str | None:
    for key in _GTINS:
        text = text_in(thing.get(key))
        if text:
            with naming(key):
                return parse_gtin(text, padded=True)
    return None


def _pay(thing: Mapping[str, Any]) -> tuple[str, ...]:
    ways = thing.get("acceptedPaymentMethod")
    found = [text_in(way) for way in (ways if isinstance(ways, list) else [ways])]
    words = [way_of(way) for way in found if way]
    return tuple(dict.fromkeys(words))[:IMPORT_PAY_MAX]


def _who(thing: Mapping[str, Any]) -> str | None:
    for key in ("seller", "offeredBy", "customer"):
        name = clean(text_in(thing.get(key)), WORD_MAX)
        if name:
            return name
    return None


def _extra(thing: Mapping[str, Any]) -> dict[str, str]:
    """Return an object's `additionalProperty` values by name.

    Names are in lower case, without underscores or spaces.
    """
    listed = thing.get("additionalProperty")
    found: dict[str, str] = {}
    for each in listed if isinstance(listed, list) else [listed]:
        if isinstance(each, Mapping):
            name = text_in(each.get("propertyID")) or text_in(each.get("name"))
            value = text_in(each.get("value"))
            if name and value:
                found[name.casefold().replace("_", "").replace(" ", "")] = value
    return found


def _first(thing: Mapping[str, Any], item: Mapping[str, Any], key: str) -> Any:
    return thing[key] if thing.get(key) is not None else item.get(key)
