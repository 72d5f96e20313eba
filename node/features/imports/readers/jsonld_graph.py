"""Traversal of a schema.org JSON-LD document to find all of its offers and demands.

Offers come in many shapes: an Offer with its itemOffered, a Product with its offers, a ProductGroup
with variants, lists, catalogues and feeds of these, or a shop with makesOffer. An object may be
defined elsewhere in the document and referenced by its @id. Related products and reviews are
ignored.

This module also has helpers to read JSON-LD values, to extract JSON-LD from HTML, and to parse JSON
with line numbers.

https://schema.org/offers, https://schema.org/hasVariant, https://schema.org/itemListElement,
https://schema.org/OfferCatalog, https://schema.org/makesOffer, https://schema.org/seeks,
https://schema.org/DataFeedItem, https://www.w3.org/TR/json-ld11/#node-identifiers
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Any, Final, NamedTuple

from passby.node.features.imports.readers.lot_draft import BadRow
from passby.node.parsing.numbers import shown
from passby.protocol.errors import UsageError
from passby.protocol.limits import AMOUNT_MAX

# Helpers that normalise the many ways in which JSON-LD can express one value.
#
# Text can be a string, a number, {"@value": ...}, an object with a name, or a list of these. A term
# can be bare, prefixed or a full URL: InStock, schema:InStock, https://schema.org/InStock. See
# https://www.w3.org/TR/json-ld11/#value-objects and https://schema.org/docs/gs.html.


def one(value: Any) -> Any:
    """Return the first element of a list (None if empty), or any other value unchanged."""
    if isinstance(value, list):
        return value[0] if value else None
    return value


def many(value: Any) -> list[Any]:
    """Return a JSON-LD value as a list: a list unchanged, None as `[]`, else `[value]`."""
    if isinstance(value, list):
        return value
    return [] if value is None else [value]


def text_in(value: Any) -> str:
    """Return the text of a JSON-LD value, or "" if it has none.

    An object gives its `@value`, `name` or `@id`. A list gives the text of its first element.
    """
    if value is None:  # fast path: most properties are absent
        return ""
    value = one(value)
    if isinstance(value, Mapping):
        value = next((value[key] for key in ("@value", "name", "@id") if key in value), "")
        value = one(value)
    return value.strip() if isinstance(value, str) else ""


def term(value: Any) -> str:
    """Normalise a schema.org term: "https://schema.org/InStock" becomes "instock".

    Takes the last part of the URL in lower case, without spaces, hyphens and underscores, so "in
    stock" gives the same result.
    """
    value = one(value)
    reference = value.get("@id") or value.get("name") if isinstance(value, Mapping) else value
    text = text_in(reference)
    return _last_part(text) if text else ""


@lru_cache(maxsize=256)  # documents repeat the same few terms
def _last_part(text: str) -> str:
    return re.sub(r"[\s_-]", "", re.split(r"[/#:]", text)[-1].casefold())


def kinds(thing: Mapping[str, Any]) -> frozenset[str]:
    """Return the `@type` names of a JSON-LD object, in lower case and without prefixes."""
    return frozenset(map(term, many(thing.get("@type"))))


def object_in(value: Any, name: str) -> Mapping[str, Any]:
    """Return `value` if it is a JSON object, or else raise a `UsageError` that mentions `name`."""
    if isinstance(value, Mapping):
        return value
    raise UsageError(f"{name} is not an object", "use an object {...} with an @type")


def maybe_object(value: Any, name: str) -> Mapping[str, Any]:
    """Return the JSON object in an optional property, or an empty object if it is absent.

    For a list, returns the first element.

    Raises:
        UsageError: the value is not an object. The message calls the property `name`.
    """
    first = one(value)
    return {} if first is None else object_in(first, name)


def plain_number(text: str) -> str:
    """Expand a number in exponent notation ("4.1e1" to "41"). Other text is returned as is."""
    has_exponent = re.fullmatch(r"[0-9]+(?:\.[0-9]+)?[eE][+-]?[0-9]{1,2}", text)
    return f"{Decimal(text):f}" if has_exponent else text


def number_in(text: str) -> Fraction:
    """Parse a non-negative schema.org number exactly. The decimal separator must be a point.

    Raises:
        UsageError: the text is not such a number, or the number exceeds `AMOUNT_MAX`.
    """
    digits = plain_number(text)
    if len(digits) > _DIGITS_MAX or not re.fullmatch(r"[0-9]+(?:\.[0-9]+)?", digits):
        raise UsageError(f'"{shown(text)}" is not a number', 'use a format like "value": 0.5')
    number = Fraction(digits)
    if number > AMOUNT_MAX:
        raise UsageError(f'"{shown(text)}" is too large a number', "use a smaller amount")
    return number


_DIGITS_MAX: Final = 64


# Extraction of the JSON-LD that is embedded in a saved web page.
#
# https://www.w3.org/TR/json-ld11/#embedding-json-ld-in-html-documents

_SCRIPT: Final = re.compile(
    r"<script(?=[^<>]*application/ld\+json)[^<>]*>([^<]*(?:<(?!/script)[^<]*)*)</script",
    re.IGNORECASE,
)


def scripts_in(text: str) -> str | None:
    """Return the JSON-LD scripts of an HTML page as one JSON array, or None if it has none.

    `text` may also be a fragment of a page. Each script keeps its original line numbers, so that
    errors refer to the right lines.
    """
    parts: list[str] = []
    offset = 0
    for script in _SCRIPT.finditer(text):
        parts += [
            "," if parts else "[",
            "\n" * text.count("\n", offset, script.start(1)),
            script[1],
        ]
        offset = script.end(1)
    return "".join([*parts, "]"]) if parts else None


_REFERENCE: Final = re.compile(
    '\\{\\s*(?:"@type"\\s*:\\s*"[^"]*"\\s*,\\s*)?"@id"\\s*:\\s*"[^"]*"\\s*(?:,\\s*"@type"\\s*:\\s*"[^"]*"\\s*)?\\}'
)
_LISTING_TYPES: Final = frozenset({"offer", "demand", "offerforpurchase", "offerforlease"})
_CONTAINER_PROPERTIES: Final = (
    "itemListElement", "item", "mainEntity", "hasOfferCatalog", "makesOffer", "seeks", "hasMenu",
    "hasMenuSection", "hasMenuItem", "dataFeedElement", "department", "@graph", "@included",
)  # fmt: skip
"""Properties through which containers (lists, pages, shops) can hold offers or products."""
_DEPTH_MAX: Final = 64
"""Maximum nesting depth that is searched for offers. Real catalogues have only a few levels."""


class Offered(NamedTuple):
    """An offer or demand found in a JSON-LD document, together with its product.

    Args:
        terms: the Offer or Demand object. Empty for a product without offers.
        item: the product that contains the offer. Empty if only `terms` describes the product.
        among: the number of offers that the product has.
        known_by: an `(@id, index)` pair for recognising the same offer elsewhere in the document,
            or None if no @id applies.
    """

    terms: Mapping[str, Any]
    item: Mapping[str, Any]
    among: int = 1
    known_by: tuple[str, int] | None = None


class LinkedThing(dict[str, Any]):
    """A JSON-LD object that resolves `@id` references in its values when they are accessed."""

    __slots__ = ("_graph",)

    def __init__(self, graph: JsonGraph, own: Mapping[str, Any]) -> None:
        super().__init__(own)
        self._graph = graph

    def __getitem__(self, key: str) -> Any:
        return self._graph.linked(super().__getitem__(key))

    def get(self, key: str, default: Any = None) -> Any:
        value = super().get(key, default)
        return self._graph.linked(value) if isinstance(value, dict | list) else value


class JsonGraph:
    """An index of a JSON-LD document's objects by `@id`, for resolving references.

    Args:
        entries: the document's top-level values. The index keeps their contents in memory.
    """

    def __init__(self, entries: Iterable[Any] = ()) -> None:
        self._definitions: dict[str, dict[str, Any]] = {}
        self._parents: dict[str, Mapping[str, Any]] = {}
        self._referenced: set[str] = set()
        self._visited: set[str] = set()
        pending = list(entries)
        while pending:
            value = pending.pop()
            if isinstance(value, list):
                pending += value
            elif isinstance(value, dict):
                self._index_object(value)
                pending += value.values()

    def _index_object(self, thing: dict[str, Any]) -> None:
        node_id = thing.get("@id")
        if isinstance(node_id, str):
            if thing.keys() <= {"@id", "@type"}:
                self._referenced.add(node_id)
            else:
                self._definitions[node_id] = {**thing, **self._definitions.get(node_id, {})}
        for key in ("offers", "hasVariant"):
            for child in many(thing.get(key)):
                if isinstance(child, dict) and isinstance(child.get("@id"), str):
                    self._parents.setdefault(child["@id"], thing)

    def linked(self, value: Any) -> Any:
        """Return a JSON-LD value merged with the document's definition of its `@id`, if any.

        References nested in the result are resolved on access.
        """
        if not self._definitions:
            return value
        if isinstance(value, list):
            return [self.linked(element) for element in value]
        if not isinstance(value, dict):
            return value
        definition = self._definitions.get(_node_id(value))
        return LinkedThing(
            self, value if definition is None or definition is value else {**definition, **value}
        )

    def offered(self, entry: Mapping[str, Any]) -> Iterator[Offered]:
        """Yield every offer and demand that is reachable from a top-level entry of the document.

        A product that has neither offers nor a price is yielded with empty `terms`, unless another
        object refers to it by its `@id`.
        """
        yield from self._walk(entry, {}, 1, None, 0)

    def _resolve_once(self, value: Mapping[str, Any]) -> Mapping[str, Any]:
        """Merge an object with the definition of its `@id`, but only on the first visit.

        Later visits return the object as written, so that circular references terminate.
        """
        node_id = _node_id(value)
        if node_id not in self._definitions or node_id in self._visited:
            return value
        self._visited.add(node_id)
        return {**self._definitions[node_id], **value}

    def _walk(
        self,
        value: Any,
        item: Mapping[str, Any],
        offer_count: int,
        known_by: tuple[str, int] | None,
        depth: int,
    ) -> Iterator[Offered]:
        if not isinstance(value, Mapping) or depth > _DEPTH_MAX:
            return
        node = self._resolve_once(value)
        if not node.keys() - {"@id", "@type"}:
            return
        types, node_id = kinds(node), _node_id(node)
        offers = [offer for offer in many(node.get("offers")) if isinstance(offer, Mapping)]
        if types & _LISTING_TYPES or (item and not offers and types <= {"", "aggregateoffer"}):
            product = item or (self._parents.get(node_id, {}) if node_id else {})
            identity = (node_id, 0) if node_id else known_by
            yield Offered(self.linked(node), self.linked(product), offer_count, identity)
        elif "aggregateoffer" in types:
            inherited = {key: node[key] for key in _INHERITED_BY_OFFERS if key in node}
            parent_id = node_id or (known_by[0] if known_by else "")
            for index, offer in enumerate(map(self._resolve_once, offers)):
                identity = (parent_id, index) if parent_id else None
                if offer.keys() - {"@id", "@type"}:
                    yield from self._walk(
                        {**inherited, **offer}, item, len(offers), identity, depth + 1
                    )
            if not offers:
                yield Offered(self.linked(node), self.linked(item), offer_count, known_by)
        elif "breadcrumblist" not in types:
            yield from self._walk_container(node, item, offers, depth)

    def _walk_container(
        self,
        node: Mapping[str, Any],
        group: Mapping[str, Any],
        offers: list[Any],
        depth: int,
    ) -> Iterator[Offered]:
        """Yield the schema.org offers in a product and its variants, a list, page or shop."""
        node_id = _node_id(node)
        if node_id and not group:
            group = self._parents.get(node_id, {})
        # A variant inherits its group's brand and category, and may have no name of its own.
        inherited = {
            key: group[key] for key in _INHERITED_BY_VARIANTS if key in group and key not in node
        }
        if "name" in inherited:
            name_parts = [
                text_in(inherited["name"]),
                *(text_in(node.get(key)) for key in _VARIANT_PROPERTIES),
            ]
            inherited["name"] = ", ".join(filter(None, name_parts))
        product = {**node, **inherited}
        variants = [
            self._resolve_once(child)
            for child in many(node.get("hasVariant"))
            if isinstance(child, Mapping)
        ]
        if variants and (not offers or any("offers" in child for child in variants)):
            for child in variants:
                yield from self._walk_variant(child, product, depth)
            return
        for index, child in enumerate(offers):
            known_by = (node_id, index) if node_id else None
            yield from self._walk(child, product, len(offers), known_by, depth + 1)
        if not offers and is_product(node) and node_id not in self._referenced:
            # Some sites put the price directly on the product.
            terms = product if "price" in node else {}
            yield Offered(self.linked(terms), self.linked(product))
        for key in _CONTAINER_PROPERTIES:
            for child in many(node.get(key)):
                yield from self._walk(child, {}, 1, None, depth + 1)

    def _walk_variant(
        self, value: Mapping[str, Any], group: Mapping[str, Any], depth: int
    ) -> Iterator[Offered]:
        variant = self._resolve_once(value)
        if variant.keys() - {"@id", "@type"}:
            offers = [offer for offer in many(variant.get("offers")) if isinstance(offer, Mapping)]
            yield from self._walk_container(variant, group, offers, depth + 1)


_INHERITED_BY_VARIANTS: Final = ("name", "brand", "category", "description", "itemCondition")
_INHERITED_BY_OFFERS: Final = (
    "priceCurrency", "availability", "priceValidUntil", "validThrough", "businessFunction",
    "itemCondition", "seller",
)  # fmt: skip
"""Properties of an AggregateOffer that apply to each of its offers."""
_VARIANT_PROPERTIES: Final = ("color", "size", "material", "pattern")
"""Properties that distinguish the variants of a product: https://schema.org/variesBy."""


