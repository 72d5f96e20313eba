"""Manifest of the diagnostics feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.diagnostics.api import DiagnosticsFeature

    return [DiagnosticsFeature]


def _web() -> WebUi:
    from passby.node.features.diagnostics import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(
        CommandRef("doctor", "Your node", after="config", module="doctor_commands"),
        CommandRef("repair", "This program"),
        CommandRef("upgrade", "This program", after="health"),
    ),
    web=_web,
    templates="templates",
)
