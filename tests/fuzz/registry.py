"""The list of all fuzz targets."""

from __future__ import annotations

from tests.fuzz import (
    opened_bundles,
    private_trades,
    public_network,
    router,
    things,
    user_input,
    wire,
)
from tests.fuzz.target import Target


def all_targets() -> list[Target]:
    """Return all targets; those that need a running node are built when this is called."""
    return [
        *wire.TARGETS,
        *user_input.TARGETS,
        *things.TARGETS,
        *opened_bundles.TARGETS,
        *router.TARGETS,
        *private_trades.TARGETS,
        *public_network.TARGETS,
        user_input.SLOW,
    ]
