"""Quotas: what is taken of authors nobody vouches for, and who makes room.

Whatever way an entry comes, by gossip or by sync, it is held against the same bounds: so many
entries and bytes of each stranger, more for each day that this node has held its chain, and so many
bytes of all strangers of a topic cell together (`sync.crowd`). The dates in a chain do not count,
since anybody can write any. Sync asks for no more than surely fits, a few entries at a time, so
that nothing has to be thrown away that was paid for. Where the crowd of a cell grows too large,
chains are forgotten whole, and not fetched again for a while. A vouched author is never forgotten,
even if it is proven false: a liar could come back clean after a flood.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping, Sequence
from heapq import nsmallest
from typing import Final

import msgspec
import trio

from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.ledger.store_types import Footprint
from passby.node.callbacks import Callbacks
from passby.node.network.rpc import Bucket
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.entry import Record
from passby.protocol.errors import LocalError
from passby.protocol.limits import SEQ_MAX
from passby.protocol.sync_messages import RECORD_MAX

UNVOUCHED_BYTES: Final = 64 * 1024
"""Bytes kept at first of an author nobody here vouches for: UNVOUCHED_ENTRIES entries of 1 KiB."""
UNVOUCHED_ENTRIES_A_DAY: Final = 32
"""So many more for each day that its chain has been held here, each with 1 KiB: a dozen offers
changed or paused, and a trade or two. More would let keys that waited bring gigabytes at once."""
UNVOUCHED_ENTRIES_MAX: Final = 2048
"""And no more than so many: a year of a household that says five things a day. By then somebody
has traded with it, and may vouch for it."""
ALLOWANCE_LOOK_S: Final = 600
"""How often it is looked whose next day has begun, to fetch what was left for it."""
CROWD_BYTES: Final = 16 * 1024 * 1024
"""What all unvouched authors of a topic cell hold together. Half of it belongs to those known for
NEWCOMER_MS, so that no flood of new keys drives them out, and half to newcomers."""
NEWCOMER_MS: Final = 24 * 3600 * 1000
"""How long an author is a newcomer: a flood that lasts longer is noticed."""
CHAIN_WEIGHT_MIN: Final = 2 * 1024
"""What a chain of the crowd counts at least: its head is in memory too."""
FORGET_SLICE: Final = 64
"""Chains let go of in one transaction: some 20 ms in which nothing else is written."""
FORGOTTEN_FOR_S: Final = 3600
"""A chain that made room is not fetched again for so long, or two would push each other out."""
FORGOTTEN_MAX: Final = 16_384
"""Chains remembered as let go of, so that they are not fetched again at once."""
STRANGERS_PER_S: Final = 0.2
"""Further strangers taken by sync while the crowd has no room: one pushes out another."""
STRANGERS_BURST: Final = 256
"""At once, and so many are remembered that were promised a place: the authors of a whole street."""

# The crowd: authors whose chains are held though nobody vouches for them, and who makes room.
#
# They share a room for each topic cell. Half of it is for newcomers, half for those known for a day
# or longer. Where a room is too full, whichever of the two takes more than its half makes room: of
# the newcomers who came first, of the others who takes up most. So a flood of new keys drives out
# new keys, and a chain that grows without end drives out itself.

ELSEWHERE: Final = 0
"""The room of chains that place nothing in a cell of ours."""


class Member(msgspec.Struct, frozen=True, gc=False):
    """What is held of one author, and since when, Unix milliseconds."""

    size: int
    room: int
    since_ms: int

    @property
    def weight(self) -> int:
        """What it counts in its room, bytes."""
        return max(self.size, CHAIN_WEIGHT_MIN)


class Crowd:
    """Members by room, and what each room holds."""

    def __init__(self, cells: Iterable[int]) -> None:
        self._cells = frozenset(cells)
        self._room_of: dict[bytes, int] = {}
        self._rooms: dict[int, dict[bytes, Member]] = {}
        """Room -> its members, in the order in which they came."""
        self._held: dict[int, int] = {}

    def __len__(self) -> int:
        return len(self._room_of)

    def __contains__(self, author: bytes) -> bool:
        return author in self._room_of

    def get(self, author: bytes) -> Member | None:
        """Return what is held of an author; None of one who is no member."""
        room = self._room_of.get(author)
        return None if room is None else self._rooms[room][author]

    def size(self) -> int:
        """Return how many bytes are held of all members."""
        return sum(one.size for members in self._rooms.values() for one in members.values())

    def held(self, cell: int | None) -> int:
        """Return what the members of a cell weigh together, bytes."""
        return self._held.get(self._room(cell), 0)

    def _room(self, cell: int | None) -> int:
        return cell if cell is not None and cell in self._cells else ELSEWHERE

    def weigh(self, author: bytes, found: Footprint, since_ms: int) -> int:
        """Count what is held of an author now; return what its room holds."""
        member = Member(found.size, self._room(found.cell), since_ms)
        before = self.get(author)
        if before is not None and before.room != member.room:
            self.leave(author)
        elif before is not None:
            self._held[before.room] -= before.weight
        self._room_of[author] = member.room
        self._rooms.setdefault(member.room, {})[author] = member
        self._held[member.room] = self._held.get(member.room, 0) + member.weight
        return self._held[member.room]

    def leave(self, author: bytes) -> None:
        """Count an author no longer, if it was."""
        room = self._room_of.pop(author, None)
        if room is not None:
            self._held[room] -= self._rooms[room].pop(author).weight

    def leaving(self, most: int, now_ms: int) -> list[bytes]:
        """Return who makes room next where a room holds more than `most` bytes, a few at a time."""
        for room, held in self._held.items():
            if held > most:
                return _make_room(self._rooms[room], held - most, most // 2, now_ms)
        return []


def _make_room(members: Mapping[bytes, Member], over: int, half: int, now_ms: int) -> list[bytes]:
    new: dict[bytes, Member] = {}
    known: dict[bytes, Member] = {}
    for author, member in members.items():
        (new if now_ms - member.since_ms < NEWCOMER_MS else known)[author] = member
    above_half = sum(member.weight for member in new.values()) - half
    if above_half > 0:
        over = min(over, above_half)
        turn = nsmallest(FORGET_SLICE, new, key=lambda author: new[author].since_ms)
    else:
        turn = nsmallest(FORGET_SLICE, known, key=lambda author: -known[author].weight)
    leaving: list[bytes] = []
    for author in turn:
        if over <= 0:
            break
        over -= members[author].weight
        leaving.append(author)
    return leaving


DAY_MS: Final = 24 * 3600 * 1000
ENTRY_BYTES: Final = UNVOUCHED_BYTES // UNVOUCHED_ENTRIES
"""What each entry of a stranger adds to the bytes that are kept of it."""
log = logging.getLogger(__name__)


class Quotas:
    """The crowd of unvouched authors, by topic cell."""

    def __init__(self, chains: Chains, circle: WebOfTrust, cells: Iterable[int]) -> None:
        self._chains = chains
        self._circle = circle
        self._crowd = Crowd(cells)
        self._undated: dict[bytes, int] = {}
        """Authors that are new here, and since when, as long as that is not on disk."""
        self._used_up: set[bytes] = set()
        """Authors of whom as much is held as is taken today."""
        self._forgotten: OrderedDict[bytes, float] = OrderedDict()
        """Author -> until when it is not fetched again."""
        self._let_in: OrderedDict[bytes, None] = OrderedDict()
        """Strangers that were promised a place while there was no room."""
        self._strangers = Bucket(STRANGERS_PER_S, STRANGERS_BURST, trio.current_time())
        self._full_until_s = 0.0
        self._due = trio.Event()
        """Set when there is somebody to note, or to let go of."""
        self.on_wants = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with authors of whom `wanted_to` says something else than before."""
        chains.on_heads(self._moved)
        circle.on_changed(self._changed)

    # --- what is taken -----------------------------------------------------------------

    def wanted_to(self, author: bytes) -> int:
        """Return the highest seq of the author's chain to ask for; 0 for none at all.

        It rises as entries come that are smaller than the largest, and so left room.
        """
        share, held = self.share(author), self._chains.head_seq(author)
        if not self._is_stranger(author):
            # Followed as it grows, until the share is used up.
            return SEQ_MAX if held < share else share
        if not self._is_welcome(author):
            return held
        left = share * ENTRY_BYTES - self._size(author)
        return min(share, held + max(left, 0) // RECORD_MAX)

    def share(self, author: bytes) -> int:
        """Return how many entries of an author's chain are taken by today; SEQ_MAX for all.

        Whoever has a small share of somebody's vouch gets no less than a stranger.
        """
        share = self._circle.share(author)
        if not UNVOUCHED_ENTRIES <= share < UNVOUCHED_ENTRIES_MAX:
            return share
        since_ms, now_ms = self._since_ms(author), self._chains.now_ms()
        days = max(now_ms - since_ms, 0) // DAY_MS
        grown = UNVOUCHED_ENTRIES + days * UNVOUCHED_ENTRIES_A_DAY
        return max(share, min(grown, UNVOUCHED_ENTRIES_MAX))

    def _is_stranger(self, author: bytes) -> bool:
        return self._circle.share(author) == UNVOUCHED_ENTRIES

    def taken(self, records: Iterable[Record]) -> list[Record]:
        """Return those of the records, which came unasked, that are within the quotas."""
        fit: list[Record] = []
        sizes: dict[bytes, int] = {}
        for record in records:
            author, seq = record.entry.author, record.entry.seq
            share = self.share(author)
            if seq > share:
                continue
            # What is no longer than the chain is a copy, or the proof of a fork.
            if self._is_stranger(author) and seq > self._chains.head_seq(author):
                size = sizes.get(author, self._size(author)) + record.size
                if size > share * ENTRY_BYTES or not self._is_welcome(author):
                    continue
                sizes[author] = size
            fit.append(record)
        return fit

    def _is_welcome(self, author: bytes) -> bool:
        """Tell whether a stranger's chain may begin here, or go on."""
        now_s = trio.current_time()
        until_s = self._forgotten.get(author)
        if until_s is not None:
            # Its chain may still be there, on its way out.
            if now_s < until_s:
                return False
            del self._forgotten[author]
        if self._chains.head_seq(author):
            return True
        if now_s >= self._full_until_s or author in self._let_in:
            return True
        if not self._strangers.take(now_s):
            return False
        self._let_in[author] = None
        while len(self._let_in) > STRANGERS_BURST:
            self._let_in.popitem(last=False)
        return True

    def _size(self, author: bytes) -> int:
        if self._chains.head_seq(author) == 0:
            return 0
        member = self._crowd.get(author) or self._chains.reader.footprint(author)
        return member.size

    def _since_ms(self, author: bytes) -> int:
        """Return since when this node has held the author's chain; have it noted if that is new."""
        member = self._crowd.get(author)
        if member is not None:
            return member.since_ms
        if self._chains.head_seq(author) == 0:
            return self._chains.now_ms()
        since_ms = self._undated.get(author) or self._chains.reader.known_since(author)
        if since_ms is None:
            since_ms = self._undated[author] = self._chains.now_ms()
            self._due.set()
        return since_ms

    # --- the crowd ---------------------------------------------------------------------

    def held(self, cell: int) -> int:
        """Return what the unvouched authors of a cell weigh together, bytes."""
        return self._crowd.held(cell)

    @property
    def crowd(self) -> tuple[int, int]:
        """How many unvouched authors are held, and how many bytes of them."""
        return len(self._crowd), self._crowd.size()

    def _moved(self, authors: Iterable[bytes]) -> None:
        used_up: list[bytes] = []
        for author in authors:
            head = self._chains.head_seq(author)
            if author not in self._crowd and head:
                self._circle.meet(author)
            if self._is_stranger(author):
                self._weigh(author)
            elif head >= self.share(author):
                used_up.append(author)
                self._used_up.add(author)
        self._tell(used_up)

    def _changed(self, authors: Sequence[bytes]) -> None:
        for author in authors:
            if self._is_stranger(author):
                self._weigh(author)
            else:
                self._leave(author)
                self._forgotten.pop(author, None)
        self._tell(authors)

    def _tell(self, authors: Sequence[bytes]) -> None:
        if authors:
            for tell in self.on_wants:
                tell(authors)

    def _weigh(self, author: bytes) -> None:
        """Count what is held of a stranger."""
        head = self._chains.head_seq(author)
        if head == 0:
            self._leave(author)
            return
        self._let_in.pop(author, None)
        found, since_ms = self._chains.reader.footprint(author), self._since_ms(author)
        if self._crowd.weigh(author, found, since_ms) > CROWD_BYTES:
            self._due.set()
        if self.wanted_to(author) <= head:
            self._used_up.add(author)

    def _leave(self, author: bytes) -> None:
        self._crowd.leave(author)
        self._undated.pop(author, None)
        self._used_up.discard(author)

    async def run(self) -> None:
        """Count the crowd that is held, then keep it within its room, until cancelled."""
        for count, author in enumerate(list(self._chains.heads)):
            if author not in self._crowd:
                self._moved([author])
            if count % LOAD_SLICE == 0:
                await trio.lowlevel.checkpoint()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._fetch_more)
            while True:
                await self._due.wait()
                self._due = trio.Event()
                await self._write_dates()
                while leaving := self._crowd.leaving(CROWD_BYTES, self._chains.now_ms()):
                    await self._forget(leaving)

    async def _fetch_more(self) -> None:
        """Fetch what was left for another day once that has come."""
        while True:
            await trio.sleep(ALLOWANCE_LOOK_S)
            head_seq = self._chains.head_seq
            more = [one for one in self._used_up if self.wanted_to(one) > head_seq(one)]
            self._used_up.difference_update(more)
            self._tell(more)

    async def _write_dates(self) -> None:
        """Have the days of new authors go on after a restart."""
        undated = dict(self._undated)
        try:
            await self._chains.call(lambda store: store.note_known(undated))
        except LocalError as error:
            # They count from the next start.
            log.warning("cannot note since when strangers are known: %s", error)
        for author in undated:
            self._undated.pop(author, None)

    async def _forget(self, authors: Sequence[bytes]) -> None:
        now_s = trio.current_time()
        self._full_until_s = now_s + FORGOTTEN_FOR_S
        for author in authors:
            self._leave(author)
            self._forgotten[author] = now_s + FORGOTTEN_FOR_S
        while len(self._forgotten) > FORGOTTEN_MAX:
            self._forgotten.popitem(last=False)
        log.info("%s chains of strangers make room for newer ones", len(authors))
        try:
            await self._chains.forget(authors)
        except LocalError as error:
            # They stay on disk, and count again after the next start.
            log.warning("old chains of strangers cannot be deleted: %s", error)
