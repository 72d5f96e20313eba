"""From records to verdicts, and from verdicts to one batch that a store commits whole.

`ingest` judges one entry against what is held. It asks in this order; the first that applies is
the verdict:

    another entry, or this one, is held at its seq     Fork, or Duplicate
    its author is proven false, or its chain sealed    Frozen
    it does not link to the head                       Missing
    it is dated before the head                        Breach
    its stock does not follow from its lot so far      Breach
    none of these                                      Append

`admit` takes the records that a peer sent, checks shape, keys and signatures, and judges each
against what is held and the records before it. It returns a `Batch`: nothing is written until a
store commits that, in one transaction.

An entry is authentic if it, or one that follows it, carries a valid signature, since each names
the one before by its hash. So of a run, the entries of one author that come linked and in a row,
only the last signature is checked, and every run that is stored ends in one that was.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum, auto
from typing import Final, assert_never

from passby.ledger.device_status import FREE, ChainStanding, is_above, statement_in
from passby.ledger.fraud_proof import FORK_RULE, Element, proof_in, survives
from passby.ledger.verdicts import (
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
from passby.ledger.verdicts import ProofTopic as EvidenceKind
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
    StockStep,
    apply,
    names_reserve,
)

SIGNATURES_SPREAD_MIN: Final = 16
"""Signatures from which several cores check them sooner than one: a thread wakes within the time
that one or two checks take."""

# What a store keeps of a lie: the accused entries, each with what vouches for it.
#
# Relays can swap the signatures inside a run for garbage, which nobody has checked; such an entry
# proves something only with the run that leads to a signature that holds.


def evidence_of_lie(held: View, accused: Element, verdict: Fork | Breach) -> Evidence:
    """Return what shows the lie that a verdict found.

    Args:
        held: the chain up to the lie.
        accused: the lie, and what follows it up to a valid signature.
        verdict: the one on the lie.
    """
    author, seq = accused[0].author, accused[0].seq
    match verdict:
        case Fork():
            elements = [_held_element(held, author, seq)]
            kind, rule = EvidenceKind.FORK, FORK_RULE
        case Breach(rule=rule, accused=seqs):
            elements = [_up_to(held, one, accused) for one in seqs if one != seq]
            kind = EvidenceKind.TIME if isinstance(rule, ChainRule) else EvidenceKind.STOCK
        case _:
            assert_never(verdict)
    # A seq that is no entry's, or a pruned one's, has nothing to show.
    shown = tuple(element for element in elements if element)
    return Evidence(author, seq, kind, str(rule), (*shown, accused))


def first_valid(run: Iterable[Record | None]) -> Element:
    """Return the entries of `run` up to the first whose own signature is valid."""
    element: list[Entry] = []
    for record in run:
        if record is None:
            break
        element.append(record.entry)
        if is_signed(record):
            break
    return tuple(element)


def is_signed(record: Record) -> bool:
    """Tell whether a record's own signature is its author's."""
    return verify(record.entry.author, record.entry.raw)


def _up_to(held: View, seq: int, accused: Element) -> Element:
    """Return the entry at `seq` of the chain that `accused` goes on, with what vouches for it."""
    element = _held_element(held, accused[0].author, seq)
    last = element[-1] if element else None
    if last is None or last.id != accused[0].body.prev or verify(last.author, last.raw):
        return element
    # Up to the lie itself there is no valid signature: the one behind it vouches for all.
    return (*element, *accused)


def _held_element(held: View, author: bytes, seq: int) -> Element:
    return first_valid(held.record_at(author, at) for at in range(seq, seq + RUN_MAX))


Spread = Callable[[Callable[[Entry], bool], Sequence[Entry]], Iterable[bool]]
"""Like `map`; it may do several at once."""
# By name: a member of an enum is looked up for longer than a link is judged.
_OFFER: Final = EntryType.OFFER
_STATEMENT: Final = EntryType.STATEMENT


class SignatureCheck(Enum):
    """Which signatures `admit` checks."""

    EACH = auto()
    """Every one: records that came unasked, or by themselves. A bad one is rejected alone."""
    OWN = auto()
    """None: records that this node has just signed."""
    DONE = auto()
    """None: gossip, whose judge has checked key and signature of each of these very records."""
    RUNS = auto()
    """The last of every linked run: a sync frame. A bad one refuses the frame."""


def ingest(view: View, entry: Entry) -> Verdict:
    """Judge an entry that has passed `check_form`; its signature is the caller's business."""
    body = entry.body
    author, seq = body.author, body.seq
    head = view.head(author)
    next_seq = head.seq + 1 if head is not None else 1
    if seq < next_seq:
        return _judge_repeated(view, entry)
    frozen_from, standing = view.frozen_from(author), view.standing(author)
    # Hardly any chain is stopped, and this is asked of every entry.
    if frozen_from is not None or standing is not FREE:
        stopped = _stopped(view, entry, head, frozen_from, standing)
        if stopped is not None:
            return stopped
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
        judged = apply(lot, reserve, entry)
        if isinstance(judged, StockBreach):
            return Breach(author, judged.rule, judged.accused)
        step = judged
    return Append(Head(seq, entry.id, body.at_ms), step)


