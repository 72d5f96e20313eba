"""Item ownership: random histories stay consistent, and a few entries prove each false claim."""

from __future__ import annotations

import contextlib
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.owners import FLUID, OwnedItem, Owner, give, hand_over
from tests.protocol.chains import T0, Deal

from passby.ledger.audit import AuditScope, ItemScope, audit
from passby.ledger.audit_chain import Severity
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.item_provenance import (
    SerialTree,
    ThingHistory,
    check,
    is_minted,
    read_history,
    serial_leaf,
    thing_id,
    title_lies,
)
from passby.ledger.store_sqlite import MemoryStore
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RemoteError
from passby.protocol.item_event_payloads import Minted, Product
from passby.protocol.item_events import ItemEventKind
from passby.protocol.trade import TAKER

PEOPLE = 4
STEPS = st.tuples(
    st.sampled_from(["register", "use", "open", "give", "waste", "part", "merge"]),
    st.integers(0, PEOPLE - 1),
    st.integers(0, PEOPLE - 1),
    st.integers(0, 50),
    st.integers(1, 1000),
)


def everything(owners: list[Owner]) -> list[Entry]:
    return [entry for owner in owners for entry in owner.party.chain]


@pytest.mark.slow
@given(st.lists(STEPS, max_size=14))
def test_random_histories_conserve_amounts_and_never_have_two_owners(
    steps: list[tuple[str, int, int, int, int]],
) -> None:
    owners = [Owner(f"owner {number}") for number in range(PEOPLE)]
    there = gone = 0
    for what, who, other, which, amount in steps:
        owner, taker = owners[who], owners[other]
        here = [held for held in owner.things if held.life.amount]
        if what == "register" or not here:
            owner.register(amount)
            there += amount
            continue
        held = here[which % len(here)]
        some = 1 + amount % held.life.amount
        if what in ("use", "waste"):
            owner.happened(
                held, ItemEventKind.USED if what == "use" else ItemEventKind.WASTED, some
            )
            gone += some
        elif what == "open":
            owner.happened(held, ItemEventKind.OPENED)
        elif what == "merge":
            if (more := here[other % len(here)]) is not held:
                owner.merge(held, more)
        elif owner is not taker:
            give(owner, taker, held, held.life.amount if what == "give" else some)
    held = [(owner, one) for owner in owners for one in owner.things if one.life.amount]
    assert sum(one.life.amount for _, one in held) == there - gone
    assert set(Counter(one.life.thing for _, one in held).values()) <= {1}
    assert title_lies(everything(owners)) == []
    for owner, one in held:
        checked = check(read_history(owner.shows(one, owner.publish(one))))
        assert checked.life == one.life
        assert checked.life.owners == len(checked.owners)


def count_false_claims(owners: list[Owner], few: int) -> Counter[str]:
    """Count false ownership claims by rule, asserting that at most `few` entries prove each."""
    entries = {entry.id: entry for entry in everything(owners)}
    found = title_lies(entries.values())
    for lie in found:
        assert len(lie.evidence) <= few
        alone = title_lies(entries[one] for one in lie.evidence)
        assert (lie.accused, lie.rule) in [(one.accused, one.rule) for one in alone]
    return Counter(lie.rule for lie in found)


@pytest.fixture
def people() -> list[Owner]:
    return [Owner(name) for name in ("ann", "ben", "cem", "dot")]


def test_an_item_sold_twice_is_proven_by_both_handovers(people: list[Owner]) -> None:
    ann, ben, cem, _ = people
    bottle = ann.register(946)
    thing = ann.publish(bottle)
    hand_over(ann, ben, thing, 946)
    assert not title_lies(everything(people))
    hand_over(ann, cem, thing, 1)
    assert count_false_claims(people, 5) == {"handed on more than there was": 1}


def test_offering_another_persons_item_is_proven_false(people: list[Owner]) -> None:
    ann, ben, *_ = people
    thing = ann.publish(ann.register(1))
    ben.party.offer(1, thing.id)
    assert count_false_claims(people, 2) == {"offers what is another's": 1}


