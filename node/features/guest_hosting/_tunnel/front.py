"""The community node's side of the tunnel: admits members and forwards their connections."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from passby.node import _wakeups
from passby.node._community import Community
from passby.node.features.guest_hosting._tunnel import handover, wire
from passby.node.features.guest_hosting._tunnel.pool import Pool, Slot
from passby.node.features.guest_hosting._tunnel.wire import Response, Status
from passby.node.home.atomic_files import PrivateFile
from passby.node.network.interface import PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S, STREAM_STALL_S
from passby.node.network.rpc import ask, read_framed
from passby.node.network.token_bucket import Buckets
from passby.node.participant import Participant
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.keys import Certificate

log = logging.getLogger(__name__)
CONNECTIONS_MAX: Final = 24
"""Connections per member, enough for four browsers. With relay circuits and challenges, they must
stay below `STREAMS_PER_PEER_MAX`."""
_CHALLENGES_MAX: Final = 4
"""Concurrent challenge requests per member."""
_CONNECTIONS_PER_S: Final = 20
"""Rate of new connections from one address. Each costs a member a TLS handshake."""
_ADDRESSES_MAX: Final = 4096
_IDLE_S: Final = 120
"""Seconds without traffic after which a connection is closed. Live updates send heartbeats."""
MEMBERS_MAX: Final = 64
"""Open tunnels. Their peers are never evicted, so this must stay below `INBOUND_MAX`."""
_WAITING_MAX: Final = 32
"""Registrations that are not open, which anyone can make."""
_CLAIM_WITHIN_MS: Final = 30 * 24 * 3_600_000
"""Time after an upgrade in which members must connect to keep their address. See `Legacy`."""
_CHUNK_BYTES: Final = 32 * 1024
_BROKEN: Final = (RemoteError, OSError, trio.BrokenResourceError, trio.ClosedResourceError)


class Decision(msgspec.Struct, frozen=True):
    """The operator's decision about the person with the root key `root`, which overrides trust."""

    root: bytes
    name: str
    is_approved: bool


class Legacy(msgspec.Struct, frozen=True):
    """The members of an earlier release, which admitted the whole web of trust without a record.

    Attributes:
        devices: the web of trust at the upgrade, any of whom may have had an address.
        until_ms: the time until which those devices can claim it, by registering.
        roots: the people who have done so. They keep it while they are in the web of trust.
    """

    devices: frozenset[bytes] = frozenset()
    until_ms: int = 0
    roots: frozenset[bytes] = frozenset()


class Policy(msgspec.Struct, frozen=True):
    """Whether the operator offers tunnels, and their decisions about individual people.

    A stored policy without `legacy` was written by an earlier release.
    """

    is_on: bool = False
    decisions: tuple[Decision, ...] = ()
    legacy: Legacy | None = None


@dataclass(eq=False)
class Registration:
    """A connected member's request for a tunnel. It lasts as long as its stream."""

    peer: PeerId
    certificate: Certificate
    host: str
    status: Status = Status.PENDING
    scope: trio.CancelScope = field(default_factory=trio.CancelScope)
    pool: Pool = field(default_factory=lambda: Pool(CONNECTIONS_MAX, _IDLE_S))
    streams: trio.Semaphore = field(default_factory=lambda: trio.Semaphore(CONNECTIONS_MAX))
    """Makes a new connection wait until the one that it evicted has reset its stream."""
    challenges: trio.Semaphore = field(default_factory=lambda: trio.Semaphore(_CHALLENGES_MAX))


