"""Errors are German throughout, including the parts from click and the operating system."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.cli import run


@pytest.mark.parametrize(
    ("line", "german"),
    [
        ("audit nope.proof", "Datei oder Verzeichnis nicht gefunden"),
        ("trade lst", "Meintest du `passby trade list"),
        ("node autostart maybe", "'maybe' ist"),
        ("offer Lamp --price abc", 'Schreib es so: "4EUR"'),
        ("offer Lamp --price 4EUR --amount abc", 'Schreib es so: "473 ml"'),
    ],
)
def test_an_error_is_translated(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    line: str,
    german: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    home = ["--home", str(tmp_path / "home")]
    assert run(["init", "--at", "52.375,4.884", "--name", "A", "--yes", "--no-mdns", *home]) == 0
    assert run(["config", "set", "language", "de", *home]) == 0
    capsys.readouterr()
    assert run([*line.split(), *home]) != 0
    assert german in capsys.readouterr().err
