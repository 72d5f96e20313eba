"""The gateway process, which serves guests' browsers and introduces new guests to the operator."""

from __future__ import annotations

import errno
import logging
import os
import signal
import socket
import sys
import traceback
from contextlib import suppress
from dataclasses import replace
from typing import Final, NoReturn

import trio

from passby.node import _wakeups
from passby.node.api import admin_endpoints
from passby.node.features.guest_hosting._domain_change import former_site as _former_site
from passby.node.features.guest_hosting._failover import files as _files
from passby.node.features.guest_hosting._tunnel import dispatch as _dispatch
from passby.node.features.guest_hosting.gateway import GuestGateway
from passby.node.features.guest_hosting.guest_process import end_with_parent
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import SETTLE_EVERY_S
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.node.features.guest_hosting.public_ports import HTTPS_PORT, listen_on
from passby.node.home.config import Config as Settings
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import certificate_path, managed_domain
from passby.node.home.port_owner import explain_port_in_use
from passby.node.home.tls_certificate import WebCertificate
from passby.node.trust.invite_link import Invite
from passby.node.web import _connections
from passby.node.web.security import PageNames
from passby.node.web.server import PageServer
from passby.protocol.errors import Exit, LocalError
from passby.protocol.i18n import gettext as _

_BIND_RETRY_S: Final = 2
"""Seconds between attempts to listen on port 443 while it is in use or not permitted."""
_PAUSE_PER_GUEST_S: Final = 0.4
"""Pause after introductions, because every guest's node then recomputes its web of trust."""
_VOUCH_ATTEMPTS: Final = 5
"""Invites that a new guest tries, because a busy host may not answer in time."""
_SETTLING_AT_ONCE: Final = 16
"""Guests who are introduced together. All others then store the new vouches in one batch."""


def listen_for_browsers(address: str) -> socket.socket:
    """Return a socket listening on `address` ("host:port") for guests' browsers.

    The fork server owns the socket, so it stays open while the gateway process restarts.

    Raises:
        LocalError: the port is in use, or the address cannot be bound.
    """
    host, __, port = address.rpartition(":")
    try:
        return socket.create_server((host, int(port)))
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            remedy = f"passby community host on --port {int(port) + 1}"
            raise LocalError(*explain_port_in_use(host, int(port), remedy)) from error
        raise LocalError(
            _("Could not serve guests at {address}: {why}.", address=address, why=error),
            _("Choose another port: {command}", command="passby community host on --port 4491"),
        ) from error


def answer_browsers(
    guests: Guests, neighbour: str, port: socket.socket, settings: Settings
) -> NoReturn:
    """Run the web gateway in this newly forked process, and exit the process when it stops.

    Args:
        guests: the guests hosted on this machine.
        neighbour: the multiaddr at which guests' nodes reach the operator's node on this machine.
        port: the listening socket from `listen_for_browsers`.
        settings: the operator's configuration.
    """
    exit_code = Exit.FAILED
    try:
        end_with_parent()
        trio.run(_serve, guests, neighbour, port, settings)
        exit_code = Exit.DONE
    except BaseException:  # noqa: BLE001 - log the bug, never return to the parent's code
        traceback.print_exc()
    finally:
        with suppress(OSError):
            sys.stderr.flush()
        os._exit(exit_code)


