"""Manifest of the mailbox feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.mailbox.api import MailboxFeature

    return [MailboxFeature]


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(CommandRef("mailbox", "Devices, backup"),),
)
