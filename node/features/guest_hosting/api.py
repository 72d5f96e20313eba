"""Guest hosting: run nodes for neighbours who have only a browser and no computer of their own.

A *guest* is such a user, and the *operator* is the owner of the hosting node. The main modules are:

- `fork_server`: the process from which the gateway and the `_workers` are forked. A guest's node is
  an ordinary node with restricted settings, in a thread of a worker.
- `gateway`: the web server that routes each browser request to the right guest's node.
- `guest_store`: the guests' data directories and sign-up links on disk.
- `signup`: the pages and routes with which a person becomes a guest.
- `_failover`: lets a guest continue on another node of the community.
- `_closing`: closes an account, and archives or erases its data.
- `hosting_api`: the routes with which the operator sets up hosting.
- `certificate_renewal`: obtains and renews the HTTPS certificate of the operator's domain.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature

if TYPE_CHECKING:
    from passby.node.api.service import Service


class GuestBackupsFeature(NodeFeature):
    """Protects guests against the loss of their host, in the operator's node and in theirs."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.guest_hosting._failover.files import is_guest_directory

        if node.config().guests != "off":
            from passby.node.features.guest_hosting._failover.host import Host
            from passby.node.features.guest_hosting._passed_sign_ups import PassedSignUps
            from passby.node.features.guest_hosting.offsite_backups import OffsiteBackups

            Host(node)
            PassedSignUps(node)
            node.tasks["the backups of guests"] = OffsiteBackups(node).run
        elif is_guest_directory(node.home):
            from passby.node.features.guest_hosting._failover.guest import Guest

            Guest(node)
