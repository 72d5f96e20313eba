"""Validate incoming records and collect the resulting changes in one atomic batch.

`ingest` checks one entry against the stored state. The first matching row gives the verdict:

    its seq is at or below the head                    Fork, or Duplicate
    its author is frozen, or its device is revoked     Frozen
    it does not link to the head                       Missing
    it is dated before the head                        Breach
    its stock does not follow from the offer's         Breach
    none of these                                      Append

A frozen author may still finish open trades, and a revoked entry is accepted if another person
relies on it (see `ledger.device_chain_status`). A stock change is not checked if its offer is in
the skipped range of a partial chain (see `ledger.chain_tail`).

`admit` takes the records that a peer sent, checks their format, keys and signatures, and validates
each against the stored state and the preceding records. It returns a `Batch`. Nothing is written
until a store commits the batch in one transaction.

Each entry contains the hash of its predecessor, so an entry is authentic if it or any later entry
has a valid signature. A run is a sequence of consecutive, linked entries by one author. During sync
(`SignatureCheck.RUNS`), only the last signature of a run is verified. Every stored run ends in a
verified signature.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum, auto
from typing import Final, assert_never

from passby.ledger.device_chain_status import FREE, ChainStanding, is_revoked, statement_in
from passby.ledger.fraud_proof import FORK_RULE, Element, proof_in, survives
from passby.ledger.validation_verdicts import (
    Append,
    Breach,
    ChainRule,
    Duplicate,
    Evidence,
    Fork,
    Frozen,
    Head,
    Missing,
    Outcome,
    Rejected,
    Verdict,
)
from passby.ledger.validation_verdicts import ProofTopic as EvidenceKind
from passby.ledger.write_batch import Appended, Batch, Overlay, View
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType, check_form
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import is_point, verify
from passby.protocol.limits import RUN_MAX
from passby.protocol.root_statements import ForkResolution
from passby.protocol.stock_accounting import (
    STOCK_TYPES,
    StockBreach,
    StockRule,
    StockStep,
    apply,
    names_reserve,
)

SIGNATURES_SPREAD_MIN: Final = 16
"""Minimum number of signatures for which parallel verification is faster than serial.

Waking a thread takes about as long as verifying one or two signatures.
"""

# Evidence of misbehaviour: the accused entries, each with the entries that authenticate it.
#
# A relaying peer can replace the unchecked signatures inside a run with garbage. Such an entry is
# evidence only together with its successors up to a valid signature.


def evidence_of_lie(held: View, accused: Element, verdict: Fork | Breach) -> Evidence:
    """Build the evidence for a fork or breach that `ingest` detected.

    Args:
        held: the chain's state before the offending entry.
        accused: the offending entry and its successors up to a valid signature.
        verdict: the verdict on the offending entry.
    """
    author, seq = accused[0].author, accused[0].seq
    match verdict:
        case Fork():
            elements = [_stored_element(held, author, seq)]
            kind, rule = EvidenceKind.FORK, FORK_RULE
        case Breach(rule=rule, accused=seqs):
            elements = [
                _authenticated_element(held, accused_seq, accused)
                for accused_seq in seqs
                if accused_seq != seq
            ]
            kind = EvidenceKind.TIME if isinstance(rule, ChainRule) else EvidenceKind.STOCK
        case _:
            assert_never(verdict)
    # A seq whose entry does not exist or was pruned yields an empty element.
    stored_elements = tuple(element for element in elements if element)
    return Evidence(author, seq, kind, str(rule), (*stored_elements, accused))


def first_valid(run: Iterable[Record | None]) -> Element:
    """Return the entries of `run` up to and including the first with a valid signature.

    If a None or the end of `run` comes first, return the entries up to that point.
    """
    element: list[Entry] = []
    for record in run:
        if record is None:
            break
        element.append(record.entry)
        if is_signed(record):
            break
    return tuple(element)


def is_signed(record: Record) -> bool:
    """Return whether the record's entry has a valid signature from its author."""
    return verify(record.entry.author, record.entry.raw)


