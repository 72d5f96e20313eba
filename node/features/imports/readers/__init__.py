"""Readers that parse listings from files. `read_file` selects one by the file's suffix.

    .json, .jsonld, .html   schemaorg       schema.org documents
    .xml, .rss, .atom       merchant_feed   product feeds
    .csv, .xlsx, .ods       tabular         tables

A reader yields a `LotDraft` or a `BadRow` for each entry, in file order, so one bad row does not
affect the others. `api_payloads.lot_of` converts a draft to the JSON that the local API accepts.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from passby.node.features.imports.readers.lot_draft import BadRow, GoneRow, LotDraft, ReadOptions
from passby.node.features.imports.readers.merchant_feed import read_merchant_feed
from passby.node.features.imports.readers.row_to_listing import UnreadRow
from passby.node.features.imports.readers.schemaorg import read_schemaorg
from passby.node.features.imports.readers.tabular import Columns, TableLots, read_csv
from passby.protocol.errors import UsageError

__all__ = [
    "BadRow",
    "Columns",
    "GoneRow",
    "LotDraft",
    "ReadOptions",
    "TableLots",
    "UnreadRow",
    "line_count",
    "read_file",
    "written_ms",
]


def read_file(
    path: Path, reading: ReadOptions, columns: Columns | None = None
) -> Iterator[LotDraft | BadRow]:
    """Return an iterator over the listings in a file, using the reader for the file's suffix.

    Args:
        path: a schema.org document (.json, .jsonld), a web page that embeds one (.html), a product
            feed (.xml), or a table (.csv, .xlsx, .ods and similar).
        reading: the reference time, and defaults for values that the file does not state.
        columns: the user's column mapping and constant values. Used only for tables.

    Raises:
        UsageError: the suffix is not supported, or the file as a whole cannot be read.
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
                f"{path.name} is not in a supported format",
                "use a spreadsheet (.csv, .xlsx, .ods), schema.org JSON-LD (.jsonld) or a"
                " product feed (.xml)",
            )


def written_ms(path: Path, now_ms: int) -> int:
    """Return a file's modification time in Unix milliseconds, but no later than `now_ms`.

    Relative times in the file, such as "5 weeks", count from this time, except with `passby listing
    import
    --again`.
    """
    return min(path.stat().st_mtime_ns // 1_000_000, now_ms)


def line_count(path: Path) -> int:
    """Return the number of lines in a file, for measuring progress with `LotDraft.line`."""
    with path.open("rb") as file:
        return sum(chunk.count(b"\n") for chunk in iter(lambda: file.read(1 << 16), b"")) + 1
