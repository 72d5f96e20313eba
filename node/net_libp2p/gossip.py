"""GossipSub, configured for passby and hardened so that no message can end the process.

The wire protocol is standard GossipSub v1.1 and v1.2. Only the handling of incoming data differs
from py-libp2p. One synchronous validator checks each message once, the validator can ignore a
message without penalising the sender, and control messages are bounded.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio
import trio.lowlevel
from libp2p.exceptions import ParseError
from libp2p.io.exceptions import IncompleteReadError, IOException, MessageTooLarge
from libp2p.network.stream.exceptions import StreamError
from libp2p.peer.id import ID
from libp2p.pubsub.gossipsub import PROTOCOL_ID_V11, PROTOCOL_ID_V12, GossipSub
from libp2p.pubsub.pb import rpc_pb2
from libp2p.pubsub.pubsub import Pubsub
from libp2p.pubsub.score import ScoreParams, TopicScoreParams
from libp2p.pubsub.validators import signature_validator
from libp2p.utils.varint import read_varint_prefixed_bytes_limited

from passby.node import _wakeups
from passby.node.net_libp2p import limits
from passby.node.net_libp2p.circuit import circuit_under
from passby.node.net_libp2p.hardening import GuardedHost, reset_quietly
from passby.node.net_libp2p.patches import verify_record_once
from passby.node.network.interface import GossipVerdict
from passby.node.network.limits import (
    GOSSIP_PEERS_METERED_MAX,
    GOSSIP_SEEN_S,
    SCORE_FLOOD,
    SCORE_REJECT,
)
from passby.node.network.token_bucket import Buckets
from passby.protocol.limits import GOSSIP_PEER_BURST, GOSSIP_PEER_RATE_PER_S, GOSSIP_PUBLISH_PER_S

GOSSIP_RPC_BURST: Final = 800
"""Burst size of the per-peer rate limits on gossip RPCs and messages.

Allows a peer to forward a backlog, or to unsubscribe from several hundred topics at once.
"""
GOSSIP_FORWARD_RATE_PER_S: Final = GOSSIP_PEER_RATE_PER_S - GOSSIP_PUBLISH_PER_S
"""Maximum number of other nodes' gossip messages that this node forwards per second.

Together with the node's own messages, this stays within a peer's rate limit. Without it, many
senders could make this node flood its peers, which would then ban it.
"""
GOSSIP_FORWARD_BURST: Final = GOSSIP_PEER_BURST
"""Burst size of the forwarding rate limit, equal to the burst that a peer accepts."""

GOSSIP_RPC_RATE_PER_S: Final = 40
"""Maximum number of gossip RPCs accepted from one peer per second.

This is twice the allowed message rate, to leave room for control messages. The same limit applies
separately to the number of messages, however few RPCs carry them.
"""
GOSSIP_SUBSCRIPTIONS_MAX: Final = 2000
"""Maximum number of topics per peer. A wide search subscribes to several hundred cells."""
GOSSIP_TOPIC_MAX: Final = 128
"""Maximum length of a gossip topic name. Subscriptions to longer names are ignored."""
GOSSIP_CONTROL_MAX: Final = 128
"""Maximum number of control messages of each type in one RPC, and of ids in each of them."""
GOSSIP_CONTROL_RATE_PER_S: Final = 400
"""Maximum number of control messages plus message ids accepted from one peer per second.

One heartbeat's IHAVE can list several hundred messages.
"""
GOSSIP_CONTROL_BURST: Final = 8_000
"""Burst size of the rate limit on control messages: 20 seconds' worth, like GOSSIP_RPC_BURST."""

_log = logging.getLogger("passby.net")

Admit = Callable[[str, bytes, str], GossipVerdict]
"""Validates a gossip message: (topic, data, sender) -> verdict. Must never raise."""
Blame = Callable[[str, float], None]
IsMuted = Callable[[str], bool]


