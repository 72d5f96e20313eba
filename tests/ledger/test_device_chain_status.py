"""Device revocation and fork resolution, in any order of arrival."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS, SALT, Author, hash_of, ids
from tests.ledger.people import Person, append_statement

from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.device_chain_status import FREE, ChainStanding, stands
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.ledger.validation_verdicts import Append, Duplicate, Fork, Frozen, Outcome
from passby.protocol.entry import Record
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.root_statements import Opening, Revocation

ANNA, BO = Person("anna"), Person("bo")


def take(
    store: SqliteStore, records: Sequence[Record], check: SignatureCheck = SignatureCheck.EACH
) -> list[type[Outcome]]:
    batch = admit(store.view(records), records, check)
    store.commit([batch], durable=False)
    return [type(outcome) for outcome in batch.outcomes]


def lot_ids(store: SqliteStore) -> list[bytes]:
    return [lot.record.entry.id for lot in store.open_lots(0)]


# --- revocations ----------------------------------------------------------------------------
def test_a_revoked_devices_new_entries_are_refused_and_its_listings_are_hidden(
    store: SqliteStore,
) -> None:
    phone, laptop = ANNA.device("phone"), ANNA.device("laptop")
    last = phone.offer(5)
    take(store, phone.records)
    append_statement(laptop, ANNA.revocation(last))
    take(store, laptop.records)
    phone.offer(7)
    phone.note()
    assert take(store, phone.records[2:]) == [Frozen, Frozen]
    assert store.head(phone.public).seq == 2  # type: ignore[union-attr]  # the chain is stored
    assert store.sealed() == {phone.public: 2}
    assert store.frozen() == {}
    assert lot_ids(store) == []


@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_a_revocation_has_the_same_effect_in_any_order_of_arrival(
    store: SqliteStore, order: tuple[int, ...]
) -> None:
    phone, laptop, stranger = ANNA.device("phone"), ANNA.device("laptop"), BO.device("phone")
    last = phone.offer(5)
    append_statement(laptop, ANNA.revocation(last))
    append_statement(stranger, ANNA.revocation(last))
    chains = [phone.records, laptop.records, stranger.records]
    for at in order:
        take(store, chains[at], SignatureCheck.RUNS)
    phone.note()
    assert take(store, phone.records[2:]) == [Frozen]
    assert store.sealed() == {phone.public: 2}
    assert len(store.statements(phone.public)) == 1


def test_a_revocation_takes_effect_even_if_it_is_not_recorded_in_any_chain(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    seal = ANNA.revocation(phone.records[0])
    assert store.add_statement(seal)
    assert not store.add_statement(seal)
    take(store, phone.records)
    assert store.sealed() == {phone.public: 1}
    phone.note()
    assert take(store, phone.records[1:]) == [Frozen]


def test_a_revocation_by_another_root_key_has_no_effect(store: SqliteStore) -> None:
    phone, stranger = ANNA.device("phone"), BO.device("phone")
    trip = ANNA.device("trip phone", private=True)
    append_statement(stranger, BO.revocation(phone.records[0]))
    append_statement(stranger, BO.certify(phone))
    append_statement(stranger, ANNA.revocation(trip.records[0]))
    take(store, [*stranger.records, *phone.records, *trip.records])
    phone.note()
    trip.note()
    assert take(store, [phone.records[1], trip.records[1]]) == [Append, Append]
    assert store.sealed() == {}
    assert len(store.statements()) == 3


@pytest.mark.parametrize("first", ["seal", "chain"])
def test_an_anonymous_device_is_revoked_by_a_root_key_that_proves_its_ownership(
    store: SqliteStore, first: str
) -> None:
    trip, laptop = ANNA.device("trip phone", private=True), ANNA.device("laptop")
    last = trip.offer(5)
    append_statement(laptop, ANNA.revocation(last, ANNA.opening(trip)))
    assert ANNA.root.public not in b"".join(record.entry.raw for record in trip.records)
    for chain in (laptop, trip) if first == "seal" else (trip, laptop):
        take(store, chain.records, SignatureCheck.RUNS)
    trip.note()
    assert take(store, trip.records[2:]) == [Frozen]
    assert store.sealed() == {trip.public: 2}
    assert store.person_of(trip.public) == ANNA.root.public
    assert [one.key for one in store.devices(ANNA.root.public)] == sorted(
        [trip.public, laptop.public]
    )
    # Once ownership is proven, a revocation at an earlier seq counts without its own proof.
    store.add_statement(ANNA.revocation(trip.records[0]))
    assert store.sealed() == {trip.public: 1}
    assert audit(store, NOW_MS).exit_code is AuditExit.CLEAN


def test_an_anonymous_device_is_not_revoked_with_an_invalid_proof_of_ownership(
    store: SqliteStore,
) -> None:
    trip, other = ANNA.device("trip phone", private=True), ANNA.device("other", private=True)
    shown = BO.device("phone")
    last = trip.records[0]
    forged = [
        BO.revocation(last, BO.opening(trip)),
        ANNA.revocation(last, Opening(b"x" * 16, ANNA.certify(trip))),
        ANNA.revocation(last, Opening(SALT, Certificate.issue(ANNA.root, trip.public, NOW_MS + 1))),
        ANNA.revocation(last),
        ANNA.revocation(shown.records[0], ANNA.opening(shown)),
    ]
    take(store, [*trip.records, *other.records, *shown.records])
    for seal in forged:
        assert store.add_statement(seal)
    assert store.sealed() == {}
    assert store.person_of(trip.public) == trip.public
    assert store.person_of(shown.public) == BO.root.public
    trip.note()
    assert take(store, trip.records[1:]) == [Append]
    # A proof of ownership is valid for one device only.
    assert store.add_statement(ANNA.revocation(other.records[0], ANNA.opening(other)))
    assert store.sealed() == {other.public: 1}


def test_an_entry_that_conflicts_with_the_last_entry_named_by_a_revocation_is_refused(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    mine = phone.note()
    thiefs = phone.fork(2)
    thiefs.offer(1)
    store.add_statement(ANNA.revocation(mine))
    take(store, phone.records[:1])
    assert take(store, thiefs.records[1:]) == [Frozen]
    assert take(store, phone.records[1:]) == [Append]


def test_entries_stored_before_the_revocation_arrived_stay_but_their_listings_are_hidden(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    first = phone.offer(5)
    phone.offer(6)
    take(store, phone.records)
    assert len(lot_ids(store)) == 2
    store.add_statement(ANNA.revocation(first))
    assert lot_ids(store) == []
    assert store.head(phone.public).seq == 3  # type: ignore[union-attr]  # it is stored


def test_a_malformed_or_forged_revocation_is_ignored_and_does_not_freeze_the_chain(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    forged = ANNA.revocation(phone.records[0])
    phone.append_entry(14, b"\x81\xa9statement\xc4\x01x")
    phone.append_entry(14, b"\x80")
    bent = bytearray(forged.raw)
    bent[-1] ^= 1
    append_statement(phone, Revocation(forged.root, forged.device, 1, forged.id, 0, bytes(bent)))
    assert take(store, phone.records) == [Append] * 4
    assert store.statements() == []


def test_a_revocation_takes_effect_when_its_payload_arrives(store: SqliteStore) -> None:
    phone, laptop = ANNA.device("phone"), ANNA.device("laptop")
    carried = append_statement(laptop, ANNA.revocation(phone.records[0]))
    take(store, [*phone.records, laptop.records[0], Record(carried.entry)])
    assert store.sealed() == {}
    take(store, [carried])
    assert store.sealed() == {phone.public: 1}


# --- obligations ----------------------------------------------------------------------------
class RevokedReservation:
    """A confirmed reservation, and a backdated revocation of the device that made it."""

    def __init__(self, taker: Author) -> None:
        self.phone, self.taker = ANNA.device("phone"), taker
        self.lot = self.phone.offer(5)
        self.propose = taker.propose(self.lot)
        self.note = self.phone.note()
        self.reserve = self.phone.reserve(self.lot, 1, self.propose.entry.id)
        self.confirm = taker.append_entry(
            8,
            refs=(self.propose.entry.id, self.reserve.entry.id),
            facts=(2_000_000_000_000, hash_of("secret")),
        )
        self.seal = ANNA.revocation(self.lot)


@pytest.mark.parametrize("check", [SignatureCheck.EACH, SignatureCheck.RUNS])
def test_a_revoked_devices_reservation_is_accepted_if_another_person_confirmed_it(
    store: SqliteStore, check: SignatureCheck
) -> None:
    debt = RevokedReservation(BO.device("phone"))
    store.add_statement(debt.seal)
    take(store, [*debt.taker.records, *debt.phone.records[:2]])
    debt.phone.note()
    after = debt.phone.records[2:]
    assert take(store, after, check) == [Append, Append, Frozen]
    stock = store.lot(debt.lot.entry.id)
    assert stock is not None
    assert stock.reserved == 1


def test_a_revoked_devices_reservation_is_refused_until_the_buyers_confirmation_arrives(
    store: SqliteStore,
) -> None:
    debt = RevokedReservation(BO.device("phone"))
    store.add_statement(debt.seal)
    take(store, [*debt.taker.records[:-1], *debt.phone.records[:2]])
    assert take(store, debt.phone.records[2:]) == [Frozen, Frozen]
    take(store, debt.taker.records[-1:])
    assert take(store, debt.phone.records[2:]) == [Append, Append]


def test_a_revoked_devices_reservation_is_refused_if_only_the_same_user_confirmed_it(
    store: SqliteStore,
) -> None:
    debt = RevokedReservation(ANNA.device("laptop"))
    store.add_statement(debt.seal)
    take(store, [*debt.taker.records, *debt.phone.records[:2]])
    assert take(store, debt.phone.records[2:]) == [Frozen, Frozen]


def test_a_revoked_devices_entry_stands_only_if_it_is_a_trade_step_cited_by_another_user() -> None:
    debt = RevokedReservation(BO.device("phone"))
    reserve, confirm = debt.reserve.entry, debt.confirm.entry
    people = {debt.phone.public: b"anna", debt.taker.public: b"bo"}
    assert stands(reserve, [confirm], people.__getitem__)
    assert not stands(reserve, [], people.__getitem__)
    assert not stands(reserve, [debt.propose.entry], people.__getitem__)
    assert not stands(reserve, [confirm], lambda _: b"anna")
    assert not stands(debt.lot.entry, [debt.propose.entry], people.__getitem__)


# --- fork resolutions -----------------------------------------------------------------------
def forked() -> tuple[Author, Author]:
    """Return a device and the accidental fork that it wrote after a restore."""
    phone = ANNA.device("phone")
    phone.note()
    again = phone.fork(3)
    phone.offer(5)
    phone.note()
    again.offer(9)
    again.note()
    again.note()
    return phone, again


def test_a_fork_resolution_unfreezes_the_chain_and_the_kept_branch_continues(
    store: SqliteStore,
) -> None:
    kept, abandoned = forked()
    take(store, kept.records)
    assert take(store, abandoned.records[2:3]) == [Fork]
    assert store.frozen() == {kept.public: 3}
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    assert store.frozen() == {}
    assert len(lot_ids(store)) == 1
    kept.note()
    assert take(store, kept.records[4:]) == [Append]
    assert take(store, abandoned.records[2:]) == [Duplicate] * 3
    assert store.frozen() == {}
    (evidence,) = store.evidence()
    assert evidence.seq == 3


def test_a_store_with_the_abandoned_branch_switches_to_the_kept_one(store: SqliteStore) -> None:
    kept, abandoned = forked()
    take(store, abandoned.records)
    take(store, kept.records[2:3])
    laptop = ANNA.device("laptop")
    append_statement(laptop, ANNA.fork_resolution(kept.records[2]))
    take(store, laptop.records)
    assert store.head(kept.public).seq == 2  # type: ignore[union-attr]  # it is stored
    assert take(store, kept.records[2:], SignatureCheck.RUNS) == [Append, Append]
    assert ids(store.log(kept.public, None, 9)[::-1]) == ids(kept.records)
    assert store.frozen() == {}


@pytest.mark.parametrize("heal_first", [False, True])
def test_a_fork_and_its_resolution_may_arrive_in_any_order(
    store: SqliteStore, *, heal_first: bool
) -> None:
    kept, abandoned = forked()
    heal = ANNA.fork_resolution(kept.records[2])
    if heal_first:
        store.add_statement(heal)
    take(store, abandoned.records)
    take(store, kept.records[2:])
    if not heal_first:
        store.add_statement(heal)
    take(store, kept.records)
    assert ids(store.log(kept.public, None, 9)[::-1]) == ids(kept.records)
    assert store.frozen() == {}


def test_two_conflicting_fork_resolutions_leave_the_chain_frozen(store: SqliteStore) -> None:
    kept, abandoned = forked()
    take(store, kept.records)
    take(store, abandoned.records[2:3])
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    store.add_statement(ANNA.fork_resolution(abandoned.records[2]))
    assert store.frozen() == {kept.public: 3}


def test_a_chain_stays_frozen_if_its_fork_resolution_abandons_trade_entries(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    lot = BO.device("phone").offer(5)
    again = phone.fork(2)
    phone.note()
    again.propose(lot)
    for first, second in ((phone, again), (again, phone)):
        held = MemoryStore() if first is phone else store
        take(held, first.records)
        take(held, second.records[1:])
        held.add_statement(ANNA.fork_resolution(phone.records[1]))
        assert held.frozen() == {phone.public: 2}


def test_a_trade_entry_found_later_in_the_abandoned_branch_voids_the_resolution(
    store: SqliteStore,
) -> None:
    kept, abandoned = forked()
    abandoned.propose(BO.device("phone").offer(5))
    kept.note()
    kept.note()
    kept.note()
    take(store, kept.records)
    take(store, abandoned.records[2:3])
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    assert store.frozen() == {}
    assert take(store, abandoned.records[-1:]) == [Fork]
    assert store.frozen() == {kept.public: 6}


def test_a_second_fork_in_the_kept_branch_freezes_the_chain_again(store: SqliteStore) -> None:
    kept, abandoned = forked()
    take(store, kept.records)
    take(store, abandoned.records[2:3])
    store.add_statement(ANNA.fork_resolution(kept.records[2]))
    thief = kept.fork(4)
    thief.offer(1)
    assert take(store, thief.records[3:]) == [Fork]
    assert store.frozen() == {kept.public: 4}
    (evidence,) = store.evidence()
    assert evidence.seq == 4


def test_revocations_and_fork_resolutions_survive_a_restart(tmp_path: Path) -> None:
    kept, abandoned = forked()
    laptop = ANNA.device("laptop")
    first = SqliteStore(tmp_path / "l.db")
    take(first, [*kept.records, abandoned.records[2], *laptop.records])
    first.add_statement(ANNA.fork_resolution(kept.records[2]))
    first.add_statement(ANNA.revocation(laptop.records[0]))
    first.close()
    again = SqliteStore(tmp_path / "l.db")
    assert again.frozen() == {}
    assert again.sealed() == {laptop.public: 1}
    laptop.note()
    kept.note()
    assert take(again, [laptop.records[-1], kept.records[-1]]) == [Frozen, Append]
    again.close()


# --- people ---------------------------------------------------------------------------------
def test_a_persons_devices_include_certified_ones_without_a_chain_yet(
    store: SqliteStore,
) -> None:
    phone, laptop, trip = (
        ANNA.device("phone"),
        ANNA.device("laptop"),
        ANNA.device("trip", private=True),
    )
    bos, coming = BO.device("phone"), Author("coming")
    append_statement(phone, ANNA.certify(coming))
    append_statement(phone, ANNA.certify(bos))
    append_statement(laptop, ANNA.revocation(phone.records[0]))
    chains = [phone, laptop, trip, bos]
    take(store, [record for chain in chains for record in chain.records])
    found = {device.key: device for device in store.devices(ANNA.root.public)}
    assert set(found) == {phone.public, laptop.public, coming.public}
    assert not found[coming.public].begun
    assert found[phone.public].seal == ANNA.revocation(phone.records[0])
    assert found[laptop.public].seal is None
    assert store.person_of(phone.public) == store.person_of(laptop.public) == ANNA.root.public
    assert store.person_of(trip.public) == trip.public
    assert store.person_of(SigningKey(bytes(32)).public) == SigningKey(bytes(32)).public


def test_a_chain_without_revocations_or_fork_resolutions_has_the_default_status(
    store: SqliteStore,
) -> None:
    phone = ANNA.device("phone")
    take(store, phone.records)
    assert store.view([]).standing(phone.public) is FREE
    assert ChainStanding() == FREE


def test_a_rebuild_reapplies_the_revocations_recorded_in_chains(tmp_path: Path) -> None:
    person = Person("anna")
    phone, laptop = person.device("phone"), person.device("laptop")
    last = phone.note()
    append_statement(laptop, person.revocation(last))
    path = tmp_path / "l.db"
    store = SqliteStore(path)
    take(store, phone.records)
    take(store, laptop.records)
    store._db.execute("DELETE FROM statements")
    store._db.execute("UPDATE authors SET sealed_at = NULL")
    store.close()
    store = SqliteStore(path)
    assert store.sealed() == {}
    store.rebuild()
    assert store.sealed() == {phone.public: 2}
    assert [one.raw for one in store.statements(phone.public)] == [person.revocation(last).raw]
    store.close()
