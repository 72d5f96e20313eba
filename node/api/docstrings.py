"""Splits the Google-style docstrings of routes and their types for the OpenAPI document."""

from __future__ import annotations

import re
from dataclasses import dataclass
from inspect import cleandoc
from typing import Final

_SECTION: Final = re.compile(
    r"^(Args|Attributes|Returns|Yields|Raises):\n((?: +.*\n|\n(?= ))+)", re.MULTILINE
)
_ENTRY: Final = re.compile(r"^ {4}(\w+(?:,\s+\w+)*):(.*\n(?:\n* {5,}.*\n)*)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Docstring:
    """The parts of a docstring.

    Attributes:
        summary: the first paragraph, on one line.
        details: the other paragraphs outside the sections, as Markdown.
        fields: the entries of `Args:` or `Attributes:`, by name.
        returns: the text of `Returns:`.
        raises: the entries of `Raises:`, as (exception name, condition).
    """

    summary: str
    details: str
    fields: dict[str, str]
    returns: str
    raises: list[tuple[str, str]]

    @property
    def text(self) -> str:
        """The summary and the details."""
        return f"{self.summary}\n\n{self.details}".strip()


def parse_docstring(docstring: str | None) -> Docstring:
    """Parse a docstring, writing Python's None as JSON's null.

    Entries and `Returns:` are capitalised and joined into one line each.
    """
    text = re.sub(r"\bNone\b(?! of)", "null", cleandoc(docstring or "")) + "\n"
    sections = dict(_SECTION.findall(text))
    summary, _, details = _SECTION.sub("", text).strip().partition("\n\n")
    return Docstring(
        summary=" ".join(summary.split()),
        details=re.sub(r"\n{3,}", "\n\n", details).strip(),
        fields=dict(_entries(sections.get("Args", "") + sections.get("Attributes", ""))),
        returns=_sentence(sections.get("Returns", "")),
        raises=_entries(sections.get("Raises", "")),
    )


def _entries(section: str) -> list[tuple[str, str]]:
    return [
        (name.strip(), _sentence(description))
        for names, description in _ENTRY.findall(section)
        for name in names.split(",")
    ]


def _sentence(text: str) -> str:
    line = " ".join(text.split())
    return line[:1].upper() + line[1:]