def is_product(thing: Mapping[str, Any]) -> bool:
    """Return whether a JSON-LD object is a Product or a related type such as ProductGroup."""
    return any("product" in kind for kind in kinds(thing))


def graph_of(text: str, entries: Iterable[Any]) -> JsonGraph:
    """Return the `@id` index for a document, given its source `text` and parsed `entries`.

    If the text contains no references, the index is left empty to save memory.
    """
    return JsonGraph(entries if _REFERENCE.search(text) else ())


def _node_id(node: Mapping[str, Any]) -> str:
    node_id = node.get("@id")
    return node_id if isinstance(node_id, str) else ""


# Parsing of a JSON document entry by entry, to find the line number of each entry.
#
# The entries are the elements of a top-level array, the members of `@graph`, or else the document
# itself. The standard library parses each entry. Only the enclosing structure is parsed here.

_PREFIX: Final = re.compile(r"(?:schema:|https?://(?:www\.)?schema\.org/)(?=[A-Za-z]+\Z)")
_PREFIXED: Final = re.compile(r'"(?:schema:|https?://(?:www\.)?schema\.org/)[A-Za-z]+"\s*:')
"""Matches a property name that is written with a "schema:" prefix or as a full URL.

See https://www.w3.org/TR/json-ld11/#compact-iris.
"""
_SPACE: Final = re.compile(r"[ \t\r\n]*")
_REST_UNREAD: Final = "fix it in the file; nothing after it was read"


