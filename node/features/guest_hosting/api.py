"""A machine for neighbours who have none: the nodes of guests, and how browsers reach them.

`launcher` is the process that all others are forked from. Its first child answers browsers
(`way_in`), and each other one is a guest's node, like any other node but for its settings.
`guests` is what lies on the disk, `first_page` how somebody becomes a guest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature

if TYPE_CHECKING:
    from passby.node.api.service import Service


class GuestBackupsFeature(NodeFeature):
    """Has neighbours keep the backups of guests, if there are any."""

    def __init__(self, node: Service) -> None:
        if node.config().guests != "off":
            from passby.node.features.guest_hosting.offsite_backups import CopiesElsewhere

            node.tasks["the backups of guests"] = CopiesElsewhere(node).run
