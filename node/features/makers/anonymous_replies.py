"""What comes back to makers along the ways of their notices, without telling them from whom.

An answer goes to the neighbour from whom the notice came first, who hands it on in the same way. It
is sealed to the maker, and every answer is as long as any other: so a neighbour sees that somebody
here, or behind here, has answered, and the maker from which of its own neighbours it comes. A reply
goes back the same way. What cannot go on now waits, and later tries another neighbour.

How many homes have what a notice is about is a number for the maker, and nobody behind it. Every
home takes part, whether it has such a thing or not. It adds 1 or 0, and noise of its own. The sums
of further neighbours come to it for a while; it adds them, and hands one number on along the way
that the notice has come. The noise of all mostly cancels out; what is left of it grows with the
root of their number. That protects a home from the maker, who sees a sum of all, and from its
neighbours, who see noise that is as large as the answer. It does not protect the sum: a node that
lies can make it anything.
"""

from __future__ import annotations

import logging
import math
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Final, assert_never

import msgspec
import trio

from passby.node.clock import Clock
from passby.node.features.items.persistent_maps import KeptMaps
from passby.node.features.makers.notice_replication import (
    NOTICES_OF_MAKER_MAX,
    PEERS_METERED_MAX,
    NoticeSet,
    Passed,
    Spreading,
)
from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import Buckets
from passby.node.storage.chains import Chains
from passby.protocol.errors import RemoteError
from passby.protocol.limits import COUNT_HOMES_MAX, COUNT_NOISE_MAX
from passby.protocol.maker_notice import (
    AnswerMail,
    CountReport,
    NoticeStatus,
    ReplyMail,
    encode_notice_message,
    parse_notice_message,
)

OWN = ""
"""Stands for this node where a way begins or ends."""
_REPORT_ID = 8
log = logging.getLogger(__name__)

MAIL_MAX: Final = 8192
"""Answers under way that wait here for a neighbour, 10 MB. The oldest goes first."""
WAYS_MAX: Final = 65_536
"""Answers of which it is remembered which neighbour brought them, for a reply: 8 MB."""
MAIL_OTHER_WAY_S: Final = 6 * 3600
"""Until an answer goes by another neighbour: most who sleep wake within that time."""
MAIL_KEPT_S: Final = 30 * 24 * 3600
"""How long an answer waits: as long as messages do."""
MAIL_PEER_PER_S: Final = 4
"""Answers that one neighbour brings each second: a million in three days."""
MAIL_PEER_BURST: Final = 256
"""And at once."""
MAIL_RETRY_S: Final = 30
"""Until an answer is offered again to a neighbour that did not take it."""

COUNT_EPSILON: Final = 1.0
"""How little a home's report tells: whatever is heard of it is at most e**epsilon = 2.7 times as
likely if it has the thing. With 1 the sum over 10,000 homes is off by some 140, which tells a maker
enough; with 0.1 it would be off by 1,400, and with 5 a single report would be nearly plain."""
COUNT_GATHER_S: Final = 120
"""How long the reports of further neighbours are gathered into one: most of them have heard of the
notice within seconds, and twenty steps take an hour."""
COUNTS_MAX: Final = 4096
"""Notices whose reports are gathered at a time, a hundred bytes each."""
REPORTS_KNOWN_MAX: Final = 16_384
"""Reports remembered, so that one that comes again is not counted again: 1 MB."""


class _Waiting(msgspec.Struct, frozen=True):
    """Something that is to go on, and since when; `not_to`: who has refused it."""

    mail: bytes
    to: str
    since_ms: int
    not_to: tuple[str, ...] = ()


