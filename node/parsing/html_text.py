"""Convert HTML from web shops and product feeds to plain text, and stream records from XML.

Product names contain entities such as `&amp;`, descriptions contain whole HTML pages, and feeds
often escape both twice. The element names come from
https://html.spec.whatwg.org/multipage/indices.html#elements-3.
"""

from __future__ import annotations

import codecs
import html
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple
from xml.parsers import expat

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
        if "<" in text:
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
        raise UsageError(
            f'"{shown(text)}" holds bytes that are not UTF-8', "save the file as UTF-8"
        )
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


# A streaming parser for the repeated elements of a large XML file.
#
# The files are untrusted. External resources are never fetched, and a file that declares its own
# entities is rejected, because a few lines can expand to gigabytes ("billion laughs"). See
# https://cheatsheetseries.owasp.org/cheatsheets/XML_External_Entity_Prevention_Cheat_Sheet.html


class XmlRecord(NamedTuple):
    """One XML element yielded by `read_records`, with its descendants flattened into fields.

    Args:
        name: the element's name without its namespace.
        line: the 1-based line on which the element starts.
        within: the 1-based number of the latest element from the `groups` of `read_records` that
            started before this one, or 0 if there is none.
        attributes: the element's attributes by name.
        fields: the text of each descendant by its path, such as "title" or "shipping/price". If a
            path occurs several times, the first text is used.
    """

    name: str
    line: int
    within: int
    attributes: Mapping[str, str]
    fields: Mapping[str, str]


class BadXml(UsageError):  # noqa: N818 - named after the file's condition
    """Raised for a file that is not well-formed XML or that declares entities.

    Args:
        line: the 1-based line at which the problem was detected.
        reason: a description of the problem.
    """

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"line {line}: {reason}", "save the file again where it comes from")
        self.line = line
        self.reason = reason


def read_records(
    chunks: Iterable[bytes],
    names: frozenset[str],
    groups: frozenset[str] = frozenset(),
    spaces: frozenset[str] = frozenset(),
    encoding: str | None = None,
) -> Iterator[XmlRecord]:
    """Parse XML incrementally and yield a record for each element whose name is in `names`.

    Args:
        chunks: the content of the file.
        names: the names of the elements to yield, without namespace.
        groups: the names of enclosing elements to count, for `XmlRecord.within`.
        spaces: the namespaces whose child elements are read as fields, in addition to the record's
            own namespace.
        encoding: overrides the encoding that the file declares.

    Raises:
        BadXml: the file is malformed or declares entities.
    """
    parser = _RecordParser(names, groups, spaces, encoding)
    started = False
    for chunk in chunks:
        if not started:
            # Tolerate blank lines before the XML declaration, although XML forbids them.
            chunk = chunk.removeprefix(codecs.BOM_UTF8).lstrip(b" \t\r\n")  # noqa: PLW2901
            started = bool(chunk)
        parser.feed(chunk)
        yield from parser.taken()
    parser.feed(b"", is_last=True)
    yield from parser.taken()


class _RecordParser:
    """Incremental expat parser that collects an `XmlRecord` for each matching element."""

    def __init__(
        self,
        names: frozenset[str],
        groups: frozenset[str],
        spaces: frozenset[str],
        encoding: str | None,
    ) -> None:
        self._names, self._groups, self._extra_namespaces = names, groups, spaces
        self._parser = expat.ParserCreate(encoding, " ")
        self._parser.buffer_text = True
        self._parser.StartElementHandler = self._on_start
        self._parser.EndElementHandler = self._on_end
        self._parser.CharacterDataHandler = self._on_text
        self._parser.EntityDeclHandler = self._reject_entity
        self._completed: list[XmlRecord] = []
        self._open: XmlRecord | None = None
        self._fields: dict[str, str] = {}
        self._namespace = ""
        self._path: list[str | None] = []
        self._text: list[str] = []
        self._group_count = 0

    def feed(self, chunk: bytes, *, is_last: bool = False) -> None:
        try:
            self._parser.Parse(chunk, is_last)
        except expat.ExpatError as error:
            raise BadXml(error.lineno, expat.ErrorString(error.code)) from None
        except (LookupError, ValueError) as error:
            raise BadXml(self._parser.CurrentLineNumber, str(error)) from None

    def taken(self) -> list[XmlRecord]:
        records, self._completed = self._completed, []
        return records

    def _reject_entity(self, *_: object) -> None:
        raise BadXml(self._parser.CurrentLineNumber, "it defines entities, which are not read")

    def _on_start(self, qualified_name: str, attributes: dict[str, str]) -> None:
        namespace, _, name = qualified_name.rpartition(" ")
        if self._open is not None:
            is_wanted = namespace in self._extra_namespaces or namespace == self._namespace
            self._path.append(name if is_wanted and len(self._path) < _DEPTH_MAX else None)
            self._text.clear()
        elif name in self._names:
            self._fields, self._namespace = {}, namespace
            line = self._parser.CurrentLineNumber
            self._open = XmlRecord(name, line, self._group_count, attributes, self._fields)
            self._path, self._text = [], []
        elif name in self._groups:
            self._group_count += 1

    def _on_text(self, text: str) -> None:
        if self._path:
            self._text.append(text)

    def _on_end(self, _: str) -> None:
        if self._open is None:
            return
        if not self._path:
            self._completed.append(self._open)
            self._open = None
            return
        names = [name for name in self._path if name is not None]
        text = "".join(self._text).strip()
        if text and len(names) == len(self._path):
            self._fields.setdefault("/".join(names), text)
        self._path.pop()
        self._text.clear()


_DEPTH_MAX: Final = 16
"""Maximum nesting depth of the fields read from an XML record. Feeds and GPS tracks need three."""
