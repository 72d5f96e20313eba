"""Manifest of the developer tools."""

from __future__ import annotations

from typing import Final

from passby.node.manifest import CommandRef, Manifest

FEATURE: Final = Manifest(
    package=__package__,
    commands=(
        CommandRef("demo", "This program"),
        CommandRef("simulate", "This program", after="demo"),
        CommandRef("bench", "This program", after="simulate"),
    ),
    templates="templates",
)
