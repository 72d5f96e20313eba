"""Temporary larger quotas for strangers whose older entries are needed.

A grant implies no trust. Anyone can obtain some kinds, so the chains with each kind share a storage
pool of their own, and cannot displace other chains. See docs/reference/protocol/quotas.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from typing import Final

import msgspec
import trio

from passby.node.callbacks import Callbacks
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.storage.chains import Chains
from passby.node.storage.trade_index import IndexedTrade

_DAY_MS: Final = 24 * 3_600_000
_GRANT_MS: Final = 30 * _DAY_MS
"""The minimum duration of a grant, which is as long as a request or a message can wait."""
_SENIORITY_MAX_MS: Final = 60 * _DAY_MS
"""A renewed grant lasts longer by its age, up to this. A flood of new keys thus expires first."""
GRANTS_MAX: Final = 4096
"""Maximum number of grants of each kind. The one that expires first makes room."""
_PARTNER_GRANTS_MAX: Final = 65_536
"""The limit for partners' users instead. Only nodes that the operator has added can name any."""
_EXPIRY_CHECK_S: Final = 3600


class Reason(Enum):
    """Why an author has a grant, with the entries per chain and the size of the shared pool."""

    PARTNER = ("partner users", 16_384, 512)
    """The author is a guest or member of another node of this node's community."""
    LOADED = ("loaded", 16_384, 64)
    """The user has asked for all of the author's listings."""
    MEMBER = ("members", 16_384, 64)
    """The author has joined this node's community."""
    SELLER = ("sellers", 4096, 24)
    """A buyer may have yet to receive the author's answer, which a shop's import can follow."""
    BUYER = ("buyers", 512, 8)
    """A seller may have yet to receive the author's request. Anyone can send one."""

    def __init__(self, table: str, entries: int, pool_mib: int) -> None:
        self.table, self.entries, self.pool_bytes = table, entries, pool_mib * 2**20


def _limit(reason: Reason) -> int:
    return _PARTNER_GRANTS_MAX if reason is Reason.PARTNER else GRANTS_MAX


class _Grant(msgspec.Struct, frozen=True):
    since_ms: int
    until_ms: int


class Grants:
    """Stores the grants, and gives them to the parties of other people's trades."""

    def __init__(self, maps: PersistentMaps, chains: Chains) -> None:
        self.on_changed = Callbacks[Callable[[Sequence[bytes]], None]]()
        """Called with the authors who have gained or lost a grant."""
        self._maps = maps
        self._chains = chains
        self._grants = {reason: maps.map(reason.table, _Grant, _limit(reason)) for reason in Reason}
        self._changed: dict[bytes, None] = {}
        self._wakeup = trio.Event()
        chains.trade_index.on_changed(self._on_trade)

    def reason_for(self, author: bytes) -> Reason | None:
        """Return the reason for an author's largest grant, or None if it has none."""
        for reason, grants in self._grants.items():
            if author in grants:
                return reason
        return None

    def has(self, reason: Reason, author: bytes) -> bool:
        return author in self._grants[reason]

    def holders(self, reason: Reason) -> set[bytes]:
        return {author for author, _ in self._grants[reason].items()}

    def give(self, reason: Reason, authors: Iterable[bytes], at_ms: int | None = None) -> None:
        """Give or renew grants, as of `at_ms` or now. They are saved in the background."""
        grants, now_ms = self._grants[reason], self._chains.now_ms()
        at_ms = now_ms if at_ms is None else min(at_ms, now_ms)
        for author in authors if at_ms + _GRANT_MS > now_ms else ():
            previous = grants.get(author)
            since_ms = previous.since_ms if previous else now_ms
            until_ms = at_ms + _GRANT_MS + min(max(at_ms - since_ms, 0), _SENIORITY_MAX_MS)
            if previous is None:
                if len(grants) >= _limit(reason):
                    self._end(reason, min(grants.items(), key=lambda item: item[1].until_ms)[0])
                self._changed[author] = None
            elif until_ms < previous.until_ms + _DAY_MS:
                continue  # not worth a write
            grants.put(author, _Grant(since_ms, until_ms))
            self._wakeup.set()

    def _end(self, reason: Reason, author: bytes) -> None:
        self._grants[reason].drop(author)
        self._changed[author] = None

    def _on_trade(self, trade: IndexedTrade) -> None:
        # The web of trust and the retained entries cover this device's own trades.
        if len(set(trade.parties)) > 1 and self._chains.author not in trade.parties:
            # A trade chain has its own quota, and is never stored in part.
            if not self._chains.private_trades.is_trade_chain(trade.chain or trade.buyer):
                self.give(Reason.BUYER, [trade.buyer], trade.at_ms)
            self.give(Reason.SELLER, sorted(set(trade.parties) - {trade.buyer}), trade.at_ms)

    async def run(self) -> None:
        """Report, save and expire grants until cancelled."""
        while True:
            self._wakeup, now_ms = trio.Event(), self._chains.now_ms()
            for reason, grants in self._grants.items():
                for author in [key for key, grant in grants.items() if grant.until_ms < now_ms]:
                    self._end(reason, author)
            changed, self._changed = list(self._changed), {}
            for callback in self.on_changed if changed else ():
                callback(changed)
            await self._maps.try_save()
            with trio.move_on_after(_EXPIRY_CHECK_S):
                await self._wakeup.wait()
