"""Rows that belong to one article: its sizes and colours, and what a shop writes only once for it.

    Article;Size;Price          Article - colour;Price          Article;Size;Price;Surcharge
    Shirt;S;5                   Shirt;                          Shirt;"S;M";5;
         ;M;6                   Shirt - red;5                        ;M;;1

Shops write so, and so do spreadsheets where cells were merged. Each variant becomes a row that says
all of itself: "Shirt, M".
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from itertools import chain, pairwise
from typing import Final

from passby.node.features.imports.readers.draft import BadRow
from passby.node.features.imports.readers.grid import GridRow
from passby.node.features.imports.readers.layout import Layout, is_gone, said
from passby.node.features.imports.readers.titles import ONLY_ONE

_SHARED: Final = ("category", "brand", "text", "condition", "currency", "until", "who", "format")
"""Fields of the first row that hold for the variants below it, too, where those say nothing."""
_PARTED: Final = re.compile(r"\s*(?:[-–—:,(/|]|$)")
"""What stands between the name of an article and that of its variant."""
_PLAIN: Final = re.compile(r"-?[0-9]{1,12}(?:[.,][0-9]{1,2})?")


def with_articles(rows: Iterable[GridRow | BadRow], layout: Layout) -> Iterator[GridRow | BadRow]:
    """Yield rows that each name their article, and how it differs from others of that name."""
    name, price = layout.columns.get("name"), layout.columns.get("price")
    if name is None or price is None:
        yield from rows
        return
    used = [column.place for column in layout.columns.values()]
    above: GridRow | None = None
    for row, below in pairwise(chain(rows, (None,))):
        if not isinstance(row, GridRow):
            if row is not None:
                yield row
            continue
        after = below if isinstance(below, GridRow) else GridRow(0, ())
        own, differs = row.cell(name.place), _differing(row, layout)
        article, next_name = above.cell(name.place) if above else "", after.cell(name.place)
        if not own and not any(map(row.cell, used)):
            continue  # such as one more picture of the article
        if not own and article and differs and above:
            yield _filled(row, above, layout).with_cell(name.place, f"{article}, {differs}")
            continue
        next_differs = "" if next_name else _differing(after, layout)
        if own:
            above = row
        has_variants = own and (next_differs or _is_variant(next_name, own))
        lists_all = ";" in differs and ";" not in _differing(after, layout)
        if has_variants and (lists_all or not row.cell(price.place)):
            continue  # it only says what its variants share
        is_named = any(map(row.cell, layout.variants))
        if own and differs and (is_named or own in (article, next_name) or next_differs):
            yield row.with_cell(name.place, f"{own}, {differs}")
        else:
            yield row


def _differing(row: GridRow, layout: Layout) -> str:
    """Return in what a row differs from others of its article: "M, red"."""
    found = map(row.cell, layout.varying)
    return ", ".join(each for each in found if each and said(each) not in ONLY_ONE)


def _filled(row: GridRow, above: GridRow, layout: Layout) -> GridRow:
    """Return a variant with what its article says for it; of a hidden article, none is shown."""
    shared = [layout.columns[field].place for field in _SHARED if field in layout.columns]
    for place in shared:
        row = row.with_cell(place, row.cell(place) or above.cell(place))
    for state in layout.states:
        is_hidden = is_gone(above.cell(state.place)) and "surcharge" in layout.columns
        if not row.cell(state.place) or (is_hidden and not is_gone(state.title.text)):
            row = row.with_cell(state.place, above.cell(state.place))
    price, more = layout.columns["price"].place, layout.columns.get("surcharge")
    if more is None or row.cell(price):
        return row
    parts = (above.cell(price), row.cell(more.place) or "0")
    if not all(map(_PLAIN.fullmatch, parts)):
        return row
    whole = f"{sum(Decimal(part.replace(',', '.')) for part in parts):.2f}"
    return row.with_cell(price, whole.replace(".", ",") if "," in "".join(parts) else whole)


def _is_variant(name: str, article: str) -> bool:
    return name.startswith(article) and _PARTED.match(name, len(article)) is not None
