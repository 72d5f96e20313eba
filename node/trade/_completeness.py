"""Detects trades whose state cannot be computed, because entries are missing from the ledger."""

from __future__ import annotations

from collections.abc import Collection

from passby.ledger.reader_sqlite import SqliteReader
from passby.protocol.trade_model import call_off_tag


def lacks_entries(reader: SqliteReader, trade_id: bytes, own_devices: Collection[bytes]) -> bool:
    """Return whether one of the user's entries in a trade refers to an entry that is not stored.

    Other people's references prove nothing, as anyone can refer to an entry that never existed.
    """
    entries = [record.entry for record in reader.trade(trade_id)]
    referred = {ref for entry in entries if entry.author in own_devices for ref in entry.body.refs}
    tags = (call_off_tag(trade_id, device) for device in own_devices)
    unseen = referred.difference(tags, (entry.id for entry in entries))
    return len(reader.may_hold(list(unseen))) < len(unseen)
