"""GossipSub with the settings passby needs, and so guarded that no message ends the process.

The wire is standard GossipSub v1.1 and v1.2. What differs is what we do with what arrives: one
synchronous judge decides once a message, IGNORE exists, control messages are bounded.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from typing import Any, Final

import trio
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

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.hardening import GuardedHost, reset_quietly
from passby.node.net_libp2p.patches import verify_record_once
from passby.node.network.interface import GossipVerdict
from passby.node.network.limits import (
    GOSSIP_PEERS_METERED_MAX,
    GOSSIP_SEEN_S,
    SCORE_FLOOD,
    SCORE_REJECT,
)
from passby.node.network.rpc import Buckets
from passby.protocol.limits import GOSSIP_PEER_BURST, GOSSIP_PEER_RATE_PER_S, GOSSIP_PUBLISH_PER_S

GOSSIP_RPC_BURST: Final = 800
"""As when it forwards what has gathered, or leaves some hundred topics at once."""
GOSSIP_FORWARD_RATE_PER_S: Final = GOSSIP_PEER_RATE_PER_S - GOSSIP_PUBLISH_PER_S
"""Messages of others passed on each second: with the own ones no more than a neighbour takes. One
that passed on all that comes from many could be made to flood its neighbours, who would ban it."""
GOSSIP_FORWARD_BURST: Final = GOSSIP_PEER_BURST
"""At once, as much as a neighbour takes at once."""

GOSSIP_RPC_RATE_PER_S: Final = 40
"""RPCs a peer may send each second: its messages, twice over for control. And as many messages,
however few RPCs they come in."""
GOSSIP_SUBSCRIPTIONS_MAX: Final = 2000
"""Topics of one peer; a wide search subscribes to some hundred cells."""
GOSSIP_TOPIC_MAX: Final = 128
"""Bytes of a topic's name."""
GOSSIP_CONTROL_MAX: Final = 128
"""Control messages, and message ids in them, that one RPC may carry."""
GOSSIP_CONTROL_RATE_PER_S: Final = 400
"""Control messages, and ids in them, of a peer each second: a heartbeat's IHAVE names some
hundred messages."""
GOSSIP_CONTROL_BURST: Final = 8_000
"""At once: twenty seconds' worth, as GOSSIP_RPC_BURST is of RPCs."""

_log = logging.getLogger("passby.net")

Admit = Callable[[str, bytes, str], GossipVerdict]
"""(topic, data, sender) -> verdict; the host's wrapper around the judge, which never raises."""
Blame = Callable[[str, float], None]
IsMuted = Callable[[str], bool]


class GuardedGossip(GossipSub):  # type: ignore[misc]  # libp2p's classes are untyped here
    """The router: to whom each message is sent."""

    async def heartbeat(self) -> None:
        """Run the heartbeats; one that fails is logged, and the next one comes."""
        while True:
            try:
                await super().heartbeat()
            except Exception as error:  # noqa: BLE001  # state that a peer's messages shaped
                _log.warning("a gossip heartbeat failed: %r", error)
            await trio.sleep(self.heartbeat_interval)

    async def publish(self, msg_forwarder: ID, pubsub_msg: rpc_pb2.Message) -> None:
        """Forward a message that was judged, or send our own.

        Leaner than libp2p's own: no signed record (four signature checks at each receiver), no
        IDONTWANT (another RPC for each small message), no list of times that only grows. Our
        own go to every subscriber up to the mesh's upper bound, so that a mesh which is still
        empty loses nothing.
        """
        self.mcache.put(pubsub_msg)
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
        """Do nothing: who misbehaves is cut off, so that nobody in the mesh is to be outvoted.

        libp2p scores all peers for it at every heartbeat, which is most of what an idle node does.
        """
        del topic, peers_to_graft
        return 0

    def _handle_dropped_rpc(self, peer_id: ID, rpc: rpc_pb2.RPC, reason: str) -> None:
        if rpc.publish:
            _log.warning("gossip to %s dropped: %s", peer_id, reason)
        super()._handle_dropped_rpc(peer_id, rpc, reason)

    async def handle_rpc(self, rpc: rpc_pb2.RPC, sender_peer_id: ID) -> None:
        """Follow control messages, as far as they concern us and are not too many."""
        _trim(rpc.control, set(self.mesh))
        await super().handle_rpc(rpc, sender_peer_id)


