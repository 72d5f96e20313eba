"""Hooks through which the items feature adds output and checks to other CLI commands."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from passby.node.features.items.link_offer import suggest_link
from passby.node.features.items.terminal_output import event_words
from passby.node.features.items.view_commands import account_line, before_asking
from passby.node.manifest import CommandHook

HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {
    "totals": account_line,
    "everything": event_words,
    "asking": before_asking,
    "offering": suggest_link,
}
