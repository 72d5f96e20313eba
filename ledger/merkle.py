"""The Merkle tree of a chain, with RFC 6962 (section 2.1) hashing and RFC 9162 proofs.

    leaf n - 1 = the id of the entry at seq n = SHA-256(0x00 ‖ body)
    node       = SHA-256(0x01 ‖ left ‖ right)
    root of n leaves = node(root of the first k, root of the rest), k the largest power of 2 below n

A tree grows only at its right edge. Appending needs just the roots of its perfect subtrees, one for
each set bit of the size. Proofs also need interior hashes. A store keeps every eighth level at most
(one hash per 256 entries, and fewer above) and recomputes the levels in between on demand, which
costs about 500 hashes per proof.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from typing import Final

import msgspec

from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import DamagedError

EMPTY_ROOT: Final = hashlib.sha256(b"").digest()
KEPT_EVERY: Final = 8
"""Number of tree levels between two stored levels.

Stored nodes then cost an eighth of a byte per entry, and a proof hashes at most 255 leaves for its
lowest levels.
"""
BLOCK: Final = 1 << KEPT_EVERY
"""Number of entries in a block, that is, the leaves under one node of the lowest stored level."""

HashReader = Callable[[int, int, int], Sequence[bytes]]
"""A function `rows(level, start, end)` that returns the tree nodes `start` to `end` - 1.

Each node is the root of a perfect subtree of 2**level leaves, numbered from the left. `level` is 0
(the entry ids) or a multiple of `KEPT_EVERY`.
"""

_sha256 = hashlib.sha256


class SubtreeRoot(msgspec.Struct, frozen=True, gc=False):
    """The root hash of a perfect subtree, with its level and its index within that level."""

    level: int
    index: int
    hash: bytes


class Edge(msgspec.Struct, frozen=True, gc=False):
    """The right edge of a Merkle tree: the roots of its perfect subtrees, largest first."""

    size: int = 0
    nodes: tuple[bytes, ...] = ()

    @property
    def root(self) -> bytes:
        """The root hash of the whole tree."""
        return _combine_roots(self.nodes) if self.nodes else EMPTY_ROOT

    def append(self, leaf: bytes) -> Edge:
        """Return the edge with one leaf appended. Costs one hash per carry in the binary size."""
        return grow(self, (leaf,))[0]


def node_hash(left: bytes, right: bytes) -> bytes:
    """Return SHA-256(0x01 ‖ left ‖ right)."""
    return _sha256(b"\x01" + left + right).digest()


def grow(edge: Edge, leaves: Sequence[bytes]) -> tuple[Edge, list[SubtreeRoot]]:
    """Append `leaves`, and return the new edge and the completed subtree roots to store.

    Only roots at levels that are a positive multiple of `KEPT_EVERY` are returned. Costs one hash
    per leaf, or about half a second for a million leaves.
    """
    size = edge.size
    edge_nodes = list(edge.nodes)
    row = list(leaves)
    tail: list[bytes] = []
    to_store: list[SubtreeRoot] = []
    level = 0
    while row:
        if level and level % KEPT_EVERY == 0:
            first = size >> level
            to_store += [
                SubtreeRoot(level, first + offset, node) for offset, node in enumerate(row)
            ]
        if size >> level & 1:
            row.insert(0, edge_nodes.pop())
        if len(row) & 1:
            tail.append(row.pop())
        row = _parent_row(row)
        level += 1
    return Edge(size + len(leaves), (*edge_nodes, *reversed(tail))), to_store


def rows_of(ids: Sequence[bytes]) -> HashReader:
    """Return a `HashReader` for a complete list of entry ids, hashing the whole tree once."""
    levels: dict[int, Sequence[bytes]] = {0: ids}
    row = ids
    level = 0
    while len(row) > 1:
        row = _parent_row(row)
        level += 1
        if level % KEPT_EVERY == 0:
            levels[level] = row
    return lambda level, start, end: levels.get(level, ())[start:end]


def chain_rows(
    ids: Callable[[int, int], Sequence[bytes]],
    kept: Callable[[int, int], Mapping[int, bytes]],
    size: int,
) -> HashReader:
    """Return a `HashReader` that uses stored block roots where possible, otherwise entry ids.

    Args:
        ids: returns the leaves `start` to `end` - 1, stopping at the first that is not stored.
        kept: returns the stored roots of blocks `start` to `end` - 1, by block index.
        size: the number of entries in the chain.
    """

    def blocks(start: int, end: int) -> list[bytes]:
        roots = kept(start, end)
        block_roots: list[bytes] = []
        for block_index in range(start, end):
            row = (
                [roots[block_index]]
                if block_index in roots
                else block_root(ids(block_index * BLOCK, (block_index + 1) * BLOCK))
            )
            if not row:
                break
            block_roots += row
        return block_roots

    def rows(level: int, start: int, end: int) -> Sequence[bytes]:
        if level == 0:
            return ids(start, min(end, size))
        levels_above = level - KEPT_EVERY
        return perfect_row(
            blocks(start << levels_above, min(end << levels_above, size // BLOCK)), levels_above
        )

    return rows


def block_of(seq: int) -> int:
    """Return the last seq of the 256-entry block that contains `seq`."""
    return -(-seq // BLOCK) * BLOCK


def block_root(ids: Sequence[bytes]) -> Sequence[bytes]:
    """Return a block's Merkle root as a one-element sequence, or () if it is incomplete."""
    return perfect_row(ids, KEPT_EVERY) if len(ids) == BLOCK else ()