class Front:
    """Gives members host names under `domain`, which is None if this node manages no domain."""

    def __init__(self, node: Participant, home: Path, domain: str | None) -> None:
        self._node, self._network, self._home, self.domain = node, node.network, home, domain
        self.policy = PrivateFile(home / "tunnel-members.json", Policy, Policy())
        self.registrations: dict[PeerId, Registration] = {}
        self._rates = Buckets[str](_CONNECTIONS_PER_S, 2 * CONNECTIONS_MAX, _ADDRESSES_MAX)
        self.on_pending: Callable[[], None] = lambda: None
        """Called when a registration needs the operator's decision."""
        self._wakeup = _wakeups.Wakeup()
        node.blocked_authors.on_changed(self._wakeup.set)
        node.web_of_trust.on_changed(self._wakeup.set)
        node.chains.on_revoked(self._wakeup.set)
        node.chains.on_heads(self._on_heads)
        self._network.handle(wire.REGISTER_PROTOCOL, self._serve)

    def _on_heads(self, authors: Iterable[bytes]) -> None:
        """Review on a new vouch, or when the chain that names a member's root key arrives."""
        devices = {member.certificate.device for member in self.registrations.values()}
        if devices and not (devices | self._node.web_of_trust.own).isdisjoint(authors):
            self._wakeup.set()

    async def run(self) -> None:
        """Forward the connections that the gateway hands over, until cancelled."""
        self._upgrade_policy()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._review_on_changes)
            await handover.receive(self._home, self._forward)
            nursery.cancel_scope.cancel()

    def _upgrade_policy(self) -> None:
        node, policy = self._node, self.policy.read()
        if policy.is_on and policy.legacy is None:
            devices = frozenset((*node.web_of_trust.members(), *node.following.authors()))
            self.change(replace(policy, legacy=Legacy(devices, node.clock() + _CLAIM_WITHIN_MS)))

    def _claim_legacy_address(self, certificate: Certificate) -> None:
        policy = self.policy.read()
        legacy = policy.legacy or Legacy()
        if self._is_legacy(certificate) and certificate.root not in legacy.roots:
            legacy = replace(legacy, roots=legacy.roots | {certificate.root})
            try:
                self.policy.write(replace(policy, legacy=legacy))
            except LocalError as error:  # the next registration tries again
                log.warning("could not record a member's address: %s", error)

    def _is_legacy(self, certificate: Certificate) -> bool:
        legacy = self.policy.read().legacy or Legacy()
        may_claim = certificate.device in legacy.devices and self._node.clock() < legacy.until_ms
        return may_claim or certificate.root in legacy.roots

    async def _review_on_changes(self) -> None:
        while True:
            await self._wakeup.wait()
            self._end_outdated()

    def change(self, policy: Policy) -> None:
        """Store a new policy, and end the registrations whose status it changes."""
        self.policy.write(replace(policy, legacy=policy.legacy or Legacy()))
        self._end_outdated()

    def _end_outdated(self) -> None:
        for registration in list(self.registrations.values()):
            if self._status_of(registration) is not registration.status:
                self._end(registration)

    def _open(self, host: str) -> Registration | None:
        registrations = self.registrations.values()
        return next((r for r in registrations if r.host == host and r.status is Status.OPEN), None)

    def _status_of(self, registration: Registration) -> Status:
        node, policy, device = self._node, self.policy.read(), registration.certificate.device
        if not policy.is_on:
            return Status.OFF
        decisions = {decision.root: decision.is_approved for decision in policy.decisions}
        is_approved = decisions.get(registration.certificate.root)
        is_excluded = node.blocked_authors.has(device) or device in node.chains.sealed
        if is_excluded or is_approved is False:
            return Status.REFUSED
        if not (is_approved or self._is_trusted(registration.certificate)):
            return Status.PENDING
        holder = self._open(registration.host)
        if holder is not None:
            return Status.OPEN if holder is registration else Status.IN_USE
        open_count = sum(other.status is Status.OPEN for other in self.registrations.values())
        return Status.OPEN if open_count < MEMBERS_MAX else Status.REFUSED

    def _is_trusted(self, certificate: Certificate) -> bool:
        """Return whether a device gets an address without the operator's approval.

        A subdomain can prompt for the guests' passkeys, so the web of trust is not enough: with
        open sign-up, anyone can become a guest and vouch for their own node.
        """
        node, device, trust = self._node, certificate.device, self._node.web_of_trust
        # Trust extends only to a device's root in the ledger, since any root can certify it.
        if not trust.has(device) or node.chains.reader.person_of(device) != certificate.root:
            return False
        community = node.part(Community)
        guests = (community.guests(), community.partner_guests, community.removed_guests())
        if any(device in group for group in guests):  # the vouch for them is automatic
            return False
        return device in trust.own or self._is_legacy(certificate) or device in trust.vouched_for()

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S) as timeout:
            request = await read_framed(stream, wire.MESSAGE_MAX)
        if timeout.cancelled_caught:
            return
        if self.domain is None or not self.policy.read().is_on:
            await stream.send_all(Response(Status.OFF).encode())
            return
        if not request:
            await stream.send_all(Response(Status.OPEN, self.domain).encode())
            return
        certificate = Certificate.parse(request)
        await self._node.peer_identities.prove(stream.peer)
        if self._node.peer_identities.of(stream.peer) != certificate.device:
            raise RemoteError(Code.BAD_KEY, "the peer has not proved this device key", penalty=0)
        host = wire.host_name(certificate.root, self.domain)
        registration = Registration(stream.peer, certificate, host)
        self._add(registration)
        try:
            with registration.scope:
                await stream.send_all(Response(registration.status, self.domain).encode())
                await stream.receive_some(1)
        finally:
            self._end(registration)

    def _add(self, registration: Registration) -> None:
        if previous := self.registrations.get(registration.peer):
            self._end(previous)
        registration.status = self._status_of(registration)
        self.registrations[registration.peer] = registration
        if registration.status is Status.OPEN:
            self._network.gate.tunnel_peers.add(registration.peer)
            self._claim_legacy_address(registration.certificate)
        elif registration.status is Status.PENDING:
            self.on_pending()
        waiting = [r for r in self.registrations.values() if r.status is not Status.OPEN]
        if len(waiting) > _WAITING_MAX:
            self._end(waiting[0])

    def _end(self, registration: Registration) -> None:
        registration.scope.cancel()
        registration.pool.evict_all()
        if self.registrations.get(registration.peer) is registration:
            del self.registrations[registration.peer]
            if registration.status is Status.OPEN:
                self._network.gate.tunnel_peers.discard(registration.peer)
                self._wakeup.set()  # another registration may be waiting for its name or place

    async def challenge_response(self, host: str, path: str) -> str | None:
        """Return a member's response to an HTTP-01 challenge.

        Returns "" if `path` is no pending challenge, and None if `host` is no member's name.
        """
        member = self._open(host)
        if member is None:
            return None
        token = path.removeprefix(wire.CHALLENGE_PATH)
        if wire.TOKEN.fullmatch(token):
            with suppress(RemoteError), trio.move_on_after(ASK_WITHIN_S):
                async with member.challenges:
                    request = wire.framed(token.encode())
                    response = await ask(
                        self._network,
                        member.peer,
                        wire.CHALLENGE_PROTOCOL,
                        request,
                        wire.MESSAGE_MAX,
                    )
                    return response.decode("ascii", "replace")
        return ""

    async def _forward(self, client: trio.SocketStream, host: str, head: bytes) -> None:
        with suppress(*_BROKEN):
            address, member = client.socket.getpeername()[0], self._open(host)
            if member is None:
                return
            with member.pool.admit(address) as slot:
                while not self._rates.take(slot.source, trio.current_time()):  # noqa: ASYNC110 - no event
                    await trio.sleep(1 / _CONNECTIONS_PER_S)
                async with member.streams:
                    # An eviction during the negotiation would leave the stream open.
                    with trio.move_on_after(ASK_WITHIN_S, shield=True) as timeout:
                        stream = await self._network.open_stream(member.peer, wire.TLS_PROTOCOL)
                    if timeout.cancelled_caught:
                        return
                    try:
                        await stream.send_all(wire.pack_address(address) + head)
                        await _splice(client, stream, slot)
                    finally:
                        with trio.CancelScope(shield=True):
                            await stream.reset()


async def _splice(client: trio.SocketStream, stream: Stream, slot: Slot) -> None:
    """Copy in both directions until either side ends, or stops reading."""

    async def copy(source: trio.SocketStream | Stream, target: trio.SocketStream | Stream) -> None:
        with suppress(trio.TooSlowError, *_BROKEN):
            while data := await source.receive_some(_CHUNK_BYTES):
                slot.touch()
                with trio.fail_after(STREAM_STALL_S):
                    await target.send_all(bytes(data))
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(copy, client, stream)
        nursery.start_soon(copy, stream, client)
