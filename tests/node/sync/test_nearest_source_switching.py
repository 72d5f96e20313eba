"""A trusted author's chain is synced from the peer with the fewest hops to that author."""

from __future__ import annotations

from itertools import pairwise

import pytest
import trio
import trio.testing
from tests.ledger.test_sync_order import NETWORK, receive_events, refusal_code
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.sync import SyncSession
from passby.node.storage.batching import HEADS_EVERY_S, BatchPace
from passby.node.sync.nearest_source_switching import _CALM_S
from passby.protocol.errors import Code
from passby.protocol.limits import SCOPE_AUTHORS_MAX, SEQ_MAX
from passby.protocol.sync_messages import Feature, FrameKind, Hops, Scope, encode_message, frame

A, B, C = (bytes([number]) * 32 for number in (1, 2, 3))


def scope_of(*authors: bytes) -> Scope:
    return Scope(bytes(32), None, frozenset(authors))


def connected_sessions(features: int = Feature.HOPS) -> tuple[SyncSession, SyncSession]:
    teller = SyncSession(NETWORK, {}, lambda _: SEQ_MAX, Feature.HOPS, scope=scope_of(A, B))
    hearer = SyncSession(NETWORK, {}, lambda _: SEQ_MAX, features, scope=scope_of(A, C))
    teller.hops.tell({A: 2, B: 3, C: 4})
    for _ in range(3):
        exchange(teller, hearer)
    return teller, hearer


def exchange(teller: SyncSession, hearer: SyncSession) -> None:
    receive_events(teller, hearer.data_to_send())
    receive_events(hearer, teller.data_to_send())


def test_hop_counts_are_sent_only_for_shared_authors_and_only_when_they_change() -> None:
    teller, hearer = connected_sessions()
    assert hearer.hops.theirs == {A: 2}
    hearer.rescope(scope_of(A, B))
    exchange(teller, hearer)
    assert hearer.hops.theirs == {A: 2, B: 3}
    teller.hops.tell({B: 3})
    said = teller.data_to_send()
    assert said == encode_message(Hops(((A, 0),)))
    receive_events(hearer, said + encode_message(Hops(((C, 1),))))
    assert hearer.hops.theirs == {B: 3}


def test_hop_counts_are_not_sent_to_a_peer_that_does_not_support_them() -> None:
    teller, _ = connected_sessions(features=0)
    teller.hops.tell({A: 1})
    assert teller.data_to_send() == b""


@pytest.mark.parametrize("size", [0, 32, 34, 33 * (SCOPE_AUTHORS_MAX + 1)])
def test_a_malformed_hops_frame_is_refused(size: int) -> None:
    assert (
        refusal_code(connected_sessions()[1], frame(FrameKind.HOPS, bytes(size))) is Code.MALFORMED
    )


async def row(here: Street) -> list[Household]:
    """Return five nodes in a line, which all vouch for the first and follow its chain."""
    homes = [await here.open(name) for name in ("ann", "ben", "cat", "dan", "eve")]
    for before, home in pairwise(homes):
        await home.join(before)
        await home.vouch(homes[0])
    await eventually(lambda: hops(homes) == [1, 2, 3, 4])
    return homes


def hops(homes: list[Household]) -> list[int | None]:
    return [home.participant.replication.ways.hops.get(homes[0].author) for home in homes[1:]]


@pytest.mark.slow
async def test_a_node_switches_to_a_shorter_path_at_once_and_falls_back_when_a_path_breaks(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben, _, _, eve = homes = await row(here)
        await eve.join(ben)
        await eventually(lambda: hops(homes) == [1, 2, 3, 2])
        lot = await ann.list()
        await eventually(lambda: all(home.has_lot(lot) for home in homes))
        assert eve.participant.replication.counts.repeated == 0
        await homes[2].stop()
        await eventually(lambda: hops([ann, homes[3]]) == [3])


@pytest.mark.slow
async def test_a_peer_that_claims_a_short_path_but_withholds_entries_is_not_chosen_again(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: trio.testing.MockClock
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, _, _, dan, eve = await row(here)
        liar = await here.open("mal")
        await liar.vouch(ann)
        monkeypatch.setattr(liar.participant.replication.ways, "look", lambda: None)
        await liar.join(eve)
        links, at = liar.participant.replication._links, eve.participant.replication.eager.at
        await eventually(lambda: eve.network.peer_id in links)
        link = links[eve.network.peer_id]
        # Two nodes never follow a chain from each other.
        await eventually(lambda: link.session.is_asking(ann.author))
        link.session.stop(ann.author)

        async def claim(far: int) -> None:
            link.session.hops.tell({ann.author: far})
            link.wake_writer()
            await trio.sleep(4 * HEADS_EVERY_S)

        monkeypatch.setattr(link.session, "next_wanted", lambda: None)
        monkeypatch.setattr(liar.participant.replication.eager, "_links", {})
        await claim(1)
        assert at[ann.author] == liar.network.peer_id
        lot = await ann.list()
        await eventually(lambda: eve.has_lot(lot))
        for far in (9, 1):
            await claim(far)
            assert at[ann.author] == dan.network.peer_id


@pytest.mark.slow
async def test_the_previous_source_is_used_again_when_the_nearer_one_leaves(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, _, cat, _, eve = await row(here)
        await eve.join(cat)
        await eventually(lambda: hops([ann, eve]) == [3])
        fay = await here.open("fay")
        await fay.join(ann)
        await fay.vouch(ann)
        await eve.join(fay)
        await eventually(lambda: hops([ann, eve]) == [2])
        await fay.stop()
        await eventually(lambda: hops([ann, eve]) == [3])


@pytest.mark.slow
@pytest.mark.parametrize("hops_to_author", [1, 2])
async def test_the_nearest_source_is_used_again_after_it_stalled_during_an_overload(
    monkeypatch, autojump_clock, hops_to_author
):
    async with street(MemoryNetworkFactory()) as here:
        ann, _, _, dan, eve = homes = await row(here)
        nearest, replication = homes[hops_to_author - 1], eve.participant.replication
        await eve.join(nearest)
        await eventually(lambda: hops([ann, eve]) == [hops_to_author])
        # Cut Dan's subscription through Eve, so that Eve can fall back on him.
        monkeypatch.setattr(dan.participant.replication.ways, "look", lambda: None)
        dans = dan.participant.replication
        dans.eager.move(ann.author, dans._links[homes[2].network.peer_id])
        await trio.sleep(4 * HEADS_EVERY_S)

        with monkeypatch.context() as overload:
            overload.setattr(BatchPace, "is_behind", True)
            assert replication.eager.move(ann.author, replication._links[dan.network.peer_id])
            await ann.list()
            await trio.sleep(4 * HEADS_EVERY_S)
            assert replication.eager.at[ann.author] == dan.network.peer_id
        await trio.sleep(_CALM_S)
        await ann.list()
        await eventually(lambda: replication.eager.at[ann.author] == nearest.network.peer_id)


async def test_repeated_overloads_give_stalled_sources_a_new_chance_only_once_a_minute(
    monkeypatch, autojump_clock
):
    async with street(MemoryNetworkFactory()) as here:
        paths, times_s = (await here.open("ann")).participant.replication.ways, []
        monkeypatch.setattr(paths, "_forgive_stalls", lambda: times_s.append(trio.current_time()))
        for second in range(150):
            monkeypatch.setattr(BatchPace, "is_behind", second % 10 == 0)
            paths.look()
            await trio.sleep(1)
        assert len(times_s) == 3
        assert all(later - earlier >= 60 for earlier, later in pairwise(times_s))
