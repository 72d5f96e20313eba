"""Tab completion: the `completion` command, and the answers to the shell's requests.

Both use click's completion protocol. The script calls `passby` with `_PASSBY_COMPLETE` set, and
click completes the words against a copy of the documented command tree.
"""

from __future__ import annotations

from typing import Final

import click
from click.shell_completion import get_completion_class, shell_complete

from passby.node.cli.command_lookup import command_at, subcommands, top_level_names
from passby.node.cli.command_tree import TOP_LEVEL
from passby.node.cli.framework import Command, summary_of
from passby.protocol.i18n import gettext as _

VARIABLE: Final = "_PASSBY_COMPLETE"
"""The environment variable in which a completion script sends its request."""


@click.command("completion", cls=Command)
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion_command(shell: str) -> None:
    """Print a tab completion script for bash, zsh or fish.

    Load it from your shell's startup file, or save it where your shell looks for completions.
    """
    completion_class = get_completion_class(shell)
    assert completion_class is not None
    click.echo(completion_class(completion_command, {}, "passby", VARIABLE).source())


completion_command.examples = (
    "passby completion bash > ~/.local/share/bash-completion/completions/passby",
    "passby completion zsh > ~/.zfunc/_passby",
    "passby completion fish > ~/.config/fish/completions/passby.fish",
)
