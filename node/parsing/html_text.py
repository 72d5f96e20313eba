"""Convert HTML from web shops and product feeds to plain text.

Product names contain entities such as `&amp;`, descriptions contain whole HTML pages, and feeds
often escape both twice. The element names come from
https://html.spec.whatwg.org/multipage/indices.html#elements-3.
"""

from __future__ import annotations

import html
import re
import unicodedata
from typing import Final

from passby.geo.categories import is_joined
from passby.node.parsing.numbers import shown
from passby.protocol.errors import UsageError

NAME_MAX: Final = 120
WORD_MAX: Final = 64

_INLINE_ELEMENTS: Final = (
    "a abbr acronym b bdi bdo big cite code data del dfn em font i ins kbd label mark nobr q s samp"
    " small span strike strong sub sup time tt u var wbr"
)
"""Inline HTML elements, whose tags are removed without a space: H<sub>2</sub>O is one word."""
_SEPARATING_ELEMENTS: Final = (
    "address article aside audio blockquote body br button canvas caption center col colgroup dd"
    " details dir div dl dt embed fieldset figcaption figure footer form h1 h2 h3 h4 h5 h6 head"
    " header hr html iframe img input legend li link main map menu meta nav noscript object ol"
    " optgroup option p picture pre section select source summary svg table tbody td textarea tfoot"
    " th thead tr track ul video"
)
"""HTML elements such as paragraphs that separate words, so their tags are replaced by a space."""


def _tag_pattern(names: str) -> re.Pattern[str]:
    # Match only known elements, so that text such as "Size <M>" or "from 5 < 6" is preserved.
    return re.compile(rf"</?(?:{'|'.join(names.split())})(?:\s[^<>]*)?/?>", re.IGNORECASE)


_CERTAIN_MARKUP: Final = re.compile(
    r"</[a-z]|/>|<!--|<[a-z][a-z0-9]*\s[^<>=]*=|<(?:br|hr|p|li|ul|ol|div|wbr)\s*>", re.IGNORECASE
)
"""Matches what only HTML has: a closing tag, an attribute with a value, or a line break element.

Without any of these, angle brackets are the author's own, as in "Towel <b grade>" or "Size <S>".
"""

_INLINE_TAG: Final = _tag_pattern(_INLINE_ELEMENTS)
_SEPARATING_TAG: Final = _tag_pattern(_SEPARATING_ELEMENTS)
_INVISIBLE_START: Final = re.compile(
    r"<(?:(!--)|(script|style|template|title)(?:\s[^<>]*)?>)", re.IGNORECASE
)
"""Matches the start of an HTML comment or of an element with invisible content, e.g. a script."""
_ENTITY: Final = re.compile(r"&(?:#[0-9]{1,7}|#[xX][0-9a-fA-F]{1,6}|[A-Za-z][A-Za-z0-9]{1,31});")
"""Matches an HTML entity. The semicolon is required, so "R&D" and "?a=1&copy=2" are preserved."""


def without_markup(text: str) -> str:
    """Strip HTML tags, comments and scripts from `text` and decode its entities."""
    for _ in range(_DECODE_PASSES_MAX):
        previous = text
        if "<" in text and _CERTAIN_MARKUP.search(text):
            text = _SEPARATING_TAG.sub(" ", _INLINE_TAG.sub("", _strip_invisible_elements(text)))
        if "&" in text:
            text = _ENTITY.sub(lambda match: html.unescape(match[0]), text)
        if text == previous:
            break
    return text


_DECODE_PASSES_MAX: Final = 3
"""Maximum number of HTML decoding passes. Feeds often escape HTML that was already escaped."""


def _strip_invisible_elements(text: str) -> str:
    """Remove comments and invisible elements such as scripts. Unclosed ones are kept."""
    segments: list[str] = []
    pos, lowered = 0, ""
    unclosed: set[str] = set()
    for match in _INVISIBLE_START.finditer(text):
        lowered = lowered or text.lower()
        closing_tag = "-->" if match[1] else f"</{match[2].lower()}>"
        if match.start() < pos or closing_tag in unclosed:
            continue
        closing_pos = lowered.find(closing_tag, match.end())
        if closing_pos < 0 or len(lowered) != len(text):
            unclosed.add(closing_tag)
            continue
        segments += [text[pos : match.start()], " "]
        pos = closing_pos + len(closing_tag)
    return "".join([*segments, text[pos:]])


def literal(text: str) -> str:
    """Protect plain text, so that `clean` does not read its "<" and "&" as HTML."""
    return text.translate(_PROTECT)


# Unicode reserves these noncharacters for use inside a program.
_PROTECT: Final = str.maketrans("<&", "\ufdd0\ufdd1")
_RESTORE: Final = str.maketrans("\ufdd0\ufdd1", "<&")


def clean(text: str, longest: int) -> str:
    """Return `text` as a single line of plain text, without HTML or invisible characters.

    The result is truncated to `longest` characters, but not between a letter and its combining
    vowel or tone marks. Zero-width joiners are preserved, because Persian, Hindi and other
    languages need them for correct spelling.

    Raises:
        UsageError: the text contains surrogates, that is, bytes that were not valid UTF-8.
    """
    if "<" in text or "&" in text:
        text = without_markup(text)
    if text.isascii() and text.isprintable():
        return " ".join(text.split())[:longest].rstrip()
    if any("\ud800" <= char <= "\udfff" for char in text):
        raise UsageError(f'"{shown(text)}" contains invalid UTF-8', "save the file as UTF-8")
    text = text.translate(_RESTORE)
    cleaned = _INVISIBLE_CHARS.sub("", " ".join(unicodedata.normalize("NFC", text).split()))
    end = longest
    while 0 < end < len(cleaned) and is_joined(cleaned[end]):
        end -= 1
    return cleaned[: end or longest].strip()


_INVISIBLE_CHARS: Final = re.compile(
    r"\x1b\[[0-9;]*[A-Za-z]|"
    "[\x00-\x1f\x7f-\x9f\u00ad\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]"
)
"""Matches ANSI escape sequences, control characters, soft hyphens, BOMs and bidi controls.

Bidirectional controls could make a name display backwards.
"""
