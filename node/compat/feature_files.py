"""Deprecated lookups of a feature's files by conventional name. Use `passby.node.manifest`."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

from passby.node.import_aliases import _MOVED_MODULES
from passby.node.manifest import Manifest, manifests


def files(name: str) -> Iterator[tuple[str, str]]:
    """Yield (package, path) for each feature that has a file or folder of this name.

    A renamed module is also found by its old file name.
    """
    renamed = _renamed_modules(name)
    for manifest in manifests():
        path = manifest.path(renamed.get(manifest.package, name))
        if Path(path).exists():
            yield manifest.package, path


def _renamed_modules(file_name: str) -> dict[str, str]:
    """Map each package that has a module once called `file_name` to its current file name."""
    renamed = {}
    for old, new in _MOVED_MODULES.items():
        old_package, _, old_module = old.rpartition(".")
        is_feature = old_package == "node.lab" or old_package.rpartition(".")[0] == "node.features"
        if is_feature and f"{old_module}.py" == file_name:
            package, _, module = new.rpartition(".")
            renamed[f"passby.{package}"] = f"{module}.py"
    return renamed


def parts(name: str) -> Iterator[Any]:
    """Import and yield the module of this name from each feature that has one."""
    for package, path in files(f"{name}.py"):
        yield import_module(f"{package}.{Path(path).stem}")


def texts(name: str) -> Iterator[tuple[str, list[str]]]:
    """Yield (package, lines) for each feature that has this text file or its manifest field."""
    for manifest in manifests():
        if lines := _lines(manifest, name):
            yield manifest.package, lines


def _lines(manifest: Manifest, name: str) -> list[str]:
    if name == "needs.txt":
        return list(manifest.requires)
    if name == "backup.txt":
        return list(manifest.backup_files)
    if name == "commands.txt":
        lines = [
            f"{command.section or ''}: {'' if command.section else '; '}"
            f"{command.module}.{command.name}{f' after {command.after}' if command.after else ''}"
            for command in manifest.commands
        ]
        return [*lines, "", *_lines(manifest, manifest.phrases)] if manifest.phrases else lines
    path = Path(manifest.path(name))
    return path.read_text(encoding="utf-8").splitlines() if path.is_file() else []
