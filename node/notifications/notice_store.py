"""Persistent store for user notifications, with deduplication and delivery tracking.

A notification is stored at most once per id, and is saved to disk before it is delivered.
"""

from __future__ import annotations

import hashlib
import logging
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Final, Literal, TypedDict

import msgspec
import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile, in_thread
from passby.node.i18n.right_to_left import isolate
from passby.node.parsing.json_value import Json
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext_plural

# A notification (`Notice`) describes an event twice: as text for people and as a kind for programs.

TEXT_SHOWN_MAX: Final = 300
"""Maximum length of a notification's text in characters, which is about what a desktop shows.

The user can read the rest of a long chat message in the conversation itself.
"""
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
    "route",
    "fits",
    "refill",
    "review",
    "hosting",
    "account",
]
"""Machine-readable category of a notification.

- recall: an item in the user's inventory is dangerous or faulty.
- ask: a buyer has proposed a trade.
- yes: the seller has accepted the user's proposal.
- ended: a proposal or trade has fallen through.
- day: a party has requested or agreed to a new deadline.
- message: a chat message has arrived.
- price: a bid or quote has arrived.
- changed, gone: an offer that the user enquired about was edited, or is no longer available.
- wish: an offer matches a saved search.
- ends: a listing expires soon, or an answer or a loan is due soon.
- maker: the maker of one of the user's items has sent a notice or a reply.
- rule: one of the user's rules suggests an action or has carried it out.
- flag: someone has reported an offer.
- mailbox: a neighbour no longer stores the user's messages.
- hint: an offer may interest the user.
- reminder: a reminder that the user scheduled, or a follow-up to a finished trade.
- route: a wanted item is on one of the user's routes, or a passer-by wants one of the user's items.
- fits: an offer is compatible with a vehicle or appliance in the user's inventory.
- refill: a maker offers a refill subscription, or a refill is due.
- review: a trading partner has reviewed the user.
- hosting: guest hosting needs attention, as after a failed certificate renewal.
- account: a browser has signed in, or a way to sign in has changed.
"""

_SUMMARY_TEXTS: Final[dict[str, tuple[str, str]]] = {
    "account": ("{number} security notification.", "{number} security notifications."),
    "reminder": ("{number} reminder.", "{number} reminders."),
    "recall": ("{number} recall affects your items.", "{number} recalls affect your items."),
    "ask": ("{number} request for your items.", "{number} requests for your items."),
    "yes": ("{number} request was accepted.", "{number} requests were accepted."),
    "ended": ("{number} request fell through.", "{number} requests fell through."),
    "day": ("{number} pickup date change.", "{number} pickup date changes."),
    "message": ("{number} new message.", "{number} new messages."),
    "price": ("{number} new price offer.", "{number} new price offers."),
    "review": ("{number} new review.", "{number} new reviews."),
    "changed": ("{number} listing was updated.", "{number} listings were updated."),
    "gone": ("{number} item is no longer available.", "{number} items are no longer available."),
    "rule": ("{number} suggestion from your rules.", "{number} suggestions from your rules."),
    "route": ("{number} match on your way.", "{number} matches on your way."),
    "refill": ("{number} refill notification.", "{number} refill notifications."),
    "fits": ("{number} listing fits something you own.", "{number} listings fit things you own."),
    "wish": ("{number} match for your alerts.", "{number} matches for your alerts."),
    "ends": ("{number} deadline is coming up.", "{number} deadlines are coming up."),
    "hosting": ("{number} hosting problem.", "{number} hosting problems."),
    "flag": ("{number} listing was reported.", "{number} listings were reported."),
    "mailbox": ("{number} mailbox change.", "{number} mailbox changes."),
    "maker": ("{number} notice from a maker.", "{number} notices from makers."),
    "hint": ("{number} listing may interest you.", "{number} listings may interest you."),
}
"""Singular and plural summary text for each notification kind, ordered most urgent first."""


