"""Live updates report each kind of change once, and lose nothing between two requests."""

from __future__ import annotations

import trio
from trio.testing import wait_all_tasks_blocked

from passby.node.events import Event
from passby.node.web.live_updates import KINDS, LiveUpdates


def test_a_client_that_disconnects_during_a_batch_of_updates_gets_it_again() -> None:
    async def main() -> list[bytes]:
        told, events = trio.open_memory_channel[Event](8)
        live = LiveUpdates(lambda: events, "run")
        seen = live.seen
        async with trio.open_nursery() as nursery:
            nursery.start_soon(live.run)
            for kind in ("lot", "message"):
                await told.send({"kind": kind})
            await wait_all_tasks_blocked()
            heard = []
            for _ in range(2):
                stream = live.stream(seen)
                await anext(stream)
                heard.append(await anext(stream))
                await stream.aclose()
                seen = heard[-1].decode().partition("\n")[0].removeprefix("id: ")
            nursery.cancel_scope.cancel()
        return heard

    first, again = trio.run(main)
    assert first == again
    assert b"data: messages" in first


def test_a_page_is_told_which_kinds_of_data_changed_since_it_was_rendered() -> None:
    async def main() -> tuple[LiveUpdates, str, str]:
        told, events = trio.open_memory_channel[Event](8)
        live = LiveUpdates(lambda: events, "run")
        made = [live.seen]
        async with trio.open_nursery() as nursery:
            nursery.start_soon(live.run)
            for kind in ("message", "lot", "trade"):
                await told.send({"kind": kind})
                await wait_all_tasks_blocked()
                made.append(live.seen)
            nursery.cancel_scope.cancel()
        return live, made[1], made[-1]

    live, early, late = trio.run(main)
    assert live.missed(early) == {"seen": late, "kinds": ["offers", "trades"]}
    assert live.missed(late) == {"seen": late, "kinds": []}
    # A page from before a restart, or with an unknown position, refreshes everything.
    for unknown in ("earlier-1", ""):
        assert live.missed(unknown)["kinds"] == sorted(set(KINDS.values()))
