"""The notices of this home: none is made twice, and none is lost before it is told."""

from __future__ import annotations

import hashlib
import logging
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Final, Literal

import msgspec
import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile, in_thread
from passby.node.parsing.json_value import Json
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext_plural

# A notice: what happened, in words for people and as a fixed kind for programs.

TEXT_SHOWN_MAX: Final = 300
"""Characters of a notice: what a desktop shows; the message itself has the rest."""
Kind = Literal[
    "recall",
    "ask",
    "yes",
    "ended",
    "day",
    "message",
    "price",
    "changed",
    "gone",
    "wish",
    "ends",
    "maker",
    "rule",
    "flag",
    "mailbox",
    "hint",
    "reminder",
]
"""recall: something at home is dangerous or faulty. ask: somebody wants something. yes: and gets
it. ended: a request came to nothing. day: another day is asked for. message, price: words, or a bid
or quote. changed, gone: a thing of which one has spoken. wish: one is on offer. ends: something
does so soon. maker: the maker of something at home has news of it. rule: one of one's rules
proposes something, or has done it. flag: somebody warns of an offer. mailbox: a neighbour no longer
keeps one's messages. hint: an offer that may suit. reminder: what one wanted to be told now."""

_COUNTED: Final[dict[str, tuple[str, str]]] = {
    "reminder": ("{number} reminder of yours.", "{number} reminders of yours."),
    "recall": ("{number} recall of your things.", "{number} recalls of your things."),
    "ask": ("{number} request for your things.", "{number} requests for your things."),
    "yes": ("{number} yes to your requests.", "{number} times yes to your requests."),
    "ended": ("{number} request came to nothing.", "{number} requests came to nothing."),
    "day": ("{number} other day to meet.", "{number} other days to meet."),
    "message": ("{number} new message.", "{number} new messages."),
    "price": ("{number} new price.", "{number} new prices."),
    "changed": ("{number} changed offer.", "{number} changed offers."),
    "gone": ("{number} thing is gone.", "{number} things are gone."),
    "rule": ("{number} of your rules has a proposal.", "{number} of your rules have a proposal."),
    "wish": ("{number} wish can be had.", "{number} wishes can be had."),
    "ends": ("{number} thing ends soon.", "{number} things end soon."),
    "flag": ("{number} offer is reported.", "{number} offers are reported."),
    "mailbox": ("{number} other mailbox.", "{number} other mailboxes."),
    "maker": ("{number} word of a maker.", "{number} words of makers."),
    "hint": ("{number} offer may suit you.", "{number} offers may suit you."),
}
"""The most urgent first."""


class Notice(msgspec.Struct, frozen=True, omit_defaults=True):
    """One thing that the person is told.

    Attributes:
        id: the same for the same thing, so that it is told once.
        kind: for programs.
        text: a whole sentence for people; names and words of others stand in it as they are.
        at_ms: when this node noticed it, Unix milliseconds.
        who: by whose doing, hex of a device's key.
        lot: what it is about, hex of its first id.
        trade: the trade, hex.
        thing: the own thing that it is about, hex.
        told: whether the person was told, or did not want to be.
    """

    id: str
    kind: Kind
    text: str
    at_ms: int
    who: str = ""
    lot: str = ""
    trade: str = ""
    thing: str = ""
    told: bool = False


def notice_id(*parts: bytes | str) -> str:
    """Return the id of the notice about something, which `parts` name."""
    named = b"\0".join(part.encode() if isinstance(part, str) else part for part in parts)
    return hashlib.blake2b(named, digest_size=8, person=b"passby notice").hexdigest()


def shortened(text: str) -> str:
    """Return a text on one line, as long as a notice may be; controls are left out."""
    plain = "".join(letter if letter.isprintable() else " " for letter in text)
    return plain if len(plain) <= TEXT_SHOWN_MAX else plain[: TEXT_SHOWN_MAX - 1] + "…"


def in_one(notices: Sequence[Notice]) -> str:
    """Return the text of one notice; of several, what stands alone and how many there are else."""
    by_kind = {kind: [one for one in notices if one.kind == kind] for kind in _COUNTED}
    return " ".join(
        found[0].text if len(found) == 1 else gettext_plural(len(found), *_COUNTED[kind])
        for kind, found in by_kind.items()
        if found
    )


def told_as(notices: Sequence[Notice]) -> Json:
    """Return what a program is told: the text, the kind or "several", and each notice."""
    kinds = {one.kind for one in notices}
    return {
        "text": in_one(notices),
        "kind": next(iter(kinds)) if len(kinds) == 1 else "several",
        "notices": [shown(one) for one in notices],
    }


def shown(notice: Notice) -> Json:
    """Return a notice for programs; null for what it is not about."""
    return {
        "id": notice.id,
        "kind": notice.kind,
        "text": notice.text,
        "at_ms": notice.at_ms,
        "who": notice.who or None,
        "lot": notice.lot or None,
        "trade": notice.trade or None,
        "thing": notice.thing or None,
    }


NOTICES_KEPT_MAX: Final = 200
"""Notices that can be read again: a busy fortnight. Whoever caused most loses the oldest first."""
NOTICES_KNOWN_MAX: Final = 4000
"""Notices remembered by their ids, so that none is told again: more than all messages that are
kept, and 80 kB of a file that is written whole."""
NEWS_FOR_MS: Final = 14 * 24 * 3600 * 1000
"""What is older is no news: a holiday of two weeks."""
FIRST_LOOK_BACK_MS: Final = 24 * 3600 * 1000
"""At the first start only what is younger is told: a home may have years of trades."""
log = logging.getLogger(__name__)


