"""What becomes of a backup before a home is made of it."""

from __future__ import annotations

from passby.node.features.guests.guests import moved_out as restored

__all__ = ["restored"]