def test_a_claim_without_a_matching_handover_is_proven_false(people: list[Owner]) -> None:
    ann, ben, cem, dot = people
    bottle = ann.register(946)
    _, handover = hand_over(ann, ben, ann.publish(bottle), 473)
    facts = (bottle.life.thing, bottle.life.head, 473)
    cem.party.write(EntryType.THING, (handover.id,), facts=facts)
    ben.party.write(EntryType.THING, (handover.id,), facts=(*facts[:2], 474))
    dot.party.write(EntryType.THING, (bottle.life.thing,), facts=facts)
    assert count_false_claims(people, 3) == {
        "was handed nothing": 1,
        "has more than was handed over": 1,
    }


def test_items_delivered_together_by_a_carrier_keep_their_own_histories(
    people: list[Owner],
) -> None:
    ann, ben, cem, dot = people
    bottles = [owner.register(473) for owner in (ann, ben)]
    named = [owner.publish(bottle) for owner, bottle in zip((ann, ben), bottles, strict=True)]
    offers = [ann.party.offer(473, named[0].id), ben.party.offer(473, named[1].id)]
    deal = Deal.between(
        cem.party,
        [ann.party, ben.party, dot.party],
        to=[3, 3, TAKER],
        offers=[*offers, dot.party.offer(946)],
    ).agree()
    brought = [deal.handover(number) for number in (1, 2, 3)][-1]
    for bottle in bottles:
        got = OwnedItem([*bottle.steps], everything(people))
        cem.happened(got, ItemEventKind.RECEIVED, 473, (brought.id,))
        assert check(read_history(cem.shows(got, cem.publish(got)))).life == got.life
    assert title_lies(everything(people)) == []


def test_a_handover_entry_without_an_agreed_trade_transfers_no_ownership(
    people: list[Owner],
) -> None:
    ann, ben, *_ = people
    bottle = ann.register(946)
    offer = ann.party.offer(946, ann.publish(bottle).id)
    nothing = ben.publish(ben.register(1))
    refs, stock = (offer.id, bottle.life.thing, nothing.id), (offer.seq, offer.seq, 0, 946, 0, 0)
    handover = ann.party.write(EntryType.HANDOVER, refs, stock, (bytes(16), 946))
    got = OwnedItem([*bottle.steps], everything(people))
    ben.happened(got, ItemEventKind.RECEIVED, 946, (handover.id,))
    history = read_history(ben.shows(got, ben.publish(got)))
    with pytest.raises(RemoteError):
        check(history)
    assert count_false_claims(people, 3) == {"was handed nothing": 1}


def test_a_copied_item_is_detected_as_a_duplicate(people: list[Owner]) -> None:
    ann, ben, *_ = people
    bottle = ann.register(946)
    ann.publish(bottle)
    ben.publish(OwnedItem([*bottle.steps]))
    assert count_false_claims(people, 2) == {"one of them has copied it": 1}


def test_merging_a_purchased_item_with_the_buyers_own_stock_is_not_a_false_ownership_claim(
    people: list[Owner],
) -> None:
    ann, ben, cem, _ = people
    got = give(ann, ben, ann.register(500), 500)
    ben.merge(got, ben.register(446))
    assert check(read_history(ben.shows(got, ben.publish(got)))).life.owners == 1
    assert give(ben, cem, got, 946).life.owners == 2
    assert title_lies(everything(people)) == []


def test_a_returned_item_can_be_sold_again(people: list[Owner]) -> None:
    ann, ben, cem, _ = people
    offer = ann.party.offer(946, ann.publish(ann.register(946)).id)
    deal = Deal.between(ben.party, [ann.party], offers=[offer], amount=946).agree()
    deal.handover(1, 946)
    deal.adjust(1, 946, deal.give_back(1, 946).id)
    Deal.between(cem.party, [ann.party], offers=[offer], amount=946).agree().handover(1, 946)
    assert title_lies(everything(people)) == []


