"""Additions to the public interface need review, and nothing that was released is lost."""

from __future__ import annotations

import json
import warnings
from importlib.util import find_spec
from pathlib import Path
from pkgutil import resolve_name

import click
import msgspec
import pytest
from scripts.public_names import (
    ROOT,
    Entry,
    Sources,
    format_entries,
    parse_entries,
    runtime_entries,
)
from tests.openapi.contract import breaking_changes, contract_of

from passby.node.api.openapi import OpenApiFeature, openapi_document
from passby.node.cli.command_lookup import command_at
from passby.node.feature import route
from passby.node.home import config
from passby.node.import_aliases import PARTS, service_parts

SNAPSHOTS = ROOT / "tests" / "public_names"
NEVER_REMOVED = {"command", "alias", "flag", "setting", "route"}
"""Module-level names may be replaced by import aliases, so `test_former_*.py` check those."""

ADDED = """These are new and public, so every later release would have to support them.
Start new Python names with an underscore, or move them to a private module (`_name.py`).
If they are meant to be public, copy these lines to tests/public_names/reviewed.list, with a reason.
See "Keep new code private" in docs/guides/extending.md."""
RE_EXPORTED = """These public modules re-export private code. Import the private module itself:
write `from passby.x import _y` and use `_y.Name`, or `from passby._x import y as _y`."""
REMOVED = """An earlier version offered these, so they must keep working.
Restore them, if necessary as hidden aliases. Do not edit the snapshots."""
STALE = """These no longer exist, or are in a snapshot.
Delete them from tests/public_names/reviewed.list."""


def is_lost(entry: Entry, current: set[Entry]) -> bool:
    """Return whether a released public name that is missing from `current` no longer works."""
    if entry.kind == "module":
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            return find_spec(f"{entry.owner}.{entry.item}") is None
    if entry.kind != "member":
        return entry.kind in NEVER_REMOVED
    # The class may have been renamed, or the member may have moved to a base class.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        owner = resolve_name(entry.owner)
    if entry.item in {"Participant": PARTS, "Service": service_parts()}.get(owner.__name__, ()):
        return False  # `test_compat_adapters.py` resolves these on a running node
    return not hasattr(owner, entry.item) and current.isdisjoint(
        entry._replace(owner=f"{base.__module__}.{base.__qualname__}") for base in owner.__mro__
    )


def problems(current: set[Entry], promised: set[Entry], reviewed: set[Entry]) -> dict[str, str]:
    """Map the advice for each broken rule to the entries that break it."""
    re_exports = {entry for entry in current if entry.kind == "re-export"}
    # An already released name may move to a private module and be re-exported, after a review.
    moved = {
        entry
        for entry in re_exports & (reviewed | promised)
        if Entry("name", entry.owner, entry.item.rpartition(".")[2]) in promised
    }
    violations = {
        ADDED: current - promised - reviewed - re_exports,
        RE_EXPORTED: re_exports - moved,
        REMOVED: {entry for entry in promised - current if is_lost(entry, current)},
        STALE: reviewed - (current - promised),
    }
    return {advice: format_entries(entries) for advice, entries in violations.items() if entries}


def read_entries(pattern: str) -> set[Entry]:
    return parse_entries("\n".join(path.read_text("utf-8") for path in SNAPSHOTS.glob(pattern)))


def test_the_public_interface_matches_earlier_releases_plus_the_approved_additions() -> None:
    current = {*Sources(ROOT).entries(), *runtime_entries()}
    if found := problems(current, read_entries("*.inventory"), read_entries("reviewed.list")):
        report = "\n\n".join(f"{advice}\n\n{lines}" for advice, lines in found.items())
        pytest.fail(report, pytrace=False)


@pytest.mark.parametrize("snapshot", sorted(SNAPSHOTS.glob("*.json")), ids=lambda path: path.stem)
def test_every_route_keeps_its_released_parameters_and_json_fields(snapshot: Path) -> None:
    released = json.loads(snapshot.read_bytes())
    assert len(released) > 500
    if changes := breaking_changes(released, contract_of(openapi_document())):
        pytest.fail("\n".join((REMOVED, "", *changes)), pytrace=False)


# --- Tests of the check itself -------------------------------------------------------------------

EXAMPLE = {
    "src/passby/__init__.py": "",
    "geo/__init__.py": "",
    "geo/_base.py": "class Base:\n    pass\n",
    "geo/_impl.py": "class Impl:\n    pass\n",
    "geo/a.py": "from passby.geo import _base, _impl\n"
    "Alias = _impl.Impl\n"
    "def f(x): ...\n"
    "class C(_base.Base):\n    def m(self): ...\n",
}


def problems_after_appending(root: Path, file: str, source: str) -> dict[str, str]:
    def entries_of(files: dict[str, str]) -> set[Entry]:
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text, encoding="utf-8")
        return set(Sources(root).entries())

    promised = entries_of(EXAMPLE)
    return problems(entries_of({file: EXAMPLE.get(file, "") + source}), promised, set())


