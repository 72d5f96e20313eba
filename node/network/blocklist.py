"""The user's blocklist, which is stored in the data directory. Blocks do not expire."""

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
"""Maximum number of blocks. Every connection is checked against all of them."""
BLOCKED_PEERS_MAX: Final = 8
"""Maximum number of peer ids remembered for one blocked person or author."""

BlockKind: TypeAlias = Literal["person", "author", "peer", "subnet"]


class Block(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A person, author, peer or subnet that the user has blocked.

    Attributes:
        kind: the type of `value`.
        value: a root key or device key in hex, a peer id, or a subnet in CIDR notation.
        since_ms: when the block was added, in Unix milliseconds.
        name: the display name of the blocked party at that time.
        peers: the peer ids under which a blocked person or author has connected.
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
    """The persistent list of the user's blocks, oldest first."""

    def __init__(self, path: Path | None = None) -> None:
        self._file: PrivateFile[tuple[Block, ...]] = PrivateFile(path, tuple[Block, ...], ())
        self.on_changed = Callbacks[Callable[[], None]]()
        """Callbacks to run whenever a block is added, changed or removed."""
        self.on_removed = Callbacks[Callable[[], None]]()
        """Callbacks to run when a block is removed, after those in `on_changed`."""
        self._refused: tuple[frozenset[str], tuple[Subnet, ...]] | None = None
        """Cache of the blocked peer ids and subnets, or None if it must be rebuilt."""

    def all(self) -> tuple[Block, ...]:
        return self._file.read()[:BLOCKED_MAX]

    def values(self, kind: BlockKind) -> tuple[str, ...]:
        return tuple(block.value for block in self.all() if block.kind == kind)

    def has_peer(self, peer: str) -> bool:
        """Return whether a peer id is blocked, directly or as a node of a blocked person."""
        return peer in self._read_refused()[0]

    def has_address(self, address: Address) -> bool:
        """Return whether an IP address is in a blocked subnet. LAN addresses are not exempt."""
        return any(address in subnet for subnet in self._read_refused()[1])

    def _read_refused(self) -> tuple[frozenset[str], tuple[Subnet, ...]]:
        # Cached, because every connection needs it and an attacker can dial without limit.
        if self._refused is None:
            peers = {peer for block in self.all() for peer in block.peers}
            subnets = (read_subnet(text) for text in self.values("subnet"))
            self._refused = (
                frozenset(peers.union(self.values("peer"))),
                tuple(subnet for subnet in subnets if subnet is not None),
            )
        return self._refused

    def add(self, block: Block) -> bool:
        """Add a block durably. Returns False if an equivalent block already exists.

        Raises:
            RefusedError: there are already BLOCKED_MAX blocks.
        """
        blocks = self.all()
        if any((existing.kind, existing.value) == (block.kind, block.value) for existing in blocks):
            return False
        if len(blocks) >= BLOCKED_MAX:
            raise RefusedError(
                _("Your block list is full ({blocked_max} entries).", blocked_max=BLOCKED_MAX),
                "Unblock someone first: `passby neighbour unblock WHO`.",
            )
        self._write((*blocks, block))
        return True

    def remove(self, block: Block) -> None:
        self._write(
            tuple(
                existing
                for existing in self.all()
                if (existing.kind, existing.value) != (block.kind, block.value)
            )
        )
        for callback in self.on_removed:
            callback()

    def note_peer(self, block: Block, peer: str) -> None:
        """Record that `peer` belongs to a blocked party, so its next connection is refused."""
        if peer in block.peers:
            return
        peers = (*block.peers, peer)[-BLOCKED_PEERS_MAX:]
        updated = msgspec.structs.replace(block, peers=peers)
        self._write(tuple(updated if existing == block else existing for existing in self.all()))

    def _write(self, blocks: tuple[Block, ...]) -> None:
        self._file.write(blocks)
        self._refused = None
        for callback in self.on_changed:
            callback()
