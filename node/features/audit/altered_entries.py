"""Show and export the entries of a ledger file, including altered ones, which are marked.

An auditor needs to see what an altered entry says now. Every other reader refuses to return it.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from passby.node.api.entry_json import entry_json
from passby.node.features.audit import offline_queries
from passby.node.features.audit.read_only_database import AlteredPart, InspectionReader
from passby.node.parsing.json_value import Json
from passby.node.trust.display_names import held_name


def marked_entry(reader: InspectionReader, prefix: str) -> Mapping[str, Any]:
    """Return the entry whose id starts with `prefix`, with an `altered` field if it was altered.

    Raises:
        RefusedError: there is no such entry.
    """
    with reader.including_altered() as altered:
        record = reader.find(prefix) or reader.find_by_stored_id(prefix)
    if record is None or record.entry.id not in altered:
        return offline_queries.entry(reader, prefix)
    fields = entry_json(reader, record, held_name(reader, record.entry.author))
    return _marked({**fields, "raw": record.entry.raw.hex()}, altered[record.entry.id])


def marked_export(
    reader: InspectionReader, altered: Mapping[bytes, AlteredPart]
) -> Iterator[bytes]:
    """Yield the lines of an export. `altered` comes from `reader.including_altered()`."""
    for line in offline_queries.export_lines(reader):
        fields = json.loads(line) if altered else None
        if fields and (part := altered.get(bytes.fromhex(fields["id"]))):
            yield json.dumps(_marked(fields, part), separators=(",", ":")).encode() + b"\n"
        else:
            yield line


def _marked(fields: Json, part: AlteredPart) -> Json:
    payload_state = "altered" if part == "payload" else fields["payload_state"]
    return {"altered": part, **fields, "payload_state": payload_state}
