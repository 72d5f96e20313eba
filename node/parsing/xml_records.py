"""A streaming parser for the repeated elements of a large XML file.

The files are untrusted. External resources are never fetched, and a file that declares its own
entities is rejected, because a few lines can expand to gigabytes ("billion laughs"). See
https://cheatsheetseries.owasp.org/cheatsheets/XML_External_Entity_Prevention_Cheat_Sheet.html
"""

from __future__ import annotations

import codecs
from typing import TYPE_CHECKING, Final, NamedTuple
from xml.parsers import expat

from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping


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
