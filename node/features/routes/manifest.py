"""Manifest of the routes feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from passby.node.feature import NodeFeature
    from passby.node.manifest import CommandHook


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.routes.api import RoutesFeature

    return [RoutesFeature]


def _command_hooks() -> Mapping[CommandHook, Callable[..., Any]]:
    from passby.node.features.routes.command_hooks import HOOKS

    return HOOKS


def _web() -> WebUi:
    from passby.node.features.routes import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("rides", "saved_searches"),
    services=_services,
    commands=(CommandRef("route", "Things and wishes", after="commute"),),
    command_hooks=_command_hooks,
    phrases="phrases.txt",
    web=_web,
    templates="templates",
)
