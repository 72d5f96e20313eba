"""systemd lingering (user services keep running after logout), with a fake loginctl."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.features.autostart import _lingering


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a data directory that has a user unit."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setattr(_lingering, "_LINGERING_USERS", tmp_path)
    assert _lingering.check(tmp_path / "ada")[0]
    unit = _lingering.user_unit_path(tmp_path / "ada")
    unit.parent.mkdir(parents=True)
    unit.touch()
    return tmp_path / "ada"


def write_loginctl(folder: Path, script: str) -> None:
    (folder / "loginctl").write_text(f"#!/bin/sh\n{script}\n")
    (folder / "loginctl").chmod(0o755)


def test_the_systemd_lingering_check_passes_once_lingering_is_enabled(home: Path) -> None:
    is_ok, _, hint = _lingering.check(home)
    assert not is_ok
    assert "sudo loginctl enable-linger" in hint
    marker = home.parent / _lingering._user_name()
    write_loginctl(home.parent, f'[ "$*" = "--no-ask-password enable-linger" ] && : > "{marker}"')
    assert _lingering.enable()
    assert _lingering.check(home)[0]


def test_enabling_lingering_fails_if_loginctl_is_missing_or_returns_an_error(home: Path) -> None:
    assert not _lingering.enable()
    write_loginctl(home.parent, "exit 1")
    assert not _lingering.enable()