def _judge_repeated(view: View, entry: Entry) -> Duplicate | Fork:
    """Judge an entry whose seq the chain has passed already."""
    held = view.record_at(entry.author, entry.seq)
    # Pruned history is held no longer and cannot be told from this entry.
    if held is None or held.entry.id == entry.id or _was_given_up(view, entry):
        return Duplicate()
    return Fork(entry.author, entry.seq, held.entry.id, entry.id)


def _stopped(
    view: View, entry: Entry, head: Head | None, frozen_from: int | None, standing: ChainStanding
) -> Frozen | None:
    """Return from where on nothing of a chain is appended, or None where this entry still may be.

    Others must not lose by it: what ends a trade goes on behind a lie, and what binds the author
    to somebody else goes on above a seal.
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
        and is_above(seal, entry)
        and not view.stands(entry)
    ):
        return Frozen(author, seal.seq + 1)
    if heal is not None and seq == heal.seq and entry.id != heal.id:
        # It begins the branch that the heal gave up, and neither branch is held here.
        return Frozen(author, seq)
    return None


def _was_given_up(view: View, entry: Entry) -> bool:
    """Tell whether an entry at a place already taken is of the branch that a heal abandoned."""
    heal = view.standing(entry.author).heal
    # What binds others voids the heal, so it is a fork like any other.
    if heal is None or entry.seq < heal.seq or entry.body.type in TRADE_TYPES:
        return False
    if entry.seq == heal.seq:
        return entry.id != heal.id
    before = view.record_at(entry.author, entry.seq - 1)
    return before is None or entry.body.prev != before.entry.id


def admit(
    view: View, records: Sequence[Record], check: SignatureCheck, spread: Spread | None = None
) -> Batch:
    """Judge `records`, in order, each against what is held and those before it.

    The codec has read each record: fields are in their bounds and payloads fit their hashes; a
    record without a payload is taken as it is.

    Args:
        view: what is held.
        records: of any authors.
        check: which signatures to check.
        spread: checks many signatures, before the first record is judged; without it, or where
            they are few, each is checked in its record's turn. What comes out is the same.

    Raises:
        RemoteError: under RUNS, for any record that no honest peer sends. Nothing in the view
            has changed then.
    """
    batch = Batch()
    overlay = Overlay(view)
    overlay.oblige(records)
    match check:
        case SignatureCheck.EACH:
            known = _check_ahead(overlay, [record.entry for record in records], spread)
            for record in records:
                batch.outcomes.append(_admit_one(overlay, record, batch, known))
        case SignatureCheck.OWN | SignatureCheck.DONE:
            for record in records:
                batch.outcomes.append(_admit_one(overlay, record, batch, None))
        case SignatureCheck.RUNS:
            known = _check_ahead(overlay, [run[-1].entry for run in runs(records)], spread)
            try:
                for run in runs(records):
                    _admit_run(overlay, run, batch, known)
            except _UnvouchedError:
                batch = Batch()
                overlay = Overlay(view)
                overlay.oblige(records)
                for run in runs(records):
                    _admit_vouched(overlay, run, batch)
        case _:
            assert_never(check)
    overlay.into(batch)
    return batch


def runs(records: Sequence[Record]) -> Iterable[Sequence[Record]]:
    """Cut `records` where author, seq or link break, and after RUN_MAX in a row."""
    start = 0
    for at in range(1, len(records)):
        entry, before = records[at].entry, records[at - 1].entry
        body = entry.body
        if (
            body.prev != before.id
            or body.author != before.body.author
            or body.seq != before.body.seq + 1
            or at - start == RUN_MAX
        ):
            yield records[start:at]
            start = at
    if start < len(records):
        yield records[start:]


def accuse(view: View, evidence: Evidence) -> Batch:
    """Return what there is to store of a proof that has been verified: the evidence, or nothing.

    Nothing of an author of whom nothing is held; of one that is proven false from as early on
    already; or of a fork that its root healed, as far as the proof shows nothing beside it.
    """
    author = evidence.author
    frozen = view.frozen_from(author)
    if view.head(author) is None or (frozen is not None and frozen <= evidence.seq):
        return Batch()
    heal = view.standing(author).heal
    if heal is not None and not _outlives(view, heal, evidence):
        return Batch()
    return Batch(evidence=[evidence])


def _outlives(view: View, heal: ForkResolution, evidence: Evidence) -> bool:
    """Tell whether evidence shows more than that two branches were begun of which one was kept."""
    if survives(proof_in(evidence), heal.seq, heal.id):
        return True
    for element in evidence.elements:
        entry = element[0]
        held = view.record_at(entry.author, entry.seq)
        if held and held.entry.id != entry.id and not _was_given_up(view, entry):
            # It binds somebody, which voids the heal, or goes on from the branch that was kept.
            return True
    return False


def _check_ahead(
    view: View, entries: Sequence[Entry], spread: Spread | None
) -> Mapping[bytes, bool]:
    """Return by `Entry.raw` whether signatures hold, of what is beyond its author's head."""
    if spread is None or len(entries) < SIGNATURES_SPREAD_MIN:
        return {}
    news: list[Entry] = []
    for entry in entries:
        head = view.head(entry.body.author)
        # What is held already is a copy in most cases, and costs no check.
        if head is None or entry.body.seq > head.seq:
            news.append(entry)
    if len(news) < SIGNATURES_SPREAD_MIN:
        return {}
    return dict(zip([entry.raw for entry in news], spread(_holds_signature, news), strict=True))


