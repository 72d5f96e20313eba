"""Autostart of the system-wide node."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from passby.node.features.autostart import commands
from passby.node.features.autostart.service_files import SYSTEM_HOME
from passby.protocol.errors import LocalError


@pytest.fixture
def session(tmp_path, monkeypatch):
    """Return a session for the system-wide node on a Linux machine without systemd."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(commands, "_is_mac", lambda: False)
    monkeypatch.setattr(commands, "_SYSTEM_UNIT", tmp_path / "passby.service")
    return SimpleNamespace(home=SimpleNamespace(path=SYSTEM_HOME))


def test_the_system_wide_node_has_a_unit_only_once_its_file_exists(session):
    assert not commands.has_unit(session)
    commands._SYSTEM_UNIT.touch()
    assert commands.has_unit(session)


def test_without_systemd_the_error_says_how_to_start_the_system_wide_node(session):
    with pytest.raises(LocalError, match="systemd is not available") as failure:
        commands._manage_system_unit(session, "off")
    assert f"--home {SYSTEM_HOME} up" in failure.value.hint
