"""Data format 12 loads intact: an email address, its queue, and the host's records of sent mail.

`python -m tests.data_formats.test_format_12_email` wrote the sample. Later releases must not
rewrite it.
"""

import tarfile
import tempfile
from pathlib import Path

import pytest
import trio

from passby.node.features._email import failures, quota
from passby.node.features._email.state import Account, Confirmation, Queue, account_file, queue_file
from passby.node.home._state import database
from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import Notice, NoticeStore

pytestmark = pytest.mark.slow

ARCHIVE = Path(__file__).with_name("format_12_email.tar.xz")
NOW_MS = 1_800_000_000_000
PENDING = Confirmation("new@example.net", "012345", NOW_MS, 1)
ACCOUNT = Account("anna@example.net", True, "ab" * 16, "de", PENDING, (NOW_MS,))
QUEUE = Queue({"read": NOW_MS, "unread": NOW_MS}, (NOW_MS,))
FAILURE = failures.Failure("login", "SMTP 535 5.7.8", NOW_MS, True)


def test_the_email_data_of_format_12_loads_without_loss(tmp_path):
    with tarfile.open(ARCHIVE) as archive:
        (tmp_path / database.NAME).write_bytes(archive.extractfile(database.NAME).read())
    home = Home(tmp_path)
    assert (account_file(home).read(), queue_file(home).read()) == (ACCOUNT, QUEUE)
    assert failures.last(home) == FAILURE
    assert not quota.take(home, PENDING.address, NOW_MS)
    assert [notice.id for notice in notices_in(home)._unread()] == ["unread"]


def notices_in(home):
    return NoticeStore(home.path / "news.json", lambda: NOW_MS)


def write_sample(home):
    database.create(home.path / database.NAME, {})
    account_file(home).write(ACCOUNT)
    queue_file(home).write(QUEUE)
    failures.record(home, FAILURE)
    for _ in range(quota.MAILBOX_CODES_PER_DAY):
        quota.take(home, PENDING.address, NOW_MS)
    notices = notices_in(home)
    for key in QUEUE.created_ms:
        notices.add(Notice(key, "message", "Hello", NOW_MS))
    notices.mark_read(["read"])
    trio.run(notices.save)
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add(home.path / database.NAME, database.NAME)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Home(Path(scratch)))