def _authenticated_element(view: View, seq: int, accused: Element) -> Element:
    """Return the stored entry at `seq` with the successors needed to authenticate it."""
    element = _stored_element(view, accused[0].author, seq)
    last = element[-1] if element else None
    if last is None or last.id != accused[0].body.prev or verify(last.author, last.raw):
        return element
    # No stored successor has a valid signature, so rely on the one that covers `accused`.
    return (*element, *accused)


def _stored_element(view: View, author: bytes, seq: int) -> Element:
    return first_valid(view.record_at(author, next_seq) for next_seq in range(seq, seq + RUN_MAX))


Spread = Callable[[Callable[[Entry], bool], Sequence[Entry]], Iterable[bool]]
"""A function like `map` that may verify the signatures of several entries in parallel."""
# Module-level aliases for speed: looking up an enum member takes longer than checking a link.
_OFFER: Final = EntryType.OFFER
_STATEMENT: Final = EntryType.STATEMENT


class SignatureCheck(Enum):
    """Selects which signatures `admit` verifies."""

    EACH = auto()
    """Verify the signature of each record that is not a duplicate, and reject only bad records.

    Used for unsolicited or single records.
    """
    OWN = auto()
    """Verify no signatures, for records that this node has just signed."""
    DONE = auto()
    """Verify no signatures, for gossip whose validator has already checked each key and signature.
    """
    RUNS = auto()
    """Verify the last signature of each run, for sync frames. A bad one rejects the whole frame."""


def ingest(view: View, entry: Entry) -> Verdict:
    """Validate one entry against the ledger state in `view` and return the verdict.

    Nothing is modified. The entry must have passed `check_form`, and the caller is responsible for
    verifying its signature.
    """
    body = entry.body
    author, seq = body.author, body.seq
    head = view.head(author)
    next_seq = head.seq + 1 if head is not None else 1
    if seq < next_seq:
        return _duplicate_or_fork(view, entry)
    frozen_from, standing = view.frozen_from(author), view.standing(author)
    # Fast path: this runs for every entry, and almost no chain is frozen or revoked.
    if frozen_from is not None or standing is not FREE:
        frozen = _check_frozen(view, entry, head, frozen_from, standing)
        if frozen is not None:
            return frozen
    if seq > next_seq:
        return Missing(author, next_seq, seq - 1)
    if head is not None:
        if body.prev != head.id:
            return Missing(author, head.seq, head.seq)
        if body.at_ms < head.at_ms:
            return Breach(author, ChainRule.TIME, (head.seq, seq))
    step: StockStep | None = None
    if body.stock and body.type in STOCK_TYPES:
        lot = view.lot_at(author, body.stock[0]) if body.type != _OFFER else None
        reserve = view.reserve_at(author, body.stock[2]) if names_reserve(entry) else None
        result = apply(lot, reserve, entry)
        if not isinstance(result, StockBreach):
            step = result
        elif result.rule is not StockRule.NO_LOT or not 1 < body.stock[0] <= view.skipped_to(
            author
        ):
            return Breach(author, result.rule, result.accused)
    return Append(Head(seq, entry.id, body.at_ms), step)


def _duplicate_or_fork(view: View, entry: Entry) -> Duplicate | Fork:
    """Return the verdict on an entry whose seq is at or below the chain's head."""
    stored = view.record_at(entry.author, entry.seq)
    # A pruned entry cannot be compared, so its replacement counts as a duplicate.
    if stored is None or stored.entry.id == entry.id or _is_on_abandoned_branch(view, entry):
        return Duplicate()
    return Fork(entry.author, entry.seq, stored.entry.id, entry.id)