def perfect_row(row: Sequence[bytes], levels: int) -> Sequence[bytes]:
    """Hash a row of nodes up by `levels` levels, dropping an incomplete subtree at the end."""
    for _ in range(levels):
        row = _parent_row(row)
    return row


def edge_at(rows: HashReader, size: int) -> Edge:
    """Return the right edge of the tree over the first `size` leaves.

    Raises:
        DamagedError: `rows` lacks hashes that a tree of this size needs.
    """
    return Edge(size, _subtree_roots(rows, 0, size))


def root_at(rows: HashReader, size: int) -> bytes:
    """Return the Merkle root of the first `size` leaves. Raises DamagedError like `edge_at`."""
    return edge_at(rows, size).root


def inclusion_proof(rows: HashReader, index: int, size: int) -> tuple[bytes, ...]:
    """Return the inclusion proof for leaf `index` (0-based) in the tree of `size` leaves.

    See RFC 9162, section 2.1.3.1. Raises DamagedError like `edge_at`.
    """
    assert 0 <= index < size
    sibling_ranges: list[tuple[int, int]] = []
    low, high = 0, size
    while high - low > 1:
        middle = _split_point(low, high)
        if index < middle:
            sibling_ranges.append((middle, high))
            high = middle
        else:
            sibling_ranges.append((low, middle))
            low = middle
    return tuple(
        _combine_roots(_subtree_roots(rows, *leaf_range)) for leaf_range in reversed(sibling_ranges)
    )


def consistency_proof(rows: HashReader, old: int, size: int) -> tuple[bytes, ...]:
    """Return the consistency proof between the trees of `old` and of `size` leaves.

    The proof is empty if `old` is 0 or equals `size`. See RFC 9162, section 2.1.4.1. Raises
    DamagedError like `edge_at`.
    """
    assert 0 <= old <= size
    if old in {0, size}:
        return ()
    sibling_ranges: list[tuple[int, int]] = []
    low, high = 0, size
    while high != old:
        middle = _split_point(low, high)
        if old <= middle:
            sibling_ranges.append((middle, high))
            high = middle
        else:
            sibling_ranges.append((low, middle))
            low = middle
    if low:
        # If the old tree is a perfect subtree, the verifier already has its root.
        sibling_ranges.append((low, high))
    return tuple(
        _combine_roots(_subtree_roots(rows, *leaf_range)) for leaf_range in reversed(sibling_ranges)
    )


