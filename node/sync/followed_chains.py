"""Decides which chains this node replicates.

A node replicates the chains of:

    this device and its connected peers
    authors who are active in the topic cells around the user's home or along the user's routes
    people whom the user follows, the user's other devices, and the people they vouch for
    the other parties of the user's trades, and the devices that replace their revoked ones
    the guests and areas of the other nodes of this node's community
    private purchases (*trade chains*) from any of these, which are subscribed to only while open

Peers are sent the *scope*: the cells, plus the authors who are wanted wherever they are active.
They then announce only matching chains. Whether a chain really matches shows only once it is
fetched. An announced chain that is not active in any of our cells is fetched up to `UNPLACED_MAX`
entries and is not subscribed to. A peer that lies about cells gains no more than that, within the
quotas for strangers.

Every peer reads the scope. It therefore never names a trade chain, or someone who is trusted only
because of a private trade. It names the partner of a private trade only while the trade needs their
chain, and only if no cell in the scope covers them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice
from math import inf
from typing import Final, NamedTuple

from passby.ledger.limits import SPOKEN_CELLS_MAX
from passby.node import _community
from passby.node.callbacks import Callbacks
from passby.node.home import _private_trades
from passby.node.home.atomic_files import FOLLOWED_MAX
from passby.node.home.follow_list import FollowedAuthors
from passby.node.network.interface import PeerId
from passby.node.storage import _parties, _unfinished_trades
from passby.node.storage.callbacks import Forgotten
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import DEVICES_HEARD_MAX, DEVICES_TOLD_MAX
from passby.node.sync._trade_chains import TradeChains as _TradeChains
from passby.node.trust.device_owners import DeviceOwners
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol._private_trades import PROPOSAL_SEQ as _PROPOSAL_SEQ
from passby.protocol.limits import SCOPE_AUTHORS_MAX, SCOPE_CELLS_MAX, SEQ_MAX
from passby.protocol.sync_messages import Scope
from passby.protocol.trade import Trade, TradeState

UNPLACED_MAX: Final = 4096
"""Maximum number of entries fetched from a chain that is not yet known to be in scope.

Until then, only a peer's announcement says that the author is active in our cells. An author who
wrote more than this elsewhere, before coming here, has to be followed explicitly.
"""

_GUEST_CELLS_MAX: Final = 256
"""Maximum number of topic cells replicated for hosted guests: a dozen long commutes."""

PARTIES_MAX = SCOPE_AUTHORS_MAX - FOLLOWED_MAX

_LATE_ENTRIES_MS: Final = 30 * 24 * 3_600_000
"""Time for which a private trade's missing answer or receipts are awaited: a long absence."""


class _Partners(NamedTuple):
    """The other parties of a private trade, and the time until which it needs their chains."""

    devices: tuple[bytes, ...]
    until_ms: float = inf