class GuardedGossip(GossipSub):  # type: ignore[misc]  # libp2p's classes are untyped here
    """The GossipSub router, which chooses the peers that receive each message."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._activity = _wakeups.Wakeup()
        self._is_guest: Callable[[], bool] = bool
        """Returns whether this is a guest's node. Its host syncs with it, so it needs no IHAVE."""

    async def heartbeat(self) -> None:
        """Run heartbeats after messages and membership changes, forever. Failures are logged.

        libp2p's method would also run them while the meshes and the message cache stay as they are.
        A guest runs a single heartbeat after a membership change, to join its host's mesh.
        """
        while True:
            await self._activity.wait(self._next_backoff_end_s())
            for _ in range(1 if self._is_guest() else self.mcache.history_size + 1):
                try:
                    await self._beat()
                except Exception as error:  # noqa: BLE001 - peers' messages shape the router's state
                    _log.warning("a gossip heartbeat failed: %r", error)
                await trio.sleep(self.heartbeat_interval)

    async def _beat(self) -> None:
        """Run the steps of libp2p's heartbeat, except those that `new_pubsub` turns off."""
        grafts, prunes = self.mesh_heartbeat()
        self.fanout_heartbeat()
        await self._emit_control_msgs(grafts, prunes, self.gossip_heartbeat())
        self.mcache.shift()
        self.scorer.on_heartbeat()
        self._periodic_security_cleanup()
        for topic in list(self.mesh):
            await self._maintain_mesh_quality(topic)
        self._prune_idontwant_entries()

    def _next_backoff_end_s(self) -> float:
        """Return the trio time at which a pruned peer may be grafted into a mesh that needs it."""
        if self._is_guest():
            return math.inf
        now_unix_s = time.time()
        waits_s = (
            until_unix_s - now_unix_s
            for topic, backoffs in self.back_off.items()
            if topic in self.mesh and len(self.mesh[topic]) < self.degree_low
            for until_unix_s in backoffs.values()
            # One that ended during the last heartbeat's pause has not been acted on yet.
            if until_unix_s > now_unix_s - 2 * self.heartbeat_interval
        )
        return trio.current_time() + float(min(waits_s, default=math.inf))

    def add_peer(self, peer_id: ID, protocol_id: Any) -> None:
        """Start routing to a peer."""
        self._activity.set()
        super().add_peer(peer_id, protocol_id)

    def remove_peer(self, peer_id: ID) -> None:
        """Stop routing to a peer."""
        self._activity.set()
        super().remove_peer(peer_id)

    async def join(self, topic: str) -> None:
        """Build the mesh of a topic."""
        await super().join(topic)
        self._activity.set()

    async def publish(self, msg_forwarder: ID, pubsub_msg: rpc_pb2.Message) -> None:
        """Forward a validated message, or send one of this node's own.

        Compared with libp2p's method, this omits the signed peer record (four signature checks per
        receiver), IDONTWANT (an extra RPC per small message) and an ever-growing list of
        timestamps. The node's own messages also go to subscribers outside the mesh, up to the
        maximum mesh size, so that none is lost while the mesh is still empty.
        """
        if not self._is_guest():
            self.mcache.put(pubsub_msg)
            self._activity.set()
        assert self.pubsub is not None
        targets = set(
            self._get_peers_to_send(
                pubsub_msg.topicIDs,
                msg_forwarder=msg_forwarder,
                origin=ID(pubsub_msg.from_id),
                msg_id=self.pubsub.get_message_id(pubsub_msg),
            )
        )
        if msg_forwarder == self.pubsub.my_id:
            for topic in pubsub_msg.topicIDs:
                for peer in self.pubsub.peer_topics.get(topic, ()):
                    if len(targets) < self.degree_high:
                        targets.add(peer)
        rpc = rpc_pb2.RPC(publish=[pubsub_msg])
        for peer in targets:
            if peer in self.pubsub.peers:
                self.send_rpc(peer, rpc)
        for topic in pubsub_msg.topicIDs:
            self.time_since_last_publish[topic] = int(time.time())

    def _perform_opportunistic_grafting(self, topic: str, peers_to_graft: Any) -> int:
        """Disable GossipSub's opportunistic grafting, which adds better-scored peers to the mesh.

        It is not needed, because misbehaving peers are disconnected. libp2p's method scores all
        peers at every heartbeat, which is most of an idle node's work.
        """
        del topic, peers_to_graft
        return 0

    def _handle_dropped_rpc(self, peer_id: ID, rpc: rpc_pb2.RPC, reason: str) -> None:
        if rpc.publish:
            _log.warning("outbound gossip dropped: %s", reason, extra={"peer": str(peer_id)})
        super()._handle_dropped_rpc(peer_id, rpc, reason)

    async def handle_rpc(self, rpc: rpc_pb2.RPC, sender_peer_id: ID) -> None:
        """Handle an RPC's control messages, after dropping irrelevant and excess ones."""
        _trim_control(rpc.control, set(self.mesh))
        await super().handle_rpc(rpc, sender_peer_id)
        if rpc.control.graft or rpc.control.prune or rpc.control.idontwant:
            self._activity.set()


