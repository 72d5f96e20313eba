"""Messages quoted in the manual still exist in the code.

If you reword a message and a test here fails, update the quotation on the page.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
GUIDES = ROOT / "docs" / "guides"
ELLIPSIS = "..."
"""Stands for the variable part of a quoted message."""


def missing_from_code(messages: list[str]) -> set[str]:
    """Return the fixed parts of `messages` that occur in no string literal of the product."""
    missing = {
        part.strip() for message in messages for part in message.split(ELLIPSIS) if part.strip(" :")
    }
    for source in (*ROOT.glob("node/**/*.py"), *ROOT.glob("ledger/**/*.py")):
        text = source.read_text(encoding="utf-8")
        # Parsing joins literals that span several lines. It is slow, so skip unrelated files.
        if any(part[:12] in text for part in missing):
            nodes = ast.walk(ast.parse(text))
            literals = [str(node.value) for node in nodes if isinstance(node, ast.Constant)]
            missing -= {part for part in missing if any(part in literal for literal in literals)}
    return missing


def test_every_error_message_on_the_troubleshooting_page_is_in_the_code() -> None:
    page = (GUIDES / "troubleshooting.md").read_text(encoding="utf-8")
    messages = re.findall(r"(?m)^### `([^`]+)`$", page)
    assert messages
    assert len(messages) == page.count("\n### "), "each third-level heading quotes one message"
    assert not missing_from_code(messages)


def test_every_router_status_on_the_networking_page_is_in_the_code() -> None:
    page = (GUIDES / "networking.md").read_text(encoding="utf-8")
    table = page.partition("\n| The line contains |")[2].partition("\n\n")[0]
    messages = re.findall(r"(?m)^\| `([^`]+)` \|", table)
    assert len(messages) == table.count("\n") - 1
    assert not missing_from_code(messages)
