"""Runs the `passby` commands behind the demo's steps, and shows them in the narration."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.lab.demo.local_cluster import LocalNode


def command_line(node: LocalNode, arguments: str) -> str:
    """Return a command as it would appear in the terminal of the node's user."""
    return f"{node.name.lower()}$ passby {arguments}"


def run(node: LocalNode, arguments: str) -> str:
    """Run `passby` with shell-quoted `arguments` on a node, and return the command line to print.

    Raises:
        LocalError: the command fails. The hint contains its error output.
    """
    line = command_line(node, arguments)
    process = node.run_command(*shlex.split(arguments))
    if process.returncode:
        raise LocalError(
            _("A step of the demo failed: {command}", command=line),
            process.stderr.decode(errors="replace").strip(),
        )
    return line
