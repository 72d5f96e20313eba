"""Editing offers: others see a single listing, and reservations stay valid."""

from __future__ import annotations

import os
import random
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing

from passby.geo.book_lots import Side
from passby.geo.cells import cell_at, cell_text
from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.ledger.open_lots import said_in
from passby.ledger.store_sqlite import MemoryStore
from passby.node._wakeups.clock_jumps import CHECK_EVERY_S
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.rollback_guard import RestoredError
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.market.edit_own_listings import PAUSE_CHECK_S, OwnOffers
from passby.node.market.listing_edit_entries import OwnOfferNotes, listing_of
from passby.node.market.recurring_offers import Repeat
from passby.node.participant import Participant
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import ConfigError, LocalError, RefusedError, UsageError
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Offer

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000
HERE, THERE = cell_at(52.375, 4.884), cell_at(52.0907, 5.1214)
JAM: dict[str, Any] = {
    "side": "offer",
    "name": "Jam",
    "category": "food/jam",
    "unit": "H87",
    "amount": 6,
    "price": {"minor": 300, "per_amount": 1, "currency": "EUR"},
    "until_ms": NOW_MS + 20 * DAY_MS,
    "text": "Plums from the garden",
    "pay": ["cash"],
}


class Household:
    """A node whose listings the test creates directly."""

    def __init__(self, path: Path | None, store: MemoryStore, home: int = HERE) -> None:
        key = SigningKey(b"ann".ljust(32))
        certificate = Certificate.issue(SigningKey(bytes(32)), key.public, NOW_MS)
        self.now_ms = NOW_MS
        self.store = store
        self.node = Participant(
            Identity(key, "ann", certificate.raw, bytes(16), bytes(32)),
            home,
            InlineStorage(store, key.public),
            MemoryWorld(1).node("ann"),
            lambda: self.now_ms,
            os.urandom,
        )
        self.offers = OwnOffers(path, self.node)

    async def list(self, **changes: Any) -> bytes:
        from passby.node.market.listing import draft_of, read_listed

        listed = read_listed(JAM | changes)
        (record,) = await self.node.say([draft_of(listed, HERE, self.now_ms)])
        return record.entry.id

    def shown(self) -> dict[str, tuple[int, int]]:
        """Return the listings that others see, as name -> (remaining, price)."""
        shown = {}
        for lot in self.node.market.own(Side.OFFER):
            said = said_in(self.node.chains.reader.record(lot.id))
            assert isinstance(said, Offer)
            assert said.name not in shown, "one thing is on offer twice"
            shown[said.name] = (lot.remaining, said.price.minor)
        return shown

    async def reserve(self, lot: bytes, amount: int) -> int:
        entry = self.entry(lot)
        draft = Draft(
            EntryType.RESERVE,
            (random.randbytes(32), lot),
            (self.now_ms, bytes(32)),
            move=ReserveStock(entry.seq, amount),
        )
        (record,) = await self.node.say([draft])
        return record.entry.seq

    async def release(self, lot: bytes, reserve_seq: int) -> None:
        chains = self.node.chains
        held = chains.reader.record_at(chains.author, reserve_seq)
        assert held is not None
        move = Resolve(self.entry(lot).seq, reserve_seq, held.entry.body.stock[3], 0)
        refs = (held.entry.body.refs[0], held.entry.id)
        await self.node.say([Draft(EntryType.RELEASE, refs, (0,), move=move)])

    def entry(self, lot: bytes) -> Any:
        record = self.node.chains.reader.record(lot)
        assert record is not None
        return record.entry


class TickingHousehold(Household):
    """A household whose wall clock advances with trio's, so that only setting it is a jump."""

    @property
    def now_ms(self) -> int:
        return self._offset_ms + round(trio.current_time() * 1000)

    @now_ms.setter
    def now_ms(self, at_ms: int) -> None:
        self._offset_ms = at_ms - round(trio.current_time() * 1000)


@pytest.fixture
async def ann(tmp_path: Path) -> Household:
    made = Household(tmp_path / "own-offers.json", MemoryStore())
    await made.node.say([made.node.identity.genesis()])
    return made


async def test_an_edited_offer_can_still_be_addressed_by_its_original_id(ann: Household) -> None:
    jam = await ann.list()
    cheaper = await ann.offers.change(jam, {"price": JAM["price"] | {"minor": 200}})
    plum = await ann.offers.change(jam, {"name": "Plum jam"})
    assert ann.shown() == {"Plum jam": (6, 200)}
    assert len({jam, cheaper, plum}) == 3
    assert {ann.offers.first(lot) for lot in (jam, cheaper, plum)} == {jam}
    assert {ann.offers.newest(lot) for lot in (jam, cheaper, plum)} == {plum}


