"""The runner that completes interrupted actions. tests/crash/ kills real ones."""

import pytest
import trio
from tests.private_state import stored_json, with_database

from passby.node.storage._intents import RETRY_S, Intents
from passby.protocol.errors import Exit, LocalError, RefusedError


class Recorder:
    """An `Intents` runner whose only action records its argument, or raises `error` if set."""

    def __init__(self, home):
        self.intents, self.done, self.error = Intents(home), [], None
        self.act = self.intents.action("record", self._record)

    async def _record(self, value: bytes) -> None:
        await trio.sleep(1)
        if self.error:
            raise self.error
        self.done.append(value)


@pytest.fixture
def home(tmp_path):
    return with_database(tmp_path)


async def test_an_interrupted_action_is_completed_before_a_later_one(home, autojump_clock):
    with trio.move_on_after(0.5):
        await Recorder(home).act(b"first")
    restarted = Recorder(home)
    await restarted.act(b"second")
    assert restarted.done == [b"first", b"second"]
    assert not stored_json(home / "intents.json")


async def test_a_refused_action_is_not_repeated(home, autojump_clock):
    recorder = Recorder(home)
    recorder.error = RefusedError("No.")
    with pytest.raises(RefusedError):
        await recorder.act(b"first")
    assert not stored_json(home / "intents.json")


async def test_an_action_is_retried_until_the_disk_has_room(home, nursery, autojump_clock):
    recorder = Recorder(home)
    nursery.start_soon(recorder.intents.run)
    recorder.error = LocalError("The disk is full.", "", Exit.IO)
    with pytest.raises(LocalError) as caught:
        await recorder.act(b"first")
    assert "will finish this" in caught.value.hint
    with pytest.raises(LocalError):
        await recorder.act(b"must not overtake the first")
    await trio.sleep(3 * RETRY_S)
    recorder.error = None
    await trio.sleep(3 * RETRY_S)
    assert recorder.done == [b"first"]