def is_included(leaf: bytes, index: int, size: int, proof: Sequence[bytes], root: bytes) -> bool:
    """Return whether `proof` shows that `leaf` is at `index` in the tree with `size` and `root`.

    See RFC 9162, section 2.1.3.2. Accepts untrusted input and never raises.
    """
    if not 0 <= index < size or not _are_hashes((leaf, *proof)):
        return False
    node_index, last_index = index, size - 1
    computed = leaf
    for sibling in proof:
        if last_index == 0:
            return False
        if node_index & 1 or node_index == last_index:
            computed = node_hash(sibling, computed)
            node_index, last_index = _skip_unpaired_levels(node_index, last_index)
        else:
            computed = node_hash(computed, sibling)
        node_index >>= 1
        last_index >>= 1
    return last_index == 0 and computed == root


def is_consistent(
    old: int, size: int, old_root: bytes, root: bytes, proof: Sequence[bytes]
) -> bool:
    """Return whether `proof` shows that the tree of `old` leaves is a prefix of that of `size`.

    See RFC 9162, section 2.1.4.2. The empty tree is a prefix of every tree. Accepts untrusted input
    and never raises.
    """
    if not 0 <= old <= size:
        return False
    if old in {0, size}:
        return not proof and old_root == (root if old == size else EMPTY_ROOT)
    if not proof or not _are_hashes(proof):
        return False
    path = list(proof)
    if old & (old - 1) == 0:
        path.insert(0, old_root)
    node_index, last_index = old - 1, size - 1
    while node_index & 1:
        node_index >>= 1
        last_index >>= 1
    old_hash = new_hash = path[0]
    for sibling in path[1:]:
        if last_index == 0:
            return False
        if node_index & 1 or node_index == last_index:
            old_hash = node_hash(sibling, old_hash)
            new_hash = node_hash(sibling, new_hash)
            node_index, last_index = _skip_unpaired_levels(node_index, last_index)
        else:
            new_hash = node_hash(new_hash, sibling)
        node_index >>= 1
        last_index >>= 1
    return last_index == 0 and old_hash == old_root and new_hash == root


def _parent_row(row: Sequence[bytes]) -> list[bytes]:
    """Hash adjacent pairs of nodes into the next level, dropping an unpaired last node."""
    pair = iter(row)
    return [
        _sha256(b"\x01" + left + right).digest() for left, right in zip(pair, pair, strict=False)
    ]


def _combine_roots(nodes: Sequence[bytes]) -> bytes:
    """Combine the roots of perfect subtrees, given largest first, into a single root."""
    root = nodes[-1]
    for node in reversed(nodes[:-1]):
        root = node_hash(node, root)
    return root


def _split_point(low: int, high: int) -> int:
    """Return the index of the first leaf in the right subtree. Needs at least two leaves."""
    return low + (1 << ((high - low - 1).bit_length() - 1))


def _subtree_roots(rows: HashReader, low: int, high: int) -> tuple[bytes, ...]:
    """Return the perfect subtree roots that cover leaves `low` to `high` - 1, largest first."""
    roots: list[bytes] = []
    while low < high:
        level = (high - low).bit_length() - 1
        roots.append(_perfect_root(rows, level, low >> level))
        low += 1 << level
    return tuple(roots)


def _perfect_root(rows: HashReader, level: int, index: int) -> bytes:
    levels_above = level % KEPT_EVERY
    row: Sequence[bytes] = rows(
        level - levels_above, index << levels_above, (index + 1) << levels_above
    )
    if len(row) != 1 << levels_above:
        raise DamagedError(
            "Hashes are missing from a chain's Merkle tree.",
            "Run `passby audit` to see what is damaged.",
        )
    return perfect_row(row, levels_above)[0]


def _skip_unpaired_levels(node_index: int, last_index: int) -> tuple[int, int]:
    """Skip the levels at which the rightmost node has no sibling."""
    while node_index and not node_index & 1:
        node_index >>= 1
        last_index >>= 1
    return node_index, last_index


def _are_hashes(values: Sequence[bytes]) -> bool:
    return all(len(value) == HASH_BYTES for value in values)
