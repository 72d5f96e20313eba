"""Keeps this node in contact with its partners, the other nodes of its community."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

import trio

from passby.node._community import Community
from passby.node.callbacks import Callbacks
from passby.node.features.community_node._partner_users import PartnerUsers
from passby.node.features.community_node._roster import Roster
from passby.node.features.community_node._rpc import Server, call
from passby.node.network._uptime import Uptime
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import PeerId
from passby.node.participant import Participant
from passby.protocol._community_messages import Hello
from passby.protocol.errors import LocalError, RemoteError

_ROUND_S: Final = 20
"""Seconds between greetings while nothing changes."""
_PAUSE_S: Final = 1
"""Minimum seconds between rounds."""
_GREET_WITHIN_S: Final = 12
_FRESH_MS: Final = 60_000
"""Age at which a contact says nothing any more, as after the machine was suspended."""

log = logging.getLogger(__name__)


class _Contact(NamedTuple):
    at_ms: int
    is_online: bool
    free_places: int = 0


class Partners:
    """Greets each listed node regularly. `describe` returns this node's link and web origin."""

    def __init__(
        self,
        node: Participant,
        server: Server,
        roster: Roster,
        users: PartnerUsers,
        describe: Callable[[], Awaitable[tuple[str, str]]],
    ) -> None:
        self.roster, self.users = roster, users
        self.on_contact = Callbacks[Callable[[PeerId], None]]()
        """Called with a partner that has just answered."""
        self.answered_ms = node.clock()
        """When a partner last answered, or else when this node started."""
        self._node, self._describe, self._uptime = node, describe, node.part(Uptime)
        self._own_origin = ""
        self._contacts: dict[PeerId, _Contact] = {}
        self._wakeup = trio.Event()
        self._community = node.part(Community)
        self._community.is_partner = self._is_listed
        node.replication.on_introduced(self._introduced)
        server.handle(Hello, "partner", self._serve_hello)

    def _is_listed(self, peer: PeerId) -> bool:
        return self._uptime.is_community_node and peer in self.roster.listed()

    def _introduced(self, peer: PeerId, _author: bytes | None) -> None:
        if self._is_listed(peer):
            self.wake()

    def wake(self) -> None:
        """Start the next round now."""
        self._wakeup.set()

    def active(self) -> list[PeerId]:
        """Return the mutual partners, or none while the community services are off."""
        return list(filter(self._is_listed, self.roster.mutual()))

    def online(self) -> list[PeerId]:
        """Return the partners that have answered the latest greeting."""
        contacts = self._contacts
        return [peer for peer in self.active() if peer in contacts and contacts[peer].is_online]

    def hosts(self) -> dict[PeerId, int]:
        """Return the free places of each online partner that this node's guests can move to."""
        # An origin without HTTPS is a loopback address, which serves only for a local trial.
        scheme = "http" if self._own_origin.startswith("http:") else "https"
        nodes = self.roster.mutual()
        return {
            peer: self._contacts[peer].free_places
            for peer in self.online()
            if nodes[peer].origin.startswith(scheme)
        }

    def are_checked(self) -> bool:
        """Return whether each partner has recently either answered or failed to."""
        now_ms, contacts = self._node.clock(), self._contacts
        return all(
            peer in contacts and abs(now_ms - contacts[peer].at_ms) < _FRESH_MS
            for peer in self.active()
        )

    async def run(self) -> None:
        busy: set[PeerId] = set()

        async def greet(peer: PeerId) -> None:
            await self.greet(peer)
            busy.discard(peer)

        async with trio.open_nursery() as nursery:
            while True:
                self._wakeup, listed = trio.Event(), self.roster.listed()
                self._contacts = {
                    peer: contact for peer, contact in self._contacts.items() if peer in listed
                }
                self.users.apply()
                for peer in filter(self._is_listed, sorted(listed.keys() - busy)):
                    busy.add(peer)
                    nursery.start_soon(greet, peer)
                await trio.sleep(_PAUSE_S)
                with trio.move_on_after(_ROUND_S if listed else float("inf")):
                    await self._wakeup.wait()

    async def greet(self, peer: PeerId) -> None:
        """Exchange rosters with a listed node, and record whether that has worked."""
        network, hello = self._node.network, None
        if (partner := self.roster.listed().get(peer)) is None:
            return
        try:
            with trio.fail_after(_GREET_WITHIN_S):
                await connect_first(network, partner.link.multiaddrs(), is_requested=True)
                hello = await call(network, peer, await self._hello(peer), Hello)
                await self._take(peer, hello)
                if hello is not None:
                    await self.users.send_to(peer)
        except (LocalError, RemoteError, trio.TooSlowError) as error:
            log.debug("could not greet the community node %s: %r", peer, error)
        if hello is None:
            if peer in self.online():
                log.warning("lost contact with a node of the community", extra={"peer": peer})
            self.users.forget_sent(peer)
            self._contacts[peer] = _Contact(self._node.clock(), is_online=False)
        else:
            for callback in self.on_contact:
                callback(peer)

    async def _hello(self, peer: PeerId) -> Hello:
        link, self._own_origin = await self._describe()
        revocations, free_places = self.users.revocations_for(peer), self._community.free_places()
        return Hello(link, self._own_origin, self.roster.shared(), revocations, free_places)

    async def _serve_hello(self, peer: PeerId, hello: Hello) -> Hello:
        if peer not in self.online():
            self.wake()
        await self._take(peer, hello)
        return await self._hello(peer)

    async def _take(self, peer: PeerId, hello: Hello | None) -> None:
        if hello is not None:
            # The revocations come first, because the contact allows guests to sign.
            await self._node.replication.heals.heard(hello.revocations, {})
            self.answered_ms = self._node.clock()
            self._contacts[peer] = _Contact(
                self.answered_ms, is_online=True, free_places=hello.free_places
            )
        before = self.roster.listed()
        self.roster.note_answer(peer, hello)
        if self.roster.listed() != before:
            self.users.apply()
            self.wake()