class _KeptNotices(msgspec.Struct, frozen=True):
    since_ms: int = 0
    """What happened before is no news; 0 before the first start."""
    seen_ms: int = 0
    """When the person last looked at the news."""
    notices: tuple[Notice, ...] = ()
    known: tuple[str, ...] = ()
    """Ids of all that was ever noticed, the oldest first."""


class NoticeStore:
    """Notices, and which of them were told and seen.

    A change is in memory at once, and on disk when `save` returns.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._file = PrivateFile[_KeptNotices](path, _KeptNotices, _KeptNotices())
        self._clock = clock
        kept = self._file.read()
        self._since_ms = kept.since_ms or clock() - FIRST_LOOK_BACK_MS
        self.seen_ms = kept.seen_ms
        self._notices = {notice.id: notice for notice in kept.notices}
        self._known = dict.fromkeys(kept.known)
        self._writing = trio.Lock()
        self._is_saved = bool(kept.since_ms)
        self._news = trio.Event()
        self.on_added = Callbacks[Callable[[Notice], None]]()
        """Called with each notice that is new."""

    def is_news(self, at_ms: int) -> bool:
        """Tell whether what happened then may still be told."""
        return at_ms >= max(self._since_ms, self._clock() - NEWS_FOR_MS)

    def knows(self, notice_id: str) -> bool:
        return notice_id in self._known

    def add(self, notice: Notice, also: Iterable[str] = ()) -> None:
        """Keep a notice, unless it was noticed before; `also` are others that it says as well."""
        if notice.id in self._known:
            return
        self._is_saved = False
        self._known.update(dict.fromkeys((notice.id, *also)))
        while len(self._known) > NOTICES_KNOWN_MAX:
            del self._known[next(iter(self._known))]
        self._notices[notice.id] = notice
        while len(self._notices) > NOTICES_KEPT_MAX:
            most = Counter(one.who for one in self._notices.values()).most_common(1)[0][0]
            del self._notices[next(i for i, one in self._notices.items() if one.who == most)]
        for tell in self.on_added:
            tell(notice)
        self._news.set()

    def forget(self, author: str, trade: str) -> None:
        """Drop all that `author` has caused, and what is about a trade; none of it comes again."""
        self._is_saved = False
        self._notices = {
            notice.id: notice
            for notice in self._notices.values()
            if notice.who != author and notice.trade != trade
        }

    def latest(self) -> list[Notice]:
        """Return what is kept, the latest first."""
        return list(reversed(self._notices.values()))

    def unseen(self) -> list[Notice]:
        """Return what was noticed since the person last looked, the latest first."""
        return [notice for notice in self.latest() if notice.at_ms > self.seen_ms]

    async def wait(self) -> None:
        """Return once there is something to tell."""
        while not any(not notice.told for notice in self._notices.values()):
            self._news = trio.Event()
            await self._news.wait()

    async def take(self) -> list[Notice]:
        """Return what was not told yet, the oldest first; on disk it counts as told from now on.

        So a crash while it is told does not tell it again; the person finds it among the news.

        Raises:
            LocalError: the disk; nothing counts as told then.
        """
        taken = [notice for notice in self._notices.values() if not notice.told]
        before = dict(self._notices)
        self._mark_told(taken)
        try:
            await self.save()
        except LocalError:
            self._notices = before | {
                each: notice for each, notice in self._notices.items() if each not in before
            }
            raise
        return taken

    async def see(self, shown: Collection[str] | None = None) -> None:
        """Note that the person has looked: there is no need to tell it any more.

        Args:
            shown: ids of the latest notices, as they were shown; what came since stays new.
        """
        latest = self.latest()
        since = [] if shown is None else list(takewhile(lambda one: one.id not in shown, latest))
        self._is_saved = False
        self.seen_ms = min([self._clock(), *(one.at_ms - 1 for one in since)])
        self._mark_told(latest[len(since) :])
        await self.save()

    async def see_about(self, who: str, lot: str) -> None:
        """Note that the person has read what `who` has said about a thing."""
        read = [
            notice
            for notice in self._notices.values()
            if notice.kind == "message" and (notice.who, notice.lot) == (who, lot)
        ]
        if any(not notice.told for notice in read):
            self._mark_told(read)
            await self.save()

    async def save(self) -> None:
        """Return when all of this is on disk."""
        async with self._writing:
            if self._is_saved:
                return
            self._is_saved = True
            kept = _KeptNotices(
                self._since_ms, self.seen_ms, tuple(self._notices.values()), tuple(self._known)
            )
            try:
                await in_thread(self._file.write, kept)
            except LocalError:
                self._is_saved = False
                raise

    async def try_save(self) -> bool:
        """Save, and return whether that worked; a failure is logged."""
        try:
            await self.save()
        except LocalError as error:
            log.warning("news may be told again: %s %s", error.message, error.hint)
            return False
        return True

    def _mark_told(self, notices: list[Notice]) -> None:
        self._is_saved = self._is_saved and not notices
        for notice in notices:
            self._notices[notice.id] = msgspec.structs.replace(notice, told=True)
