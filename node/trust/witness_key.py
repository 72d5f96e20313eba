"""The witness key of a home, and how a node notices that it has forgotten what it cosigned.

A witness must never cosign two versions of one chain. If its ledger was put back from a backup, it
has forgotten some cosignatures, and could do just that. So before each cosignature leaves, a small
file beside the ledger notes how much was cosigned with this key: the sum of the lengths of all
cosigned chains, which only grows. The file is a `head_guard`, and is left out of backups too:

    passby-head 1 SUM PUBLIC-KEY MACHINE INODE SHA-256 of what stands before it

If the ledger's sum is smaller than the file's, the ledger is older. If the file is gone, a copy, or
of another machine, the home was copied. In both cases the node takes a new key and never uses the
old one again; whoever trusts this witness must be told the new key. A crash between ledger and file
leaves the file behind: safe, since no cosignature has left.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Iterable

from passby.ledger.verdicts import Head
from passby.ledger.witness import CosignedTree
from passby.node.home.corrupt_files import read_or_begin
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RestoredError, RollbackGuard, machine_id
from passby.protocol.keys import SigningKey

log = logging.getLogger(__name__)


def derived_witness_seed(secret: bytes) -> bytes:
    """Return the seed of a witness key for a device that keeps no file for one."""
    return hashlib.blake2b(secret, person=b"passby witness", digest_size=32).digest()


def witness_seed(home: Home) -> bytes:
    """Return the seed of the home's witness key; make both key and guard if there is none."""
    seed = read_or_begin(home.witness_key_path, lambda: home.witness_seed)
    if seed is not None:
        return seed
    guard = RollbackGuard(home.witness_guard_path, machine_id())
    try:
        return _take_new(home, guard, 0)
    finally:
        guard.close()


class WitnessGuard:
    """Notes how much was cosigned with the home's witness key; used by the thread that writes.

    Making it takes a new key if the ledger is not the one that was last written here.

    Args:
        home: whose key it is.
        cosigned: all cosigned chains that the ledger knows of.
    """

    def __init__(self, home: Home, cosigned: Iterable[CosignedTree]) -> None:
        self.seed = witness_seed(home)
        """The seed of the key in use."""
        self._sum = sum(held.size for held in cosigned)
        self._guard = RollbackGuard(home.witness_guard_path, machine_id())
        self._public = SigningKey(self.seed).public
        try:
            self._guard.check(self._head, lambda _sum: self._public)
        except RestoredError as error:
            self.seed = _take_new(home, self._guard, self._sum)
            self._public = SigningKey(self.seed).public
            log.warning(
                "this node has a new witness key; `passby witness key` shows it to those who"
                " trust you as a witness: %s",
                error.message,
            )

    @property
    def _head(self) -> Head:
        return Head(self._sum, self._public, 0)

    def note(self, gained: int) -> None:
        """Note that the cosigned chains have grown by `gained`; on disk when this returns.

        Raises:
            LocalError: the guard cannot be written; the cosignature must not leave.
        """
        self._sum += gained
        if gained:
            self._guard.write(self._head)

    def close(self) -> None:
        self._guard.close()


def _take_new(home: Home, guard: RollbackGuard, total: int) -> bytes:
    # A crash between the two is safe: the guard then names another key, and the next start
    # takes one more.
    seed = home.renew_witness_seed()
    guard.renew(Head(total, SigningKey(seed).public, 0))
    return seed
