"""When peers are told of the user's consent, on virtual time."""

import trio

from passby.node.features.public_offers.board_consent import BoardConsent
from passby.node.features.public_offers.board_protocol import BOARD_PROTOCOL
from passby.node.lab.simulate.memory_network import MemoryWorld


async def test_a_peer_is_told_when_it_connects_and_again_after_a_backoff(tmp_path, autojump_clock):
    world, times_s = MemoryWorld(1), []
    seller, board = world.node("seller"), world.node("board")

    async def refuse(stream):
        times_s.append(round(trio.current_time()))
        await stream.reset()

    board.handle(BOARD_PROTOCOL, refuse)
    consent = BoardConsent(tmp_path / "board-consent.json", seller)
    async with seller.run(), board.run(), trio.open_nursery() as nursery:
        nursery.start_soon(consent.run)
        consent.replace(("ab" * 32,))
        await trio.sleep_until(1000)
        await board.connect(seller.addresses()[0])
        await trio.sleep(15)
        nursery.cancel_scope.cancel()
    assert times_s == [1000, 1003, 1009]
