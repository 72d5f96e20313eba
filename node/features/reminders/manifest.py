"""Manifest of the reminders feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.reminders.api import RemindersFeature

    return [RemindersFeature]


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(CommandRef("reminder", None),),
    phrases="phrases.txt",
)
