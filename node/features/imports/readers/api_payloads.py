"""Imported lots as the local API takes them, and the keys by which their rows are known again."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from passby.geo.cells import cell_at, cell_text, parse_place, resolution_of
from passby.node.features.imports.readers.lot_draft import (
    UNSAID_CATEGORY,
    BadRow,
    GoneRow,
    LotDraft,
)
from passby.node.features.imports.readers.rows import UnreadRow
from passby.node.market.listing import lot_json
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer


def lot_of(draft: LotDraft, cell_of: Callable[[str], int] = parse_place) -> dict[str, Any]:
    """Return a draft as the local API takes it; what says no category gets that of its name.

    Args:
        draft: what was read.
        cell_of: finds the cell of a place that is named.
    """
    said = draft.payload
    lot = lot_json(said) | {
        "side": "offer" if isinstance(said, Offer) else "request",
        "category": None if said.category == UNSAID_CATEGORY else said.category,
        "amount": draft.amount,
        # 1 means that none was named; then the minimum is one step.
        "minimum": said.minimum if said.minimum > 1 else None,
        "until_ms": draft.until_ms,
        "margin_s": getattr(said, "margin_s", 0) or None,
        "exported": draft.exported,
        "cell": None,
    }
    cell = None if draft.place is None else cell_of(draft.place)
    if draft.at is not None and (cell is None or cell_at(*draft.at, resolution_of(cell)) != cell):
        lot |= {"lat": draft.at.lat, "lon": draft.at.lon}
    elif cell is not None:
        lot["cell"] = cell_text(cell)
    return {key: value for key, value in lot.items() if value not in (None, [])}


_KEY_MAX: Final = 64


def keys_of(lots: Sequence[Mapping[str, Any]], seen: Counter[str] | None = None) -> list[str]:
    """Return a key for each lot; if several have the same, the later ones get a number.

    Args:
        lots: as the local API takes them.
        seen: counts the keys so far, over several calls.
    """
    counted = Counter[str]() if seen is None else seen
    keys: list[str] = []
    for lot in lots:
        named = "|".join(str(lot.get(field) or "") for field in ("name", "brand", "unit"))
        key = f"{lot.get('side', 'offer')}:{lot.get('gtin') or named.casefold()}"
        if len(key) > _KEY_MAX:
            key = hashlib.blake2b(key.encode(), digest_size=16).hexdigest()
        counted[key] += 1
        keys.append(key if counted[key] == 1 else f"{key}#{counted[key]}")
    return keys


def keyed_rows(
    rows: Iterable[LotDraft | BadRow], cell_of: Callable[[str], int], seen: Counter[str]
) -> Iterator[tuple[LotDraft | BadRow, str, dict[str, Any]]]:
    """Yield what each row of a file says, its key, and the lot; a `GoneRow` has one of amount 0.

    Other rows that cannot be read have none, and so has a draft whose place `cell_of` does not
    know: it becomes an `UnreadRow`, which says by what its lot is known.
    """
    for row in rows:
        if isinstance(row, LotDraft):
            try:
                lot = lot_of(row, cell_of)
            except UsageError as error:
                named = lot_of(msgspec.structs.replace(row, place=None))
                yield UnreadRow.of(row.line, error.message, error.hint, lots=[named]), "", {}
                continue
        elif isinstance(row, GoneRow):
            lot = dict(row.lot)
        else:
            yield row, "", {}
            continue
        yield row, keys_of([lot], seen)[0], lot
