"""Runs in a guest's node: changes the passkeys, and notifies the guest of new ways in."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from typing import TYPE_CHECKING

from msgspec.structs import replace

from passby.node._community import Hosted
from passby.node.feature import NodeFeature
from passby.node.features._accounts import browser_names, passkeys
from passby.node.features._accounts.challenges import Challenges
from passby.node.features._accounts.passkeys import PASSKEYS_MAX, Passkey
from passby.node.notifications.notice_store import Notice, notice_id
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service


class AccountFeature(NodeFeature):
    """The passkeys and sign-in notifications of one account."""

    def __init__(self, node: Service) -> None:
        self._node = node
        self._stored = passkeys.stored_in(node.home)
        self.challenges = Challenges()
        node.participant.part(Hosted).on_sign_in(self._on_sign_in)

    def passkeys(self) -> tuple[Passkey, ...]:
        """Return the passkeys, oldest first, including those of the host's former domains."""
        return self._stored.read()

    def check_room(self) -> None:
        """Raise `RefusedError` if the account cannot have another passkey."""
        if len(self.passkeys()) >= PASSKEYS_MAX:
            raise RefusedError(_("You have too many passkeys. Remove one first."))

    def add(self, passkey: Passkey) -> None:
        """Store a verified passkey."""
        self.check_room()
        self._stored.write((*self._without(passkey.id), passkey))
        text = _("A passkey was added to your account ({browser}).", browser=passkey.browser)
        self._notify(text)

    def remove(self, passkey_id: str) -> None:
        """Delete a passkey, if it exists, together with its copy of the recovery phrase."""
        if (remaining := self._without(passkey_id)) != self.passkeys():
            self._stored.write(remaining)
            self._notify(_("A passkey was removed from your account."))

    def store_phrase(self, passkey_id: str, wrapped_phrase: str) -> None:
        """Give a passkey the encrypted phrase, unless it has one already."""
        self._stored.write(
            tuple(
                replace(passkey, wrapped_phrase=wrapped_phrase)
                if passkey.id == passkey_id and not passkey.wrapped_phrase
                else passkey
                for passkey in self.passkeys()
            )
        )

    def _without(self, passkey_id: str) -> tuple[Passkey, ...]:
        return tuple(passkey for passkey in self.passkeys() if passkey.id != passkey_id)

    def _on_sign_in(self, session_id: str, headers: Mapping[str, str]) -> None:
        browser = browser_names.describe(headers)
        text = _(
            "New sign-in to your account ({browser}). Not you? Sign it out in Settings.",
            browser=browser,
        )
        key, now_ms = notice_id("sign-in", session_id), self._node.participant.clock()
        self._node.notices.add(Notice(key, "account", text, now_ms, link="/node#phones"))
        if not self._node.passes.find(session_id).name:
            self._node.passes._rename(session_id, browser)  # noqa: SLF001 - not a public API

    def _notify(self, text: str) -> None:
        now_ms, link = self._node.participant.clock(), "/account/sign-in"
        self._node.notices.add(Notice(secrets.token_hex(8), "account", text, now_ms, link=link))
