"""Feature manifests match the code that they describe."""

from __future__ import annotations

import re
import subprocess
import sys
from importlib import import_module
from inspect import getmembers, isclass, isfunction
from pathlib import Path
from pkgutil import iter_modules, walk_packages
from typing import get_args

import click
import pytest

import passby.node.api
from passby.node import features
from passby.node.api.openapi import OpenApiFeature
from passby.node.api.service import CORE_COMPONENTS
from passby.node.cli.command_table import COMMANDS, FURTHER, UNLISTED
from passby.node.feature import features as feature_classes
from passby.node.manifest import HelpSection, Slot, manifests, web_uis

ROOT = Path(__file__).parents[2]
each_manifest = pytest.mark.parametrize("manifest", manifests(), ids=lambda m: m.package)


def test_every_feature_package_is_enabled():
    assert sorted(features.ENABLED) == [found.name for found in iter_modules(features.__path__)]
    assert len(manifests()) == len(features.ENABLED) + 1


@each_manifest
def test_every_command_reference_resolves(manifest):
    for command in manifest.commands:
        path = f"{manifest.package}.{command.module}"
        assert isinstance(getattr(import_module(path), f"{command.name}_command"), click.Command)
        assert (COMMANDS | UNLISTED)[command.name] == path, "two commands have this name"
        assert command.after is None or command.after in FURTHER[command.section]


@each_manifest
def test_data_files_are_declared_if_and_only_if_they_exist(manifest):
    declared = {manifest.templates, manifest.static, manifest.phrases} - {None}
    names = declared | {"templates", "static", "phrases.txt"}
    assert declared == {name for name in names if Path(manifest.path(name)).exists()}


@pytest.mark.parametrize("manifest", manifests()[:-1], ids=lambda m: m.package)
def test_a_feature_requires_exactly_the_features_that_it_imports(manifest):
    folder = Path(manifest.path(""))
    source = "".join(path.read_text("utf-8") for path in folder.rglob("*.py"))
    imported = set(re.findall(r"(?m)^ *from passby\.node\.features\.(\w+)", source))
    assert set(manifest.requires) == imported - {folder.name}


@each_manifest
def test_every_backup_file_of_a_feature_is_described_in_the_corrupt_file_report(manifest):
    described = (ROOT / "node/features/diagnostics/corrupt_file_report.txt").read_text("utf-8")
    assert set(manifest.backup_files) <= set(re.findall(r"(?m)^([\w.]+):", described))


def test_disabling_a_feature_also_disables_the_features_that_require_it(monkeypatch):
    monkeypatch.setattr(features, "ENABLED", [name for name in features.ENABLED if name != "rides"])
    remaining = {manifest.package.rpartition(".")[2] for manifest in manifests.__wrapped__()}
    assert remaining == {*features.ENABLED, "lab"} - {
        "_road_map",
        "sensors",
        "learning",
        "refills",
        "routes",
        "live_position",
    }


@pytest.mark.slow
def test_every_class_with_a_route_is_registered():
    modules = [
        import_module(found.name)
        for package in (passby.node.api, features)
        for found in walk_packages(package.__path__, f"{package.__name__}.")
    ]
    with_routes = {
        kind
        for module in modules
        for _, kind in getmembers(module, isclass)
        if any(hasattr(method, "route") for _, method in getmembers(kind, isfunction))
    }
    registered = {*CORE_COMPONENTS, OpenApiFeature, *feature_classes()}
    assert set(CORE_COMPONENTS) <= with_routes <= registered


def test_the_declared_ui_slots_match_those_that_pages_render_and_features_fill():
    source = "".join(path.read_text("utf-8") for path in (ROOT / "node").rglob("*.py"))
    rendered = set(re.findall(r'\.(?:render|collect)_slot\(\s*"([\w-]+)"', source))
    assert rendered == set(get_args(Slot))
    assert {slot for ui in web_uis() for slot in ui.slots or ()} <= rendered


def test_the_help_section_type_lists_exactly_the_sections_of_the_cli_help():
    assert get_args(HelpSection) == tuple(FURTHER)


def test_reading_the_manifests_imports_no_other_part_of_the_node():
    code = "import sys, passby.node.feature as f; f.manifests(); print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    loaded = {name for name in done.stdout.split() if name.startswith("passby.node.")}
    expected = {f"passby.node.{name}" for name in ("feature", "features", "import_aliases")}
    expected |= {"passby.node.manifest"}
    expected |= {m.package + suffix for m in manifests() for suffix in ("", ".manifest")}
    assert loaded == expected
