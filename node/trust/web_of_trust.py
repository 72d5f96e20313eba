"""The web of trust as seen from this device.

`ledger.reputation` computes the web from four sources: the user's own devices, the people the user
follows, the parties of settled trades, and the vouches of everyone reached that way. An author's
place in the web determines its *share*, the number of entries of its chain that this node stores.

The parties of an open trade that binds this device have an unlimited share until the trade ends,
whoever they are. That does not make them, or anyone they vouch for, trusted.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.limits import UNVOUCHED_ENTRIES, VOUCHED_ENTRIES
from passby.ledger.reputation import shares
from passby.node.callbacks import Callbacks
from passby.node.storage import _parties
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError
from passby.protocol.limits import SEQ_MAX
from passby.protocol.payloads import Vouched, encode_payload
from passby.protocol.trade import OPEN_STATES, Trade, TradeState

_MEMBERS_PER_PAUSE: Final = 25
"""A larger web of trust is recomputed less often. On a host, all guests do so at the same time."""
_PAUSES_MAX: Final = 10
TRUST_AGAIN_S: Final = 1.0
"""Minimum seconds between background recomputations of the web of trust.

Each takes a few milliseconds.
"""

log = logging.getLogger(__name__)


class WebOfTrust:
    """The authors whom this device trusts, and how much of each author's chain it stores.

    Args:
        chains: the ledger, from which vouches are read and to which ours are appended.
        person: the user's root public key. None on a trip device, because asking peers for the
            user's other devices, or for the people they vouch for, would reveal its owner.
        is_blocked: returns whether the user has blocked an author. Call `blocked` when its result
            changes.
    """

    def __init__(
        self,
        chains: Chains,
        person: bytes | None,
        is_blocked: Callable[[bytes], bool] = lambda _author: False,
    ) -> None:
        self._is_blocked = is_blocked
        self._chains = chains
        self._own_root = person
        self._own = {chains.author}
        self._others: set[bytes] = set()
        """The authors that are known to be other people's devices."""
        self._followed: frozenset[bytes] = frozenset()
        self._settled: dict[bytes, None] = {}
        self._settled_in_public: dict[bytes, None] = {}
        self._public_members: frozenset[bytes] = frozenset()
        """The authors who would have a share without the user's private trades."""
        self._open_trade_parties: dict[bytes, frozenset[bytes]] = {}
        """The other parties of each open trade that binds this device, by trade id."""
        self._bound_parties: frozenset[bytes] = frozenset()
        """The other parties of all open trades that bind this device."""
        self._shares: Mapping[bytes, int] = {}
        self._wakeup = trio.Event()
        self.on_changed = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with the authors whose share, or result of `is_private_member`, has changed."""
        chains.on_records(self._on_records)
        chains.on_bulk(self._on_bulk)
        chains.on_frozen(self._schedule_recompute)
        chains.on_freed(self._schedule_recompute)
        chains.on_forgotten(lambda evicted: self._others.difference_update(evicted.authors))
        self._compute()

    # --- queries ---------------------------------------------------------------------

    def share(self, author: bytes) -> int:
        """Return how many entries of the author's chain may be stored. `SEQ_MAX` means all."""
        if author in self._own or author in self._bound_parties:
            return SEQ_MAX
        if self._is_blocked(author):
            return 0
        if author in self._followed:
            return SEQ_MAX
        return self._shares.get(author, UNVOUCHED_ENTRIES)

    def has(self, author: bytes) -> bool:
        """Return whether an author is trusted.

        A trusted author is one of the user's devices, is followed or vouched for, or is a partner
        in a settled trade. It must not be blocked or have its chain frozen for cheating.
        """
        is_member = author in self._own or author in self._followed or author in self._shares
        return is_member and not self._is_excluded(author)

    def is_near(self, author: bytes) -> bool:
        """Return whether the user directly vouches for, follows or has traded with an author.

        Authors that only other people vouch for could all be keys of a single person.
        """
        return self._shares.get(author) == VOUCHED_ENTRIES and not self._is_excluded(author)

    def _is_excluded(self, author: bytes) -> bool:
        return self._chains.is_frozen(author) or self._is_blocked(author)

    def is_bound_to(self, author: bytes) -> bool:
        """Return whether an author is a party to an open trade that binds this device."""
        return author in self._bound_parties

    def blocked(self, authors: Iterable[bytes]) -> None:
        """Recompute the web of trust after these authors were blocked or unblocked."""
        self._compute()
        self._notify(authors)

    def members(self) -> list[bytes]:
        """Return the user's known devices, followed by all vouched authors."""
        return [*self._own, *self._shares]

    def is_private_member(self, author: bytes) -> bool:
        """Return whether an author is trusted only because of one of the user's private trades."""
        is_public = author in self._own or author in self._public_members
        return author in self._shares and not is_public

    def vouched_for(self) -> list[bytes]:
        """Return the authors that the user vouches for, in order, beginning with this device's."""
        devices = dict.fromkeys((self._chains.author, *sorted(self._own)))
        here, *elsewhere = map(self._chains.reader.vouched_by, devices)
        others = (author for authors in elsewhere for author in authors if author not in devices)
        return list(dict.fromkeys((*here, *others)))

    @property
    def own(self) -> frozenset[bytes]:
        """The keys of the user's known devices, including this one."""
        return frozenset(self._own)

    @property
    def shares(self) -> Mapping[bytes, int]:
        """Maps each vouched author to the number of its chain's entries that may be stored."""
        return self._shares

    # --- updates ---------------------------------------------------------------------

    async def vouch(self, author: bytes, *, stands: bool, token: bytes | None = None) -> None:
        """Append a vouch for `author`, or withdraw one if `stands` is false.

        Does nothing if that would change nothing. With an invite's `token`, the entry is always
        appended, because it marks the token as redeemed.
        """
        vouched_here = self._chains.reader.vouched_by(self._chains.author)
        if token is None and (author in vouched_here) == stands:
            return
        payload = None if token is None else encode_payload(Vouched(token))
        draft = Draft(EntryType.VOUCH, facts=(author, int(stands)), payload=payload)
        await self._chains.append(lambda _at_ms: [draft])

    def follow(self, authors: Iterable[bytes]) -> None:
        """Replace the set of authors that the user follows."""
        previous, self._followed = self._followed, frozenset(authors)
        self._compute()
        self._notify(previous ^ self._followed)

    def meet(self, author: bytes) -> None:
        """Check whether a newly seen author is one of the user's devices, and add it if so."""
        if self._own_root is None or author in self._own or author in self._others:
            return
        person = self._chains.reader.person_of(author)
        if person not in (author, self._own_root):
            # A device's owner never changes, so this result can be cached.
            self._others.add(author)
        elif person == self._own_root:
            self._own.add(author)
            self._compute()
            self._notify([author])

    def see_trade(self, trade: Trade) -> None:
        own_author = _parties.own_party(self._chains, trade)
        is_private = self._chains.private_trades.is_private(trade.propose)
        others = frozenset(trade.parties()) - {own_author}
        if is_private:
            others -= {trade.propose.author}  # a one-time key, if the buyer is not known yet
        is_bound = trade.taker == own_author or any(
            leg.reserves for leg in trade.legs if leg.lister == own_author
        )
        partners = self._settled if is_private else self._settled_in_public
        if trade.state is TradeState.SETTLED and not others <= partners.keys():
            self._add_partners(sorted(others), is_private=is_private)
        if is_bound and trade.state in OPEN_STATES:
            self._open_trade_parties[trade.id] = others
        elif self._open_trade_parties.pop(trade.id, None) is None:
            return
        previous = self._bound_parties
        self._bound_parties = frozenset().union(*self._open_trade_parties.values())
        self._notify(previous ^ self._bound_parties)

    def _add_partners(self, partners: Sequence[bytes], *, is_private: bool) -> None:
        """Trust the partners of a settled trade now, and those they vouch for in the background.

        A recomputation reads the vouches of every partner, and a shop has thousands of them.
        """
        self._settled.update(dict.fromkeys(partners))
        if not is_private:
            self._settled_in_public.update(dict.fromkeys(partners))
            self._public_members = self._public_members.union(partners)
        added = [
            author
            for author in partners
            if author not in self._own and self._shares.get(author) != VOUCHED_ENTRIES
        ]
        if added:
            self._shares = {**self._shares, **dict.fromkeys(added, VOUCHED_ENTRIES)}
            self._notify(added)
            if any(map(self._chains.reader.vouched_by, added)):
                self._wakeup.set()

    def catch_up(self) -> None:
        """Recompute the web of trust now if a background recomputation is due."""
        if self._wakeup.is_set():
            self._compute()

    def _on_records(self, records: Sequence[Record]) -> None:
        vouchers = [
            record.entry.author for record in records if record.entry.body.type == EntryType.VOUCH
        ]
        if self._own.intersection(vouchers):
            self._compute()
        elif any(author in self._shares or author in self._followed for author in vouchers):
            self._wakeup.set()

    async def _on_bulk(self, _places: AffectedRecords) -> None:
        self._wakeup.set()

    def _schedule_recompute(self, _author: bytes) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Recompute the web of trust after changes, until cancelled.

        Runs at most once every `TRUST_AGAIN_S`.
        """
        while True:
            await self._wakeup.wait()
            self._wakeup = trio.Event()
            try:
                self._compute()
            except DamagedError as error:
                # The previous result stays in use until the chain is repaired.
                log.warning("could not compute the web of trust: %s", error)
            await trio.sleep(
                TRUST_AGAIN_S * min(1 + len(self._shares) // _MEMBERS_PER_PAUSE, _PAUSES_MAX)
            )

    def _compute(self) -> None:
        def shares_with(partners: Iterable[bytes]) -> Mapping[bytes, int]:
            trusted = [*self._followed, *partners]
            return shares(self._own, trusted, self._chains.reader.vouched_by, self._is_excluded)

        previous, self._shares = self._shares, shares_with(self._settled)
        is_all_public = len(self._settled) == len(self._settled_in_public)
        were_public = self._public_members
        self._public_members = frozenset(
            self._shares if is_all_public else shares_with(self._settled_in_public)
        )
        self._notify(
            author
            for author in previous.keys() | self._shares.keys()
            if previous.get(author) != self._shares.get(author)
            or (author in were_public) != (author in self._public_members)
        )

    def _notify(self, authors: Iterable[bytes]) -> None:
        changed = sorted(authors)
        if changed:
            for callback in self.on_changed:
                callback(changed)
