import select
import sys

import pytest

from passby.node._wakeups.directories import watching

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
