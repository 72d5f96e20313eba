import select
import sys

import pytest
import trio

from passby.node._wakeups.directories import watch_files, watching

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="inotify needs Linux")


def replace_link(root):
    (root / "next").symlink_to("two")
    (root / "next").replace(root / "current")


CHANGES = {
    "edited in place": lambda root: (root / "one/lib/a.py").write_text("b"),
    "added": lambda root: (root / "one/lib/b.py").touch(),
    "removed": lambda root: (root / "one/lib/a.py").unlink(),
    "parent moved": lambda root: (root / "one").rename(root / "old"),
    "symlink replaced": replace_link,
}


@pytest.mark.parametrize("change", CHANGES)
async def test_only_a_change_of_the_watched_files_ends_the_wait(change, tmp_path):
    (tmp_path / "one/lib").mkdir(parents=True)
    (tmp_path / "one/lib/a.py").write_text("a")
    (tmp_path / "current").symlink_to("one")
    with watching([tmp_path / "current/lib", tmp_path / "missing"]) as changed:
        (tmp_path / "one/lib/a.py").read_text()
        (tmp_path / "unrelated").touch()
        assert select.select(changed.args, [], [], 0)[0] == []
        CHANGES[change](tmp_path)
        assert select.select(changed.args, [], [], 0)[0] != []
        await changed()


@pytest.mark.parametrize("platform", ["linux", "darwin"])
async def test_each_edit_of_a_watched_file_is_reported_once(
    platform, tmp_path, nursery, autojump_clock, monkeypatch
):
    monkeypatch.setattr(sys, "platform", platform)
    file, target, calls = tmp_path / "rules.toml", tmp_path / "dotfiles" / "rules.toml", []
    target.parent.mkdir()

    async def reports():
        calls.clear()
        await trio.sleep(6)
        return len(calls)

    nursery.start_soon(watch_files, [file], lambda: calls.append(1))
    assert await reports() == 1
    (tmp_path / "unrelated").touch()
    assert await reports() == 0
    file.write_text("created")
    assert await reports() == 1
    file.write_text("edited in place")
    assert await reports() == 1
    file.unlink()
    assert await reports() == 1
    file.symlink_to(target)
    assert await reports() == 0
    target.write_text("created behind a link")
    assert await reports() == 1
    (tmp_path / "new").write_text("replaced behind a link")
    (tmp_path / "new").replace(target)
    assert await reports() == 1
