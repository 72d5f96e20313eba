"""Whose chains this node keeps: those around its home, and those that it has something to do with.

    its own chain, and those of the neighbours it is connected to
    all who speak in the topic cells around its home, or on its ways
    whoever its person follows, its other devices, and whom they vouch for
    every party of a trade that names this device

Neighbours are sent the cells, and the authors who are wanted wherever they speak: the scope. They
then name only chains that fit. Whether a chain does shows once it is fetched: one that somebody
named and that speaks nowhere here is fetched up to UNPLACED_MAX entries, and not followed. Whoever
names false cells gains no more than that, within the quotas of strangers.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice
from typing import Final

from passby.ledger.limits import SPOKEN_CELLS_MAX
from passby.node.callbacks import Callbacks
from passby.node.home.atomic_files import FOLLOWED_MAX
from passby.node.home.follow_list import FollowedAuthors
from passby.node.network.interface import PeerId
from passby.node.storage.callbacks import Forgotten
from passby.node.storage.chains import Chains
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.limits import SCOPE_AUTHORS_MAX, SCOPE_CELLS_MAX, SEQ_MAX
from passby.protocol.sync_messages import Scope
from passby.protocol.trade import Trade

UNPLACED_MAX: Final = 4096
"""Entries taken of an author on a neighbour's word that it speaks in a cell of ours; whoever
has said more elsewhere, before it came here, is to be followed by name."""

PARTIES_MAX = SCOPE_AUTHORS_MAX - FOLLOWED_MAX


class Interest:
    """The set of chains that this node keeps, as it changes.

    Args:
        chains: calls back for what comes.
        cells: the topic cells around the home.
        following: whom the person follows.
        circle: the person's other devices, and who is vouched for.
    """

    def __init__(
        self, chains: Chains, cells: Collection[int], following: FollowedAuthors, circle: WebOfTrust
    ) -> None:
        self._chains = chains
        self._home = frozenset(cells)
        self._ways: frozenset[int] = frozenset()
        self._following = following
        self._circle = circle
        self._spoken: dict[bytes, set[int]] = {}
        self._number = 0
        """Of the last row that was read of where authors speak."""
        self._grown: dict[bytes, bool] = {}
        """Authors that speak in further cells now -> whether they are wanted by that."""
        self._neighbours: dict[PeerId, bytes] = {}
        self._parties: dict[bytes, None] = {}
        """Of own trades, the latest at the end."""
        self.on_scope = Callbacks[Callable[[Scope], None]]()
        """Called with what neighbours are to be told, whenever that changes."""
        self.on_wants = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with authors of whom `wanted_to` says something else than before."""
        self.on_spoken = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with authors that speak in further cells though their heads stand still."""
        self._scope = self._make_scope()
        self._read_spoken()
        chains.on_heads(self._moved)
        chains.on_forgotten(self._forgotten)
        following.on_changed(self._follow)
        circle.on_changed(lambda _authors: self._renew())
        self._follow()

    # --- what others ask ---------------------------------------------------------------

    def scope(self) -> Scope:
        """Return what neighbours are asked to name."""
        return self._scope

    def spoken(self, author: bytes) -> Collection[int]:
        """Return the topic cells in which an author speaks."""
        return self._spoken.get(author, ())

    def wanted_to(self, author: bytes) -> int:
        """Return the highest seq wanted of an author; SEQ_MAX for all there will be."""
        return SEQ_MAX if self.takes_in(author) else UNPLACED_MAX

    def takes_in(self, author: bytes) -> bool:
        """Tell whether the author's chain is kept and followed here."""
        return self._scope.takes_in(author, self.spoken) or author in self._neighbours.values()

    # --- what changes it ---------------------------------------------------------------

    def travel(self, cells: Iterable[int]) -> None:
        """Take interest in these cells besides those around the home, instead of earlier ones."""
        self._ways = frozenset(islice(cells, SCOPE_CELLS_MAX - len(self._home)))
        self._renew()

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Note which chain a neighbour says is its own; None when it has gone."""
        former = self._neighbours.pop(peer, None)
        if author is not None:
            self._neighbours[peer] = author
        changed = [one for one in (former, author) if one is not None and former != author]
        self._tell_wants(changed)

    def see_trade(self, trade: Trade) -> None:
        """Take note of a trade of this device: its other parties' chains are of interest.

        Once this device has said something in it: a propose is anybody's, and each would change
        the scope that every neighbour is sent.
        """
        me = self._chains.author
        if trade.taker != me and not any(leg.reserves for leg in trade.legs if leg.lister == me):
            return
        before = len(self._parties)
        for party in sorted(set(trade.parties()) - {me}):
            self._parties.pop(party, None)
            self._parties[party] = None
        if len(self._parties) != before:
            self._renew()

    def _follow(self) -> None:
        self._circle.follow(self._following.authors())
        self._renew()

    def _make_scope(self) -> Scope:
        me = self._chains.author
        latest = list(self._parties)[-PARTIES_MAX:]
        named = dict.fromkeys((*self._following.authors(), *latest, *self._circle.members()))
        named.pop(me, None)
        return Scope(me, self._home | self._ways, frozenset(islice(named, SCOPE_AUTHORS_MAX)))

    def _renew(self) -> None:
        while len(self._parties) > PARTIES_MAX:
            del self._parties[next(iter(self._parties))]
        former, self._scope = self._scope, self._make_scope()
        if former == self._scope:
            return
        for tell in self.on_scope:
            tell(self._scope)
        cells = former.cells != self._scope.cells
        self._tell_wants(
            list(self._chains.heads) if cells else list(former.authors ^ self._scope.authors)
        )

    def _tell_wants(self, authors: Sequence[bytes]) -> None:
        for tell in self.on_wants if authors else ():
            tell(authors)

    # --- where others speak ------------------------------------------------------------

    def _moved(self, _authors: Iterable[bytes]) -> None:
        # Callbacks are called when all others know of the heads: see `tell_grown`.
        self._grown |= self._read_spoken()

    def _forgotten(self, gone: Forgotten) -> None:
        for author in gone.authors:
            self._spoken.pop(author, None)
            self._grown.pop(author, None)

    def tell_grown(self, authors: Iterable[bytes]) -> None:
        """Call back for authors of whom more is wanted now, here or by others.

        Args:
            authors: whose heads have moved, for which every callback was called.
        """
        moved, grown, self._grown = set(authors), self._grown, {}
        self._tell_wants([author for author, taken in grown.items() if taken])
        still = [author for author in grown if author not in moved]
        for tell in self.on_spoken if still else ():
            tell(still)

    def _read_spoken(self) -> dict[bytes, bool]:
        """Return who speaks in further cells, and whether it is wanted by that."""
        taken: dict[bytes, bool] = {}
        for number, author, cell in self._chains.reader.spoken_since(self._number):
            self._number = number
            if author not in taken:
                taken[author] = self.takes_in(author)
            self._spoken.setdefault(author, set()).add(cell)
        for author in taken:
            if len(self._spoken[author]) > SPOKEN_CELLS_MAX:
                self._spoken[author] = set(self._chains.reader.spoken(author))
        return {author: not was and self.takes_in(author) for author, was in taken.items()}
