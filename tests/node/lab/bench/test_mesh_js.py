"""Setting up the js-libp2p baseline, with shell scripts in place of Node.js and npm.

`tests/interop/interop_js.py` runs the real worker, because that needs the npm registry.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.lab.bench import mesh, mesh_js
from passby.protocol.errors import LocalError


@pytest.fixture
def programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return an empty folder that is the whole PATH."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path


def write_programs(folder: Path, scripts: dict[str, str]) -> None:
    for name, script in scripts.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)


@pytest.mark.parametrize(
    ("scripts", "reason"),
    [
        ({}, "Node.js is not installed"),
        ({"node": "echo v18.19.0"}, "Node.js 18.19.0 is not supported"),
        ({"node": "exit 1"}, "Could not set up js-libp2p"),
        ({"node": "echo v22.1.0"}, "npm is not installed"),
        ({"node": "echo v22.1.0", "npm": "echo ENOTFOUND >&2; exit 1"}, "packages (ENOTFOUND)"),
        ({"node": '[ "$1" != --version ] || echo v22.1.0', "npm": ""}, "ended early"),
    ],
)
def test_an_unavailable_baseline_is_skipped_with_the_reason(
    programs: Path, scripts: dict[str, str], reason: str
) -> None:
    write_programs(programs, scripts)
    notes: list[str] = []
    assert reason in mesh._search_js(2, 1, 1.0, notes.append)["js"]["skipped"]
    assert reason in notes[-1]


def test_npm_ci_runs_without_scripts_and_is_repeated_only_after_a_failure(
    programs: Path,
) -> None:
    log = programs / "npm.log"
    write_programs(programs, {"node": "echo v22.1.0", "npm": "exit 1"})
    with pytest.raises(LocalError):
        mesh_js.prepare(print)
    write_programs(programs, {"npm": f'[ -f package-lock.json ] && echo "$@" >> "{log}"'})
    notes: list[str] = []
    for _ in range(2):
        (_node, script), versions = mesh_js.prepare(notes.append)
    (call,) = log.read_text().splitlines()
    assert call.startswith("ci --ignore-scripts")
    (note,) = notes
    assert f"{Path(script).parent}, with scripts disabled" in note
    assert Path(script).is_relative_to(programs)
    assert Path(script).is_file()
    assert versions["node"] == "22.1.0"
