"""What a sync session serves: the peer's open ranges, and frames within its credit.

Queued are ranges, never entries: frames are built when the writer is free. A frame holds at
most one run of each author, because a reader takes what is linked for one run and checks only
its last signature; and no run is begun without credit for a whole frame, so that none is cut
where its signature may be unchecked.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import msgspec

from passby.ledger.limits import OUTGOING_MAX
from passby.ledger.sync_events import HeadChanges, Heard, NamedHeads, Wanted
from passby.ledger.verdicts import Head
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import (
    CREDIT_MAX,
    FRAME_MAX,
    HEADS_PER_FRAME_MAX,
    SCOPES_MAX,
    SEQ_MAX,
    WANTS_OPEN_MAX,
)
from passby.protocol.sync_messages import (
    ENTRIES_MAX,
    ID_SHORT,
    RECORD_MAX,
    Credit,
    End,
    FrameKind,
    Hello,
    NamedHead,
    Scope,
    Want,
    covers,
    encode_message,
    frame,
    place_at,
)

CHANGES_EVERY: Final = 32
"""Head changes between two CHANGES: so many are named once more, at worst, after a cut."""

# Of what each side of a sync session tells the other: its scope, and ours.
#
# Where both sides know scopes, each says its own first, and hears of no chain before. What a
# scope takes in is named as heads are: all of it at the beginning, or what has changed since the
# peer was last heard, and then whatever changes. Authors that a scope lists are named in any
# case.


class SessionScopes:
    """The two scopes of a session.

    Args:
        ours: what this side wants to hear of; None for all, said to nobody.
        spoken: the topic cells in which an author speaks.
    """

    def __init__(self, ours: Scope | None, spoken: Callable[[bytes], Iterable[int]]) -> None:
        self.theirs: Scope | None = None
        self._ours = ours
        self._spoken = spoken
        self._agreed = False
        self._unsaid: Scope | None = ours
        self._said = 0
        self._taken = 0
        self._is_wider = False

    # --- ours --------------------------------------------------------------------------

    def may_go_on(self, heard: Heard | None) -> bool:
        """Tell whether what was heard takes in all of our scope, but for the authors it lists."""
        cells = self._ours.cells if self._ours is not None else None
        return heard is not None and covers(heard.cells, cells)

    def heard(self, heard: Heard | None) -> Heard | None:
        """Return what was heard, with the scope in which it was; None where that has widened.

        Nothing tells whether the peer had read of a wider scope when it said how far it told.
        """
        if heard is None or self._is_wider:
            return None
        cells = self._ours.cells if self._agreed and self._ours is not None else None
        return msgspec.structs.replace(heard, cells=cells)

    def agree(self, *, scoped: bool) -> None:
        """Take whether both sides know scopes."""
        self._agreed = scoped
        if not scoped:
            self._unsaid = None

    def rescope(self, scope: Scope) -> bool:
        """Want something else from now on; False if it can no longer be said."""
        former, self._ours = self._ours, scope
        if former is None:
            return False
        if not covers(former.cells, scope.cells):
            self._is_wider = True
        if self._said == 0:
            self._unsaid = scope
        elif self._agreed:
            if self._said >= SCOPES_MAX:
                return False
            self._unsaid = scope
        return True

    def take_unsaid(self) -> Scope | None:
        """Return the scope to say, once."""
        scope, self._unsaid = self._unsaid, None
        if scope is not None:
            self._said += 1
        return scope

    # --- theirs ------------------------------------------------------------------------

    @property
    def may_tell(self) -> bool:
        """Whether heads may be named: the peer has said of what, or knows no scopes."""
        return not self._agreed or self.theirs is not None

    @property
    def listed_by_both(self) -> frozenset[bytes]:
        """The authors that both scopes list."""
        ours, theirs = self._ours, self.theirs
        return ours.authors & theirs.authors if ours and theirs else frozenset()

    def takes_in(self, author: bytes) -> bool:
        """Tell whether the peer is told of an author."""
        return (
            self.theirs is None
            or (self._ours is not None and author == self._ours.own)
            or self.theirs.takes_in(author, self._spoken)
        )

    def take(self, scope: Scope, held: Mapping[bytes, Head]) -> list[bytes]:
        """Take the peer's scope; return the authors to name besides those that have changed."""
        former, self.theirs = self.theirs, scope
        self._taken += 1
        if self._taken > SCOPES_MAX:
            raise RemoteError(Code.FLOOD, f"over {SCOPES_MAX} SCOPEs in a session")
        if former is None:
            return [author for author in scope.authors if author in held]
        if former.own != scope.own:
            raise RemoteError(Code.BAD_FIELD, "a SCOPE of another chain than before")
        fresh = scope.authors if covers(former.cells, scope.cells) else held
        return [
            author
            for author in fresh
            if author in held
            and scope.takes_in(author, self._spoken)
            and not former.takes_in(author, self._spoken)
        ]


