"""Gossip topics: there is one for each H3 cell of resolution 5.

This code uses only the bit layout of H3 indexes ("H3 Index Bit Layout" in the H3 specification), so
that validating a cell needs no H3 library. See docs/reference/protocol/gossip.md.
"""

from __future__ import annotations

from typing import Final

TOPIC_RESOLUTION: Final = 5
"""H3 resolution of the cells that have a gossip topic.

Each covers about 250 km², and a subscription reveals a node's location no more precisely.
"""
TOPIC_PREFIX: Final = "passby/1/"
_FINEST_RESOLUTION: Final = 15
_MODE_CELL: Final = 1


def topic_for(cell: int) -> str:
    """Return the name of the gossip topic of an H3 cell of resolution 5."""
    return f"{TOPIC_PREFIX}{cell:x}"


def topic_cell(topic: str) -> int | None:
    """Return the H3 cell of a gossip topic, or None if `topic` is not a valid passby topic."""
    text = topic.removeprefix(TOPIC_PREFIX)
    if text == topic or len(text) != 15 or not set(text) <= set("0123456789abcdef"):
        return None
    cell = int(text, 16)
    return cell if is_cell_at(cell, TOPIC_RESOLUTION) else None


def is_cell_at(cell: int, resolution: int) -> bool:
    """Return whether `cell` has the bit layout of an H3 cell index at `resolution`.

    Checks the mode, the reserved bits, the resolution and the base cell. The digits up to
    `resolution` must be in use, and all finer digits must have the unused value 7.
    """
    if cell >> 59 != _MODE_CELL or cell >> 52 & 0xF != resolution or cell >> 56 & 7:
        return False
    if cell >> 45 & 0x7F > 121:
        return False
    for level in range(1, _FINEST_RESOLUTION + 1):
        digit = cell >> 3 * (_FINEST_RESOLUTION - level) & 7
        if (digit == 7) != (level > resolution):
            return False
    return True


def resolution_of(cell: int) -> int:
    """Return the resolution field of an H3 cell index."""
    return cell >> 52 & 0xF
