"""Manifest of the autostart feature."""

from __future__ import annotations

from typing import Final

from passby.node.manifest import CommandRef, Manifest

FEATURE: Final = Manifest(
    package=__package__, commands=(CommandRef("autostart", "Your node", after="down"),)
)
