"""Chooses the *source* of each chain: the one peer from which its entries are fetched.

Every peer announces the heads of the chains that it stores, but only a chain's source sends new
entries as they arrive. The source changes in these cases:

    the chain has no source           a peer that announces a higher head becomes the source
    another peer announced a head     that peer becomes the source, because it gets entries
      a tick before the entry came      earlier. Paths from each author thus shorten over time
    a peer is nearer to the author    that peer becomes the source (see `nearest_source_switching`)
    an announced entry does not come  after a stall, the peers that announced it take turns
    entries come, but too slowly      another peer is asked for the same entries, and becomes
                                        the source once it has sent them all
    the source has disconnected       a peer with more entries takes over, or one with as many

No peer can therefore withhold a chain, and announcing entries that do not exist causes only one
stall. Which entries are requested depends on the author's status:

    in good standing                  the wanted range (everything, or a quota) as it arrives
    frozen, earlier entries missing   the wanted entries before the seq of the misbehaviour
    frozen, with an open trade        the wanted range, once per peer: it may finish the trade
    frozen otherwise                  nothing
    revoked                           the wanted range, once per peer
    too long for its quota            nothing here: `chain_tails` fetches the newest entries
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol

import trio

from passby.ledger.sync import Phase, SyncSession
from passby.ledger.sync_events import CanFetch
from passby.node.callbacks import Callbacks
from passby.node.network.interface import PeerId
from passby.node.network.limited_streams import LIMITED_RANGE_MAX
from passby.node.storage.chains import Chains
from passby.node.sync import _backlog
from passby.protocol.entry import Record
from passby.protocol.entry_types import TRADE_TYPES
from passby.protocol.limits import RUN_MAX, SEQ_MAX
from passby.protocol.sync_messages import ID_SHORT

EAGER_MOVES_EVERY_S: Final = 1.0
"""Minimum seconds between two switches to a faster source, across all chains.

In a busy network, early announcements come from everywhere. Switching all chains at once would
flood it with duplicate entries.
"""
HEALED_MAX: Final = 1024
"""Maximum number of chains whose valid branch is still sought after a fork resolution.

They are checked every `SYNC_STALL_S`. The oldest is dropped first, and is then fetched in the next
session.
"""
EARLIER_MIN_S: Final = 0.1
"""Minimum lead in seconds that justifies a switch to a faster source.

With a smaller margin, the choice would never settle.
"""

_SLOW_STALLS = 8
"""Length of the window in which a source's speed is measured, in stall timeouts."""
_SLOW_ENTRIES = 32
"""A source is slow if it delivers fewer entries than this per window while others have more.

With a larger number, a slow connection on our side would carry every entry twice.
"""


class ChainsAsked:
    """The requests for chains made to one peer in this session, by author."""

    def __init__(self) -> None:
        self.once: set[bytes] = set()
        """The frozen and revoked chains already requested from this peer.

        Each is requested only once, because entries that were refused would be refused again.
        """
        self.from_seq: dict[bytes, int] = {}
        """The first seq of the last bounded request, by author."""
        self.beside: set[bytes] = set()
        """The chains requested from this peer in parallel because their source is slow."""
        self.let_go: set[bytes] = set()
        """The chains whose request we cancelled for local reasons, through no fault of the peer."""
        self.tail: bytes | None = None
        """The author whose chain `ChainTails` is reading from this peer, if any."""


class SourceNeighbour(Protocol):
    """The parts of a peer's sync session that `SourceChoice` uses."""

    peer: PeerId
    session: SyncSession
    author: bytes
    """The device key that the peer claims as its own."""
    chains_asked: ChainsAsked

    def wake_writer(self) -> None:
        """Wake the task that sends the session's pending frames."""


@dataclass(slots=True)
class _ChainEnd:
    """The seq of a chain's newest locally stored entry at a given trio time."""

    at_s: float
    seq: int


@dataclass(slots=True)
class _EarlyAnnouncement:
    """An entry that another peer announced before the chain's current supplier delivered it."""

    peer: PeerId
    seq: int
    short_id: bytes
    at_s: float


@dataclass(slots=True)
class _LaggingChain:
    """Tracks a chain whose supplying peer lags behind the entries that other peers announce."""

    named_by: dict[PeerId, None]
    """The peers that announced a higher head, in the order in which they will be tried."""
    grew: _ChainEnd
    """The last time that the chain grew or another peer was tried, and its head then."""
    measured: _ChainEnd
    """The start of the current window for measuring whether the source is slow."""
    first: _EarlyAnnouncement | None = None
    """The lowest announced head whose entry has not arrived yet."""


