"""Stateless gossip validation, which maps (bytes, topic, time) to Accept, Ignore or Reject.

Reject penalises the sender, so it is only for messages that every honest node rejects, regardless
of its state. Ignore is for messages on which honest nodes may disagree, for example because their
clocks differ. The caller decides whether an entry is new, wanted and consistent with its chain. It
verifies the signature last, after cheaper checks such as whether it already has the entry.

See docs/reference/protocol/gossip.md.
"""

from __future__ import annotations

from dataclasses import dataclass

from passby.protocol.entry import (
    Entry,
    Record,
    read_records,
)
from passby.protocol.entry_types import GOSSIPED_TYPES, PLACED_TYPES, check_record
from passby.protocol.errors import Code, RemoteError
from passby.protocol.gossip_topics import topic_cell
from passby.protocol.limits import (
    FUTURE_MAX_S,
    GOSSIP_BUNDLE_MAX,
    GOSSIP_RECORDS_MAX,
    PAST_MAX_S,
)


@dataclass(frozen=True, slots=True)
class Accept:
    """Verdict that all records in a gossip message are well formed and recent.

    Their signatures have not been verified yet.
    """

    records: tuple[Record, ...]


@dataclass(frozen=True, slots=True)
class Ignore:
    """Verdict to drop a gossip message without penalising its sender."""

    reason: str


@dataclass(frozen=True, slots=True)
class Reject:
    """Verdict that a gossip message is invalid and could not have come from an honest node."""

    error: RemoteError


Judgement = Accept | Ignore | Reject


def validate_gossip(data: bytes, topic: str, now_ms: int) -> Judgement:
    """Validate a gossip message of up to 16 records, without verifying their signatures.

    Returns Reject for an invalid message, and Ignore for an unknown topic or a timestamp too far
    from `now_ms`. See docs/reference/protocol/gossip.md.
    """
    cell = topic_cell(topic)
    if cell is None:
        return Ignore("unknown topic")
    if len(data) > GOSSIP_BUNDLE_MAX:
        return Reject(RemoteError(Code.TOO_LARGE, f"a gossip message of {len(data)} bytes"))
    try:
        records = read_records(data, GOSSIP_RECORDS_MAX)
        if not records:
            raise RemoteError(Code.MALFORMED, "an empty bundle")
        for record in records:
            check_record(record)
            _check_topic(record.entry, cell)
            # The signature covers only the payload's hash. A peer that forwarded the entry without
            # its payload would make every recipient treat the entry as already known.
            if record.payload is None and record.entry.body.payload_len:
                raise RemoteError(Code.BAD_PAYLOAD, "gossiped entry lacks its payload")
    except RemoteError as error:
        return Reject(error)
    for record in records:
        ahead_ms = record.entry.at_ms - now_ms
        if ahead_ms > FUTURE_MAX_S * 1000:
            return Ignore("dated ahead of our clock")
        if -ahead_ms > PAST_MAX_S * 1000:
            return Ignore("too old for gossip; it comes by sync")
    return Accept(tuple(records))


def _check_topic(entry: Entry, cell: int) -> None:
    if entry.body.type not in GOSSIPED_TYPES:
        raise RemoteError(Code.WRONG_TOPIC, "a type that is not gossiped")
    # An adjust or close references an offer, not a cell, so its topic cannot be checked here.
    if entry.body.type in PLACED_TYPES and entry.body.facts[0] != cell:
        raise RemoteError(Code.WRONG_TOPIC, "listing gossiped on another cell's topic")
