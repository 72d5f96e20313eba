"""Worker process of the mesh benchmark's baseline: hosts with unmodified py-libp2p GossipSub.

This module must not import passby's network package, which patches py-libp2p for the whole process.
The messages have the size of an entry, but are neither validated as entries nor stored.
`mesh_harness` defines the commands that the worker reads from stdin.
"""

from __future__ import annotations

import json
import logging
import math
import random
import struct
import sys
import time
from contextlib import AsyncExitStack
from hashlib import sha256
from importlib.util import find_spec

import trio

# ruff: noqa: E402
# passby's release packages leave out these dependencies of libp2p, and nothing here calls them.
# net_libp2p's lazy imports are not an option: importing that package patches libp2p.
for _name in (
    "coincurve",
    "miniupnpc",
    "fastecdsa.encoding.sec1",
    "fastecdsa.encoding",
    "fastecdsa",
):
    if not find_spec(_name.partition(".")[0]):
        from unittest.mock import MagicMock

        sys.modules[_name] = MagicMock()

from libp2p import create_yamux_muxer_option, new_host
from libp2p.crypto.ed25519 import create_new_key_pair
from libp2p.crypto.x25519 import create_new_key_pair as new_x25519
from libp2p.peer.peerinfo import info_from_p2p_addr
from libp2p.pubsub.gossipsub import PROTOCOL_ID_V11, PROTOCOL_ID_V12, GossipSub
from libp2p.pubsub.pubsub import Pubsub
from libp2p.security.noise.transport import PROTOCOL_ID as NOISE
from libp2p.security.noise.transport import Transport as Noise
from libp2p.tools.anyio_service import background_trio_service
from multiaddr import Multiaddr

from passby.node.lab.bench.mesh_harness import SaidEntry, SeenHead, serve

_TOPIC = "cell"
_HEADER = struct.Struct(">HI")
_MESSAGE_BYTES = 400
"""Size of each message in bytes, matching a record that passby nodes exchange."""


class StockNode:
    """A plain py-libp2p host with GossipSub that logs when it sends and receives each message."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.made: list[SaidEntry] = []
        self.arrived: list[SeenHead] = []
        self._seq = 0
        keys = create_new_key_pair(sha256(f"stock {number}".encode()).digest())
        self.host = new_host(
            key_pair=keys,
            muxer_opt=create_yamux_muxer_option(),
            sec_opt={NOISE: Noise(keys, noise_privkey=new_x25519().private_key)},
            listen_addrs=[Multiaddr("/ip4/127.0.0.1/tcp/0")],
        )
        self._router = GossipSub(
            protocols=[PROTOCOL_ID_V12, PROTOCOL_ID_V11],
            degree=6,
            degree_low=4,
            degree_high=12,
            heartbeat_interval=1,
            adaptive_gossip_enabled=False,
            spam_protection_enabled=False,
            eclipse_protection_enabled=False,
        )
        self._pubsub = Pubsub(
            self.host, self._router, strict_signing=True, max_subscriptions_per_peer=2000
        )

    async def live(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Run the host and record incoming messages until cancelled."""
        async with AsyncExitStack() as stack:
            await stack.enter_async_context(self.host.run([Multiaddr("/ip4/127.0.0.1/tcp/0")]))
            await stack.enter_async_context(background_trio_service(self._router))
            await stack.enter_async_context(background_trio_service(self._pubsub))
            await self._pubsub.wait_until_ready()
            subscription = await self._pubsub.subscribe(_TOPIC)
            task_status.started()
            while True:
                message = await subscription.get()
                author, seq = _HEADER.unpack_from(message.data)
                if author != self.number:
                    self.arrived.append((author, seq, seq, time.time() * 1000))

    @property
    def address(self) -> str:
        return str(self.host.get_addrs()[0])

    async def join(self, address: str) -> None:
        await self.host.connect(info_from_p2p_addr(Multiaddr(address)))

    async def load(self, start_s: float, per_s: float, seconds: float) -> None:
        """Publish `per_s` messages a second from Unix time `start_s`, randomly over `seconds`."""
        rng = random.Random(self.number)  # noqa: S311 - reproducible timing
        self.made, self.arrived = [], []
        count = math.floor(per_s * seconds + rng.random())
        for due_s in sorted(rng.random() * seconds for _ in range(count)):
            await trio.sleep(max(0.0, start_s + due_s - time.time()))
            self._seq += 1
            self.made.append((self.number, self._seq, time.time() * 1000))
            header = _HEADER.pack(self.number, self._seq)
            await self._pubsub.publish(_TOPIC, header + rng.randbytes(_MESSAGE_BYTES - len(header)))


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    trio.run(serve, [StockNode(number) for number in json.loads(sys.stdin.readline())["numbers"]])
