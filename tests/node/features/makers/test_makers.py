"""Notices, answers and counts between distant makers and owners, on virtual time."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import AWAY, Household, Street, street
from trio.testing import MockClock

from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.makers import owner_contact, owner_counts
from passby.node.features.makers.notice_matching import NoticeMatch
from passby.node.features.makers.notice_replication import NOTICES_PROTOCOL
from passby.node.network.rpc import ask
from passby.node.network.token_bucket import Buckets
from passby.node.participant import PrivateData
from passby.protocol.errors import LocalError, RefusedError, RemoteError
from passby.protocol.item_event_payloads import Product
from passby.protocol.limits import NOTICES_ASKED_MAX
from passby.protocol.maker_notice import MakerNotice, NoticeKind

GTIN = "4012345678901"
DAY_MS = 24 * 3600 * 1000


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def in_a_row(lane: Street, *names: str) -> list[Household]:
    """Start nodes that each connect only to the previous one. The first is in another area."""
    homes = [await lane.open(names[0], home=AWAY)]
    for name in names[1:]:
        homes.append(await lane.open(name))
        await homes[-1].join(homes[-2])
    return homes


def bottle(maker: Household | None, **more: object) -> ThingDraft:
    key = None if maker is None else maker.author
    return ThingDraft(product=Product(name="Brake fluid", gtin=GTIN, maker=key, **more))  # type: ignore[arg-type]  # fields of a Product


def recall(**more: object) -> MakerNotice:
    said = MakerNotice(kind=NoticeKind.RECALL, maker="Volt", text="Do not use it.", gtin=GTIN)
    return msgspec.structs.replace(said, **more)


async def wait_until(holds: Callable[[], object]) -> None:
    """Wait up to an hour of virtual time for a condition."""
    with trio.fail_after(3600):
        while not holds():  # noqa: ASYNC110  # no single event covers a whole network
            await trio.sleep(1)


def file_contents(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.iterdir())


class NoticeRecorder:
    """Collects the makers' notices that a node receives."""

    def __init__(self, home: Household) -> None:
        self.heard: list[NoticeMatch] = []
        home.makers.concerned.on_concerned(self.heard.append)

    def texts(self) -> list[str]:
        return [concern.notice.said.text for concern in self.heard]


