from __future__ import annotations

import json
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from tests.examples import examples

import passby.node
from passby.node.features.imports.readers import (
    BadRow,
    LotDraft,
    ReadOptions,
    line_count,
    read_file,
)
from passby.node.features.imports.readers.schemaorg import _drafts
from passby.node.parsing.times import to_ms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Condition, Offer, Request, decode_payload, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW = to_ms(datetime(2026, 11, 22, 18, 30, tzinfo=UTC))
READING = ReadOptions(now_ms=NOW)
DAY_MS = 86_400_000
SHIPPED = Path(passby.node.__file__).parent / "lab" / "data" / "neighbourhood.jsonld"

OFFER: dict[str, Any] = {
    "@type": "Offer",
    "itemOffered": {
        "@type": "Product",
        "name": "Olive oil",
        "gtin13": "4006381333931",
        "brand": {"@type": "Brand", "name": "Grove"},
        "category": "Food & drink > Olive oil",
        "expires": "P5W",
    },
    "inventoryLevel": {"@type": "QuantitativeValue", "value": 2.5, "unitCode": "LTR"},
    "eligibleQuantity": {"@type": "QuantitativeValue", "minValue": 0.5, "unitCode": "LTR"},
    "priceSpecification": {
        "@type": "UnitPriceSpecification",
        "price": "4.10",
        "priceCurrency": "EUR",
        "referenceQuantity": {"@type": "QuantitativeValue", "value": 1, "unitCode": "LTR"},
    },
    "validThrough": "P30D",
    "itemCondition": "https://schema.org/NewCondition",
    "availableAtOrFrom": {"@type": "Place", "geo": {"latitude": 52.375, "longitude": 4.884}},
    "acceptedPaymentMethod": "http://purl.org/goodrelations/v1#Cash",
    "additionalProperty": [{"@type": "PropertyValue", "name": "step", "value": "250 ml"}],
    "seller": {"@type": "Person", "name": "Noor"},
}
DEMAND: dict[str, Any] = {
    "@type": "Demand",
    "itemOffered": {"name": "A drill", "category": "tools"},
    "eligibleQuantity": {"value": 1, "unitCode": "HUR"},
    "price": 0,
    "priceCurrency": "EUR",
    "areaServed": {"geoMidpoint": {"latitude": 52.3, "longitude": 4.8}, "geoRadius": 900},
    "customer": {"name": "Famke"},
}


def read(*entries: Any) -> list[LotDraft | BadRow]:
    return list(_drafts(json.dumps({"@graph": list(entries)}), READING))


def only(rows: Iterable[LotDraft | BadRow]) -> LotDraft:
    (row,) = rows
    assert isinstance(row, LotDraft), row
    return row


def refusal(entry: Any) -> str:
    (row,) = read(entry)
    assert isinstance(row, BadRow), row
    return row.reason


def test_a_schema_org_offer_becomes_a_listing() -> None:
    draft = only(read(OFFER))
    assert draft.payload == Offer(
        name="Olive oil",
        category="food-drink/olive-oil",
        unit=Unit.MILLILITRE,
        price=Price(410, 1000, "EUR"),
        cell=0,
        step=250,
        minimum=500,
        gtin="4006381333931",
        brand="Grove",
        condition=Condition.NEW,
        best_before_ms=NOW + 35 * DAY_MS,
        pay=("cash",),
    )
    assert (draft.amount, draft.until_ms, draft.who) == (2500, NOW + 30 * DAY_MS, "Noor")
    assert draft.at == (52.375, 4.884)


def test_a_schema_org_demand_becomes_a_request() -> None:
    draft = only(read(DEMAND))
    assert isinstance(draft.payload, Request)
    assert (draft.payload.amount, draft.payload.unit) == (60, Unit.MINUTE)
    assert draft.payload.price == Price(0, 60, "EUR")
    assert (draft.payload.radius_m, draft.at, draft.who) == (900, (52.3, 4.8), "Famke")
    assert draft.until_ms == NOW + 30 * DAY_MS


