"""How users are told to install the `roads` extra."""

from __future__ import annotations

import sys
import sysconfig

import pytest

from passby.node.features._road_map import worker_process


@pytest.mark.parametrize(
    ("marker", "hint"),
    [
        ("pip", "-m pip install osmium scipy"),
        ("pipx_metadata.json", "pipx inject passby osmium scipy"),
        ("uv-receipt.toml", "uv pip install --python"),
        ("passby", "Install passby from source"),
    ],
)
def test_the_install_hint_for_the_roads_extra_matches_how_passby_was_installed(
    tmp_path, monkeypatch, marker, hint
):
    (tmp_path / marker).mkdir()
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(tmp_path))
    assert hint in worker_process.install_hint()
