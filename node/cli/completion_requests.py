"""Answers to a shell's tab completion requests, from the documented command tree.

Completion never parses a sentence or contacts the node. Hidden aliases are not offered, but their
options complete.
"""

from __future__ import annotations

import click
from click.shell_completion import CompletionItem, shell_complete

from passby.node.cli.command_lookup import command_at, subcommands, top_level_names
from passby.node.cli.command_tree import TOP_LEVEL
from passby.node.cli.completion import VARIABLE
from passby.node.cli.framework import summary_of
from passby.protocol.i18n import gettext as _


class _TreeGroup(click.Group):
    """Stands in for the group at `path`, without the group's own handling of free text."""

    def __init__(self, path: tuple[str, ...], params: list[click.Parameter]) -> None:
        super().__init__(params=params)
        self._path = path

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        del ctx
        if not self._path and cmd_name == "help":
            return _TreeGroup((), [])
        path = (*self._path, cmd_name)
        command = command_at(path)
        return _TreeGroup(path, []) if isinstance(command, click.Group) else command

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        if self._path:
            commands = subcommands(self._path)
            summaries = {name: summary_of(command) for name, command in commands.items()}
        else:
            summaries = {name: _(TOP_LEVEL[name]) for name in top_level_names()}
        matches = [
            CompletionItem(name, help=summary)
            for name, summary in summaries.items()
            if name.startswith(incomplete)
        ]
        return matches + click.Command.shell_complete(self, ctx, incomplete)


def complete(root: click.Command, request: str) -> int:
    """Print the answer to `request`, such as "bash_complete", and return the exit code."""
    tree = _TreeGroup((), root.params)
    return shell_complete(tree, dict(root.context_settings), "passby", VARIABLE, request)
