"""The gateway introduces new guests to the operator."""

import trio
from tests.node.features.guest_hosting.test_gateway import _add_guest

from passby.node.features.guest_hosting.gateway_process import settle_guests
from passby.node.features.guest_hosting.guest_store import Guests


async def test_a_guest_whom_another_process_adds_is_noticed(
    tmp_path, nursery, autojump_clock, monkeypatch
):
    guests, names = Guests(tmp_path), []
    to_run, scanned = guests.to_run, trio.Event()

    def scan():
        names.append(to_run())
        scanned.set()
        return names[-1]

    monkeypatch.setattr(guests, "to_run", scan)
    nursery.start_soon(settle_guests, guests)
    await trio.sleep(3600)
    assert names == [[]]
    scanned = trio.Event()
    _add_guest(Guests(tmp_path), "Eva")
    with trio.fail_after(1):
        await scanned.wait()
    assert names == [[], ["Eva"]]
