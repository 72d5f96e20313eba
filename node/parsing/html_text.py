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

_FLOWING: Final = (
    "a abbr acronym b bdi bdo big cite code data del dfn em font i ins kbd label mark nobr q s samp"
    " small span strike strong sub sup time tt u var wbr"
)
"""Inline HTML elements, whose tags are removed without a space: H<sub>2</sub>O is one word."""
_PARTING: Final = (
    "address article aside audio blockquote body br button canvas caption center col colgroup dd"
    " details dir div dl dt embed fieldset figcaption figure footer form h1 h2 h3 h4 h5 h6 head"
    " header hr html iframe img input legend li link main map menu meta nav noscript object ol"
    " optgroup option p picture pre section select source summary svg table tbody td textarea tfoot"
    " th thead tr track ul video"
)
"""HTML elements such as paragraphs that separate words, so their tags are replaced by a space."""


def _tags(names: str) -> re.Pattern[str]:
    # Match only known elements, so that text such as "Size <M>" or "from 5 < 6" is preserved.
    return re.compile(rf"</?(?:{'|'.join(names.split())})(?:\s[^<>]*)?/?>", re.IGNORECASE)


_IN_LINE: Final = _tags(_FLOWING)
_BETWEEN: Final = _tags(_PARTING)
_UNREAD: Final = re.compile(
    r"<(?:(!--)|(script|style|template|title)(?:\s[^<>]*)?>)", re.IGNORECASE
)
"""Matches the start of an HTML comment or of an element with invisible content, e.g. a script."""
_ENTITY: Final = re.compile(r"&(?:#[0-9]{1,7}|#[xX][0-9a-fA-F]{1,6}|[A-Za-z][A-Za-z0-9]{1,31});")
"""Matches an HTML entity. The semicolon is required, so "R&D" and "?a=1&copy=2" are preserved."""


def without_markup(text: str) -> str:
    """Strip HTML tags, comments and scripts from `text` and decode its entities."""
    for _ in range(_ENCODED_MAX):
        before = text
        if "<" in text:
            text = _BETWEEN.sub(" ", _IN_LINE.sub("", _without_unread(text)))
        if "&" in text:
            text = _ENTITY.sub(lambda found: html.unescape(found[0]), text)
        if text == before:
            break
    return text


_ENCODED_MAX: Final = 3
"""Maximum number of HTML decoding passes. Feeds often escape HTML that was already escaped."""


def _without_unread(text: str) -> str:
    """Remove comments and invisible elements such as scripts. Unclosed ones are left as they are."""
    kept: list[str] = []
    at, low = 0, ""
    endless: set[str] = set()
    for found in _UNREAD.finditer(text):
        low = low or text.lower()
        end = "-->" if found[1] else f"</{found[2].lower()}>"
        if found.start() < at or end in endless:
            continue
        close = low.find(end, found.end())
        if close < 0 or len(low) != len(text):
            endless.add(end)
            continue
        kept += [text[at : found.start()], " "]
        at = close + len(end)
    return "".join([*kept, text[at:]])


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
    if any("\ud800" <= letter <= "\udfff" for letter in text):
        raise UsageError(
            f'"{shown(text)}" holds bytes that are not UTF-8', "save the file as UTF-8"
        )
    whole = _UNSEEN.sub("", " ".join(unicodedata.normalize("NFC", text).split()))
    end = longest
    while 0 < end < len(whole) and is_joined(whole[end]):
        end -= 1
    return whole[: end or longest].strip()


_UNSEEN: Final = re.compile(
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
    found = _RecordParser(names, groups, spaces, encoding)
    begun = False
    for chunk in chunks:
        if not begun:
            # Tolerate blank lines before the XML declaration, although XML forbids them.
            chunk = chunk.removeprefix(codecs.BOM_UTF8).lstrip(b" \t\r\n")  # noqa: PLW2901
            begun = bool(chunk)
        found.feed(chunk)
        yield from found.taken()
    found.feed(b"", is_last=True)
    yield from found.taken()


class _RecordParser:
    """Incremental expat parser that collects an `XmlRecord` for each matching element."""

    def __init__(
        self,
        names: frozenset[str],
        groups: frozenset[str],
        spaces: frozenset[str],
        encoding: str | None,
    ) -> None:
        self._names, self._groups, self._spaces = names, groups, spaces
        self._parser = expat.ParserCreate(encoding, " ")
        self._parser.buffer_text = True
        self._parser.StartElementHandler = self._begin
        self._parser.EndElementHandler = self._end
        self._parser.CharacterDataHandler = self._hear
        self._parser.EntityDeclHandler = self._refuse
        self._done: list[XmlRecord] = []
        self._open: XmlRecord | None = None
        self._fields: dict[str, str] = {}
        self._space = ""
        self._path: list[str | None] = []
        self._text: list[str] = []
        self._group = 0

    def feed(self, chunk: bytes, *, is_last: bool = False) -> None:
        try:
            self._parser.Parse(chunk, is_last)
        except expat.ExpatError as error:
            raise BadXml(error.lineno, expat.ErrorString(error.code)) from None
        except (LookupError, ValueError) as error:
            raise BadXml(self._parser.CurrentLineNumber, str(error)) from None

    def taken(self) -> list[XmlRecord]:
        done, self._done = self._done, []
        return done

    def _refuse(self, *_: object) -> None:
        raise BadXml(self._parser.CurrentLineNumber, "it defines entities, which are not read")

    def _begin(self, full: str, attributes: dict[str, str]) -> None:
        space, _, name = full.rpartition(" ")
        if self._open is not None:
            is_read = space in self._spaces or space == self._space
            self._path.append(name if is_read and len(self._path) < _DEEP_MAX else None)
            self._text.clear()
        elif name in self._names:
            self._fields, self._space = {}, space
            line = self._parser.CurrentLineNumber
            self._open = XmlRecord(name, line, self._group, attributes, self._fields)
            self._path, self._text = [], []
        elif name in self._groups:
            self._group += 1

    def _hear(self, text: str) -> None:
        if self._path:
            self._text.append(text)

    def _end(self, _: str) -> None:
        if self._open is None:
            return
        if not self._path:
            self._done.append(self._open)
            self._open = None
            return
        names = [name for name in self._path if name is not None]
        text = "".join(self._text).strip()
        if text and len(names) == len(self._path):
            self._fields.setdefault("/".join(names), text)
        self._path.pop()
        self._text.clear()


_DEEP_MAX: Final = 16
"""Maximum nesting depth of the fields read from an XML record. Feeds and GPS tracks need three."""