@pytest.mark.parametrize(
    ("file", "source", "expected"),
    [
        ("geo/new.py", "", "module passby.geo: new"),
        ("geo/new/__init__.py", "", "module passby.geo: new"),
        ("src/passby/__init__.py", "NEW = 1", "name passby: NEW"),
        ("geo/__init__.py", "from passby.geo.a import f", "name passby.geo: f"),
        ("geo/__init__.py", "from passby.geo import a", "name passby.geo: a"),
        ("geo/a.py", "def new(): ...", "name passby.geo.a: new"),
        ("geo/a.py", "A, (B, *_c) = f()", "name passby.geo.a: A B"),
        ("geo/a.py", "try: A = 1\nexcept OSError: B = 2", "name passby.geo.a: A B"),
        ("geo/a.py", "__all__ = ['new']", "name passby.geo.a: new"),
        ("geo/a.py", "    async def new(self): ...", "member passby.geo.a.C: new"),
        ("geo/a.py", "    new: int", "member passby.geo.a.C: new"),
        ("geo/a.py", "    new = m", "member passby.geo.a.C: new"),
        ("geo/a.py", "    def _set(self): self.new = 1", "member passby.geo.a.C: new"),
        ("geo/_base.py", "    def new(self): ...", "member passby.geo.a.C: new"),
        ("geo/_impl.py", "    def new(self): ...", "member passby.geo.a.Alias: new"),
        ("geo/a.py", "def f(x, *, new=1, **more): ...", "parameter passby.geo.a.f: ** new"),
        ("geo/a.py", "    def m(self, new=1): ...", "parameter passby.geo.a.C.m: new"),
        ("geo/a.py", "    def __init__(self, x): ...", "parameter passby.geo.a.C.__init__: x"),
    ],
)
def test_the_interface_check_reports_new_public_names(
    tmp_path: Path, file: str, source: str, expected: str
) -> None:
    assert problems_after_appending(tmp_path, file, source) == {ADDED: expected}


@pytest.mark.parametrize(
    "source",
    [
        "from passby.geo._impl import Impl",
        "from passby.geo._impl import *",
        "from passby.geo._package.module import Name",
        "from passby.geo._package import module",
        "from passby.geo import _impl as impl",
        "import passby.geo._impl as impl",
    ],
)
def test_the_interface_check_reports_a_re_export_from_a_private_module(
    tmp_path: Path, source: str
) -> None:
    assert problems_after_appending(tmp_path, "geo/a.py", source).keys() == {RE_EXPORTED}


@pytest.mark.parametrize(
    ("file", "source"),
    [
        ("geo/_new.py", "from passby.geo._impl import Impl\ndef new(x): ..."),
        ("geo/_new/module.py", "class New: ..."),
        ("geo/a.py", "    def _new(self, x): self._x = local = x"),
        ("geo/a.py", "class _New:\n    field: int"),
        ("geo/a.py", "from passby.geo._package import module as _module"),
        ("geo/a.py", "def _new():\n    from passby.geo._impl import Impl"),
        ("geo/a.py", "if TYPE_CHECKING:\n    from passby.geo._impl import Impl"),
    ],
)
def test_the_interface_check_accepts_new_private_names(
    tmp_path: Path, file: str, source: str
) -> None:
    assert problems_after_appending(tmp_path, file, source) == {}


def test_added_and_removed_commands_flags_settings_and_routes_are_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    @route("GET /v1/new")
    async def new_route(self) -> None: ...

    before = set(runtime_entries())
    status = command_at(["status"])
    monkeypatch.setattr(status, "params", [*status.params, click.Option(["--new"], hidden=True)])
    monkeypatch.setitem(command_at(["trade"]).commands, "new", click.Command("new"))
    monkeypatch.setattr(OpenApiFeature, "_new", new_route, raising=False)
    extended = msgspec.defstruct("Config", ["new"], bases=(config.Config,))
    monkeypatch.setattr(config, "Config", extended)
    after = set(runtime_entries())

    lines = (
        "command passby trade: new\n"
        "flag passby status: --new\n"
        "route /v1/new: GET\n"
        "setting config.toml: new"
    )
    assert problems(after, before, set()) == {ADDED: lines}
    assert problems(after, before, parse_entries(f"# The reason.\n{lines}")) == {}
    assert problems(before, after, set()) == {REMOVED: lines}


def test_a_removed_member_is_reported_but_an_inherited_one_is_not() -> None:
    owner = "member passby.protocol.errors.UsageError"
    current = parse_entries("member passby.protocol.errors.LocalError: hint")
    promised = current | parse_entries(f"{owner}: args gone hint")
    assert problems(current, promised, set()) == {REMOVED: f"{owner}: gone"}


def test_a_removed_module_is_reported_but_one_with_an_import_alias_is_not() -> None:
    promised = parse_entries("module passby.node: gone zone")
    assert problems(set(), promised, set()) == {REMOVED: "module passby.node: gone"}


def test_an_approved_interface_addition_is_reported_as_stale_if_unused_or_already_released() -> (
    None
):
    line = "flag passby up: --new"
    entries = parse_entries(line)
    assert problems(set(), set(), entries) == {STALE: line}
    assert problems(entries, entries, entries) == {STALE: line}


def test_a_malformed_line_in_the_list_of_approved_interface_additions_is_rejected() -> None:
    with pytest.raises(ValueError, match="KIND OWNER: ITEM"):
        parse_entries("passby.geo.a.f")