def _control_size(control: rpc_pb2.ControlMessage) -> int:
    """Return the number of control messages in an RPC plus the number of message ids in them."""
    id_count = sum(len(ihave.messageIDs) for ihave in control.ihave)
    id_count += sum(len(iwant.messageIDs) for iwant in control.iwant)
    id_count += sum(len(idontwant.messageIDs) for idontwant in control.idontwant)
    messages = (control.ihave, control.iwant, control.idontwant, control.graft, control.prune)
    return id_count + sum(len(group) for group in messages)


def _trim_control(control: rpc_pb2.ControlMessage, joined_topics: set[str]) -> None:
    """Remove duplicate, excess and irrelevant control data from an RPC, in place.

    300,000 PRUNEs for made-up topics would cost 120 MB of backoff timers. An IWANT that repeats one
    id would be answered with one copy per repetition. Peers suggested in a PRUNE would be dialled
    without any check.
    """
    limit = GOSSIP_CONTROL_MAX
    for iwant in control.iwant[:limit]:
        unique = list(dict.fromkeys(iwant.messageIDs))[:limit]
        del iwant.messageIDs[:]
        iwant.messageIDs.extend(unique)
    for ihave in control.ihave[:limit]:
        del ihave.messageIDs[limit:]
    for idontwant in control.idontwant[:limit]:
        del idontwant.messageIDs[limit:]
    del control.iwant[limit:], control.ihave[limit:], control.idontwant[limit:]
    grafts = [graft for graft in control.graft if graft.topicID in joined_topics][:limit]
    prunes = [prune for prune in control.prune if prune.topicID in joined_topics][:limit]
    del control.graft[:], control.prune[:]
    control.graft.extend(grafts)
    control.prune.extend(prunes)
    for prune in control.prune:
        del prune.peers[:]


def _membership_changes(rpc: rpc_pb2.RPC) -> rpc_pb2.RPC:
    """Return an RPC with only the subscriptions, GRAFTs and PRUNEs, which are never repeated."""
    changes = rpc_pb2.RPC(subscriptions=rpc.subscriptions)
    if rpc.control.graft or rpc.control.prune:
        changes.control.graft.extend(rpc.control.graft)
        changes.control.prune.extend(rpc.control.prune)
    return changes