async def test_an_edit_preserves_the_other_fields(ann: Household) -> None:
    jam = await ann.list()
    before = ann.node.chains.reader.record(jam)
    after = ann.node.chains.reader.record(await ann.offers.change(jam, {"name": "Plum jam"}))
    assert before is not None
    assert after is not None
    assert listing_of(after, 6) == listing_of(before, 6) | {"name": "Plum jam"}


async def test_changing_only_the_amount_keeps_the_same_offer_id(ann: Household) -> None:
    jam = await ann.list()
    assert await ann.offers.change(jam, {"amount": 4}) == jam
    assert ann.shown() == {"Jam": (4, 300)}


async def test_reservations_survive_an_edit_and_released_stock_moves_to_the_new_version(
    ann: Household,
) -> None:
    jam = await ann.list()
    promised = await ann.reserve(jam, 2)
    new = await ann.offers.change(jam, {"price": JAM["price"] | {"minor": 200}})
    assert ann.shown() == {"Jam": (4, 200)}
    await ann.offers.tidy()
    assert ann.shown() == {"Jam": (4, 200)}
    await ann.release(jam, promised)
    await ann.offers.tidy()
    assert ann.shown() == {"Jam": (6, 200)}
    old = ann.node.chains.reader.lot(jam)
    assert old is not None
    assert old.closed
    assert ann.offers.newest(jam) == new


async def test_stock_released_from_a_paused_offers_earlier_version_is_available_on_resume(
    ann: Household,
) -> None:
    jam = await ann.list()
    promised = await ann.reserve(jam, 2)
    await ann.offers.change(jam, {"name": "Plum jam"})
    await ann.offers.pause(jam)
    await ann.release(jam, promised)
    await ann.offers.tidy()
    assert ann.shown() == {}
    await ann.offers.resume(jam)
    assert ann.shown() == {"Plum jam": (6, 300)}


async def test_a_fully_reserved_offer_cannot_be_edited(ann: Household) -> None:
    jam = await ann.list()
    await ann.reserve(jam, 6)
    with pytest.raises(RefusedError, match="already reserved"):
        await ann.offers.change(jam, {"name": "Plum jam"})


@pytest.mark.slow
async def test_the_ledger_reads_needed_to_pause_an_offer_do_not_grow_with_the_paused_count(
    ann: Household, monkeypatch: pytest.MonkeyPatch
) -> None:
    lots = [await ann.list(name=f"Jam {number}") for number in range(40)]
    reader, reads = ann.node.chains.reader, []
    record = type(reader).record
    monkeypatch.setattr(type(reader), "record", lambda *args: reads.append(1) or record(*args))
    counts = []
    for lot in lots:
        reads.clear()
        await ann.offers.pause(lot)
        counts.append(len(reads))
    assert ann.shown() == {}
    assert 0 < counts[-1] <= counts[2]


async def test_stock_released_while_an_offer_is_paused_stays_hidden_until_it_is_resumed(
    ann: Household,
) -> None:
    jam = await ann.list()
    promised = await ann.reserve(jam, 2)
    await ann.offers.pause(jam)
    await ann.offers.tidy()
    await ann.release(jam, promised)
    await ann.offers.tidy()
    assert ann.shown() == {}
    await ann.offers.change(jam, {"name": "Plum jam"})
    assert ann.shown() == {}
    await ann.offers.resume(jam)
    assert ann.shown() == {"Plum jam": (6, 300)}


async def test_a_timed_pause_ends_on_time(ann: Household) -> None:
    jam = await ann.list()
    promised = await ann.reserve(jam, 1)
    await ann.offers.pause(jam, NOW_MS + 14 * DAY_MS)
    assert ann.shown() == {}
    await ann.release(jam, promised)
    await ann.offers.tidy()
    assert ann.shown() == {}
    ann.now_ms += 14 * DAY_MS
    ann.node.chains.clock_guard.accept()
    await ann.offers.tidy()
    assert ann.shown() == {"Jam": (6, 300)}


async def test_a_pause_ends_even_if_the_machine_was_suspended(
    ann: Household, autojump_clock: trio.testing.MockClock
) -> None:
    jam = await ann.list()
    await ann.offers.pause(jam)
    await ann.node.market._load()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ann.offers.run)
        await trio.sleep(CHECK_EVERY_S)
        await ann.offers.pause(jam, NOW_MS + DAY_MS)
        await trio.sleep(CHECK_EVERY_S)
        # trio's clock stops while the machine is suspended, but the wall clock does not.
        ann.now_ms += DAY_MS
        ann.node.chains.clock_guard.accept()
        await trio.sleep(2 * CHECK_EVERY_S)
        nursery.cancel_scope.cancel()
    assert ann.shown() == {"Jam": (6, 300)}


