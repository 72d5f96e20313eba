"""The `completion` command, which prints click's completion script for a shell.

The script calls `passby` again on each Tab. `completion_requests` answers those calls.
"""

from __future__ import annotations

from typing import Final

import click

from passby.node.cli.framework import Command

VARIABLE: Final = "_PASSBY_COMPLETE"
"""The environment variable in which a completion script sends its request."""


def completion_script(shell: str) -> str:
    """Return the completion script for "bash", "zsh" or "fish"."""
    from click.shell_completion import ShellComplete, get_completion_class

    completion_class = get_completion_class(shell)
    assert completion_class is not None, shell
    # The subclass for bash would run the local bash to check its version, even for a package.
    return ShellComplete.source(completion_class(completion_command, {}, "passby", VARIABLE))


@click.command("completion", cls=Command)
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion_command(shell: str) -> None:
    """Print a tab completion script for bash, zsh or fish.

    Save the script where your shell looks for completions, then open a new shell. Bash must be
    version 4.4 or newer. For zsh, the directory must be in $fpath.
    """
    click.echo(completion_script(shell))


completion_command.examples = (
    "passby completion bash > ~/.local/share/bash-completion/completions/passby",
    "passby completion zsh > ~/.zfunc/_passby",
    "passby completion fish > ~/.config/fish/completions/passby.fish",
)
