"""Storage quotas for strangers and for vouched authors."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.ledger.authors import Author
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, Household, Street, street

from passby.ledger import reputation
from passby.ledger.ingest import SignatureCheck
from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.node.market.listing import draft_of, read_listed
from passby.node.sync import quotas as quotas_module
from passby.node.sync.quotas import UNVOUCHED_BYTES, UNVOUCHED_ENTRIES_A_DAY, UNVOUCHED_ENTRIES_MAX
from passby.protocol.limits import SEQ_MAX

DAY_MS = 24 * 3_600_000


@pytest.fixture
async def here() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as made:
        yield made


async def list_many(household: Household, count: int, text: str = "") -> None:
    listed = BRAKE_FLUID | ({"text": text} if text else {})
    draft = draft_of(read_listed(listed), household.home, household.clock())
    while count > 0:
        await household.participant.say([draft] * min(count, 100))
        count -= 100


def stored_count(at: Household, of: Household) -> int:
    """Return how many entries of the chain of `of` the node `at` stores."""
    return len(at.participant.chains.reader.log(of.author, None, SEQ_MAX))


def head(at: Household, of: Household) -> int:
    return at.participant.chains.head_seq(of.author)


def wanted_seq(at: Household, of: Household) -> int:
    return at.participant.quotas.wanted_to(of.author)


@pytest.mark.slow
async def test_a_friends_chain_is_stored_in_full_but_a_strangers_only_up_to_the_quota(
    here: Street,
) -> None:
    ann, ben, cyd = await here.start_connected("ann", "ben", "cyd")
    await ben.vouch(ann)
    await list_many(ann, 300)
    await eventually(lambda: stored_count(ben, ann) == 301)
    await eventually(lambda: head(cyd, ann) == wanted_seq(cyd, ann) == 301)
    await eventually(lambda: stored_count(cyd, ann) == UNVOUCHED_ENTRIES)


async def test_a_strangers_chain_is_also_limited_in_bytes(here: Street) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    await list_many(ann, 60, "x" * 1400)
    await eventually(lambda: head(ben, ann) == wanted_seq(ben, ann) == 61)
    size = ben.participant.chains.reader.footprint(ann.author).size
    assert UNVOUCHED_BYTES // 2 < size <= UNVOUCHED_BYTES
    assert stored_count(ben, ann) < UNVOUCHED_ENTRIES


@pytest.mark.slow
async def test_a_newly_vouched_author_is_fetched_completely_at_once(here: Street) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    await list_many(ann, 200)
    await eventually(lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES)
    await ben.vouch(ann)
    await eventually(lambda: stored_count(ben, ann) == 201)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))


async def test_a_chain_over_the_stranger_quota_stops_syncing_while_its_vouch_is_withdrawn(
    here: Street,
) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    await ben.vouch(ann)
    await list_many(ann, 100)
    await eventually(lambda: stored_count(ben, ann) == 101)
    await ben.participant.web_of_trust.vouch(ann.author, stands=False)
    assert wanted_seq(ben, ann) <= 101
    await ben.vouch(ann)
    await list_many(ann, 10)
    await eventually(lambda: stored_count(ben, ann) == 111)


@pytest.mark.slow
async def test_a_friend_of_a_friend_gets_more_than_a_strangers_quota(here: Street) -> None:
    ann, ben, cyd = await here.start_connected("ann", "ben", "cyd")
    await ann.vouch(ben)
    await ben.vouch(cyd)
    await list_many(cyd, 150)
    await eventually(lambda: stored_count(ann, cyd) == 151)
    assert ann.participant.web_of_trust.has(cyd.author)


async def test_the_users_other_device_gets_more_than_a_strangers_quota(here: Street) -> None:
    phone = await here.open("phone")
    laptop = await here.open("laptop", of=phone)
    await laptop.join(phone)
    await list_many(phone, 150)
    await eventually(lambda: stored_count(laptop, phone) == 151)


@pytest.mark.slow
async def test_gossiped_entries_count_against_the_same_quota_as_synced_ones(here: Street) -> None:
    ann = await here.open("ann")
    author = Author("stranger")
    author.genesis()
    for _ in range(100):
        author.note(b"\x80")
    quotas = ann.participant.quotas
    for record in author.records:
        await ann.participant.chains.admit(quotas.taken([record]), SignatureCheck.EACH)
    assert ann.participant.chains.head_seq(author.public) == UNVOUCHED_ENTRIES
    assert len(quotas.taken(author.records)) == UNVOUCHED_ENTRIES


@pytest.mark.slow
async def test_quotas_still_apply_after_a_restart(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, ben, cyd = await here.start_connected("ann", "ben", "cyd")
        await cyd.vouch(ann)
        await list_many(ann, 100)
        await eventually(lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES)
        await eventually(lambda: stored_count(cyd, ann) == 101)
        for each in (ben, cyd):
            await each.restart(ann)
        await list_many(ann, 10)
        await eventually(lambda: stored_count(cyd, ann) == 111)
        await eventually(lambda: head(ben, ann) == 111)
        assert stored_count(ben, ann) == UNVOUCHED_ENTRIES


@pytest.mark.slow
async def test_two_weeks_of_daily_listing_edits_by_an_unvouched_author_fit_the_quota(
    here: Street,
) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    lots = [await ann.list(name=f"Thing {number}") for number in range(10)]
    offers = ann.participant.own_offers
    for day in range(14):
        cheaper = BRAKE_FLUID["price"] | {"minor": 390 - day}
        for lot in lots[:5]:
            await offers.change(lot, {"price": cheaper})
        await offers.pause(lots[day % 10])
        await offers.resume(lots[day % 10])
        await eventually(lambda: stored_count(ben, ann) == stored_count(ann, ann))
        here.pass_time(DAY_MS, ann, ben)
    assert stored_count(ben, ann) > 2 * UNVOUCHED_ENTRIES
    assert not ben.participant.web_of_trust.has(ann.author)
    await ann.participant.own_offers.change(lots[0], {"name": "The last word"})
    newest = offers.newest(lots[0])
    await eventually(lambda: ben.has_lot(newest))
    assert len(ben.participant.market.offers) == len(lots)


async def test_entries_over_the_quota_are_fetched_as_it_grows_each_day(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quotas_module, "ALLOWANCE_LOOK_S", 0.01)
    ann, ben = await here.start_connected("ann", "ben")
    await list_many(ann, 100)
    await eventually(lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES)
    here.pass_time(DAY_MS, ann, ben)
    await eventually(lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES + UNVOUCHED_ENTRIES_A_DAY)
    here.pass_time(DAY_MS, ann, ben)
    await eventually(lambda: stored_count(ben, ann) == 101)


@pytest.mark.slow
async def test_a_friend_of_a_friend_never_gets_less_storage_quota_than_a_stranger(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reputation, "VOUCHED_ENTRIES", 200)
    monkeypatch.setattr(quotas_module, "ALLOWANCE_LOOK_S", 0.01)
    ann, ben, cyd = await here.start_connected("ann", "ben", "cyd")
    await ann.vouch(ben)
    await ben.vouch(cyd)
    quotas = ann.participant.quotas
    await eventually(lambda: quotas.share(cyd.author) == 100)
    await list_many(cyd, 150)
    await eventually(lambda: stored_count(ann, cyd) >= 100)
    here.pass_time(5 * DAY_MS, ann, ben, cyd)
    assert quotas.share(cyd.author) == UNVOUCHED_ENTRIES + 5 * UNVOUCHED_ENTRIES_A_DAY
    await eventually(lambda: stored_count(ann, cyd) == 151)


async def test_backdated_entries_do_not_raise_an_authors_quota(here: Street) -> None:
    ann = await here.open("ann")
    old = Author("old")
    old.genesis()
    for _ in range(100):
        old.note(b"\x80")
    assert ann.clock() - old.records[-1].entry.at_ms > 100 * DAY_MS
    quotas = ann.participant.quotas
    await ann.participant.chains.admit(quotas.taken(old.records), SignatureCheck.EACH)
    assert quotas.share(old.public) == UNVOUCHED_ENTRIES
    here.pass_time(10_000 * DAY_MS, ann)
    assert quotas.share(old.public) == UNVOUCHED_ENTRIES_MAX


@pytest.mark.slow
async def test_quota_growth_continues_after_a_restart(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, ben = await here.start_connected("ann", "ben")
        await list_many(ann, 200)
        await eventually(lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES)
        reader = ben.participant.chains.reader
        await eventually(lambda: reader.known_since(ann.author))
        here.pass_time(3 * DAY_MS, ann, ben)
        await ben.restart(ann)
        await eventually(
            lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES + 3 * UNVOUCHED_ENTRIES_A_DAY
        )
