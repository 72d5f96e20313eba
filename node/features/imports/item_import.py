"""Import of inventory items from the export file of another program, run inside the node."""

from __future__ import annotations

from collections.abc import AsyncIterable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import trio

from passby.node.api.route_registration import whole_body
from passby.node.api.service import Service
from passby.node.features.imports.readers.inventory.detect_format import (
    ThingsRead,
    read_things,
    unpacked_files,
)
from passby.node.features.imports.readers.inventory.tables import EXPORT_NAME_MAX, EXPORT_SHOWN
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.imports.responses import ItemImportJson
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.document_import_export import ThingImports
from passby.node.features.items.serialization import item_draft_json
from passby.node.parsing.ambiguity import habits_of
from passby.node.parsing.import_file_helpers import IMPORT_FILE_MAX
from passby.node.parsing.prices import decimals_of
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError


async def take_things(
    node: Service,
    export: AsyncIterable[bytes],
    name: str = "",
    *,
    is_dry: bool = False,
    currency: str | None = None,
    dates: str | None = None,
) -> ItemImportJson:
    """Add the new items in an export file to the inventory, and return a summary of the file.

    Args:
        node: the running node.
        export: the content of the file, or of a ZIP archive of related files, in chunks.
        name: the file name.
        is_dry: parse and summarise the file without adding any items.
        currency: the currency of prices for which the file states none. None uses the configured
            currency, or else EUR.
        dates: "day" or "month", whichever comes first in dates such as 03/04/2024. Used only if a
            table's own dates do not reveal the order. None falls back to the order implied by the
            configured language or currency.
    """
    data = await whole_body(export, IMPORT_FILE_MAX)
    reading = _read_options(node, currency, dates)
    # Parse in a thread: a large file takes seconds, and the node must stay responsive.
    parsed = await trio.to_thread.run_sync(partial(_parse_export, data, name, reading))
    imports = ThingImports(node.feature(ItemsFeature).things)
    new_items = imports.new(parsed.things)
    added = [] if is_dry else await imports.take(new_items, reading.now_ms)
    return {
        "program": parsed.program,
        "form": parsed.form,
        "things": len(parsed.things),
        "new": len(new_items),
        "added": len(added),
        "gone": parsed.gone,
        "examples": [
            item_draft_json(draft) for draft in (new_items or parsed.things)[:EXPORT_SHOWN]
        ],
        "unread": len(parsed.unread),
        "faults": [
            {"line": bad_row.line, "reason": bad_row.reason}
            for bad_row in parsed.unread[:EXPORT_SHOWN]
        ],
        "doubts": list(parsed.doubts),
    }


def _read_options(node: Service, currency: str | None, dates: str | None) -> ReadOptions:
    config = node.config()
    habits = habits_of(config.language, config.currency)
    if dates is not None:
        if dates not in ("day", "month"):
            raise UsageError("The date order must be day or month.")
        habits = habits._replace(month_first=dates == "month")
    if currency is not None:
        currency = currency.upper()
        decimals_of(currency)
    return ReadOptions(
        now_ms=node.participant.clock(),
        tz=local_zone(),
        measure=config.measure,  # type: ignore[arg-type]  # the config validates the value
        currency=currency or config.currency,
        habits=habits,
    )


def _parse_export(data: bytes, name: str, reading: ReadOptions) -> ThingsRead:
    with TemporaryDirectory(prefix="passby-") as temp_dir:
        folder = Path(temp_dir)
        path = folder / (Path(name[-EXPORT_NAME_MAX:].replace("\0", "")).name or "things")
        path.write_bytes(data)
        del data
        return read_things(unpacked_files(path, folder), reading)
