"""Manifest of the discovery feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.discovery.api import DiscoveryFeature

    return [DiscoveryFeature]


FEATURE: Final = Manifest(package=__package__, services=_services)