class Notice(msgspec.Struct, frozen=True, omit_defaults=True):
    """A notification for the user.

    Attributes:
        id: derived from the event (see `notice_id`), so that each event is notified only once.
        kind: the machine-readable category.
        text: a complete sentence for display. It may contain unescaped names and text from other
            people.
        at_ms: when this node created the notification, in Unix milliseconds.
        who: hex key of the device that caused the event, or "".
        lot: hex of the original id of the related listing, or "".
        trade: hex id of the related trade, or "".
        thing: hex id of the related item in the user's inventory, or "".
        told: whether the notification has been delivered or no longer needs to be.
        link: the path of the web app page that the notification opens, or "" for the page of its
            trade, listing or item.
        command: the `passby` command line that acts on the notification, or "".
        opened: whether the user has followed `link`.
        unread_in: for another party's step in a trade, the id of its conversation, until the user
            has read that.
        until_ms: the time after which the text is out of date, in Unix milliseconds, or 0 if never.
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
    link: str = ""
    command: str = ""
    opened: bool = False
    unread_in: str = ""
    until_ms: int = 0


def notice_id(*parts: bytes | str) -> str:
    """Return a deterministic notification id: a hash of the `parts` that identify the event."""
    joined = b"\0".join(part.encode() if isinstance(part, str) else part for part in parts)
    return hashlib.blake2b(joined, digest_size=8, person=b"passby notice").hexdigest()


def shortened(text: str) -> str:
    """Return `text` as a single line of at most `TEXT_SHOWN_MAX` characters.

    Non-printable characters become spaces, and truncated text ends in an ellipsis.
    """
    printable = "".join(char if char.isprintable() else " " for char in text)
    return printable if len(printable) <= TEXT_SHOWN_MAX else printable[: TEXT_SHOWN_MAX - 1] + "…"


def summarise(notices: Sequence[Notice]) -> str:
    """Return one summary text for a batch of notifications, with the most urgent kinds first.

    A notification that is the only one of its kind appears in full. Several of the same kind are
    replaced by a count, such as "3 new messages."
    """
    by_kind = {
        kind: [notice for notice in notices if notice.kind == kind] for kind in _SUMMARY_TEXTS
    }
    return " ".join(
        group[0].text if len(group) == 1 else gettext_plural(len(group), *_SUMMARY_TEXTS[kind])
        for kind, group in by_kind.items()
        if group
    )


def notification_payload(notices: Sequence[Notice]) -> Json:
    """Return the JSON payload that delivery channels receive for a batch of notifications.

    It has the summary under "text", the common kind (or "several") under "kind", and the individual
    notifications under "notices". Right-to-left names in the summary are isolated for display.
    A notification that goes out of date also has "until_ms".
    """
    kinds = {notice.kind for notice in notices}
    return {
        "text": isolate(summarise(notices)),
        "kind": next(iter(kinds)) if len(kinds) == 1 else "several",
        "notices": [
            {**shown(notice), "until_ms": notice.until_ms} if notice.until_ms else shown(notice)
            for notice in notices
        ],
    }


class NoticeFields(TypedDict):
    """The fields of a notification in the API.

    Attributes:
        id, at_ms: The notification's id and time.
        kind: What happened. `ask`: someone proposed a trade. `yes`: your proposal was accepted.
            `ended`: a trade ended without a handover. `day`: a new handover date was requested or
            agreed. `message`: a message arrived. `price`: a bid, a quote or a price change.
            `changed`, `gone`: a listing that you enquired about changed or ended. `wish`: a saved
            search has a match. `route`: a match along a route. `fits`: an offer fits an item that
            you own. `refill`: a refill is offered or due. `ends`: a deadline is near. `recall`: a
            product recall. `maker`: another notice or reply from a manufacturer. `rule`: an
            automation rule acted. `flag`: an offer was reported. `mailbox`: your mailbox changed.
            `hint`: a recommended offer. `reminder`: a reminder is due. `review`: someone reviewed
            you. `hosting`: guest hosting needs your attention. `account`: a browser signed in, or a
            way to sign in changed.
        text: The notification's text.
        who: The person that the notification is about, or null.
        lot, trade, thing: The ids of the related listing, trade and inventory item, or null.
        link: The path of the related page in the web app, or null.
        command: A command that acts on the notification, or null.
    """

    id: str
    kind: Kind
    text: str
    at_ms: int
    who: str | None
    lot: str | None
    trade: str | None
    thing: str | None
    link: str | None
    command: str | None


def shown(notice: Notice) -> NoticeFields:
    """Return a notification as JSON, with null for the ids that do not apply to it."""
    return {
        "id": notice.id,
        "kind": notice.kind,
        "text": notice.text,
        "at_ms": notice.at_ms,
        "who": notice.who or None,
        "lot": notice.lot or None,
        "trade": notice.trade or None,
        "thing": notice.thing or None,
        "link": notice.link or None,
        "command": notice.command or None,
    }


NOTICES_KEPT_MAX: Final = 200
"""Maximum number of notifications stored for reading later: enough for a busy fortnight.

