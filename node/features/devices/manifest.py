"""Manifest of the devices feature."""

from __future__ import annotations

from typing import Final

from passby.node.manifest import CommandRef, Manifest

FEATURE: Final = Manifest(
    package=__package__,
    commands=(
        CommandRef("device", "Devices, backup", after="init"),
        CommandRef("trip", "Devices, backup", after="device", module="travel_key_commands"),
    ),
)
