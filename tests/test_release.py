"""Release packaging, with fake wheels because `make release` is slow and needs the registry."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from scripts import release
from scripts.release import HERE, Target


def parts(folder: Path, version: str) -> list[Path]:
    """Return an unpacked fake passby wheel that prints its version and arguments."""
    part = folder / f"passby-{version}-py3-none-any"
    (part / "passby/node").mkdir(parents=True)
    (part / "passby/node/cli.py").write_text(f"import sys; print({version!r}, *sys.argv[1:])")
    (part / f"passby-{version}.dist-info").mkdir()
    (part / f"passby-{version}.dist-info/METADATA").touch()
    return [part]


@pytest.mark.parametrize("system", release.SYSTEMS)
def test_all_bundled_dependencies_are_pinned_and_none_needs_gmp(system: tuple[str, str]) -> None:
    needs = Target(*system, 11).needs()
    assert {"libp2p", "noiseprotocol", "trio"} <= needs <= release.pinned().keys()
    assert not {"fastecdsa", "miniupnpc", "scipy", "pytest"} & needs
    assert ("pysqlite3" in needs) == (system[0] == "linux")


def test_the_single_file_release_installs_starts_and_upgrades(tmp_path: Path) -> None:
    home = tmp_path / "Marta’s home"

    def run_release(*words: str | Path) -> tuple[str, str]:
        done = subprocess.run(
            words, env={"HOME": str(home)}, capture_output=True, text=True, check=False
        )
        return done.stdout.strip(), done.stderr

    old, new = (release.self_installing({HERE: parts(tmp_path, v)}, v, tmp_path) for v in "12")
    said, remarks = run_release(sys.executable, old)
    assert said == "1 start"
    assert release.WAL_FAULT in remarks
    assert run_release(sys.executable, old, "open") == ("1 open", "")
    assert run_release(sys.executable, new)[0] == "2 start"
    assert run_release(home / ".local/bin/passby", "down")[0] == "2 down"
    assert [path.name for path in (home / ".local/lib").iterdir()] == ["passby"]
    assert "passby listing edit" in (home / ".local/share/man/man1/passby-listing.1").read_text()
    for other, why in ((HERE._replace(minor=99), "3.99"), (HERE._replace(machine="z80"), "z80")):
        wrong = release.self_installing({other: []}, "3", tmp_path)
        assert why in run_release(sys.executable, wrong)[1]


@pytest.mark.skipif(shutil.which("dpkg-deb") is None, reason="needs dpkg")
@pytest.mark.system
def test_a_debian_package_declares_its_platform_and_includes_man_pages_and_completions(
    tmp_path: Path,
) -> None:
    target = Target("linux", "aarch64", 13)
    path = release.debian_package(target, parts(tmp_path, "1.0+5.gab"), "1.0+5.gab", tmp_path)
    assert path.name == "passby_1.0+5.gab_debian13_arm64.deb"
    fields, files = (subprocess.getoutput(f"dpkg-deb -{how} '{path}'") for how in "fc")  # noqa: S605 - ours
    assert "python3 (>= 3.13), python3 (<< 3.14)" in fields
    assert "WAL-reset bug" in fields
    assert not release.remark([Path("pysqlite3-0.6.1-cp313")])
    assert "/usr/lib/passby/lib/python3.13/site-packages/passby/node/cli.py" in files
    assert "/usr/share/man/man1/passby.1.gz" in files
    assert "/usr/share/bash-completion/completions/passby" in files