def test_an_altered_history_is_refused(people: list[Owner]) -> None:
    ann, ben, *_ = people
    got = give(ann, ben, ann.register(946), 946)
    thing = ben.publish(got)
    assert check(read_history(ben.shows(got, thing))).life.owners == 2
    without = OwnedItem(got.steps, got.shown[1:])
    shorter = OwnedItem(got.steps[:-1], got.shown)
    longer = OwnedItem([*got.steps], got.shown)
    ben.happened(longer, ItemEventKind.USED, 46)
    for changed in (without, shorter, longer):
        with pytest.raises(RemoteError):
            check(read_history(ben.shows(changed, thing)))


def test_a_serial_number_proof_is_valid_for_that_serial_only(people: list[Owner]) -> None:
    maker, *_ = people
    serials = [f"A{number:03}" for number in range(101)]
    tree = SerialTree([serial_leaf(None, "L7", serial) for serial in serials])
    mint = maker.party.write(EntryType.MINT, facts=(tree.root, len(serials)))

    def claimed(serial: str, index: int) -> Product:
        proof = Minted(mint.id, index, tree.path(index))
        return Product(name=FLUID.name, batch="L7", serial=serial, minted=proof)

    assert all(is_minted(claimed(serial, at), mint) for at, serial in enumerate(serials))
    assert not is_minted(claimed("A101", 100), mint)
    assert not is_minted(claimed("A001", 2), mint)


def test_an_audit_reports_an_item_sold_twice(people: list[Owner]) -> None:
    ann, ben, cem, _ = people
    thing = ann.publish(ann.register(946))
    hand_over(ann, ben, thing, 946)
    store = MemoryStore()

    def report(scope: AuditScope | None = None) -> list[str]:
        for owner in people:
            records = [Record(entry) for entry in owner.party.chain]
            store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)
        found = audit(store, T0, scope).findings
        return [one.text for one in found if one.severity is Severity.PROVEN]

    assert report() == []
    hand_over(ann, cem, thing, 946)
    assert report(ItemScope(thing_id(thing))) == [
        "false ownership claim: handed on more than there was"
    ]


def test_an_ownership_claim_that_may_come_from_the_owners_other_device_is_only_an_audit_note(
    people: list[Owner],
) -> None:
    ann, ben, later, _ = people
    got = give(ann, ben, ann.register(946), 946)
    later.party.offer(946, later.publish(got).id)
    later.party.offer(946, ben.publish(got).id)
    store = MemoryStore()
    for owner in people:
        records = [Record(entry) for entry in owner.party.chain]
        store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)
    found = {one.text: one for one in audit(store, T0).findings if "ownership" in one.text}
    assert {one.severity for one in found.values()} == {Severity.NOTED}
    assert len(found) == 2


SAID = st.tuples(
    st.sampled_from(
        [EntryType.THING, EntryType.OFFER, EntryType.HANDOVER, EntryType.CONFIRM, EntryType.MINT]
    ),
    st.integers(0, 1),
    st.permutations(range(5)),
    st.integers(1, 3),
)


@pytest.mark.slow
@given(st.lists(SAID, min_size=1, max_size=12))
def test_arbitrary_item_entries_are_checked_without_an_error(
    said: list[tuple[EntryType, int, list[int], int]],
) -> None:
    owners = [Owner("ann"), Owner("ben")]
    held = owners[0].register(2)
    for kind, who, places, amount in said:
        party, there = owners[who].party, everything(owners)
        named = tuple(dict.fromkeys(there[-1 - place % len(there)].id for place in places))
        secret = (bytes(16), amount)
        match kind:
            case EntryType.THING:
                facts = (held.life.thing, held.life.head, amount)
                party.write(kind, named[: places[1] % 2], facts=facts)
            case EntryType.OFFER:
                party.offer(amount, *named[: places[0] % 2])
            case EntryType.MINT:
                party.write(kind, facts=(named[0], amount))
            case EntryType.CONFIRM if len(named) > 1:
                party.write(kind, named[:2], facts=(1, named[0]))
            case EntryType.HANDOVER if len(named) > 2:
                stock = (1 + places[1] % len(party.chain), 1, 0, amount, 0, 0)
                party.write(kind, named, stock if places[0] % 2 else (), secret)
    entries = everything(owners)
    title_lies(entries)
    for thing in entries:
        if thing.body.type == EntryType.THING:
            with contextlib.suppress(RemoteError):
                check(ThingHistory(held.steps, thing, entries))
