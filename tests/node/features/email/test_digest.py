"""When notifications are mailed, with a real mail server and a virtual clock."""

from __future__ import annotations

import pytest
import trio

from passby.node.clock import virtual_clock
from passby.node.features._email import smtp, wording
from passby.node.features._email.digest import BUSY_AFTER, Digest
from passby.node.notifications.notice_store import Notice, NoticeStore
from passby.node.notifications.notifier import Notifier

pytestmark = pytest.mark.slow
EIGHT_AM_MS = 1_800_000_000_000


class User:
    """An account whose node restarts at each step."""

    def __init__(self, home, mail):
        self.home, self.mail = home, mail
        self.clock = virtual_clock(EIGHT_AM_MS)

    def notices(self):
        return NoticeStore(self.home.path / "news.json", self.clock)

    def digest(self):
        notices = self.notices()
        notifier = Notifier(notices, self.home.path, self.home.config)
        return Digest(self.home, self.clock, notices._unread, notifier._wait_while_quiet, self.send)

    async def send(self, notices):
        smtp.send(self.home, "marta@example.net", *wording.digest(notices, None, ""))

    async def notify(self, key, kind="message", **fields):
        notices = self.notices()
        notices.add(Notice(key, kind, "12 Elm Street", self.clock(), **fields))
        await notices.save()
        self.digest().add({key: self.clock()})

    async def subjects_within(self, minutes):
        with trio.move_on_after(minutes * 60):
            await self.digest().run()
        return [self.mail.next_message()["Subject"] for _ in range(self.mail.inbox.qsize())]


@pytest.fixture
def user(home, mail):
    return User(home, mail)


async def test_notifications_are_mailed_together_and_once_after_five_minutes(user, autojump_clock):
    await user.notify("a")
    assert await user.subjects_within(4) == []
    await user.notify("b")
    assert await user.subjects_within(2) == ["2 new messages"]
    await user.notify("c")
    assert await user.subjects_within(13) == []
    assert await user.subjects_within(600) == ["1 new message"]


async def test_nothing_that_was_read_or_is_outdated_is_mailed(user, autojump_clock):
    await user.notify("seen")
    await user.notices().mark_seen()
    await user.notify("opened")
    await user.notices().mark_opened("opened")
    await user.notify("read", "ask", who="b0", lot="10", told=True)
    await user.notices().see_about("b0", "10")
    await user.notify("passed", "route", until_ms=user.clock() + 1000)
    assert await user.subjects_within(4) == []
    await user.notify("later", who="b0", lot="10")
    assert await user.subjects_within(4) == []
    assert await user.subjects_within(2) == ["1 new message"]


async def test_a_request_that_a_rule_has_accepted_is_still_mailed(user, autojump_clock):
    await user.notify("a", "ask", unread_in="thread")
    notices = user.notices()
    notices.mark_read(["a"])
    await notices.save()
    assert await user.subjects_within(6) == ["1 request for your items"]


async def test_an_email_that_falls_due_in_quiet_hours_waits_for_their_end(user, autojump_clock):
    user.home.change_setting("notify_quiet", "08:03-09:00")
    await user.notify("a")
    assert await user.subjects_within(59) == []
    assert await user.subjects_within(2) == ["1 new message"]


@pytest.mark.parametrize(("refusal", "count"), [("450 4.2.0 Busy", 1), ("550 5.1.1 Unknown", 0)])
async def test_a_failure_is_retried_unless_the_mailbox_does_not_exist(
    user, autojump_clock, refusal, count
):
    user.mail.refusal = refusal
    await user.notify("a")
    assert await user.subjects_within(6) == []
    user.mail.refusal = ""
    assert len(await user.subjects_within(600)) == count


async def test_an_email_that_may_have_arrived_is_not_repeated(user, autojump_clock):
    user.mail.hangs_up = True
    await user.notify("a")
    assert len(await user.subjects_within(600)) == 1


@pytest.mark.long
async def test_emails_slow_down_on_a_busy_day(user, autojump_clock):
    for number in range(BUSY_AFTER + 1):
        await user.notify(str(number))
        assert len(await user.subjects_within(20)) == (number < BUSY_AFTER)
    assert len(await user.subjects_within(120)) == 1


async def test_a_clock_that_was_set_back_does_not_hold_up_email(user, autojump_clock):
    await user.notify("a")
    await user.subjects_within(6)
    await user.notify("b")
    user.clock = virtual_clock(EIGHT_AM_MS - 10**10)
    assert await user.subjects_within(6) == ["1 new message"]
