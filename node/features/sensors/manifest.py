"""Manifest of the sensors feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.sensors.api import SensorsFeature

    return [SensorsFeature]


def _web() -> WebUi:
    from passby.node.features.sensors import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


def _parse_rule(sentence: str, currency: str) -> object:
    from passby.node.features.sensors.rule_parser import read_when

    return read_when(sentence, currency)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items", "rides"),
    services=_services,
    commands=(
        CommandRef("sensor", "Things and wishes"),
        CommandRef("rule", "Things and wishes", after="sensor", module="inventory_rule_commands"),
    ),
    web=_web,
    templates="templates",
    parse_rule=_parse_rule,
)
