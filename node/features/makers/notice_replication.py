"""Replication of maker notices: every node stores and forwards the notices of all makers.

A node stores a notice whether or not it owns an affected item. Notices spread from peer to peer, so
they reach every node, however far it is from the maker. When two nodes connect, each fetches the
notices that it lacks. From then on, each knows which notices the other has and pushes new ones
immediately. The fetch is repeated every hour, to recover notices lost to a broken connection or a
full disk.

Each notice is validated on its own, without the maker's chain. When there are too many, notices
from makers unknown to the user are evicted first (see `NOTICES_OF_UNKNOWN_MAX`).
"""

from __future__ import annotations

import logging
from collections import Counter, OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Final

import msgspec
import trio

from passby.node import _wakeups
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import ask, read_framed
from passby.node.network.token_bucket import Buckets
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
"""Deprecated and unused."""
_PEERS_SETTLE_S: Final = 1
"""Seconds over which changes of the peers are gathered, and in which a new peer is identified."""
NOTICES_ASKED_AGAIN_S: Final = 3600
"""Seconds between repeated fetches from a peer, which recover any missed notices."""
NOTICES_ASKED_IN_A_ROW_MAX: Final = 64
"""Maximum number of consecutive fetch requests to one peer.

This is enough to transfer all the notices that a peer may store, even at their maximum size.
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


class _StoredNotice(msgspec.Struct, frozen=True):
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
        self, kept: PersistentMaps, clock: Clock, is_known: Callable[[SignedNotice], bool]
    ) -> None:
        self._clock = clock
        self.is_known = is_known
        self._stored_notices = kept.map("notices", _StoredNotice, 2 * NOTICES_MAX)
        self._by_id: dict[bytes, SignedNotice] = {}
        for key, stored in list(self._stored_notices.items()):
            try:
                self._by_id[key] = signed_notice(read_record(stored.raw, 0)[0])
            except RemoteError as error:  # stored by a different version of passby
                log.info("a notice is dropped: %s", error)
                self._stored_notices.drop(key)
        self._dropped: OrderedDict[bytes, None] = OrderedDict()
        """Short IDs of the notices that were dropped and must not be accepted again."""
        self._short = {_short(key) for key in self._by_id}
        self.on_new = Callbacks[Callable[[Iterable[SignedNotice]], None]]()
        """Callbacks that receive each batch of newly stored notices."""
        self.drop_old()

    def __iter__(self) -> Iterator[SignedNotice]:
        """Iterate over a snapshot of the stored notices, in order of arrival."""
        return iter(list(self._by_id.values()))

    def get(self, notice: bytes) -> SignedNotice | None:
        """Return the notice with this ID, or None if it is not stored."""
        return self._by_id.get(notice)

    def brought_by(self, notice: bytes) -> str | None:
        """Return the notice's upstream peer, which is the peer that delivered it first.

        Returns "" for a notice that this node published, and None if the notice is not stored.
        """
        stored = self._stored_notices.get(notice)
        return None if stored is None else stored.brought_by

    def known(self) -> list[bytes]:
        """Return the short IDs of the notices that peers need not send: stored or dropped ones."""
        return [*map(_short, self._by_id), *self._dropped]

    def is_news(self, notice: bytes) -> bool:
        """Return whether the notice with this ID is neither stored nor recently dropped."""
        short_id = _short(notice)
        return short_id not in self._short and short_id not in self._dropped

    def add(self, notices: Iterable[SignedNotice], brought_by: str) -> list[SignedNotice]:
        """Store notices whose signatures the caller has verified.

        Notices that have expired or are dated in the future are skipped. Returns the notices that
        are new and survived replacement and eviction. They are not durable until
        `PersistentMaps.save` has run, so call `tell` only after that.
        """
        now_ms, added = self._clock(), []
        for notice in notices:
            if self.is_news(notice.id) and is_current(notice, now_ms):
                self._by_id[notice.id] = notice
                self._short.add(_short(notice.id))
                self._stored_notices.put(notice.id, _StoredNotice(notice.raw, brought_by))
                added.append(notice)
        if added:
            self._drop_replaced({notice.author for notice in added})
            self._evict_excess({notice.author for notice in added})
        return [notice for notice in added if notice.id in self._by_id]

    def tell(self, notices: Iterable[SignedNotice]) -> None:
        """Call the `on_new` callbacks with newly stored notices."""
        for callback in self.on_new:
            callback(notices)

    def drop_old(self) -> None:
        """Remove the notices that have expired."""
        now_ms = self._clock()
        for notice in self:
            if notice.until_ms <= now_ms:
                self._drop(notice.id)

    def _drop_replaced(self, authors: Set[bytes]) -> None:
        """Remove notices that these makers have superseded. Only its author can replace one."""
        candidates = [notice for notice in self._by_id.values() if notice.author in authors]
        replaced = {
            (notice.author, replaced_id) for notice in candidates for replaced_id in notice.replaces
        }
        for notice in candidates:
            if (notice.author, notice.id) in replaced:
                self._drop(notice.id)

    def _evict_excess(self, authors: Iterable[bytes]) -> None:
        for author in authors:
            self._keep_newest(
                [notice for notice in self._by_id.values() if notice.author == author],
                NOTICES_OF_MAKER_MAX,
            )
        if len(self._by_id) <= min(NOTICES_MAX, NOTICES_OF_UNKNOWN_MAX):
            return
        unknown = [notice for notice in self._by_id.values() if not self.is_known(notice)]
        by_peer = Counter(self.brought_by(notice.id) for notice in unknown)
        unknown.sort(key=lambda notice: notice.at_ms)
        unknown_limit = min(
            NOTICES_OF_UNKNOWN_MAX, max(0, NOTICES_MAX - len(self._by_id) + len(unknown))
        )
        while by_peer.total() > unknown_limit:
            top_peer = by_peer.most_common(1)[0][0]
            evicted = next(
                notice
                for notice in unknown
                if notice.id in self._by_id and self.brought_by(notice.id) == top_peer
            )
            self._drop(evicted.id)
            by_peer[top_peer] -= 1
        self._keep_newest(list(self._by_id.values()), NOTICES_MAX)

    def _keep_newest(self, notices: list[SignedNotice], limit: int) -> None:
        notices.sort(key=lambda notice: notice.at_ms, reverse=True)
        for notice in notices[limit:]:
            self._drop(notice.id)

    def _drop(self, notice: bytes) -> None:
        del self._by_id[notice]
        self._short.discard(_short(notice))
        self._stored_notices.drop(notice)
        self._dropped[_short(notice)] = None
        if len(self._dropped) > NOTICES_REFUSED_MAX:
            self._dropped.popitem(last=False)


def _short(notice: bytes) -> bytes:
    """Return the short form of a notice ID, as used in fetch requests."""
    return notice[:NOTICE_SHORT_ID]


class NoticeReplicator:
    """Client and server of the notices protocol, which exchanges maker notices with peers.

    It also transports owners' answers to notices, makers' replies to those answers, and counts of
    affected owners. Incoming ones are passed to the `take` handler.
    """

    def __init__(
        self, network: Network, notices: NoticeSet, kept: PersistentMaps, take: Taker
    ) -> None:
        self._network = network
        self._notices = notices
        self._stored_notices = kept
        self._on_incoming = take
        self._has: dict[PeerId, set[bytes]] = {}
        """Short IDs of the notices that each peer is known to have, once it has sent a fetch."""
        self._peer_scopes: dict[PeerId, trio.CancelScope] = {}
        self._peer_wakeups: set[_wakeups.Wakeup] = set()
        self._peers_changed = _wakeups.Wakeup()
        _wakeups.network_changes(network).on_peers(self._peers_changed.set)
        self._moved = Buckets[PeerId](
            NOTICES_PEER_BYTES_PER_S, NOTICES_PEER_BURST, PEERS_METERED_MAX
        )
        network.handle(NOTICES_PROTOCOL, self._serve)

    async def run(self) -> None:
        """Run one notice sync task per connected peer, until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                connected = self._network.connected_since()
                for disconnected in [peer for peer in self._peer_scopes if peer not in connected]:
                    self._peer_scopes.pop(disconnected).cancel()
                for disconnected in [peer for peer in self._has if peer not in connected]:
                    del self._has[disconnected]
                for peer in connected:
                    if peer not in self._peer_scopes:
                        self._peer_scopes[peer] = scope = trio.CancelScope()
                        nursery.start_soon(self._run_peer_task, peer, scope)
                await self._peers_changed.wait()
                await trio.sleep(_PEERS_SETTLE_S)

    async def add(self, notices: Iterable[SignedNotice], brought_by: PeerId) -> None:
        """Store and save verified notices, then announce new ones to callbacks and peers."""
        added = self._notices.add(notices, brought_by)
        if added:
            await self._stored_notices.save()
            self._notices.tell(added)
            for wakeup in self._peer_wakeups:
                wakeup.set()

    def neighbours(self) -> Mapping[PeerId, float]:
        """Return the connected peers, each with the time at which it connected."""
        return self._network.connected_since()

    # --- client side -------------------------------------------------------------------------

    async def _run_peer_task(self, peer: PeerId, scope: trio.CancelScope) -> None:
        self._peer_wakeups.add(wakeup := _wakeups.Wakeup())
        with scope:
            try:
                await self._sync_peer(peer, wakeup)
            except Exception:  # logged with its traceback
                # A bug in passby or a library. The node keeps running, and the peer can still fetch
                # notices from us.
                log.exception("sending maker notices to %s failed because of a bug", peer)
            finally:
                self._peer_wakeups.remove(wakeup)

    async def _sync_peer(self, peer: PeerId, wakeup: _wakeups.Wakeup) -> None:
        """Push new notices to a peer and periodically fetch its notices, until cancelled.

        Returns early if the peer does not support this protocol version.
        """
        next_fetch_s = trio.current_time()
        while True:
            wait_s = NOTICES_ASKED_AGAIN_S
            try:
                if trio.current_time() >= next_fetch_s:
                    await self._fetch(peer)
                    next_fetch_s = trio.current_time() + NOTICES_ASKED_AGAIN_S
                if not await self._push(peer):
                    wait_s = NOTICES_RETRY_S
            except RemoteError as error:
                log.debug("%s and notices: %s", peer, error)
                if error.code is Code.VERSION:
                    return
                if error.penalty:
                    self._network.penalise(peer, error.penalty)
                wait_s = NOTICES_RETRY_S
            except LocalError as error:
                log.warning("could not save maker notices: %s", error)
                wait_s = NOTICES_RETRY_S
            await wakeup.wait(trio.current_time() + wait_s)

    async def _fetch(self, peer: PeerId) -> None:
        """Fetch from a peer the notices that this node lacks."""
        for _ in range(NOTICES_ASKED_IN_A_ROW_MAX):
            request = encode_notice_message(NoticesAsked(frozenset(self._notices.known())))
            response = await ask(
                self._network, peer, NOTICES_PROTOCOL, _framed(request), NOTICES_ANSWER_MAX
            )
            if not response:
                return
            notices = read_notices(response)
            self._mark_known_to_peer(peer, notices)
            new_ids = [notice.id for notice in notices if self._notices.is_news(notice.id)]
            await self.add(notices, peer)
            # Stop if none was accepted. Notices dated in the future would be returned again at
            # once.
            if all(map(self._notices.is_news, new_ids)):
                return

    async def _push(self, peer: PeerId) -> bool:
        """Push the notices that a peer lacks. Return False if the peer cannot accept them now."""
        while (peer_has := self._has.get(peer)) is not None:
            batch = list(
                _first_batch(
                    notice for notice in self._notices if _short(notice.id) not in peer_has
                )
            )
            if not batch:
                break
            if await self.send(peer, NoticesTold(tuple(batch))) is not NoticeStatus.TAKEN:
                return False
            self._mark_known_to_peer(peer, batch)
        return True

    async def send(self, peer: PeerId, message: NoticeMessage) -> NoticeStatus:
        """Send a message of the notices protocol to a peer and return the response status.

        Raises:
            RemoteError: the request failed or the response is malformed.
        """
        framed = _framed(encode_notice_message(message))
        response = await ask(self._network, peer, NOTICES_PROTOCOL, framed, 1)
        try:
            return NoticeStatus(response[0])
        except (IndexError, ValueError):
            raise RemoteError(Code.MALFORMED, "no response to the request for notices") from None

    def _mark_known_to_peer(self, peer: PeerId, notices: Iterable[SignedNotice]) -> None:
        if (peer_has := self._has.get(peer)) is not None:
            peer_has.update(_short(notice.id) for notice in notices)
            if len(peer_has) > 2 * NOTICES_ASKED_MAX:
                # Bound the set by forgetting notices that this node does not store.
                peer_has.intersection_update(_short(notice.id) for notice in self._notices)

    # --- server side -------------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            data = await read_framed(stream, QUESTION_MAX)
            if self._moved.take(stream.peer, trio.current_time(), len(data)):
                response = await self._respond(stream.peer, parse_notice_message(data))
            else:
                # Rate limited. Do not parse the request, which could hold hundreds of signatures.
                response = b"" if is_question(data) else bytes([NoticeStatus.NOT_NOW])
            await stream.send_all(_framed(response))

    async def _respond(self, peer: PeerId, message: NoticeMessage) -> bytes:
        if isinstance(message, NoticesAsked):
            return self._fetch_response(peer, message.known)
        return bytes([await self._accept(peer, message)])

    async def _accept(self, peer: PeerId, message: NoticesTold | Passed) -> NoticeStatus:
        try:
            if not isinstance(message, NoticesTold):
                return await self._on_incoming(message, peer)
            self._mark_known_to_peer(peer, message.notices)
            await self.add(message.notices, peer)
        except LocalError as error:
            log.warning("could not save the received notices: %s", error)
            return NoticeStatus.NOT_NOW
        return NoticeStatus.TAKEN

    def _fetch_response(self, peer: PeerId, known: frozenset[bytes]) -> bytes:
        """Build a fetch response with as many of the notices that a peer lacks as will fit.

        Also records `known` as the notices that the peer has. The response is empty if it would
        exceed the peer's rate limit.
        """
        batch: Sequence[SignedNotice] = list(
            _first_batch(notice for notice in self._notices if _short(notice.id) not in known)
        )
        response = b"".join(notice.raw for notice in batch)
        self._has[peer] = set(known)
        if not self._moved.take(peer, trio.current_time(), len(response)):
            return b""
        self._mark_known_to_peer(peer, batch)
        return response

    # Deprecated alias.
    say = send


def _first_batch(notices: Iterable[SignedNotice]) -> Iterator[SignedNotice]:
    """Yield the leading notices that together fit into `NOTICES_ANSWER_MAX` bytes."""
    size = 0
    for notice in notices:
        size += len(notice.raw)
        if size > NOTICES_ANSWER_MAX:
            return
        yield notice


def _framed(data: bytes) -> bytes:
    return encode_uvarint(len(data)) + data
