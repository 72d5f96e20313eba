"""Dial peers directly or through a relay, and turn failures into errors for the user."""

from __future__ import annotations

import logging
from collections.abc import Callable

import trio
from libp2p.peer.id import ID

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.addresses import peer_address
from passby.node.net_libp2p.circuit import CIRCUIT, split_circuit
from passby.node.net_libp2p.hardening import GuardedSwarm
from passby.node.net_libp2p.relay import Relay
from passby.node.network.interface import DialError, PeerId
from passby.node.network.subnets import Address, ip_in
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

_log = logging.getLogger("passby.net")


class Dialler:
    """Opens outbound connections to peers, directly or through a relay.

    Args:
        swarm: libp2p's connection manager.
        relay: opens circuits through relays.
        ask_gate: raises `LocalError` if a peer or IP address is banned or blocked.
    """

    def __init__(
        self, swarm: GuardedSwarm, relay: Relay, ask_gate: Callable[[PeerId, Address | None], None]
    ) -> None:
        self._swarm = swarm
        self._relay = relay
        self._check_gate = ask_gate
        self.under_way: dict[PeerId, str] = {}
        """Maps each peer that is currently being dialled to the address in use."""

    async def dial(self, address: str) -> None:
        """Connect to the peer at a direct or relayed multiaddr.

        Raises:
            DialError: the connection failed, or a different peer responded.
            LocalError: the address is invalid, or the peer is banned or blocked.
        """
        circuit = split_circuit(address)
        if circuit is not None:
            await self._dial_through(*circuit)
            return
        peer, target = peer_address(address)
        self._check_gate(str(peer), ip_in(address))
        # After a failed dial libp2p blocks the peer for 60 s, even for inbound connections.
        self._swarm.unblock_peer(peer)
        self.under_way[str(peer)] = address
        try:
            with trio.fail_after(limits.DIAL_S):
                await self._swarm.dial_addr(target, peer)
        except Exception as error:
            reasons = causes(error)
            _log.debug("dialling %s: %s", target, reasons)
            if "does not correspond" in reasons or "mismatch" in reasons:
                raise DialError(
                    _("Somebody else answers at {target}, not {peer}.", target=target, peer=peer),
                    "ask the neighbour for a new invite",
                ) from error
            raise DialError(
                _("Nobody who speaks passby answers at {target}.", target=target),
                "check that the neighbour is up and reachable from here",
            ) from error
        finally:
            self.under_way.pop(str(peer), None)

    async def _dial_through(self, relay: str, peer: PeerId) -> None:
        self._check_gate(peer, None)
        self.under_way[peer] = f"{relay}{CIRCUIT}{peer}"
        try:
            with trio.fail_after(4 * limits.DIAL_S):
                await self._relay.dial(relay, ID.from_base58(peer))
        except LocalError:
            raise
        except Exception as error:
            _log.debug("dialling %s through %s: %s", peer, relay, causes(error))
            raise DialError(
                _("{peer} does not answer through the relay {relay}.", peer=peer, relay=relay),
                "check that the neighbour is up, and its relay",
            ) from error
        finally:
            self.under_way.pop(peer, None)

    async def probe(self, address: str) -> None:
        """Check that the peer is reachable at a direct multiaddr, with only a Noise handshake.

        Raises:
            UsageError: `address` is invalid or relayed.
            LocalError: the peer did not respond in time, or did not prove its peer id.
        """
        peer, target = peer_address(address)
        with trio.move_on_after(limits.DIAL_S):
            try:
                await self._swarm.greet(target, peer)
            except Exception as error:
                raise LocalError(
                    _("{peer} does not answer at {target}.", peer=peer, target=target),
                    "check that it can be reached",
                ) from error
            return
        raise LocalError(
            _("Nobody answers at {target}.", target=target), "check that it can be reached"
        )


def causes(error: BaseException) -> str:
    """Return the messages of an exception and its causes, at most eight, joined by semicolons."""
    messages: list[str] = []
    cause: BaseException | None = error
    while cause is not None and len(messages) < 8:
        messages.append(str(cause) or type(cause).__name__)
        cause = cause.__cause__ or cause.__context__
    return "; ".join(messages)
