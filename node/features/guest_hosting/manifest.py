"""Manifest of the guest hosting feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from passby.node.cli.framework import Session
    from passby.node.feature import NodeFeature
    from passby.node.home.backup import Backup
    from passby.node.home.data_directory import Home
    from passby.node.manifest import CommandHook, CompanionProcess


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.guest_hosting._closing.feature import ClosingFeature
    from passby.node.features.guest_hosting._guest_peers import GuestPeersFeature
    from passby.node.features.guest_hosting._tunnel.api import TunnelFeature, TunnelFrontFeature
    from passby.node.features.guest_hosting.api import GuestBackupsFeature
    from passby.node.features.guest_hosting.hosting_api import HostingFeature

    return [
        GuestBackupsFeature,
        ClosingFeature,
        GuestPeersFeature,
        HostingFeature,
        TunnelFeature,
        TunnelFrontFeature,
    ]


def _web() -> WebUi:
    from passby.node.features.guest_hosting import hosting_pages, pages
    from passby.node.features.guest_hosting._closing import pages as closing_pages
    from passby.node.features.guest_hosting._tunnel import pages as tunnel_pages

    return WebUi(
        paths=[*pages.PATHS, *hosting_pages.PATHS, *tunnel_pages.PATHS, *closing_pages.PATHS],
        slots=hosting_pages.SLOTS | tunnel_pages.SLOTS,
    )


def _command_hooks() -> Mapping[CommandHook, Callable[..., object]]:
    return {"setting_warnings": _setting_warnings}


def _setting_warnings(session: Session) -> list[str]:
    from passby.node.features.guest_hosting.commands import _setting_warnings

    return _setting_warnings(session)


def _on_restore(backup: Backup) -> Backup:
    from passby.node.features.guest_hosting.guest_store import moved_out

    return moved_out(backup)


def _supervisor(home: Home) -> CompanionProcess:
    from passby.node.features.guest_hosting.fork_server_supervisor import GuestSupervisor

    return GuestSupervisor(home)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("_accounts", "_email", "autostart", "community_node", "mailbox"),
    services=_services,
    commands=(CommandRef("host", "Devices, backup"),),
    command_hooks=_command_hooks,
    web=_web,
    templates="templates",
    static="static",
    on_restore=_on_restore,
    companion_process=_supervisor,
)
