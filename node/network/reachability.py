"""Whether strangers can reach this node: a neighbour dials back, where it sees us come from.

    asker     port u16, the one that it listens on
    answerer  status u8 ‖ text of the IP address at which it sees the asker

The answerer dials that one address, and no other, whatever it is asked: so nobody can have it dial
somebody else. It asks for nothing but the asker's own id there, hangs up, and does so
for one asker at a time and a few times an hour.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

import trio

from passby.node.network.interface import Network, PeerId, Stream, ip_of
from passby.node.network.limits import ASK_WITHIN_S, REACH_BURST
from passby.node.network.rpc import Buckets, ask, read_framed
from passby.node.network.subnets import Address, ip_in, is_at_home, read_ip
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    ReachStatus,
    encode_reach_asked,
    encode_reach_told,
    parse_reach_asked,
    parse_reach_told,
)
from passby.protocol.errors import LocalError, RemoteError

REACH_EVERY_S: Final = 3600
"""How often a node has it looked at by itself whether it can be reached."""
REACH_AGAIN_FIRST_S: Final = 7
"""How soon it asks again if nobody could say: who dials back for somebody else is then done."""
REACH_AGAIN_MAX_S: Final = 600
"""The longest such wait; it doubles."""
REACH_DIAL_S: Final = 6
"""One dial back: within the asker's ASK_WITHIN_S."""
REACH_KNOWN_S: Final = 10
"""For how long an invite waits for that: one dial back in vain, and the question to a relay."""
REACH_ASKED_MAX: Final = 3
"""Neighbours asked in turn: one may be behind the same router."""
REACH_PER_HOUR: Final = 6
"""Dials back for one neighbour; a person who sets up a router tries a few times."""
REACH_PEERS_MAX: Final = 1024
"""Peers whose questions are counted; the oldest goes first, and starts afresh."""
REACH_ANSWER_MAX: Final = 64
"""Bytes of one answer: a status, and an IP address as text, 45 characters at most."""
RELAYS_WANTED: Final = 2
"""So that one may be down; more would only make invites longer."""
RELAY_SEEK_S: Final = 2
"""How soon a relay is asked once it is known that one is needed."""
RELAY_AGAIN_FIRST_S: Final = 4
"""Until a neighbour that keeps no place is asked again: after an invite it knows us in a moment."""
RELAY_AGAIN_MAX_S: Final = 600
"""The longest such wait; it doubles."""

REACH_PROTOCOL: Final = "/passby/reach/1"
log = logging.getLogger("passby.net")


@dataclass(frozen=True, slots=True)
class ReachResult:
    """What neighbours found out.

    Attributes:
        address: where the node was seen from outside, None where nobody said.
        port: what was asked for; 0 for a node that listens nowhere.
        reached: True, False, or None where nobody outside the house could say.
        from_home: whether only neighbours of the own house could be asked.
    """

    address: Address | None
    port: int
    reached: bool | None = None
    from_home: bool = False