def _holds_signature(entry: Entry) -> bool:
    return verify(entry.body.author, entry.raw)


def _admit_one(
    overlay: Overlay, record: Record, batch: Batch, known: Mapping[bytes, bool] | None
) -> Outcome:
    """Judge one record; `known` is what `_check_ahead` found, None if it needs no check."""
    entry = record.entry
    try:
        check_form(entry.body)
        verdict = ingest(overlay, entry)
        # A copy of what is held costs no signature check, and whose chain goes on has a key
        # that was checked when it began.
        if known is not None and not isinstance(verdict, Duplicate):
            if not isinstance(verdict, Append) or entry.seq == 1:
                _check_key(overlay, entry)
            _check_signature(entry, known)
    except RemoteError as error:
        return Rejected(error)
    if isinstance(verdict, Append):
        batch.appended.append(Appended(record, checked=True))
    return _carry_out(overlay, (record,), 0, verdict, batch)


def _admit_run(
    overlay: Overlay, run: Sequence[Record], batch: Batch, known: Mapping[bytes, bool]
) -> None:
    """Judge linked records of one author; the last signature stands for all."""
    first, last = run[0].entry, run[-1].entry
    for record in run:
        check_form(record.entry.body)
    head = overlay.head(last.author)
    if head is None or head.seq < last.seq or not _holds(overlay, last):
        _check_key(overlay, first)
        _check_signature(last, known)
    appended: list[Record] = []
    outcomes = batch.outcomes
    for at, record in enumerate(run):
        verdict = ingest(overlay, record.entry)
        if type(verdict) is Append:
            appended.append(record)
            _append(overlay, record, verdict, batch)
            outcomes.append(verdict)
        else:
            outcomes.append(_carry_out(overlay, run, at, verdict, batch))
    if not appended:
        return
    # A run that was cut short still ends, in the store, in a signature that was checked.
    if appended[-1] is not run[-1] and not is_signed(appended[-1]):
        raise _UnvouchedError
    final = len(appended) - 1
    batch.appended.extend([Appended(record, at == final) for at, record in enumerate(appended)])


