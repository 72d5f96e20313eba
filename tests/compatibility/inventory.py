"""Print the commands, aliases and routes of the baseline commit as JSON.

This program runs against the baseline's sources, and uses the module names of that commit.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import click

from passby.node.api.asked import routes
from passby.node.cli.instead import ALIASES
from passby.node.cli.program import COMMANDS, UNLISTED, passby


def _describe(name: str, command: click.Command) -> Iterator[dict[str, Any]]:
    options = [param for param in command.params if isinstance(param, click.Option)]
    yield {
        "name": name,
        "is_group": isinstance(command, click.Group),
        "examples": getattr(command, "examples", ()),
        "options": [
            flag if option.is_flag else f"{flag}=x"
            for option in options
            for flag in (*option.opts, *option.secondary_opts)
        ],
    }
    for child_name, child in getattr(command, "commands", {}).items():
        yield from _describe(f"{name} {child_name}", child)


if __name__ == "__main__":
    context = click.Context(passby)
    inventory = {
        "commands": [
            description
            for name in (*COMMANDS, *UNLISTED)
            for description in _describe(name, passby.get_command(context, name))
        ],
        "aliases": {alias: " ".join(words) for alias, words in ALIASES.items()},
        "routes": sorted({f"{method} {path}" for method, path, _ in routes(lambda _: None)}),
    }
    print(json.dumps(inventory))
