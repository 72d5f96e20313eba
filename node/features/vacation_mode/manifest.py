"""Manifest of the vacation mode feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from passby.node.feature import NodeFeature
    from passby.node.manifest import CommandHook


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.vacation_mode.api import VacationModeFeature

    return [VacationModeFeature]


def _command_hooks() -> Mapping[CommandHook, Callable[..., Any]]:
    from passby.node.features.vacation_mode.command_hooks import HOOKS

    return HOOKS


def _web() -> WebUi:
    from passby.node.features.vacation_mode import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    command_hooks=_command_hooks,
    web=_web,
    templates="templates",
)
