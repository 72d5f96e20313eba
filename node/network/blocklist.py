"""Whom the person has blocked, kept in the home until unblocked."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Final, Literal, TypeAlias

import msgspec

from passby.node.callbacks import Callbacks
from passby.node.home.atomic_files import PrivateFile
from passby.node.network.subnets import Address, Subnet, read_subnet
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

BLOCKED_MAX: Final = 512
"""Blocks that a person makes; each connection is held against all of them."""
BLOCKED_PEERS_MAX: Final = 8
"""Names on the network remembered of one that is blocked."""

BlockKind: TypeAlias = Literal["person", "author", "peer", "subnet"]


class Block(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One that is blocked.

    Attributes:
        kind: what `value` is: a root or an author in hex, a peer id, a subnet.
        since_ms: when, Unix milliseconds.
        name: what it called itself then.
        peers: names on the network of a person's or an author's nodes, as far as they came by.
    """

    kind: BlockKind
    value: Annotated[str, msgspec.Meta(min_length=1, max_length=128)]
    since_ms: int
    name: Annotated[str, msgspec.Meta(max_length=120)] | None = None
    peers: Annotated[
        tuple[Annotated[str, msgspec.Meta(max_length=128)], ...],
        msgspec.Meta(max_length=BLOCKED_PEERS_MAX),
    ] = ()


class Blocklist:
    """The blocks, in the order in which they were made."""

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[Block, ...]] = PrivateFile(path, tuple[Block, ...], ())
        self.on_changed = Callbacks[Callable[[], None]]()
        """Called whenever one is added or taken out."""
        self.on_removed = Callbacks[Callable[[], None]]()
        """Called whenever one is taken out, after all have heard that something changed."""
        self._refused: tuple[frozenset[str], tuple[Subnet, ...]] | None = None
        """Peers and subnets that are refused; None until the blocks are read again."""

    def all(self) -> tuple[Block, ...]:
        return self._file.read()[:BLOCKED_MAX]

    def values(self, kind: BlockKind) -> tuple[str, ...]:
        return tuple(block.value for block in self.all() if block.kind == kind)

    def has_peer(self, peer: str) -> bool:
        """Tell whether connections with the peer are refused."""
        return peer in self._read_refused()[0]

    def has_address(self, address: Address) -> bool:
        """Tell whether connections with the address are refused, on the home network as well."""
        return any(address in subnet for subnet in self._read_refused()[1])

    def _read_refused(self) -> tuple[frozenset[str], tuple[Subnet, ...]]:
        # Kept, since it is needed for each connection, and somebody may dial without end.
        if self._refused is None:
            peers = {peer for block in self.all() for peer in block.peers}
            subnets = (read_subnet(text) for text in self.values("subnet"))
            self._refused = (
                frozenset(peers.union(self.values("peer"))),
                tuple(subnet for subnet in subnets if subnet is not None),
            )
        return self._refused

    def add(self, block: Block) -> bool:
        """Block somebody; False if that is so already. On disk when this returns.

        Raises:
            RefusedError: BLOCKED_MAX are blocked.
        """
        held = self.all()
        if any((each.kind, each.value) == (block.kind, block.value) for each in held):
            return False
        if len(held) >= BLOCKED_MAX:
            raise RefusedError(
                _("You have blocked {blocked_max} already.", blocked_max=BLOCKED_MAX),
                "Unblock one first: `passby unblock WHO`.",
            )
        self._write((*held, block))
        return True

    def remove(self, block: Block) -> None:
        self._write(
            tuple(
                each for each in self.all() if (each.kind, each.value) != (block.kind, block.value)
            )
        )
        for tell in self.on_removed:
            tell()

    def note_peer(self, block: Block, peer: str) -> None:
        """Remember a node of one that is blocked, so that its next connection is refused."""
        if peer in block.peers:
            return
        peers = (*block.peers, peer)[-BLOCKED_PEERS_MAX:]
        noted = msgspec.structs.replace(block, peers=peers)
        self._write(tuple(noted if each == block else each for each in self.all()))

    def _write(self, blocks: tuple[Block, ...]) -> None:
        self._file.write(blocks)
        self._refused = None
        for tell in self.on_changed:
            tell()
