"""GS1 codes from scanners, links and manual input."""

from __future__ import annotations

import contextlib
from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.features.items.standards.item_histories import products

from passby.node.features.items.standards.digital_link import (
    WebLink,
    linkset,
    read_linkset,
    thing_link,
)
from passby.node.features.items.standards.gs1_barcodes import read_code
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Product
from passby.protocol.units import Unit

NOW_MS = to_ms(datetime(2026, 12, 21, tzinfo=UTC))
BIKE = "4012345111118"
GS = "\x1d"


@pytest.mark.parametrize(
    "text",
    [
        "https://id.gs1.org/01/04012345111118/10/L-7/21/98?17=261231",
        "HTTPS://SHOP.EXAMPLE/01/04012345111118/10/L-7/21/98?17=261231",
        "http://shop.example:8080/a/b/gtin/4012345111118/lot/L-7/ser/98?exp=261231&linkType=all",
        "https://shop.example/01/4012345111118?10=L-7;21=98;17=261231#top",
        "https://shop.example/GTIN/04012345111118/22/2A/LOT/L%2D7/SER/98/?17=261231",
        "shop.example/01/04012345111118/10/L-7/21/98?17=261231",
        "(01)04012345111118(17)261231(10)L-7(21)98",
        " (01) 04012345111118 (17) 261231 (10) L-7 (21) 98 ",
        f"]C1010401234511111817261231{GS}10L-7{GS}2198",
        f"]d2{GS}010401234511111810L-7{GS}172612312198",
        "010401234511111810L-7<GS>172612312198",
        "010401234511111810L-7{FNC1}2198␝17261231",
    ],
)
def test_every_form_of_a_code_parses_to_the_same_values(text: str) -> None:
    code = read_code(text, NOW_MS, UTC)
    assert (code.gtin, code.batch, code.serial) == (BIKE, "L-7", "98")
    assert code.best_before_ms is not None
    assert f"{from_ms(code.best_before_ms, UTC):%Y-%m-%d %H:%M}" == "2026-12-31 23:59"


@pytest.mark.parametrize(
    ("text", "gtin"),
    [
        (BIKE, BIKE),
        ("]E04012345111118", BIKE),
        ("4 012345 111118", BIKE),
        ("04012345111118", BIKE),
        ("614141123452", "0614141123452"),
        ("https://x.example/01/614141123452", "0614141123452"),
        ("96385074", "96385074"),
        ("https://x.example/01/00000096385074", "96385074"),
        ("14012345111115", "14012345111115"),
        ("2012345678900", None),
    ],
)
def test_gtins_of_all_lengths_are_normalised(text: str, gtin: str | None) -> None:
    assert read_code(text, NOW_MS, UTC).gtin == gtin


@pytest.mark.parametrize(
    ("written", "day"),
    [
        ("270200", "2027-02-28"),
        ("280200", "2028-02-29"),
        ("760101", "2076-01-01"),
        ("770101", "1977-01-01"),
        ("991231", "1999-12-31"),
    ],
)
def test_dates_get_a_century_and_day_00_means_the_end_of_the_month(written: str, day: str) -> None:
    code = read_code(f"(01)04012345111118(15){written}", NOW_MS, UTC)
    assert code.best_before_ms is not None
    assert f"{from_ms(code.best_before_ms, UTC):%Y-%m-%d}" == day


def test_a_two_digit_year_can_be_in_the_next_century() -> None:
    then = to_ms(datetime(2090, 1, 1, tzinfo=UTC))
    ends = read_code("(01)04012345111118(15)100101", then, UTC).best_before_ms
    assert ends is not None
    assert from_ms(ends, UTC).year == 2110


@pytest.mark.parametrize(
    ("ai", "unit", "amount"),
    [
        ("(3103)000195", Unit.GRAM, 195),
        ("(3152)000150", Unit.MILLILITRE, 1500),
        ("(30)12", Unit.PIECE, 12),
        ("(3100)000000", None, None),
    ],
)
def test_net_content_is_parsed(ai: str, unit: Unit | None, amount: int | None) -> None:
    code = read_code(f"(01)04012345111118{ai}", NOW_MS, UTC)
    assert (code.unit, code.amount) == (unit, amount)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("", "not a product code"),
        ("9" * 5000, "not a product code"),
        ("https://id.gs1.org/ARHKVAdpQg", "doesn't contain a product number"),
        ("https://shop.example/", "doesn't contain a product number"),
        ("(00)340123451111111111", "doesn't identify a product"),
        ("4012345111119", "check digit"),
        ("(01)04012345111119", "check digit"),
        ("(01)04012345111118(17)261331", "not a valid date"),
        ("(01)04012345111118(17)2612", "not a valid date"),
        ("(01)04012345111118(10)" + "L" * 21, "not valid in a product code"),
        ("(05)1", "not valid in a product code"),
        ("0104012345", "not valid in a product code"),
        ("hello", "not valid in a product code"),
    ],
)
def test_an_invalid_code_is_refused_with_the_reason(text: str, reason: str) -> None:
    with pytest.raises(UsageError, match=reason):
        read_code(text, NOW_MS, UTC)


@given(st.text(max_size=60) | st.from_regex(r"\([0-9]{2,4}\)[0-9A-Z]{0,30}", fullmatch=True))
def test_arbitrary_text_is_parsed_or_refused(text: str) -> None:
    with contextlib.suppress(UsageError):
        assert read_code(text, NOW_MS, UTC).numbers.keys() & {"01", "02", "8006"}


@given(products, st.binary(min_size=32, max_size=32))
def test_an_item_link_round_trips(product: Product, thing: bytes) -> None:
    link = thing_link("https://ada.example/passby/", product, thing, NOW_MS, UTC)
    code = read_code(link, NOW_MS, UTC)
    if product.gtin is None:
        assert code.thing == thing
    else:
        assert code.gtin == product.gtin
        assert code.batch in {product.batch, None}
        assert code.serial in {product.serial, None}
        if code.best_before_ms is not None:
            assert product.best_before_ms is not None
            assert 0 <= code.best_before_ms - product.best_before_ms < 86_400_000


def test_an_item_without_product_data_still_has_a_link() -> None:
    assert thing_link("https://ada.example", None, bytes(32), NOW_MS, UTC).endswith(
        "/life/" + "00" * 32
    )


def test_a_linkset_round_trips() -> None:
    links = [
        WebLink("dpp", "https://ada.example/passport", "Passport", "application/json"),
        WebLink("instructions", "https://ada.example/manual", "Manual"),
        WebLink("instructions", "https://ada.example/handbuch", "Handbuch"),
    ]
    document = linkset("https://ada.example/01/04012345111118", "Bicycle", links)
    context = document["linkset"][0]
    assert context["https://ref.gs1.org/voc/defaultLink"][0]["href"] == links[0].href
    assert read_linkset(document) == links


def test_a_linkset_with_older_gs1_vocabulary_uris_is_read() -> None:
    target = [{"href": "https://x.example/r", "title": "Recalls"}]
    relations = ("https://gs1.org/voc/recallStatus", "gs1:recallStatus", "next")
    found = read_linkset({"linkset": [dict.fromkeys(relations, target)]})
    assert found == [WebLink("recallStatus", "https://x.example/r", "Recalls")] * 2


def test_an_invalid_linkset_is_refused() -> None:
    with pytest.raises(UsageError):
        read_linkset({"links": []})
