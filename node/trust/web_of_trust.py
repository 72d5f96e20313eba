"""The web of trust as seen from this device, and the authors whom the user has blocked.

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
from passby.ledger.frame_ingest import Places
from passby.ledger.limits import UNVOUCHED_ENTRIES, VOUCHED_ENTRIES
from passby.ledger.reputation import shares
from passby.node.callbacks import Callbacks
from passby.node.network.blocklist import Block, Blocklist
from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, LocalError
from passby.protocol.keys import KEY_BYTES
from passby.protocol.limits import SEQ_MAX
from passby.protocol.payloads import Vouched, encode_payload
from passby.protocol.trade import OPEN_STATES, Trade, TradeState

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
        self._open_trade_parties: dict[bytes, frozenset[bytes]] = {}
        """The other parties of each open trade that binds this device, by trade id."""
        self._bound_parties: frozenset[bytes] = frozenset()
        """The other parties of all open trades that bind this device."""
        self._shares: Mapping[bytes, int] = {}
        self._wakeup = trio.Event()
        self.on_changed = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with the authors whose share has changed."""
        chains.on_records(self._on_records)
        chains.on_bulk(self._on_bulk)
        chains.on_frozen(self._schedule_recompute)
        chains.on_freed(self._schedule_recompute)
        chains.on_forgotten(lambda gone: self._others.difference_update(gone.authors))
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

        That means one of the user's devices, followed or vouched for, and neither frozen nor
        blocked.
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

    def vouched_for(self) -> list[bytes]:
        """Return the authors that this device vouches for, in the order of its vouches."""
        return self._chains.reader.vouched_by(self._chains.author)

    @property
    def own(self) -> frozenset[bytes]:
        """The keys of the user's known devices, including this one."""
        return frozenset(self._own)

    @property
    def shares(self) -> Mapping[bytes, int]:
        """Maps each vouched author to its share, the number of its entries that may be stored."""
        return self._shares

    # --- updates ---------------------------------------------------------------------

    async def vouch(self, author: bytes, *, stands: bool, token: bytes | None = None) -> None:
        """Append a vouch for `author`, or withdraw one if `stands` is false.

        Does nothing if that would change nothing. With an invite's `token`, the entry is always
        appended, because it marks the token as redeemed.
        """
        if token is None and (author in self.vouched_for()) == stands:
            return
        payload = None if token is None else encode_payload(Vouched(token))
        draft = Draft(EntryType.VOUCH, facts=(author, int(stands)), payload=payload)
        await self._chains.say(lambda _at_ms: [draft])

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
        own_author = self._chains.author
        others = frozenset(trade.parties()) - {own_author}
        is_bound = trade.taker == own_author or any(
            leg.reserves for leg in trade.legs if leg.lister == own_author
        )
        if trade.state is TradeState.SETTLED and not others <= self._settled.keys():
            self._settled.update(dict.fromkeys(sorted(others)))
            self._compute()
        if is_bound and trade.state in OPEN_STATES:
            self._open_trade_parties[trade.id] = others
        elif self._open_trade_parties.pop(trade.id, None) is None:
            return
        previous = self._bound_parties
        self._bound_parties = frozenset().union(*self._open_trade_parties.values())
        self._notify(previous ^ self._bound_parties)

    def _on_records(self, records: Sequence[Record]) -> None:
        vouchers = [
            record.entry.author for record in records if record.entry.body.type == EntryType.VOUCH
        ]
        if self._own.intersection(vouchers):
            self._compute()
        elif any(author in self._shares or author in self._followed for author in vouchers):
            self._wakeup.set()

    async def _on_bulk(self, _places: Places) -> None:
        self._wakeup.set()

    def _schedule_recompute(self, _author: bytes) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Recompute the web after changes, at most every `TRUST_AGAIN_S`, until cancelled."""
        while True:
            await self._wakeup.wait()
            self._wakeup = trio.Event()
            try:
                self._compute()
            except DamagedError as error:
                # The previous result stays in use until the chain is repaired.
                log.warning("cannot find out who is vouched for: %s", error)
            await trio.sleep(TRUST_AGAIN_S)

    def _compute(self) -> None:
        previous = self._shares
        self._shares = shares(
            self._own,
            [*self._followed, *self._settled],
            self._chains.reader.vouched_by,
            self._is_excluded,
        )
        self._notify(
            author
            for author in previous.keys() | self._shares.keys()
            if previous.get(author) != self._shares.get(author)
        )

    def _notify(self, authors: Iterable[bytes]) -> None:
        changed = sorted(authors)
        if changed:
            for callback in self.on_changed:
                callback(changed)


# Blocking: hiding another person from the user.
#
# A blocked author's new entries are not stored, its listings leave the order books, its messages
# are refused and its nodes may not connect. No one is notified. Peers that forward its entries are
# not penalised, because their users may judge differently. There is one exception: the other
# parties of an open trade that binds this device are heard until it ends, so that the user can keep
# their promise.


class BlockedAuthors:
    """The set of blocked authors: individually blocked devices, and all devices of blocked people.

    It must subscribe to `chains` before the market does, so that a blocked person's new device is
    blocked before its listings reach an order book.
    """

    def __init__(self, chains: Chains, blocked: Blocklist) -> None:
        self._chains = chains
        self.blocked = blocked
        self._roots: dict[bytes, Block] = {}
        self._blocked_devices: dict[bytes, Block] = {}
        self._authors: dict[bytes, Block] = {}
        self._peer_authors: dict[PeerId, bytes] = {}
        self.on_changed = Callbacks[Callable[[frozenset[bytes]], None]]()
        """Called with the authors that have just been blocked or unblocked."""
        self.is_needed: Callable[[bytes], bool] = lambda _author: False
        """Returns whether a blocked author's node may stay connected for an open trade."""
        self._compute()
        blocked.on_changed(self._recompute_and_notify)
        chains.on_heads(self._block_new_devices)

    def has(self, author: bytes) -> bool:
        return author in self._authors

    @property
    def authors(self) -> frozenset[bytes]:
        return frozenset(self._authors)

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims, and block the peer if that key is blocked.

        Pass None as `author` when the peer has disconnected.
        """
        self._peer_authors.pop(peer, None)
        if author is not None:
            self._peer_authors[peer] = author
            self._block_peers((author,))

    def author_at(self, peer: PeerId) -> bytes | None:
        """Return the device key that a connected peer claims, or None if it has claimed none."""
        return self._peer_authors.get(peer)

    def _block_peers(self, authors: Iterable[bytes]) -> None:
        """Block the connected peers of any of `authors` that are blocked."""
        candidates = set(authors)
        for peer, author in list(self._peer_authors.items()):
            block = self._authors.get(author)
            if author in candidates and block is not None and not self.is_needed(author):
                try:
                    self.blocked.note_peer(block, peer)
                except LocalError as error:
                    log.warning("the node of somebody you blocked stays connected: %s", error)

    def _compute(self) -> frozenset[bytes]:
        """Recompute the blocked authors, and return those whose status has changed."""
        previous = self._authors.keys()
        keys = {block: _key(block.value) for block in self.blocked.all()}
        self._roots = {key: block for block, key in keys.items() if key and block.kind == "person"}
        self._blocked_devices = {
            key: block for block, key in keys.items() if key and block.kind == "author"
        }
        self._authors = dict(self._blocked_devices)
        for root, block in self._roots.items():
            for device in self._chains.reader.devices(root):
                self._authors[device.key] = block
        self._authors.pop(self._chains.author, None)
        return frozenset(previous ^ self._authors.keys())

    def _recompute_and_notify(self) -> None:
        self._notify(self._compute())

    def _block_new_devices(self, authors: Iterable[bytes]) -> None:
        """Block any of `authors` that turn out to be devices of a blocked person."""
        if not self._roots:
            return
        newly_blocked: set[bytes] = set()
        for author in authors:
            if author not in self._authors and author != self._chains.author:
                block = self._roots.get(self._chains.reader.person_of(author))
                if block is not None:
                    self._authors[author] = block
                    newly_blocked.add(author)
        self._notify(frozenset(newly_blocked))

    def _notify(self, changed: frozenset[bytes]) -> None:
        for callback in self.on_changed if changed else ():
            callback(changed)
        if changed:
            self._block_peers(changed)


def _key(text: str) -> bytes | None:
    try:
        key = bytes.fromhex(text)
    except ValueError:
        return None
    return key if len(key) == KEY_BYTES else None