class SourceChoice:
    """Chooses for each chain the peer that sends its entries, and replaces slow or stalled ones.

    Args:
        links: a live view of the current sessions.
        chains: the ledger.
        wanted_to: returns the highest seq to fetch of an author: 0 for none, or `SEQ_MAX` for no
            limit.
        is_open_with: returns whether this device has an open trade with an author.
        takes_in: returns whether to subscribe to an author's new entries, rather than only fetch
            enough to tell whether the author is in scope.
        is_too_long: returns whether an author's chain would exceed its quota if it were fetched up
            to a given seq. Such a chain is left to `ChainTails`.
    """

    def __init__(
        self,
        links: Mapping[PeerId, SourceNeighbour],
        chains: Chains,
        wanted_to: Callable[[bytes], int],
        is_open_with: Callable[[bytes], bool],
        takes_in: Callable[[bytes], bool] = lambda _author: True,
        is_too_long: Callable[[bytes, int], bool] = lambda _author, _seq: False,
        *,
        _shared: _backlog.SyncBacklog | None = None,
    ) -> None:
        self._is_too_long = is_too_long
        self.is_delayed: Callable[[PeerId, bytes], bool] = lambda _peer, _author: False
        """Hook that returns whether a download from a peer must wait. `can_fetch` resumes it."""
        self._backlog = _shared or _backlog.SyncBacklog(chains.pace)
        self._takes_in = takes_in
        self._links = links
        self._chains = chains
        self._wanted_to = wanted_to
        self._is_open_with = is_open_with
        self.at: dict[bytes, PeerId] = {}
        """Maps each author to the peer that is the current source of its chain."""
        self.on_source = Callbacks[Callable[[bytes], None]]()
        """Called with an author whose chain has a new source, or has lost its source."""
        self._lagging: dict[bytes, _LaggingChain] = {}
        self._last_switch_s = 0.0
        """The trio time of the last switch to a faster source."""
        self._resolved_forks: dict[bytes, int] = {}
        """Maps authors with a resolved fork to their head seq then, until more is fetched."""
        self.is_due = trio.Event()
        """Set while `look_after_all` has work to do."""

    def _set_source(self, author: bytes, link: SourceNeighbour | None) -> None:
        if link is None:
            del self.at[author]
        else:
            self.at[author] = link.peer
            link.wake_writer()
        for callback in self.on_source:
            callback(author)

    # --- events from peers -------------------------------------------------------------

    def can_fetch(self, link: SourceNeighbour, author: bytes) -> None:
        """Handle a peer's announcement that it has more of the author's chain than we do."""
        if self._chains.is_frozen(author):
            # The new entry may be one that finishes a trade, so allow another request.
            link.chains_asked.once.discard(author)
        source = self.at.get(author)
        if source is None or source not in self._links:
            self._fetch(link, author)
        elif source != link.peer:
            self._record_announcement(link, author)

    def _record_announcement(self, link: SourceNeighbour, author: bytes) -> None:
        now_s = trio.current_time()
        lagging = self._lagging.get(author)
        if lagging is None:
            head_seq = self._chains.head_seq(author)
            lagging = self._lagging[author] = _LaggingChain(
                {}, _ChainEnd(now_s, head_seq), _ChainEnd(now_s, head_seq)
            )
        lagging.named_by[link.peer] = None
        self.is_due.set()
        named_seq, short_id = link.session.named_head(author)
        # Track the lowest head, or announcing an entry that never comes would mask all other
        # announcements.
        if named_seq and (lagging.first is None or named_seq < lagging.first.seq):
            lagging.first = _EarlyAnnouncement(link.peer, named_seq, short_id, now_s)

    def came(self, authors: Iterable[bytes]) -> None:
        """Handle chains that have grown, switching to a peer that announced the entry earlier.

        An announcement counts only once the entry's id confirms it, or a peer could win by
        guessing. Switches are rate-limited, because a chain is sent twice for a while after one.
        """
        for author in authors:
            if author in self._lagging:
                self._switch_if_faster(author)
            self.look_at(author)

    def look_at(self, author: bytes, *, is_forgotten: bool = False) -> None:
        """Cancel the subscription (AWAIT) to a chain that this node should no longer follow.

        This applies if the chain is frozen, its device is revoked, or it is outside the sync scope
        or evicted. Pass `is_forgotten` if the chain was evicted.
        """
        source = self._links.get(self.at.get(author, ""))
        is_open = source is not None and source.session.awaits(author)
        if source and is_open and (is_forgotten or not self._is_awaited(author)):
            _release(source, author)

    def _switch_if_faster(self, author: bytes) -> None:
        lagging = self._lagging[author]
        announced = lagging.first
        if announced is None or self._chains.head_seq(author) < announced.seq:
            return
        lagging.first = None
        now_s, link = trio.current_time(), self._links.get(announced.peer)
        if (
            link is not None
            and now_s - announced.at_s > max(EARLIER_MIN_S, self._chains.pace.tick_s)
            and not self._backlog.is_behind  # the lead would only measure our own queues
            and now_s - self._last_switch_s > EAGER_MOVES_EVERY_S
            and self._chains.recent.id_at(author, announced.seq)[:ID_SHORT] == announced.short_id
            and self.move(author, link)
        ):
            self._last_switch_s = now_s

    def introduced(self, link: SourceNeighbour) -> None:
        """Try to fetch the chain that a peer claims as its own directly from that peer.

        No other peer gets those entries earlier. A peer that claims someone else's chain and
        withholds it is exposed by other peers' announcements, like any other peer that supplies a
        chain.
        """
        self.move(link.author, link)

    def listed(self, link: SourceNeighbour) -> None:
        """Subscribe to a peer's own chain if that had to wait for its initial list of heads."""
        if link.author:
            self.move(link.author, link)

    def ended(self, link: SourceNeighbour, author: bytes, *, complete: bool) -> None:
        """Handle the end of a request for a chain, and choose another peer to fetch from if needed.

        Args:
            link: the peer to which the request was sent.
            author: the author of the requested chain.
            complete: whether all the requested entries arrived.
        """
        if self._links.get(link.peer) is not link:
            # This session was replaced, and the new one may already be subscribed to the chain.
            return
        requests = link.chains_asked
        if author in requests.beside:
            requests.beside.discard(author)
            if complete:
                self.move(author, link)
                return
        if self.at.get(author) == link.peer:
            self._set_source(author, None)
        may_ask_again = complete or author in requests.let_go
        requests.let_go.discard(author)
        if complete and author not in self.at:
            self._find_source(author, link)
        elif author not in self.at:
            self._fetch_from_any(author, besides=None if may_ask_again else link.peer)
        elif not complete and link.session.can_fetch(author) is not None:
            # The request was cancelled in favour of another source, and the peer will not repeat
            # its announcement.
            self.can_fetch(link, author)
        self.fetch_healed(author)

    def gone(self, peer: PeerId) -> None:
        """Find other peers for the chains that were being fetched from the disconnected `peer`."""
        for author in [author for author, source in self.at.items() if source == peer]:
            self._set_source(author, None)
            self._find_source(author)

    # --- changes in what is wanted -----------------------------------------------------

    def wants_changed(self, authors: Iterable[bytes]) -> None:
        """Re-evaluate how much to fetch of these authors, and start or stop requests to match."""
        for author in authors:
            source = self._links.get(self.at.get(author, ""))
            if source is None:
                self._find_source(author)
            elif source.session.asked_to(author) > self._wanted_to(author):
                _release(source, author)
            else:
                self.look_at(author)

    def release(self, link: SourceNeighbour, author: bytes) -> None:
        """Cancel the open request to a peer for a chain, without holding that against the peer."""
        _release(link, author)

    def ask_again(self, authors: Iterable[bytes]) -> None:
        """Request these chains again, even from peers that were already asked once."""
        for author in list(authors):
            for link in self._links.values():
                link.chains_asked.once.discard(author)
            self._fetch_from_any(author)

    def look_for_debts(self, records: Iterable[Record]) -> None:
        """Request revoked devices' chains again if a trade record refers to an entry that we lack.

        The entry may come after a revocation, where only entries that others rely on are accepted.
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
        """Fetch a chain's valid branch after its fork was resolved.

        If a request for the chain is open, it is cancelled and the fetch starts when it has ended.
        """
        while len(self._resolved_forks) >= HEALED_MAX:
            del self._resolved_forks[next(iter(self._resolved_forks))]
        self._resolved_forks[author] = self._chains.head_seq(author)
        self.is_due.set()
        old_source = self._links.get(self.at.pop(author, ""))
        if old_source is not None:
            # The open request continues the abandoned branch.
            _stop(old_source, author)
        self.fetch_healed(author)

    def fetch_healed(self, author: bytes) -> None:
        """Fetch more of the author's chain if it is still incomplete after a fork resolution."""
        # The peer that revealed the fork may be the only one that has the valid branch.
        if author in self._resolved_forks:
            if author not in self.at:
                self._fetch_from_any(author)
            # Keep trying until the chain grows. A request may still be cancelled because of entries
            # that it delivered before the resolution.
            if self._chains.head_seq(author) > self._resolved_forks[author]:
                del self._resolved_forks[author]

    # --- stalled and slow sources ------------------------------------------------------

    def look_after_all(self) -> None:
        """Switch chains away from stalled or slow peers, and retry those with a resolved fork."""
        for author in list(self._lagging):
            self._check_source(author, trio.current_time())
        for author in list(self._resolved_forks):
            self.fetch_healed(author)
        if not self._lagging and not self._resolved_forks:
            self.is_due = trio.Event()

    def _check_source(self, author: bytes, now_s: float) -> None:
        lagging = self._lagging[author]
        seq, stall_s = self._chains.head_seq(author), self._chains.pace.stall_s
        for peer in list(lagging.named_by):
            link = self._links.get(peer)
            if link is None or link.session.can_fetch(author) is None:
                del lagging.named_by[peer]
        if not lagging.named_by or self._chains.is_frozen(author):
            del self._lagging[author]
        elif self._backlog.has(author):
            # The delay is ours. Another source would only send the queued entries again.
            lagging.grew.at_s = now_s
        elif seq > lagging.grew.seq:
            lagging.grew = _ChainEnd(now_s, seq)
            if now_s - lagging.measured.at_s >= _SLOW_STALLS * stall_s:
                is_late = lagging.first is not None and now_s - lagging.first.at_s >= stall_s
                if is_late and seq - lagging.measured.seq < _SLOW_ENTRIES:
                    self._fetch_in_parallel(author, lagging)
                lagging.measured = _ChainEnd(now_s, seq)
        elif now_s - lagging.grew.at_s >= stall_s or self._is_mutual_subscription(author):
            # Try the announcing peers in turn, so that no liar is tried twice before an honest
            # peer.
            peer = next(iter(lagging.named_by))
            del lagging.named_by[peer]
            lagging.grew.at_s = now_s
            # The delay caused by the old source must not count against the new one.
            lagging.first = None
            self._replace_source(author, self._links[peer])

    def _is_mutual_subscription(self, author: bytes) -> bool:
        """Return whether the peer that supplies this chain also subscribes to it from us.

        In that case each side waits for the other.
        """
        source = self._links.get(self.at.get(author, ""))
        return source is not None and source.session.is_sending(author)

    def _fetch_in_parallel(self, author: bytes, lagging: _LaggingChain) -> None:
        """Request a lagging chain's missing entries from a second peer as well.

        That peer becomes the chain's supplier if it delivers. The current peer continues meanwhile,
        so a false announcement changes nothing.
        """
        peer = next(iter(lagging.named_by))
        del lagging.named_by[peer]
        link = self._links[peer]
        available, wanted_to = link.session.can_fetch(author), self._wanted_to(author)
        can_ask = link.session.can_ask and self._can_extend(link, author)
        if available is not None and can_ask and available.from_seq <= wanted_to:
            link.session.want(author, available.from_seq, min(available.to_seq, wanted_to))
            link.chains_asked.beside.add(author)
            link.wake_writer()

    def _replace_source(self, author: bytes, link: SourceNeighbour) -> None:
        """Stop fetching a chain from its current peer, and fetch from `link` or another peer."""
        old_source = self.at.pop(author, None)
        if old_source is not None and old_source in self._links:
            # A request that is cancelled early does not show that the peer has nothing to send.
            self._links[old_source].chains_asked.from_seq.pop(author, None)
            _stop(self._links[old_source], author)
        if not self._fetch(link, author):
            self._fetch_from_any(author, besides=old_source)

    # --- fetching announced entries ----------------------------------------------------

    def _fetch_from_any(self, author: bytes, besides: PeerId | None = None) -> None:
        for peer, link in self._links.items():
            if peer != besides and self._fetch(link, author):
                return

    def _fetch(self, link: SourceNeighbour, author: bytes) -> bool:
        """Request the entries of a chain that a peer has and we lack, and make it the supplier.

        Returns whether a request was sent.
        """
        session, requests = link.session, link.chains_asked
        # A replaced session may still be processing buffered frames, but must not become a source.
        if self._links.get(link.peer) is not link:
            return False
        available = session.can_fetch(author)
        if available is None or not session.can_ask or not self._can_extend(link, author):
            return False
        to_seq = self._request_limit(available, requests)
        if to_seq is None:
            return False
        # An older peer would answer a longer request with a frame that a limited circuit cuts off.
        is_stepwise = session.frame_slack > 0 and available.to_seq - available.from_seq >= RUN_MAX
        if is_stepwise:
            to_seq = min(to_seq, available.from_seq + LIMITED_RANGE_MAX - 1)
        if to_seq == SEQ_MAX:
            session.follow(author, available.from_seq)
        elif requests.from_seq.get(author) == available.from_seq:
            # The last request from this seq yielded nothing that could be stored, and neither would
            # this one.
            return False
        else:
            requests.from_seq[author] = available.from_seq
            if (
                not is_stepwise
                and session.can_follow(to_seq)
                and available.from_seq <= to_seq
                and self._is_open(author)
            ):
                session.follow(author, available.from_seq, to_seq)
            else:
                session.want(author, available.from_seq, min(available.to_seq, to_seq))
        self._set_source(author, link)
        return True

    def _can_extend(self, link: SourceNeighbour, author: bytes) -> bool:
        """Return whether to ask this peer for the entries that directly follow our head."""
        session = link.session
        return not (
            link.chains_asked.tail == author
            or session.has_refused(author, self._chains.head_seq(author) + 1)
            or self._is_too_long(author, session.named_seq(author))
            or self.is_delayed(link.peer, author)
        )

    def _request_limit(self, available: CanFetch, requests: ChainsAsked) -> int | None:
        """Return the highest seq to request of a chain, or None to request nothing.

        Implements the second table in the module docstring.

        Args:
            available: the range that the peer has and we lack.
            requests: the earlier requests to that peer.
        """
        author = available.author
        frozen_from = self._chains.frozen_from(author)
        if frozen_from is None and author not in self._chains.sealed:
            return self._wanted_to(author)
        if frozen_from is not None and available.from_seq < frozen_from:
            # Entries before the misbehaviour are still valid, and may have been lost locally.
            return min(frozen_from - 1, self._wanted_to(author))
        if frozen_from is not None and not self._is_open_with(author):
            return None
        if author in requests.once:
            return None
        requests.once.add(author)
        return self._wanted_to(author)

    # --- subscribing to future entries -------------------------------------------------

    def _is_open(self, author: bytes) -> bool:
        """Return whether a chain belongs to another device that is neither frozen nor revoked."""
        return author != self._chains.author and not self._chains.is_closed(author)

    def _is_awaited(self, author: bytes) -> bool:
        return self._is_open(author) and self._takes_in(author)

    def _find_source(self, author: bytes, *last: SourceNeighbour) -> None:
        """Choose a peer to fetch a chain from: one with more entries than us, or else as many.

        Among peers with as many entries, those in `last` are tried first.
        """
        self._fetch_from_any(author)
        if author in self.at:
            return
        head_seq = self._chains.head_seq(author)
        for link in (*last, *self._links.values()):
            has_chain = link.author == author or link.session.named_seq(author) == head_seq > 0
            if has_chain and self._subscribe(link, author):
                return

    def _subscribe(self, link: SourceNeighbour, author: bytes) -> bool:
        """Subscribe to a chain's future entries at this peer. Return whether that was possible."""
        session, head_seq, to_seq = (
            link.session,
            self._chains.head_seq(author),
            self._wanted_to(author),
        )
        if (
            to_seq <= head_seq
            or not session.can_follow(to_seq)
            or not self._is_awaited(author)
            or session.is_asking(author)
            or not session.can_ask
            or not self._can_extend(link, author)
            # Without the peer's head, there is no telling whether a download is complete.
            or (session.theirs is not Phase.LIVE and not session.named_seq(author))
            # Two peers that subscribe to each other would both wait for ever.
            or session.is_sending(author)
        ):
            return False
        session.follow(author, head_seq + 1, to_seq)
        self._set_source(author, link)
        return True

    def move(self, author: bytes, link: SourceNeighbour) -> bool:
        """Try to fetch the author's chain only from this peer. Return whether that is a change."""
        old_source = self._links.get(self.at.get(author, ""))
        if old_source is link or not self._subscribe(link, author):
            return False
        if old_source is not None:
            _release(old_source, author)
        return True


def _release(link: SourceNeighbour, author: bytes) -> None:
    """Cancel a request for local reasons, so that the peer may be asked for the chain again."""
    link.chains_asked.let_go.add(author)
    link.chains_asked.from_seq.pop(author, None)
    _stop(link, author)


def _stop(link: SourceNeighbour, author: bytes) -> None:
    """Tell a peer to stop sending a chain."""
    link.session.stop(author)
    link.wake_writer()
