"""Lets features act when the user joins or leaves a community, or redeems an invite."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from passby.node.callbacks import Callbacks
from passby.node.network.interface import PeerId


class Joined(NamedTuple):
    """A node that was joined. `is_requested` is false for a saved link at start-up."""

    peer: PeerId
    addresses: Sequence[str]
    is_community: bool
    is_requested: bool


class JoinHooks:
    """The callbacks that joining and leaving wait for."""

    def __init__(self) -> None:
        self.on_joined = Callbacks[Callable[[Joined], Awaitable[None]]]()
        self.on_left = Callbacks[Callable[[PeerId], Awaitable[None]]]()