class Range(msgspec.Struct):
    """What is left of a WANT."""

    next_seq: int
    to_seq: int
    stopping: bool = False
    waits: bool = False
    """Whether it was asked for by AWAIT."""

    @property
    def follows(self) -> bool:
        """Whether it goes on as the chain grows."""
        return self.waits or self.to_seq == SEQ_MAX


class Serving:
    """The peer's WANTs, and what is built to answer them.

    Args:
        local: the heads of what can be served.
    """

    def __init__(self, local: Mapping[bytes, Head]) -> None:
        self.credit = CREDIT_MAX
        """Bytes of records that the peer still takes."""
        self._local = local
        self._wanted: dict[bytes, Range] = {}
        self._ready: dict[bytes, None] = {}
        self._ends: list[End] = []
        # The open frame, and the frames closed before it.
        self._records = bytearray()
        self._size = 0
        self._sharing: set[bytes] = set()
        self._closed = bytearray()

    @property
    def built(self) -> int:
        """Bytes of frames that wait for `take_frames`."""
        return len(self._closed) + len(self._records)

    @property
    def is_idle(self) -> bool:
        """Whether nothing that is held waits to be read and sent."""
        return not self._ready and not self.built

    def follows(self, author: bytes) -> bool:
        """Tell whether the peer is sent whatever this author appends."""
        left = self._wanted.get(author)
        return left is not None and left.follows

    # --- what the peer asks ------------------------------------------------------------

    def want(self, want: Want, *, waits: bool = False) -> None:
        if want.author in self._wanted:
            raise RemoteError(Code.OUT_OF_ORDER, "a second WANT for a chain while one is open")
        if len(self._wanted) >= WANTS_OPEN_MAX:
            raise RemoteError(Code.FLOOD, f"over {WANTS_OPEN_MAX} open WANTs")
        self._wanted[want.author] = Range(want.from_seq, want.to_seq, waits=waits)
        self._ready[want.author] = None

    def take_back(self, author: bytes) -> bool:
        """End a WANT early; False if it was over, since the two may cross."""
        left = self._wanted.get(author)
        if left is None:
            return False
        self._end(author, left)
        # An honest peer waits for each END.
        if len(self._ends) > WANTS_OPEN_MAX:
            raise RemoteError(Code.FLOOD, "WANTs taken back and asked again, unread")
        return True

    def give_credit(self, credit: Credit) -> None:
        if self.credit + credit.size > CREDIT_MAX:
            raise RemoteError(Code.FLOOD, "credit for more than was sent")
        self.credit += credit.size

    def local_changed(self, author: bytes) -> None:
        """Look at the author's WANT again: there may be more to send."""
        if author in self._wanted:
            self._ready[author] = None

    def end_outgrown(self, author: bytes) -> bool:
        """End an AWAIT that has waited, if the news go beyond it; tell whether that was so.

        Entries that are written together are to come together: cut in two, a changed offer would
        be gone until the rest is asked for.
        """
        left, head = self._wanted.get(author), self._local.get(author)
        if not (left and head and left.waits and head.seq > left.to_seq) or author in self._ready:
            return False
        self._end(author, left)
        return True

    def give_up(self) -> None:
        """Forget every WANT."""
        self._wanted.clear()
        self._ready.clear()
        self._ends.clear()

    # --- what we answer ----------------------------------------------------------------

    def next_wanted(self, waiting: int) -> Wanted | None:
        """Return what to read next, or None until there is credit, room or news.

        Args:
            waiting: bytes built before and not yet written.
        """
        while self._ready:
            if waiting + self.built >= OUTGOING_MAX or self.credit < FRAME_MAX:
                return None
            author = next(iter(self._ready))
            del self._ready[author]
            left = self._wanted.get(author)
            if left is None:
                continue
            head = self._local.get(author)
            if head is None or left.next_seq > head.seq:
                if not left.follows:
                    self._end(author, left)
                continue
            if author in self._sharing or ENTRIES_MAX - self._size < RECORD_MAX:
                self._close()
            # To the end of the line: many authors with a little each share a frame.
            self._ready[author] = None
            to_seq = min(left.to_seq, head.seq)
            return Wanted(author, left.next_seq, to_seq, ENTRIES_MAX - self._size)
        return None

    def send_entries(self, author: bytes, records: Sequence[bytes]) -> int:
        left = self._wanted.get(author)
        if left is None:
            return 0
        if not records:
            if self._size:
                self._close()
            else:
                self._end(author, left)
            return 0
        if author in self._sharing or self._size + place_at(records[0], 0).size > ENTRIES_MAX:
            self._close()
        count = 0
        for record in records[: left.to_seq - left.next_seq + 1]:
            place = place_at(record, 0)
            if place.author != author or place.seq != left.next_seq:
                raise ValueError("records that the peer does not want next")
            if place.size > min(ENTRIES_MAX - self._size, self.credit):
                break
            self._records += record
            self._size += place.size
            self.credit -= place.size
            left.next_seq += 1
            count += 1
        if count:
            self._sharing.add(author)
        if left.next_seq > left.to_seq:
            self._forget(author)
        return count

    def take_frames(self) -> bytes:
        """Return all frames built, ENTRIES before the ENDs that follow them."""
        self._close()
        frames = bytes(self._closed) + b"".join(map(encode_message, self._ends))
        self._closed.clear()
        self._ends.clear()
        return frames

    def _end(self, author: bytes, left: Range) -> None:
        self._forget(author)
        self._ends.append(End(author, left.next_seq))

    def _forget(self, author: bytes) -> None:
        del self._wanted[author]
        self._ready.pop(author, None)

    def _close(self) -> None:
        if self._records:
            self._closed += frame(FrameKind.ENTRIES, bytes(self._records))
            self._records.clear()
            self._sharing.clear()
            self._size = 0