class WayBack:
    """Carries answers and replies, own ones and those of others."""

    def __init__(self, notices: NoticeSet, kept: KeptMaps, clock: Clock) -> None:
        self._notices = notices
        self._saving = kept
        self._clock = clock
        self._ways = kept.map("ways", str, WAYS_MAX)
        self._waiting = kept.map("mail", _Waiting, MAIL_MAX)
        self._news = trio.Event()

    def is_for_own(self, notice: bytes) -> bool:
        return self._notices.brought_by(notice) == OWN

    def is_own(self, answer: bytes) -> bool:
        return self._ways.get(answer) == OWN

    def leads_to(self, answer: bytes) -> bool:
        """Tell whether the way back to whoever has given an answer is known."""
        return answer in self._ways

    async def answer(self, mail: AnswerMail, came_from: PeerId) -> NoticeStatus:
        """Send an answer on towards the maker; it is on disk when this returns."""
        known = self._ways.get(mail.id)
        if known is not None:
            # Once more from the same neighbour: it did not hear that it was taken.
            return NoticeStatus.TAKEN if known == came_from else NoticeStatus.NO_WAY
        towards = self._notices.brought_by(mail.notice)
        if towards is None:
            return NoticeStatus.NO_WAY
        self._ways.put(mail.id, came_from)
        await self._send(mail, towards)
        return NoticeStatus.TAKEN

    def note(self, answer: bytes, came_from: PeerId) -> None:
        """Remember which neighbour has brought an answer that goes no further."""
        self._ways.put(answer, came_from)

    async def reply(self, mail: ReplyMail) -> NoticeStatus:
        """Send a reply on towards whoever has answered; it is on disk when this returns."""
        towards = self._ways.get(mail.answer)
        if towards is None:
            return NoticeStatus.NO_WAY
        await self._send(mail, towards)
        return NoticeStatus.TAKEN

    async def _send(self, mail: AnswerMail | ReplyMail, towards: PeerId) -> None:
        packed = encode_notice_message(mail)
        self._waiting.put(mail.id, _Waiting(packed, towards, self._clock()))
        await self._saving.save()
        self._news.set()

    async def run(self, spreading: Spreading) -> None:
        """Hand on what waits, until cancelled."""
        while True:
            self._news = trio.Event()
            tired: set[PeerId] = set()
            for key, one in list(self._waiting.items()):
                await self._try(spreading, key, one, tired)
            await self._saving.try_save()
            with trio.move_on_after(MAIL_RETRY_S if len(self._waiting) else float("inf")):
                await self._news.wait()

    async def _try(
        self, spreading: Spreading, key: bytes, one: _Waiting, tired: set[PeerId]
    ) -> None:
        """Hand one on, if a neighbour takes it; note in `tired` who takes nothing now."""
        if self._clock() - one.since_ms > MAIL_KEPT_S * 1000:
            self._waiting.drop(key)
            return
        mail = parse_notice_message(one.mail)
        assert isinstance(mail, AnswerMail | ReplyMail), "nothing else waits here"
        for peer in self._towards(mail, one, spreading.neighbours()):
            if peer in tired:
                continue
            try:
                status = await spreading.say(peer, mail)
            except RemoteError as error:
                log.debug("%s does not take an answer: %s", peer, error)
                status = NoticeStatus.NOT_NOW
            match status:
                case NoticeStatus.TAKEN:
                    self._waiting.drop(key)
                    return
                case NoticeStatus.NOT_NOW:
                    tired.add(peer)
                case NoticeStatus.NO_WAY:
                    one = msgspec.structs.replace(one, not_to=(*one.not_to, peer))
                    self._waiting.put(key, one)
                case _:
                    assert_never(status)

    def _towards(
        self, mail: AnswerMail | ReplyMail, one: _Waiting, here: Iterable[PeerId]
    ) -> list[PeerId]:
        """Return the neighbours to try now: the one on the way, or after a while any other."""
        if one.to in here and one.to not in one.not_to:
            return [one.to]
        is_late = self._clock() - one.since_ms > MAIL_OTHER_WAY_S * 1000
        if isinstance(mail, ReplyMail) or not (is_late or one.to in one.not_to):
            return []
        came_from = self._ways.get(mail.id)
        return [peer for peer in here if peer != came_from and peer not in one.not_to]


class HomesCounted(msgspec.Struct, frozen=True):
    """The sum over so many homes; `sum` may be below 0, or above `homes`, by its noise."""

    sum: int
    homes: int

    @property
    def off_by(self) -> int:
        """By how much the sum is off, at most, in 19 of 20 cases: twice its standard deviation."""
        return round(2 * math.sqrt(self.homes * noise_variance()))


def noise_variance(epsilon: float = COUNT_EPSILON) -> float:
    """Return the variance of the noise of one home: 2a / (1 - a)**2, where a = e**-epsilon."""
    a = math.exp(-epsilon)
    return 2 * a / (1 - a) ** 2


def noise(draw: Callable[[int], bytes], epsilon: float = COUNT_EPSILON) -> int:
    """Return two-sided geometric noise: k with a chance that falls by e**-epsilon with each step.

    Source: Ghosh, Roughgarden, Sundararajan, "Universally Utility-Maximizing Privacy Mechanisms"
    (2009): the difference of two geometric numbers.
    """

    def geometric() -> int:
        # Of 53 random bits, as many as a float keeps; never 0.
        chance = ((int.from_bytes(draw(8), "big") >> 11) + 1) / 2**53
        return min(COUNT_NOISE_MAX, int(math.log(chance) / -epsilon))

    return geometric() - geometric()


