"""GS1 Digital Links: a thing as an address that any phone opens, and what can be found there.

    https://HOST/01/04012345111118/10/L-7/21/9876?15=261231     product, batch, serial, date
    https://HOST/life/3f...                                     a thing without a product number

Sources: GS1 Digital Link URI Syntax 1.2; for the list of links, RFC 9264 and GS1's web vocabulary.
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
from passby.protocol.product_description import Product

LINKS_MAX: Final = 256
"""Links about one thing: GS1 knows sixty kinds."""

OWN_PATH: Final = "/life/"
"""Where a node shows a thing by the id of its life, in hex."""
EXPIRY, BEST_BEFORE = "17", "15"
"""Use by, and best before (GS1 General Specifications, 3.4.7 and 3.4.5)."""
_CENTURY_MS: Final = 48 * 365 * 86_400_000
"""From now, either way: GS1 reads years of two digits as at most 49 ago and 50 to come."""
_VOCABULARY: Final = "https://ref.gs1.org/voc/"
_VOCABULARIES: Final = (_VOCABULARY, "https://gs1.org/voc/", "https://www.gs1.org/voc/", "gs1:")
"""The same words have stood at several addresses."""
_OLD_DATES: Final = {"exp": EXPIRY, "expdt": EXPIRY}


class WebLink(NamedTuple):
    """Something that can be found about a thing.

    Attributes:
        kind: a link type of GS1's vocabulary: `dpp`, `recallStatus`, `instructions`, `pip` ...
        href: where it is.
        title: what people read.
        media_type: of what is there, such as "text/html"; empty if nobody says.
    """

    kind: str
    href: str
    title: str
    media_type: str = ""


def thing_link(host: str, product: Product | None, thing: bytes, now_ms: int, zone: tzinfo) -> str:
    """Return the link of a thing.

    Args:
        host: whose it is, "https://ada.example"; a path may stand behind it.
        product: what the thing is; None where nobody is told.
        thing: the id of its life.
        now_ms: a last day is named only where its two digits of a year mean the right century.
        zone: in which that day is.
    """
    host = host.rstrip("/")
    if product is None or product.gtin is None:
        return f"{host}{OWN_PATH}{thing.hex()}"
    numbers = ((BATCH, product.batch), (SERIAL, product.serial))
    pairs = [(ai, value) for ai, value in numbers if value and is_gs1_text(value)]
    link = host + path_of([(GTIN, product.gtin.zfill(14)), *pairs])
    ends_ms = product.best_before_ms
    if ends_ms is None or abs(ends_ms - now_ms) > _CENTURY_MS:
        return link
    # What ends at midnight is good on the day before.
    return f"{link}?{EXPIRY if product.use_by else BEST_BEFORE}={from_ms(ends_ms - 1, zone):%y%m%d}"


def link_numbers(url: str) -> dict[str, str] | None:
    """Return what a Digital Link says, by GS1's application identifiers; None if it is none."""
    path = link_path(url)
    if path is None:
        return None
    said = dict(path)
    for part in urlsplit(url).query.replace(";", "&").split("&"):
        name, _, value = part.partition("=")
        name = SHORT_NAMES.get(name.lower(), _OLD_DATES.get(name.lower(), name))
        if name.isdecimal() and value:
            said.setdefault(name, unquote_plus(value))
    return said


def linkset(anchor: str, name: str, links: Iterable[WebLink]) -> Json:
    """Return links about a thing as `application/linkset+json`; the first is the one to open.

    Args:
        anchor: the link of the thing.
        name: what it is called; "" where nobody is told.
        links: what its owner has chosen to show.
    """
    found: dict[str, list[Json]] = {}
    for link in links:
        target = {"href": link.href, "title": link.title, "type": link.media_type}
        target = {field: value for field, value in target.items() if value}
        found.setdefault(_VOCABULARY + "defaultLink", [target])
        found.setdefault(_VOCABULARY + link.kind, []).append(target)
    described = {"itemDescription": name} if name else {}
    return {"linkset": [{"anchor": anchor, **described, **found}]}


def read_linkset(document: Any) -> list[WebLink]:
    """Return the links in a linkset that GS1's vocabulary names, each once."""
    contexts = document.get("linkset") if isinstance(document, Mapping) else None
    if not isinstance(contexts, list) or not all(isinstance(one, Mapping) for one in contexts):
        raise UsageError("This is no list of links.", 'It has no "linkset" in it.')
    found: list[WebLink] = []
    for context in contexts:
        for relation, targets in context.items():
            kind = _kind(relation)
            if kind is None or not isinstance(targets, list):
                continue
            for target in targets:
                if isinstance(target, Mapping) and isinstance(target.get("href"), str):
                    title, media = target.get("title", ""), target.get("type", "")
                    found.append(WebLink(kind, target["href"], str(title), str(media)))
    return found[:LINKS_MAX]


def _kind(relation: str) -> str | None:
    """Return the word of GS1's vocabulary for a relation; None for others, and for the default."""
    for start in _VOCABULARIES:
        if relation.startswith(start):
            kind = relation.removeprefix(start)
            return None if kind == "defaultLink" else kind
    return None