class FollowedChains:
    """Maintains the set of chains that this node replicates, and the sync scope sent to peers.

    The scope lists the map cells and authors whose chains peers should announce to this node.

    Args:
        chains: the ledger, whose callbacks report new entries.
        cells: the H3 cells of the gossip topics around the user's home.
        following: the authors whom the user follows.
        circle: the web of trust, including the user's other devices.
    """

    def __init__(
        self,
        chains: Chains,
        cells: Collection[int],
        following: FollowedAuthors,
        circle: WebOfTrust,
        *,
        _owners: DeviceOwners | None = None,
        _trade_chains: _TradeChains | None = None,
        _partners: _community.Community | None = None,
    ) -> None:
        self._community = _partners or _community.Community()
        self._community.on_changed(self._update_scope)
        self._trade_chains = _trade_chains or _TradeChains(chains)
        self._owners = _owners or DeviceOwners(chains)
        self._chains = chains
        self._home_cells = frozenset(cells)
        self._route_cells: frozenset[int] = frozenset()
        self._guest_cells: frozenset[int] = frozenset()
        self.planned_cells: Callable[[], frozenset[int]] = frozenset
        """Hook that returns the route cells that do not depend on the user's live position."""
        self._following = following
        self._web_of_trust = circle
        self._spoken: dict[bytes, set[int]] = {}
        self._last_row = 0
        """The number of the last row read from the table of authors' active cells."""
        self._newly_active: dict[bytes, bool] = {}
        """Authors newly active in more cells, and whether that brought each into scope."""
        self._peer_authors: dict[PeerId, bytes] = {}
        self._public_parties: dict[bytes, None] = {}
        """The other parties of the user's public trades, latest last."""
        self._private_partners: dict[bytes, _Partners] = {}
        """By trade id, or by seller for a trade that is only expected. Latest last."""
        self._expires_ms = inf
        """The earliest `until_ms` in `_private_partners`."""
        self.on_scope = Callbacks[Callable[[Scope], None]]()
        """Called with the new scope whenever it changes, so that it can be sent to peers."""
        self.on_wants = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with the authors for which the result of `wanted_to` may have changed."""
        self.on_spoken = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with authors who became active in more cells without a change of their head."""
        self._on_routes = Callbacks[Callable[[], None]]()
        """Called when `route_cells` or `planned_cells` may have changed."""
        self._scope = self._make_scope()
        self._read_activity()
        chains.on_heads(self._on_heads)
        chains.on_forgotten(self._on_evicted)
        chains.on_frozen(lambda _author: self._update_scope())
        self._owners.on_changed(self._update_scope)
        following.on_changed(self._on_follows_changed)
        circle.on_changed(lambda _authors: self._update_scope())
        self._trade_chains.on_changed(self._notify_wants)
        self._trade_chains.on_sellers(self._notify_spoken)
        chains.private_trades.on_stored(self._on_opening)
        for row in chains.private_trades.stored.values():
            self._follow_if_incomplete(row)
        self._on_follows_changed()

    # --- queries -----------------------------------------------------------------------

    def scope(self) -> Scope:
        """Return the sync scope: the H3 cells and authors whose chains peers should announce."""
        return self._scope

    @property
    def route_cells(self) -> frozenset[int]:
        """The topic cells along the routes of the user and of hosted guests."""
        return self._route_cells | self._guest_cells

    def spoken(self, author: bytes) -> Collection[int]:
        """Return the H3 cells, at gossip topic resolution, in which an author is active.

        A device that has not listed or requested anything has the cells of its owner's other
        devices. That is how neighbours find a replacement device, and its receipts and reviews.
        """
        if author in self._spoken or not self._chains.head_seq(author):
            return self._spoken.get(author, ())
        devices = self._owners.devices_of(author)[:DEVICES_HEARD_MAX]
        return {cell for device in devices for cell in self._spoken.get(device, ())}

    def wanted_to(self, author: bytes) -> int:
        """Return the highest seq to fetch of an author's chain. `SEQ_MAX` means no limit."""
        is_unbounded = self._is_replicated(author) and author not in self._trade_chains
        return SEQ_MAX if is_unbounded else UNPLACED_MAX

    def takes_in(self, author: bytes) -> bool:
        """Return whether this node replicates the author's chain and subscribes to it."""
        trades = self._trade_chains
        if author not in trades:
            return self._is_replicated(author)
        is_wanted = any(map(self._is_replicated, (author, *trades.sellers_of(author))))
        # A peer cannot subscribe to a chain here while we subscribe to it there.
        return is_wanted and trades.is_open(author) and not trades.is_signed_here(author)

    def _is_replicated(self, author: bytes) -> bool:
        return self._scope.includes(author, self.spoken) or author in self._peer_authors.values()

    # --- updates -----------------------------------------------------------------------

    def travel(self, cells: Iterable[int]) -> None:
        """Also replicate the H3 cells along the user's routes, replacing the previous route cells.

        The cells around the user's home are still replicated. Cells beyond a total of
        `SCOPE_CELLS_MAX` are ignored.
        """
        self._route_cells = frozenset(islice(cells, SCOPE_CELLS_MAX - len(self._home_cells)))
        self._routes_changed()

    def host(self, cells: Iterable[int]) -> None:
        """Also replicate the cells that hosted guests need, replacing the previous guest cells.

        A guest's node has no other peer than its host. At most `_GUEST_CELLS_MAX` cells are taken.
        """
        guest_cells = frozenset(sorted(set(cells) - self._home_cells)[:_GUEST_CELLS_MAX])
        if guest_cells != self._guest_cells:
            self._guest_cells = guest_cells
            self._routes_changed()

    def _routes_changed(self) -> None:
        self._update_scope()
        for callback in self._on_routes:
            callback()

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims. Pass None when the peer has disconnected."""
        previous = self._peer_authors.pop(peer, None)
        if author is not None:
            self._peer_authors[peer] = author
        changed = [
            candidate
            for candidate in (previous, author)
            if candidate is not None and previous != author
        ]
        self._notify_wants(changed)

    def see_trade(self, trade: Trade) -> None:
        """Start following the chains of the other parties in one of this device's trades.

        This happens only once this device has proposed the trade or reserved stock for it. Anyone
        can send a proposal, and each one would otherwise change the sync scope (the wanted cells
        and authors) that is sent to every peer.
        """
        own_author = _parties.own_party(self._chains, trade)
        if trade.taker != own_author and not any(
            leg.reserves for leg in trade.legs if leg.lister == own_author
        ):
            return
        others = tuple(sorted(set(trade.parties()) - {own_author}))
        if trade.propose.author in self._trade_chains:
            is_changed = self._see_private_trade(trade, others, is_buyer=trade.taker == own_author)
        else:
            is_changed = any(party not in self._public_parties for party in others)
            for party in others:
                self._public_parties.pop(party, None)
                self._public_parties[party] = None
        if is_changed:
            self._update_scope()

    def _see_private_trade(
        self, trade: Trade, others: tuple[bytes, ...], *, is_buyer: bool
    ) -> bool:
        """Record for how long a private trade needs its partners. Return whether that is news."""
        previous = self._private_partners.pop(trade.id, None)
        row = self._chains.private_trades.stored.get(trade.id)
        until_ms = self._needed_until_ms(trade, is_buyer=is_buyer)
        if row is not None:  # it also names the sellers whose offers are missing
            others = tuple(dict.fromkeys((*others, *self._other_sellers(row))))
            until_ms = inf if self._is_incomplete(row) else until_ms
        if until_ms > self._chains.now_ms():
            self._private_partners[trade.id] = _Partners(others, until_ms)
        return self._private_partners.get(trade.id) != previous

    def _needed_until_ms(self, trade: Trade, *, is_buyer: bool) -> float:
        if trade.state is TradeState.LAPSED and is_buyer:
            # The seller may have answered in time while this device was offline.
            return (trade.commit_by_ms or trade.respond_by_ms) + _LATE_ENTRIES_MS
        is_lent = _unfinished_trades.is_lent(self._chains, trade)
        # Many trades never get their receipts, and disputes are resolved outside the ledger.
        is_awaited = trade.state in (TradeState.DELIVERED, TradeState.DISPUTED)
        if trade.state is TradeState.SETTLED and not is_buyer:
            # A replacement device without the trade key writes its review in its own chain.
            is_awaited = trade.taker in self._chains.sealed
        if is_awaited and not is_lent:
            handovers = (leg.handover or trade.propose for leg in trade.legs)
            return max(entry.at_ms for entry in handovers) + _LATE_ENTRIES_MS
        return inf if _unfinished_trades.is_unfinished(self._chains, trade) else 0

    def _on_opening(self, row: _private_trades.StoredOpening) -> None:
        self._follow_if_incomplete(row)
        self._update_scope()

    def _follow_if_incomplete(self, row: _private_trades.StoredOpening) -> None:
        """Follow the sellers of one of the user's trades, whose peers have what is missing."""
        if self._is_incomplete(row) and (sellers := self._other_sellers(row)):
            self._private_partners.setdefault(row.trade, _Partners(sellers))

    def _is_incomplete(self, row: _private_trades.StoredOpening) -> bool:
        head_seq = self._chains.head_seq
        has_steps = head_seq(row.chain) >= max(row.signed_seq, _PROPOSAL_SEQ)
        return not has_steps or not all(map(head_seq, row.sellers))

    def _other_sellers(self, row: _private_trades.StoredOpening) -> tuple[bytes, ...]:
        return tuple(seller for seller in row.sellers if seller not in self._web_of_trust.own)

    def expect_trade_with(self, author: bytes) -> None:
        """Start following a seller's chain so that the user can order from them, until a restart.

        Peers see the seller in the sync scope, so call this only when the user asks for it.
        """
        self._private_partners[author] = _Partners((author,))
        self._update_scope()

    def _on_follows_changed(self) -> None:
        self._web_of_trust.follow(self._following.authors())
        self._update_scope()

    def _make_scope(self) -> Scope:
        own_author = self._chains.author
        own_cells = self._home_cells | self._route_cells
        hosted = sorted((self._guest_cells | self._community.partner_cells) - own_cells)
        cells = own_cells.union(hosted[: SCOPE_CELLS_MAX - len(own_cells)])
        partners = reversed(self._private_partners.values())
        parties = [(party, False) for trade in partners for party in trade.devices]
        parties += ((party, True) for party in reversed(self._public_parties))
        parties += [
            (device, is_public)
            for party, is_public in parties
            if party in self._chains.sealed
            for device in self._owners.devices_of(party)[-DEVICES_TOLD_MAX:]
        ]
        circle = self._web_of_trust
        parties += (
            (member, True) for member in circle.members() if not circle.is_private_member(member)
        )
        # A member who has listed nothing has no public tie to the community, so is not named.
        parties += ((guest, False) for guest in self._community.partner_guests)
        named = (
            party
            for party, is_public in parties
            if is_public or cells.isdisjoint(self.spoken(party))
        )
        authors = dict.fromkeys(
            author
            for author in (*self._following.authors(), *named)
            if author != own_author and author not in self._trade_chains
        )
        return Scope(own_author, cells, frozenset(islice(authors, SCOPE_AUTHORS_MAX)))

    def _drop_old_parties(self) -> None:
        now_ms = self._chains.now_ms()
        needed = [item for item in self._private_partners.items() if item[1].until_ms > now_ms]
        self._private_partners = dict(needed[-PARTIES_MAX:])
        self._expires_ms = min((partners.until_ms for _, partners in needed), default=inf)
        while len(self._public_parties) > PARTIES_MAX:
            del self._public_parties[next(iter(self._public_parties))]

    def _update_scope(self) -> None:
        self._drop_old_parties()
        previous, self._scope = self._scope, self._make_scope()
        if previous == self._scope:
            return
        for callback in self.on_scope:
            callback(self._scope)
        cells_changed = previous.cells != self._scope.cells
        self._notify_wants(
            list(self._chains.heads)
            if cells_changed
            else list(previous.authors ^ self._scope.authors)
        )

    def _notify_wants(self, authors: Sequence[bytes]) -> None:
        trades = self._trade_chains
        purchases = filter(trades.is_open, self._purchases_from(authors))
        changed = list(dict.fromkeys((*authors, *purchases)))
        for callback in self.on_wants if changed else ():
            callback(changed)

    def _notify_spoken(self, authors: Sequence[bytes]) -> None:
        for callback in self.on_spoken if authors else ():
            callback(authors)

    def _purchases_from(self, sellers: Iterable[bytes]) -> list[bytes]:
        return [chain for seller in sellers for chain in self._trade_chains.chains_of(seller)]

    # --- the cells in which authors are active -----------------------------------------

    def _on_heads(self, _authors: Iterable[bytes]) -> None:
        # Callbacks are deferred until all other components know the new heads. See `tell_grown`.
        self._newly_active |= self._read_activity()

    def _on_evicted(self, evicted: Forgotten) -> None:
        for author in evicted.authors:
            self._spoken.pop(author, None)
            self._newly_active.pop(author, None)

    def tell_grown(self, authors: Iterable[bytes]) -> None:
        """Run `on_wants` and `on_spoken` for the authors who became active in more cells.

        Call this after all other `on_heads` callbacks have run.

        Args:
            authors: the authors whose heads have just changed.
        """
        moved, grown, self._newly_active = set(authors), self._newly_active, {}
        self._notify_wants([author for author, is_newly_wanted in grown.items() if is_newly_wanted])
        unmoved = [author for author in grown if author not in moved]
        self._notify_spoken(unmoved + self._purchases_from(grown))
        # The partner of a private trade may now be covered by a cell, or no longer be needed.
        if not self._scope.authors.isdisjoint(grown) or self._chains.now_ms() >= self._expires_ms:
            self._update_scope()

    def _read_activity(self) -> dict[bytes, bool]:
        """Read the new H3 cells in which authors have become active.

        Maps each affected author to whether its chain has just entered the set that this node
        syncs.
        """
        was_wanted: dict[bytes, bool] = {}
        for number, author, cell in self._chains.reader.spoken_since(self._last_row):
            self._last_row = number
            if author not in was_wanted:
                was_wanted[author] = self._is_replicated(author)
            self._spoken.setdefault(author, set()).add(cell)
        for author in was_wanted:
            if len(self._spoken[author]) > SPOKEN_CELLS_MAX:
                self._spoken[author] = set(self._chains.reader.spoken(author))
        return {
            author: not wanted_before and self._is_replicated(author)
            for author, wanted_before in was_wanted.items()
        }
