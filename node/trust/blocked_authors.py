"""Blocking: hiding another person from the user.

A blocked author's new entries are not stored, its listings leave the order books, its messages are
refused and its nodes may not connect. No one is notified. Peers that forward its entries are not
penalised, because their users may judge differently. There is one exception: communication with the
other parties of an open trade that binds this device continues until the trade ends, so that the
user can keep their promise.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable

from passby.node.callbacks import Callbacks
from passby.node.network.blocklist import Block, Blocklist
from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError
from passby.protocol.keys import KEY_BYTES

log = logging.getLogger(__name__)


class BlockedAuthors:
    """The set of blocked authors: individually blocked devices, and all devices of blocked people.

    It must subscribe to `chains` before the market does, so that a blocked person's new device is
    blocked before its listings reach an order book.
    """

    def __init__(self, chains: Chains, blocked: Blocklist) -> None:
        self._chains = chains
        self.blocked = blocked
        self._roots: dict[bytes, Block] = {}
        self._blocked_devices: dict[bytes, Block] = {}
        self._authors: dict[bytes, Block] = {}
        self._peer_authors: dict[PeerId, bytes] = {}
        self.on_changed = Callbacks[Callable[[frozenset[bytes]], None]]()
        """Called with the authors that have just been blocked or unblocked."""
        self.is_needed: Callable[[bytes], bool] = lambda _author: False
        """Returns whether a blocked author's node may stay connected for an open trade."""
        self._compute()
        blocked.on_changed(self._recompute_and_notify)
        chains.on_heads(self._block_new_devices)

    def has(self, author: bytes) -> bool:
        return author in self._authors

    @property
    def authors(self) -> frozenset[bytes]:
        return frozenset(self._authors)

    def introduced(self, peer: PeerId, author: bytes | None) -> None:
        """Record the device key that a peer claims, and block the peer if that key is blocked.

        A peer that is needed for an open trade (`is_needed`) is not blocked. Pass None as `author`
        when the peer has disconnected.
        """
        self._peer_authors.pop(peer, None)
        if author is not None:
            self._peer_authors[peer] = author
            self._block_peers((author,))

    def author_at(self, peer: PeerId) -> bytes | None:
        """Return the device key that a connected peer claims, or None if it has claimed none."""
        return self._peer_authors.get(peer)

    def _block_peers(self, authors: Iterable[bytes]) -> None:
        """Block the connected peers of the blocked `authors`, unless an open trade needs them."""
        candidates = set(authors)
        for peer, author in list(self._peer_authors.items()):
            block = self._authors.get(author)
            if author in candidates and block is not None and not self.is_needed(author):
                try:
                    self.blocked.note_peer(block, peer)
                except LocalError as error:
                    log.warning("could not disconnect a blocked peer: %s", error)

    def _compute(self) -> frozenset[bytes]:
        """Recompute the blocked authors, and return those whose status has changed."""
        previous = self._authors.keys()
        keys = {block: _key(block.value) for block in self.blocked.all()}
        self._roots = {key: block for block, key in keys.items() if key and block.kind == "person"}
        self._blocked_devices = {
            key: block for block, key in keys.items() if key and block.kind == "author"
        }
        self._authors = dict(self._blocked_devices)
        for root, block in self._roots.items():
            for device in self._chains.reader.devices(root):
                self._authors[device.key] = block
        self._authors.pop(self._chains.author, None)
        return frozenset(previous ^ self._authors.keys())

    def _recompute_and_notify(self) -> None:
        self._notify(self._compute())

    def _block_new_devices(self, authors: Iterable[bytes]) -> None:
        """Block any of `authors` that turn out to be devices of a blocked person."""
        if not self._roots:
            return
        newly_blocked: set[bytes] = set()
        for author in authors:
            if author not in self._authors and author != self._chains.author:
                block = self._roots.get(self._chains.reader.person_of(author))
                if block is not None:
                    self._authors[author] = block
                    newly_blocked.add(author)
        self._notify(frozenset(newly_blocked))

    def _notify(self, changed: frozenset[bytes]) -> None:
        for callback in self.on_changed if changed else ():
            callback(changed)
        if changed:
            self._block_peers(changed)


def _key(text: str) -> bytes | None:
    try:
        key = bytes.fromhex(text)
    except ValueError:
        return None
    return key if len(key) == KEY_BYTES else None