def _check_frozen(
    view: View, entry: Entry, head: Head | None, frozen_from: int | None, standing: ChainStanding
) -> Frozen | None:
    """Return the verdict Frozen if the author's chain does not accept this entry, else None.

    An entry can be barred by proven misbehaviour, a revocation or a fork resolution. Two exceptions
    protect trading partners: an author whose chain is frozen may still finish open trades, and a
    revoked entry is accepted if another person relies on it.
    """
    author, seq = entry.author, entry.seq
    if frozen_from is not None and seq >= frozen_from:
        follows = head is not None and seq == head.seq + 1 and entry.body.prev == head.id
        if not follows or not view.finishes(entry):
            return Frozen(author, frozen_from)
    seal, heal = standing.seal, standing.heal
    if (
        seal is not None
        and seq > standing.obliged_to
        and is_revoked(seal, entry)
        and not view.stands(entry)
    ):
        return Frozen(author, seal.seq + 1)
    if heal is not None and seq == heal.seq and entry.id != heal.id:
        # The entry starts the abandoned branch, and neither branch is stored yet.
        return Frozen(author, seq)
    return None


def _is_on_abandoned_branch(view: View, entry: Entry) -> bool:
    """Return whether an entry at an occupied seq is on a branch abandoned by a fork resolution."""
    heal = view.standing(entry.author).heal
    # A trade entry on the abandoned branch voids the resolution, so it is an ordinary fork.
    if heal is None or entry.seq < heal.seq or entry.body.type in TRADE_TYPES:
        return False
    if entry.seq == heal.seq:
        return entry.id != heal.id
    predecessor = view.record_at(entry.author, entry.seq - 1)
    return predecessor is None or entry.body.prev != predecessor.entry.id


def admit(
    view: View, records: Sequence[Record], check: SignatureCheck, spread: Spread | None = None
) -> Batch:
    """Validate records in order and return the batch of changes to commit.

    Each record is checked against `view` and the records before it. The records must come from the
    codec, which ensures that fields are within bounds and that payloads match their hashes. A
    record without its payload is accepted.

    Args:
        view: the current ledger state. It is not modified.
        records: the records to validate, by any authors.
        check: which signatures to verify.
        spread: verifies signatures in parallel before the first record is validated. If it is None
            or there are few signatures, each is verified when its record is reached. The result is
            the same.

    Raises:
        RemoteError: with `SignatureCheck.RUNS`, a record is one that no honest peer would send.
    """
    batch = Batch()
    overlay = Overlay(view)
    overlay.oblige(records)
    match check:
        case SignatureCheck.EACH:
            signature_results = _preverify_signatures(
                overlay, [record.entry for record in records], spread
            )
            for record in records:
                batch.outcomes.append(_admit_one(overlay, record, batch, signature_results))
        case SignatureCheck.OWN | SignatureCheck.DONE:
            for record in records:
                batch.outcomes.append(_admit_one(overlay, record, batch, None))
        case SignatureCheck.RUNS:
            signature_results = _preverify_signatures(
                overlay, [run[-1].entry for run in runs(records)], spread
            )
            try:
                for run in runs(records):
                    _admit_run(overlay, run, batch, signature_results)
            except _UnauthenticatedPrefixError:
                batch = Batch()
                overlay = Overlay(view)
                overlay.oblige(records)
                for run in runs(records):
                    _admit_authenticated_prefix(overlay, run, batch)
        case _:
            assert_never(check)
    overlay.into(batch)
    return batch


def runs(records: Sequence[Record]) -> Iterable[Sequence[Record]]:
    """Split `records` into runs of up to `RUN_MAX` consecutive, linked entries by one author."""
    start = 0
    for index in range(1, len(records)):
        entry, previous = records[index].entry, records[index - 1].entry
        body = entry.body
        if (
            body.prev != previous.id
            or body.author != previous.body.author
            or body.seq != previous.body.seq + 1
            or index - start == RUN_MAX
        ):
            yield records[start:index]
            start = index
    if start < len(records):
        yield records[start:]


def accuse(view: View, evidence: Evidence) -> Batch:
    """Return a batch that stores a verified misbehaviour proof, or an empty batch if needless.

    The proof is not needed if the author's chain is not stored, if that chain is already frozen
    from the same or an earlier seq, or if the proof shows only a fork that the author has resolved.
    """
    author = evidence.author
    frozen_from = view.frozen_from(author)
    if view.head(author) is None or (frozen_from is not None and frozen_from <= evidence.seq):
        return Batch()
    heal = view.standing(author).heal
    if heal is not None and not _survives_resolution(view, heal, evidence):
        return Batch()
    return Batch(evidence=[evidence])


