"""The community node's side of its public board: the consent that it has received from owners."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from passby.node.home.atomic_files import PrivateFile
from passby.node.parsing.json_value import HexText

CONSENT_TTL_MS: Final = 3 * 24 * 3600 * 1000
"""How long consent lasts unless it is renewed.

Listings stay up while a laptop is off for the weekend. This is also the longest that a listing
stays up if its owner withdraws consent and never connects to the board's node again.
"""
OWNERS_MAX: Final = 256
"""Maximum number of devices whose consent is stored: all guests and peers, with room to spare."""
_RENEW_AFTER_MS: Final = 3600 * 1000
"""Minimum age at which unchanged consent is written to disk again."""


class ReceivedConsent(msgspec.Struct, frozen=True):
    """One device's consent.

    Attributes:
        author: the device key in hex.
        offers: the original ids in hex of the offers that may be shown.
        at_ms: when it was received, in Unix milliseconds.
    """

    author: HexText
    offers: tuple[HexText, ...]
    at_ms: int


class BoardStore:
    """The persistent consent of other devices.

    Args:
        path: the file.
        is_trusted: returns whether a device is in the web of trust. If the store is full, the
            consent of strangers is dropped first, because anyone can create identities.
    """

    def __init__(self, path: Path, is_trusted: Callable[[bytes], bool]) -> None:
        self._file = PrivateFile[tuple[ReceivedConsent, ...]](path, tuple[ReceivedConsent, ...], ())
        self._is_trusted = is_trusted

    def current(self, now_ms: int) -> list[ReceivedConsent]:
        """Return the consent that has not expired."""
        return [item for item in self._file.read() if now_ms < item.at_ms + CONSENT_TTL_MS]

    def offers_of(self, author: str, now_ms: int) -> tuple[str, ...]:
        """Return the ids of the offers that a device currently allows the board to show."""
        return next((item.offers for item in self.current(now_ms) if item.author == author), ())

    def record(self, author: str, offers: tuple[str, ...], now_ms: int) -> None:
        """Replace a device's consent. Raises `LocalError` if it cannot be saved."""
        items = {item.author: item for item in self.current(now_ms)}
        previous = items.pop(author, ReceivedConsent(author, (), now_ms))
        if previous.offers == offers and now_ms < previous.at_ms + _RENEW_AFTER_MS:
            return
        if offers:
            items[author] = ReceivedConsent(author, offers, now_ms)
        ranked = sorted(
            items.values(),
            key=lambda item: (self._is_trusted(bytes.fromhex(item.author)), item.at_ms),
        )
        self._file.write(tuple(ranked[-OWNERS_MAX:]))
