"""Reader for Google Merchant product feeds: RSS 2.0 or Atom with Google's namespace.

These attributes of https://support.google.com/merchants/answer/7052112 are read:

    title, description, brand, gtin, condition
    product_type, google_product_category   the shop's own product_type is preferred
    price, sale_price                       the sale price applies during its effective
    sale_price_effective_date               period, or always if there is none
    availability                            an unavailable product becomes a `GoneRow`
    expiration_date                         the expiry time of the listing
    quantity, sell_on_google_quantity       from local inventory feeds, 1 by default
    color, size, material, pattern          distinguish variants that have the same title
"""

from __future__ import annotations

import codecs
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from passby.node.features.imports.readers.cell_grid import too_many_rows
from passby.node.features.imports.readers.lot_draft import (
    TEXT_MAX,
    UNSAID_CATEGORY,
    BadRow,
    GoneRow,
    LotDraft,
    ReadOptions,
    category_of,
    condition_of,
    draft_lot,
    name_of,
    naming,
    open_text,
    until_of,
)
from passby.node.features.imports.readers.schemaorg_offer_terms import why_gone
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.html_text import WORD_MAX, clean
from passby.node.parsing.numbers import parse_number, shown
from passby.node.parsing.prices import parse_price
from passby.node.parsing.times import parse_moment
from passby.node.parsing.xml_records import BadXml, XmlRecord, encoding_override, read_records
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

_NAMESPACES: Final = frozenset({"http://base.google.com/ns/1.0", "http://base.google.com/cns/1.0"})
_ITEM_TAGS: Final = frozenset({"item", "entry"})
_VARIANT_ATTRIBUTES: Final = ("color", "size", "material", "pattern")
_CHUNK: Final = 1 << 16
_NO_PRODUCTS: Final = "it contains no products"
_NO_PRODUCTS_HINT: Final = "use a feed with an <item> or <entry> for each product"


def read_merchant_feed(path: Path, reading: ReadOptions) -> Iterator[LotDraft | BadRow]:
    """Return an iterator over the products in a Google Merchant feed.

    Malformed XML or a feed without products gives a single `BadRow`.

    Raises:
        UsageError: the file is unreadable or too large, or has more than `reading.rows_max`
            products.
    """
    open_text(path).close()  # fail early if the file is unreadable or too large
    # Count the titles first. Variants often share a title, and then need longer names.
    title_counts: Counter[str] = Counter()
    try:
        for number, record in enumerate(_records(path), start=1):
            if reading.rows_max is not None and number > reading.rows_max:
                raise too_many_rows(path, reading.rows_max)
            title_counts[_title(record.fields)] += 1
    except BadXml as error:
        reason = f"invalid XML: {error.reason}"
        return iter([BadRow(error.line, reason, error.hint)])
    return (
        _drafts(path, reading, title_counts)
        if title_counts
        else iter([BadRow(1, _NO_PRODUCTS, _NO_PRODUCTS_HINT)])
    )


def _records(path: Path) -> Iterator[XmlRecord]:
    with open_text(path) as file:
        chunks = iter(lambda: file.buffer.read(_CHUNK), b"")
        codec = encoding_override(path)
        if codec is not None:
            chunks = (text.encode() for text in codecs.iterdecode(chunks, codec, "replace"))
        encoding = None if codec is None else "utf-8"
        yield from read_records(chunks, _ITEM_TAGS, spaces=_NAMESPACES, encoding=encoding)


def _drafts(
    path: Path, reading: ReadOptions, title_counts: Counter[str]
) -> Iterator[LotDraft | BadRow]:
    for record in _records(path):
        try:
            yield _draft(record, reading, title_counts)
        except UsageError as error:
            title = shown(_title(record.fields))
            yield BadRow(record.line, f'"{title}": {error.message}', error.hint)


def _title(fields: Mapping[str, str]) -> str:
    return fields.get("title") or fields.get("structured_title/content", "")


def _draft(
    record: XmlRecord, reading: ReadOptions, title_counts: Counter[str]
) -> LotDraft | GoneRow:
    fields = record.fields
    name = name_of(_title(fields))
    if title_counts[_title(fields)] > 1:
        variant_values = [fields[key] for key in _VARIANT_ATTRIBUTES if key in fields]
        name = name_of(", ".join([name, *(value for value in variant_values if value not in name)]))
    brand = clean(fields.get("brand", ""), WORD_MAX) or None
    with naming("gtin"):
        gtin = product_gtin(fields["gtin"], padded=True) if fields.get("gtin") else None
    count = fields.get("quantity") or fields.get("sell_on_google_quantity") or "1"
    with naming("quantity"):
        number = parse_number(count, ".")
        if number.denominator != 1:
            raise UsageError(
                f"{shown(count)} is not a whole number", "enter a whole number of pieces"
            )
    gone_reason, hint = why_gone(fields.get("availability", "")), ""
    expiry = fields.get("expiration_date", "")
    with naming("expiration_date"):
        if expiry and parse_moment(expiry, reading.now_ms, reading.tz) <= reading.now_ms:
            gone_reason, hint = (
                f"its expiration_date {shown(expiry)} is over",
                "change it if the product is available",
            )
    if not number:
        gone_reason = "nothing is left of it"
    if gone_reason is not None:
        reason = f'"{name}": {gone_reason}'
        return GoneRow.of(record.line, reason, name=name, brand=brand, gtin=gtin, hint=hint)
    amount = TypedAmount(int(number), Unit.PIECE)
    price, sale_ends_ms = _price(fields, reading)
    until_ms = until_of(expiry, reading)
    with naming("price"):
        parsed_price = parse_price(price, reading.currency, mark=".").price(amount)
    category = fields.get("product_type") or fields.get("google_product_category", "")
    condition = fields.get("condition", "")
    return draft_lot(
        record.line,
        "offer",
        amount,
        until_ms if sale_ends_ms is None else min(until_ms, sale_ends_ms),
        name=name,
        # A Google category may be given as a bare number, which means nothing to users.
        category=category_of(UNSAID_CATEGORY if category.isdecimal() or not category else category),
        price=parsed_price,
        gtin=gtin,
        brand=brand,
        condition=condition_of(condition) if condition else None,
        text=clean(fields.get("description") or fields.get("summary", ""), TEXT_MAX) or None,
    )


def _price(fields: Mapping[str, str], reading: ReadOptions) -> tuple[str, int | None]:
    """Return a product's current price, and the Unix milliseconds when it changes or None."""
    price, sale = fields.get("price", ""), fields.get("sale_price", "")
    if not (price or sale):
        raise UsageError("price: no value given", "a feed needs <g:price>")
    dates = fields.get("sale_price_effective_date", "")
    if not sale or not dates:
        return sale or price, None
    starts, _, ends = dates.partition("/")
    with naming("sale_price_effective_date"):
        starts_ms = parse_moment(starts.strip(), reading.now_ms, reading.tz)
        ends_ms = parse_moment(ends.strip(), reading.now_ms, reading.tz)
    if starts_ms <= reading.now_ms < ends_ms:
        return sale, ends_ms
    # The regular price applies until the sale begins.
    return price or sale, starts_ms if starts_ms > reading.now_ms else None
