"""Replication of maker notices: every node stores and forwards the notices of all makers.

A node stores a notice whether or not it owns an affected item. Notices spread from peer to peer, so
they reach every node, however far it is from the maker. When two nodes connect, each fetches the
notices that it lacks. From then on, each knows which notices the other has and pushes new ones
immediately. The fetch is repeated every hour, to recover notices lost to a broken connection or a
full disk.

Each notice is validated on its own, without the maker's chain. When there are too many, notices
from makers unknown to the user are evicted first, starting with the oldest.
"""

from __future__ import annotations

import logging
from collections import Counter, OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Final

import msgspec
import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.persistent_maps import KeptMaps
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import Buckets, ask, read_framed
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import read_record
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.limits import NOTICE_SHORT_ID, NOTICES_ANSWER_MAX, NOTICES_ASKED_MAX
from passby.protocol.maker_notice import (
    QUESTION_MAX,
    AnswerMail,
    CountReport,
    NoticeMessage,
    NoticesAsked,
    NoticeStatus,
    NoticesTold,
    ReplyMail,
    SignedNotice,
    encode_notice_message,
    is_current,
    is_question,
    parse_notice_message,
    read_notices,
    signed_notice,
)

NOTICES_PROTOCOL = "/passby/notices/1"
Passed = AnswerMail | ReplyMail | CountReport
Taker = Callable[[Passed, PeerId], Awaitable[NoticeStatus]]
"""Handler for an answer, reply or count report from a peer. Returns the response status."""
log = logging.getLogger(__name__)

NOTICES_MAX: Final = 4096
"""Maximum number of maker notices stored in total (4 MB).

This is more than the EU's Safety Gate lists in a year.
"""
NOTICES_OF_MAKER_MAX: Final = 64
"""Maximum number of notices stored per maker. A large maker issues a recall every month."""
NOTICES_OF_UNKNOWN_MAX: Final = 2048
"""Maximum total number of notices stored from makers that are unknown to the user.

This leaves half of the space for known makers. Creating keys costs nothing, so eviction is by peer:
the peer that delivered the most of these notices loses its oldest first.
"""
NOTICES_REFUSED_MAX: Final = 2048
"""Maximum number of dropped notices remembered, so that peers do not send them again."""

PEERS_LOOK_S: Final = 5
"""Seconds between checks for newly connected peers with which to exchange notices.

The interval is short so that a node that comes online receives a recall within seconds.
"""
NOTICES_ASKED_AGAIN_S: Final = 3600
"""Seconds between repeated fetches from a peer, which recover any missed notices."""
NOTICES_ASKED_IN_A_ROW_MAX: Final = 64
"""Maximum number of consecutive fetch requests to one peer.

This is enough to transfer twice the number of notices that a peer may store.
"""
NOTICES_RETRY_S: Final = 60
"""Seconds to wait before retrying a peer that failed or could not accept notices."""
NOTICES_PEER_BYTES_PER_S: Final = 4 * 1024
"""Rate limit for notice traffic to and from one peer, in bytes per second.

This allows two notices of the maximum size per second.
"""
NOTICES_PEER_BURST: Final = 8 * 2**20
"""Burst size of the per-peer limit on notice traffic, in bytes. Fits all stored notices."""
PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers whose rate limit state is tracked.

