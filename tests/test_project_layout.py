"""Project structure: packaging, directory layout and import restrictions."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
import tomllib
from hashlib import sha256
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path

import pytest

import passby
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.manifest import Manifest, manifests
from passby.node.version import RELEASE

ROOT = Path(__file__).resolve().parent.parent
STOREYS = ("protocol", "ledger", "geo", "node")
BELOW_NODE = ("protocol", "ledger", "geo")


def sources(*storeys: str) -> list[Path]:
    return [path for storey in storeys for path in sorted((ROOT / storey).rglob("*.py"))]


def test_passby_is_imported_from_this_checkout() -> None:
    assert passby.__file__ is not None
    assert Path(passby.__file__).resolve() == ROOT / "src" / "passby" / "__init__.py"


def test_the_changelog_has_unreleased_changes_and_then_the_last_release() -> None:
    headings = re.findall(r"(?m)^## \[(.+?)\]", (ROOT / "CHANGELOG.md").read_text("utf-8"))
    assert headings[:2] == ["Unreleased", RELEASE]


@pytest.mark.parametrize("storey", STOREYS)
def test_every_package_folder_is_a_relative_symlink_to_its_source(storey: str) -> None:
    link = ROOT / "src" / "passby" / storey
    assert link.is_symlink()
    assert link.readlink() == Path("..", "..", storey)
    spec = find_spec(f"passby.{storey}")
    assert spec is not None
    assert spec.origin is not None
    assert Path(spec.origin).resolve() == ROOT / storey / "__init__.py"


def test_the_package_directory_contains_only_the_expected_entries() -> None:
    within = {path.name for path in (ROOT / "src" / "passby").iterdir()} - {"__pycache__"}
    assert within == {*STOREYS, "__init__.py", "__main__.py", "py.typed"}


def test_all_data_files_are_included_in_package_data() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    patterns = project["tool"]["setuptools"]["package-data"]["*"]
    left_out = []
    for path in (path for storey in STOREYS for path in (ROOT / storey).rglob("*.*")):
        if path.suffix in {".py", ".pyc", ".po"} or path.is_dir():
            continue
        package = next(folder for folder in path.parents if (folder / "__init__.py").exists())
        within = path.relative_to(package)
        if not any(
            within.match(one) and len(within.parts) == one.count("/") + 1 for one in patterns
        ):
            left_out.append(within)
    assert not left_out


def test_there_are_no_unexpected_top_level_python_packages() -> None:
    ignored = re.findall(r"(?m)^(\w+)/$", (ROOT / ".gitignore").read_text("utf-8"))
    tops = {
        path.name
        for path in ROOT.glob("[!.]*")
        if path.name not in ignored and not (path / "pyvenv.cfg").exists()
        if path.suffix == ".py" or any(path.rglob("*.py"))
    }
    assert tops == {*STOREYS, "src", "tests", "scripts", "examples"}


@pytest.mark.parametrize("storey", STOREYS)
def test_every_folder_with_modules_is_a_package(storey: str) -> None:
    bare = {path.parent for path in sources(storey) if not (path.parent / "__init__.py").exists()}
    assert not bare


def test_the_licence_is_shipped() -> None:
    meta = metadata.metadata("passby")
    assert meta["License-Expression"] == "Apache-2.0"
    assert "LICENSE" in (meta.get_all("License-File") or [])
    text = (ROOT / "LICENSE").read_text(encoding="utf-8")
    assert "Apache License" in text
    assert "Version 2.0, January 2004" in text


@pytest.mark.parametrize("listed", ["web/static/vendor/VENDOR.toml", "lab/demo/photos/PHOTOS.toml"])
def test_third_party_files_match_their_licence_and_checksum_lists(listed: str) -> None:
    path = ROOT / "node" / listed
    ((_, works),) = tomllib.loads(path.read_text(encoding="utf-8")).items()
    assert all(work["licence"] and work["source"] for work in works)
    told = {name: digest for work in works for name, digest in work["sha256"].items()}
    others = {path.name, *(licence.name for licence in path.parent.glob("*-LICENSE.txt"))}
    there = {file.name: file for file in path.parent.iterdir() if file.name not in others}
    assert {name: sha256(file.read_bytes()).hexdigest() for name, file in there.items()} == told


def test_core_packages_never_read_the_clock() -> None:
    """Scan for calls like `datetime.now`, because the import linter only forbids `time`."""
    clocks = {"now", "utcnow", "today"}
    asked = [
        f"{path.relative_to(ROOT)}:{at.lineno}"
        for path in sources(*BELOW_NODE)
        for at in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(at, ast.Attribute)
        and at.attr in clocks
        and isinstance(at.value, ast.Name | ast.Attribute)
        and ast.unparse(at.value) in {"date", "datetime", "datetime.date", "datetime.datetime"}
    ]
    assert not asked


def imported_by(*words: str) -> set[str]:
    """Run a passby CLI command in a new process, and return the modules that it imported."""
    code = "import sys; from passby.node.cli import run; run(sys.argv[1:]); print(*sys.modules)"
    shown = subprocess.run(
        [sys.executable, "-c", code, *words], capture_output=True, text=True, check=True
    ).stdout
    return set(shown.splitlines()[-1].split())


HEAVY = {"libp2p", "numpy", "passby.node.daemon.main", "scipy", "sqlite_utils", "trio"}
SLOW = {"babel", "email", "h3", "http", "importlib.metadata", "iso4217", "logging", "nacl", "ssl"}
"""Modules that each take longer to import than a command takes to parse its arguments."""


@pytest.fixture
def home(tmp_path: Path) -> str:
    path = tmp_path / "home"
    create_home(path, Config(name="Ada", cell="881969c9b7fffff"), now_ms=1)
    return str(path)


def test_the_command_line_starts_without_the_heavy_packages(home: str) -> None:
    """Check the imports at run time, because lazy imports inside functions are allowed."""
    imported = imported_by("status", "--home", home)
    assert "passby.node.api.client" in imported
    assert not (HEAVY | SLOW | {"msgspec"}) & imported


def test_the_top_level_cli_help_does_not_import_the_option_parsers() -> None:
    assert "passby.node.cli.option_parsers" not in imported_by("--help")


@pytest.mark.parametrize(
    "manifest", [manifest for manifest in manifests() if manifest.commands], ids=lambda m: m.package
)
def test_the_commands_of_a_feature_start_without_the_heavy_packages(manifest: Manifest) -> None:
    modules = {f"{manifest.package}.{command.module}" for command in manifest.commands}
    code = f"import sys, {', '.join(modules)}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert not HEAVY & set(done.stdout.split())


def test_the_cli_request_command_does_not_import_slow_packages(home: str) -> None:
    """The command gets as far as connecting to the socket, where no node is listening."""
    wish = ("request", "Sweets", "--category", "food", "--price", "3EUR", "--until", "2 days")
    imported = imported_by(*wish, "--home", home)
    assert "passby.node.api.client" in imported
    assert not (HEAVY | SLOW) & imported


def test_geocoding_a_place_does_not_import_heavy_packages(home: str) -> None:
    wish = ("request", "Sweets", "--category", "food", "--price", "3EUR", "--at", "Haarlem")
    imported = imported_by(*wish, "--home", home)
    assert "passby.geo.places.geocode" in imported
    assert not HEAVY & imported
