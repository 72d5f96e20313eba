"""Every field of a listing survives relisting, export and import."""

from __future__ import annotations

import json
from fractions import Fraction
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.authors import Author

from passby.geo.cells import cell_at
from passby.node.cli.lots import offer_command, request_command
from passby.node.features.imports.export_lots import schemaorg, table
from passby.node.features.imports.readers import LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import lot_of
from passby.node.market.deposit_note import with_deposit_note
from passby.node.market.listing import UNSAID, Listing, draft_of, read_listed
from passby.node.market.listing_edit_entries import as_told, listing_of
from passby.node.parsing._conditions import GRADES
from passby.node.parsing.lot_fields import FIELDS
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import (
    Carriage,
    Condition,
    Offer,
    Request,
    Swapped,
    Window,
    decode_payload,
    encode_payload,
)
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW_MS: Final = 1_800_000_000_000
DAY_MS: Final = 86_400_000
HOME: Final = cell_at(52.375, 4.884)
AMOUNT: Final = 500
CELLS: Final = st.sampled_from([HOME, cell_at(52.09, 5.12), cell_at(0.0, 0.0)])
LATER: Final = st.integers(1, 400).map(lambda days: NOW_MS + days * DAY_MS)
MINUTES: Final = st.integers(1, 100_000).map(lambda number: 60 * number)
NAMES: Final = st.sampled_from(["Jam", "Äpfel, rot", "VW Golf 2003-2009", "3 × Buch"])


def optional(values: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    return st.none() | values


SHARED: Final[dict[str, st.SearchStrategy[Any]]] = {
    "name": NAMES,
    "category": st.sampled_from(["goods", "food/jam", "home/tools"]),
    "unit": st.sampled_from([Unit.PIECE, Unit.GRAM, Unit.MILLILITRE]),
    "price": st.builds(
        Price, st.integers(0, 10**6), st.sampled_from([1, 100, 1000]), st.just("EUR")
    ),
    "cell": CELLS,
    "minimum": st.integers(1, AMOUNT),
    "gtin": optional(st.sampled_from(["4006381333931", "96385074"])),
    "brand": optional(NAMES),
    "condition": optional(st.sampled_from(Condition)),
    "window": optional(LATER.map(lambda at_ms: Window(at_ms, at_ms + 7_200_000))),
    "radius_m": optional(st.integers(1, 50_000)),
    "text": optional(NAMES),
}
OFFERS: Final = st.builds(
    Offer,
    private_buyers=st.just(1),
    **SHARED,
    step=st.integers(1, AMOUNT),
    best_before_ms=optional(LATER),
    pay=st.sampled_from([(), ("cash",), ("cash", "iban")]),
    fits=st.lists(NAMES, unique=True).map(tuple),
    swap=st.lists(st.builds(Swapped, st.just("food/eggs"), st.just(Unit.PIECE), MINUTES)).map(
        lambda wanted: tuple(wanted[:8])
    ),
    lent_s=optional(MINUTES),
    deposit_minor=optional(st.integers(1, 10**6)),
    per_person=optional(st.integers(1, AMOUNT)),
    per_day=optional(st.integers(1, AMOUNT)),
    trusted_until_ms=optional(LATER),
)
REQUESTS: Final = st.builds(
    Request,
    **SHARED,
    amount=st.just(AMOUNT),
    needed_until_ms=optional(LATER),
    margin_s=st.just(0) | MINUTES,
)


@st.composite
def lots(draw: st.DrawFn) -> Offer | Request:
    """Draw a valid listing, whose per-person limit is not below its minimum order."""
    said = draw(OFFERS | REQUESTS)
    if draw(st.booleans()):
        # The radius of a transport offer defaults to the length of its route.
        way = {"carriage": Carriage(draw(CELLS)), "radius_m": 700}
        said = msgspec.structs.replace(said, **way)
    if isinstance(said, Offer):
        least = max(said.minimum, said.step)
        shares = {
            name: max(share, least)
            for name in ("per_person", "per_day")
            if (share := getattr(said, name)) is not None
        }
        said = msgspec.structs.replace(said, minimum=least, **shares)
        said = said if said.lent_s else msgspec.structs.replace(said, deposit_minor=None)
        if said.condition is Condition.USED:
            said = msgspec.structs.replace(said, grade=draw(optional(st.sampled_from(GRADES))))
        text = with_deposit_note(said.text, said.deposit_minor, said.price.currency)
        said = msgspec.structs.replace(said, text=text)
    return said


def published_payload(lot: dict[str, Any]) -> Offer | Request:
    """Return the entry payload that a listing from the local API is published with."""
    draft = draft_of(read_listed(lot), HOME, NOW_MS, as_told)
    assert draft.payload is not None
    return decode_payload(draft.payload, Offer if draft.type == EntryType.OFFER else Request)


def normalised_fields(said: Offer | Request) -> dict[str, Any]:
    """Return a listing's normalised fields: 1 euro per 100 g equals 10 euro per kilogram."""
    price = said.price
    return msgspec.structs.asdict(said) | {"price": Fraction(price.minor, price.per_amount)}


def as_json(said: Offer | Request) -> dict[str, Any]:
    """Return the listing in the local API's input format, read from its ledger entry."""
    kind = EntryType.OFFER if isinstance(said, Offer) else EntryType.REQUEST
    record = Author("Ann").append_entry(
        kind, encode_payload(said), facts=(1, NOW_MS + 900 * DAY_MS)
    )
    return listing_of(record, AMOUNT)


@pytest.mark.slow
@given(lots())
def test_relisting_preserves_every_field(said: Offer | Request) -> None:
    assert published_payload(as_json(said)) == said


@pytest.mark.slow
@pytest.mark.parametrize("form", ["csv", "jsonld"])
@given(said=lots())
def test_export_and_import_preserve_every_field(form: str, said: Offer | Request) -> None:
    shown = UNSAID | as_json(said)
    shown |= {"id": "ab" * 32, "remaining": AMOUNT, "step": shown["step"] or 1}
    with TemporaryDirectory() as folder:
        path = Path(folder) / f"lots.{form}"
        text = table([shown], NOW_MS) if form == "csv" else json.dumps(schemaorg([shown], NOW_MS))
        path.write_text(text, encoding="utf-8")
        (row,) = read_file(path, ReadOptions(NOW_MS))
    assert isinstance(row, LotDraft), row
    assert normalised_fields(
        published_payload({"category": "goods", **lot_of(row)})
    ) == normalised_fields(said)


def test_every_api_listing_field_is_in_the_field_table_or_is_a_known_exception() -> None:
    """`FIELDS` is the table of listing fields that relisting and export carry over."""
    apart = {"side", "name", "unit", "amount", "price"}
    places, kept = {"lat", "lon", "cell_res"}, {"lowest", "exported", "thing", "pictures"}
    told = {field.name for field in FIELDS}
    assert told | apart | places | kept == set(Listing.__struct_fields__)


def test_every_option_in_the_field_table_exists_on_a_command() -> None:
    params = {one.name for command in (offer_command, request_command) for one in command.params}
    assert {field.option for field in FIELDS if field.option} <= params
