"""Reading lots from files: `read_file` gives them one by one.

    .json, .jsonld      schemaorg   schema.org documents
    .xml                merchant_feed   product feeds
    .csv, .xlsx, .ods   csvfile     tables

A reader yields a `LotDraft` or a `BadRow` for each entry, in the file's order: one bad row does not
spoil the others. `listed.lot_of` turns a draft into what the local API takes.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from passby.node.features.imports.readers.lot_draft import BadRow, GoneRow, LotDraft, Reading
from passby.node.features.imports.readers.merchant_feed import read_merchant_feed
from passby.node.features.imports.readers.rows import UnreadRow
from passby.node.features.imports.readers.schemaorg import read_schemaorg
from passby.node.features.imports.readers.tabular import Columns, TableLots, read_csv
from passby.protocol.errors import UsageError

__all__ = [
    "BadRow",
    "Columns",
    "GoneRow",
    "LotDraft",
    "Reading",
    "TableLots",
    "UnreadRow",
    "line_count",
    "read_file",
    "written_ms",
]


# How a file becomes offers: its suffix says which reader takes it.


def read_file(
    path: Path, reading: Reading, columns: Columns | None = None
) -> Iterator[LotDraft | BadRow]:
    """Return an iterator over the lots in `path`; the file's suffix says how to read it.

    Args:
        path: a schema.org document (.json, .jsonld) or a page that holds one (.html), a product
            feed (.xml), or a table (.csv, .xlsx, .ods and the like).
        reading: the clock and what else the file does not say.
        columns: for tables, which column holds what.
    """
    match path.suffix.lower():
        case ".json" | ".jsonld" | ".html" | ".htm":
            return read_schemaorg(path, reading)
        case ".xml" | ".rss" | ".atom":
            return read_merchant_feed(path, reading)
        case ".csv" | ".tsv" | ".txt" | ".tab" | ".xlsx" | ".xlsm" | ".ods" | ".xls":
            return read_csv(path, reading, columns or Columns())
        case _:
            raise UsageError(
                f"{path.name} is of a kind that passby does not read",
                "give a table (.csv, .xlsx, .ods), schema.org JSON-LD (.jsonld) or a feed (.xml)",
            )


def written_ms(path: Path, now_ms: int) -> int:
    """Return when a file was written. "5 weeks" in it counts from then, whenever it is read."""
    return min(path.stat().st_mtime_ns // 1_000_000, now_ms)


def line_count(path: Path) -> int:
    """Return how many lines a file has; `LotDraft.line` tells how far a reader has come."""
    with path.open("rb") as file:
        return sum(chunk.count(b"\n") for chunk in iter(lambda: file.read(1 << 16), b"")) + 1
