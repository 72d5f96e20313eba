"""Parsers for XML files: a streaming one for repeated elements, and one for whole documents.

The files are untrusted. External resources are never fetched, and a file that declares its own
entities is rejected, because a few lines can expand to gigabytes ("billion laughs"). See
https://cheatsheetseries.owasp.org/cheatsheets/XML_External_Entity_Prevention_Cheat_Sheet.html
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final, NamedTuple
from xml.etree.ElementTree import Element, TreeBuilder
from xml.parsers import expat

from passby.node.parsing.charset import UTF_8, encoding_of
from passby.protocol.errors import UsageError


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
        super().__init__(f"line {line}: {reason}", "export the file again from its source")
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


def encoding_override(path: Path) -> str | None:
    """Return an XML file's actual encoding if it must override the XML declaration, else None.

    An override is needed if the file is not UTF-8 but declares UTF-8, UTF-16 or no encoding, for
    example after an editor has saved it again.
    """
    with path.open("rb") as file:
        declaration = _XML_DECLARATION.search(file.read(_DECLARATION_BYTES).replace(b"\0", b""))
    declared = declaration[1].lower() if declaration else b"utf-8"
    if declared not in {b"utf-8", b"utf8", b"utf-16"}:
        return None
    encoding = encoding_of(path)
    return None if encoding == UTF_8 and declared == b"utf-8" else encoding.codec


_XML_DECLARATION: Final = re.compile(rb"""^\W*<\?xml[^>]*?encoding=["']([\w.-]+)["']""")
_DECLARATION_BYTES: Final = 1 << 16
_TREE_DEPTH_MAX: Final = 64
"""Maximum nesting depth in `read_tree`, so that callers can recurse. EPCIS needs about ten."""


def read_tree(path: Path) -> Element:
    """Parse a whole XML file, whose size the caller has checked. Names keep their prefixes.

    Raises:
        BadXml: the file is malformed, is nested too deeply or declares entities.
        OSError: the file cannot be read.
    """
    data, codec = path.read_bytes(), encoding_override(path)
    if codec is not None:
        data = data.decode(codec, "replace").encode()
    parser, builder, depth = expat.ParserCreate(codec and "utf-8"), TreeBuilder(), 0

    def start(name: str, attributes: dict[str, str]) -> None:
        nonlocal depth
        depth += 1
        if depth > _TREE_DEPTH_MAX:
            raise BadXml(parser.CurrentLineNumber, "its elements are nested too deeply")
        builder.start(name, attributes)

    def end(name: str) -> None:
        nonlocal depth
        depth -= 1
        builder.end(name)

    def reject_entity(*_: object) -> None:
        raise BadXml(parser.CurrentLineNumber, "it defines entities, which are not read")

    parser.StartElementHandler, parser.EndElementHandler = start, end
    parser.CharacterDataHandler, parser.EntityDeclHandler = builder.data, reject_entity
    try:
        parser.Parse(data.removeprefix(codecs.BOM_UTF8).lstrip(b" \t\r\n"), True)  # noqa: FBT003
    except expat.ExpatError as error:
        raise BadXml(error.lineno, expat.ErrorString(error.code)) from None
    except (LookupError, ValueError) as error:
        raise BadXml(parser.CurrentLineNumber, str(error)) from None
    return builder.close()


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
