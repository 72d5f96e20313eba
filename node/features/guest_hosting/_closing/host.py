"""The operator's part of a closing. The package's docstring lists the steps."""

from __future__ import annotations

import logging
import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from passby.node import _wakeups
from passby.node._community import Community
from passby.node.features.guest_hosting import _start_order
from passby.node.features.guest_hosting._closing import cleanup, directories, orders
from passby.node.features.guest_hosting._closing.partners import PartnerLists
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import Notice, notice_id
from passby.protocol._community_messages import Fate
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service

_STARTS_WITHIN_S: Final = 90
"""Seconds after which a guest's node that is not running counts as broken."""
_SIGNS_WITHIN_S: Final = 600
"""Seconds after which a running one does, for example because it is not cleared to sign."""
_DELETION_WITHIN_S: Final = 24 * 3600
"""The wait for a guest's own deletion, which blocks nobody. Erased keys can cancel no trade."""
_STOP_CHECK_S: Final = 0.2
"""Seconds between checks while a node is stopping. The release of its lock causes no event."""
_RETRY_S: Final = 30

log = logging.getLogger(__name__)


class Closings:
    """Carries out the orders on this machine, and follows those of the partners."""

    def __init__(self, service: Service, guests: Guests, listings: cleanup.ClosedListings) -> None:
        self.wakeup = _wakeups.Wakeup()
        self.partners = PartnerLists(service, self.wakeup.set)
        self._service, self._node, self._guests = service, service.participant, guests
        self._listings, self._tombstones = listings, Tombstones(guests)
        self._community = self._node.part(Community)
        self._is_hosting = service.config().guests != "off"
        self._since_s: dict[Path, float] = {}
        self._awaited: set[bytes] = set()
        """The chains whose last entries have yet to arrive."""
        self._community.on_changed(self.wakeup.set)
        self._node.chains.on_revoked(self.wakeup.set)
        self._node.chains.on_heads(self._on_heads)

    def _on_heads(self, authors: Iterable[bytes]) -> None:
        if not self._awaited.isdisjoint(authors):
            self.wakeup.set()

    async def run(self) -> None:
        while True:
            try:
                until_s = await self._round()
            except (LocalError, OSError) as error:
                until_s = _retry_after(error)
            await self.wakeup.wait(until_s)

    async def _round(self) -> float:
        """Take every step that is possible now, and return when to try again."""
        guests, deadlines_s = self._guests, [math.inf]
        for folder, order in orders.pending(guests.path / orders.ARCHIVES).items():
            if order.is_postponed and not (
                self._is_hosting and directories.bring_back(guests, folder)
            ):
                self._report_unsigned(order)
        self._awaited.clear()
        for folder, order in orders.pending(guests.path).items():
            try:
                deadlines_s.append(await self._advance(folder, order))
            except LocalError as error:
                deadlines_s.append(_retry_after(error))
        archived = orders.pending(guests.path / orders.ARCHIVES)
        for folder, order in archived.items():
            await trio.to_thread.run_sync(directories.record_closed, guests, folder, order)
        fates = await self._update_tombstones()
        if fates or self._community.erased:
            await cleanup.clean_stores(self._service, fates)
            if not await cleanup.end_vouches(self._node, fates):
                deadlines_s.append(trio.current_time() + _RETRY_S)
        for folder, order in archived.items():
            if orders.read(folder) == order:  # otherwise the next round erases it
                await trio.to_thread.run_sync(directories.dispose, guests, folder, order)
        if directories.has_trash(guests):
            await trio.to_thread.run_sync(directories.empty_trash, guests)
        return min(deadlines_s)

    async def _advance(self, folder: Path, order: orders.Order) -> float:
        guests = self._guests
        if order.is_postponed:
            orders.place(guests, folder, order := replace(order, is_postponed=False))
        if folder.name in guests.to_run():
            if not self._is_withdrawn(folder):
                until_s = self._give_up_at_s(folder)
                if until_s <= trio.current_time() and order.by_guest and self._is_hosting:
                    hiding = replace(order, erase=False)  # hide the listings here meanwhile
                    await trio.to_thread.run_sync(directories.record_closed, guests, folder, hiding)
                    waited_s = abs(self._node.clock() - order.at_ms) / 1000
                    until_s = trio.current_time() + _DELETION_WITHIN_S - waited_s
                if trio.current_time() < until_s:
                    _start_order.mark_waiting(guests, folder.name)
                    return until_s
                self._report_unsigned(order)
            guests.leave(folder.name)
            guests.wake()
        self._since_s.pop(folder, None)
        if Home(folder).daemon_pid() is not None:
            return trio.current_time() + _STOP_CHECK_S
        await trio.to_thread.run_sync(directories.archive, guests, folder, order)
        return math.inf

    def _is_withdrawn(self, folder: Path) -> bool:
        """Return whether this ledger has the guest's last entries, or accepts no more of them."""
        chains, device = self._node.chains, directories.device_in(self._guests, folder)
        if device is not None and chains.is_closed(device):
            return True
        if (heads := orders.final_heads(folder)) is None:
            return False
        self._awaited.update(heads)
        return all(chains.head_seq(chain) >= seq for chain, seq in heads.items())

    def _give_up_at_s(self, folder: Path) -> float:
        if not self._is_hosting:
            return -math.inf
        now_s = trio.current_time()
        since_s = self._since_s.setdefault(folder, now_s)
        if now_s < since_s + _STARTS_WITHIN_S or Home(folder).daemon_pid() is None:
            return since_s + _STARTS_WITHIN_S
        return since_s + _SIGNS_WITHIN_S

    def _report_unsigned(self, order: orders.Order) -> None:
        log.warning("closing an account whose node has not withdrawn its listings and trades")
        with use_catalogue(self._service.spoken):
            text = _(
                "A guest’s account was closed, but their trades couldn’t be cancelled. People with"
                " their own node may see the listings until they expire."
            )
        key = notice_id("hosting", "closing", str(order.at_ms))
        self._service.notices.add(Notice(key, "hosting", text, self._node.clock(), link="/hosting"))

    async def _update_tombstones(self) -> dict[bytes, Fate]:
        """Adopt the partners' tombstones, and return those of accounts that no longer run."""
        community, reported = self._community, self.partners.reported()
        self._report_restored()
        if not (reported or community.closed or self._tombstones.read()):
            return {}
        folders = await trio.to_thread.run_sync(self._scan)
        here = {
            folder: key for folder, key in folders.items() if folder.parent == self._guests.path
        }
        # An operator can bring an account back, from its archive or with a restored disk.
        in_use = {key for folder, key in here.items() if not orders.is_closing(folder)}
        in_use = in_use.union(community.partner_guests).difference(self._node.chains.sealed)
        self._tombstones.add({key: fate for key, fate in reported.items() if key not in in_use})
        # A partner's restored disk must not destroy the only record of a deletion.
        known = self._tombstones.read()
        erased_there = {key for key in known if known[key] is Fate.ERASED} - set(here.values())
        if reopened := in_use.intersection(known) - erased_there:
            self._tombstones.remove(reopened)
        fates = self._tombstones.read()
        self._erase_former_directories(folders, fates)
        for device in here.values():
            fates.pop(device, None)
        if fates != community.closed:
            community.closed = fates
            self._listings.wakeup.set()
            self.partners.announce()
        return fates

    def _report_restored(self) -> None:
        """Notify the operator of erased guests who are back. A partner's word erases nobody."""
        devices = self.partners.erased_guests()
        for name in self._guests.to_run() if devices else ():
            folder = self._guests.path / name
            device = directories.device_in(self._guests, folder)
            if device is not None and device in devices and not orders.is_closing(folder):
                with use_catalogue(self._service.spoken):
                    text = _(
                        "Another node says that {name}’s account was deleted. If you restored this"
                        " server from a backup, erase the account again.",
                        name=name,
                    )
                key, now_ms = notice_id("restored guest", device), self._node.clock()
                self._service.notices.add(Notice(key, "hosting", text, now_ms, link="/hosting"))

    def _erase_former_directories(
        self, folders: Mapping[Path, bytes], fates: Mapping[bytes, Fate]
    ) -> None:
        """Order the erasure of the directories that erased accounts had before they moved."""
        for folder, device in folders.items():
            is_due = fates.get(device) is Fate.ERASED and device in self._node.chains.sealed
            if is_due and not orders.is_closing(folder):
                orders.place(self._guests, folder, orders.Order(self._node.clock(), erase=True))

    def _scan(self) -> dict[Path, bytes]:
        guests = self._guests
        folders = (*(guests.path / name for name in guests.names()), *directories.archives(guests))
        return {path: key for path in folders if (key := directories.device_in(guests, path))}


def _retry_after(error: Exception) -> float:
    log.warning("could not finish closing an account yet: %s", error)
    return trio.current_time() + _RETRY_S
