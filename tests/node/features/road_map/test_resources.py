"""Whether an import fits into memory and onto the disk."""

from __future__ import annotations

import shutil

import pytest

from passby.node.features._road_map import resources
from passby.node.features._road_map.failures import MapError


def test_an_extract_must_fit_the_memory_limit_and_the_disk(tmp_path, monkeypatch):
    usage = shutil.disk_usage(tmp_path)._replace(free=800 * 10**6)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    monkeypatch.setattr("passby.node._machine.memory_bytes", lambda: 2**30)
    resources.check(250 * 10**6, tmp_path)
    with pytest.raises(MapError) as raised:
        resources.check(300 * 10**6, tmp_path)
    assert "1201 MB of memory" in raised.value.message("it")
    with pytest.raises(MapError) as raised:
        resources.check(250 * 10**6, tmp_path, needs_download=True)
    assert "1001 MB of free disk space" in raised.value.message("it")
