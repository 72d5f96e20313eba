"""The owner's side of public boards: which of our offers they may show, and telling them so."""

from __future__ import annotations

import logging
import math
from pathlib import Path
from typing import Final, NamedTuple

import trio

from passby.node import _wakeups
from passby.node._wakeups import subscriptions as _subscriptions
from passby.node.features.public_offers.board_protocol import send_consent
from passby.node.home import _state_files
from passby.node.home.atomic_files import PrivateFile
from passby.node.network.interface import Network, PeerId
from passby.node.parsing.json_value import HexText
from passby.protocol.errors import RemoteError

log = logging.getLogger(__name__)
_REFRESH_S: Final = 600
"""Seconds after which a peer is told again, which renews the consent and finds new boards."""
_RETRY_FIRST_S: Final = 3
"""Delay after a failed request. It doubles up to `_REFRESH_S`, since old nodes always fail."""


class _Delivery(NamedTuple):
    """The latest attempt to tell one peer, on the connection that began at `connected_s`."""

    connected_s: float
    offer_ids: tuple[str, ...]
    next_s: float
    retry_s: float
    origin: str | None


class BoardConsent:
    """Stores the user's consent, and keeps all connected peers informed of it.

    A node whose user has never put an offer on a board sends nothing.
    """

    def __init__(self, path: Path, network: Network) -> None:
        self._file = PrivateFile[tuple[HexText, ...]](path, tuple[HexText, ...], ())
        self._network = network
        self._is_used = _state_files.exists(path)
        self._deliveries: dict[PeerId, _Delivery] = {}
        self._wakeup = _wakeups.Wakeup()

    def offer_ids(self) -> tuple[str, ...]:
        """Return the original ids in hex of the offers that boards may show."""
        return self._file.read()

    def replace(self, offer_ids: tuple[str, ...]) -> None:
        """Save the consent. Peers are told in the background."""
        self._file.write(offer_ids)
        self._is_used = True
        self._wakeup.set()

    def origins(self) -> set[str]:
        """Return the origins of the boards that connected peers have reported."""
        return {delivery.origin for delivery in self._deliveries.values() if delivery.origin}

    async def run(self) -> None:
        """Tell each peer when it connects and when the consent changes, until cancelled."""
        while not self._is_used:
            await self._wakeup.wait()
        on_peers = _wakeups.network_changes(self._network).on_peers
        with _subscriptions.subscribed(self._wakeup.set, [on_peers]):
            while True:
                await self._tell_all()
                times_s = (delivery.next_s for delivery in self._deliveries.values())
                await self._wakeup.wait(min(times_s, default=math.inf))

    async def _tell_all(self) -> None:
        connected = self._network.connected_since()
        self._deliveries = {
            peer: delivery
            for peer, delivery in self._deliveries.items()
            if delivery.connected_s == connected.get(peer)
        }
        async with trio.open_nursery() as nursery:
            for peer, connected_s in connected.items():
                nursery.start_soon(self._tell_if_due, peer, connected_s)

    async def _tell_if_due(self, peer: PeerId, connected_s: float) -> None:
        offer_ids, now_s, last = self.offer_ids(), trio.current_time(), self._deliveries.get(peer)
        if last is not None and last.offer_ids != offer_ids:
            last = None
        if last is not None and now_s < last.next_s:
            return
        try:
            origin = await send_consent(self._network, peer, offer_ids)
        except RemoteError as error:
            log.debug("could not send the board consent to %s: %s", peer, error)
            retry_s = min(2 * last.retry_s, _REFRESH_S) if last else _RETRY_FIRST_S
            delivery = _Delivery(connected_s, offer_ids, now_s + retry_s, retry_s, None)
        else:
            delivery = _Delivery(connected_s, offer_ids, now_s + _REFRESH_S, _RETRY_FIRST_S, origin)
        self._deliveries[peer] = delivery