The oldest peer is evicted first, which resets its limit.
"""


class _KeptNotice(msgspec.Struct, frozen=True):
    """A stored notice in wire format, and the peer that delivered it first ("" if our own)."""

    raw: bytes
    brought_by: str


class NoticeSet:
    """The persistent, size-limited set of maker notices that this node stores.

    Attributes:
        is_known: predicate for whether a notice comes from a maker known to the user. Other notices
            are evicted first.
    """

    def __init__(
        self, kept: KeptMaps, clock: Clock, is_known: Callable[[SignedNotice], bool]
    ) -> None:
        self._clock = clock
        self.is_known = is_known
        self._kept = kept.map("notices", _KeptNotice, 2 * NOTICES_MAX)
        self._held: dict[bytes, SignedNotice] = {}
        for key, one in list(self._kept.items()):
            try:
                self._held[key] = signed_notice(read_record(one.raw, 0)[0])
            except RemoteError as error:  # stored by a different version of passby
                log.info("a notice is dropped: %s", error)
                self._kept.drop(key)
        self._refused: OrderedDict[bytes, None] = OrderedDict()
        """Short IDs of the notices that were dropped and must not be accepted again."""
        self._short = {_short(key) for key in self._held}
        self.on_new = Callbacks[Callable[[Iterable[SignedNotice]], None]]()
        """Callbacks that receive each batch of newly stored notices."""
        self.drop_old()

    def __iter__(self) -> Iterator[SignedNotice]:
        """Iterate over a snapshot of the stored notices, in order of arrival."""
        return iter(list(self._held.values()))

    def get(self, notice: bytes) -> SignedNotice | None:
        """Return the notice with this ID, or None if it is not stored."""
        return self._held.get(notice)

    def brought_by(self, notice: bytes) -> str | None:
        """Return the notice's upstream peer, which is the peer that delivered it first.

        Returns "" for a notice that this node published, and None if the notice is not stored.
        """
        kept = self._kept.get(notice)
        return None if kept is None else kept.brought_by

    def known(self) -> list[bytes]:
        """Return the short IDs of the notices that peers need not send: stored or dropped ones."""
        return [*map(_short, self._held), *self._refused]

    def is_news(self, notice: bytes) -> bool:
        """Return whether the notice with this ID is neither stored nor recently dropped."""
        short = _short(notice)
        return short not in self._short and short not in self._refused

    def add(self, notices: Iterable[SignedNotice], brought_by: str) -> list[SignedNotice]:
        """Store notices whose signatures the caller has verified.

        Returns the notices that are new and survived replacement and eviction. They are not durable
        until the maps are saved, so call `tell` only after saving.
        """
        now_ms, new = self._clock(), []
        for notice in notices:
            if self.is_news(notice.id) and is_current(notice, now_ms):
                self._held[notice.id] = notice
                self._short.add(_short(notice.id))
                self._kept.put(notice.id, _KeptNotice(notice.raw, brought_by))
                new.append(notice)
        if new:
            self._drop_replaced({notice.author for notice in new})
            self._make_room({notice.author for notice in new})
        return [notice for notice in new if notice.id in self._held]

    def tell(self, notices: Iterable[SignedNotice]) -> None:
        """Call the `on_new` callbacks with newly stored notices."""
        for tell in self.on_new:
            tell(notices)

    def drop_old(self) -> None:
        """Remove the notices that have expired."""
        now_ms = self._clock()
        for notice in self:
            if notice.until_ms <= now_ms:
                self._drop(notice.id)

    def _drop_replaced(self, authors: Set[bytes]) -> None:
        """Remove notices that these makers have superseded. Only its author can replace a notice."""
        own = [one for one in self._held.values() if one.author in authors]
        replaced = {(one.author, former) for one in own for former in one.replaces}
        for notice in own:
            if (notice.author, notice.id) in replaced:
                self._drop(notice.id)

    def _make_room(self, authors: Iterable[bytes]) -> None:
        for author in authors:
            self._keep_newest(
                [one for one in self._held.values() if one.author == author], NOTICES_OF_MAKER_MAX
            )
        if len(self._held) <= min(NOTICES_MAX, NOTICES_OF_UNKNOWN_MAX):
            return
        unknown = [one for one in self._held.values() if not self.is_known(one)]
        by_peer = Counter(self.brought_by(one.id) for one in unknown)
        unknown.sort(key=lambda one: one.at_ms)
        most = min(NOTICES_OF_UNKNOWN_MAX, max(0, NOTICES_MAX - len(self._held) + len(unknown)))
        while by_peer.total() > most:
            loudest = by_peer.most_common(1)[0][0]
            gone = next(
                one
                for one in unknown
                if one.id in self._held and self.brought_by(one.id) == loudest
            )
            self._drop(gone.id)
            by_peer[loudest] -= 1
        self._keep_newest(list(self._held.values()), NOTICES_MAX)

    def _keep_newest(self, notices: list[SignedNotice], most: int) -> None:
        notices.sort(key=lambda one: one.at_ms, reverse=True)
        for notice in notices[most:]:
            self._drop(notice.id)

    def _drop(self, notice: bytes) -> None:
        del self._held[notice]
        self._short.discard(_short(notice))
        self._kept.drop(notice)
        self._refused[_short(notice)] = None
        if len(self._refused) > NOTICES_REFUSED_MAX:
            self._refused.popitem(last=False)


def _short(notice: bytes) -> bytes:
    """Return the short form of a notice ID, as used in fetch requests."""
    return notice[:NOTICE_SHORT_ID]


class Spreading:
    """Client and server of the notices protocol, which exchanges maker notices with peers.

    It also transports answers, replies and count reports, and passes incoming ones to the `take`
    handler.
    """

    def __init__(self, network: Network, notices: NoticeSet, kept: KeptMaps, take: Taker) -> None:
        self._network = network
        self._notices = notices
        self._kept = kept
        self._take = take
        self._has: dict[PeerId, set[bytes]] = {}
        """Short IDs of the notices that each peer is known to have, once it has sent a fetch."""
        self._keeping: dict[PeerId, trio.CancelScope] = {}
        self._news = trio.Event()
        self._moved = Buckets[PeerId](
            NOTICES_PEER_BYTES_PER_S, NOTICES_PEER_BURST, PEERS_METERED_MAX
        )
        network.handle(NOTICES_PROTOCOL, self._serve)

    async def run(self) -> None:
        """Run one notice sync task per connected peer, until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                here = self._network.connected_since()
                for gone in [peer for peer in self._keeping if peer not in here]:
                    self._keeping.pop(gone).cancel()
                for gone in [peer for peer in self._has if peer not in here]:
                    del self._has[gone]
                for peer in here:
                    if peer not in self._keeping:
                        self._keeping[peer] = scope = trio.CancelScope()
                        nursery.start_soon(self._keep, peer, scope)
                await trio.sleep(PEERS_LOOK_S)

    async def add(self, notices: Iterable[SignedNotice], brought_by: PeerId) -> None:
        """Store and save verified notices, then announce new ones to callbacks and peers."""
        new = self._notices.add(notices, brought_by)
        if new:
            await self._kept.save()
            self._notices.tell(new)
            self._news.set()
            self._news = trio.Event()

    def neighbours(self) -> Mapping[PeerId, float]:
        """Return the connected peers, each with the time at which it connected."""
        return self._network.connected_since()

    # --- client side -------------------------------------------------------------------------

    async def _keep(self, peer: PeerId, scope: trio.CancelScope) -> None:
        with scope:
            try:
                await self._keep_up(peer)
            except Exception:  # logged with its traceback
                # A bug in passby or a library. The node keeps running, and the peer can still fetch
                # notices from us.
                log.exception("a bug in telling %s of notices", peer)

    async def _keep_up(self, peer: PeerId) -> None:
        """Push new notices to a peer and periodically fetch its notices, until cancelled.

        Returns early if the peer does not support this protocol version.
        """
        next_ask_s = trio.current_time()
        while True:
            news, wait_s = self._news, NOTICES_ASKED_AGAIN_S
            try:
                if trio.current_time() >= next_ask_s:
                    await self._fetch(peer)
                    next_ask_s = trio.current_time() + NOTICES_ASKED_AGAIN_S
                if not await self._bring(peer):
                    wait_s = NOTICES_RETRY_S
            except RemoteError as error:
                log.debug("%s and notices: %s", peer, error)
                if error.code is Code.VERSION:
                    return
                if error.penalty:
                    self._network.penalise(peer, error.penalty)
                wait_s = NOTICES_RETRY_S
            except LocalError as error:
                log.warning("notices of makers are not kept: %s", error)
                wait_s = NOTICES_RETRY_S
            with trio.move_on_after(wait_s):
                await news.wait()

    async def _fetch(self, peer: PeerId) -> None:
        """Fetch from a peer the notices that this node lacks."""
        for _ in range(NOTICES_ASKED_IN_A_ROW_MAX):
            asked = encode_notice_message(NoticesAsked(frozenset(self._notices.known())))
            answer = await ask(
                self._network, peer, NOTICES_PROTOCOL, _framed(asked), NOTICES_ANSWER_MAX
            )
            if not answer:
                return
            notices = read_notices(answer)
            self._note(peer, notices)
            new = [notice.id for notice in notices if self._notices.is_news(notice.id)]
            await self.add(notices, peer)
            # Stop if none was accepted. Notices dated in the future would be returned again at
            # once.
            if all(map(self._notices.is_news, new)):
                return

    async def _bring(self, peer: PeerId) -> bool:
        """Push the notices that a peer lacks. Return False if the peer cannot accept them now."""
        while (has := self._has.get(peer)) is not None:
            told = list(_first(notice for notice in self._notices if _short(notice.id) not in has))
            if not told:
                break
            if await self.say(peer, NoticesTold(tuple(told))) is not NoticeStatus.TAKEN:
                return False
            self._note(peer, told)
        return True

    async def say(self, peer: PeerId, message: NoticeMessage) -> NoticeStatus:
        """Send a message of the notices protocol to a peer and return the response status.

        Raises:
            RemoteError: the request failed or the response is malformed.
        """
        framed = _framed(encode_notice_message(message))
        answer = await ask(self._network, peer, NOTICES_PROTOCOL, framed, 1)
        try:
            return NoticeStatus(answer[0])
        except (IndexError, ValueError):
            raise RemoteError(Code.MALFORMED, "no answer about notices") from None

    def _note(self, peer: PeerId, notices: Iterable[SignedNotice]) -> None:
        if (has := self._has.get(peer)) is not None:
            has.update(_short(notice.id) for notice in notices)
            if len(has) > 2 * NOTICES_ASKED_MAX:
                # Bound the set by forgetting notices that this node does not store.
                has.intersection_update(_short(notice.id) for notice in self._notices)

    # --- server side -------------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            data = await read_framed(stream, QUESTION_MAX)
            if self._moved.take(stream.peer, trio.current_time(), len(data)):
                answer = await self._answer(stream.peer, parse_notice_message(data))
            else:
                # Rate limited. Do not parse the request, which could hold hundreds of signatures.
                answer = b"" if is_question(data) else bytes([NoticeStatus.NOT_NOW])
            await stream.send_all(_framed(answer))

    async def _answer(self, peer: PeerId, message: NoticeMessage) -> bytes:
        if isinstance(message, NoticesAsked):
            return self._lacking(peer, message.known)
        return bytes([await self._taken(peer, message)])

    async def _taken(self, peer: PeerId, message: NoticesTold | Passed) -> NoticeStatus:
        try:
            if not isinstance(message, NoticesTold):
                return await self._take(message, peer)
            self._note(peer, message.notices)
            await self.add(message.notices, peer)
        except LocalError as error:
            log.warning("what came about notices is not kept: %s", error)
            return NoticeStatus.NOT_NOW
        return NoticeStatus.TAKEN

    def _lacking(self, peer: PeerId, known: frozenset[bytes]) -> bytes:
        """Build a fetch response with as many of the notices that a peer lacks as will fit.

        Also records `known` as the notices that the peer has. The response is empty if it would
        exceed the peer's rate limit.
        """
        told: Sequence[SignedNotice] = list(
            _first(notice for notice in self._notices if _short(notice.id) not in known)
        )
        answer = b"".join(notice.raw for notice in told)
        self._has[peer] = set(known)
        if not self._moved.take(peer, trio.current_time(), len(answer)):
            return b""
        self._note(peer, told)
        return answer


def _first(notices: Iterable[SignedNotice]) -> Iterator[SignedNotice]:
    """Yield the leading notices that together fit into `NOTICES_ANSWER_MAX` bytes."""
    size = 0
    for notice in notices:
        size += len(notice.raw)
        if size > NOTICES_ANSWER_MAX:
            return
        yield notice


def _framed(data: bytes) -> bytes:
    return encode_uvarint(len(data)) + data