def test_a_listing_expires_no_later_than_its_product() -> None:
    soon = OFFER | {"itemOffered": OFFER["itemOffered"] | {"expires": "P2D"}}
    assert only(read(soon)).until_ms == NOW + 2 * DAY_MS


def test_availability_start_and_end_become_the_pickup_window() -> None:
    draft = only(read(OFFER | {"availabilityStarts": "P1D", "availabilityEnds": "P3D"}))
    assert draft.payload.window is not None
    assert draft.payload.window.from_ms == NOW + DAY_MS
    assert draft.until_ms == draft.payload.window.until_ms == NOW + 3 * DAY_MS


def test_numbers_are_parsed_without_floating_point_rounding() -> None:
    text = json.dumps({"@graph": [DEMAND]}).replace('"price": 0', '"price": 2.30e1')
    assert only(_drafts(text, READING)).payload.price.minor == 2300


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"@type": "Product"}, '@type is "Product"'),
        ({"itemOffered": {}}, "the name is empty"),
        ({"itemOffered": 7}, "itemOffered is not an object"),
        ({"itemOffered": {"name": "x", "gtin13": "4006381333932"}}, "check digit should be 1"),
        ({"itemOffered": {"name": "x", "expires": "2020-01-01"}}, "is in the past"),
        ({"inventoryLevel": {"value": 0, "unitCode": "LTR"}}, "0 ml"),
        ({"inventoryLevel": {"value": -1, "unitCode": "LTR"}}, "not a number"),
        ({"inventoryLevel": {"value": 1, "unitCode": "FTK"}}, 'unknown unit "FTK"'),
        ({"inventoryLevel": {"value": 100, "unitCode": "MLT"}}, "the minimum is 500"),
        ({"priceSpecification": {"price": 1, "priceCurrency": "EUX"}}, "unknown currency"),
        ({"priceSpecification": {"price": -1, "priceCurrency": "EUR"}}, "not a valid price"),
        ({"priceSpecification": {"price": 1.001, "priceCurrency": "EUR"}}, "2 decimals"),
        ({"priceSpecification": None}, "price: no value given"),
        ({"validThrough": "2020-01-01"}, "validThrough"),
        ({"availableAtOrFrom": {"geo": {"latitude": 91, "longitude": 0}}}, "not a place"),
        ({"itemCondition": "ShinyCondition"}, "not a condition"),
        ({"itemOffered": {"name": "x", "description": "\ud83d\ude00" * 1400}}, "4096 bytes"),
    ],
)
def test_an_invalid_entry_is_reported_with_its_number_and_reason(
    change: dict[str, Any], says: str
) -> None:
    reason = refusal(OFFER | change)
    assert says in reason
    assert reason.startswith("entry 1: ")


def test_an_unreadable_entry_is_reported_by_line_and_the_rest_is_read(tmp_path: Path) -> None:
    file = tmp_path / "lots.jsonld"
    file.write_text(
        '{\n "@context": "https://schema.org",\n "@graph": [\n'
        f"  {json.dumps(OFFER)},\n  17,\n\n  {json.dumps(DEMAND)}\n]}}\n"
    )
    rows = list(read_file(file, READING))
    assert [row.line for row in rows] == [4, 5, 7]
    assert [type(row) for row in rows] == [LotDraft, BadRow, LotDraft]
    assert line_count(file) == 9


def test_truncated_json_is_reported_and_earlier_entries_are_read() -> None:
    whole = json.dumps({"@graph": [OFFER, OFFER]}, indent=1)
    rows = list(_drafts(whole[: whole.rindex("Noor")], READING))
    assert [type(row) for row in rows] == [LotDraft, BadRow]
    assert "nothing after it was read" in rows[1].hint  # type: ignore[union-attr] # a BadRow


