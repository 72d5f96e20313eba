"""A libp2p network with `PublicReachability` and nothing else, to run in a namespace of the lab.

It starts much faster than a node, and tests can ask about its connections. `BarePeer` controls it
with one line of JSON per request.
"""

from __future__ import annotations

import json
import logging
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Any

import trio
from multiaddr import Multiaddr
from tests.node.networks import echo
from tests.polling import until
from tests.routers.lab import Namespace

from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.autonat import request_dial_back
from passby.node.net_libp2p.circuit import RelayStream
from passby.node.net_libp2p.hole_punch import DCUTR
from passby.node.net_libp2p.port_observers import tcp_endpoint
from passby.node.net_libp2p.public_reachability import PublicReachability
from passby.node.network.reachability import Reachability, RelayFinder
from passby.protocol.errors import RemoteError

# isort: split
from libp2p.relay.circuit_v2.pb.dcutr_pb2 import HolePunch

_ECHO = "/passby/test-echo/1"


class BarePeer:
    """Starts and controls a minimal libp2p peer, which ends with its namespace or on `stop`.

    Args:
        inside: the namespace to run in.
        log: the file for its log. Its name also determines the peer id.
        servers: the multiaddrs of the DHT servers that it knows.
        listens: whether it listens, on port 4411.
        is_relay: whether it relays for anybody.
    """

    def __init__(
        self,
        inside: Namespace,
        log: Path,
        servers: Sequence[str] = (),
        *,
        listens: bool = True,
        is_relay: bool = False,
    ) -> None:
        self._log = log
        settings = json.dumps([log.name, list(servers), listens, is_relay])
        with log.open("a") as errors:
            self._process = inside.start(
                *(sys.executable, "-m", __name__, settings),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                cwd=Path(__file__).parents[2],
            )

    def call(self, method: str, *arguments: Any) -> Any:
        """Call a method of `_Peer` in the process, and return its result."""
        self.send(method, *arguments)
        return self.receive()

    def send(self, method: str, *arguments: Any) -> None:
        """Send a method call to the peer process without waiting. `receive` returns its result."""
        print(json.dumps([method, *arguments]), file=self._process.stdin, flush=True)

    def receive(self) -> Any:
        assert self._process.stdout
        response = self._process.stdout.readline()
        assert response, self.log()
        return json.loads(response)

    def __getitem__(self, key: str) -> Any:
        """Return one field of the current status."""
        return self.call("status")[key]

    def addresses(self, count: int = 2) -> list[str]:
        """Wait until the peer has `count` public addresses, and return them."""
        until(lambda: len(self["addresses"]) == count)
        return list(self["addresses"])

    def is_direct(self, peer: str) -> bool:
        return any("/p2p-circuit" not in address for address in self["links"].get(peer, []))

    def log(self) -> str:
        return self._log.read_text()

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()


async def _main(name: str, servers: list[str], listens: bool, is_relay: bool) -> None:
    listen = ["/ip4/0.0.0.0/tcp/4411", "/ip6/::/tcp/4411"] if listens else []
    network = Libp2pNetwork(sha256(name.encode()).digest(), listen)
    network.handle(_ECHO, echo)
    network.relay_for(lambda _peer: is_relay)
    reachability = Reachability(network)
    public = PublicReachability(network, reachability, lambda: servers)
    discovery = trio.CancelScope()

    class _Peer:
        async def status(self) -> dict[str, Any]:
            found = reachability.found
            return {
                "id": network.peer_id,
                "state": public.state,
                "addresses": public.addresses(),
                "circuits": [text for text in network.addresses() if "/p2p-circuit" in text],
                "reached": found and found.reached,
                "ip": found and str(found.address),
                "symmetric": network.puncher.observers.external(4).is_symmetric,
                "links": {
                    peer: network._links.remote_addresses(peer) for peer in network._links.all
                },
            }

        async def connect(self, address: str) -> str:
            return await network.connect_server(address)

        async def disconnect(self, peer: str) -> None:
            await network.disconnect(peer)

        async def echo(self, peer: str, text: str) -> str:
            stream = await network.open_stream(peer, _ECHO)
            await stream.send_all(text.encode())
            response = await stream.receive_some()
            await stream.close()
            return response.decode()

        async def claim(self, peer: str, address: str) -> bool:
            """Ask `peer` to hole-punch to an arbitrary address. Return whether it responded."""
            messages = RelayStream(await network.open_stream(peer, DCUTR))
            claimed = [Multiaddr(address).to_bytes()]
            try:
                await messages.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=claimed))
                await messages.message(HolePunch)
            except RemoteError:
                return False
            with suppress(RemoteError):
                await messages.send(HolePunch(type=HolePunch.SYNC))
                await messages.stream.close()
                await messages.message(HolePunch)  # fails once the peer has stopped dialling
            return True

        async def request_dial_back(self, server: str, address: str) -> bool | None:
            endpoint = tcp_endpoint(address)
            assert endpoint
            return await request_dial_back(network, server, endpoint)

        async def stop_discovery(self) -> None:
            discovery.cancel()

    async def discover() -> None:
        with discovery:
            await public.run()

    async with network.run(), trio.open_nursery() as nursery:
        nursery.start_soon(discover)
        nursery.start_soon(RelayFinder(network, reachability, network.ask_relay).run)
        while line := await trio.to_thread.run_sync(sys.stdin.readline, abandon_on_cancel=True):
            method, *arguments = json.loads(line)
            print(json.dumps(await getattr(_Peer(), method)(*arguments)), flush=True)
        nursery.cancel_scope.cancel()


if __name__ == "__main__":
    logging.basicConfig(format="%(relativeCreated)d %(name)s %(levelname)s %(message)s")
    logging.getLogger("passby").setLevel(logging.DEBUG)
    trio.run(_main, *json.loads(sys.argv[1]))
