"""API routes with which the operator sets up guest hosting and manages guests."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING, Annotated, TypedDict

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.guest_hosting._tunnel import api as _tunnel_api
from passby.node.features.guest_hosting.hosting_settings import (
    HostingChoices,
    _preview,
    local_ports,
    turn_hosting_on,
)
from passby.node.features.guest_hosting.responses import (
    GuestSignInLink,
    HostingState,
    HostingStatus,
    RemovedGuest,
)
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import managed_domain, usable_guests_origin
from passby.node.home.tls_certificate import guests_origin
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.guest_hosting.certificate_renewal import CertificateRenewal
    from passby.node.features.guest_hosting.https_diagnosis import Finding
    from passby.node.home.config import Config
    from passby.node.home.guest_address import Validity
    from passby.node.network.subnets import Address

_Text = Annotated[str, Meta(max_length=500)]


class _PassedOn(TypedDict):
    """The result of passing a sign-up on.

    Attributes:
        link: A sign-up link of another node, or null if none has room.
    """

    link: str | None


class HostingFeature(NodeFeature):
    """Turns guest hosting on and off, and keeps the certificate of its domain valid."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.guest_hosting.guest_store import Guests

        self._node, self._home, self._guests = node, Home(node.home), Guests(node.home)
        config = node.config()
        if config.guests != "off":
            from passby.node.features.guest_hosting._domain_change.switch import follow_address

            follow_address(node)
        self._started_with = _hosting_settings(config)
        self._renewal: CertificateRenewal | None = None
        if managed_domain(config):
            from passby.node.features.guest_hosting import certificate_renewal

            self._renewal = certificate_renewal.CertificateRenewal(node.home, config)
            front = node.feature(_tunnel_api.TunnelFrontFeature).front
            self._renewal.ask_member = front.challenge_response
            node.tasks["certificate renewal"] = self._renewal.run
            node.health.checks["hosting"] = self._renewal.health
            self._renewal.observed_ip = self._observed_ip
            self._renewal.on_outage = self._notify_operator

    def _observed_ip(self) -> Address | None:
        result = self._node.participant.reachability.found
        return result.address if result else None

    def _notify_operator(self, finding: Finding, validity: Validity) -> None:
        """Notify of a problem once a day. Let's Encrypt sends no expiry emails."""
        from passby.node.notifications.notice_store import Notice, notice_id, shortened

        now = datetime.now(UTC)
        with use_catalogue(self._node.spoken):
            if now >= validity.ends:
                summary = _("Your guests can't connect, because the HTTPS certificate has expired.")
            elif now >= validity.renews:
                summary = _(
                    "Your guests' HTTPS certificate couldn't be renewed. It expires on {day}.",
                    day=f"{validity.ends:%Y-%m-%d}",
                )
            else:
                summary = _("Your guests may be unable to connect.")
            text = shortened(f"{summary} {finding.text()}")
        self._node.notices.add(
            Notice(
                notice_id("hosting", finding.kind, f"{now:%Y-%m-%d}"),
                "hosting",
                text,
                self._node.participant.clock(),
                link="/hosting",
                command="passby community host status",
            )
        )

    @route("GET /v1/hosting")
    async def status(self) -> HostingStatus:
        """Return the status of guest hosting and of its HTTPS certificate."""
        from passby.node.features.guest_hosting._domain_change.impact import address_change
        from passby.node.features.guest_hosting._domain_change.switch import former_addresses
        from passby.node.features.guest_hosting._failover.files import at_risk

        config = self._home.config()
        renewal = None if self._needs_restart(config) else self._renewal
        validity = renewal.validity() if renewal else None
        url, ports = usable_guests_origin(self._home.path, config), local_ports(config)
        findings = renewal.findings if renewal and not renewal.is_busy else []
        return {
            "state": self._state(config, url),
            "url": url,
            "domain": managed_domain(config),
            "certificate": {"renews_ms": _ms(validity.renews), "until_ms": _ms(validity.ends)}
            if validity
            else None,
            "retry_ms": _ms(renewal.retry_at) if renewal and renewal.retry_at else None,
            "problems": [finding.as_json() for finding in findings],
            "http_port": ports.http,
            "https_port": ports.https,
            "open": config.guests_open,
            "board": config.guests_board,
            "guests": self._guests.to_run(),
            "at_risk": at_risk(self._guests),
            "address_change": address_change(self._home.path, config),
            "former_addresses": former_addresses(self._home.path, config),
        }

    def _state(self, config: Config, url: str | None) -> HostingState:
        if self._needs_restart(config):
            return "restart_needed"
        if config.guests == "off":
            return "off"
        if self._renewal is None:
            return "ready" if url else "local"
        if self._renewal.is_busy:
            return "starting"
        is_down = any(finding.kind == "gateway" for finding in self._renewal.findings)
        return "failed" if is_down or url is None else "ready"

    def _needs_restart(self, config: Config) -> bool:
        return _hosting_settings(config) != self._started_with

    @route("POST /v1/hosting")
    async def turn_on(
        self,
        *,
        domain: _Text | None = None,
        agree_tos: bool = False,
        email: _Text | None = None,
        acme_directory: _Text | None = None,
        acme_ca_file: _Text | None = None,
        link: _Text | None = None,
        open: bool | None = None,
        board: bool | None = None,
        dry_run: bool = False,
    ) -> HostingStatus:
        """Turn guest hosting on, or change its settings. If any have changed, the node restarts.

        An omitted field keeps its value, and an empty one is reset. Poll `GET /v1/hosting` until
        the state is neither `restart_needed` nor `starting`.

        Args:
            domain: The domain name for guests. The node obtains and renews its certificate.
            agree_tos: True to agree to the certificate authority's terms of service. Required for
                `domain`, once per authority.
            email: A contact address for the certificate authority.
            acme_directory: The authority's ACME directory URL. The default is Let's Encrypt.
            acme_ca_file: The path of a PEM file with the root certificate that verifies that URL.
            link: Instead of `domain`, the HTTPS address of your own reverse proxy.
            open: True lets anyone sign up. False admits only people with an invite.
            board: True shows visitors a public board of the listings whose owners agree.
            dry_run: True changes nothing, and reports in `address_change` which guests a new
                `domain` or `link` would lock out.

        Raises:
            UsageError: a field is invalid, or `agree_tos` is missing.
        """
        from passby.node.features.guest_hosting._domain_change.impact import address_change

        choices = HostingChoices(
            domain, agree_tos, email, acme_directory, acme_ca_file, link, open=open, board=board
        )
        if dry_run:
            change = address_change(self._home.path, _preview(self._home, choices))
            return {**await self.status(), "address_change": change}
        turn_hosting_on(self._home, choices)
        return await self.check()

    @route("POST /v1/hosting/off")
    async def turn_off(self) -> HostingStatus:
        """Stop hosting guests, and restart the node. Their data and the certificate are kept."""
        self._home.change_setting("guests", "off")
        return await self.check()

    @route("POST /v1/hosting/check")
    async def check(self) -> HostingStatus:
        """Check the HTTPS address again now, and order a certificate if one is due.

        If the hosting settings have changed, the node restarts to apply them.
        """
        if self._needs_restart(self._home.config()):
            self._node.restart()
        elif self._renewal is not None:
            self._renewal.retry()
        return await self.status()

    @route("POST /v1/hosting/sign-in")
    async def sign_in_link(self, name: _Text) -> GuestSignInLink:
        """Create a sign-in link for a guest who has a new phone or has been signed out.

        Args:
            name: The guest's name, as listed by `GET /v1/hosting`.
        """
        import trio

        from passby.node.features.guest_hosting.guest_admin import sign_in_path

        config = self._home.config()
        if name not in self._guests.to_run():
            raise RefusedError(_("There is no guest named {name}.", name=name))
        if config.guests == "off":
            raise RefusedError(_("Guest hosting isn't turned on yet."))
        path = await trio.to_thread.run_sync(sign_in_path, self._guests, name)
        return {"name": name, "link": (guests_origin(config) or f"http://{config.guests}") + path}

    @route("POST /v1/hosting/pass-on")
    async def pass_on(
        self,
        name: _Text = "",
        *,
        invited: bool = True,
        invite: Annotated[str, Meta(max_length=4096)] = "",
    ) -> _PassedOn:
        """Get a sign-up link from another node of the community, for when this one is full.

        Args:
            name: The new guest's name.
            invited: False for a visitor, whom only a node with open sign-up accepts.
            invite: Instead of `name`, the invite of this node with which the person has come.
        """
        from passby.node.features.guest_hosting._passed_sign_ups import pass_on
        from passby.protocol._community_messages import SignUp

        return {"link": await pass_on(self._node, SignUp(name, invited, invite))}

    @route("POST /v1/hosting/remove")
    async def remove(self, name: _Text, *, erase: bool = False) -> RemovedGuest:
        """Close a guest's account, and archive or erase their data.

        This deletes their listings, cancels their open trades and ends your vouch. For a guest who
        has moved, it only frees the place. After two minutes the request fails, and the node
        finishes by itself.

        Args:
            name: The guest's name, as listed by `GET /v1/hosting`.
            erase: True deletes the data on every node of the community. This also works for a guest
                who was removed earlier.
        """
        import trio

        from passby.node.features.guest_hosting._closing import removal

        remove = partial(removal.remove, self._guests, name, _ms(datetime.now(UTC)), erase=erase)
        # The thread waits for this node's own tasks, so it must not delay a shutdown.
        archive = await trio.to_thread.run_sync(remove, abandon_on_cancel=True)
        return {"name": name, "left": str(archive or ""), "erased": archive is None}


def _hosting_settings(config: Config) -> list[object]:
    """Return the values of the settings that hosting reads when the node starts."""
    keys = (key for key in config.__struct_fields__ if key.startswith(("guests", "acme_")))
    return [getattr(config, key) for key in keys]


def _ms(moment: datetime) -> int:
    return round(moment.timestamp() * 1000)
