"""Every command that a message suggests is listed in the help."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from passby.node.cli import COMMANDS, UNLISTED
from passby.node.cli.command_lookup import walk
from passby.node.cli.command_suggestions import ALIASES
from passby.node.cli.command_tree import TOP_LEVEL, documented

ROOT = Path(__file__).parents[3]
TREE = dict(walk())
HINT = re.compile(r"(?m)(?:^\s*|`|: |\| |<code>|<kbd>|[Rr]un )passby ((?:[a-z][a-z-]*\b ?)+)")
API_COMMANDS = {
    "node/api/trade_json.py",
    "node/api/trade_text.py",
    "node/features/items/purchased_item_suggestions.py",
    "node/features/refills/monitor.py",
    "node/features/routes/passers_by.py",
    "node/features/saved_searches/fit_alerts.py",
}
"""Modules that fill the API's `command` fields, which the CLI prints through `Session.line`."""
FIRST_WORDS = {*COMMANDS, *UNLISTED, *ALIASES, *TOP_LEVEL}


def is_documented(line: str) -> bool:
    words = line.split()
    path = tuple(words[:1])
    while isinstance(TREE.get(path), click.Group) and words[len(path) :]:
        path = tuple(words[: len(path) + 1])
    return path in TREE


def hints_in_code(source: str) -> Iterator[str]:
    """Yield the commands in strings, except in docstrings and in a command's own examples."""
    nodes = list(ast.walk(ast.parse(source)))
    skipped = {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        match node:
            case ast.Call(func=ast.Name(id="command"), args=examples):
                skipped |= set(map(id, examples))
            case ast.Call(
                func=ast.Attribute(attr="line"),
                args=[
                    ast.Constant(value=str(text))
                    | ast.JoinedStr(values=[ast.Constant(value=str(text)), *_])
                ],
            ):
                yield from HINT.findall(f"passby {documented(text)}")
            case ast.Constant(value=str(text)) if id(node) not in skipped:
                yield from HINT.findall(text)


def undocumented(hints: Iterator[str] | list[str]) -> list[str]:
    return [hint for hint in hints if hint.split()[0] in FIRST_WORDS and not is_documented(hint)]


@pytest.mark.parametrize(
    "source",
    [
        '_("Ben confirms it with: passby paid")',
        'session.line(f"find {words}")',
        '_("Run `passby trade dispute`.")',
    ],
)
def test_the_hint_scanner_detects_an_undocumented_command(source: str) -> None:
    assert undocumented(hints_in_code(source))


@pytest.mark.long
@pytest.mark.slow
def test_no_hint_names_an_undocumented_command() -> None:
    found = {}
    for path in (ROOT / "node").rglob("*"):
        if path.suffix not in {".py", ".html", ".txt"} or "lab" in path.relative_to(ROOT).parts:
            continue
        text = path.read_text(encoding="utf-8")
        if re.search(r"(?<!from )passby [a-z]|\.line\(", text):
            hints = hints_in_code(text) if path.suffix == ".py" else HINT.findall(text)
            if path.relative_to(ROOT).as_posix() in API_COMMANDS:
                hints = [documented(hint) for hint in hints]
            if names := undocumented(hints):
                found[str(path.relative_to(ROOT))] = names
    for command in TREE.values():
        # The help of `item sold` is where its synonym `item gave` is documented.
        help_text = (command.help or "").replace("item gave", "item sold")
        if names := undocumented(HINT.findall(help_text)):
            found[f"the help of {command.name}"] = names
    assert not found, str(found)
