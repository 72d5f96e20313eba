"""Texts between the parties of a trade: sealed, so that nobody else can read them in the ledger."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from passby.node.storage.chains import Chains
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.payloads import (
    Genesis,
    Note,
    Propose,
    decode_payload,
    encode_payload,
    plain_text,
)
from passby.protocol.sealed_box import BoxKey, Sealed, seal, unseal

TERMS_ROOM: Final = 1024
"""Bytes of a proposal's payload that are left for the terms of as many lots as it may have."""


class TradeEncryption:
    """Seals what this device says to others, and opens what they sealed for it.

    Args:
        chains: holds the others' box keys, in the first entries of their chains.
        box: the own box key.
        entropy: gives so many secret random bytes.
        former: box keys of the person's earlier devices.
    """

    def __init__(
        self,
        chains: Chains,
        box: BoxKey,
        entropy: Callable[[int], bytes],
        former: Sequence[BoxKey] = (),
    ) -> None:
        self._boxes = (box, *former)
        self._chains = chains
        self._box = box
        self._entropy = entropy

    def seal(self, text: str, parties: Iterable[bytes], context: bytes) -> Sealed:
        """Seal `text` so that only the parties and this device can read it.

        Raises:
            RefusedError: one of them has published no box key.
        """
        me = self._chains.author
        keys = [self._box.public]
        for party in parties:
            if party == me:
                continue
            key = self.key_of(party)
            if key is None:
                raise RefusedError(
                    _(
                        "{party} has published no key, so nothing can be sealed for it.",
                        party=party.hex()[:12],
                    ),
                    "Leave the text out; say it when you meet.",
                )
            keys.append(key)
        content = encode_payload(Note(plain_text(text)))
        # 90 bytes for each reader, and the keys of the map.
        if len(content) + 90 * len(keys) + 64 > PAYLOAD_MAX - TERMS_ROOM:
            raise UsageError("This text is too long for one entry.", "Shorten it.")
        try:
            return seal(content, keys, me, context, self._entropy)
        except RemoteError as error:
            raise RefusedError(
                _("This text cannot be sealed: {detail}.", detail=error.detail)
            ) from None

    def key_of(self, party: bytes) -> bytes | None:
        """Return the box key that a device has published, None if it has none."""
        record = self._chains.reader.record_at(party, 1)
        if record is None or record.payload is None:
            return None
        try:
            return decode_payload(record.payload, Genesis).box
        except RemoteError:
            return None

    def words(self, record: Record) -> str | None:
        """Return the text of a trade's entry, None if there is none for this device."""
        entry = record.entry
        if record.payload is None or entry.body.type not in TRADE_TYPES:
            return None
        try:
            if entry.body.type == EntryType.PROPOSE:
                proposed = decode_payload(record.payload, Propose)
                shown, sealed = proposed.terms.text, proposed.sealed
            else:
                note = decode_payload(record.payload, Note)
                shown, sealed = note.text, note.sealed
            if sealed is None:
                return shown
            tried = (unseal(sealed, box, entry.author, context_of(entry)) for box in self._boxes)
            opened = next((found for found in tried if found is not None), None)
            return shown if opened is None else decode_payload(opened, Note).text
        except RemoteError:
            return None


def context_of(entry: Entry) -> bytes:
    """Return what a text in an entry is bound to: a proposal's terms hash, else the trade's id."""
    if entry.body.type != EntryType.PROPOSE:
        return entry.body.refs[0]
    fact = entry.body.facts[0]
    return fact if isinstance(fact, bytes) else b""