# Which of our heads the peer of a sync session is told, and when.
#
# Named is what changes, unless the peer holds as much already, follows the chain, or does not
# want to hear of it. A head of a chain that the peer knows may wait, so that many changes are
# one. Of those that have just changed one is named at once beside entries: so the peer learns,
# chain by chain, whose news it would have earlier from here.


class HeadsToName:
    """The heads that are to be named in one session.

    Args:
        changed: authors whose heads to name next, if the peer lacks them; the session adds some.
        local: the head of each chain here.
        their_heads: author -> (seq, first bytes of the id) of what the peer is known to hold.
        changes: numbers the changes of `local`.
        names: what was named before.
        scopes: knows of whom the peer wants to hear.
        serving: knows which chains the peer follows.
    """

    def __init__(
        self,
        changed: dict[bytes, None],
        local: Mapping[bytes, Head],
        their_heads: Mapping[bytes, tuple[int, bytes]],
        changes: HeadChanges | None,
        names: NamedHeads,
        scopes: SessionScopes,
        serving: Serving,
    ) -> None:
        self._changed = changed
        self._local = local
        self._their_heads = their_heads
        self._changes = changes
        self._names = names
        self._scopes = scopes
        self._serving = serving
        self._went_back: set[bytes] = set()
        self._later: dict[bytes, None] = {}
        self._fresh: dict[bytes, None] = {}
        """Those of them that have changed since the last frame."""
        self._turn = 0
        self._told = 0
        """The number of the last change up to which the peer was told that it has heard all."""

    def take_hello(self, hello: Hello) -> None:
        """Pass over the heads that the peer has heard of in an earlier session."""
        own = self._changes
        if own is not None and hello.heard == own.instance and hello.since <= own.number:
            self._changed.clear()
            self._changed.update(dict.fromkeys(own.since(hello.since)))

    def local_changed(self, author: bytes, *, went_back: bool, lazily: bool) -> bool:
        """As `SyncSession.local_changed`, of a chain that the peer does not follow."""
        known = author in self._their_heads or self._names.has_named(author)
        if lazily and known and not went_back:
            self._later[author] = self._fresh[author] = None
            return False
        self._changed[author] = None
        if went_back:
            self._went_back.add(author)
        return True

    def name_waiting(self) -> bool:
        later, self._later, self._fresh = self._later, {}, {}
        lacking = [author for author in later if self._lacks(author)]
        self._changed.update(dict.fromkeys(lacking))
        return bool(lacking)

    def take_heads(self) -> tuple[NamedHead, ...]:
        """Return the heads to name in one frame: entries need not wait for all."""
        if self._fresh and self._serving.built:
            self._name_one()
        heads: list[NamedHead] = []
        while self._changed and len(heads) < HEADS_PER_FRAME_MAX:
            author = next(iter(self._changed))
            del self._changed[author]
            if author not in self._local:
                continue
            own = self._local[author]
            if author in self._went_back:
                self._went_back.discard(author)
            elif not self._lacks(author):
                continue
            heads.append(NamedHead(author, own.seq, own.id[:ID_SHORT]))
        self._names.named(heads)
        return tuple(heads)

    def _name_one(self) -> None:
        """Name one of the heads that have just changed; each author has its turn."""
        fresh, self._fresh = list(self._fresh), {}
        self._turn += 1
        author = fresh[self._turn % len(fresh)]
        del self._later[author]
        self._changed[author] = None

    def take_number(self) -> int | None:
        """Return up to which change the peer has heard of all, where that is worth saying."""
        changes = self._changes
        if (
            changes is None
            or self._changed
            or self._later
            or not self._serving.is_idle
            or changes.number < self._told + (CHANGES_EVERY if self._told else 1)
        ):
            return None
        self._told = changes.number
        return self._told

    def _lacks(self, author: bytes) -> bool:
        """Tell whether the peer is to be told of our head: as far as is known it holds less."""
        own = self._local.get(author)
        if own is None or self._serving.follows(author) or not self._scopes.takes_in(author):
            return False
        seq, short_id = self._their_heads.get(author, (0, b""))
        return seq < own.seq or (seq == own.seq and short_id != own.id[:ID_SHORT])
