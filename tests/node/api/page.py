"""Reads the hand-written parts of the API reference in docs/reference/api."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[3]
REFERENCE: Final = ROOT / "docs" / "reference" / "api"


def read_page(name: str) -> str:
    return (REFERENCE / name).read_text(encoding="utf-8")


def sections(text: str, level: int) -> Iterator[tuple[str, str]]:
    """Yield the title and text of each section at a heading level, including its subsections."""
    pattern = rf"^#{{{level}}} ([^\n]+)\n(.*?)(?=^#{{1,{level}}} |\Z)"
    yield from re.findall(pattern, text, re.MULTILINE | re.DOTALL)


def code_spans(text: str) -> list[str]:
    """Return the contents of the code spans in a text."""
    return re.findall(r"`([^`]+)`", text)


EVENTS: Final = {
    kind: {
        name
        for names in re.findall(r"(?m)^- ((?:`\w+`(?:, )?)+)", text)
        for name in code_spans(names)
    }
    for title, text in sections(read_page("events.md"), 3)
    for kind in code_spans(title)
}
"""The names of the documented fields of each kind of event."""