class Reachability:
    """Dials back for others, and has others dial back.

    Args:
        network: carries the streams; its handler is set at once.
        is_home: whether an address says nothing about strangers.
        outer_port: the port that a router has opened, for IPv4 (4) or IPv6 (6); 0 for none.
    """

    def __init__(
        self,
        network: Network,
        is_home: Callable[[Address], bool] = is_at_home,
        outer_port: Callable[[int], int] = lambda _version: 0,
    ) -> None:
        self._network = network
        self._is_home = is_home
        self._outer_port = outer_port
        self._buckets = Buckets[PeerId](REACH_PER_HOUR / 3600, REACH_BURST, REACH_PEERS_MAX)
        self._dialling = trio.CapacityLimiter(1)
        self.is_known = trio.Event()
        """Set by whoever looks for relays, once one was asked or none is needed."""
        self._looking = trio.Lock()
        self._next_s = 0.0
        self._again_s: float = REACH_AGAIN_FIRST_S
        self.found: ReachResult | None = None
        """The latest."""
        network.handle(REACH_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            port = parse_reach_asked(await read_framed(stream, 2))
            seen = ip_of(self._network, stream.peer)
            status = await self._dial_back(stream.peer, seen, port)
            answer = encode_reach_told(status, str(seen or ""))
            await stream.send_all(encode_uvarint(len(answer)) + answer)

    async def _dial_back(self, peer: PeerId, seen: Address | None, port: int) -> ReachStatus:
        if (
            seen is None
            # Who is asked while busy takes nothing of what the peer may ask for.
            or self._dialling.available_tokens < 1
            or not self._buckets.take(peer, trio.current_time())
        ):
            return ReachStatus.NOT_NOW
        self._dialling.acquire_nowait()
        try:
            with trio.fail_after(REACH_DIAL_S):
                await self._network.probe(f"/ip{seen.version}/{seen}/tcp/{port}/p2p/{peer}")
        except (LocalError, trio.TooSlowError):
            return ReachStatus.NOT_REACHED
        finally:
            self._dialling.release()
        return ReachStatus.REACHED

    async def known(self) -> None:
        """Wait until it is known how strangers get here, REACH_KNOWN_S at most.

        Whoever is invited within seconds of the start would else get an address that leads nowhere.
        """
        if self._far():
            with trio.move_on_after(REACH_KNOWN_S):
                await self.is_known.wait()

    async def look(self) -> None:
        """Ask if it is time: once there is somebody outside the house, then each REACH_EVERY_S."""
        now_s = trio.current_time()
        if self.found is not None and now_s < self._next_s:
            return
        if self._looking.locked() or not self._far():
            return
        async with self._looking:
            if (await self.ask()).reached is None:
                self._next_s = trio.current_time() + self._again_s
                self._again_s = min(2 * self._again_s, REACH_AGAIN_MAX_S)
            else:
                self._next_s, self._again_s = now_s + REACH_EVERY_S, REACH_AGAIN_FIRST_S

    def _far(self) -> list[PeerId]:
        peers = self._network.peers()
        return [
            peer for peer in peers if (ip := ip_of(self._network, peer)) and not self._is_home(ip)
        ]

    async def ask(self) -> ReachResult:
        """Let up to REACH_ASKED_MAX neighbours dial back; those outside the house first."""
        listening = _port(self._network.addresses())
        port = listening and (self._outer_port(4) or listening)
        peers = self._network.peers()
        far = self._far()
        finding = ReachResult(None, port, from_home=bool(peers) and not far)
        for peer in far[:REACH_ASKED_MAX] if port else ():
            # Each neighbour dials where it sees this node: by IPv6 no router changes the port.
            seen = ip_of(self._network, peer)
            opened = 0 if seen is None else self._outer_port(seen.version)
            port = opened or listening
            packed = encode_reach_asked(port)
            try:
                answer = await ask(
                    self._network,
                    peer,
                    REACH_PROTOCOL,
                    encode_uvarint(len(packed)) + packed,
                    REACH_ANSWER_MAX,
                )
                status, seen_at = parse_reach_told(answer)
            except RemoteError as error:
                log.debug("%s does not dial back: %s", peer, error)
                continue
            if status is ReachStatus.NOT_NOW:
                continue
            finding = ReachResult(read_ip(seen_at), port, reached=status is ReachStatus.REACHED)
            if finding.reached:
                if opened or not peers[peer].is_let_in or finding == self.found:
                    break
                # Its router may let that neighbour in alone, since it was called from this port.
                finding = replace(finding, reached=False)
        if finding.reached is not None or not far or self.found is None:
            self.found = finding  # nobody has time just now: what was found before still holds
        return self.found

    def forget(self) -> None:
        """Have it looked at again soon: the router now lets others in elsewhere, or no more."""
        self.found = None

    def outside(self, opened: Sequence[tuple[Address, int]]) -> list[str]:
        """Return the multiaddrs at which strangers can dial this node, the surest first.

        Args:
            opened: (address, port) of what routers say that they have opened. A neighbour who has
                reached this node somewhere else knows better: the router is behind another one, or
                lies.
        """
        found, ends = self.found, list(opened)
        if found is not None and found.address is not None and found.reached:
            others = [end for end in ends if end[0].version != found.address.version]
            ends = [(found.address, found.port), *others]
        me = self._network.peer_id
        return [f"/ip{ip.version}/{ip}/tcp/{port}/p2p/{me}" for ip, port in ends]


def _port(addresses: list[str]) -> int:
    """Return the port that this node listens on; 0 for none."""
    for text in addresses:
        parts = text.split("/")
        if len(parts) > 4 and parts[3] == "tcp" and parts[4].isdigit():
            return int(parts[4])
    return 0


# A node that strangers cannot reach asks neighbours who can be reached to keep a place for it.
#
# Whom a neighbour serves is its own choice: people it knows, unless its settings say otherwise. So
# each is asked, again and again at growing intervals, since somebody may get to know us. A place is
# given up by nobody but the relay: once there are enough, no more are asked for.


class RelayFinder:
    """Sees to it that a node behind a closed router can be reached through others.

    Args:
        network: knows who is connected, and by which relays this node is reached already.
        reach: knows whether it can be reached directly.
        ask_relay: asks the peer at an address for a place; raises LocalError or RemoteError.
        is_home: whether an address means nothing to strangers.
    """

    def __init__(
        self,
        network: Network,
        reach: Reachability,
        ask_relay: Callable[[str], Awaitable[None]],
        is_home: Callable[[Address], bool] = is_at_home,
    ) -> None:
        self._network = network
        self._reach = reach
        self._ask_relay = ask_relay
        self._is_home = is_home
        self._again: dict[PeerId, tuple[float, float]] = {}
        """Who has kept no place: when it is asked again, and how long after that once more."""

    async def run(self) -> None:
        """Look for relays whenever they are needed, until cancelled."""
        while True:
            await self._reach.look()
            await self.look()
            if self._reach.found is not None and self._reach.found.reached is not None:
                self._reach.is_known.set()
            await trio.sleep(RELAY_SEEK_S)

    async def look(self) -> None:
        """Ask neighbours for a place if there are too few."""
        found = self._reach.found
        if found is None or found.reached is not False:
            return
        here = self._network.connected_since()
        for gone in self._again.keys() - here.keys():
            del self._again[gone]
        for peer, address in list(self._candidates()):
            if len(self._relays()) >= RELAYS_WANTED:
                return
            now_s = trio.current_time()
            next_s, wait_s = self._again.get(peer, (now_s, RELAY_AGAIN_FIRST_S))
            if now_s < next_s:
                continue
            self._again[peer] = now_s + wait_s, min(2 * wait_s, RELAY_AGAIN_MAX_S)
            try:
                await self._network.probe(address)
                await self._ask_relay(address)
            except (LocalError, RemoteError) as error:
                log.debug("%s keeps no place for this node: %s", address, error)
            else:
                log.info("others reach this node through %s", address)

    def _relays(self) -> set[str]:
        """Return by whom this node is reached now."""
        ways = [text.partition("/p2p-circuit/") for text in self._network.addresses()]
        return {relay.rpartition("/")[2] for relay, found, _ in ways if found}

    def _candidates(self) -> Iterator[tuple[PeerId, str]]:
        """Yield who was dialled at an address that others can dial as well, and that address."""
        kept = self._relays()
        for peer, found in self._network.peers().items():
            if found.outbound and not found.is_punched and peer not in kept:
                for end in found.addresses:
                    ip = ip_in(end)
                    if ip is not None and not self._is_home(ip):
                        yield peer, f"{end}/p2p/{peer}"
                        break