def test_invalid_utf_8_affects_only_its_own_entry(tmp_path: Path) -> None:
    file = tmp_path / "lots.json"
    text = json.dumps([OFFER, OFFER, OFFER])
    parts = text.encode().split(b"Olive oil", 2)
    file.write_bytes(parts[0] + b"Cr\xe8me" + parts[1] + b"Olive oil" + parts[2])
    first, *others = read_file(file, READING)
    assert isinstance(first, BadRow)
    assert "UTF-8" in first.reason
    assert all(isinstance(each, LotDraft) for each in others)


@pytest.mark.parametrize("deep", ["[" * 100_000, '{"a":' * 100_000, '{"@graph":[' + "[" * 100_000])
def test_excessive_nesting_gives_one_bad_row(deep: str) -> None:
    (row,) = _drafts(deep, READING)
    assert isinstance(row, BadRow)


def test_a_single_entry_and_a_bare_list_are_accepted() -> None:
    assert only(_drafts(json.dumps(OFFER), READING)).who == "Noor"
    assert only(_drafts(json.dumps([DEMAND]), READING)).who == "Famke"
    assert list(_drafts("[]", READING)) == []


@pytest.mark.parametrize("name", ["missing.jsonld", "folder.jsonld", "lots.xlsx", "nul\0.json"])
def test_an_unreadable_file_is_refused_immediately(name: str, tmp_path: Path) -> None:
    (tmp_path / "folder.jsonld").mkdir()
    with pytest.raises(UsageError) as refused:
        read_file(tmp_path / name, READING)
    assert refused.value.hint


def test_bidi_and_control_characters_are_removed_from_names() -> None:
    item = {"name": "  Cafe\u0301\u202e\u0007  au\nlait " + "x" * 200}
    name = only(read(OFFER | {"itemOffered": item})).payload.name
    assert name.startswith("Caf\u00e9 au lait x")
    assert len(name) == 120


# --- arbitrary input ---------------------------------------------------------------------

json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=20),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(
            st.sampled_from(
                ["@type", "@id", "@value", "name", "value", "unitCode", "geo", "price", "latitude"]
            ),
            inner,
            max_size=4,
        )
    ),
    max_leaves=8,
)


def _paths(value: Any, path: tuple[str | int, ...] = ()) -> Iterable[tuple[str | int, ...]]:
    if path:
        yield path
    members = value.items() if isinstance(value, dict) else ()
    for key, member in members:
        yield from _paths(member, (*path, key))


@pytest.mark.long
@pytest.mark.slow
@settings(max_examples=examples(400), suppress_health_check=[HealthCheck.too_slow])
@given(
    st.sampled_from([OFFER, DEMAND]).flatmap(
        lambda entry: st.tuples(
            st.just(entry),
            st.dictionaries(st.sampled_from(list(_paths(entry))), json_values, max_size=3),
        )
    )
)
def test_random_json_in_a_field_gives_a_listing_or_a_bad_row(
    case: tuple[dict[str, Any], dict[tuple[str, ...], Any]],
) -> None:
    entry = json.loads(json.dumps(case[0]))
    for path, value in case[1].items():
        target = entry
        for key in path[:-1]:
            target = target.get(key) if isinstance(target, dict) else None
        if isinstance(target, dict):
            target[path[-1]] = value
    for row in read(entry, OFFER):
        if isinstance(row, LotDraft):
            payload = msgspec.structs.replace(row.payload, cell=2**63)
            assert decode_payload(encode_payload(payload), type(payload)) == payload
            assert row.until_ms > NOW
            assert row.amount >= 1


@pytest.mark.slow
@settings(max_examples=examples(200))
@given(st.text(max_size=60) | json_values.map(json.dumps))
def test_random_text_gives_only_bad_rows(text: str) -> None:
    for row in _drafts(text, READING):
        assert isinstance(row, BadRow)


