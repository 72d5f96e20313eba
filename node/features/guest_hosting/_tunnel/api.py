"""API routes for using a tunnel, and for offering tunnels to members."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from passby.node.feature import NodeFeature, route
from passby.node.features.guest_hosting._tunnel.responses import (
    TunnelFront,
    TunnelFronts,
    TunnelMember,
    TunnelService,
    TunnelState,
    TunnelStatus,
)
from passby.node.home.guest_address import managed_domain
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.guest_hosting._tunnel.front import Decision
    from passby.node.home.guest_address import Validity

_Id = Annotated[str, Meta(max_length=64)]
_DAY_MS: Final = 24 * 3_600_000
_QUERY_WITHIN_S: Final = 3
"""Seconds for which a page waits to learn which peers offer a tunnel."""


def _notify_daily(node: Service, text: str, link: str, command: str) -> None:
    from passby.node.notifications.notice_store import Notice, notice_id

    now_ms = node.participant.clock()
    key = notice_id("tunnel", link, str(now_ms // _DAY_MS))
    node.notices.add(Notice(key, "hosting", text, now_ms, link=link, command=command))


def _notify_pending(node: Service) -> None:
    """Tell the operator that there are requests. Anyone can make them, so none is named."""
    with use_catalogue(node.spoken):
        text = _("Someone has asked to reach their node through yours when away from home.")
    _notify_daily(node, text, "/hosting/tunnels", "passby community host tunnels")


class TunnelFeature(NodeFeature):
    """Makes this node's web app reachable through a community node."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.guest_hosting._tunnel.member import Member
        from passby.node.trust._join_hooks import JoinHooks

        self._node, self._member = node, Member(node)
        node.tasks["tunnel"] = self._member.run
        self._member.on_renewal_failed = self._notify_failed_renewal
        node.passes.away_origin = self._member.origin
        node.participant.part(JoinHooks).on_left(self._on_left)
        self._update_health_check()

    def _notify_failed_renewal(self, validity: Validity) -> None:
        with use_catalogue(self._node.spoken):
            text = _(
                "The certificate for using passby away from home couldn't be renewed. Its last day"
                " is {day}. Check the settings on your computer.",
                day=f"{validity.ends:%Y-%m-%d}",
            )
        _notify_daily(self._node, text, "/node/phone/away", "passby doctor")

    async def _on_left(self, community: str) -> None:
        if community == self._member.choice.peer:
            self.turn_off()

    def _update_health_check(self) -> None:
        self._node.health.checks.pop("tunnel", None)
        if self._member.choice.peer:
            self._node.health.checks["tunnel"] = self._health

    def _health(self) -> tuple[bool, str, str]:
        status = self.status()
        text = f"{status['problem']} {status['detail']}".strip() or status["host"] or ""
        return not status["problem"], text, ""

    @route("GET /v1/tunnel")
    def status(self) -> TunnelStatus:
        """Return whether phones can reach this node away from home, and at which address."""
        member, choice, state = self._member, self._member.choice, self._state()
        return {
            "state": state,
            "front": {"peer_id": choice.peer, "name": choice.name, "domain": choice.domain}
            if choice.peer
            else None,
            "host": member.host if choice.peer else None,
            "url": member.origin(),
            "until_ms": round(member.validity.ends.timestamp() * 1000) if member.validity else None,
            "problem": self._problem(state),
            "detail": member.order_error.detail if member.order_error else "",
        }

    def _state(self) -> TunnelState:
        from passby.node.features.guest_hosting._tunnel.wire import Status

        member = self._member
        if not member.choice.peer:
            return "off"
        if not member.has_web_app:
            return "failed"
        if member.status is None:
            return "starting" if member.is_starting else "offline"
        if member.status is Status.OPEN:
            return "ready" if member.origin() else "failed" if member.order_error else "starting"
        states: dict[Status, TunnelState] = {
            Status.PENDING: "pending",
            Status.REFUSED: "refused",
            Status.IN_USE: "in_use",
        }
        return states.get(member.status, "unavailable")

    def _problem(self, state: TunnelState) -> str:
        from passby.node.features.guest_hosting.acme_order import Cause
        from passby.node.features.guest_hosting.https_diagnosis import _other_cause

        choice, error = self._member.choice, self._member.order_error
        if choice.peer and not self._member.has_web_app:
            return _("The web app is turned off on this node.")
        name = choice.name
        problems = {
            "offline": _("Can't reach {name} right now. passby will keep trying.", name=name),
            "pending": _("Waiting for {name} to approve you.", name=name),
            "refused": _("{name} has declined your request.", name=name),
            "in_use": _("Another of your computers is using this address. Turn it off there."),
            "unavailable": _("{name} no longer offers this service.", name=name),
        }
        if state in problems or error is None:
            return problems.get(state, "")
        if error.cause in {Cause.DNS, Cause.CONNECTION, Cause.WRONG_SERVER}:
            return _(
                "The certificate authority couldn't reach your address. Ask {name} to check the DNS"
                " record for *.{domain}.",
                name=name,
                domain=choice.domain,
            )
        return _other_cause(error.cause)[1]

    @route("GET /v1/tunnel/fronts")
    async def fronts(self) -> TunnelFronts:
        """List the connected communities and trusted neighbours that offer a tunnel."""
        import trio

        from passby.node.features.guest_hosting._tunnel import wire
        from passby.node.network.rpc import ask

        network, fronts = self._node.participant.network, list[TunnelFront]()

        async def query(peer: str, name: str) -> None:
            with suppress(RemoteError):
                request = wire.framed(b"")
                payload = await ask(
                    network, peer, wire.REGISTER_PROTOCOL, request, wire.MESSAGE_MAX
                )
                if domain := wire.Response.parse(payload).domain:
                    fronts.append({"peer_id": peer, "name": name or domain, "domain": domain})

        with trio.move_on_after(_QUERY_WITHIN_S):
            async with trio.open_nursery() as nursery:
                for peer, name in self._candidates().items():
                    nursery.start_soon(query, peer, name)
        return {"fronts": sorted(fronts, key=lambda front: front["domain"])}

    def _candidates(self) -> dict[str, str]:
        """Return the names of the connected peers that the user has joined or trusts."""
        from passby.protocol.community_link import CommunityLink

        node, names = self._node.participant, dict[str, str]()
        connected = node.network.connected_since()
        for peer in connected:
            if (author := node.peer_identities.of(peer)) and node.web_of_trust.has(author):
                names[peer] = node.names.of(author) or ""
        for entry in self._node.config().bootstrap:
            with suppress(UsageError):
                link = CommunityLink.parse(entry)
                if link.peer_id in connected:
                    names[link.peer_id] = link.name
        return names

    @route("POST /v1/tunnel")
    async def turn_on(self, front: _Id, *, agree_tos: bool = False) -> TunnelStatus:
        """Make the web app reachable through a community node, and order a certificate.

        The operator of that node could impersonate your site. Poll `GET /v1/tunnel` while the state
        is `starting`, then create a sign-in link with `POST /v1/page` and the scope `away`.

        Args:
            front: The community node's peer id, from `GET /v1/tunnel/fronts`.
            agree_tos: True to agree to the terms of the certificate authority in `acme_directory`.

        Raises:
            UsageError: `agree_tos` is missing.
            RefusedError: that node is not connected or offers no tunnel, the web app is turned off,
                or this is a trip device.
        """
        from passby.node.features.guest_hosting._tunnel.member import Choice, dialled_addresses

        node, directory = self._node.participant, self._node.settings.acme_directory
        if node.identity.trip:
            raise RefusedError(_("This isn't available on a trip device."))
        if not self._member.has_web_app:
            raise RefusedError(
                _("The web app is turned off on this node."),
                _("To turn it on: passby config set web_listen 127.0.0.1:4480"),
            )
        if not agree_tos and self._member.choice.agreed != directory:
            raise UsageError(_("Please agree to the certificate authority's terms."))
        offers = {offer["peer_id"]: offer for offer in (await self.fronts())["fronts"]}
        connection = node.network.peers().get(front)
        if front not in offers or connection is None:
            raise RefusedError(_("That community node isn't available right now."))
        addresses = dialled_addresses(front, connection.addresses if connection.outbound else ())
        offer = offers[front]
        self._member.choose(Choice(front, offer["name"], offer["domain"], addresses, directory))
        self._update_health_check()
        return self.status()

    @route("POST /v1/tunnel/off")
    def turn_off(self) -> TunnelStatus:
        """Stop using the tunnel, and revoke the sessions, links and position tokens for it."""
        from passby.node.features.guest_hosting._tunnel.member import Choice

        self._member.choose(Choice())
        self._update_health_check()
        return self.status()