def _survives_resolution(view: View, heal: ForkResolution, evidence: Evidence) -> bool:
    """Return whether the evidence proves misbehaviour beyond the fork that `heal` resolved."""
    if survives(proof_in(evidence), heal.seq, heal.id):
        return True
    for element in evidence.elements:
        entry = element[0]
        stored = view.record_at(entry.author, entry.seq)
        if stored and stored.entry.id != entry.id and not _is_on_abandoned_branch(view, entry):
            # The entry is a trade entry, which voids the resolution, or it forks the kept branch.
            return True
    return False


def _preverify_signatures(
    view: View, entries: Sequence[Entry], spread: Spread | None
) -> Mapping[bytes, bool]:
    """Verify the signatures of new entries in parallel, and return the results by `Entry.raw`.

    Returns an empty mapping if `spread` is None or there are too few new entries.
    """
    if spread is None or len(entries) < SIGNATURES_SPREAD_MIN:
        return {}
    new_entries: list[Entry] = []
    for entry in entries:
        head = view.head(entry.body.author)
        # An entry at or below the head is usually a duplicate, which needs no verification.
        if head is None or entry.body.seq > head.seq:
            new_entries.append(entry)
    if len(new_entries) < SIGNATURES_SPREAD_MIN:
        return {}
    return dict(
        zip(
            [entry.raw for entry in new_entries],
            spread(_has_valid_signature, new_entries),
            strict=True,
        )
    )


def _has_valid_signature(entry: Entry) -> bool:
    return verify(entry.body.author, entry.raw)


def _admit_one(
    overlay: Overlay, record: Record, batch: Batch, known: Mapping[bytes, bool] | None
) -> Outcome:
    """Validate one record and apply its verdict to `overlay` and `batch`.

    `known` has the results of `_preverify_signatures`, or is None to skip signature verification.
    """
    entry = record.entry
    try:
        check_form(entry.body)
        verdict = ingest(overlay, entry)
        # A duplicate needs no signature check. The key of an existing chain was validated with its
        # first entry.
        if known is not None and not isinstance(verdict, Duplicate):
            if not isinstance(verdict, Append) or entry.seq == 1:
                _check_key(overlay, entry)
            _check_signature(entry, known)
    except RemoteError as error:
        return Rejected(error)
    if isinstance(verdict, Append):
        batch.appended.append(Appended(record, checked=True))
    return _apply_verdict(overlay, (record,), 0, verdict, batch)


def _admit_run(
    overlay: Overlay, run: Sequence[Record], batch: Batch, known: Mapping[bytes, bool]
) -> None:
    """Validate a run of linked records by one author, verifying only the last signature."""
    first, last = run[0].entry, run[-1].entry
    for record in run:
        check_form(record.entry.body)
    head = overlay.head(last.author)
    if head is None or head.seq < last.seq or not _is_stored(overlay, last):
        _check_key(overlay, first)
        _check_signature(last, known)
    appended: list[Record] = []
    outcomes = batch.outcomes
    for index, record in enumerate(run):
        verdict = ingest(overlay, record.entry)
        if type(verdict) is Append:
            appended.append(record)
            _append(overlay, record, verdict, batch)
            outcomes.append(verdict)
        else:
            outcomes.append(_apply_verdict(overlay, run, index, verdict, batch))
    if not appended:
        return
    # Even if only part of the run is stored, that part must end in a verified signature.
    if appended[-1] is not run[-1] and not is_signed(appended[-1]):
        raise _UnauthenticatedPrefixError
    final = len(appended) - 1
    batch.appended.extend(
        [Appended(record, index == final) for index, record in enumerate(appended)]
    )


class _UnauthenticatedPrefixError(Exception):
    """Consecutive entries were only partly accepted, and that part ends in a bad signature."""


