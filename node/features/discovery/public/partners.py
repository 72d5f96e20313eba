"""Connects the parties of an agreed trade, however many nodes lie between them.

Both parties announce and look up a key that only the two of them can compute. Whichever announces
later finds the other, so the retries only repair lost records and dials.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from typing import Final

import trio

from passby.node import _wakeups
from passby.node._wakeups import subscriptions as _subscriptions
from passby.node.features.discovery.public.announcer import AddressSource, _next_rotation_ms
from passby.node.features.discovery.public.client import KadClient, OfflineError
from passby.node.features.discovery.public.dialler import ProviderDialler
from passby.node.network.backoff import Backoff
from passby.node.network.token_bucket import Bucket
from passby.node.participant import Participant
from passby.protocol.rendezvous import partner_key

_PARTNERS_MAX: Final = 16
"""Maximum number of partners that are searched for at one time."""
_RECORDS_MAX: Final = 8
"""Maximum number of records dialled per lookup. An honest partner has one per address."""
_RETRY_FIRST_S: Final = 30
_RETRY_FACTOR: Final = 4
_RETRY_MAX_S: Final = 3 * 3600
SEARCHES_BURST: Final = 8
SEARCHES_PER_S: Final = 1 / 300
"""Sustained rate of searches for all partners. Each is one announcement and one lookup."""
_PAUSE_S: Final = 5
"""Minimum seconds between checks for missing partners."""


def missing_partners(node: Participant) -> list[bytes]:
    """Return the secret shared with each trading partner who is not connected, newest first.

    A proposal that the user has not accepted does not count, because anyone can send one.
    """
    parties = dict.fromkeys(
        party
        for trade in reversed(node.trading.trade_service.open_trades())
        for party in trade.parties()
        if node.web_of_trust.is_bound_to(party) and not node.messenger.is_here(party)
    )
    keys = filter(None, map(node.trade_encryption.key_of, list(parties)[:_PARTNERS_MAX]))
    return list(filter(None, map(node.identity.box.shared_secret, keys)))


@dataclass(slots=True)
class _Search:
    addresses: list[str]
    """This node's addresses when the search began."""
    backoff: Backoff = field(
        default_factory=lambda: Backoff(_RETRY_FIRST_S, _RETRY_MAX_S, _RETRY_FACTOR)
    )


class PartnerFinder:
    """Announces this node to missing trading partners, and looks them up."""

    def __init__(
        self, node: Participant, client: KadClient, source: AddressSource, dialler: ProviderDialler
    ) -> None:
        self._node = node
        self._client = client
        self._source = source
        self._dialler = dialler
        self._secrets: Callable[[], Collection[bytes]] = tuple
        self._wakeup = _wakeups.Wakeup()
        self._searches: dict[bytes, _Search] = {}
        self._limit = Bucket(SEARCHES_PER_S, SEARCHES_BURST, trio.current_time())

    def _set_secrets(self, secrets: Callable[[], Collection[bytes]]) -> None:
        self._secrets = secrets
        self._wakeup.set()

    secrets = property(attrgetter("_secrets"), _set_secrets)
    """The function that returns the secret shared with each partner to search for."""

    async def run(self) -> None:
        """Search for each missing partner with a backoff, until cancelled."""
        node = self._node
        events = (
            node.trading.trade_service.on_trade,
            node.web_of_trust.on_changed,
            node.replication.on_introduced,
            node.chains.on_heads,  # a partner's chain has their public key
        )
        with _subscriptions.subscribed(self._wakeup.set, events):
            await trio.sleep(_PAUSE_S)
            while True:
                rotation_ms = await self._search_due()
                earliest_s = trio.current_time() + _PAUSE_S
                times_s = (search.backoff.until_s for search in self._searches.values())
                ready_s = self._limit._ready_s()  # noqa: SLF001 - not part of the public interface
                due_s = max(min(times_s, default=math.inf), ready_s, earliest_s)
                await self._wakeup.wait_until(node.clock, rotation_ms, due_s)
                await trio.sleep_until(earliest_s)

    async def _search_due(self) -> int | None:
        """Run the searches that are due, and return when one of their keys changes."""
        node, addresses = self._node, sorted(self._source.addresses())
        # A new key or a new address starts a new search, without a backoff.
        current = {
            key: search for key, search in self._searches.items() if search.addresses == addresses
        }
        keys_at = [partial(partner_key, node.network_id, secret) for secret in self._secrets()]
        now_ms = node.clock()
        keys = (key_at(now_ms) for key_at in keys_at)
        self._searches = {key: current.get(key) or _Search(addresses) for key in keys}
        for key, search in self._searches.items():
            now_s = trio.current_time()
            if search.backoff.is_over(now_s) and self._limit.take(now_s):
                search.backoff.extend(now_s)
                with suppress(OfflineError):
                    await self._search(key, addresses)
        return min((_next_rotation_ms(key_at, now_ms) for key_at in keys_at), default=None)

    async def _search(self, key: bytes, addresses: list[str]) -> None:
        if addresses:
            await self._client.announce(key, addresses)
        records = await self._client.find_providers(key)
        self._dialler.add_partner(records[:_RECORDS_MAX])
