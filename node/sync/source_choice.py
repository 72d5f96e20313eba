"""At which neighbour each chain is followed: its source.

Every neighbour names the heads of the chains it holds. One of them, the source of a chain, also
sends its entries as they come. Who that is depends on what happens:

    the chain has no source           who names more of it than is held here becomes the source
    another named a head a tick       it has the news earlier, and becomes the source. So the way
      before it came                    from each author grows short by itself
    another is nearer to the author   it becomes the source: see `short_ways`
    a named head does not come        after a stall another who named it becomes the source, each
                                        in turn
    entries come, but too few         another is asked for the same entries, and becomes the source
                                        once it has sent them all
    the source has gone               who has more of the chain becomes the source, or else as much

So nobody can keep a chain back, and who names what does not exist wins one stall. What is asked
for depends on what is known of the author:

    nothing against it              what is wanted of the chain, as it comes: all, or a quota
    frozen, entries lacking below   of that, what comes before the seq from which it is proven false
    frozen, a trade open with it    what is wanted, once at each neighbour: it may end the trade
    frozen                          nothing
    sealed                          what is wanted, once at each neighbour
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol

import trio

from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import CanFetch
from passby.node.callbacks import Callbacks
from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import TRADE_TYPES
from passby.protocol.limits import SEQ_MAX
from passby.protocol.sync_messages import ID_SHORT

EAGER_MOVES_EVERY_S: Final = 1.0
"""How often a node follows a chain elsewhere to have it earlier. Streets that are full name
heads early everywhere, and chains that all moved at once would fill them with repetitions."""
HEALED_MAX: Final = 1024
"""Healed chains whose kept branch is looked for each SYNC_STALL_S; the oldest goes first, and
comes with the next session."""
EARLIER_MIN_S: Final = 0.1
"""And only to have it earlier by so much at least: a chain would never settle for less."""

_SLOW_STALLS = 8
"""Stalls for which a source may be slow."""
_SLOW_ENTRIES = 32
"""Entries of a chain in that time: less is slow, where others hold more. With a larger number, an
own line that is slow would carry all of it twice."""


class ChainsAsked:
    """What one neighbour was asked for in this session, by author."""

    def __init__(self) -> None:
        self.once: set[bytes] = set()
        """Frozen and sealed chains, which are asked for only once: what is refused of them is
        refused from every neighbour alike."""
        self.from_seq: dict[bytes, int] = {}
        """Where the last range began, of chains that are not followed without end."""
        self.beside: set[bytes] = set()
        """Chains of which a range was asked for because their source is slow."""
        self.let_go: set[bytes] = set()
        """Chains that were stopped for our own reasons, and not for what the neighbour sent."""


class SourceNeighbour(Protocol):
    """A session with what was asked in it."""

    peer: PeerId
    session: SyncSession
    author: bytes
    """The chain that the peer says is its own."""
    chains_asked: ChainsAsked

    def wake_writer(self) -> None:
        """Let what the session has to say be written."""


@dataclass(slots=True)
class _ChainEnd:
    """Where a chain ended here, and when."""

    at_s: float
    seq: int


@dataclass(slots=True)
class _HeadNamedEarly:
    """A head that another than the source named before it came."""

    peer: PeerId
    seq: int
    short_id: bytes
    at_s: float


@dataclass(slots=True)
class _Behind:
    """A chain of which others than its source name more."""

    named_by: dict[PeerId, None]
    """Who does, in the order in which they have their turn."""
    grew: _ChainEnd
    """When something last came of it, or somebody had a turn."""
    measured: _ChainEnd
    """From where on it is measured whether the source is slow."""
    first: _HeadNamedEarly | None = None
    """The lowest head that was named and has not come."""


class SourceChoice:
    """Chooses, for each chain, the neighbour that sends it.

    Args:
        links: the sessions that there are: a live view.
        chains: what is held.
        wanted_to: the highest seq wanted of an author: 0 for none, SEQ_MAX for all there will be.
        is_open_with: whether a trade is open with an author.
        takes_in: whether an author's news are wanted, and not only a look at who that is.
    """

    def __init__(
        self,
        links: Mapping[PeerId, SourceNeighbour],
        chains: Chains,
        wanted_to: Callable[[bytes], int],
        is_open_with: Callable[[bytes], bool],
        takes_in: Callable[[bytes], bool] = lambda _author: True,
    ) -> None:
        self._takes_in = takes_in
        self._links = links
        self._chains = chains
        self._wanted_to = wanted_to
        self._is_open_with = is_open_with
        self.at: dict[bytes, PeerId] = {}
        """Author -> the source of its chain."""
        self.on_source = Callbacks[Callable[[bytes], None]]()
        """Called with an author whose chain has another source now, or none."""
        self._behind: dict[bytes, _Behind] = {}
        self._moved_s = 0.0
        """When a chain was last followed elsewhere to have it earlier."""
        self._healed: dict[bytes, int] = {}
        """Author -> where its chain ended when its fork was healed: more may be there to fetch."""
        self.is_due = trio.Event()
        """Set while `look_after_all` has something to look after."""

    def _set_source(self, author: bytes, link: SourceNeighbour | None) -> None:
        if link is None:
            del self.at[author]
        else:
            self.at[author] = link.peer
            link.wake_writer()
        for tell in self.on_source:
            tell(author)

    # --- what neighbours say -----------------------------------------------------------

    def can_fetch(self, link: SourceNeighbour, author: bytes) -> None:
        """Note that a neighbour holds more of a chain than we do."""
        if self._chains.is_frozen(author):
            # It may be what ends a trade.
            link.chains_asked.once.discard(author)
        source = self.at.get(author)
        if source is None or source not in self._links:
            self._fetch(link, author)
        elif source != link.peer:
            self._note_named(link, author)

    def _note_named(self, link: SourceNeighbour, author: bytes) -> None:
        now_s = trio.current_time()
        behind = self._behind.get(author)
        if behind is None:
            held = self._chains.head_seq(author)
            behind = self._behind[author] = _Behind(
                {}, _ChainEnd(now_s, held), _ChainEnd(now_s, held)
            )
        behind.named_by[link.peer] = None
        self.is_due.set()
        named_seq, short_id = link.session.named_head(author)
        # The lowest, or the others would not count once somebody names what will never be.
        if named_seq and (behind.first is None or named_seq < behind.first.seq):
            behind.first = _HeadNamedEarly(link.peer, named_seq, short_id, now_s)

    def came(self, authors: Iterable[bytes]) -> None:
        """Follow chains that have grown here at whoever has their news earlier.

        What a neighbour named counts once it turns out to be true, or whoever guessed would be
        followed; and few are moved at a time, since a chain that moves is sent twice for a while.
        """
        for author in authors:
            if author in self._behind:
                self._came(author)
            self.look_at(author)

    def look_at(self, author: bytes, *, is_forgotten: bool = False) -> None:
        """Await no more of an author who is proven false, lives elsewhere, or had to make room."""
        source = self._links.get(self.at.get(author, ""))
        is_open = source is not None and source.session.awaits(author)
        if source and is_open and (is_forgotten or not self._is_awaited(author)):
            _let_go(source, author)

    def _came(self, author: bytes) -> None:
        behind = self._behind[author]
        named = behind.first
        if named is None or self._chains.head_seq(author) < named.seq:
            return
        behind.first = None
        now_s, link = trio.current_time(), self._links.get(named.peer)
        if (
            link is not None
            and now_s - named.at_s > max(EARLIER_MIN_S, self._chains.pace.tick_s)
            and now_s - self._moved_s > EAGER_MOVES_EVERY_S
            and self._chains.recent.id_at(author, named.seq)[:ID_SHORT] == named.short_id
            and self.move(author, link)
        ):
            self._moved_s = now_s

    def introduced(self, link: SourceNeighbour) -> None:
        """Follow the chain that a neighbour says is its own there, and nowhere else.

        Nobody has news of it earlier. Whoever claims another's chain and withholds it is found
        out by the heads that others name, as any source is.
        """
        self.move(link.author, link)

    def ended(self, link: SourceNeighbour, author: bytes, *, complete: bool) -> None:
        """Go on after a range that was open with a neighbour is over.

        Args:
            link: the neighbour.
            author: whose chain it was of.
            complete: whether all came that was asked for.
        """
        if self._links.get(link.peer) is not link:
            # A new session with it may follow the chain already.
            return
        asked = link.chains_asked
        if author in asked.beside:
            asked.beside.discard(author)
            if complete:
                self.move(author, link)
                return
        if self.at.get(author) == link.peer:
            self._set_source(author, None)
        may_ask_again = complete or author in asked.let_go
        asked.let_go.discard(author)
        if complete and author not in self.at:
            self._follow_anyone(author, link)
        elif author not in self.at:
            self._fetch_from_any(author, besides=None if may_ask_again else link.peer)
        elif not complete and link.session.can_fetch(author) is not None:
            # It was stopped for another, and will not name again what it has named.
            self.can_fetch(link, author)
        self.fetch_healed(author)

    def gone(self, peer: PeerId) -> None:
        """Follow elsewhere what a neighbour sent that has gone."""
        for author in [author for author, source in self.at.items() if source == peer]:
            self._set_source(author, None)
            self._follow_anyone(author)

    # --- what is wanted ----------------------------------------------------------------

    def wants_changed(self, authors: Iterable[bytes]) -> None:
        """Look again at what is wanted of these authors: less is stopped, more is asked for."""
        for author in authors:
            source = self._links.get(self.at.get(author, ""))
            if source is None:
                self._follow_anyone(author)
            elif source.session.asked_to(author) > self._wanted_to(author):
                _let_go(source, author)
            else:
                self.look_at(author)

    def ask_again(self, authors: Iterable[bytes]) -> None:
        """Ask again for chains, of neighbours as well that had nothing to give before."""
        for author in list(authors):
            for link in self._links.values():
                link.chains_asked.once.discard(author)
            self._fetch_from_any(author)

    def look_for_debts(self, records: Iterable[Record]) -> None:
        """Ask for sealed chains again when somebody names an entry that is not held.

        It may lie above the seal, where only what others rely on is taken.
        """
        sealed = self._chains.sealed
        if not sealed or not any(
            self._chains.reader.record(ref) is None
            for record in records
            if record.entry.body.type in TRADE_TYPES
            for ref in record.entry.body.refs
        ):
            return
        self.ask_again(sealed)

    def fetch_kept(self, author: bytes) -> None:
        """Fetch the branch that a heal kept: now, or when what is open of the chain is over."""
        while len(self._healed) >= HEALED_MAX:
            del self._healed[next(iter(self._healed))]
        self._healed[author] = self._chains.head_seq(author)
        self.is_due.set()
        former = self._links.get(self.at.pop(author, ""))
        if former is not None:
            # What is open there goes on from the branch that was given up.
            _stop(former, author)
        self.fetch_healed(author)

    def fetch_healed(self, author: bytes) -> None:
        """Fetch what is there of a chain whose fork was healed, if it was."""
        # Whoever showed the fork may be the only one to fetch the kept branch from.
        if author in self._healed:
            if author not in self.at:
                self._fetch_from_any(author)
            # A range that was open may still be taken back by what it brought before the heal.
            if self._chains.head_seq(author) > self._healed[author]:
                del self._healed[author]

    # --- what does not come ------------------------------------------------------------

    def look_after_all(self) -> None:
        """Change the source of chains whose named heads do not come."""
        for author in list(self._behind):
            self._look_after(author, trio.current_time())
        for author in list(self._healed):
            self.fetch_healed(author)
        if not self._behind and not self._healed:
            self.is_due = trio.Event()

    def _look_after(self, author: bytes, now_s: float) -> None:
        behind = self._behind[author]
        seq, stall_s = self._chains.head_seq(author), self._chains.pace.stall_s
        for peer in list(behind.named_by):
            link = self._links.get(peer)
            if link is None or link.session.can_fetch(author) is None:
                del behind.named_by[peer]
        if not behind.named_by or self._chains.is_frozen(author):
            del self._behind[author]
        elif seq > behind.grew.seq:
            behind.grew = _ChainEnd(now_s, seq)
            if now_s - behind.measured.at_s >= _SLOW_STALLS * stall_s:
                is_late = behind.first is not None and now_s - behind.first.at_s >= stall_s
                if is_late and seq - behind.measured.seq < _SLOW_ENTRIES:
                    self._fetch_beside(author, behind)
                behind.measured = _ChainEnd(now_s, seq)
        elif now_s - behind.grew.at_s >= stall_s or self._is_circle(author):
            # Each who named it has its turn, so that no liar stands before an honest one twice.
            peer = next(iter(behind.named_by))
            del behind.named_by[peer]
            behind.grew.at_s = now_s
            # How long it waited for a source that withholds it says nothing of the next.
            behind.first = None
            self._replace_source(author, self._links[peer])

    def _is_circle(self, author: bytes) -> bool:
        """Tell whether the source follows the chain here: both chose at once, and both wait."""
        source = self._links.get(self.at.get(author, ""))
        return source is not None and source.session.is_sending(author)

    def _fetch_beside(self, author: bytes, behind: _Behind) -> None:
        """Ask one who names more for it, and follow the chain there once it has come.

        The source goes on meanwhile: whoever names what there is not changes nothing.
        """
        peer = next(iter(behind.named_by))
        del behind.named_by[peer]
        link = self._links[peer]
        found, wanted_to = link.session.can_fetch(author), self._wanted_to(author)
        if found is not None and link.session.can_ask and found.from_seq <= wanted_to:
            link.session.want(author, found.from_seq, min(found.to_seq, wanted_to))
            link.chains_asked.beside.add(author)
            link.wake_writer()

    def _replace_source(self, author: bytes, link: SourceNeighbour) -> None:
        """Stop what the source was asked for, and fetch it from this neighbour, or any other."""
        former = self.at.pop(author, None)
        if former is not None and former in self._links:
            # What is asked for late, and taken back at once, says nothing of what it holds.
            self._links[former].chains_asked.from_seq.pop(author, None)
            _stop(self._links[former], author)
        if not self._fetch(link, author):
            self._fetch_from_any(author, besides=former)

    # --- asking for what a neighbour holds more of -------------------------------------

    def _fetch_from_any(self, author: bytes, besides: PeerId | None = None) -> None:
        for peer, link in self._links.items():
            if peer != besides and self._fetch(link, author):
                return

    def _fetch(self, link: SourceNeighbour, author: bytes) -> bool:
        """Make a neighbour that names more of a chain its source; False if it is not asked."""
        session, asked = link.session, link.chains_asked
        # A session that another has replaced still reads what had come: nothing depends on it.
        if self._links.get(link.peer) is not link:
            return False
        found = session.can_fetch(author)
        if found is None or not session.can_ask:
            return False
        to_seq = self._asked_for_to(found, asked)
        if to_seq is None:
            return False
        if to_seq == SEQ_MAX:
            session.follow(author, found.from_seq)
        elif asked.from_seq.get(author) == found.from_seq:
            # It brought nothing that could be kept, and would not now.
            return False
        else:
            asked.from_seq[author] = found.from_seq
            if session.can_follow(to_seq) and found.from_seq <= to_seq and self._is_open(author):
                session.follow(author, found.from_seq, to_seq)
            else:
                session.want(author, found.from_seq, min(found.to_seq, to_seq))
        self._set_source(author, link)
        return True

    def _asked_for_to(self, found: CanFetch, asked: ChainsAsked) -> int | None:
        """Return up to which seq a chain is asked for, None for not at all: the table at the top.

        Args:
            found: what a neighbour holds more of it than we do.
            asked: what that neighbour was asked for.
        """
        author = found.author
        frozen_from = self._chains.frozen_from(author)
        if frozen_from is None and author not in self._chains.sealed:
            return self._wanted_to(author)
        if frozen_from is not None and found.from_seq < frozen_from:
            # What lies below the lie is as good as anybody's, and may have been lost here.
            return min(frozen_from - 1, self._wanted_to(author))
        if frozen_from is not None and not self._is_open_with(author):
            return None
        if author in asked.once:
            return None
        asked.once.add(author)
        return self._wanted_to(author)

    # --- following a chain from its head on --------------------------------------------

    def _is_open(self, author: bytes) -> bool:
        """Tell whether a chain is another's, and may go on."""
        return author != self._chains.author and not self._chains.is_closed(author)

    def _is_awaited(self, author: bytes) -> bool:
        return self._is_open(author) and self._takes_in(author)

    def _follow_anyone(self, author: bytes, *last: SourceNeighbour) -> None:
        """Find a source for a chain: who has more of it, or else who has as much, `last` first."""
        self._fetch_from_any(author)
        if author in self.at:
            return
        held = self._chains.head_seq(author)
        for link in (*last, *self._links.values()):
            holds = link.author == author or link.session.named_seq(author) == held > 0
            if holds and self._follow_on(link, author):
                return

    def _follow_on(self, link: SourceNeighbour, author: bytes) -> bool:
        """Follow a chain from its head on, though the peer names nothing behind it yet."""
        session, held, to_seq = link.session, self._chains.head_seq(author), self._wanted_to(author)
        if (
            to_seq <= held
            or not session.can_follow(to_seq)
            or not self._is_awaited(author)
            or session.is_asking(author)
            or not session.can_ask
            # Two that follow each other would both wait.
            or session.is_sending(author)
        ):
            return False
        session.follow(author, held + 1, to_seq)
        self._set_source(author, link)
        return True

    def move(self, author: bytes, link: SourceNeighbour) -> bool:
        """Follow a chain at this neighbour and nowhere else; tell whether that is new."""
        former = self._links.get(self.at.get(author, ""))
        if former is link or not self._follow_on(link, author):
            return False
        if former is not None:
            _let_go(former, author)
        return True


def _let_go(link: SourceNeighbour, author: bytes) -> None:
    """Stop a chain for our own reasons: the neighbour may be asked for it again."""
    link.chains_asked.let_go.add(author)
    link.chains_asked.from_seq.pop(author, None)
    _stop(link, author)


def _stop(link: SourceNeighbour, author: bytes) -> None:
    """Let a neighbour send no more of a chain."""
    link.session.stop(author)
    link.wake_writer()
