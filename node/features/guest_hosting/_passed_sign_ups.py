"""Passes sign-ups from a full node to another node of its community."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

import trio

from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.community_node._rpc import call
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import check_space, room_at
from passby.node.network.interface import PeerId
from passby.protocol._community_messages import SignUp, SignUpPath
from passby.protocol.errors import LocalError, RemoteError

if TYPE_CHECKING:
    from passby.node.api.service import Service


class PassedSignUps:
    """Creates sign-up links for the people whom a partner has no room for."""

    def __init__(self, service: Service) -> None:
        self._service, self._guests = service, Guests(service.home)
        self._sign_up_lock = trio.Lock()
        service.feature(PartnersFeature).server.handle(SignUp, "partner", self._serve_sign_up)

    async def _serve_sign_up(self, _peer: PeerId, request: SignUp) -> str | None:
        async with self._sign_up_lock:
            with suppress(LocalError):  # this node is full too
                return await trio.to_thread.run_sync(self._sign_up_path, request)
        return None

    def _sign_up_path(self, request: SignUp) -> str | None:
        from passby.node.features.guest_hosting.signup import let_come, let_in

        guests, now_ms = self._guests, self._service.participant.clock()
        if request.invite:
            return let_in(guests, request.invite, now_ms)
        if request.is_invited:
            check_space(room_at(self._service.home))
            return f"/begin/{guests.invite(guests.free_name(request.name, now_ms), now_ms)}"
        is_open = self._service.settings.guests_open
        return let_come(guests, request.name, now_ms) if is_open else None


async def pass_on(service: Service, request: SignUp) -> str | None:
    """Return a sign-up link from the partner with the fewest guests that has room, or None."""
    partners = service.feature(PartnersFeature).partners
    origins = {peer: node.origin for peer, node in partners.roster.mutual().items()}
    hosts = filter(origins.get, partners.online())
    for peer in sorted(hosts, key=lambda peer: len(partners.users.of(peer).guests)):
        with suppress(RemoteError):
            if path := await call(service.participant.network, peer, request, SignUpPath):
                return f"{origins[peer]}{path}"
    return None