class GuardedPubsub(Pubsub):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Reads gossip RPCs from peers, validates new messages and forwards the accepted ones."""

    def __init__(
        self,
        host: GuardedHost,
        router: GuardedGossip,
        admit: Admit,
        blame: Blame,
        is_muted: IsMuted,
    ) -> None:
        self._admit = admit
        self._penalise = blame
        self._is_muted = is_muted
        self.classified: Callable[[Any], Awaitable[None]] | None = None
        """Callback that waits until it is known whether a connection's peer speaks passby."""
        self._rpc_buckets: Buckets[str] = Buckets(
            GOSSIP_RPC_RATE_PER_S, GOSSIP_RPC_BURST, GOSSIP_PEERS_METERED_MAX
        )
        self._newest_inbound: dict[ID, Any] = {}
        """The newest inbound gossip stream of each peer."""
        self._opening_to: dict[ID, trio.Event] = {}
        """Peers to which an outbound gossip stream is being opened, with an event for the end."""
        self._message_buckets: Buckets[str] = Buckets(
            GOSSIP_RPC_RATE_PER_S, GOSSIP_RPC_BURST, GOSSIP_PEERS_METERED_MAX
        )
        self._forward_buckets: Buckets[None] = Buckets(
            GOSSIP_FORWARD_RATE_PER_S, GOSSIP_FORWARD_BURST, 1
        )
        self._control_buckets: Buckets[str] = Buckets(
            GOSSIP_CONTROL_RATE_PER_S,
            GOSSIP_CONTROL_BURST,
            GOSSIP_PEERS_METERED_MAX,
        )
        super().__init__(
            host,
            router,
            strict_signing=True,
            seen_ttl=GOSSIP_SEEN_S,
            max_inbound_rpc_size=limits.GOSSIP_RPC_MAX,
            max_subscriptions_per_peer=GOSSIP_SUBSCRIPTIONS_MAX,
            max_subscriptions_per_rpc=GOSSIP_SUBSCRIPTIONS_MAX,
        )
        # "No two messages on a pubsub topic from the same peer should have the same seqno value"
        # (libp2p/specs, pubsub/README.md, "The Message"). libp2p starts its counter at the time in
        # seconds, so after a burst and a quick restart peers would drop new messages as duplicates.
        self.counter = time.time_ns()

    async def continuously_read_stream(self, stream: Any) -> None:
        """Read and handle a peer's RPCs one at a time, with rate limits, until the stream ends.

        libp2p's method would start an unbounded number of tasks, one per message.

        Raises:
            Exception: an RPC is malformed or truncated. libp2p and protobuf raise many types.
        """
        peer = stream.muxed_conn.peer_id
        while self.manager.is_running:
            try:
                data = await read_varint_prefixed_bytes_limited(stream, self.max_inbound_rpc_size)
            except (IncompleteReadError, MessageTooLarge):
                raise
            except IOException as error:
                _log.debug("no more gossip from %s: %r", peer, error)
                return
            if not self._exceeds_rate_limit(peer, self._rpc_buckets, 1):
                rpc = rpc_pb2.RPC()
                rpc.ParseFromString(data)
                await self._process_rpc(peer, rpc)

    async def _process_rpc(self, peer: ID, rpc: rpc_pb2.RPC) -> None:
        if (
            not verify_record_once(rpc, self.host, peer)
            or len(rpc.subscriptions) > GOSSIP_SUBSCRIPTIONS_MAX
        ):
            self._penalise(str(peer), SCORE_REJECT)
            return
        for subscription in rpc.subscriptions:
            self.handle_subscription(peer, subscription)
        # Limit messages too: one RPC can hold hundreds, and each costs a signature check.
        if rpc.publish and self._exceeds_rate_limit(peer, self._message_buckets, len(rpc.publish)):
            return
        for msg in rpc.publish:
            if self._is_subscribed_to_msg(msg):
                await self.push_msg(peer, msg)
        count = _control_size(rpc.control)
        if count and not self._exceeds_rate_limit(peer, self._control_buckets, count):
            await self.router.handle_rpc(rpc, peer)

    def _exceeds_rate_limit(self, peer: ID, buckets: Buckets[str], count: int) -> bool:
        name = str(peer)
        if buckets.take(name, trio.current_time(), count):
            return False
        self._penalise(name, SCORE_FLOOD)
        return True

    async def stream_handler(self, stream: Any) -> None:
        """Handle a peer's inbound gossip stream until it ends.

        A truncated or malformed RPC resets the stream. An RPC that cannot be decoded also lowers
        the peer's score. The stream of a peer that does not speak passby is reset unread.
        """
        peer = stream.muxed_conn.peer_id
        if self.classified is not None:
            await self.classified(stream.swarm_conn)
        if not self.host.is_neighbour(str(peer)):
            await reset_quietly(stream)
            return
        self._newest_inbound[peer] = stream
        try:
            await self.continuously_read_stream(stream)
        except (StreamError, ParseError, IncompleteReadError) as error:
            _log.debug("gossip from %s ends: %r", peer, error)
            await self._drop_inbound_stream(peer, stream)
        except Exception as error:  # noqa: BLE001 - DecodeError, or the nursery was closed
            if not self.manager.is_running:
                return
            _log.warning("received a malformed gossip RPC: %r", error, extra={"peer": str(peer)})
            await self._drop_inbound_stream(peer, stream)
            self._penalise(str(peer), SCORE_REJECT)
        finally:
            if self._newest_inbound.get(peer) is stream:
                del self._newest_inbound[peer]

    async def _drop_inbound_stream(self, peer: ID, stream: Any) -> None:
        await reset_quietly(stream)
        # The peer's subscriptions came over its newest stream, so keep them if an older one ends.
        if self._newest_inbound.get(peer) is stream:
            del self._newest_inbound[peer]
            self._handle_dead_peer(peer)

    def add_neighbour(self, peer: ID) -> None:
        """Start gossiping with a peer that has been found to speak passby."""
        if self.manager.is_running:
            self.manager.run_task(self._handle_new_peer_with_retry, peer)

    async def _handle_new_peer(self, peer_id: ID) -> None:
        # The first RPC on the stream lists this node's topics, and thereby its location.
        if not self.host.is_neighbour(str(peer_id)):
            return
        # Without this guard, two simultaneous connections would each get a gossip stream.
        if peer_id in self._opening_to:
            return
        self._opening_to[peer_id] = trio.Event()
        try:
            await super()._handle_new_peer(peer_id)
        finally:
            self._opening_to.pop(peer_id).set()

    async def move(self, peer: ID) -> None:
        """Move the outbound gossip stream to the peer's best connection.

        Call this before the old connection closes.
        """
        if (opened := self._opening_to.get(peer)) is not None:
            await opened.wait()  # that stream may be on the old connection
        old_stream = self.peers.pop(peer, None)
        if old_stream is None:
            return
        self.peer_queues.pop(peer).close()
        await self._handle_new_peer_with_retry(peer)
        await reset_quietly(old_stream)

    async def write_msg(self, stream: Any, rpc_msg: rpc_pb2.RPC) -> bool:
        """Write an RPC, without its messages if a relay circuit has no room for them.

        The relay would otherwise cut the circuit with all its streams. Sync delivers the entries of
        a dropped message. Returns False if the stream is closed.
        """
        circuit = circuit_under(stream.muxed_conn)
        if circuit is None:
            return bool(await super().write_msg(stream, rpc_msg))
        if circuit.room(is_bulk=True) <= 0 or circuit.room(is_bulk=False) < rpc_msg.ByteSize():
            rpc_msg = _membership_changes(rpc_msg)
        if not (size := rpc_msg.ByteSize()):
            return True
        with circuit.claim(size):
            return bool(await super().write_msg(stream, rpc_msg))

    def _forget_all_subscriptions(self, peer_id: ID) -> None:
        # libp2p also calls this if only our outbound stream has failed. The peer would never
        # repeat its subscriptions, because its own stream still works.
        inbound = self._newest_inbound.get(peer_id)
        if inbound is None or inbound.swarm_conn.is_closed:
            super()._forget_all_subscriptions(peer_id)

    def _handle_dead_peer(self, peer_id: ID) -> None:
        try:
            super()._handle_dead_peer(peer_id)
        except Exception as error:  # noqa: BLE001 - the calling task must not end
            _log.warning(
                "could not remove a peer from the gossip mesh: %r",
                error,
                extra={"peer": str(peer_id)},
            )

    async def push_msg(self, msg_forwarder: ID, msg: rpc_pb2.Message) -> None:
        """Validate a message once and forward it if it is accepted. Never raises.

        Forwarding is rate-limited. This node's own messages are sent without validation.
        """
        try:
            await self._validate_and_forward(msg_forwarder, msg)
        except Exception as error:  # noqa: BLE001 - for example, a malformed public key
            _log.warning(
                "received a malformed gossip message: %r", error, extra={"peer": str(msg_forwarder)}
            )
            self._penalise(str(msg_forwarder), SCORE_REJECT)

    async def _validate_and_forward(self, forwarder: ID, msg: rpc_pb2.Message) -> None:
        if forwarder == self.my_id:
            self._mark_msg_seen(msg)
            await self.router.publish(forwarder, msg)
            return
        sender = str(forwarder)
        if self._is_muted(sender):
            # The peer is already muted. Further penalties disconnect it if it continues.
            self._penalise(sender, SCORE_FLOOD)
            return
        if self._is_msg_seen(msg):
            return
        if len(msg.topicIDs) != 1 or not signature_validator(msg):
            self._penalise(sender, SCORE_REJECT)
            return
        # Mark after the signature check, or a forged message could suppress the real one. Mark
        # before validation, so that copies of an ignored message are not validated again.
        self._mark_msg_seen(msg)
        if ID(msg.from_id) == self.my_id:
            return
        # Rate-limit forwarding, or others could make us flood our peers, which would ban us.
        accepted = self._admit(msg.topicIDs[0], msg.data, sender) is GossipVerdict.ACCEPT
        if accepted and self._forward_buckets.take(None, trio.current_time()):
            await self.router.publish(forwarder, msg)

    def handle_subscription(self, origin_id: ID, sub_message: rpc_pb2.RPC.SubOpts) -> None:
        """Record that a peer has joined or left a topic. Overlong topic names are ignored."""
        if len(sub_message.topicid) <= GOSSIP_TOPIC_MAX:
            super().handle_subscription(origin_id, sub_message)
            self.router._activity.set()

    async def _validation_cache_cleanup(self) -> None:
        """Do nothing, because `push_msg` does not use libp2p's cache. This task must not end."""
        await trio.sleep_forever()

    def notify_subscriptions(self, publish_message: rpc_pb2.Message) -> None:
        """Do nothing. The validator delivers messages, so libp2p's queues are never read."""


def new_pubsub(
    host: GuardedHost, admit: Admit, blame: Blame, is_muted: IsMuted
) -> tuple[GuardedPubsub, GuardedGossip]:
    """Build the pubsub service and its router. Both must be run, or connecting blocks forever.

    The default message id is kept, because with a custom one libp2p's deduplication and IHAVE would
    disagree.
    """
    router = GuardedGossip(
        protocols=[PROTOCOL_ID_V12, PROTOCOL_ID_V11],
        degree=6,
        degree_low=4,
        degree_high=12,
        heartbeat_interval=1,
        adaptive_gossip_enabled=False,
        spam_protection_enabled=False,
        eclipse_protection_enabled=False,
        score_params=ScoreParams(
            p4_invalid_messages=TopicScoreParams(weight=10, cap=100, decay=0.9),
            publish_threshold=-50,
            gossip_threshold=-20,
            graylist_threshold=-80,
        ),
    )
    return GuardedPubsub(host, router, admit, blame, is_muted), router