class Counting:
    """Adds up reports, and hands the sums on."""

    def __init__(self, notices: NoticeSet, kept: KeptMaps, draw: Callable[[int], bytes]) -> None:
        self._notices = notices
        self._draw = draw
        self._totals = kept.map("counts", HomesCounted, NOTICES_OF_MAKER_MAX)
        self._gathered: OrderedDict[bytes, HomesCounted] = OrderedDict()
        """What is to go on, by notice. In memory: a restart loses the reports of two minutes."""
        self._sent: dict[bytes, CountReport] = {}
        """What was handed on, until the neighbour has said that it came."""
        self._known: OrderedDict[bytes, None] = OrderedDict()
        self._news = trio.Event()

    def total(self, notice: bytes) -> HomesCounted:
        """Return what has come so far for an own notice."""
        return self._totals.get(notice) or HomesCounted(0, 0)

    def add_own(self, notice: bytes, *, has_one: bool) -> None:
        """Add this home to the sum for a notice."""
        self._add(notice, HomesCounted(has_one + noise(self._draw), 1))

    def take(self, report: CountReport) -> NoticeStatus:
        """Add what a neighbour has summed up; the same report counts once."""
        if self._notices.brought_by(report.notice) is None:
            return NoticeStatus.NO_WAY
        if report.id not in self._known:
            self._known[report.id] = None
            if len(self._known) > REPORTS_KNOWN_MAX:
                self._known.popitem(last=False)
            self._add(report.notice, HomesCounted(report.sum, report.homes))
        return NoticeStatus.TAKEN

    def _add(self, notice: bytes, more: HomesCounted) -> None:
        if self._notices.brought_by(notice) == "":
            self._totals.put(notice, _sum(self.total(notice), more))
            return
        self._gathered[notice] = _sum(self._gathered.get(notice, HomesCounted(0, 0)), more)
        if len(self._gathered) > COUNTS_MAX:
            self._gathered.popitem(last=False)
        self._news.set()

    async def run(self, spreading: Spreading) -> None:
        """Hand on what has gathered, until cancelled."""
        while True:
            if not self._gathered and not self._sent:
                await self._news.wait()
            await trio.sleep(COUNT_GATHER_S)
            self._news = trio.Event()
            here = spreading.neighbours()
            under_way = {report.notice for report in self._sent.values()}
            for notice, found in list(self._gathered.items()):
                towards = self._notices.brought_by(notice)
                if towards is None:
                    del self._gathered[notice]
                elif towards in here and notice not in under_way:
                    del self._gathered[notice]
                    report = CountReport(self._draw(_REPORT_ID), notice, found.sum, found.homes)
                    self._sent[report.id] = report
            for report in list(self._sent.values()):
                await self._report(spreading, report)

    async def _report(self, spreading: Spreading, report: CountReport) -> None:
        """Hand a report on. One that may not have come goes again as it is, and counts once."""
        towards = self._notices.brought_by(report.notice)
        if towards is None:
            del self._sent[report.id]
        elif towards in spreading.neighbours():
            try:
                status = await spreading.say(towards, report)
            except RemoteError as error:
                log.debug("%s takes no count: %s", towards, error)
                return
            if status is not NoticeStatus.NOT_NOW:
                del self._sent[report.id]


def _sum(one: HomesCounted, other: HomesCounted) -> HomesCounted:
    return HomesCounted(one.sum + other.sum, min(COUNT_HOMES_MAX, one.homes + other.homes))


class MakerNotices:
    """What makers tell whoever has their things, and what comes back: every node carries it.

    `contact` fills what is open here: what all of it means for this home.
    """

    def __init__(
        self,
        path: Path | None,
        network: Network,
        chains: Chains,
        is_trusted: Callable[[bytes], bool],
    ) -> None:
        self.take_answer: Callable[[AnswerMail, PeerId], Awaitable[NoticeStatus]] = _is_for_nobody
        """Takes an answer to an own notice."""
        self.take_reply: Callable[[ReplyMail, PeerId], Awaitable[NoticeStatus]] = _is_for_nobody
        """Takes a reply to an own answer."""
        self.kept = kept = KeptMaps(path)
        self.held = NoticeSet(kept, chains.now_ms, lambda notice: is_trusted(notice.author))
        self.counting = Counting(self.held, kept, chains.draw)
        self.way_back = WayBack(self.held, kept, chains.now_ms)
        self.spreading = Spreading(network, self.held, kept, self._take)
        self._mail = Buckets[PeerId](MAIL_PEER_PER_S, MAIL_PEER_BURST, PEERS_METERED_MAX)

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.spreading.run)
            nursery.start_soon(self.way_back.run, self.spreading)
            nursery.start_soon(self.counting.run, self.spreading)

    async def _take(self, passed: Passed, peer: PeerId) -> NoticeStatus:
        if not self._mail.take(peer, trio.current_time()):
            return NoticeStatus.NOT_NOW
        return await self.carry(passed, peer)

    async def carry(self, passed: Passed, came_from: PeerId) -> NoticeStatus:
        """Take what is for this home, or send it on; it is on disk when this returns."""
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


async def _is_for_nobody(_mail: AnswerMail | ReplyMail, _came_from: PeerId) -> NoticeStatus:
    return NoticeStatus.NO_WAY
