"""Arbitrary JSON is either imported or refused, and never causes another error."""

from __future__ import annotations

import contextlib
import copy
from typing import Any, Final

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.features.items.standards.test_epcis_event_hash import WORKSHOP
from tests.node.features.items.standards.test_product_passport import BIKE, ISSUER, KEY, NOW_MS

from passby.node.features.items.standards.credential_signatures import (
    canonical_json,
    prove,
    verify_proof,
)
from passby.node.features.items.standards.digital_link import WebLink, linkset, read_linkset
from passby.node.features.items.standards.epcis_export import epcis_document
from passby.node.features.items.standards.epcis_import import read_epcis
from passby.node.features.items.standards.product_passport import (
    Factory,
    product_passport,
    read_passport,
)
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Product, decode_detail, encode_detail
from passby.protocol.item_events import ItemEventKind, next_step

_WORDS: Final = st.sampled_from(
    [
        *(
            "",
            "0",
            "\ud800",
            "\0",
            "ObjectEvent",
            "2026-01-01T00:00:00Z",
            "0001-01-01",
            "H87",
            "KGM",
        ),
        *("urn:epc:id:sgtin:4012345.011111.9876", "https://x/01/04012345111118", "http://[", "ADD"),
        *("commissioning", "destroying", "GRM", "AA", "zz", "did:key:z6Mk#z6Mk", "eddsa-jcs-2022"),
    ]
)
_SINGLE: Final = st.none() | st.booleans() | st.integers() | st.floats() | _WORDS


_ANY: Final = st.recursive(
    _SINGLE,
    lambda within: st.lists(within, max_size=2) | st.dictionaries(_WORDS, within, max_size=2),
    max_leaves=4,
)
_PASSPORT: Final = product_passport(
    BIKE, bytes(32), ISSUER, NOW_MS, Factory("Hall 3", "https://ahoj.example/hall-3", "DE")
)
_SIGNED: Final = prove(_PASSPORT, KEY, NOW_MS)
_LIFE: Final = epcis_document(
    [next_step(None, NOW_MS, ItemEventKind.MADE, BIKE, bytes(16), amount=1)], NOW_MS
)
_LINKS: Final = linkset("https://x", "x", [WebLink("dpp", "https://x/dpp", "Passport")])


@st.composite
def changed(draw: st.DrawFn, document: Any) -> Any:
    """Draw a copy of a document with a few values replaced at any depth."""
    found = copy.deepcopy(document)
    for _ in range(draw(st.integers(1, 4))):
        within: Any = found
        while True:
            places = list(within) if isinstance(within, dict) else range(len(within))
            if not places:
                break
            place = draw(st.sampled_from(places))
            if isinstance(within[place], dict | list) and draw(st.integers(0, 7)):
                within = within[place]
                continue
            within[place] = draw(_ANY)
            break
    return found


@given(changed(WORKSHOP) | changed(_LIFE))
def test_arbitrary_events_are_read_or_refused(document: Any) -> None:
    with contextlib.suppress(UsageError):
        for draft in read_epcis(document).drafts:
            assert draft.amount > 0
            assert encode_detail(draft.product)


@given(changed(_PASSPORT))
def test_an_arbitrary_passport_is_read_or_refused(document: Any) -> None:
    with contextlib.suppress(UsageError):
        product = read_passport(document)
        assert decode_detail(encode_detail(product), Product) == product


@given(changed(_SIGNED))
def test_a_signed_document_verifies_only_if_its_content_is_unchanged(document: Any) -> None:
    if verify_proof(document) is not None:
        assert canonical_json(document) == canonical_json(_SIGNED)


@pytest.mark.slow
@given(changed(_LINKS))
def test_an_arbitrary_linkset_is_read_or_refused(document: Any) -> None:
    with contextlib.suppress(UsageError):
        assert len(read_linkset(document)) <= 1
