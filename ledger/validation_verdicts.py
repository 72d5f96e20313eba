"""Chain heads, the verdicts of validating an entry, and stored evidence of misbehaviour."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from passby.ledger.checkpoint import Claim
from passby.protocol.entry import Entry
from passby.protocol.errors import RemoteError
from passby.protocol.stock_accounting import StockRule, StockStep


class Head(msgspec.Struct, frozen=True, gc=False):
    """The seq, id and timestamp of the newest stored entry of a chain."""

    seq: int
    id: bytes
    at_ms: int


class ChainRule(StrEnum):
    """A rule that an entry must satisfy relative to the previous entry of its chain."""

    TIME = "a time before that of the entry before"


class Append(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the entry extends its chain. `step` is its change to an offer's stock, if any."""

    head: Head
    step: StockStep | None = None


class Duplicate(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the entry is not new. `completed` means that it supplied a missing payload.

    The entry is already stored, its seq was pruned, or it is on a branch abandoned by a fork
    resolution.
    """

    completed: bool = False


class Fork(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the author signed two different entries at `seq`, so the chain is frozen there.

    Both entries are kept as evidence.
    """

    author: bytes
    seq: int
    held_id: bytes
    other_id: bytes


class Missing(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the entries `from_seq` to `to_seq` must be fetched before this entry.

    If the entry has the next seq but a different predecessor, both fields are the seq of the local
    head. The sender then has a different entry at that seq, which proves a fork once it is fetched.
    """

    author: bytes
    from_seq: int
    to_seq: int


class Breach(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the entries at the seqs in `accused` prove that the author broke `rule`.

    The entry being validated is the last of them.
    """

    author: bytes
    rule: StockRule | ChainRule
    accused: tuple[int, ...]


class Frozen(msgspec.Struct, frozen=True, gc=False):
    """Verdict: the entry is refused because its chain is frozen or revoked from `from_seq` on.

    Also given for the first entry of a branch abandoned by a fork resolution.
    """

    author: bytes
    from_seq: int


class Rejected(msgspec.Struct, frozen=True, gc=False):
    """Outcome for a malformed or badly signed entry, which no honest peer would forward."""

    error: RemoteError


Verdict = Append | Duplicate | Fork | Missing | Breach | Frozen
Outcome = Verdict | Rejected


class ProofTopic(StrEnum):
    """The kind of misbehaviour that stored evidence proves."""

    FORK = "fork"
    STOCK = "stock"
    TIME = "time"
    CHECKPOINT = "checkpoint"


class Evidence(msgspec.Struct, frozen=True, gc=False):
    """A misbehaviour proof in its stored form. It freezes the chain of `author` from `seq` on.

    Each element is an accused entry, followed by its successors up to the first valid signature. An
    entry whose own signature is valid needs no successors. `claims` are the conflicting hashes that
    the author signed in checkpoints.
    """

    author: bytes
    seq: int
    proof: ProofTopic
    rule: str
    elements: tuple[tuple[Entry, ...], ...]
    claims: tuple[Claim, ...] = ()
