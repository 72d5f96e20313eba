"""Benchmark of item history verification and serial number minting (`passby dev bench things`).

The test item has about `EVENTS` events and has had `OWNERS` owners, with a signed handover between
each pair.

- `check_ms` is the time to parse the history as received from a peer and verify it with
  `ledger.item_provenance.check`. The baseline only verifies the same signatures.
- `mint_s` is the time to build a Merkle tree over `SERIALS` serial numbers and an inclusion proof
  for each. The baseline only computes the SHA-256 leaf hashes.
"""

from __future__ import annotations

import hashlib
import os
import time
from collections.abc import Callable
from typing import Any, Final

from passby.ledger.item_provenance import (
    SerialTree,
    ThingHistory,
    check,
    encode_history,
    read_history,
    serial_leaf,
)
from passby.node.lab.bench.harness import as_ms
from passby.protocol.entry import Body, Entry, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.handover_secret import secret_hash
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, next_step
from passby.protocol.keys import SigningKey, verify

OWNERS: Final = 50
EVENTS: Final = 1_000
SERIALS: Final = 100_000
TRIES: Final = 9


def run(progress: Callable[[str], None]) -> dict[str, Any]:
    """Run the benchmark and return its results. Verification times are medians of `TRIES` runs."""
    progress(f"a history of {EVENTS:,} events")
    data = encode_history(_history())
    history = read_history(data)
    entries = (history.thing, *history.entries)
    check_times = [_timed(lambda: check(read_history(data))) for _ in range(TRIES)]
    baseline_times = [
        _timed(lambda: [verify(entry.author, entry.raw) for entry in entries]) for _ in range(TRIES)
    ]
    progress(f"{SERIALS:,} serial numbers")
    mint_s = _timed(_mint)
    baseline_mint_s = _timed(
        lambda: [serial_leaf(None, None, f"A{number}") for number in range(SERIALS)]
    )
    return {
        "events": len(history.steps),
        "owners": OWNERS,
        "signatures": len(entries),
        "bytes": len(data),
        "check_ms": as_ms(sorted(check_times)[TRIES // 2]),
        "reference_check_ms": as_ms(sorted(baseline_times)[TRIES // 2]),
        "serials": SERIALS,
        "mint_s": round(mint_s, 2),
        "reference_mint_s": round(baseline_mint_s, 2),
    }


def _timed(work: Callable[[], object]) -> float:
    begun_s = time.perf_counter()
    work()
    return time.perf_counter() - begun_s


def _mint() -> None:
    tree = SerialTree([serial_leaf(None, None, f"A{number}") for number in range(SERIALS)])
    for index in range(SERIALS):
        tree.path(index)


class _HistoryOwner:
    """A synthetic item owner that signs only the ledger entries that an item history needs.

    The entries are not hash-linked, because verifying a history does not read the rest of the
    chain.
    """

    def __init__(self) -> None:
        self.key = SigningKey(os.urandom(32))
        self._seq = 1

    def say(self, kind: EntryType, refs: tuple[bytes, ...], **more: Any) -> Entry:
        self._seq += 1
        if kind == EntryType.OFFER:
            more["stock"] = (self._seq, 0, 0, 1, 1, 0)
        return sign(self.key, Body(self.key.public, self._seq, bytes(32), 1, kind, refs, **more))


def _history() -> ThingHistory:
    """Return a valid item history with `OWNERS` owners, who record equally many repairs."""
    product = Product(name="A bicycle")
    steps = [next_step(None, 1, ItemEventKind.REGISTERED, product, os.urandom(16), amount=1)]
    evidence: list[Entry] = []
    owner, handover_id = _HistoryOwner(), b""

    def add_event(kind: ItemEventKind, detail: Detail, **more: Any) -> None:
        steps.append(next_step(steps[-1].id, 2, kind, detail, os.urandom(16), **more))

    for number in range(OWNERS):
        for _ in range(EVENTS // OWNERS - 1):
            add_event(ItemEventKind.REPAIRED, Detail(text="A new chain, and the brakes set right."))
        refs = (handover_id,) if handover_id else ()
        thing = owner.say(EntryType.THING, refs, facts=(steps[0].id, steps[-1].id, 1))
        evidence.append(thing)
        if number < OWNERS - 1:
            taker = _HistoryOwner()
            handover = _hand_over(owner, taker, thing, evidence)
            add_event(ItemEventKind.RECEIVED, Detail(), amount=1, refs=(handover.id,))
            owner, handover_id = taker, handover.id
    return ThingHistory(steps, evidence.pop(), evidence)


def _hand_over(
    giver: _HistoryOwner, taker: _HistoryOwner, thing: Entry, evidence: list[Entry]
) -> Entry:
    offer = giver.say(EntryType.OFFER, (thing.id,), facts=(1, 1))
    propose, secret = hashlib.sha256(offer.id).digest(), os.urandom(16)
    commitment = secret_hash(propose, giver.key.public, taker.key.public, secret)
    confirm = taker.say(EntryType.CONFIRM, (propose, offer.id), facts=(1, commitment))
    refs = (propose, bytes(32), confirm.id)
    stock = (offer.seq, offer.seq, offer.seq, 1, 0, 0)
    handover = giver.say(EntryType.HANDOVER, refs, stock=stock, facts=(secret, 1))
    evidence += [offer, confirm, handover]
    return handover
