"""The part of a guest's node that prepares for the loss of its host. See `host` for the rules."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from passby.node._community import Hosted
from passby.node.features.community_node._rpc import call
from passby.node.features.guest_hosting._failover.changes import Changes
from passby.node.features.guest_hosting._failover.files import CommunityFiles, GuestRecord
from passby.node.features.mailbox._deposit import envelope
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RestoredError
from passby.node.network.backoff import Backoff
from passby.node.network.dial_race import peer_of
from passby.node.notifications.notice_store import Notice, notice_id
from passby.protocol._community_messages import KeepReceived, MaySign, Request
from passby.protocol.direct_messages import Message
from passby.protocol.errors import LocalError, RefusedError, RemoteError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service

_CLEARED_WITHIN_S: Final = 15
"""Seconds that an append waits for clearance: enough for the host to give up on a partner."""
_ASK_AGAIN_S: Final = 1
_RESUME_CHECK_S: Final = 30
"""Maximum seconds between requests for clearance after an append was refused."""


class Guest:
    """Connects the core's `Hosted` hooks to the host. They do nothing while it has no partner."""

    def __init__(self, service: Service) -> None:
        self._service = service
        self._node = node = service.participant
        self._files = CommunityFiles(service.home.parent.parent)
        self._changes = Changes(node, Home(service.home), self._files, self._ask_host)
        self._visited_ms = 0 if node.chains.head_seq(node.chains.author) else node.clock()
        """When the guest last used the app. Signing up counts too."""
        self._is_running = False
        self._was_refused = trio.Event()
        hosted = node.part(Hosted)
        hosted.is_copied, hosted.keep_received = self._is_copied, self._keep_received
        hosted.recovery_links = self._files.recovery_links
        hosted.has_partners = lambda: bool(self._files.partners())
        hosted.on_visit(self._on_visit)
        node.chains.before_appending(self._await_clearance)
        node.messenger.on_stored(lambda _message: self._changes.suspect())
        service.tasks["change detection"] = self._changes.run
        service.tasks["postponed steps"] = self._resume
        service.health.checks["second copy"] = self._check
        service.lost_device.on_listed_again.append(self._notify_of_move)

    def record(self) -> GuestRecord:
        return self._files.guest(self._node.chains.author)

    def _is_copied(self, at_ms: int) -> bool:
        return not self._files.partners() or at_ms < self.record().copied_ms

    def _check(self) -> tuple[bool, str, str]:
        if self.record().is_safe and not self._service.daily_backup.fault:
            return True, _("another server has your backup"), ""
        return False, _("no other server has a current backup"), ""

    async def _notify_of_move(self, _relisted: object) -> None:
        key = notice_id("moved", self._node.chains.author)
        text = _("Your account is now on this server. Use this address from now on.")
        self._service.notices.add(Notice(key, "reminder", text, self._node.clock(), link="/node"))

    def _on_visit(self, method: str) -> None:
        self._visited_ms = self._node.clock()
        if method == "POST":
            self._changes.suspect()

    async def _ask_host(self, request: Request) -> bool:
        host = peer_of(next(iter(self._service.settings.bootstrap), ""))
        try:
            return bool(await call(self._node.network, host, request, bool))
        except RemoteError:
            return False

    async def _keep_received(self, message: Message) -> bool:
        if not self._files.partners():
            return True
        self._changes.suspect()
        identity = self._node.identity
        sealed = envelope(message, identity.box.public, identity.key)
        return await self._ask_host(KeepReceived(sealed))

    async def _await_clearance(self) -> None:
        chains = self._node.chains
        if not chains.head_seq(chains.author) or not self._files.partners():
            return
        # A new name is published before the network starts, when there is no point in waiting.
        with trio.move_on_after(_CLEARED_WITHIN_S if self._is_running else 0):
            while chains.author not in chains.sealed:
                is_attended = self._node.part(Hosted).is_attended
                visited_ms = self._node.clock() if is_attended else self._visited_ms
                if self._is_running and await self._ask_host(MaySign(visited_ms)):
                    self._changes.suspect()
                    return
                await trio.sleep(_ASK_AGAIN_S)
            raise RefusedError(
                _(
                    "You've moved your account, so you can't use it here any more. Sign in at its"
                    " new address."
                )
            )
        self._was_refused.set()
        raise RestoredError(
            _("This server is reconnecting to your community."), _("Please try again.")
        )

    async def _resume(self) -> None:
        """Repeat the automatic steps that were refused, once the host allows them."""
        node, self._is_running = self._node, True
        backoff = Backoff(_ASK_AGAIN_S, _RESUME_CHECK_S)
        while True:
            await self._was_refused.wait()
            backoff.extend(trio.current_time())
            await trio.sleep_until(backoff.until_s)
            if node.chains.author in node.chains.sealed:
                await trio.sleep_forever()
            if await self._ask_host(MaySign(self._visited_ms)):
                backoff.reset()
                self._was_refused = trio.Event()
                node.trading.trade_service.recheck_all()
                with suppress(LocalError):  # the next start tries again
                    await node.names.publish(node.identity.name)
