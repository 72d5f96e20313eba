"""Data directories and backups of every earlier format migrate intact, even if interrupted."""

import json
import shutil
import subprocess
import sys

import pytest
from tests.crash.killed_actions import listing, running
from tests.crash.test_upgrade import entries, home, left_by_kills  # noqa: F401 - a fixture
from tests.data_formats.sample import RESPONSES, SampleNode
from tests.data_formats.test_format_3 import assert_reports
from tests.mixed_versions.conftest import _release
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.node.cli.test_cli_read_only_disk import can_mount_read_only

from passby.node.home import _state_files
from passby.node.home._state import documents
from passby.node.home.backup import Backup
from passby.node.home.corrupt_files import all_aside
from passby.node.storage.database_migration import Upgrade
from passby.protocol.keys import SigningKey, root_from_words

pytestmark = pytest.mark.e2e

FOLLOWED = SigningKey(bytes(32)).public.hex()


@pytest.fixture(params=["ed8d3b1", "e0914400"])
def release(request, tmp_path_factory):
    yield from _release(request.param, tmp_path_factory)


def collections(path):
    """Return the non-empty collections of user data in a data directory of any format."""
    parsed = {
        each.name: documents.parse(each, data)[0]
        for each, data in _state_files.export(path).items()
    }
    return {name: rows for name, rows in parsed.items() if rows}


def assert_survives_interruptions(original, scratch):
    """Assert that no data is lost if a migration or its rollback is killed, or the disk fills."""
    shutil.rmtree(scratch)
    shutil.copytree(original, scratch)
    expected = collections(scratch), entries(shutil.copytree(scratch, scratch.with_name("whole")))
    assert all(expected)

    def check(leftovers):
        assert len(leftovers) > 5
        print(f"checked {len(leftovers)} directories")
        for path in leftovers:
            # The data is already readable before the migration resumes.
            assert collections(path) == expected[0]
            Upgrade(path).run()
            assert (collections(path), entries(path)) == expected
            assert all_aside(path) == _state_files.present(path) == []
            shutil.rmtree(path)

    check(left_by_kills(scratch))
    if can_mount_read_only(scratch.parent):
        (disk := scratch.with_name("disk")).mkdir()
        script = (
            'mount -t tmpfs -o size=8m tmpfs "$2" && "$0" -m tests.crash.full_disk_upgrader "$@"'
        )
        command = ["unshare", "-rm", "sh", "-c", script, sys.executable, scratch, disk]
        subprocess.run(command, check=True)
        check(list(scratch.parent.glob("home.full-*")))
    Upgrade(scratch).run()
    check(left_by_kills(scratch, "back"))


@pytest.mark.long
async def test_formats_1_and_2_migrate_without_loss(release, tmp_path, home):  # noqa: F811
    old = OldReleaseNode(release, tmp_path / "old", "Bo", "52.377,4.884")
    async with old.running():
        await old.post("/v1/lots", lots=[listing("Jar", category="home/jar")])
        await old.post("/v1/wishes", lot=listing("Saw", side="request", category="tools/saw"))
        await old.post("/v1/followed", author=FOLLOWED)
    release.run(*old._command, "backup", tmp_path / "backup")
    assert_survives_interruptions(old.home.path, home)
    root = root_from_words(old.phrase)
    restored, _ = Backup.open((tmp_path / "backup").read_bytes(), root).restore(
        tmp_path / "new", root, 1
    )
    for directory in (old.home, restored):
        async with running(directory) as (api, _node):
            for route, text in (("book", "Jar"), ("wishes", "Saw"), ("followed", FOLLOWED)):
                assert text in str(await api.get(f"/v1/{route}"))


@pytest.mark.long
def test_format_3_migration_survives_interruptions(tmp_path, home):  # noqa: F811
    assert_survives_interruptions(SampleNode(tmp_path).home.path, home)


@pytest.mark.long
def test_undoing_an_upgrade_keeps_newer_user_data_readable_by_c55145d3(release_c55145d3, tmp_path):
    old, new = SampleNode(tmp_path, release_c55145d3.sources), SampleNode(tmp_path)
    with new.running():
        new.unlock()
        new.post("/v1/places", name="Piano teacher", place="52.37,4.88")
        routes = ("places", "routes", "away", "reminders", "blocked")
        expected = {f"/v1/{route}": new.get(f"/v1/{route}") for route in routes}
    for route in expected["/v1/routes"]["routes"]:
        del route["detours"]  # a computed field that the older release lacks
    new.command("node", "upgrade", "--undo")
    recorded = json.loads(RESPONSES.read_bytes())["directory"]
    expected |= {
        path: recorded[path] for path in ("/v1/threads", "/v1/quotes", "/v1/wishes", "/v1/repairs")
    }
    for node in (old, new):
        with node.running():
            assert_reports(node, expected)
