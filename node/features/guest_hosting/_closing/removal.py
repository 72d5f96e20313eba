"""The operator's removal of a guest. Shared by the CLI and the API."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from passby.node.features.guest_hosting._closing import directories, orders
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

_CLOSED_WITHIN_S: Final = 120
"""Longer than the host waits for a guest's node that does not start."""
_STOPPED_WITHIN_S: Final = 20
_POLL_INTERVAL_S: Final = 0.1


def remove(
    guests: Guests, name: str, now_ms: int, *, erase: bool, retry_hint: str = ""
) -> Path | None:
    """Close a guest's account. Return the archive of their data, or None if it was erased.

    Closing signs the guest out, retracts their listings, cancels their open trades with a reason
    and ends the operator's vouch. Loans and disputes do not delay it, and their other party gets a
    message. It usually blocks for a few seconds, and continues by itself if it is interrupted.

    `erase` deletes the guest's directory, held mail and backups on every node of the community. A
    node that is offline, or runs an earlier release, does so once it is back or upgraded.

    - The guest has moved: this only frees the place. `erase` deletes the old directory and its
      backups, and leaves the account at its new host alone.
    - The guest is already archived: `erase` works with their name or, if several archives have
      that name, with the folder's name. A current guest of the same name comes first.
    - The operator's node is stopped: the data is archived at once, and the account is closed at
      the next start. `erase` is refused for such an account, because closing needs its keys.
    - Hosting is off, or the guest's node does not start within 90 seconds or finish within ten
      minutes: nothing can be signed for the guest. The community's nodes and their guests still
      drop the listings. Other nodes show them until they expire, and open trades expire too.
    - The operator's node reaches neither its partners nor any peer on the internet: the guest's
      private purchases are left to expire, and their sellers get a message.

    Raises:
        RefusedError: there is no such guest, or `erase` is refused. Nothing has changed.
        LocalError: a write failed, or closing is not finished after two minutes. The error has
            the hint `retry_hint` if the call must be repeated.
    """
    operator, folder = Home(guests.operator), _find(guests, name, in_archives=erase)
    is_current, is_running = folder.parent == guests.path, operator.daemon_pid() is not None
    order = orders.read(folder) or orders.Order(now_ms)
    if not is_running:
        is_open = is_current or order.is_postponed
        order = replace(order, is_postponed=is_open and operator.config().guests != "off")
    # Taking over a guest's own deletion ends its long wait for a node that does not start.
    order = replace(order, erase=erase or order.erase, by_guest=False)
    if order.erase and order.is_postponed and not is_running:
        raise RefusedError(
            _("Your node must be running to erase {name}’s account.", name=name),
            _("Start it with `passby up`, then try again."),
        )
    archive = guests.path / orders.ARCHIVES / f"{name}-{order.at_ms}" if is_current else folder
    orders.place(guests, folder, order)
    if is_running:

        def is_done() -> bool:
            is_pending = orders.is_closing(folder) or orders.is_closing(archive)
            return not is_pending and not (order.erase and directories.has_trash(guests))

        _wait_until(lambda: is_done() or operator.daemon_pid() is None, _CLOSED_WITHIN_S)
        if not is_done():
            message = _(
                "{name}’s account is still being closed. Your node will finish this by itself.",
                name=name,
            )
            raise LocalError(message)  # a repeated erasure could hit a namesake's archive
    else:
        _close_without_node(guests, folder, order, retry_hint)
    return None if order.erase else archive


def _close_without_node(guests: Guests, folder: Path, order: orders.Order, hint: str) -> None:
    if folder.parent == guests.path:
        home = Home(folder)
        guests.leave(folder.name)
        guests.wake()
        if not _wait_until(lambda: home.daemon_pid() is None, _STOPPED_WITHIN_S):
            raise LocalError(_("{name}’s node hasn't stopped yet.", name=folder.name), hint)
        folder = directories.archive(guests, folder, order)
    else:
        directories.record_closed(guests, folder, order)
    if not order.is_postponed:
        directories.dispose(guests, folder, order)


def _find(guests: Guests, name: str, *, in_archives: bool) -> Path:
    if name in guests.names():
        return guests.home(name).path
    archives = directories.archives(guests) if in_archives else []
    matches = [path for path in archives if name in (path.name, directories.name_of(path))]
    if len(matches) > 1:
        raise RefusedError(
            _("Several removed guests were named {name}.", name=name),
            _("Use one of these names: {names}", names=", ".join(path.name for path in matches)),
        )
    if not name or not matches:
        raise RefusedError(
            _("There is no guest named {name}.", name=name),
            "To list your guests: `passby community host list`",
        )
    return matches[0]


def _wait_until(condition: Callable[[], bool], timeout_s: float) -> bool:
    deadline_s = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline_s:
            return False
        time.sleep(_POLL_INTERVAL_S)
    return True