def _count(control: rpc_pb2.ControlMessage) -> int:
    """Return how many control messages, and ids in them, an RPC carries."""
    ids = sum(len(one.messageIDs) for one in control.ihave)
    ids += sum(len(one.messageIDs) for one in control.iwant)
    ids += sum(len(one.messageIDs) for one in control.idontwant)
    messages = (control.ihave, control.iwant, control.idontwant, control.graft, control.prune)
    return ids + sum(len(kind) for kind in messages)


def _trim(control: rpc_pb2.ControlMessage, joined: set[str]) -> None:
    """Drop what costs memory or traffic and serves nobody.

    300,000 PRUNEs for made-up topics cost 120 MB of back-off times, and an IWANT that repeats
    one id is answered with one copy for each. Peers named in a PRUNE would be dialled unseen.
    """
    most = GOSSIP_CONTROL_MAX
    for wants in control.iwant[:most]:
        unique = list(dict.fromkeys(wants.messageIDs))[:most]
        del wants.messageIDs[:]
        wants.messageIDs.extend(unique)
    for told in control.ihave[:most]:
        del told.messageIDs[most:]
    for unwanted in control.idontwant[:most]:
        del unwanted.messageIDs[most:]
    del control.iwant[most:], control.ihave[most:], control.idontwant[most:]
    grafts = [graft for graft in control.graft if graft.topicID in joined][:most]
    prunes = [prune for prune in control.prune if prune.topicID in joined][:most]
    del control.graft[:], control.prune[:]
    control.graft.extend(grafts)
    control.prune.extend(prunes)
    for prune in control.prune:
        del prune.peers[:]


