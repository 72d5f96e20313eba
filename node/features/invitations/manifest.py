"""Manifest of the invitations feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from passby.node.feature import NodeFeature
    from passby.node.manifest import CommandHook


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.invitations.api import InvitationsFeature

    return [InvitationsFeature]


def _command_hooks() -> Mapping[CommandHook, Callable[..., Any]]:
    from passby.node.features.invitations.command_hooks import HOOKS

    return HOOKS


def _web() -> WebUi:
    from passby.node.features.invitations import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS, public_pages=pages.PUBLIC_PAGES)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    command_hooks=_command_hooks,
    web=_web,
    templates="templates",
)