When the store is full, it evicts the oldest notification of the sender who has the most.
"""
_FEW: Final = 8
"""An unread cancellation is evicted last, if its sender has fewer notifications than this."""
NOTICES_KNOWN_MAX: Final = 4000
"""Maximum number of notification ids remembered for deduplication.

This exceeds the number of stored chat messages. The ids take 80 kB in a file that is rewritten on
each save.
"""
NEWS_FOR_MS: Final = 14 * 24 * 3600 * 1000
"""Maximum age in milliseconds of an event that is still notified. Covers a two-week holiday."""
FIRST_LOOK_BACK_MS: Final = 24 * 3600 * 1000
"""Maximum age in milliseconds of the events that are notified when the store is first created.

An existing data directory may contain years of trades, which should not all be notified.
"""
log = logging.getLogger(__name__)


class _SavedNotices(msgspec.Struct, frozen=True):
    since_ms: int = 0
    """Events before this Unix time in milliseconds are not notified. 0 until the first save."""
    seen_ms: int = 0
    """When the user last viewed the notifications, in Unix milliseconds."""
    notices: tuple[Notice, ...] = ()
    known: tuple[str, ...] = ()
    """Ids of past notifications, oldest first, used to drop duplicates."""
    steps_since_ms: int = 0
    """When a version that notifies of every step in a trade first used this store."""
    read: tuple[str, ...] = ()
    """Ids of the notifications whose conversation or trade the user has looked at since."""
    account: tuple[str, ...] = ()
    """Ids of the kind "account", which is stored as "reminder" so that older hosts can read it."""


class NoticeStore:
    """Stores notifications and tracks which of them have been delivered and seen.

    Changes take effect in memory immediately and are durable once `save` returns.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._file = PrivateFile[_SavedNotices](path, _SavedNotices, _SavedNotices())
        self._clock = clock
        saved = self._file.read()
        self._since_ms = saved.since_ms or clock() - FIRST_LOOK_BACK_MS
        self.seen_ms = saved.seen_ms
        self._notices = {notice.id: notice for notice in saved.notices}
        for key in self._notices.keys() & saved.account:
            self._notices[key] = msgspec.structs.replace(self._notices[key], kind="account")
        self._known_ids = dict.fromkeys(saved.known)
        self._read_ids = set(saved.read)
        self._last_used_ms = max([saved.seen_ms, *(notice.at_ms for notice in saved.notices)])
        self._steps_since_ms = saved.steps_since_ms or max(self._since_ms, self._last_used_ms)
        self._write_lock = trio.Lock()
        self._is_saved = bool(saved.steps_since_ms)
        self._added = trio.Event()
        self.on_added = Callbacks[Callable[[Notice], None]]()
        """Callbacks that are called with each newly added notification."""
        self._on_unsaved = Callbacks[Callable[[], None]]()

    def is_news(self, at_ms: int) -> bool:
        """Return whether an event at `at_ms` (Unix milliseconds) is recent enough to notify."""
        return at_ms >= max(self._since_ms, self._clock() - NEWS_FOR_MS)

    def is_missed(self, at_ms: int) -> bool:
        """Return whether the user may have missed a trade's step, however long they were away."""
        return at_ms >= max(self._steps_since_ms, self._last_used_ms - NEWS_FOR_MS)

    def mark_read(self, notice_ids: Iterable[str]) -> None:
        """Record that the user has seen these steps of a trade."""
        for key in notice_ids:
            self._notices[key] = msgspec.structs.replace(self._notices[key], unread_in="")
            if self._notices[key].kind != "ask":  # a rule may have answered it for the user
                self._read_ids.add(key)
            self._mark_unsaved()

    def knows(self, notice_id: str) -> bool:
        return notice_id in self._known_ids

    def add(self, notice: Notice, also: Iterable[str] = ()) -> None:
        """Store a notification and call the `on_added` callbacks, unless its id is already known.

        `also` lists the ids of other notifications that this one covers. They are treated as
        duplicates from now on.
        """
        if notice.id in self._known_ids:
            return
        if not notice.told and notice.at_ms <= self.seen_ms:
            # The event preceded the user's last view, but its notification did not.
            notice = msgspec.structs.replace(notice, at_ms=self.seen_ms + 1)
        self._mark_unsaved()
        self._known_ids.update(dict.fromkeys((notice.id, *also)))
        while len(self._known_ids) > NOTICES_KNOWN_MAX:
            del self._known_ids[next(iter(self._known_ids))]
        self._notices[notice.id] = notice
        self._read_ids.discard(notice.id)
        while len(self._notices) > NOTICES_KEPT_MAX:
            counts = Counter(stored.who for stored in self._notices.values())
            oldest = min(
                list(self._notices.values())[:-1],
                key=lambda stored: (
                    stored.kind == "ended" and bool(stored.unread_in) and counts[stored.who] < _FEW,
                    -counts[stored.who],
                ),
            )
            del self._notices[oldest.id]
        for callback in self.on_added:
            callback(notice)
        self._added.set()

    def covers(self, kind: Kind, lot: str) -> bool:
        """Return whether a stored notification of `kind` is about the listing `lot` (in hex)."""
        return any(notice.kind == kind and notice.lot == lot for notice in self._notices.values())

    def retract(self, notice_id: str, *, can_recur: bool = False) -> None:
        """Delete a notification that no longer applies.

        If it has not been delivered yet, or if `can_recur`, it can be added again later.
        """
        notice = self._notices.pop(notice_id, None)
        if notice is not None:
            self._mark_unsaved()
            if can_recur or not notice.told:
                self._known_ids.pop(notice_id, None)

    def delete(self, notice_id: str) -> None:
        """Delete a notification. Unlike after `retract`, it is never added again."""
        if self._notices.pop(notice_id, None) is not None:
            self._mark_unsaved()

    def forget(self, author: str, trade: str) -> None:
        """Delete the notifications caused by `author` and those about `trade` (both in hex).

        Their ids are still remembered, so the notifications are not created again.
        """
        self._mark_unsaved()
        self._notices = {
            notice.id: notice
            for notice in self._notices.values()
            if notice.who != author and notice.trade != trade
        }

    def forget_listings(self, authors: set[str], lots: set[str]) -> None:
        """Delete the notifications that may quote these listings, like `forget`.

        The authors' notifications about other listings and about trades are kept.
        """
        for notice in self.latest():
            if notice.lot in lots or (notice.who in authors and not (notice.lot or notice.trade)):
                del self._notices[notice.id]
                self._mark_unsaved()

    def latest(self) -> list[Notice]:
        """Return all stored notifications, newest first."""
        return list(reversed(self._notices.values()))

    def unseen(self) -> list[Notice]:
        """Return the notifications added since the user last viewed them, newest first."""
        return [notice for notice in self.latest() if notice.at_ms > self.seen_ms]

    def _unread(self) -> list[Notice]:
        """Return the unseen notifications that are current and that the user has not looked up.

        Those about the account always count, because their reader may have been an intruder.
        """

        def is_unread(notice: Notice) -> bool:
            is_read = notice.at_ms <= self.seen_ms or notice.opened or notice.id in self._read_ids
            return not is_read and not 0 < notice.until_ms < self._clock()

        return [notice for notice in self.latest() if notice.kind == "account" or is_unread(notice)]

    async def wait(self, kind: Kind | None = None) -> None:
        """Wait until there is an undelivered notification, of `kind` if that is given."""
        while all(
            notice.told or kind not in {None, notice.kind} for notice in self._notices.values()
        ):
            self._added = trio.Event()
            await self._added.wait()

    async def take(self) -> list[Notice]:
        """Return the undelivered notifications, oldest first, and durably mark them as delivered.

        Delivery is therefore at most once. After a crash during delivery, a notification is not
        sent again, but the user can still find it in the list of notifications.

        Raises:
            LocalError: the file could not be written. The notifications then remain undelivered.
        """
        pending = [notice for notice in self._notices.values() if not notice.told]
        snapshot = dict(self._notices)
        self._mark_delivered(pending)
        try:
            await self.save()
        except LocalError:
            self._notices = snapshot | {
                key: notice for key, notice in self._notices.items() if key not in snapshot
            }
            raise
        return pending

    async def mark_seen(self, shown: Collection[str] | None = None) -> None:
        """Record that the user has viewed the notifications, so that they need no delivery.

        Args:
            shown: ids of the notifications that were displayed. Any newer notifications remain
                unseen. None marks all as seen.
        """
        latest = self.latest()
        newer = (
            [] if shown is None else list(takewhile(lambda notice: notice.id not in shown, latest))
        )
        self._mark_unsaved()
        # A notification that `add` has postdated can be a millisecond ahead of the clock.
        now_ms = self._clock()
        if any(notice.at_ms == now_ms + 1 for notice in latest[len(newer) :]):
            now_ms += 1
        self.seen_ms = min([now_ms, *(notice.at_ms - 1 for notice in newer)])
        self._mark_delivered(latest[len(newer) :])
        await self.save()

    async def mark_opened(self, notice_id: str) -> Notice | None:
        """Record that the user has followed a notification's link. Return it, or None if gone."""
        notice = self._notices.get(notice_id)
        if notice is not None:
            self._mark_unsaved()
            self._notices[notice_id] = msgspec.structs.replace(
                notice, opened=True, told=True, unread_in=""
            )
            await self.try_save()
        return notice

    async def see_about(self, who: str, lot: str) -> None:
        """Skip delivery of notifications for chat messages that the user has already read.

        This applies to the messages from the device `who` about the listing `lot` (both in hex).
        """
        related = [notice for notice in self.latest() if (notice.who, notice.lot) == (who, lot)]
        if newly_read := {notice.id for notice in related} - self._read_ids:
            self._read_ids |= newly_read
            self._mark_unsaved()
        matching = [notice for notice in related if notice.kind == "message"]
        if any(not notice.told for notice in matching):
            self._mark_delivered(matching)
            await self.save()
        elif newly_read:
            await self.try_save()

    async def save(self) -> None:
        """Write any unsaved changes to disk. Raises `LocalError` if the write fails."""
        async with self._write_lock:
            if self._is_saved:
                return
            self._is_saved = True
            self._read_ids &= self._notices.keys()
            account = {
                key: msgspec.structs.replace(notice, kind="reminder")
                for key, notice in self._notices.items()
                if notice.kind == "account"
            }
            state = _SavedNotices(
                self._since_ms,
                self.seen_ms,
                tuple((self._notices | account).values()),
                tuple(self._known_ids),
                self._steps_since_ms,
                tuple(sorted(self._read_ids)),
                tuple(account),
            )
            try:
                await in_thread(self._file.write, state)
            except LocalError:
                self._mark_unsaved()
                raise

    async def try_save(self) -> bool:
        """Save the store and return whether that succeeded. A failure is logged, not raised."""
        try:
            await self.save()
        except LocalError as error:
            log.warning(
                "could not save notifications, so some may be repeated: %s %s",
                error.message,
                error.hint,
            )
            return False
        return True

    def _mark_unsaved(self) -> None:
        self._is_saved = False
        for callback in self._on_unsaved:
            callback()

    def _mark_delivered(self, notices: list[Notice]) -> None:
        self._is_saved = self._is_saved and not notices
        for notice in notices:
            self._notices[notice.id] = msgspec.structs.replace(notice, told=True)

    # Deprecated alias.
    see = mark_seen