async def test_a_pause_that_starts_while_signing_is_suspended_is_applied_afterwards(
    autojump_clock: trio.testing.MockClock,
) -> None:
    ann = TickingHousehold(None, MemoryStore())
    await ann.node.say([ann.node.identity.genesis()])
    jam = await ann.list()
    ann.offers._save_scheduled_pauses({jam: (NOW_MS + 5 * DAY_MS, NOW_MS + 14 * DAY_MS)})
    await ann.node.market._load()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ann.offers.run)
        await trio.sleep(1)
        ann.now_ms += 6 * DAY_MS  # after so long a suspend, a peer must confirm the time
        await trio.sleep(2 * CHECK_EVERY_S)
        assert jam in ann.offers.paused()
        assert ann.shown() == {"Jam": (6, 300)}
        ann.node.chains.clock_guard.heard("peer", ann.now_ms)
        await trio.sleep(PAUSE_CHECK_S)
        nursery.cancel_scope.cancel()
    assert ann.shown() == {}


async def test_a_pause_that_cannot_end_yet_is_retried_rarely_and_ends_once_the_clock_is_accepted(
    autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    ann = TickingHousehold(None, MemoryStore())
    await ann.node.say([ann.node.identity.genesis()])
    await ann.offers.pause(await ann.list(), NOW_MS + 2 * DAY_MS)
    await ann.node.market._load()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ann.offers.run)
        await trio.sleep(1)
        ann.now_ms += 3 * DAY_MS
        await trio.sleep(5.5 * PAUSE_CHECK_S)
        assert caplog.text.count("Signing is suspended") == 6
        assert ann.shown() == {}
        ann.node.chains.clock_guard.accept()
        await trio.sleep(1)
        nursery.cancel_scope.cancel()
    assert ann.shown() == {"Jam": (6, 300)}


async def test_concurrent_changes_are_serialised(ann: Household) -> None:
    jam = await ann.list()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ann.offers.pause, jam)
        nursery.start_soon(ann.offers.tidy)
        nursery.start_soon(ann.offers.change, jam, {"name": "Plum jam"})
        nursery.start_soon(ann.offers.change, jam, {"price": JAM["price"] | {"minor": 200}})
    await ann.offers.resume(jam)
    assert ann.shown() == {"Plum jam": (6, 200)}


async def test_a_paused_offer_can_be_edited_and_stays_paused(ann: Household) -> None:
    jam = await ann.list()
    await ann.offers.pause(jam)
    await ann.offers.change(jam, {"name": "Plum jam"})
    await ann.offers.change(jam, {"amount": 9})
    assert ann.shown() == {}
    await ann.offers.resume(jam)
    assert ann.shown() == {"Plum jam": (9, 300)}
    with pytest.raises(RefusedError, match="isn't paused"):
        await ann.offers.resume(jam)


async def test_a_pause_that_ends_in_the_past_is_refused(ann: Household) -> None:
    jam = await ann.list()
    with pytest.raises(UsageError, match="in the past"):
        await ann.offers.pause(jam, NOW_MS)
    assert ann.shown() == {"Jam": (6, 300)}


async def test_offers_follow_the_user_to_a_new_home_cell(ann: Household, tmp_path: Path) -> None:
    jam = await ann.list()
    await ann.list(name="Tent", cell=cell_text(THERE))
    assert await ann.offers.move_house() == 0
    moved = Household(tmp_path / "own-offers.json", ann.store, THERE)
    await moved.node.market._load()
    assert await moved.offers.move_house() == 1
    here = {lot.cell for lot in moved.node.market.own(Side.OFFER)}
    assert here == {THERE}
    assert moved.offers.first(moved.offers.newest(jam)) == jam


async def test_an_edited_offer_cannot_expire_later_than_its_pickup_window(ann: Household) -> None:
    def window(days: int) -> dict[str, int]:
        return {"from_ms": NOW_MS + days * DAY_MS, "until_ms": NOW_MS + days * DAY_MS + 3_600_000}

    jam = await ann.list(window=window(2), until_ms=None)
    with pytest.raises(UsageError, match="past its pickup window"):
        await ann.offers.change(jam, {"until_ms": NOW_MS + 9 * DAY_MS})
    for changes in (
        {"window": window(9)},
        {"window": window(12), "until_ms": NOW_MS + 11 * DAY_MS},
        {"until_ms": NOW_MS + 10 * DAY_MS},
    ):
        await ann.offers.change(jam, changes)
        end_ms = ann.entry(ann.offers.newest(jam)).body.facts[1]
        assert end_ms == changes.get("until_ms", window(9)["until_ms"])


async def test_a_wanted_listing_can_be_edited(ann: Household) -> None:
    wanted = await ann.list(side="request", name="Ladder", category="tools", pay=[], amount=1)
    new = await ann.offers.change(wanted, {"price": JAM["price"] | {"minor": 900}})
    (found,) = ann.node.market.own(Side.REQUEST)
    assert (found.id, found.price.minor) == (new, 900)


