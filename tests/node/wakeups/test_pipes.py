"""Notifications through named pipes, on virtual time."""

import os

import trio

from passby.node._wakeups.pipes import notify_pipes, watch_pipe


async def test_each_reader_is_called_at_the_start_and_then_only_when_notified(
    tmp_path, autojump_clock
):
    folder, calls = tmp_path / "pipes" / "list", []
    notify_pipes(folder)
    async with trio.open_nursery() as nursery:
        for name in ("ann", "ben"):
            nursery.start_soon(watch_pipe, folder / name, lambda name=name: calls.append(name))
        await trio.sleep(3600)
        assert sorted(calls) == ["ann", "ben"]
        os.mkfifo(folder / "crashed")
        notify_pipes(folder)
        await trio.sleep(3600)
        assert sorted(calls) == ["ann", "ann", "ben", "ben"]
        nursery.cancel_scope.cancel()
    assert list(folder.iterdir()) == [folder / "crashed"]


async def test_a_reader_that_ends_leaves_the_pipe_of_its_successor(
    tmp_path, nursery, autojump_clock
):
    calls = []
    async with trio.open_nursery() as first:
        first.start_soon(watch_pipe, tmp_path / "ann", lambda: None)
        await trio.sleep(1)
        nursery.start_soon(watch_pipe, tmp_path / "ann", lambda: calls.append(1))
        await trio.sleep(1)
        first.cancel_scope.cancel()
    notify_pipes(tmp_path)
    await trio.sleep(1)
    assert len(calls) == 2


async def test_a_reader_polls_until_it_can_create_its_pipe(tmp_path, nursery, autojump_clock):
    folder, calls = tmp_path / "pipes", []
    folder.touch()
    nursery.start_soon(watch_pipe, folder / "ann", lambda: calls.append(1))
    await trio.sleep(9)
    assert len(calls) == 5
    folder.unlink()
    await trio.sleep(3600)
    assert len(calls) == 6
