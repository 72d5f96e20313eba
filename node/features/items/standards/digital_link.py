"""GS1 Digital Links, the item URLs that any phone can open, and their linksets.

    https://HOST/01/04012345111118/10/L-7/21/9876?15=261231     GTIN, batch, serial number, date
    https://HOST/life/3f...                                     an item without a GTIN

Sources: GS1 Digital Link URI Syntax 1.2, and for linksets RFC 9264 and GS1's web vocabulary.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import tzinfo
from typing import Any, Final, NamedTuple
from urllib.parse import unquote_plus, urlsplit

from passby.node.features.items.standards.epcis_vocabulary import is_gs1_text
from passby.node.features.items.standards.gs1_keys import (
    BATCH,
    GTIN,
    SERIAL,
    SHORT_NAMES,
    link_path,
    path_of,
)
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.json_value import Json
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Product

LINKS_MAX: Final = 256
"""Maximum number of links read from one linkset. GS1 defines about sixty link types."""

OWN_PATH: Final = "/life/"
"""URL path prefix under which a node serves an item by its hex id."""
EXPIRY, BEST_BEFORE = "17", "15"
"""Application identifiers for use-by and best-before dates.

See GS1 General Specifications, sections 3.4.7 and 3.4.5.
"""
_TWO_DIGIT_YEAR_RANGE_MS: Final = 48 * 365 * 86_400_000
"""Maximum milliseconds between now and a date that can be written with a two-digit year.

GS1 interprets such a year as at most 49 years in the past and at most 50 in the future.
"""
_VOCABULARY: Final = "https://ref.gs1.org/voc/"
_VOCABULARIES: Final = (_VOCABULARY, "https://gs1.org/voc/", "https://www.gs1.org/voc/", "gs1:")
"""URI prefixes under which GS1's web vocabulary has been published."""
_LEGACY_DATE_NAMES: Final = {"exp": EXPIRY, "expdt": EXPIRY}


class WebLink(NamedTuple):
    """A link to a resource about an item, as listed in a linkset.

    Attributes:
        kind: a link type from GS1's vocabulary, such as `dpp`, `recallStatus`, `instructions` or
            `pip`.
        href: the URL of the resource.
        title: a human-readable title.
        media_type: the resource's media type, such as "text/html", or "" if unknown.
    """

    kind: str
    href: str
    title: str
    media_type: str = ""


def thing_link(host: str, product: Product | None, thing: bytes, now_ms: int, zone: tzinfo) -> str:
    """Return an item's GS1 Digital Link, or a link with the item's id if it has no GTIN.

    Args:
        host: the base URL, such as "https://ada.example". It may include a path.
        product: the item's description, or None to reveal nothing about it.
        thing: the item's id.
        now_ms: the current time. The best-before date is included only if its two-digit year would
            be read in the right century.
        zone: the time zone of the best-before date.
    """
    host = host.rstrip("/")
    if product is None or product.gtin is None:
        return f"{host}{OWN_PATH}{thing.hex()}"
    qualifiers = ((BATCH, product.batch), (SERIAL, product.serial))
    pairs = [(ai, value) for ai, value in qualifiers if value and is_gs1_text(value)]
    link = host + path_of([(GTIN, product.gtin.zfill(14)), *pairs])
    expiry_ms = product.best_before_ms
    if expiry_ms is None or abs(expiry_ms - now_ms) > _TWO_DIGIT_YEAR_RANGE_MS:
        return link
    # An item that expires at midnight is labelled with the previous day.
    return (
        f"{link}?{EXPIRY if product.use_by else BEST_BEFORE}={from_ms(expiry_ms - 1, zone):%y%m%d}"
    )


def link_numbers(url: str) -> dict[str, str] | None:
    """Parse a Digital Link into values by GS1 application identifier. None for other URLs."""
    path = link_path(url)
    if path is None:
        return None
    values = dict(path)
    for part in urlsplit(url).query.replace(";", "&").split("&"):
        name, _, value = part.partition("=")
        name = SHORT_NAMES.get(name.lower(), _LEGACY_DATE_NAMES.get(name.lower(), name))
        if name.isdecimal() and value:
            values.setdefault(name, unquote_plus(value))
    return values


def linkset(anchor: str, name: str, links: Iterable[WebLink]) -> Json:
    """Return an item's links as `application/linkset+json`. The first is the default link.

    Args:
        anchor: the item's own link.
        name: the item's name, or "" to leave it out.
        links: the links that the owner has chosen to share.
    """
    by_relation: dict[str, list[Json]] = {}
    for link in links:
        target = {"href": link.href, "title": link.title, "type": link.media_type}
        target = {field: value for field, value in target.items() if value}
        by_relation.setdefault(_VOCABULARY + "defaultLink", [target])
        by_relation.setdefault(_VOCABULARY + link.kind, []).append(target)
    description = {"itemDescription": name} if name else {}
    return {"linkset": [{"anchor": anchor, **description, **by_relation}]}


def read_linkset(document: Any) -> list[WebLink]:
    """Return the links in a linkset that have a GS1 link type, up to `LINKS_MAX`.

    The default link is skipped, because it repeats another link.

    Raises:
        UsageError: the document is not a linkset.
    """
    contexts = document.get("linkset") if isinstance(document, Mapping) else None
    if not isinstance(contexts, list) or not all(isinstance(item, Mapping) for item in contexts):
        raise UsageError("This is not a link set.", 'The document needs a "linkset" list.')
    links: list[WebLink] = []
    for context in contexts:
        for relation, targets in context.items():
            kind = _link_type(relation)
            if kind is None or not isinstance(targets, list):
                continue
            for target in targets:
                if isinstance(target, Mapping) and isinstance(target.get("href"), str):
                    title, media = target.get("title", ""), target.get("type", "")
                    links.append(WebLink(kind, target["href"], str(title), str(media)))
    return links[:LINKS_MAX]


def _link_type(relation: str) -> str | None:
    """Return the GS1 link type of a relation URI, or None for `defaultLink` and other URIs."""
    for prefix in _VOCABULARIES:
        if relation.startswith(prefix):
            kind = relation.removeprefix(prefix)
            return None if kind == "defaultLink" else kind
    return None
