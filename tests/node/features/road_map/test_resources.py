"""Whether an import fits into memory and onto the disk."""

from __future__ import annotations

import shutil

import pytest

from passby.node.features._road_map import resources
from passby.node.features._road_map.failures import MapError


@pytest.mark.parametrize(
    ("line", "limit_file"),
    [("0::/a/b", "a/memory.max"), ("4:memory:/a/b", "memory/memory.limit_in_bytes")],
)
def test_the_memory_limit_of_a_parent_cgroup_applies(tmp_path, line, limit_file):
    files = {
        "proc/self/cgroup": line,
        "sys/fs/cgroup/a/b/memory.max": "max",
        f"sys/fs/cgroup/{limit_file}": "123456",
    }
    assert resources.memory_limit(tmp_path) > 123456
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert resources.memory_limit(tmp_path) == 123456


def test_an_extract_must_fit_the_memory_limit_and_the_disk(tmp_path, monkeypatch):
    usage = shutil.disk_usage(tmp_path)._replace(free=800 * 10**6)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    monkeypatch.setattr(resources, "memory_limit", lambda: 2**30)
    resources.check(250 * 10**6, tmp_path)
    with pytest.raises(MapError) as raised:
        resources.check(300 * 10**6, tmp_path)
    assert "1201 MB of memory" in raised.value.message("it")
    with pytest.raises(MapError) as raised:
        resources.check(250 * 10**6, tmp_path, needs_download=True)
    assert "1001 MB of free disk space" in raised.value.message("it")
