"""The task that obtains the certificate of the operator's domain, renews it and checks the result.

It runs in the operator's node. The gateway is another process, and picks up a new certificate file
with its next connection. The certificates of former domains are renewed too.
"""

from __future__ import annotations

import logging
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import trio

from passby.node.features.guest_hosting import _dns_diagnosis, https_diagnosis
from passby.node.features.guest_hosting._certificates import orders as _orders
from passby.node.features.guest_hosting._domain_change import history as _history
from passby.node.features.guest_hosting.challenge_server import challenge_server
from passby.node.features.guest_hosting.https_diagnosis import Finding
from passby.node.features.guest_hosting.public_ports import HTTPS_PORT, LocalPorts, listen_on
from passby.node.home.config import Config
from passby.node.home.guest_address import Validity, certificate_path, validity_of
from passby.node.network.subnets import Address
from passby.protocol.i18n import gettext as _

log = logging.getLogger(__name__)
_FORMER_FAILURES_MAX: Final = 120
"""Consecutive failed orders, about a month's, after which a former domain counts as given up."""
_CHECK_EVERY_S: Final = 300
"""Seconds between checks of the expiry date and of port 443. They don't contact the authority."""
_PROBE_TIMEOUT_S: Final = 5
_GATEWAY_START_S: Final = 90
"""Seconds to wait for the gateway, which may first have to stop the previous guests' nodes."""
_GATEWAY_POLL_S: Final = 0.5


