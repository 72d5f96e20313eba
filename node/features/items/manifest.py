"""Manifest of the items feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Access, CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from passby.node.feature import NodeFeature
    from passby.node.manifest import CommandHook


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.items.api import ItemsFeature

    return [ItemsFeature]


def _command_hooks() -> Mapping[CommandHook, Callable[..., Any]]:
    from passby.node.features.items.command_hooks import HOOKS

    return HOOKS


def _web() -> WebUi:
    from passby.node.features.items import pages

    return WebUi(
        paths=pages.PATHS,
        slots=pages.SLOTS,
        public_pages=pages.PUBLIC_PAGES,
        barcode_reader=pages.BARCODE_READER,
    )


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(CommandRef("thing", "Things and wishes"),),
    command_hooks=_command_hooks,
    web=_web,
    templates="templates",
    look_access=Access(api_methods=("ItemsFeature.on_offer",)),
)
