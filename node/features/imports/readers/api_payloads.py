"""Conversion of parsed rows to the listing JSON of the local API, and to row keys.

A row key identifies the same row when a file is imported again.
"""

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
from passby.node.features.imports.readers.row_to_listing import UnreadRow
from passby.node.market.listing import lot_json
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer


def lot_of(draft: LotDraft, cell_of: Callable[[str], int] = parse_place) -> dict[str, Any]:
    """Convert a parsed listing to the JSON that the local API accepts.

    If the row has no category, the field is omitted so that the node infers it from the name.

    Args:
        draft: the parsed listing.
        cell_of: resolves a place name to an H3 cell.
    """
    payload = draft.payload
    lot = lot_json(payload) | {
        "side": "offer" if isinstance(payload, Offer) else "request",
        "category": None if payload.category == UNSAID_CATEGORY else payload.category,
        "amount": draft.amount,
        # 1 means that no minimum was given, in which case the minimum is one step.
        "minimum": payload.minimum if payload.minimum > 1 else None,
        "until_ms": draft.until_ms,
        "margin_s": getattr(payload, "margin_s", 0) or None,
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
    """Return a key for each listing that identifies its row when the file is imported again.

    A key consists of the side (offer or request) and the GTIN, or without a GTIN the name, brand
    and unit. Long keys are hashed. Repeated keys get the suffixes "#2", "#3" and so on.

    Args:
        lots: listings in the JSON format of the local API.
        seen: how often each key has occurred so far. Updated in place, so that the numbering
            continues across calls.
    """
    key_counts = Counter[str]() if seen is None else seen
    keys: list[str] = []
    for lot in lots:
        identity = "|".join(str(lot.get(field) or "") for field in ("name", "brand", "unit"))
        key = f"{lot.get('side', 'offer')}:{lot.get('gtin') or identity.casefold()}"
        if len(key) > _KEY_MAX:
            key = hashlib.blake2b(key.encode(), digest_size=16).hexdigest()
        key_counts[key] += 1
        keys.append(key if key_counts[key] == 1 else f"{key}#{key_counts[key]}")
    return keys


def keyed_rows(
    rows: Iterable[LotDraft | BadRow], cell_of: Callable[[str], int], seen: Counter[str]
) -> Iterator[tuple[LotDraft | BadRow, str, dict[str, Any]]]:
    """Yield `(row, key, listing JSON)` for each parsed row of a file.

    The key identifies the row when the file is imported again. A sold-out row (`GoneRow`) comes
    with a listing of amount 0. Any other bad row comes with an empty key and an empty listing. A
    row whose place name `cell_of` cannot resolve is treated as a bad row: it becomes an `UnreadRow`
    that still identifies its listing. `seen` counts the keys, as in `keys_of`.
    """
    for row in rows:
        if isinstance(row, LotDraft):
            try:
                lot = lot_of(row, cell_of)
            except UsageError as error:
                lot_without_place = lot_of(msgspec.structs.replace(row, place=None))
                yield (
                    UnreadRow.of(row.line, error.message, error.hint, lots=[lot_without_place]),
                    "",
                    {},
                )
                continue
        elif isinstance(row, GoneRow):
            lot = dict(row.lot)
        else:
            yield row, "", {}
            continue
        yield row, keys_of([lot], seen)[0], lot
