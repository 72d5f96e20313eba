"""The node's witness key, and detecting that the node has lost track of what it cosigned.

A witness must never cosign two versions of one chain. If its ledger is restored from a backup, it
forgets some cosignatures and could do exactly that. Before a cosignature is sent, a small file next
to the ledger therefore records the sum of the sizes of all cosigned trees, which only grows. The
file is a `RollbackGuard`, and is likewise left out of backups:

    passby-head 1 SUM PUBLIC-KEY MACHINE INODE SHA-256 of the preceding text

If the ledger's sum is smaller than the file's, the ledger was rolled back. If the file is missing,
copied or from another machine, the data directory was copied. In both cases the node generates a
new key and never uses the old one again. Everyone who relies on this witness must be given the new
key. A crash between the ledger write and the file write leaves the file behind the ledger. That is
safe, because the cosignature has not been sent.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Iterable

from passby.ledger.validation_verdicts import Head
from passby.ledger.witness import CosignedTree
from passby.node.home.corrupt_files import read_or_begin
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RestoredError, RollbackGuard, machine_id
from passby.protocol.keys import SigningKey

log = logging.getLogger(__name__)


def derived_witness_seed(secret: bytes) -> bytes:
    """Derive a witness key seed from `secret`, for a device that has no witness key file."""
    return hashlib.blake2b(secret, person=b"passby witness", digest_size=32).digest()


def witness_seed(home: Home) -> bytes:
    """Return the seed of the witness key, creating the key and its rollback guard if needed."""
    seed = read_or_begin(home.witness_key_path, lambda: home.witness_seed)
    if seed is not None:
        return seed
    guard = RollbackGuard(home.witness_guard_path, machine_id())
    try:
        return _rotate_key(home, guard, 0)
    finally:
        guard.close()


class WitnessGuard:
    """Records how much the witness key has cosigned, to detect a rolled-back ledger.

    Creating an instance replaces the witness key if the ledger is not the one that was last written
    here. `note` is called in the writer thread.

    Args:
        home: the data directory that contains the key.
        cosigned: all cosigned trees in the ledger.
    """

    def __init__(self, home: Home, cosigned: Iterable[CosignedTree]) -> None:
        self.seed = witness_seed(home)
        """The seed of the witness key in use."""
        self._cosigned_total = sum(tree.size for tree in cosigned)
        self._guard = RollbackGuard(home.witness_guard_path, machine_id())
        self._public = SigningKey(self.seed).public
        try:
            self._guard.check(self._head, lambda _cosigned_total: self._public)
        except RestoredError as error:
            self.seed = _rotate_key(home, self._guard, self._cosigned_total)
            self._public = SigningKey(self.seed).public
            log.warning(
                "this node has a new witness key; `passby community witness key` shows it"
                " to those who"
                " trust you as a witness: %s",
                error.message,
            )

    @property
    def _head(self) -> Head:
        return Head(self._cosigned_total, self._public, 0)

    def note(self, gained: int) -> None:
        """Durably record that this witness has cosigned `gained` more chain entries.

        Raises:
            LocalError: the rollback guard file cannot be written. The cosignature must not be sent.
        """
        self._cosigned_total += gained
        if gained:
            self._guard.write(self._head)

    def close(self) -> None:
        self._guard.close()


def _rotate_key(home: Home, guard: RollbackGuard, total: int) -> bytes:
    # A crash between these two steps is safe. The guard then names a different key, and the next
    # start generates another one.
    seed = home.renew_witness_seed()
    guard.renew(Head(total, SigningKey(seed).public, 0))
    return seed
