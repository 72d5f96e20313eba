"""Orders one domain's certificate when it is due and the authority's limits allow it."""

from __future__ import annotations

import logging
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import trio

from passby.node.features.guest_hosting._order_backoff import OrderBackoff
from passby.node.features.guest_hosting.acme_order import (
    OrderError,
    _suggested_renewal,
    order_certificate,
)
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.config import Config
from passby.node.home.guest_address import certificate_path, validity_of
from passby.protocol.errors import LocalError

log = logging.getLogger(__name__)
_ASK_AUTHORITY_EVERY: Final = timedelta(hours=12)
"""Interval between requests for a suggested renewal time, as Let's Encrypt recommends."""


class Orders:
    """The orders for `config.guests_domain`. Their failures are stored at `backoff_path`.

    Attributes:
        is_requested: whether the operator has asked for an attempt. A request that comes too early
            for the authority's limits stays pending.
    """

    def __init__(self, home: Path, config: Config, backoff_path: Path) -> None:
        self._home, self._config = home, config
        self._backoff_file = PrivateFile(backoff_path, OrderBackoff, OrderBackoff())
        self.backoff = self._backoff_file.read().under(config)
        self.is_requested = False
        self._asked_at: datetime | None = None
        self._suggested: datetime | None = None

    def has_valid_certificate(self) -> bool:
        validity = validity_of(certificate_path(self._home, self._config))
        return validity is not None and datetime.now(UTC) < validity.ends

    async def is_due(self) -> bool:
        """Return whether to order a certificate. The authority can bring a renewal forward."""
        now, validity = datetime.now(UTC), validity_of(certificate_path(self._home, self._config))
        if validity is None or now >= validity.renews:
            return True
        if self._asked_at is None or abs(now - self._asked_at) >= _ASK_AUTHORITY_EVERY:
            self._asked_at = now
            suggested = await trio.to_thread.run_sync(
                _suggested_renewal, self._home, self._config, abandon_on_cancel=True
            )
            self._suggested = suggested or self._suggested
        return self._suggested is not None and now >= self._suggested

    def next_attempt(self) -> datetime | None:
        """Return when the next order may be placed, or None if that is now."""
        return self.backoff.next_attempt(datetime.now(UTC), is_requested=self.is_requested)

    async def order_if_allowed(self, responses: dict[str, str]) -> None:
        """Place an order, whose challenges the caller must serve from `responses`."""
        if self.next_attempt():
            return
        self.is_requested, domain = False, self._config.guests_domain
        try:
            await trio.to_thread.run_sync(
                order_certificate, self._home, self._config, responses, abandon_on_cancel=True
            )
        except OrderError as error:
            log.warning("could not get a certificate for %s: %s", domain, error)
            self.backoff = self.backoff.after(error, datetime.now(UTC))
        else:
            log.info("got a certificate for %s", domain)
            self.backoff = OrderBackoff().under(self._config)
            self._asked_at, self._suggested = datetime.now(UTC), None
        try:
            self._backoff_file.write(self.backoff)
        except LocalError as error:
            log.warning("could not save the time of the next certificate order: %s", error)
