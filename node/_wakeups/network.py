"""The changes of a network for which background tasks can wait."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from passby.node.callbacks import Callbacks


class NetworkChanges:
    """Callbacks for changes of a network. Unlike `Network.events`, no change is ever dropped."""

    def __init__(self) -> None:
        self.on_peers = Callbacks[Callable[[], None]]()
        """A peer has connected or disconnected, or has opened another connection."""
        self.on_identified = Callbacks[Callable[[], None]]()
        """A peer has proved its device key, or the user's trust in a device has changed."""
        self.on_addresses = Callbacks[Callable[[], None]]()
        """This node's IP addresses, relays, port mappings or reachability may have changed."""

    def peers_changed(self) -> None:
        for callback in self.on_peers:
            callback()

    def peer_identified(self) -> None:
        for callback in self.on_identified:
            callback()

    def addresses_changed(self) -> None:
        for callback in self.on_addresses:
            callback()


class _Gate(Protocol):
    _changes: NetworkChanges


class _Network(Protocol):
    @property
    def gate(self) -> _Gate: ...


def network_changes(network: _Network) -> NetworkChanges:
    """Return the changes of a `Network`. Its gate holds them, because every network has one."""
    return network.gate._changes  # noqa: SLF001 - not part of the gate's public interface
