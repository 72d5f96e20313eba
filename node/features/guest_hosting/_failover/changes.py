"""Notices changes of a guest's own data, each of which makes a new backup due.

Events only suggest a change. A digest decides, so that a restart, a search or a neighbour's new
listing causes no backup.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec
import trio

from passby.node import _wakeups
from passby.node._community import Hosted
from passby.node.features.guest_hosting._failover.files import CommunityFiles
from passby.node.home import _state_files, database_export
from passby.node.home._persistent_maps import LazyMaps
from passby.node.home._state import catalogue
from passby.node.home.atomic_files import files_in
from passby.node.home.data_directory import Home
from passby.node.messages._own_prekeys import OwnPrekeys
from passby.node.participant import Participant
from passby.protocol._community_messages import Changed
from passby.protocol.errors import LocalError

_DELAY_S: Final = 10
"""Seconds after an event, in which the action and its consequences are stored."""
_RECHECK_S: Final = 3600
"""Seconds between checks without an event, for changes that background tasks make."""
_REPORT_AGAIN_S: Final = 120
"""Seconds before the next check if the host has not received the result of the last one."""
_INCIDENTAL: Final = frozenset({"news", "searched", "favourite-prices", "taken-down"})
"""The collections that change when the guest only browses, or when neighbours act."""

log = logging.getLogger(__name__)


class _Change(NamedTuple):
    digest: bytes
    at_ms: int


class Changes:
    """Maintains `Hosted.changed_ms`, also across restarts, and reports it to the host."""

    def __init__(
        self,
        node: Participant,
        home: Home,
        files: CommunityFiles,
        report: Callable[[Changed], Awaitable[bool]],
    ) -> None:
        self._report = report
        self._node, self._home, self._files = node, home, files
        self._hosted, self._maps = node.part(Hosted), node.part(LazyMaps)
        self._saved = self._maps.map("last_change", _Change, 1)
        self._wakeup, self._partners_changed = _wakeups.Wakeup(), _wakeups.Wakeup()
        if files.partners():
            self._hosted.changed_ms = self._last().at_ms

    def _last(self) -> _Change:
        return self._saved.get(b"") or _Change(b"", 0)

    def suspect(self) -> None:
        """Check for a change soon."""
        self._wakeup.set()

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._files.watch_partners, self._home.path.name, self._on_partners)
            await self._check_when_due()

    def _on_partners(self) -> None:
        self._partners_changed.set()
        self.suspect()

    async def _check_when_due(self) -> None:
        while True:
            await trio.sleep(_DELAY_S)
            while not self._files.partners():  # until then, the daily backup is enough
                self._hosted.changed_ms = None
                await self._partners_changed.wait()
            self._wakeup = _wakeups.Wakeup()  # this check covers the events so far
            try:
                await self._check()
            except LocalError as error:
                log.warning("could not check whether a backup is due: %s", error)
            is_reported = await self._report(Changed(self._last().at_ms))
            pause_s = _RECHECK_S if is_reported else _REPORT_AGAIN_S
            await self._wakeup.wait(trio.current_time() + pause_s)

    async def _check(self) -> None:
        chains = self._node.chains
        digest = await trio.to_thread.run_sync(_digest, self._home, chains.head_seq(chains.author))
        if digest != self._last().digest:
            self._node.part(OwnPrekeys).rotate()  # so that the backup makes a new one usable
            self._saved.put(b"", _Change(digest, self._node.clock()))
        self._hosted.changed_ms = self._last().at_ms
        await self._maps.save()


def _digest(home: Home, own_seq: int) -> bytes:
    state = _state_files.export(home.path)
    parts: list[object] = [
        own_seq,
        [state.get(user) for user in catalogue.user_data() if user.name not in _INCIDENTAL],
        database_export.copied_things(home.things_path),
        database_export.copied_sensors(home.series_path),
        sorted(path.name for path in files_in(home.pictures_path / "chat")),
    ]
    for path in (home.config_path, home.rules_path, home.policy_path, home.garage_path):
        with suppress(OSError):
            parts.append(path.read_bytes())
    return hashlib.sha256(msgspec.msgpack.encode(parts)).digest()
