"""Print the commands, aliases, help examples and routes of a baseline commit as JSON.

This program runs against the baseline's sources, and uses the module names of that commit.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import click

try:
    from passby.node.api.route_registration import routes
    from passby.node.cli.command_suggestions import ALIASES
    from passby.node.cli.command_tree import _MOVES, internal_path
    from passby.node.cli.root_group import COMMANDS, UNLISTED, passby
except ModuleNotFoundError:  # commit 104725b2, in which each command has only one path
    from passby.node.api.asked import routes
    from passby.node.cli.instead import ALIASES
    from passby.node.cli.program import COMMANDS, UNLISTED, passby

    _MOVES, internal_path = {}, list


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
    commands = [
        description
        for name in (*COMMANDS, *UNLISTED)
        if not name.startswith("_")  # such a command has only a documented path
        for description in _describe(name, passby.get_command(context, name))
    ]
    examples = [
        line.split()[1:]
        for command in commands
        for line in re.sub(r"\\\n *", "", "\n".join(command["examples"])).splitlines()
    ]
    inventory = {
        "commands": commands,
        "documented_paths": list(_MOVES),
        "examples": {" ".join(words): " ".join(internal_path(words)) for words in examples},
        "aliases": {alias: " ".join(words) for alias, words in ALIASES.items()},
        "routes": sorted({f"{method} {path}" for method, path, _ in routes(lambda _: None)}),
    }
    print(json.dumps(inventory))
