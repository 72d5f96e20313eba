"""Registers email with a running node: as a notification channel, a health check and an export."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature
from passby.node.features._email import failures, unsubscribe, wording
from passby.node.features._email.account import EmailAccount
from passby.node.features._email.digest import Digest
from passby.node.home._road_map_files import owner_of
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.tls_certificate import guests_origin
from passby.node.i18n.catalogue import catalogue
from passby.node.notifications.notice_store import Notice, notice_id
from passby.node.notifications.notifier import NotificationChannel
from passby.node.parsing.display_formatting import moment
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service


class EmailFeature(NodeFeature):
    """Mails one account's notifications. A guest's node reads its host's SMTP settings."""

    def __init__(self, node: Service) -> None:
        self._node = node
        self._operator = Home(owner_of(node.home))
        self._is_guest = self._operator.path != node.home
        home, clock = Home(node.home), node.participant.clock
        self.account = EmailAccount(home, self._operator, node.notices, clock)
        wait_while_quiet = node.teller._wait_while_quiet  # noqa: SLF001 - not public
        self._digest = Digest(home, clock, self._unread, wait_while_quiet, self._send_digest)
        node.tasks["emailing notifications"] = self._digest.run
        node.teller.by["email"] = NotificationChannel(
            lambda: _("by email"), lambda _config: self._is_on(), self._deliver
        )
        node.own_records["settings"] = self._export
        node.on_settings.append(self._register_check)
        node._on_files_edited(self._register_check)  # noqa: SLF001 - not public
        self._register_check()

    def _is_on(self) -> bool:
        return self.account.state.is_subscribed and self.account.can_send()

    async def _deliver(self, _config: Config, payload: Json) -> str | None:
        created_ms = {notice["id"]: notice["at_ms"] for notice in payload["notices"]}
        try:
            if notice_id("test") in created_ms:  # from `passby config notify test`
                await self.account.send(self.account.state.address or "", wording.delivery_test())
            else:
                self._digest.add(created_ms)
        except LocalError as error:
            return error.message
        return None

    def _unread(self) -> list[Notice]:
        if not self._is_on():
            return []
        participant = self._node.participant
        blocked = {author.hex() for author in participant.blocked_authors.authors}
        read_messages = {
            notice_id(stored.message.id)
            for stored in participant.messenger.every()
            if stored.state == "in" and not stored.unread
        }
        return [
            notice
            for notice in self._node.notices._unread()  # noqa: SLF001 - not public
            if notice.id not in read_messages
            and not (notice.kind == "ask" and notice.who in blocked)
            and not self.account.is_own_change(notice)
        ]

    async def _send_digest(self, notices: Sequence[Notice]) -> None:
        state, settings = self.account.state, self._node.settings
        host = self._operator.config()
        gateway = None if host.guests == "off" else guests_origin(host)
        app = gateway if self._is_guest else self._node.passes.phone_origin()
        path = unsubscribe.path_for(self._node.participant.chains.author, state)
        unsubscribe_url = origin + path if (origin := gateway or app) else ""
        language = settings.language if settings.page_language == "home" else state.language
        with use_catalogue(catalogue(language)):
            mail = wording.digest(notices, app, unsubscribe_url)
        await self.account.send(state.address or "", mail)

    def _export(self) -> Iterator[dict[str, object]]:
        if address := self.account.state.address:
            yield {"name": "email", "value": address, "meaning": "your email address"}

    def _register_check(self, *_event_arguments: object) -> None:
        try:
            has_server = self._node.config().smtp_server is not None
        except LocalError:  # the "config" check reports this
            return
        if has_server:
            self._node.health.checks["email"] = self._check
        else:
            self._node.health.checks.pop("email", None)

    def _check(self) -> tuple[bool, str, str]:
        if not self.account.can_send():
            return False, *failures.describe(failures.Failure("settings", "smtp_from", 0))
        if (failure := failures.last(self._operator)) is None:
            return True, _("no failed emails"), ""
        (problem, hint), time = failures.describe(failure), moment(failure.at_ms, local_zone())
        if failure.is_resolved or failure.is_unknown_mailbox:  # a guest's typo needs no repair
            detail = _("working; last failure on {time}: {problem}", time=time, problem=problem)
            return True, detail, ""
        retry = _("Then run `passby config test-email ADDRESS`.")
        return False, f"{time}: {problem}", f"{hint} {retry}"
