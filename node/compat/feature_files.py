"""Deprecated lookups of a feature's files by conventional name. Use `passby.node.manifest`."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from passby.node.manifest import Manifest, manifests

_RENAMED: Final = {
    "answers.py": "responses.py",
    "beside_commands.py": "command_hooks.py",
    "lost_commands.py": "recovery_commands.py",
    "thing_commands.py": "item_commands.py",
    "when_words.py": "rule_parser.py",
    "everything.py": "archive.py",
    "process.py": "supervisor.py",
    "restored.py": "guest_store.py",
}


def files(name: str) -> Iterator[tuple[str, str]]:
    """Yield (package, path) for each feature that has a file or folder of this name."""
    for manifest in manifests():
        path = manifest.path(_RENAMED.get(name, name))
        if Path(path).exists():
            yield manifest.package, path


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
