"""The client and server of the community protocol."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Any, Literal, TypeVar

import trio

from passby.node._community import Community
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import ask, read_framed
from passby.node.participant import Participant
from passby.protocol import _community_messages as wire
from passby.protocol.errors import LocalError, RemoteError

_Role = Literal["anyone", "partner", "guest"]
_R = TypeVar("_R", bound=wire.Request)

log = logging.getLogger(__name__)


async def call(network: Network, peer: PeerId, request: wire.Request, response_type: Any) -> Any:
    """Return a peer's response, or None if it has refused. Raises `RemoteError`."""
    data = await ask(network, peer, wire.COMMUNITY_PROTOCOL, wire.framed(request), wire.MESSAGE_MAX)
    return wire.parse(data, response_type)


class Server:
    """Passes each request to its handler, if the peer has the role that it requires."""

    def __init__(self, node: Participant) -> None:
        self._identities, self._community = node.peer_identities, node.part(Community)
        self._handlers: dict[type, tuple[_Role, Callable[[PeerId, Any], Awaitable[object]]]] = {}
        node.network.handle(wire.COMMUNITY_PROTOCOL, self._serve)

    def handle(
        self, kind: type[_R], role: _Role, handler: Callable[[PeerId, _R], Awaitable[object]]
    ) -> None:
        self._handlers[kind] = role, handler

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            try:
                await stream.send_all(wire.framed(await self._respond(stream)))
            except LocalError as error:
                log.warning("could not serve a request from the community: %s", error)

    async def _respond(self, stream: Stream) -> object:
        role = await self._role_of(stream.peer)
        size_max = wire.STRANGER_MESSAGE_MAX if role == "anyone" else wire.MESSAGE_MAX
        try:
            request = wire.parse(await read_framed(stream, size_max), wire.AnyRequest)
        except RemoteError:  # no penalty: a removed node does not know its new limit yet
            return None
        required, handler = self._handlers.get(type(request), (None, None))
        if handler is None or required not in ("anyone", role):
            return None
        return await handler(stream.peer, request)

    async def _role_of(self, peer: PeerId) -> _Role:
        if self._community.is_partner(peer):
            return "partner"
        if guests := self._community.guests():
            await self._identities.prove(peer)
        return "guest" if self._identities.of(peer) in guests else "anyone"