class CertificateRenewal:
    """Keeps a valid certificate for `config.guests_domain` in the data directory `home`.

    Attributes:
        is_busy: whether the first check, or one requested with `retry`, is still in progress.
        findings: the problems that the latest check found.
        retry_at: when a failed order is repeated, or None if the latest order did not fail.
    """

    def __init__(self, home: Path, config: Config) -> None:
        assert config.guests_domain is not None
        self._domain = config.guests_domain
        self._path = certificate_path(home, config)
        self._ports = LocalPorts.of(config.guests)
        self._responses: dict[str, str] = {}
        self._orders = _orders.Orders(home, config, home / "certificate-orders.json")
        self._former = {
            name: _orders.Orders(home, order, certificate_path(home, order).with_suffix(".json"))
            for name, order in _history.AddressHistory(home).former_domains(config).items()
        }
        self._order_findings: list[Finding] = []
        self._wake = trio.Event()
        self.ask_member: Callable[[str, str], Awaitable[str | None]] | None = None
        """Answers challenges for the subdomains of tunnels. See `challenge_server`."""
        self.is_busy = True
        self.findings: list[Finding] = []
        self.retry_at: datetime | None = None
        self.observed_ip: Callable[[], Address | None] = lambda: None
        """Returns the IP address at which peers see this node, if it is known."""
        self.on_outage: Callable[[Finding, Validity], None] = lambda _finding, _validity: None
        """Called after each check that finds a problem, once there is a certificate."""

    def validity(self) -> Validity | None:
        """Return the validity of the stored certificate, or None if there is none."""
        return validity_of(self._path)

    def health(self) -> tuple[bool, str, str]:
        """Return `(ok, detail, repair hint)` for `passby doctor`.

        A failed test of port 443 passes, because many routers block that test although guests can
        connect.
        """
        hint = _("Try again: {command}", command="passby community host on")
        if outage := self._outage():
            return False, outage.text(), hint
        validity = self.validity()
        if validity is None:
            return True, _("Setting up {domain}…", domain=self._domain), ""
        day = f"{validity.ends:%Y-%m-%d}"
        return True, _("for {names}, valid until {day}", names=self._domain, day=day), ""

    def retry(self) -> None:
        """Check again now. This orders a certificate only if one is due and allowed."""
        if not self.is_busy:
            self.is_busy, self.retry_at = True, None
            for orders in (self._orders, *self._former.values()):
                orders.is_requested = True
            self._wake.set()

    async def run(self) -> None:
        """Check and renew the certificate until cancelled."""
        while True:
            self._wake = trio.Event()
            # Bind again in each round, because port 80 may have become available.
            async with challenge_server(
                self._domain, self._ports, self._responses, self._answer_other_host
            ) as bind_errors:
                await self._order_if_due(bind_errors)
                self.findings = [*self._order_findings, *await self._check_https()]
                self.is_busy = self._wake.is_set()
                self._report_outage()
                await self._renew_former()
                with trio.move_on_after(_CHECK_EVERY_S):
                    await self._wake.wait()

    async def _answer_other_host(self, host: str, path: str) -> str | None:
        if former := self._former.get(host):
            # Without a certificate, plain HTTP had better redirect to the current domain.
            return "" if former.has_valid_certificate() else None
        return await self.ask_member(host, path) if self.ask_member else None

    async def _renew_former(self) -> None:
        for orders in self._former.values():
            is_wanted = orders.is_requested or orders.backoff.failures < _FORMER_FAILURES_MAX
            if is_wanted and await orders.is_due():
                await orders.order_if_allowed(self._responses)

    async def _order_if_due(self, bind_errors: dict[int, OSError]) -> None:
        if not await self._orders.is_due():
            self._order_findings, self.retry_at = [], None
            return
        await self._orders.order_if_allowed(self._responses)
        self.retry_at = self._orders.next_attempt()
        if (error := self._orders.backoff.error()) is None:
            self._order_findings = []
            return
        addresses = await _resolve(self._domain)
        self._order_findings = https_diagnosis.of_order(
            error, self._domain, addresses, self._ports, bind_errors
        )
        if self._order_findings[0].kind == "port_80":
            self._order_findings[:0] = self._outdated_dns(addresses)

    def _outdated_dns(self, addresses: list[str]) -> list[Finding]:
        return _dns_diagnosis.of_addresses(self._domain, addresses, self.observed_ip())

    def _report_outage(self) -> None:
        """Report a problem, except during the first setup, which the operator is watching."""
        outage, validity = self._outage(), self.validity()
        if outage is not None and validity is not None:
            self.on_outage(outage, validity)

    def _outage(self) -> Finding | None:
        return next((finding for finding in self.findings if finding.kind != "port_443"), None)

    async def _check_https(self) -> list[Finding]:
        """Connect to the domain as a guest would, and explain a failure."""
        ports = self._ports
        if self.validity() is None:
            return []
        with trio.move_on_after(_GATEWAY_START_S) as startup:
            while not await self._presents_certificate(ports.loopback, ports.https):  # noqa: ASYNC110 - another process
                await trio.sleep(_GATEWAY_POLL_S)
        if startup.cancelled_caught:
            return [https_diagnosis.gateway_down(ports)]
        if await self._presents_certificate(self._domain, HTTPS_PORT):
            return []
        bind_error = None
        if not await self._presents_certificate(ports.loopback, HTTPS_PORT):
            try:
                for listener in listen_on(ports.host, HTTPS_PORT):
                    listener.close()
            except OSError as error:
                bind_error = error
            else:  # the port has just become available, and the gateway is about to take it
                await trio.sleep(_PROBE_TIMEOUT_S)
                if await self._presents_certificate(self._domain, HTTPS_PORT):
                    return []
        addresses = await _resolve(self._domain)
        return self._outdated_dns(addresses) or https_diagnosis.of_probe(
            self._domain, addresses, ports, bind_error
        )

    async def _presents_certificate(self, host: str, port: int) -> bool:
        """Return whether the TLS server at this address presents exactly the stored certificate."""
        # Comparing the certificate replaces chain validation, and also works for a private CA.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with trio.move_on_after(_PROBE_TIMEOUT_S), suppress(OSError, trio.BrokenResourceError):
            async with await trio.open_tcp_stream(host, port) as connection:
                stream = trio.SSLStream(connection, context, server_hostname=self._domain)
                await stream.do_handshake()
                presented = ssl.DER_cert_to_PEM_cert(stream.getpeercert(binary_form=True) or b"")
                return "".join(presented.split()) in "".join(self._path.read_text("ascii").split())
        return False


async def _resolve(domain: str) -> list[str]:
    """Return the IP addresses of a domain, or [] if the lookup fails."""
    with trio.move_on_after(_PROBE_TIMEOUT_S), suppress(OSError):
        results = await trio.socket.getaddrinfo(domain, HTTPS_PORT, type=trio.socket.SOCK_STREAM)
        return sorted({str(result[4][0]) for result in results})
    return []
