"""Anonymous routing of owners' answers and makers' replies.

An owner's answer to a maker notice is sent to the notice's upstream peer (the peer that delivered
the notice first), which forwards it in the same way until it reaches the maker. Answers are
encrypted for the maker and padded to the same length. A peer therefore learns only that this node
or a node behind it has answered, and the maker learns only which of its own peers delivered the
answer. A reply follows the same path in reverse. A message that cannot be forwarded is queued, and
a queued answer later tries another peer.

`MakerNotices` connects this routing to `notice_replication` and `owner_counts`.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Final, assert_never

import msgspec
import trio

from passby.node.clock import Clock
from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.features.makers.notice_replication import (
    PEERS_METERED_MAX,
    NoticeReplicator,
    NoticeSet,
    Passed,
)
from passby.node.features.makers.owner_counts import OwnerCounter
from passby.node.network.interface import Network, PeerId
from passby.node.network.token_bucket import Buckets
from passby.node.storage.chains import Chains
from passby.protocol.errors import RemoteError
from passby.protocol.maker_notice import (
    AnswerMail,
    CountReport,
    NoticeStatus,
    ReplyMail,
    encode_notice_message,
    parse_notice_message,
)

OWN = ""
"""Placeholder peer ID that stands for this node at the start or end of a forwarding path."""
log = logging.getLogger(__name__)

MAIL_MAX: Final = 8192
"""Maximum number of answers and replies queued for forwarding (about 10 MB).

The oldest message is evicted first.
"""
WAYS_MAX: Final = 65_536
"""Maximum number of answers whose sending peer is remembered to route replies (8 MB)."""
MAIL_OTHER_WAY_S: Final = 6 * 3600
"""Seconds to wait for an offline upstream peer before sending an answer via another peer.

Most offline nodes come back within this time.
"""
MAIL_KEPT_S: Final = 30 * 24 * 3600
"""Seconds for which an undelivered answer or reply stays queued, as for chat messages."""
MAIL_PEER_PER_S: Final = 4
"""Rate limit for answers, replies and count reports from one peer, per second.

