"""Notifications about sign-ins."""

import json

from passby.node.notifications.notice_store import Notice, NoticeStore


async def test_they_are_stored_under_a_kind_that_older_hosts_know_and_mailed_even_if_read(tmp_path):
    path = tmp_path / "notices"
    store = NoticeStore(path, lambda: 10)
    store.add(notice := Notice("a", "account", "New sign-in", 5))
    store.mark_read(["a"])
    await store.save()
    assert json.loads(path.read_text())["notices"][0]["kind"] == "reminder"
    assert NoticeStore(path, lambda: 10)._unread() == [notice]
