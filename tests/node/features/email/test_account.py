"""Confirming, changing and removing an address."""

from __future__ import annotations

import pytest
from tests.mail_server import code_in

from passby.node.clock import virtual_clock
from passby.node.features._email import quota
from passby.node.features._email.account import CODES_PER_DAY, WRONG_ATTEMPTS_MAX, EmailAccount
from passby.node.features._email.address import confirmed
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.errors import RefusedError, UsageError

pytestmark = pytest.mark.slow
CLOCK = virtual_clock(1_800_000_000_000)
OLD, NEW = "old@example.net", "new@example.net"


def load(home, notices=None) -> EmailAccount:
    return EmailAccount(home, home, notices or NoticeStore(None, CLOCK), CLOCK)


async def test_an_address_stays_until_the_next_is_confirmed_and_is_then_warned(home, mail):
    account = load(home, notices := NoticeStore(None, CLOCK))
    await account.request_code(OLD)
    assert confirmed(home) is None
    await account.confirm(code_in(mail.next_message()))
    account.unsubscribe()
    old_token = account.state.unsubscribe_token
    await account.request_code(NEW)
    assert confirmed(home) == OLD
    await account.confirm(code_in(mail.next_message()))
    assert (confirmed(home), mail.next_message()["To"]) == (NEW, OLD)
    assert not account.state.is_subscribed
    assert account.state.unsubscribe_token != old_token
    await account.remove()
    assert (confirmed(home), mail.next_message()["To"]) == (None, NEW)
    assert [notice.kind for notice in notices.latest()] == ["account"] * 3


async def test_a_code_ends_after_wrong_attempts_or_half_an_hour(home, mail, mock_clock):
    await load(home).request_code(NEW)
    for _ in range(WRONG_ATTEMPTS_MAX):
        with pytest.raises(UsageError):
            await load(home).confirm("fünf")
    with pytest.raises(UsageError, match="no longer valid"):
        await load(home).confirm(code_in(mail.next_message()))
    await load(home).request_code(NEW)
    assert load(home).pending()
    mock_clock.jump(1800)
    with pytest.raises(UsageError, match="no longer valid"):
        await load(home).confirm(code_in(mail.next_message()))


async def test_the_daily_limit_survives_restarts_and_removal(home, mail, mock_clock):
    for _ in range(CODES_PER_DAY):
        await load(home).request_code(NEW)
    await load(home).confirm(code_in(mail.next_message()))
    await load(home).remove()
    with pytest.raises(RefusedError, match="Too many"):
        await load(home).request_code(OLD)
    mock_clock.jump(24 * 3600)
    await load(home).request_code(OLD)


async def test_all_accounts_share_the_limits_for_a_mailbox_and_for_the_host(
    home, monkeypatch, mail
):
    monkeypatch.setattr(quota, "HOST_CODES_PER_DAY", 13)
    for number in range(quota.MAILBOX_CODES_PER_DAY):
        assert quota.take(home, f"n.ew+{number}@example.net", CLOCK())
    with pytest.raises(RefusedError, match="Too many"):
        await load(home).request_code(NEW)
    others = sum(quota.take(home, f"{number}@example.net", CLOCK()) for number in range(5))
    assert others == quota.HOST_CODES_PER_DAY - quota.MAILBOX_CODES_PER_DAY
    assert mail.inbox.empty()


async def test_no_code_is_asked_for_if_the_email_was_refused(home, mail):
    mail.refusal = "550 5.1.1 No such user"
    with pytest.raises(RefusedError, match="couldn't be sent"):
        await load(home).request_code(NEW)
    assert load(home).pending() is None