@settings(max_examples=examples(200))
@given(st.integers(0, 2000), st.text(max_size=3))
def test_a_corrupted_document_gives_listings_or_bad_rows(at: int, scratch: str) -> None:
    whole = json.dumps({"@context": "https://schema.org", "@graph": [OFFER, DEMAND]})
    at %= len(whole)
    for row in _drafts(whole[:at] + scratch + whole[at + 1 :], READING):
        assert isinstance(row, LotDraft | BadRow)


# --- the bundled sample data -------------------------------------------------------------


def test_the_sample_data_is_valid_and_has_offers_and_requests() -> None:
    rows = list(read_file(SHIPPED, READING))
    drafts = [row for row in rows if isinstance(row, LotDraft)]
    assert [row for row in rows if isinstance(row, BadRow)] == []
    assert len(drafts) >= 80
    assert sum(isinstance(each.payload, Offer) for each in drafts) >= 30
    assert sum(isinstance(each.payload, Request) for each in drafts) >= 30
    assert len({each.who for each in drafts}) == 5
    assert {each.payload.unit for each in drafts} == set(Unit)
    assert any(each.payload.price.minor == 0 for each in drafts)


def test_the_sample_listings_are_in_one_neighbourhood() -> None:
    for row in read_file(SHIPPED, READING):
        assert isinstance(row, LotDraft)
        assert row.at is not None
        assert abs(row.at.lat - 52.375) < 0.0135
        assert abs(row.at.lon - 4.884) < 0.022


def test_the_sample_listings_are_still_valid_when_imported_decades_from_now() -> None:
    for year in (2027, 2041, 2080):
        later = ReadOptions(now_ms=to_ms(datetime(year, 2, 28, 23, 59, 59, tzinfo=UTC)))
        for row in read_file(SHIPPED, later):
            assert isinstance(row, LotDraft)
            assert row.until_ms > later.now_ms + 3_600_000


def test_most_sample_requests_match_an_offer() -> None:
    drafts = [row for row in read_file(SHIPPED, READING) if isinstance(row, LotDraft)]
    offers = [row.payload for row in drafts if isinstance(row.payload, Offer)]
    wishes = [row.payload for row in drafts if isinstance(row.payload, Request)]

    def meets(offer: Offer, wish: Request) -> bool:
        take = max(offer.minimum, wish.minimum)
        return (
            (offer.category, offer.unit) == (wish.category, wish.unit)
            and take <= wish.amount
            and offer.price.total_minor(take, NOW) <= wish.price.total_minor(take, NOW)
        )

    met = [wish for wish in wishes if any(meets(offer, wish) for offer in offers)]
    assert len(met) >= 30
    assert len(met) < len(wishes)


def test_sample_barcodes_cannot_collide_with_real_products() -> None:
    codes = [row.payload.gtin for row in read_file(SHIPPED, READING) if isinstance(row, LotDraft)]
    assert len([code for code in codes if code]) >= 10
    assert all(code.startswith("2") and len(code) == 13 for code in codes if code)


def test_compatibility_is_read_from_schema_org_and_passby_properties() -> None:
    part = OFFER | {
        "itemOffered": {
            "name": "Belt",
            "isAccessoryOrSparePartFor": [{"name": "VW Golf 2003-2009"}, "Saab 9-3"],
        },
        "additionalProperty": [
            {"name": "fits", "value": "Audi A3; Saab 9-3"},
            {"name": "swap", "value": "6 pieces of food/eggs"},
            {"name": "priceTerms", "value": "4EUR falling to 2EUR by friday"},
        ],
    }
    (draft,) = _drafts(json.dumps(part), READING)
    assert isinstance(draft, LotDraft)
    assert isinstance(draft.payload, Offer)
    assert draft.payload.fits == ("Audi A3", "Saab 9-3", "VW Golf 2003-2009")
    assert [(one.category, one.amount) for one in draft.payload.swap] == [("food/eggs", 6)]
    assert [minor for _, minor in draft.payload.price.knots] == [400, 200]