class GuardedPubsub(Pubsub):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Reads peers' RPCs, has new messages judged, and hands the accepted ones to the router."""

    def __init__(
        self,
        host: GuardedHost,
        router: GuardedGossip,
        admit: Admit,
        blame: Blame,
        is_muted: IsMuted,
    ) -> None:
        self._admit = admit
        self._blame = blame
        self._is_muted = is_muted
        self._rpcs: Buckets[str] = Buckets(
            GOSSIP_RPC_RATE_PER_S, GOSSIP_RPC_BURST, GOSSIP_PEERS_METERED_MAX
        )
        self._heard_on: dict[ID, Any] = {}
        """The newest stream of each peer."""
        self._greeting: set[ID] = set()
        """To whom a stream is being opened."""
        self._messages: Buckets[str] = Buckets(
            GOSSIP_RPC_RATE_PER_S, GOSSIP_RPC_BURST, GOSSIP_PEERS_METERED_MAX
        )
        self._forwards: Buckets[None] = Buckets(GOSSIP_FORWARD_RATE_PER_S, GOSSIP_FORWARD_BURST, 1)
        self._control: Buckets[str] = Buckets(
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
        # (libp2p/specs, pubsub/README.md, "The Message"). libp2p counts on from the seconds of the
        # clock, so that after a burst and a quick restart the first messages would count as seen.
        self.counter = time.time_ns()

    async def continuously_read_stream(self, stream: Any) -> None:
        """Read a peer's RPCs and act on them, one after the other, until the stream ends.

        libp2p starts a task for each message, however many there are.

        Raises:
            Exception: libp2p's or protobuf's, of many kinds: what came is no RPC, or half of one.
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
            if not self._is_flood(peer, self._rpcs, 1):
                rpc = rpc_pb2.RPC()
                rpc.ParseFromString(data)
                await self._act_on(peer, rpc)

    async def _act_on(self, peer: ID, rpc: rpc_pb2.RPC) -> None:
        if (
            not verify_record_once(rpc, self.host, peer)
            or len(rpc.subscriptions) > GOSSIP_SUBSCRIPTIONS_MAX
        ):
            self._blame(str(peer), SCORE_REJECT)
            return
        for subscription in rpc.subscriptions:
            self.handle_subscription(peer, subscription)
        # The signature of each is checked, and one RPC has room for hundreds.
        if rpc.publish and self._is_flood(peer, self._messages, len(rpc.publish)):
            return
        for msg in rpc.publish:
            if self._is_subscribed_to_msg(msg):
                await self.push_msg(peer, msg)
        count = _count(rpc.control)
        if count and not self._is_flood(peer, self._control, count):
            await self.router.handle_rpc(rpc, peer)

    def _is_flood(self, peer: ID, buckets: Buckets[str], count: int) -> bool:
        name = str(peer)
        if buckets.take(name, trio.current_time(), count):
            return False
        self._blame(name, SCORE_FLOOD)
        return True

    async def stream_handler(self, stream: Any) -> None:
        """Read a peer's RPCs until one of them is none."""
        peer = stream.muxed_conn.peer_id
        self._heard_on[peer] = stream
        try:
            await self.continuously_read_stream(stream)
        except (StreamError, ParseError, IncompleteReadError) as error:
            _log.debug("gossip from %s ends: %r", peer, error)
            await self._lose(peer, stream)
        except Exception as error:  # noqa: BLE001  # DecodeError, or the nursery closed under us
            if not self.manager.is_running:
                return
            _log.warning("broken gossip RPC from %s: %r", peer, error)
            await self._lose(peer, stream)
            self._blame(str(peer), SCORE_REJECT)
        finally:
            if self._heard_on.get(peer) is stream:
                del self._heard_on[peer]

    async def _lose(self, peer: ID, stream: Any) -> None:
        await reset_quietly(stream)
        # What it listens to was said on its newest stream, and stands when an older one ends.
        if self._heard_on.get(peer) is stream:
            self._handle_dead_peer(peer)

    async def _handle_new_peer(self, peer_id: ID) -> None:
        # Once at a time, or of two connections made at once each would get a stream.
        if peer_id in self._greeting:
            return
        self._greeting.add(peer_id)
        try:
            await super()._handle_new_peer(peer_id)
        finally:
            self._greeting.discard(peer_id)

    async def move(self, peer: ID) -> None:
        """Speak with a peer over its best connection from now on, before the old one ends."""
        spoken_on = self.peers.pop(peer, None)
        if spoken_on is None:
            return
        self.peer_queues.pop(peer).close()
        await self._handle_new_peer_with_retry(peer)
        await reset_quietly(spoken_on)

    def _handle_dead_peer(self, peer_id: ID) -> None:
        try:
            super()._handle_dead_peer(peer_id)
        except Exception as error:  # noqa: BLE001  # it runs in a task that must not end
            _log.warning("gossip with %s could not be ended: %r", peer_id, error)

    async def push_msg(self, msg_forwarder: ID, msg: rpc_pb2.Message) -> None:
        """Judge a message once and forward it if accepted; never raise."""
        try:
            await self._push(msg_forwarder, msg)
        except Exception as error:  # noqa: BLE001  # a key that is no key, and its like
            _log.warning("broken gossip message from %s: %r", msg_forwarder, error)
            self._blame(str(msg_forwarder), SCORE_REJECT)

    async def _push(self, forwarder: ID, msg: rpc_pb2.Message) -> None:
        if forwarder == self.my_id:
            self._mark_msg_seen(msg)
            await self.router.publish(forwarder, msg)
            return
        sender = str(forwarder)
        if self._is_muted(sender):
            # Its gossip is ignored already: if it goes on, it is disconnected.
            self._blame(sender, SCORE_FLOOD)
            return
        if self._is_msg_seen(msg):
            return
        if len(msg.topicIDs) != 1 or not signature_validator(msg):
            self._blame(sender, SCORE_REJECT)
            return
        # Only after the signature: or a stranger could mark others' messages as seen. And
        # before the judge: an ignored message is not judged again for each copy.
        self._mark_msg_seen(msg)
        if ID(msg.from_id) == self.my_id:
            return
        # What others send us must not make us flood our neighbours, who would ban us.
        accepted = self._admit(msg.topicIDs[0], msg.data, sender) is GossipVerdict.ACCEPT
        if accepted and self._forwards.take(None, trio.current_time()):
            await self.router.publish(forwarder, msg)

    def handle_subscription(self, origin_id: ID, sub_message: rpc_pb2.RPC.SubOpts) -> None:
        """Remember who listens to what; names that are too long are nobody's topic."""
        if len(sub_message.topicid) <= GOSSIP_TOPIC_MAX:
            super().handle_subscription(origin_id, sub_message)

    def notify_subscriptions(self, publish_message: rpc_pb2.Message) -> None:
        """Do nothing: the judge has the message, and nobody reads the queue of 32."""


def new_pubsub(
    host: GuardedHost, admit: Admit, blame: Blame, is_muted: IsMuted
) -> tuple[GuardedPubsub, GuardedGossip]:
    """Build router and pubsub; both must run, or connecting blocks for ever.

    The message id stays libp2p's: with one of our own, dedup and IHAVE would not agree.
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