async def _serve(guests: Guests, neighbour: str, port: socket.socket, settings: Settings) -> None:
    if domain := managed_domain(settings):
        path = certificate_path(guests.operator, settings)
        names = PageNames(domain, WebCertificate(path, path))
    elif settings.guests_link:  # a reverse proxy terminates TLS
        names = PageNames(settings.guests_link.removeprefix("https://"))
    else:
        names = PageNames("", WebCertificate.of(settings))
    gateway = GuestGateway(
        guests, neighbour, names, is_open=settings.guests_open, has_board=settings.guests_board
    )
    app, stopped = _former_site.FormerSites(gateway.app(), guests.operator, settings), trio.Event()
    host, own_port = port.getsockname()[:2]

    async def serve_on(listeners: list[socket.socket]) -> None:
        config = PageServer(names.certificate)
        if domain and names.certificate:
            server = _connections.HttpsServer(app, config, names.certificate.tls())
            dispatcher = _dispatch.Dispatcher(guests.operator, domain, server, app.tls)
            await dispatcher.serve(listeners, stopped)
            return
        await _connections.serve(app, config, listeners, stopped.wait)

    async def serve_public_port() -> None:
        """Serve on port 443 too, as soon as it is available. `https_diagnosis` reports failures."""
        while not stopped.is_set():
            try:
                listeners = listen_on(host, HTTPS_PORT)
            except OSError:
                with trio.move_on_after(_BIND_RETRY_S):
                    await stopped.wait()
            else:
                await serve_on(listeners)

    async with trio.open_nursery() as background:
        background.start_soon(settle_guests, guests)
        async with trio.open_nursery() as servers:
            if domain and own_port != HTTPS_PORT:
                servers.start_soon(serve_public_port)
            servers.start_soon(serve_on, [port])
            await _wait_for_stop_signal()
            stopped.set()
        background.cancel_scope.cancel()


async def _wait_for_stop_signal() -> None:
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
        async for _ in signals:
            return


# Introducing new guests: the guest and the operator vouch for each other once. The operator's node
# also becomes the guest's mailbox, which stores messages while the guest's node is not running.

log = logging.getLogger(__name__)


async def settle_guests(guests: Guests) -> None:
    """Set up each hosted guest's mailbox and mutual vouches with the operator.

    Covers current and future guests, and runs until cancelled.
    """
    changed = _wakeups.Wakeup()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_files.watch_guests, guests, "gateway", changed.set)
        await _settle_on_changes(guests, changed)


async def _settle_on_changes(guests: Guests, changed: _wakeups.Wakeup) -> None:
    settled: set[str] = set()
    logged: set[str] = set()
    active: list[str] = []
    introduced: list[str] = []
    limiter = trio.CapacityLimiter(_SETTLING_AT_ONCE)

    async def settle(name: str) -> None:
        try:
            # Abandon the thread on cancellation, so that a call to a node that is shutting down
            # cannot delay our own exit.
            is_new = await trio.to_thread.run_sync(
                _introduce_guest, guests, name, abandon_on_cancel=True, limiter=limiter
            )
        except LocalError as error:  # one of the two nodes is still starting
            if name not in logged:  # log once, however often we retry
                log.info("%s is not settled yet: %s", name, error)
            logged.add(name)
        else:
            settled.add(name)
            if is_new:
                introduced.append(name)

    while True:
        if settled.issuperset(active):
            await changed.wait()
        active = guests.to_run()
        settled.intersection_update(active)  # a later guest may reuse a departed guest's name
        pending = set(active) - settled
        async with trio.open_nursery() as nursery:
            for name in pending:
                nursery.start_soon(settle, name)
        pause_s = _PAUSE_PER_GUEST_S * len(active) if introduced else 0
        introduced.clear()
        await trio.sleep(max(pause_s, SETTLE_EVERY_S))


def _introduce_guest(guests: Guests, name: str) -> bool:
    """Make a guest and the operator vouch for each other, and set up the guest's mailbox.

    Returns False at once if the guest already has a mailbox, which is the last step.

    Raises:
        LocalError: one of the two nodes is not running or refuses a request.
    """
    guest = NodeTransport(guests.home(name))
    if guest.get("/v1/mailbox")["uses"] is not None:
        return False
    operator = NodeTransport(Home(guests.operator))
    operator_identity = admin_endpoints.get_identity(operator)
    # The guest's node must connect over loopback, whichever addresses the invite contains.
    operator_address = guests.home(name).config().bootstrap[0]

    def join(link: str) -> bool:
        invite = replace(Invite.parse(link), addresses=(operator_address,))
        if invite.author != bytes.fromhex(operator_identity["author"]):
            return False  # another node of the community has passed the sign-up on
        return admin_endpoints.join(guest, address=invite.link())["vouched"]

    if not ((signup_invite := guests.came_by(name)) and join(signup_invite)):
        for _attempt in range(_VOUCH_ATTEMPTS):
            if join(admin_endpoints.create_invite(operator)["link"]):
                break
    guest.post("/v1/mailbox/use", {"at": operator_identity["peer_id"]})
    return True
