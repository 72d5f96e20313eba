"""Bidirectional isolation of Hebrew and Arabic text inside left-to-right sentences.

Without isolation, the Unicode bidirectional algorithm pulls neighbouring numbers and punctuation
into a right-to-left name, so that "NAME, 11 minutes" is displayed as "11 ,NAME minutes".
"""

from __future__ import annotations

import re
from typing import Final

ISOLATE_START: Final = "\N{FIRST STRONG ISOLATE}"
ISOLATE_END: Final = "\N{POP DIRECTIONAL ISOLATE}"

RIGHT_TO_LEFT: Final = re.compile(
    "[\u0590-\u08ff\u200f\ufb1d-\ufdcf\ufdf0-\ufdff\ufe70-\ufefc"
    "\U00010800-\U00010fff\U0001e800-\U0001efff]+"
)
"""Matches a sequence of characters from the Unicode blocks of right-to-left scripts."""
_SENTENCE_TEXT: Final = re.compile(rf"\b[a-zäöüß]+\b|[·“”„→{ISOLATE_START}{ISOLATE_END}]")
"""Matches text that belongs to our sentence. Brands and numbers may be part of a title instead."""
_NEXT_FIELD: Final = re.compile(r"[,:;(].*\w|\. \w")


def isolate(text: str, start: str = ISOLATE_START, end: str = ISOLATE_END) -> str:
    """Enclose each right-to-left part of plain `text` in `start` and `end`.

    The text may be a single name or title, or a sentence that contains some.
    """
    if text.isascii():
        return text
    return "\n".join(_isolate_line(line, start, end) for line in text.split("\n"))


def _isolate_line(line: str, start: str, end: str) -> str:
    spans: list[list[int]] = []
    for word in RIGHT_TO_LEFT.finditer(line):
        if spans and not _SENTENCE_TEXT.search(line[spans[-1][1] : word.start()]):
            spans[-1][1] = word.end()
        else:
            spans.append([*word.span()])
    if len(spans) == 1:
        before, after = line[: spans[0][0]], line[spans[0][1] :]
        has_fields = _NEXT_FIELD.search(f"{before}x") or _NEXT_FIELD.search(after)
        if not has_fields and not _SENTENCE_TEXT.search(f"{before} {after}"):
            return start + line + end  # a title, including its numbers and brand
    parts, position = [], 0
    for first, last in spans:
        is_bracket_open = line.count("(", first, last) > line.count(")", first, last)
        stop = last + (is_bracket_open and line.startswith(")", last))
        parts += [line[position:first], start, line[first:stop], end]
        position = stop
    return "".join((*parts, line[position:]))
