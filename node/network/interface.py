"""The `Network` interface, through which the rest of the node communicates with peers.

There are two implementations. `net_libp2p` uses real sockets, and `lab.simulate.memory_network`
runs in one process on virtual time. Both must pass
`tests/node/network/test_interface_conformance.py`.

A network offers gossip, which is unordered and may be lost or late, and streams, which are ordered
and reliable until they break. Losing a gossip message must cause nothing worse than a delay.

Events, gossip and the lists of peers cover only peers that speak passby.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple, Protocol, TypeAlias

import trio

from passby.node.network import _peer_ips, limits
from passby.node.network.connection_gate import Gate
from passby.node.network.counts import DialFailure
from passby.node.network.subnets import Address
from passby.protocol.errors import Code, LocalError, RemoteError

_log = logging.getLogger("passby.net")

PeerId: TypeAlias = str
"""A libp2p peer id in base58. It contains the peer's public transport key or a hash of it."""


class GossipVerdict(Enum):
    """The result of validating a new gossip message."""

    ACCEPT = auto()
    """Forward the message to other peers."""
    IGNORE = auto()
    """Drop the message without penalising the sender."""
    REJECT = auto()
    """Drop the message and lower the sender's score."""


Judge: TypeAlias = Callable[[str, bytes, PeerId], GossipVerdict]
"""A gossip validator: (topic, data, forwarding peer) -> verdict. Must be synchronous and fast."""


@dataclass(frozen=True, slots=True)
class PeerConnected:
    """Network event: the first connection to a peer has been established."""

    peer: PeerId
    address: str | None
    """The multiaddr that this node dialled, or None for an inbound connection."""
    outbound: bool


@dataclass(frozen=True, slots=True)
class PeerDisconnected:
    """Network event: the last connection to a peer has closed."""

    peer: PeerId


NetEvent: TypeAlias = PeerConnected | PeerDisconnected


class RelayUse(NamedTuple):
    """Usage statistics of a node's relay service.

    Attributes:
        peers: the peers that currently hold a reservation.
        most: the maximum number of reservations.
        bytes: the total bytes relayed in both directions since the node started.
    """

    peers: tuple[PeerId, ...]
    most: int
    bytes: int


@dataclass(frozen=True, slots=True)
class PeerConnection:
    """A snapshot of the state of a connected peer."""

    addresses: tuple[str, ...]
    """Remote multiaddrs of the connections. An inbound one does not show the listening port."""
    outbound: bool
    since_s: float
    """The `trio.current_time()` at which the first connection was established."""
    rtt_ms: float | None
    """Round-trip time in milliseconds, or None until the peer has answered a ping."""
    score: float
    is_punched: bool = False
    """Whether the connection was made by hole punching, so its address cannot be dialled again."""
    is_let_in: bool = False
    """Whether this node has opened a path through its router for the peer.

    That is the case after hole punching, or while a connection from this node's listening port to
    the peer is open. Some routers then admit all traffic from that peer, even if they block other
    peers.
    """
    version: str | None = None
    """The passby version that the peer claims to run, or None if it has not announced one."""


class Stream(Protocol):
    """An ordered, reliable byte stream to one peer.

    A stream is released when both ends call `close` or one end calls `reset`. Cancelling a read
    loses no data. Cancelling a write resets the stream, because it is unknown how much was sent.
    """

    @property
    def peer(self) -> PeerId:
        """The id of the remote peer, authenticated by the connection's handshake."""

    @property
    def protocol(self) -> str:
        """The id of the protocol that was negotiated for this stream."""

    async def receive_some(self, max_bytes: int = limits.STREAM_READ_MAX) -> bytes:
        """Return between 1 and `max_bytes` bytes, or b"" once the peer has closed its end.

        Raises:
            RemoteError: the stream was reset or the peer disconnected (code GONE, penalty 0).
        """

    async def send_all(self, data: bytes) -> None:
        """Send all of `data`, without interleaving it with other tasks' writes.

        Returns when the data has been sent, which does not mean that it has arrived. The stream is
        reset if the peer does not read for STREAM_STALL_S.

        Raises:
            RemoteError: the stream is closed, reset or stalled (code GONE, penalty 0).
        """

    async def close(self) -> None:
        """Close the sending side. The peer's remaining data can still be read. Never raises."""

    async def reset(self) -> None:
        """Abort the stream in both directions. Never raises."""


StreamHandler: TypeAlias = Callable[[Stream], Awaitable[None]]