def _admit_authenticated_prefix(overlay: Overlay, run: Sequence[Record], batch: Batch) -> None:
    """Validate a run like `_admit_run`, but store only the part that ends in a valid signature.

    A relaying peer can garble the signatures inside a run. If such a run proves misbehaviour, the
    proof must not be lost, so its elements extend to the signature at the end of the run. The
    entries before the offending one are stored up to the last that has a valid signature of its
    own.
    """
    trial, trial_batch = Overlay(overlay), Batch()
    try:
        _admit_run(trial, run, trial_batch, {})
    except _UnauthenticatedPrefixError:
        append_indexes = [
            index
            for index, outcome in enumerate(trial_batch.outcomes)
            if isinstance(outcome, Append)
        ]
        first, cut = append_indexes[0], append_indexes[-1] + 1
        # `run[:cut]` links to the chain, but only `run[:good]` ends in a valid signature.
        good = next((index for index in range(cut, first, -1) if is_signed(run[index - 1])), first)
        refused, evidence = trial_batch.outcomes[cut:], trial_batch.evidence
        trial, trial_batch = Overlay(overlay), Batch()
        if good:
            _admit_run(trial, run[:good], trial_batch, {})
        from_seq = evidence[0].seq if evidence else run[cut].entry.seq
        frozen = Frozen(run[0].entry.author, from_seq)
        trial_batch.outcomes += [*([frozen] * (cut - good)), *refused]
        trial_batch.evidence += evidence
    trial.into(trial_batch)
    overlay.absorb(trial_batch)
    batch.outcomes += trial_batch.outcomes
    batch.appended += trial_batch.appended
    batch.evidence += trial_batch.evidence
    batch.payloads += trial_batch.payloads
    batch.statements += trial_batch.statements


def _apply_verdict(
    overlay: Overlay, run: Sequence[Record], at: int, verdict: Verdict, batch: Batch
) -> Verdict:
    """Apply the verdict on `run[at]`, except for adding the record to `batch.appended`."""
    record = run[at]
    match verdict:
        case Append():
            _append(overlay, record, verdict, batch)
        case Duplicate():
            stored = overlay.record_at(record.entry.author, record.entry.seq)
            if (
                stored is not None
                and stored.payload is None
                and record.payload is not None
                # An entry of an abandoned branch counts as a duplicate, but is a different entry.
                and stored.entry.id == record.entry.id
            ):
                batch.payloads.append(record)
                _collect_statement(record, batch)
                return Duplicate(completed=True)
        case Fork() | Breach():
            seq = record.entry.seq
            frozen_from = overlay.frozen_from(record.entry.author)
            # One proof per author is enough, but prefer a proof that freezes from an earlier seq.
            if frozen_from is None or seq < frozen_from:
                evidence = evidence_of_lie(overlay, first_valid(run[at:]), verdict)
                batch.evidence.append(evidence)
                overlay.freeze(evidence)
        case Missing() | Frozen():
            pass
        case _:
            assert_never(verdict)
    return verdict


def _append(overlay: Overlay, record: Record, verdict: Append, batch: Batch) -> None:
    overlay.append(record, verdict)
    if record.entry.body.type == _STATEMENT:
        _collect_statement(record, batch)


def append_signed(overlay: Overlay, record: Record, verdict: Append, batch: Batch) -> None:
    """Add a record that this node has just signed and validated to the overlay and the batch."""
    _append(overlay, record, verdict, batch)
    batch.appended.append(Appended(record, checked=True))
    batch.outcomes.append(verdict)


def _collect_statement(record: Record, batch: Batch) -> None:
    statement = statement_in(record)
    if statement is not None:
        batch.statements.append(statement)


def _is_stored(view: View, entry: Entry) -> bool:
    stored = view.record_at(entry.author, entry.seq)
    return stored is not None and stored.entry.id == entry.id


def _check_key(view: View, entry: Entry) -> None:
    if view.head(entry.author) is None and not is_point(entry.author):
        raise RemoteError(Code.BAD_KEY, "author key is not a valid curve point")


def _check_signature(entry: Entry, known: Mapping[bytes, bool]) -> None:
    is_valid = known.get(entry.raw) if known else None
    if not (_has_valid_signature(entry) if is_valid is None else is_valid):
        raise RemoteError(Code.BAD_SIGNATURE, "an entry not signed by its author")
