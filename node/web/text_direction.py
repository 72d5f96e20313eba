"""Isolation of right-to-left text in every template, without any markup in the templates.

`mark` encloses the right-to-left parts of each value in placeholders, because only the value knows
where a name ends. It does not know where it is inserted, so `IsolatingTemplate` then resolves the
placeholders: in visible text they become Unicode isolates, and in attributes, form fields and
commands they are removed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from html import escape, unescape
from typing import Any, Final

from jinja2 import Template
from markupsafe import Markup

from passby.node.i18n.right_to_left import ISOLATE_END, ISOLATE_START, RIGHT_TO_LEFT, isolate

# Unicode reserves these noncharacters for internal use.
_START: Final = "\ufdd0"
_END: Final = "\ufdd1"
_OVERRIDES: Final = "\u202a\u202b\u202c\u202d\u202e\u2066\u2067"
"""Direction controls with which a user's text could reverse the rest of a sentence."""

_NEEDS_WORK: Final = re.compile(f"[{_START}{_END}{_OVERRIDES}]|{RIGHT_TO_LEFT.pattern}")
_IN_MARKUP: Final = str.maketrans("", "", _START + _END)
_IN_TEXT: Final = str.maketrans(_START + _END, ISOLATE_START + ISOLATE_END, _OVERRIDES)
_MARKUP_OR_TEXT: Final = re.compile(
    r"<(textarea|script|style|code|kbd)\b.*?</\1>|<[^>]*>|(?P<text>[^<]+)", re.DOTALL
)
"""Matches a tag, an element whose content is submitted or copied, or visible text.

Autoescaping guarantees that values contain no angle brackets.
"""


def mark(value: object) -> object:
    """Mark the right-to-left parts of a plain string. Other values are returned unchanged."""
    if isinstance(value, str) and not isinstance(value, Markup):
        return isolate(value, _START, _END)
    return value


class IsolatingTemplate(Template):
    """A template whose output has its right-to-left text isolated."""

    def render(self, *args: Any, **kwargs: Any) -> str:
        return _resolve(super().render(*args, **kwargs))

    def generate(self, *args: Any, **kwargs: Any) -> Iterator[str]:
        """Yield "" for each rendering step and then the whole page, as tags span several steps."""
        chunks = []
        for chunk in super().generate(*args, **kwargs):
            chunks.append(chunk)
            yield ""
        yield _resolve("".join(chunks))


def _resolve(html: str) -> str:
    return _MARKUP_OR_TEXT.sub(_resolve_part, html) if _NEEDS_WORK.search(html) else html


def _resolve_part(part: re.Match[str]) -> str:
    text = part["text"]
    if text is None:
        return part[0].translate(_IN_MARKUP)
    if _START not in text and ISOLATE_START not in text and RIGHT_TO_LEFT.search(text):
        text = escape(isolate(unescape(text)), quote=False)  # markup that Python code built
    return text.translate(_IN_TEXT)
