"""Manifest of the guest accounts feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features._accounts.feature import AccountFeature

    return [AccountFeature]


def _web() -> WebUi:
    from passby.node.features._accounts import pages, prompts

    return WebUi(paths=pages.PATHS, slots=prompts.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("_email",),
    services=_services,
    web=_web,
    templates="templates",
    static="static",
)