@pytest.mark.slow
async def test_a_recall_reaches_an_owner_several_hops_from_the_maker(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, _, ben, cem = await in_a_row(lane, "volt", "ann", "ben", "cem")
    await cem.things.add([bottle(volt, batch="L7")])
    await ben.things.add([bottle(volt, batch="L8")])
    at_cems, at_bens = NoticeRecorder(cem), NoticeRecorder(ben)
    await volt.makers.notify(recall(batch="L7"), lane.clock() + DAY_MS)
    await wait_until(lambda: at_cems.heard)
    assert at_cems.texts() == ["Do not use it."]
    assert at_cems.heard[0].is_makers_word
    await trio.sleep(60)
    assert not at_bens.heard
    assert cem.author not in volt.participant.chains.heads


async def test_an_owner_can_answer_a_recall_and_receive_the_makers_reply(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, _, _, cem = await in_a_row(lane, "volt", "ann", "ben", "cem")
    (thing,) = await cem.things.add([bottle(volt)])
    notice = await volt.makers.notify(recall(), lane.clock() + DAY_MS)
    at_cems = NoticeRecorder(cem)
    await wait_until(lambda: at_cems.heard)
    answers = cem.makers.answers
    await answers.give(notice, thing.id, "Half of it is used. Where can I return it?")
    got = volt.makers.answers.got
    await wait_until(lambda: got(notice.id))
    ((key, answer),) = got(notice.id).items()
    assert answer.text == "Half of it is used. Where can I return it?"
    assert answer.name != cem.author
    await volt.makers.answers.reply(key, "To any garage.")
    await wait_until(lambda: answers.given(notice.id, thing.id).replies)
    with pytest.raises(LocalError, match="already answered"):
        await answers.give(notice, thing.id, "Again")


async def test_an_unverified_makers_notice_is_shown_only_to_owners_who_trust_it(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann, ben = await in_a_row(lane, "volt", "ann", "ben")
    for home in (ann, ben):
        await home.things.add([bottle(None)])
    await ben.participant.web_of_trust.vouch(volt.author, stands=True)
    at_anns, at_bens = NoticeRecorder(ann), NoticeRecorder(ben)
    await volt.makers.notify(recall(), lane.clock() + DAY_MS)
    await wait_until(lambda: at_bens.heard)
    assert not at_bens.heard[0].is_makers_word
    await trio.sleep(60)
    assert not at_anns.heard


async def test_a_recall_is_hidden_if_its_maker_is_muted_and_shown_if_the_item_is_added_later(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann, ben = await in_a_row(lane, "volt", "ann", "ben")
    await ann.makers.mute(volt.author, silent=True)
    await ann.things.add([bottle(volt)])
    at_anns, at_bens = NoticeRecorder(ann), NoticeRecorder(ben)
    await volt.makers.notify(recall(), lane.clock() + DAY_MS)
    await trio.sleep(60)
    assert not at_bens.heard
    await ben.things.add([bottle(volt)])
    await wait_until(lambda: at_bens.heard)
    assert not at_anns.heard


async def test_an_answer_to_a_recall_is_delivered_once_an_intermediate_peer_is_back_online(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann, ben = await in_a_row(lane, "volt", "ann", "ben")
    (thing,) = await ben.things.add([bottle(volt)])
    notice = await volt.makers.notify(recall(), lane.clock() + DAY_MS)
    at_bens = NoticeRecorder(ben)
    await wait_until(lambda: at_bens.heard)
    lane.network_factory.world.partition([["ann"]])
    await ben.makers.answers.give(notice, thing.id, "Where?")
    await trio.sleep(300)
    got = volt.makers.answers.got
    assert not got(notice.id)
    lane.network_factory.world.heal()
    await wait_until(lambda: got(notice.id))
    assert ann.makers.answers.got(notice.id) == {}


async def test_the_makers_files_identify_no_owner(
    lane: Street, autojump_clock: MockClock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run_sync(work: Callable[..., Any], *given: Any) -> Any:
        await trio.lowlevel.checkpoint()  # virtual time would not wait for a thread
        return work(*given)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)
    volt, ann, ben = await in_a_row(lane, "volt", "ann", "ben-of-the-blue-door")
    volt.private = PrivateData(makers_path=tmp_path / "makers.db")
    await volt.stop()
    await volt.start()
    await ann.join(volt)
    (thing,) = await ben.things.add([bottle(volt)])
    notice = await volt.makers.notify(recall(), lane.clock() + DAY_MS)
    at_bens = NoticeRecorder(ben)
    await wait_until(lambda: at_bens.heard)
    await ben.makers.answers.give(notice, thing.id, "Where?")
    await wait_until(lambda: volt.makers.answers.got(notice.id))
    held = file_contents(tmp_path)
    assert notice.id in held
    assert volt.author in held
    assert b"ann" in held
    for owner in (ben.author, ben.name.encode(), ben.home.to_bytes(8, "big")):
        assert owner not in held


@pytest.mark.slow
async def test_without_privacy_noise_a_maker_counts_exactly_the_households_that_own_a_product(
    lane: Street, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(owner_counts, "noise", lambda _draw: 0)
    volt, ann, ben, cem, dan = await in_a_row(lane, "volt", "ann", "ben", "cem", "dan")
    await dan.join(ben)
    for home in (ben, dan):
        await home.things.add([bottle(volt), bottle(volt)])
    await cem.things.add([bottle(ann)])
    makers = volt.makers
    notice = await makers.notify(recall(), lane.clock() + DAY_MS)
    await wait_until(lambda: makers.counting.total(notice.id).homes == 5)
    assert makers.counting.total(notice.id).sum == 2
    # Repeated queries would otherwise average out the noise.
    again = await makers.notify(recall(batch=None), lane.clock() + DAY_MS)
    await wait_until(lambda: makers.counting.total(again.id).homes == 5)
    assert makers.counting.total(again.id).sum == 0


async def test_a_maker_who_lost_a_device_still_reaches_the_owners(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    product = Product(name="Brake fluid", gtin=GTIN)
    await volt.makers.minting.mint(product, ["A1"])
    await ann.things.add([bottle(volt)])
    laptop = await lane.open("laptop", home=AWAY, of=volt)
    await laptop.join(volt)
    reader = laptop.participant.chains.reader
    await wait_until(lambda: reader.log(volt.author, None, 9))
    await volt.stop()
    await ann.join(laptop)
    at_anns = NoticeRecorder(ann)
    await laptop.makers.notify(recall(), lane.clock() + DAY_MS)
    await wait_until(lambda: at_anns.heard)
    assert at_anns.heard[0].is_makers_word


async def test_a_notice_cannot_claim_another_makers_items(
    lane: Street, autojump_clock: MockClock
) -> None:
    """A recall notice is refused if it names a device that belongs to another maker."""
    volt, ann = await in_a_row(lane, "volt", "ann")
    await ann.makers.minting.mint(Product(name="Jam"), ["A1"])
    await wait_until(lambda: volt.participant.chains.reader.log(ann.author, None, 9))
    begun = [owner_contact._begun(one.participant.chains.reader, one.author) for one in (volt, ann)]
    said = recall(certificate=begun[0].certificate, devices=(begun[1],))
    with pytest.raises(RemoteError, match="another maker"):
        await volt.makers.notify(said, lane.clock() + DAY_MS)


async def test_malformed_notices_lower_the_senders_score(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    before = ann.network.peers()["volt"].score
    for garbage in (b"\x05\x09none", b"\x03\x01no", b"\x04\x00abc"):
        with pytest.raises(RemoteError):
            await ask(volt.network, "ann", NOTICES_PROTOCOL, garbage, 1)
    assert ann.network.peers()["volt"].score < before


async def test_an_undeliverable_reply_is_refused_and_not_recorded(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    (fluid,) = await ann.things.add([bottle(volt)])
    notice = await volt.makers.notify(recall(), volt.clock() + DAY_MS)
    answers = volt.makers.answers
    await wait_until(lambda: ann.makers.notices.get(notice.id))
    await ann.makers.answers.give(notice, fluid.id, "Which one?")
    await wait_until(lambda: answers.got(notice.id))
    (key,) = answers.got(notice.id)
    answers._way_back._ways.drop(key)
    with pytest.raises(RefusedError):
        await answers.reply(key, "This one.")
    assert answers.got(notice.id)[key].replies == ()


async def test_an_expired_notice_cannot_be_answered(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    (fluid,) = await ann.things.add([bottle(volt)])
    notice = await volt.makers.notify(recall(), volt.clock() + DAY_MS)
    makers = ann.makers
    await wait_until(lambda: makers.notices.get(notice.id))
    makers.notices._drop(notice.id)
    with pytest.raises(RefusedError):
        await makers.answers.give(notice, fluid.id, "Which one?")
    assert makers.answers.given(notice.id, fluid.id) is None


async def test_a_peer_over_its_rate_limit_is_ignored(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    monkeypatch.setattr(ann.participant.maker_notices.spreading, "_moved", Buckets(0, 1, 8))
    for question, answer in ((b"\x01" + bytes(9), b"\x01"), (b"\x00" + bytes(9), b"")):
        said = await ask(
            volt.network, ann.network.peer_id, NOTICES_PROTOCOL, bytes([10]) + question, 1
        )
        assert said == answer


async def test_the_record_of_which_notices_a_peer_already_has_is_bounded(lane: Street) -> None:
    volt, ann = await in_a_row(lane, "volt", "ann")
    spreading, peer = ann.participant.maker_notices.spreading, volt.network.peer_id
    notice = await volt.makers.notify(recall(), volt.clock() + DAY_MS)
    spreading._has[peer] = set()
    for first in range(0, 10 * NOTICES_ASKED_MAX, 1000):
        old = (
            msgspec.structs.replace(notice, id=number.to_bytes(32, "little"))
            for number in range(first, first + 1000)
        )
        spreading._mark_known_to_peer(peer, old)
        assert len(spreading._has[peer]) <= 2 * NOTICES_ASKED_MAX


@pytest.mark.slow
async def test_matching_a_flood_of_maker_notices_takes_a_bounded_share_of_the_nodes_time(
    lane: Street, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    (ann,) = await in_a_row(lane, "ann")
    concerned = ann.makers.concerned
    busy_s = 0

    async def slow(*_: object) -> list[NoticeMatch]:
        nonlocal busy_s
        busy_s += 10
        await trio.sleep(10)
        return []

    monkeypatch.setattr(concerned, "find", slow)
    notice = await ann.makers.notify(recall(), ann.clock() + DAY_MS)
    for _ in range(2000):
        concerned._queue_notices([notice])
        await trio.sleep(1)
    assert busy_s <= 240
