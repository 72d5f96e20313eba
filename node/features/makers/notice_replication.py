"""The notices of all makers: one set, which every node keeps and hands on, whoever has what.

Neighbours tell neighbours, so that a notice reaches every node, however far from its maker. Two
nodes that meet ask each other once for what they lack. From then on each knows what the other has,
and tells it whatever is new at once. What a break or a full disk has lost is asked for again every
hour.

Each notice is judged by itself. Where there are too many, those of makers that nobody here knows go
first, and the oldest of them.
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
"""Takes what goes along the ways of notices; returns what became of it."""
log = logging.getLogger(__name__)

NOTICES_MAX: Final = 4096
"""Notices of all makers, 4 MB: more than a year of what the EU's Safety Gate lists."""
NOTICES_OF_MAKER_MAX: Final = 64
"""Of one maker: a large one recalls something every month."""
NOTICES_OF_UNKNOWN_MAX: Final = 2048
"""Of makers whom nobody here knows, all together: half is left for those that matter here. Keys
cost nothing, so the neighbour that has brought most loses its oldest first."""
NOTICES_REFUSED_MAX: Final = 2048
"""Notices remembered that had to go, so that neighbours do not bring them again."""

PEERS_LOOK_S: Final = 5
"""How often it is seen who has come: a node that wakes hears of a recall within seconds."""
NOTICES_ASKED_AGAIN_S: Final = 3600
"""How often a neighbour is asked again for what it did not get through."""
NOTICES_ASKED_IN_A_ROW_MAX: Final = 64
"""Answers taken from a neighbour in a row: all that it may hold, twice."""
NOTICES_RETRY_S: Final = 60
"""Until a neighbour that takes nothing now is tried again."""
NOTICES_PEER_BYTES_PER_S: Final = 4 * 1024
"""Bytes of notices that one neighbour may have or bring, on average: two long ones a second."""
NOTICES_PEER_BURST: Final = 8 * 2**20
"""And at once: all that there are."""
PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""


class _KeptNotice(msgspec.Struct, frozen=True):
    """A notice as it travels, and which peer brought it first; "" for an own one."""

    raw: bytes
    brought_by: str


class NoticeSet:
    """What this node holds of them.

    Attributes:
        is_known: tells whether a notice means something to this home.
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
            except RemoteError as error:  # another version has taken it
                log.info("a notice is dropped: %s", error)
                self._kept.drop(key)
        self._refused: OrderedDict[bytes, None] = OrderedDict()
        """Short ids of those that had to go."""
        self._short = {_short(key) for key in self._held}
        self.on_new = Callbacks[Callable[[Iterable[SignedNotice]], None]]()
        """Called with notices that are new here."""
        self.drop_old()

    def __iter__(self) -> Iterator[SignedNotice]:
        """Yield all that are held, the one that came first before the others."""
        return iter(list(self._held.values()))

    def get(self, notice: bytes) -> SignedNotice | None:
        """Return a notice by its id; None if it is not held."""
        return self._held.get(notice)

    def brought_by(self, notice: bytes) -> str | None:
        """Return which peer brought a notice first, "" for an own one; None if it is not held."""
        kept = self._kept.get(notice)
        return None if kept is None else kept.brought_by

    def known(self) -> list[bytes]:
        """Return the short ids of all that need not be brought."""
        return [*map(_short, self._held), *self._refused]

    def is_news(self, notice: bytes) -> bool:
        """Tell whether a notice would be taken, if there is room."""
        short = _short(notice)
        return short not in self._short and short not in self._refused

    def add(self, notices: Iterable[SignedNotice], brought_by: str) -> list[SignedNotice]:
        """Take notices whose signatures were checked; return those that are new and stay.

        They are on disk once the maps are saved; only then tell others, by `tell`.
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
        """Tell who listens of notices that are new."""
        for tell in self.on_new:
            tell(notices)

    def drop_old(self) -> None:
        """Let go of what holds no longer."""
        now_ms = self._clock()
        for notice in self:
            if notice.until_ms <= now_ms:
                self._drop(notice.id)

    def _drop_replaced(self, authors: Set[bytes]) -> None:
        """Let go of what these makers have said anew. Nobody replaces another's notice."""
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
    """Return an id as questions name it."""
    return notice[:NOTICE_SHORT_ID]


class Spreading:
    """Brings and fetches notices, and carries what goes along their ways."""

    def __init__(self, network: Network, notices: NoticeSet, kept: KeptMaps, take: Taker) -> None:
        self._network = network
        self._notices = notices
        self._kept = kept
        self._take = take
        self._has: dict[PeerId, set[bytes]] = {}
        """What each neighbour that has asked here is known to have, by short ids."""
        self._keeping: dict[PeerId, trio.CancelScope] = {}
        self._news = trio.Event()
        self._moved = Buckets[PeerId](
            NOTICES_PEER_BYTES_PER_S, NOTICES_PEER_BURST, PEERS_METERED_MAX
        )
        network.handle(NOTICES_PROTOCOL, self._serve)

    async def run(self) -> None:
        """Keep all neighbours up to date, until cancelled."""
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
        """Take notices whose signatures were checked, and tell everybody what is new."""
        new = self._notices.add(notices, brought_by)
        if new:
            await self._kept.save()
            self._notices.tell(new)
            self._news.set()
            self._news = trio.Event()

    def neighbours(self) -> Mapping[PeerId, float]:
        """Return who is connected now, and since when."""
        return self._network.connected_since()

    # --- to a neighbour ----------------------------------------------------------------------

    async def _keep(self, peer: PeerId, scope: trio.CancelScope) -> None:
        with scope:
            try:
                await self._keep_up(peer)
            except Exception:  # logged whole
                # Ours, or a library's; the node lives on, and this neighbour asks by itself.
                log.exception("a bug in telling %s of notices", peer)

    async def _keep_up(self, peer: PeerId) -> None:
        """Tell a neighbour what is new, and ask it now and then, until cancelled."""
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
        """Get from a neighbour all that is lacking here."""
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
            # What is dated ahead is not taken yet, and would come again at once.
            if all(map(self._notices.is_news, new)):
                return

    async def _bring(self, peer: PeerId) -> bool:
        """Tell a neighbour what it lacks; return False if it takes nothing now."""
        while (has := self._has.get(peer)) is not None:
            told = list(_first(notice for notice in self._notices if _short(notice.id) not in has))
            if not told:
                break
            if await self.say(peer, NoticesTold(tuple(told))) is not NoticeStatus.TAKEN:
                return False
            self._note(peer, told)
        return True

    async def say(self, peer: PeerId, message: NoticeMessage) -> NoticeStatus:
        """Hand something on to a neighbour; return what became of it."""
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
                # Of what is not held here, it does not matter who has it.
                has.intersection_update(_short(notice.id) for notice in self._notices)

    # --- from a neighbour --------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            data = await read_framed(stream, QUESTION_MAX)
            if self._moved.take(stream.peer, trio.current_time(), len(data)):
                answer = await self._answer(stream.peer, parse_notice_message(data))
            else:
                # Unread: hundreds of signatures could stand in it.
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
        """Return notices that a neighbour lacks, as many as fit into an answer."""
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
    """Yield as many notices as go together."""
    size = 0
    for notice in notices:
        size += len(notice.raw)
        if size > NOTICES_ANSWER_MAX:
            return
        yield notice


def _framed(data: bytes) -> bytes:
    return encode_uvarint(len(data)) + data