class TunnelFrontFeature(NodeFeature):
    """Lets members reach their own nodes through this node's domain."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.guest_hosting._tunnel.front import Front

        self._names = node.participant.names
        self.front = Front(node.participant, node.home, managed_domain(node.config()))
        self.front.on_pending = partial(_notify_pending, node)
        if self.front.domain:
            node.tasks["tunnel front"] = self.front.run

    @route("GET /v1/hosting/tunnels")
    async def show(self) -> TunnelService:
        """Return whether this node offers tunnels, and who uses or has requested one."""
        from passby.node.features.guest_hosting._tunnel.wire import Status

        front, policy = self.front, self.front.policy.read()
        decided = {decision.root for decision in policy.decisions}
        statuses: dict[bytes, set[Status]] = {}
        for registration in front.registrations.values():
            statuses.setdefault(registration.certificate.root, set()).add(registration.status)
        members: list[TunnelMember] = []
        for member_id, person in self._people().items():
            current = statuses.get(person.root, set())
            is_pending = person.root not in decided and current == {Status.PENDING}
            members.append(
                {
                    "id": member_id,
                    "name": person.name or _("A neighbour"),
                    "state": "pending"
                    if is_pending
                    else "approved"
                    if person.is_approved
                    else "refused",
                    "connected": Status.OPEN in current,
                }
            )
        members.sort(key=lambda member: (member["state"] != "pending", member["name"]))
        return {
            "on": policy.is_on and bool(front.domain),
            "domain": front.domain,
            "members": members,
        }

    def _people(self) -> dict[str, Decision]:
        """Return the stored or the current decision about each person, by member id."""
        from passby.node.features.guest_hosting._tunnel.front import Decision
        from passby.node.features.guest_hosting._tunnel.wire import Status, host_name

        front = self.front
        registered = [
            Decision(
                registration.certificate.root,
                self._names.of(registration.certificate.device) or "",
                registration.status is not Status.REFUSED,
            )
            for registration in front.registrations.values()
        ]
        return {
            host_name(person.root, front.domain or "").partition(".")[0]: person
            for person in (*registered, *front.policy.read().decisions)
        }

    @route("POST /v1/hosting/tunnels")
    async def turn(self, *, on: bool) -> TunnelService:
        """Start or stop offering tunnels. Every subdomain must resolve to this computer.

        Args:
            on: True to offer tunnels to the people whom you have vouched for or approve.

        Raises:
            RefusedError: the node does not manage a domain for guests.
        """
        if on and self.front.domain is None:
            raise RefusedError(
                _("Turn on guest hosting with a domain name first."),
                "passby community host on --domain market.example.org --agree-tos",
            )
        self.front.change(replace(self.front.policy.read(), is_on=on))
        return await self.show()

    @route("POST /v1/hosting/tunnels/{id}")
    async def decide(self, id: _Id, *, approve: bool) -> TunnelService:
        """Approve or refuse a member. An approved member can serve anything under your domain.

        Args:
            id: The member's id, from `GET /v1/hosting/tunnels`.
            approve: False also closes an open tunnel.
        """
        person, policy = self._people().get(id), self.front.policy.read()
        if person is None:
            raise RefusedError(_("Nobody with this ID has asked for an address."))
        others = (decision for decision in policy.decisions if decision.root != person.root)
        self.front.change(
            replace(policy, decisions=(*others, replace(person, is_approved=approve)))
        )
        return await self.show()