This allows a million messages in three days.
"""
MAIL_PEER_BURST: Final = 256
"""Burst size of the per-peer rate limit for answers, replies and count reports."""
MAIL_RETRY_S: Final = 30
"""Seconds to wait before retrying queued answers and replies that no peer has accepted."""


class _QueuedMail(msgspec.Struct, frozen=True):
    """An owner's answer to a maker notice, or the maker's reply, queued for forwarding.

    The message is already encoded. `to` is the preferred next hop, `since_ms` is the time of
    queueing, and `not_to` lists the peers that have responded that they have no route.
    """

    mail: bytes
    to: str
    since_ms: int
    not_to: tuple[str, ...] = ()


class AnswerRouter:
    """Store-and-forward router for messages between a product's owners and its maker.

    An owner sends an "answer" to a maker notice, such as a recall, and the maker can send a "reply"
    to that answer. The router handles both this node's own messages and those that it relays for
    other nodes.
    """

    def __init__(self, notices: NoticeSet, kept: PersistentMaps, clock: Clock) -> None:
        self._notices = notices
        self._store = kept
        self._clock = clock
        self._ways = kept.map("ways", str, WAYS_MAX)
        self._queue = kept.map("mail", _QueuedMail, MAIL_MAX)
        self._wakeup = trio.Event()

    def is_for_own(self, notice: bytes) -> bool:
        return self._notices.brought_by(notice) == OWN

    def is_own(self, answer: bytes) -> bool:
        return self._ways.get(answer) == OWN

    def leads_to(self, answer: bytes) -> bool:
        """Return whether we know the route back to the owner who answered a maker notice.

        `answer` is the ID of that owner's message.
        """
        return answer in self._ways

    async def answer(self, mail: AnswerMail, came_from: PeerId) -> NoticeStatus:
        """Queue an owner's answer to a maker notice for forwarding towards the maker.

        Durable on return. Returns `NO_WAY` (no route) if the notice is unknown or another peer has
        already delivered this answer.
        """
        previous_sender = self._ways.get(mail.id)
        if previous_sender is not None:
            # A repeat from the same peer means that it missed our acknowledgement.
            return NoticeStatus.TAKEN if previous_sender == came_from else NoticeStatus.NO_WAY
        upstream = self._notices.brought_by(mail.notice)
        if upstream is None:
            return NoticeStatus.NO_WAY
        self._ways.put(mail.id, came_from)
        await self._enqueue(mail, upstream)
        return NoticeStatus.TAKEN

    def note(self, answer: bytes, came_from: PeerId) -> None:
        """Record which peer delivered an owner's answer to one of this node's maker notices.

        Our replies to that owner are later routed through this peer.
        """
        self._ways.put(answer, came_from)

    async def reply(self, mail: ReplyMail) -> NoticeStatus:
        """Queue a maker's reply for forwarding to the owner who answered the maker's notice.

        Durable on return. Returns `NO_WAY` if the route back to that owner is unknown.
        """
        next_hop = self._ways.get(mail.answer)
        if next_hop is None:
            return NoticeStatus.NO_WAY
        await self._enqueue(mail, next_hop)
        return NoticeStatus.TAKEN

    async def _enqueue(self, mail: AnswerMail | ReplyMail, towards: PeerId) -> None:
        encoded = encode_notice_message(mail)
        self._queue.put(mail.id, _QueuedMail(encoded, towards, self._clock()))
        await self._store.save()
        self._wakeup.set()

    async def run(self, spreading: NoticeReplicator) -> None:
        """Forward the queued messages between product owners and makers until cancelled."""
        while True:
            self._wakeup = trio.Event()
            busy_peers: set[PeerId] = set()
            for key, queued in list(self._queue.items()):
                await self._try_forward(spreading, key, queued, busy_peers)
            await self._store.try_save()
            with trio.move_on_after(MAIL_RETRY_S if len(self._queue) else float("inf")):
                await self._wakeup.wait()

    async def _try_forward(
        self, spreading: NoticeReplicator, key: bytes, queued: _QueuedMail, busy_peers: set[PeerId]
    ) -> None:
        """Try to forward one queued message, or drop it if it has expired.

        `busy_peers` is the set of peers to skip in this pass. Any peer that fails or cannot accept
        messages now is added to it.
        """
        if self._clock() - queued.since_ms > MAIL_KEPT_S * 1000:
            self._queue.drop(key)
            return
        mail = parse_notice_message(queued.mail)
        assert isinstance(mail, AnswerMail | ReplyMail), "nothing else waits here"
        for peer in self._next_hops(mail, queued, spreading.neighbours()):
            if peer in busy_peers:
                continue
            try:
                status = await spreading.send(peer, mail)
            except RemoteError as error:
                log.debug("could not deliver a reply to %s: %s", peer, error)
                status = NoticeStatus.NOT_NOW
            match status:
                case NoticeStatus.TAKEN:
                    self._queue.drop(key)
                    return
                case NoticeStatus.NOT_NOW:
                    busy_peers.add(peer)
                case NoticeStatus.NO_WAY:
                    queued = msgspec.structs.replace(queued, not_to=(*queued.not_to, peer))
                    self._queue.put(key, queued)
                case _:
                    assert_never(status)

    def _next_hops(
        self, mail: AnswerMail | ReplyMail, queued: _QueuedMail, connected: Iterable[PeerId]
    ) -> list[PeerId]:
        """Return the connected peers to which a queued message should be offered now.

        This is normally the preferred next hop. A message from an owner to a maker (but not a
        maker's reply) may go to other peers if that hop has no route or is still offline after
        `MAIL_OTHER_WAY_S`. It is then not offered to the peer that delivered it, or to peers that
        have no route.
        """
        if queued.to in connected and queued.to not in queued.not_to:
            return [queued.to]
        is_late = self._clock() - queued.since_ms > MAIL_OTHER_WAY_S * 1000
        if isinstance(mail, ReplyMail) or not (is_late or queued.to in queued.not_to):
            return []
        came_from = self._ways.get(mail.id)
        return [peer for peer in connected if peer != came_from and peer not in queued.not_to]


class MakerNotices:
    """Replicates maker notices, such as recalls, and routes the responses to them.

    Every node runs this component, whichever items it owns. `owner_contact` installs the handlers
    for messages addressed to this node: owners' answers to its notices, and makers' replies to the
    user's answers.
    """

    def __init__(
        self,
        path: Path | None,
        network: Network,
        chains: Chains,
        is_trusted: Callable[[bytes], bool],
    ) -> None:
        self.take_answer: Callable[[AnswerMail, PeerId], Awaitable[NoticeStatus]] = _no_route
        """Handler for an owner's answer to a notice that this node published."""
        self.take_reply: Callable[[ReplyMail, PeerId], Awaitable[NoticeStatus]] = _no_route
        """Handler for a maker's reply to an answer that this node sent."""
        self.kept = kept = PersistentMaps(path)
        self.held = NoticeSet(kept, chains.now_ms, lambda notice: is_trusted(notice.author))
        self.counting = OwnerCounter(self.held, kept, chains.draw)
        self.way_back = AnswerRouter(self.held, kept, chains.now_ms)
        self.spreading = NoticeReplicator(network, self.held, kept, self._receive)
        self._rate_limit = Buckets[PeerId](MAIL_PEER_PER_S, MAIL_PEER_BURST, PEERS_METERED_MAX)

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.spreading.run)
            nursery.start_soon(self.way_back.run, self.spreading)
            nursery.start_soon(self.counting.run, self.spreading)

    async def _receive(self, passed: Passed, peer: PeerId) -> NoticeStatus:
        if not self._rate_limit.take(peer, trio.current_time()):
            return NoticeStatus.NOT_NOW
        return await self.carry(passed, peer)

    async def carry(self, passed: Passed, came_from: PeerId) -> NoticeStatus:
        """Deliver a message about a maker notice locally, or queue it for forwarding.

        The message is an owner's answer to the notice, the maker's reply to an answer, or a count
        of affected owners. An accepted answer or reply is durable on return. So is a count for one
        of this node's own notices.
        """
        match passed:
            case AnswerMail() if self.way_back.is_for_own(passed.notice):
                return await self.take_answer(passed, came_from)
            case AnswerMail():
                return await self.way_back.answer(passed, came_from)
            case ReplyMail() if self.way_back.is_own(passed.answer):
                return await self.take_reply(passed, came_from)
            case ReplyMail():
                return await self.way_back.reply(passed)
            case CountReport():
                status = self.counting.take(passed)
                await self.kept.save()
                return status
            case _:
                assert_never(passed)


async def _no_route(_mail: AnswerMail | ReplyMail, _came_from: PeerId) -> NoticeStatus:
    return NoticeStatus.NO_WAY