class _UnvouchedError(Exception):
    """A run was cut short behind a record whose own signature is garbage."""


def _admit_vouched(overlay: Overlay, run: Sequence[Record], batch: Batch) -> None:
    """Judge a run like `_admit_run`, and keep of it what ends in a valid signature.

    A relay can swap the signatures inside a run. Where the run then proves its author false, the
    proof must not be lost with them: its elements are led to the signature at the run's end,
    while of the entries before the lie those are stored that a signature of their own vouches for.
    """
    trial, judged = Overlay(overlay), Batch()
    try:
        _admit_run(trial, run, judged, {})
    except _UnvouchedError:
        appends = [at for at, outcome in enumerate(judged.outcomes) if isinstance(outcome, Append)]
        first, cut = appends[0], appends[-1] + 1
        # All before `cut` links on; what a signature vouches for ends before `good`.
        good = next((at for at in range(cut, first, -1) if is_signed(run[at - 1])), first)
        refused, evidence = judged.outcomes[cut:], judged.evidence
        trial, judged = Overlay(overlay), Batch()
        if good:
            _admit_run(trial, run[:good], judged, {})
        from_seq = evidence[0].seq if evidence else run[cut].entry.seq
        gone = Frozen(run[0].entry.author, from_seq)
        judged.outcomes += [*([gone] * (cut - good)), *refused]
        judged.evidence += evidence
    trial.into(judged)
    overlay.absorb(judged)
    batch.outcomes += judged.outcomes
    batch.appended += judged.appended
    batch.evidence += judged.evidence
    batch.payloads += judged.payloads
    batch.statements += judged.statements


def _carry_out(
    overlay: Overlay, run: Sequence[Record], at: int, verdict: Verdict, batch: Batch
) -> Verdict:
    """Let the verdict on `run[at]` have its effect, but for appending it to the batch."""
    record = run[at]
    match verdict:
        case Append():
            _append(overlay, record, verdict, batch)
        case Duplicate():
            held = overlay.record_at(record.entry.author, record.entry.seq)
            if (
                held is not None
                and held.payload is None
                and record.payload is not None
                # An entry of a branch that was given up is no second copy of this one.
                and held.entry.id == record.entry.id
            ):
                batch.payloads.append(record)
                _note_statement(record, batch)
                return Duplicate(completed=True)
        case Fork() | Breach():
            seq = record.entry.seq
            frozen = overlay.frozen_from(record.entry.author)
            # One proof for each author is enough, but an earlier one frees fewer entries.
            if frozen is None or seq < frozen:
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
        _note_statement(record, batch)


def append_signed(overlay: Overlay, record: Record, verdict: Append, batch: Batch) -> None:
    """Put a record that this node has just signed and judged into the batch."""
    _append(overlay, record, verdict, batch)
    batch.appended.append(Appended(record, checked=True))
    batch.outcomes.append(verdict)


def _note_statement(record: Record, batch: Batch) -> None:
    statement = statement_in(record)
    if statement is not None:
        batch.statements.append(statement)


def _holds(view: View, entry: Entry) -> bool:
    held = view.record_at(entry.author, entry.seq)
    return held is not None and held.entry.id == entry.id


def _check_key(view: View, entry: Entry) -> None:
    if view.head(entry.author) is None and not is_point(entry.author):
        raise RemoteError(Code.BAD_KEY, "an author that is no curve point")


def _check_signature(entry: Entry, known: Mapping[bytes, bool]) -> None:
    holds = known.get(entry.raw) if known else None
    if not (_holds_signature(entry) if holds is None else holds):
        raise RemoteError(Code.BAD_SIGNATURE, "an entry not signed by its author")