class Network(Protocol):
    """Connections, streams and gossip with peers. An instance can be run only once."""

    @property
    def peer_id(self) -> PeerId:
        """This node's own peer id."""

    @property
    def events(self) -> trio.MemoryReceiveChannel[NetEvent]:
        """The channel of peer connect and disconnect events, for a single reader.

        New events are dropped while NET_EVENTS_MAX are unread.
        """

    @property
    def gate(self) -> Gate:
        """The connection gate, which decides which peers may connect."""

    def addresses(self) -> list[str]:
        """Return the full multiaddrs at which this node can be dialled. Empty unless running."""

    def run(self) -> AbstractAsyncContextManager[None]:
        """Listen and maintain connections until the block exits. Owns all network tasks.

        Raises:
            LocalError: the node cannot listen on an address. The message names the port.
        """

    async def connect(self, address: str, *, keep: bool = True) -> PeerId:
        """Dial and authenticate a peer, and return its id.

        Returns immediately if the peer is already connected. With `keep`, the address is stored for
        redialling even then.

        Args:
            address: a full multiaddr. With libp2p, it may start with /dnsaddr.
            keep: whether to redial the peer whenever the connection is lost.

        Raises:
            UsageError: `address` is not a multiaddr ending in /p2p/ID, or is this node's own.
            LocalError: the dial failed, a different peer responded, or the gate refuses the peer.
            NotPassbyError: the peer does not speak passby.
        """

    async def probe(self, address: str) -> None:
        """Check that a peer can be dialled directly at `address`, using a temporary connection.

        This dials and authenticates the peer even if it is already connected.

        Raises:
            UsageError: `address` is not a direct multiaddr ending in /p2p/ID.
            LocalError: the dial failed, or a different peer responded.
        """

    async def disconnect(self, peer: PeerId, *, forget: bool = True) -> None:
        """Close every connection to a peer. Never raises.

        Args:
            peer: the peer to disconnect.
            forget: whether to stop redialling the peer. If False, a peer that was connected with
                `keep` is redialled promptly.
        """

    async def open_stream(self, peer: PeerId, protocol: str) -> Stream:
        """Open a stream for `protocol` to a connected peer.

        Raises:
            RemoteError: with code GONE if the peer is not connected or disconnects, and VERSION if
                it does not support the protocol. The penalty is 0 in both cases.
        """

    def handle(self, protocol: str, handler: StreamHandler) -> None:
        """Register the handler for inbound streams of a protocol. Call this before `run`.

        The stream is closed when the handler returns, and reset if it raises. The penalty of a
        `RemoteError` is subtracted from the peer's score.
        """

    async def subscribe(self, topic: str) -> None:
        """Subscribe to a gossip topic. Idempotent."""

    async def unsubscribe(self, topic: str) -> None:
        """Unsubscribe from a gossip topic. Idempotent."""

    async def publish(self, topic: str, data: bytes) -> None:
        """Publish a message on a gossip topic. Delivery is not guaranteed.

        The caller must stay within GOSSIP_PUBLISH_PER_S on average, and `data` must not exceed
        GOSSIP_BUNDLE_MAX bytes. This node's own messages do not pass through its validator.
        """

    def on_gossip(self, judge: Judge) -> None:
        """Set the validator for incoming gossip. Without one, all messages are ignored.

        `judge` is called once per new message, and only for subscribed topics. If it raises, the
        error is logged and the message is ignored.
        """

    def peers(self) -> dict[PeerId, PeerConnection]:
        """Return a snapshot of the connected peers and their connection details."""

    def connected_since(self) -> dict[PeerId, float]:
        """Return the trio time at which each connected peer connected. Cheaper than `peers`."""

    def penalise(self, peer: PeerId, amount: float) -> None:
        """Lower a peer's score. At SCORE_CUT it is disconnected and banned. See `Gate.penalise`."""

    def note_progress(self, peer: PeerId) -> None:
        """Report useful data on a peer's connection, so that it is redialled promptly if lost."""


class RelayingNetwork(Network, Protocol):
    """A `Network` that can also act as a relay for peers that cannot be dialled directly."""

    def relay_for(self, serves: Callable[[PeerId], bool]) -> None:
        """Start acting as a relay for the peers for which `serves` returns True."""

    def relay_use(self) -> RelayUse:
        """Return the peers with a relay reservation on this node, and the total bytes relayed."""

    async def turn_away(self) -> None:
        """Disconnect peers that hold a relay reservation but are no longer allowed one."""


def ip_of(network: Network, peer: PeerId) -> Address | None:
    """Return a peer's IP address, or None if it is disconnected or only relayed."""
    connection = network.peers().get(peer)
    return None if connection is None else _peer_ips.first_ip(connection.addresses)


class DialError(LocalError):
    """A dial failed: there was no response, or a different peer responded."""

    failure: DialFailure | None = None
    """The cause, if it is known. With several addresses, it is the most specific one."""


WEB_FAILURES: Final = (DialFailure.CERTIFICATE, DialFailure.PROXY, DialFailure.WEBSOCKET)
"""Failures of a web server or proxy that did respond. Advice about routers does not help there."""


class NotPassbyError(DialError):
    """The dialled peer responded, but does not speak passby. Dialling again will not help."""


class PortTakenError(LocalError):
    """The listening port is already in use by another process."""


class ServedStream(Stream, Protocol):
    """An inbound stream, as the network implementations pass it to `serve_stream`."""

    async def finish(self) -> None:
        """Close the stream, and reset it unless the peer closes too within STREAM_LINGER_S."""


async def serve_stream(
    stream: ServedStream, handler: StreamHandler, penalise: Callable[[PeerId, float], None]
) -> None:
    """Run a handler on an inbound stream. An exception resets only this stream.

    A `RemoteError` also lowers the peer's score by the error's penalty.
    """
    try:
        await handler(stream)
    except RemoteError as error:
        _log.log(
            # Streams are routinely reset, and a disconnect has its own record.
            logging.DEBUG if error.code is Code.GONE else logging.INFO,
            "closed a %s stream: %s",
            stream.protocol,
            error,
            extra={"kind": "rejected", "peer": stream.peer, "cause": error.code.value},
        )
        await stream.reset()
        if error.penalty:
            penalise(stream.peer, error.penalty)
    except Exception:  # noqa: BLE001 - a bug must not bring down the node
        _log.exception(
            "a bug in the handler for %s raised an exception",
            stream.protocol,
            extra={"peer": stream.peer},
        )
        await stream.reset()
    else:
        await stream.finish()


def judge_safely(judge: Judge | None, topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
    """Call the gossip validator `judge`. Returns IGNORE if there is none or it raises."""
    if judge is None:
        return GossipVerdict.IGNORE
    try:
        return judge(topic, data, sender)
    except Exception:  # noqa: BLE001 - a bug must not bring down the node
        _log.exception("a bug in the gossip validator raised an exception", extra={"peer": sender})
        return GossipVerdict.IGNORE
