"""The ledger entries of guests who signed up earlier, for the guest benchmark."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import closing

from passby.ledger.entry_drafts import Draft, compose_batch
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.write_batch import Overlay
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home
from passby.node.trust.own_device_identity import Identity
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Posted, encode_payload


def sign_ups(operator: Home, guests: Sequence[Home]) -> list[Record]:
    """Return chains in which the operator and each guest vouch for each other.

    Each guest also names the operator's node as its mailbox.
    """
    records: list[Record] = []
    mailbox = Posted(peer_id_of(SigningKey(operator.transport_seed).public), ())
    with closing(MemoryStore()) as empty:
        ledger = Overlay(empty)

        def append(author: Home, draft: Draft) -> bytes:
            batch = compose_batch(author.ledger_key(), ledger, [draft], machine_clock(), os.urandom)
            ledger.absorb(batch)
            records.extend(appended.record for appended in batch.appended)
            return records[-1].entry.id

        append(operator, _genesis(operator))
        for guest in guests:
            genesis = append(guest, _genesis(guest))
            for voucher, other in ((operator, guest), (guest, operator)):
                append(voucher, Draft(EntryType.VOUCH, facts=(other.ledger_key().public, 1)))
            append(guest, Draft(EntryType.MAILBOX, (genesis,), payload=encode_payload(mailbox)))
    return records


def _genesis(home: Home) -> Draft:
    identity = Identity(
        home.ledger_key(),
        home.config().name,
        home.certificate,
        home.certificate_salt,
        code_key=b"",
        box_seed=home.box_seed,
    )
    return identity.genesis()
