"""Dial peers directly or through a relay, and log, count and explain each failure."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

import trio
from libp2p.peer.id import ID
from multiaddr import Multiaddr

from passby.node.net_libp2p import dnsaddr, limits
from passby.node.net_libp2p.addresses import DialProgress, peer_address, read_peer, track_dial
from passby.node.net_libp2p.circuit import CIRCUIT, split_circuit
from passby.node.net_libp2p.dial_failures import LOG_TEXTS, classify, dial_error
from passby.node.net_libp2p.hardening import GuardedSwarm
from passby.node.net_libp2p.relay import Relay
from passby.node.network.counts import DialFailure, NetworkCounts
from passby.node.network.interface import DialError, PeerId
from passby.node.network.subnets import Address, ip_in, show_address
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

RESOLVED_DIALS_MAX: Final = 4
"""Maximum number of the addresses behind one `/dnsaddr` that are tried, one after the other."""

_T = TypeVar("_T")
_log = logging.getLogger("passby.net")


def target_of(address: str) -> PeerId | None:
    """Return the peer that a multiaddr leads to, or None for a `/dnsaddr` that names no peer.

    Raises:
        UsageError: `address` cannot be dialled.
    """
    if (circuit := split_circuit(address)) is not None:
        return read_peer(circuit[1])
    if dnsaddr.is_dnsaddr(address):
        return dnsaddr.split_dnsaddr(address)[1]
    return str(peer_address(address)[0])


class Dialler:
    """Opens outbound connections to peers, directly or through a relay.

    Args:
        swarm: libp2p's connection manager.
        relay: opens circuits through relays.
        ask_gate: raises `LocalError` if a peer or IP address is banned or blocked.
        counts: where the results of dials are counted.
    """

    def __init__(
        self,
        swarm: GuardedSwarm,
        relay: Relay,
        ask_gate: Callable[[PeerId, Address | None], None],
        counts: NetworkCounts | None = None,
    ) -> None:
        self._counts = counts or NetworkCounts()
        self._swarm = swarm
        self._relay = relay
        self._check_gate = ask_gate
        self.under_way: dict[PeerId, str] = {}
        """Maps each peer that is currently being dialled to the address in use."""
        self.lookup_txt: dnsaddr.TxtLookup = dnsaddr.lookup_txt

    async def dial(self, address: str, *, is_server: bool = False) -> None:
        """Connect to the peer at a direct, relayed or `/dnsaddr` multiaddr.

        Args:
            address: the multiaddr, which ends in the peer's id.
            is_server: whether the peer is dialled as infrastructure. Such a dial is not counted,
                and a failure is logged at debug level.

        Raises:
            DialError: the connection failed, or a different peer responded.
            LocalError: the address is invalid, or the peer is banned or blocked.
        """
        circuit = split_circuit(address)
        if circuit is not None:
            await self._dial_through(*circuit, is_server=is_server)
            return

        async def dial_resolved(resolved: str) -> None:
            peer, target = peer_address(resolved)
            self._check_gate(str(peer), ip_in(resolved))
            # After a failed dial libp2p blocks the peer for 60 s, even for inbound connections.
            self._swarm.unblock_peer(peer)
            self.under_way[str(peer)] = address
            try:
                await self._dial_directly(self._swarm.dial_addr, target, peer, is_server=is_server)
            finally:
                self.under_way.pop(str(peer), None)

        await self.try_resolved(address, dial_resolved, is_server=is_server)

    async def try_resolved(
        self, address: str, attempt: Callable[[str], Awaitable[_T]], *, is_server: bool = False
    ) -> _T:
        """Call `attempt` with each address behind a `/dnsaddr` until one call succeeds.

        Any other address is passed on as it is. If all calls fail, the first error is raised.
        """
        try:
            candidates = await dnsaddr.resolve(address, self.lookup_txt)
        except DialError:
            peer, text = target_of(address), "no usable dnsaddr record"
            self._record_failure(peer, address, DialFailure.DNS, text, is_server=is_server)
            raise
        errors: list[LocalError] = []
        for candidate in candidates[:RESOLVED_DIALS_MAX]:
            try:
                return await attempt(candidate)
            except LocalError as error:
                errors.append(error)
        raise errors[0]

    async def _dial_through(self, relay: str, peer: PeerId, *, is_server: bool) -> None:
        self._check_gate(peer, None)
        address = self.under_way[peer] = f"{relay}{CIRCUIT}{peer}"
        try:
            with trio.fail_after(4 * limits.DIAL_S):
                await self._relay.dial(relay, ID.from_base58(peer))
        except LocalError as error:
            text = f"via a relay: {error}"
            self._record_failure(peer, address, DialFailure.RELAY, text, is_server=is_server)
            raise
        except Exception as error:
            text = f"via a relay: {causes(error)}"
            self._record_failure(peer, address, DialFailure.RELAY, text, is_server=is_server)
            raise DialError(
                _("{peer} isn't responding through the relay {relay}.", peer=peer, relay=relay),
                "check that the neighbour's node and its relay are running",
            ) from error
        else:
            self._counts.successful_dials += not is_server
        finally:
            self.under_way.pop(peer, None)

    async def probe(self, address: str, *, is_server: bool = False) -> None:
        """Check that the peer is reachable at a direct multiaddr, with only a Noise handshake.

        `is_server` has the same meaning as for `dial`.

        Raises:
            UsageError: `address` is invalid or relayed.
            DialError: the peer did not respond in time, or did not prove its peer id.
        """

        async def probe_resolved(resolved: str) -> None:
            peer, target = peer_address(resolved)
            await self._dial_directly(self._swarm.greet, target, peer, is_server=is_server)

        await self.try_resolved(address, probe_resolved, is_server=is_server)

    async def _dial_directly(
        self,
        dial: Callable[[Multiaddr, ID], Awaitable[object]],
        target: Multiaddr,
        peer: ID,
        *,
        is_server: bool,
    ) -> None:
        progress = DialProgress()
        try:
            with track_dial(progress), trio.fail_after(limits.DIAL_S):
                await dial(target, peer)
        except Exception as error:
            failure, detail = classify(error, progress.stage), causes(error)
            _log.debug("dialling %s: %s", target, detail, extra={"peer": str(peer)})
            text = LOG_TEXTS.get(failure, detail)
            self._record_failure(str(peer), str(target), failure, text, is_server=is_server)
            raise dial_error(failure, show_address(str(target)), detail) from error
        self._counts.successful_dials += not is_server

    def _record_failure(
        self, peer: PeerId | None, address: str, failure: DialFailure, text: str, *, is_server: bool
    ) -> None:
        if not is_server:
            self._counts.failed_dials[failure] += 1
        _log.log(
            logging.DEBUG if is_server else logging.INFO,
            "could not connect to %s: %s",
            show_address(address),
            text,
            extra={"kind": "dial_failed", "peer": peer, "address": address, "cause": failure.value},
        )


def causes(error: BaseException) -> str:
    """Return the messages of an exception and its causes, at most eight, joined by semicolons."""
    messages: list[str] = []
    cause: BaseException | None = error
    while cause is not None and len(messages) < 8:
        messages.append(str(cause) or type(cause).__name__)
        cause = cause.__cause__ or cause.__context__
    return "; ".join(messages)
