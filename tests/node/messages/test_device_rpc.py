"""A command sent to another of the user's devices is executed exactly once."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
import trio.testing
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.messages import message_filter, messenger
from passby.node.participant import PrivateData


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def link_as_own_devices(*devices: Household) -> None:
    """Make these nodes accept each other's remote commands, as devices of one user do."""
    keys = [device.participant.chains.author for device in devices]
    for device, own in zip(devices, keys, strict=True):
        others = [key for key in keys if key != own]
        device.participant.device_rpc._others = lambda others=others: others


@pytest.mark.parametrize("can_answer", [True, False])
async def test_a_command_runs_once_even_if_its_response_is_lost(
    lane: Street, monkeypatch: pytest.MonkeyPatch, can_answer: bool
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    link_as_own_devices(ann, ben)
    done: list[str] = []

    async def act(path: str, _body: bytes) -> tuple[int, bytes]:
        done.append(path)
        return 200, b"{}"

    orders, talk = ann.participant.device_rpc, ann.participant.messenger
    me = ann.participant.chains.author
    orders.serve(act)
    for path in ("/v1/lots/a/edit", "/v1/lots/b/edit"):
        ben.participant.device_rpc.send(me, lot, path, b"{}", "Please")
        if not can_answer:
            monkeypatch.setattr(messenger, "TALK_WAITING_MAX", 0)
        await eventually(lambda path=path: path in done)
        monkeypatch.undo()
        talk._store.drop(
            [held for held in talk.about(lot) if held.message.to != talk._chains.author]
        )
    orders.look()
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert done == ["/v1/lots/a/edit", "/v1/lots/b/edit"]


async def test_a_waiting_caller_gets_the_result_of_its_command(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    link_as_own_devices(ann, ben)

    async def act(_path: str, _body: bytes) -> tuple[int, bytes]:
        return 200, b"{}"

    ann.participant.device_rpc.serve(act)
    me, path = ann.participant.chains.author, "/v1/lots/a/edit"
    with trio.fail_after(60):
        done = await ben.participant.device_rpc.ask(me, lot, path, b"{}", "Please", math.inf)
    assert done is not None
    assert done.status == 200


async def test_remote_commands_are_exempt_from_the_per_listing_message_limit(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    link_as_own_devices(ann, ben)
    monkeypatch.setattr(message_filter, "TALK_ABOUT_MAX", 1)

    async def act(_path: str, _body: bytes) -> tuple[int, bytes]:
        return 200, b"{}"

    ann.participant.device_rpc.serve(act)
    me = ann.participant.chains.author
    for _ in range(3):
        said = await ben.participant.device_rpc.ask(me, lot, "/v1/lots/a/edit", b"{}", "Please", 5)
        assert said is not None


async def test_a_remote_command_is_answered_even_if_the_senders_key_arrives_after_it(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    link_as_own_devices(ann, ben)
    held = ann.participant.chains.reader.record_at
    begun = trio.Event()

    def without_ben(author: bytes, seq: int):
        return None if (author, seq) == (ben.author, 1) else held(author, seq)

    async def act(_path: str, _body: bytes) -> tuple[int, bytes]:
        begun.set()
        return 200, b"{}"

    monkeypatch.setattr(ann.participant.chains.reader, "record_at", without_ben)
    ann.participant.device_rpc.serve(act)
    order = ben.participant.device_rpc.send(ann.author, lot, "/v1/lots/a/edit", b"{}", "Please")
    await begun.wait()
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert ben.participant.device_rpc.outcome(order.id) is None
    monkeypatch.undo()
    await ben.list()
    await eventually(lambda: ben.participant.device_rpc.outcome(order.id))


@pytest.mark.parametrize("wrote", [True, False])
async def test_a_command_interrupted_by_a_crash_is_not_applied_twice(
    tmp_path: Path, lane: Street, wrote: bool
) -> None:
    ann, ben = await lane.open("ann"), await lane.open("ben")
    await ann.stop()
    ann.private = PrivateData(talk_path=tmp_path / "messages")
    await ann.start()
    await ann.join(ben)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    link_as_own_devices(ann, ben)
    begun: list[str] = []

    async def crash(path: str, _body: bytes) -> tuple[int, bytes]:
        if wrote:
            await ann.list(name="Something new")
        begun.append(path)
        await trio.sleep_forever()
        raise AssertionError

    ann.participant.device_rpc.serve(crash)
    order = ben.participant.device_rpc.send(ann.author, lot, "/v1/lots/a/edit", b"{}", "Please")
    await eventually(lambda: begun)

    async def act(path: str, _body: bytes) -> tuple[int, bytes]:
        begun.append(path)
        return 200, b"{}"

    await ann.restart(ben)
    link_as_own_devices(ann, ben)
    ann.participant.device_rpc.serve(act)
    await eventually(lambda: ben.participant.device_rpc.outcome(order.id))
    said = ben.participant.device_rpc.outcome(order.id)
    assert said is not None
    assert (said.status, len(begun)) == ((500, 1) if wrote else (200, 2))
