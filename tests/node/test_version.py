"""The version that passby reports in every kind of installation."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest
from packaging.version import Version

from passby.node import version
from passby.node.cli import run
from passby.node.version import RELEASE, of_checkout, own_version

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(shutil.which("git") is None, reason="needs git"),
]
ROOT = Path(__file__).resolve().parents[2]


def git(folder: Path, *words: str, at: str = "2027-01-02T03:04:05Z") -> str:
    who = ("-c", "user.name=Ada", "-c", "user.email=ada@example.org")
    told = {"PATH": os.environ["PATH"], "GIT_COMMITTER_DATE": at}
    asked = ["git", "-C", str(folder), *who, *words]
    return subprocess.run(asked, env=told, check=True, capture_output=True, text=True).stdout


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    folder = tmp_path / "clone"
    (folder / "node").mkdir(parents=True)
    # This copy may itself have come from an archive.
    text = Path(version.__file__).read_text()
    text = text.replace(version._ARCHIVED, "$Format:%ct %H %D$")
    (folder / "node/version.py").write_text(text)
    shutil.copy(ROOT / ".gitattributes", folder)
    git(folder, "init")
    git(folder, "add", ".")
    git(folder, "commit", "-m", "one")
    return folder


def reported_version(folder: Path) -> str:
    code = "import version; print(version.VERSION, end='')"
    asked = [sys.executable, "-c", code]
    return subprocess.check_output(asked, cwd=folder / "node", text=True)


def test_the_version_increases_with_each_commit_and_equals_the_tag_on_a_release(
    clone: Path,
) -> None:
    first = f"{RELEASE}+20270102030405.g{git(clone, 'rev-parse', 'HEAD')[:7]}"
    assert of_checkout(clone) == first
    git(clone, "commit", "--allow-empty", "-m", "two", at="2027-01-02T03:04:06Z")
    assert Version(RELEASE) < Version(first) < Version(of_checkout(clone) or "")
    git(clone, "tag", "v9.1.0-rc1")
    assert (of_checkout(clone) or "").startswith(f"{RELEASE}+")
    git(clone, "tag", "v9.1.0")
    assert of_checkout(clone) == "9.1.0"


def test_a_shallow_clone_and_an_archive_report_the_same_version(
    clone: Path, tmp_path: Path
) -> None:
    git(clone, "commit", "--allow-empty", "-m", "two")
    git(tmp_path, "clone", "--depth=1", "--no-tags", clone.as_uri(), "shallow")
    git(clone, "archive", "-o", str(tmp_path / "all.zip"), "HEAD")
    shutil.unpack_archive(tmp_path / "all.zip", tmp_path / "unpacked")
    assert (
        reported_version(tmp_path / "shallow")
        == reported_version(tmp_path / "unpacked")
        == of_checkout(clone)
    )


def test_a_copy_without_git_reports_the_installed_version_even_inside_a_clone(clone: Path) -> None:
    shutil.copytree(clone / "node", clone / "copy/node")
    assert reported_version(clone / "copy") == metadata.version("passby")
    (clone / "copy/.git").mkdir()
    assert of_checkout(clone / "copy") is None


def test_the_cli_prints_the_version(capsys: pytest.CaptureFixture[str]) -> None:
    for words in (["--version"], ["version"]):
        assert run(words) == 0
        assert capsys.readouterr().out.splitlines()[0] == f"passby {own_version()}"


@pytest.mark.parametrize("package", ["node", "src/passby/node"])
def test_an_unpacked_sdist_has_the_version_in_its_pkg_info(
    clone: Path, tmp_path: Path, package: str
) -> None:
    sdist = tmp_path / "sdist"
    shutil.copytree(clone / "node", sdist / package)
    built = "0.1.0+20270102030405.gabcdef0"
    (sdist / "PKG-INFO").write_text(f"Metadata-Version: 2.4\nName: passby\nVersion: {built}\n")
    assert reported_version((sdist / package).parent) == built
    (sdist / "PKG-INFO").write_text("Metadata-Version: 2.4\nName: other\nVersion: 7.0\n")
    assert reported_version((sdist / package).parent) == metadata.version("passby")