class JsonNumber(str):
    """A JSON number kept as its source text, so that 4.1 is not rounded to a float."""

    __slots__ = ()


class JsonEntry(NamedTuple):
    """A top-level entry of a JSON document, and the 1-based line number on which it starts."""

    line: int
    value: Any


def json_entries(text: str) -> Iterator[JsonEntry | BadRow]:
    """Yield the top-level entries of a JSON document. A syntax error yields a final `BadRow`."""
    scan = _Scanner(text)
    try:
        yield from scan.document()
    except json.JSONDecodeError as error:
        yield BadRow(
            error.lineno, f"not JSON from column {error.colno} on: {error.msg}", _REST_UNREAD
        )
    except (ValueError, RecursionError) as error:
        yield BadRow(scan.line_at(scan.at), f"invalid JSON: {error}", _REST_UNREAD)


class _Scanner:
    """Splits the text of a JSON document into entries. `at` is the current character offset."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.at = 0
        self._decoder = json.JSONDecoder(
            parse_float=JsonNumber,
            parse_int=JsonNumber,
            parse_constant=JsonNumber,
            object_hook=_strip_prefixes if _PREFIXED.search(text) else None,
        )
        self._last_position = (0, 1)

    def line_at(self, at: int) -> int:
        """Return the line number of the offset `at`, which must not decrease between calls."""
        previous_offset, line = self._last_position
        self._last_position = (at, line + self.text.count("\n", previous_offset, at))
        return self._last_position[1]

    def document(self) -> Iterator[JsonEntry]:
        start = self._peek()
        if start == "[":
            yield from self._array()
        elif start == "{":
            yield from self._object()
        else:
            raise json.JSONDecodeError("an object or array must come first", self.text, self.at)
        if self._peek():
            raise json.JSONDecodeError("unexpected data after the end", self.text, self.at)

    def _peek(self) -> str:
        whitespace = _SPACE.match(self.text, self.at)
        self.at = whitespace.end() if whitespace else self.at
        return self.text[self.at : self.at + 1]

    def _expect(self, expected: str) -> None:
        if self._peek() != expected:
            raise json.JSONDecodeError(f"{expected} expected", self.text, self.at)
        self.at += 1

    def _value(self) -> Any:
        self._peek()
        value, self.at = self._decoder.raw_decode(self.text, self.at)
        return value

    def _array(self) -> Iterator[JsonEntry]:
        self._expect("[")
        if self._peek() == "]":
            self.at += 1
            return
        while True:
            self._peek()
            line = self.line_at(self.at)
            yield JsonEntry(line, self._value())
            if self._peek() != ",":
                break
            self.at += 1
        self._expect("]")

    def _object(self) -> Iterator[JsonEntry]:
        """Yield the members of `@graph`, or the object itself if it has no `@graph` array."""
        line = self.line_at(self.at)
        members: dict[str, Any] = {}
        has_graph = False
        self._expect("{")
        while self._peek() != "}":
            if members or has_graph:
                self._expect(",")
            if self._peek() != '"':
                raise json.JSONDecodeError("a name expected", self.text, self.at)
            key = _PREFIX.sub("", self._value())
            self._expect(":")
            if key == "@graph" and self._peek() == "[":
                has_graph = True
                yield from self._array()
            else:
                members[key] = self._value()
        self.at += 1
        if not has_graph:
            yield JsonEntry(line, members)


def _strip_prefixes(node: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of a JSON object with schema.org prefixes removed from its keys."""
    return {_PREFIX.sub("", key): value for key, value in node.items()}