async def test_another_users_offer_cannot_be_edited(ann: Household) -> None:
    with pytest.raises(RefusedError, match="isn't one of your listings"):
        await ann.offers.change(bytes(32), {"name": "Mine"})


async def test_a_paused_offer_edited_to_zero_stock_is_not_listed_when_resumed(
    ann: Household,
) -> None:
    jam = await ann.list()
    await ann.offers.pause(jam)
    await ann.offers.change(jam, {"amount": 0})
    await ann.offers.resume(jam)
    assert ann.shown() == {}


async def test_a_full_disk_while_relocating_offers_does_not_end_the_background_task(
    ann: Household, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def full() -> int:
        raise LocalError("The disk is full.")

    monkeypatch.setattr(ann.offers, "move_house", full)
    monkeypatch.setattr(ann.node.market, "whole_books", lambda: ())
    with trio.move_on_after(0.05) as ran:
        await ann.offers.run()
    assert ran.cancelled_caught


async def test_offers_move_to_the_new_home_location_once_a_restored_node_is_writable_again(
    ann: Household, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await ann.list()
    await ann.offers.move_house()
    moved = Household(tmp_path / "own-offers.json", ann.store, THERE)
    await moved.node.market._load()

    async def refuse(_drafts: object) -> None:
        raise RestoredError("This home may be a copy.")

    with monkeypatch.context() as reading_only:
        reading_only.setattr(moved.node, "append_drafts", refuse)
        with pytest.raises(RestoredError):
            await moved.offers.move_house()
    assert await moved.offers.move_house() == 1


async def test_one_offer_that_fails_to_update_does_not_block_the_others(
    ann: Household, monkeypatch: pytest.MonkeyPatch
) -> None:
    jam, tent = await ann.list(), await ann.list(name="Tent")
    held = [await ann.reserve(lot, 2) for lot in (jam, tent)]
    for lot in (jam, tent):
        await ann.offers.change(lot, {"price": JAM["price"] | {"minor": 200}})
    for lot, seq in zip((jam, tent), held, strict=True):
        await ann.release(lot, seq)
    bring_back = ann.offers._bring_back

    async def refuse(old: bytes, new: bytes) -> None:
        if old == jam:
            raise RefusedError("This one cannot be moved.")
        await bring_back(old, new)

    monkeypatch.setattr(ann.offers, "_bring_back", refuse)
    await ann.offers.tidy()
    stock = ann.node.chains.reader.lot(ann.offers.newest(tent))
    assert stock is not None
    assert stock.remaining == JAM["amount"]


@pytest.mark.parametrize(
    ("held", "kind"),
    [
        ('{"home": 5}', OwnOfferNotes),
        (f'{{"home": {2**70}}}', OwnOfferNotes),
        (f'{{"paused": {{"ab": {2**60}}}}}', OwnOfferNotes),
        ('{"every_s": 0, "amount": 1}', Repeat),
        (f'{{"every_s": {2**60}, "amount": 1}}', Repeat),
    ],
)
def test_an_out_of_range_number_in_a_stored_file_raises_config_error(
    tmp_path: Path, held: str, kind: type[OwnOfferNotes | Repeat]
) -> None:
    """The file must be refused at start-up, because its value would crash the node later."""
    path = tmp_path / "offers.json"
    path.write_text(held)
    with pytest.raises(ConfigError):
        PrivateFile[OwnOfferNotes | Repeat | None](path, kind, None)


@pytest.mark.parametrize(("chosen", "then"), [(None, "furniture"), ("garden", "garden")])
async def test_renaming_updates_the_category_unless_the_user_chose_one(
    ann: Household, chosen: str | None, then: str
) -> None:
    lot = await ann.list(
        name="Xqzzy", category=chosen or ann.node.market.meanings.category("Xqzzy")
    )
    said = said_in(ann.node.chains.reader.record(await ann.offers.change(lot, {"name": "Table"})))
    assert said is not None
    assert said.category.partition("/")[0] == then


@pytest.mark.slow
async def test_an_offer_paused_during_a_bulk_resume_stays_paused() -> None:
    ann = Household(None, MemoryStore())
    await ann.node.say([ann.node.identity.genesis()])
    offers, book = ann.node.own_offers, ann.node.market.offers
    lots = [await ann.list() for _ in range(40)]  # more than one batch
    await offers.pause_all(dict.fromkeys(lots, 0))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(offers.resume_all, lots)
        while not book.remaining(lots[0]):
            await trio.lowlevel.checkpoint()
        assert not book.remaining(lots[-1])
        await offers.pause(lots[0])
    assert list(offers.paused()) == [lots[0]]
    assert [book.remaining(lot) for lot in lots] == [0] + [6] * 39
