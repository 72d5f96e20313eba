"""A stranger's entries arrive once, by sync and within the quota. Only older nodes need gossip."""

from __future__ import annotations

import struct
from functools import partial
from itertools import pairwise

import pytest
import trio
from tests.ledger.test_sync_order import NETWORK, receive_events, refusal_code
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.ledger.sync import SyncSession
from passby.node.storage.batching import HEADS_EVERY_S
from passby.node.sync import replication
from passby.protocol.errors import Code
from passby.protocol.limits import SEQ_MAX
from passby.protocol.sync_messages import Feature, FrameKind, frame


async def strangers(here: Street) -> list[Household]:
    """Return four nodes in a line, of which the first has published a listing."""
    homes = [await here.open(name) for name in ("ann", "ben", "cat", "dan")]
    for before, home in pairwise(homes):
        await home.join(before)
    await trio.sleep(1)
    lot = await homes[0].list()
    await eventually(lambda: homes[-1].has_lot(lot))
    await trio.sleep(2)
    return homes


def published(home: Household, monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    said, publish = [], home.network.publish

    async def recording_publish(topic: str, data: bytes) -> None:
        said.append(data)
        await publish(topic, data)

    monkeypatch.setattr(home.network, "publish", recording_publish)
    return said


@pytest.mark.slow
async def test_new_entries_are_forwarded_without_gossip_and_only_within_the_quota(
    autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, *others = await strangers(here)
        gossiped = published(ann, monkeypatch)
        for _ in range(UNVOUCHED_ENTRIES - 2):
            lot = await ann.list()
            await trio.sleep(0.8 * HEADS_EVERY_S)
            assert all(home.has_lot(lot) for home in others)
        assert not gossiped
        assert not any(home.participant.replication.counts.repeated for home in others)
        lot = await ann.list()
        await trio.sleep(10)
        for home in others:
            assert home.has_lot(lot)
            assert (
                len(home.participant.chains.reader.log(ann.author, None, 99)) == UNVOUCHED_ENTRIES
            )


@pytest.mark.slow
async def test_a_burst_of_40_entries_reaches_a_peer_three_hops_away(
    autojump_clock: object,
) -> None:
    """The burst is larger than the range of entries that one chain subscription covers."""
    async with street(MemoryNetworkFactory()) as here:
        ann, *_, dan = await strangers(here)
        async with trio.open_nursery() as nursery:
            for _ in range(40):
                nursery.start_soon(ann.list)
        await eventually(lambda: dan.participant.chains.head_seq(ann.author) == 42)


@pytest.mark.slow
@pytest.mark.parametrize("before", range(2))
async def test_an_edited_offer_never_disappears_from_the_book_during_the_change(
    autojump_clock: object, before: int
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, *others = await strangers(here)
        for _ in range(before + 1):
            lot = await ann.list()
        await trio.sleep(2)
        open_ = set()
        for home in others:
            node = home.participant
            node.chains.on_records(lambda _, book=node.market.offers: open_.add(len(book)))
        for number in range(25):
            lot = await ann.participant.own_offers.change(lot, {"name": f"Oil {number}"})
            await trio.sleep(5)
            assert all(home.has_lot(lot) for home in others)
        assert open_ == {before + 2}


@pytest.mark.slow
async def test_a_peer_that_does_not_support_chain_subscriptions_is_notified_by_gossip(
    autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replication, "FEATURES", replication.FEATURES & ~Feature.AWAIT)
    async with street(MemoryNetworkFactory()) as here:
        ann, *_, dan = await strangers(here)
        gossiped = published(ann, monkeypatch)
        lot = await ann.list()
        await eventually(lambda: dan.has_lot(lot))
        assert len(gossiped) == 1


@pytest.mark.slow
async def test_subscriptions_to_idle_strangers_do_not_block_syncing_new_authors(
    autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("fetch", "serve"):
        monkeypatch.setattr(f"passby.ledger.sync_{module}.WANTS_OPEN_MAX", 6)
    async with street(MemoryNetworkFactory()) as here:
        ben, cat = await here.start_connected("ben", "cat")
        for number in range(10):
            stranger = await here.open(f"stranger {number}")
            await stranger.join(ben)
            await eventually(partial(cat.has_lot, await stranger.list()))
            await stranger.stop()


async def test_evicting_an_author_ends_the_subscription_to_their_chain(
    autojump_clock: object,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, *_, dan = await strangers(here)
        sources = dan.participant.replication.eager.at
        assert ann.author in sources
        await dan.participant.quotas._forget([ann.author])
        await eventually(lambda: ann.author not in sources)


@pytest.mark.slow
async def test_a_peer_that_claims_a_chain_and_disconnects_does_not_block_other_sources(
    autojump_clock: object,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        (ann, ben), (cat, eve) = (
            await here.start_connected("ann", "ben"),
            await here.start_connected("cat", "eve"),
        )
        await ann.list()
        await trio.sleep(3)
        sync = cat.participant.replication
        claims = [partial(sync._introduced, sync._links[eve.network.peer_id], ann.author)]
        # Claim the chain just after it is requested, before any entry has arrived.
        sync.eager.on_source(lambda author: author == ann.author and claims and claims.pop()())
        await cat.join(ben)
        await trio.sleep(10)
        await eve.stop()
        await eventually(partial(cat.has_lot, await ann.list()))
        assert not claims


@pytest.mark.parametrize(("first", "last"), [(0, 0), (0, 5), (6, 5)])
def test_a_chain_subscription_with_an_invalid_sequence_range_is_refused(
    first: int, last: int
) -> None:
    one, other = (SyncSession(NETWORK, {}, lambda _: SEQ_MAX, Feature.AWAIT) for _ in range(2))
    receive_events(other, one.data_to_send())
    other.data_to_send()
    said = frame(FrameKind.AWAIT, bytes(32) + struct.pack(">II", first, last))
    assert refusal_code(other, said) is Code.BAD_FIELD


@pytest.mark.slow
async def test_sync_tasks_do_not_wake_up_while_the_network_is_idle(autojump_clock: object) -> None:
    woken: list[str] = []

    class Steps(trio.abc.Instrument):
        def before_task_step(self, task: trio.lowlevel.Task) -> None:
            woken.append(task.name)

    async with street(MemoryNetworkFactory()) as here:
        ann, *_ = await strangers(here)
        await trio.sleep(10)
        trio.lowlevel.add_instrument(Steps())
        await trio.sleep(60)
        assert not [name for name in woken if "Replication" in name]
        await ann.list()
        await trio.sleep(5)
        assert any(name.endswith("Replication.keep_whole") for name in woken)
