"""Adds, confirms, changes and removes an account's email address."""

from __future__ import annotations

import secrets
from contextlib import suppress
from typing import Final

import trio
from msgspec.structs import replace

from passby.node.clock import Clock
from passby.node.features._email import quota, smtp, wording
from passby.node.features._email.address import normalise
from passby.node.features._email.failures import SendError
from passby.node.features._email.state import Account, Confirmation, account_file
from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _

CODE_VALID_MINUTES: Final = 30
"""Long enough for mail that is delayed by greylisting."""
WRONG_ATTEMPTS_MAX: Final = 5
CODES_PER_DAY: Final = 6
"""Allows for typos and lost mail, but only 30 guesses a day at a six-digit code."""


class EmailAccount:
    """One account's address. Every change is durable on return, or raises `LocalError`.

    Args:
        home: the account's data directory.
        operator: the data directory with the SMTP settings.
        notices: receives a notification when the address changes.
        clock: the node's clock.
    """

    def __init__(self, home: Home, operator: Home, notices: NoticeStore, clock: Clock) -> None:
        self._file = account_file(home)
        self._operator = operator
        self._notices = notices
        self._clock = clock

    @property
    def state(self) -> Account:
        return self._file.read()

    def can_send(self) -> bool:
        return smtp.is_configured(self._operator)

    def pending(self) -> Confirmation | None:
        """Return the unconfirmed address, if its code can still be entered."""
        pending = self.state.pending
        if pending is None or pending.wrong_attempts >= WRONG_ATTEMPTS_MAX:
            return None
        is_fresh = abs(self._clock() - pending.sent_ms) < CODE_VALID_MINUTES * 60_000
        return pending if is_fresh else None

    async def send(self, address: str, mail: wording.Mail) -> None:
        """Call `smtp.send` in a thread, which does not delay the node's shutdown."""
        await trio.to_thread.run_sync(
            lambda: smtp.send(self._operator, address, *mail), abandon_on_cancel=True
        )

    async def request_code(self, typed: str) -> None:
        """Mail a confirmation code to an address.

        Raises:
            UsageError: the address is invalid, or is the current one.
            RefusedError: a rate limit is reached, or the email was not sent.
        """
        address, now_ms = normalise(typed), self._clock()
        if address == self.state.address:
            raise UsageError(_("That's already your email address."))
        if not self.can_send():
            raise RefusedError(_("Email isn't set up on this server."))
        await self._count_code(address, now_ms)
        pending = self.pending()
        # A repeated request gets the same code, because the first email may only be late.
        if pending is None or pending.address != address:
            pending = Confirmation(address, f"{secrets.randbelow(10**6):06}", now_ms)
        previous, pending = self.state.pending, replace(pending, sent_ms=now_ms)
        self._save(replace(self.state, pending=pending))
        try:
            await self.send(address, wording.confirmation(pending.code, CODE_VALID_MINUTES))
        except SendError:
            if self.state.pending == pending:
                self._save(replace(self.state, pending=previous))
            raise RefusedError(
                _("The email couldn't be sent."), _("Check the address, or try again later.")
            ) from None

    async def _count_code(self, address: str, now_ms: int) -> None:
        recent_ms = [at_ms for at_ms in self.state.codes_sent_ms if quota.is_recent(at_ms, now_ms)]
        if len(recent_ms) < CODES_PER_DAY:
            self._save(replace(self.state, codes_sent_ms=(*recent_ms, now_ms)))
            if await trio.to_thread.run_sync(quota.take, self._operator, address, now_ms):
                return
        raise RefusedError(_("Too many codes have been requested. Try again tomorrow."))

    async def confirm(self, typed_code: str) -> None:
        """Make the pending address the account's. Raises `UsageError` for a wrong or old code."""
        state, pending = self.state, self.pending()
        if state.pending is None and state.address:
            return  # the form was submitted twice
        if pending is None:
            raise UsageError(_("This code is no longer valid. Request a new one."))
        # Count first, so that a full disk does not allow unlimited guesses.
        counted = replace(pending, wrong_attempts=pending.wrong_attempts + 1)
        self._save(replace(state, pending=counted))
        typed = "".join(typed_code.split()).encode(errors="replace")
        if not secrets.compare_digest(typed, pending.code.encode()):
            raise UsageError(
                _("That code isn't right. Check the email and try again.")
                if self.pending()
                else _("This code is no longer valid. Request a new one.")
            )
        account = Account(
            pending.address,
            is_subscribed=state.is_subscribed or state.address is None,
            unsubscribe_token=secrets.token_hex(16),
            language=current_language(),
        )
        await self._change_address(
            account,
            _("Your account's email address was changed.")
            if state.address
            else _("An email address was added to your account."),
        )

    def cancel(self) -> None:
        """Forget the pending address."""
        self._save(replace(self.state, pending=None))

    async def remove(self) -> None:
        if self.state.address:
            await self._change_address(Account(), _("Your account's email address was removed."))

    def subscribe(self) -> None:
        if self.state.address:
            self._save(replace(self.state, is_subscribed=True, language=current_language()))

    def unsubscribe(self) -> None:
        """Turn notifications off. The address stays confirmed."""
        if self.state.is_subscribed:
            self._save(replace(self.state, is_subscribed=False))

    def is_own_change(self, notice: Notice) -> bool:
        """Return whether a notification reports the confirmation of the current address."""
        return notice.id == notice_id("email", self.state.unsubscribe_token)

    async def _change_address(self, account: Account, text: str) -> None:
        previous = self.state
        self._save(replace(account, codes_sent_ms=previous.codes_sent_ms))
        key = notice_id("email", account.unsubscribe_token or secrets.token_hex(8))
        # The text has no address, because notifications are backed up on other nodes.
        self._notices.add(Notice(key, "account", text, self._clock(), link="/account/email"))
        await self._notices.try_save()
        if previous.address and self.can_send():
            with suppress(LocalError):  # the old mailbox may be gone
                await self.send(previous.address, wording.address_removed())

    def _save(self, account: Account) -> None:
        self._file.write(account)
