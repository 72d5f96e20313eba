"""The listing form publishes what its fields show, and its edit form saves what was changed.

Quick fill is the box in which the user types one sentence to fill in the form's fields.
"""

from __future__ import annotations

import html
import re
from datetime import date, datetime, timedelta
from typing import Any

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.http_client import PageResponse
from tests.node.web.read_page import Page

from passby.node.lab.demo.local_cluster import wait_for
from passby.node.parsing.times import local_zone

pytestmark = pytest.mark.e2e

SOON = date.today() + timedelta(days=5)  # noqa: DTZ011 - the pickers use local dates


def fields_of(answer: PageResponse) -> dict[str, str]:
    """Return what a browser would submit from the listing form on a page."""
    form = next(one for one in Page("/", answer.page).forms if "shown" in str(one.fields))
    return {
        field.name: field.value
        for field in form.fields
        if field.kind != "file" and (field.is_on or field.kind not in {"radio", "checkbox"})
    }


def submit(browser: Browser, path: str = "/offer", **typed: str) -> PageResponse:
    return browser.post(path, **fields_of(browser.get(path)) | typed)


def lot_of(browser: Browser, answer: PageResponse) -> Any:
    assert answer.status == 303, Page("/", answer.page).alerts
    return browser.home.get(answer.location.partition("?")[0].replace("/thing/", "/v1/lots/"))


def timestamp_ms(time: str) -> int:
    return int(
        datetime.fromisoformat(f"{SOON}T{time}").replace(tzinfo=local_zone()).timestamp() * 1000
    )


@pytest.mark.parametrize(
    ("per", "tag", "total"), [("unit", "€2 / kg", "€6"), ("all", "€2 for 10 kg", "€0.60")]
)
def test_choosing_per_unit_or_total_pricing_determines_the_price_tag_and_order_total(
    browser_pair: tuple[Browser, Browser], per: str, tag: str, total: str
) -> None:
    anna, bo = browser_pair
    answer = submit(anna, name="Apples", quantity="10", unit="KGM", price="2", per=per, split="yes")
    path = wait_for_listing(bo, lot_of(anna, answer)["id"])
    assert tag in bo.read(path)
    assert bo.read(f"{path}/total", thousands="3") == f"· {total}"
    assert bo.read(f"{path}/total", thousands="11") == ""
    assert total in bo.read(bo.post(f"{path}/ask", thousands="3").location)


def test_the_title_is_published_as_typed(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    title = '3 "free" chairs for 5 euro until Friday'
    lot = lot_of(anna, submit(anna, name=title, price="7"))
    assert (lot["name"], lot["remaining"], lot["price"]["minor"]) == (title, 1, 700)


def test_quick_fill_distinguishes_wanted_listings_from_offers(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    for sentence, way in {
        "Looking for rain boots, up to 5 €": "wanted",
        "Is anyone selling a cot?": "wanted",
        "iPhone, cracked back, 95 euro": "sell",
        "Wanted: rain boots": "wanted",
        "Ich suche einen Kinderwagen": "wanted",
        "Finding Nemo DVD, 2 euro": "sell",
    }.items():
        assert fields_of(submit(anna, what=sentence))["way"] == way, sentence


@pytest.mark.parametrize(
    ("sentence", "answer", "way", "title"),
    [
        ("Need for Speed Heat, 4 euro", "Sell", "sell", "Need for Speed Heat"),
        ("Need a tent, 40 euro", "Wanted", "wanted", "Tent"),
        ("wheelbarrow, 5 euro, back by sunday", "Lend", "lend", "Wheelbarrow"),
        ("Bread, biweekly, 3 euro", "Keep “biweekly” as text", "sell", "Bread, biweekly"),
    ],
)
def test_ambiguous_quick_fill_text_shows_a_button_for_each_interpretation(
    browser_pair: tuple[Browser, Browser], sentence: str, answer: str, way: str, title: str
) -> None:
    anna, _ = browser_pair
    asked = anna.post("/offer?preview", **fields_of(anna.get("/offer")) | {"what": sentence})
    buttons = re.findall(r'<button [^>]*name="what" value="([^"]*)">([^<]*)', asked.page)
    answers = {html.unescape(label): html.unescape(value) for value, label in buttons}
    assert fields_of(asked)["name"] == ""
    filled = fields_of(anna.post("/offer?preview", **fields_of(asked) | {"what": answers[answer]}))
    assert (filled["way"], filled["name"]) == (way, title)


def test_quick_fill_shows_a_preview_before_publishing_and_keeps_manually_typed_values(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    review = submit(anna, what="12 eggs, 30 cents each", name="Free-range eggs")
    filled = fields_of(review)
    assert (review.status, "Not published yet." in page_text(review)) == (200, True)
    assert (filled["name"], filled["quantity"], filled["price"]) == (
        "Free-range eggs",
        "12",
        "0.30",
    )
    again = fields_of(anna.post("/offer", **filled | {"price": "0.40", "what": "6 eggs, free"}))
    assert (again["name"], again["quantity"], again["price"]) == ("Free-range eggs", "6", "0.40")
    lot = lot_of(anna, anna.post("/offer", **filled | {"quantity": "10"}))
    assert (lot["name"], lot["remaining"], lot["price"]["minor"]) == ("Free-range eggs", 10, 30)


@pytest.mark.parametrize(
    "sentence",
    [
        "10 kg apples, 5 euro for all",
        "500 g honey, 1.20 euro per 100 g",
        "5 lb potatoes, 2 dollars per lb",
        "12 m rope, 1 euro per m",
        "2 hours of maths tutoring, 15 euro an hour",
        "lend my drill for 3 days, 20 euro deposit",
        "lend my ladder for 4 hours",
        "soup, free, tomorrow 18:00-20:00",
        "sofa, 20 euro, pickup at Utrecht",
        "3 seats to Utrecht tomorrow at 17:30, 5 euro each",
        "20 rolls, free, max 2 per person",
    ],
)
def test_a_form_filled_from_a_sentence_publishes_the_same_listing_as_the_sentence(
    browser_pair: tuple[Browser, Browser], sentence: str
) -> None:
    anna, _ = browser_pair
    direct = lot_of(anna, anna.post("/offer", what=sentence))
    by_fields = lot_of(anna, anna.post("/offer", **fields_of(submit(anna, what=sentence))))
    terms = ("name", "unit", "remaining", "total_minor", "lent_s", "deposit_minor", "window")
    for key in (*terms, "cell", "carry_to", "per_person", "category", "text"):
        assert by_fields[key] == direct[key], key
    assert by_fields["price"] == direct["price"] or not direct["total_minor"]


@pytest.mark.parametrize(
    ("typed", "message"),
    [
        ({"name": ""}, "Enter a title."),
        ({"price": ""}, "Enter a price, or choose “Give away”."),
        ({"price": "cheap"}, "Enter an amount"),
        ({"quantity": "1.5"}, "Enter a whole number."),
        ({"quantity": "-1"}, "Enter a number greater than 0."),
        ({"unit": "?"}, "Choose a unit."),
        ({"way": "lend", "loan": "0"}, "Enter a number from 1 to 999."),
        ({"until": "2001-01-01"}, "in the future"),
        ({"pickup_from": f"{SOON}T18:00"}, "Choose the latest pickup time."),
        ({"final_price": "1"}, "Choose a date and time."),
        ({"place": "Xqzzyville"}, "We couldn’t find this place."),
    ],
)
def test_an_invalid_field_shows_an_error_and_keeps_the_typed_value(
    browser_pair: tuple[Browser, Browser], typed: dict[str, str], message: str
) -> None:
    answer = submit(browser_pair[0], **{"name": "Lamp", "price": "4"} | typed)
    assert (answer.status, message in page_text(answer)) == (422, True)
    assert "unit" in typed or typed.items() <= fields_of(answer).items()


def test_a_street_address_is_saved_privately(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    home = lot_of(anna, submit(anna, name="Vase", way="give"))["cell"]
    for address in ("Egelantiersgracht 12", "Dam 1", "12 High Street", "Domplein 1, Utrecht"):
        lot = lot_of(anna, submit(anna, name="Vase", way="give", place=address))
        assert (lot["cell"], address in str(lot)) == (home, False)
        assert fields_of(anna.get("/offer"))["place"] == address
    assert address not in bo.get(wait_for_listing(bo, lot["id"])).page
    assert lot_of(anna, submit(anna, name="Vase", way="give", place="Utrecht"))["near"] == "Utrecht"
    assert fields_of(anna.get("/offer"))["place"] == address
    assert lot_of(anna, anna.post("/offer", what="Vase", place="Dam 1"))["cell"] == home


def test_a_wanted_listing_ignores_form_fields_that_apply_only_to_offers(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    lot = lot_of(anna, submit(anna, name="Tent", way="wanted", price="30", deposit="5", share="x"))
    assert (lot["side"], lot["total_minor"], lot["deposit_minor"]) == ("request", 3000, None)
    assert lot_of(anna, submit(anna, f"/thing/{lot['id']}/edit", quantity="2"))["amount"] == 2


def test_editing_changes_only_the_edited_fields(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    form = {"name": "Pears", "text": "Ripe.\r\nSweet.", "quantity": "10", "unit": "KGM"}
    form |= {"price": "2", "final_price": "1", "final_at": f"{SOON}T18:00", "repeat": "604800"}
    before = lot_of(anna, submit(anna, **form, until=str(SOON), until_time="19:30"))
    assert (before["until_ms"], before["price"]["knots"][-1]) == (
        timestamp_ms("19:30"),
        [timestamp_ms("18:00"), 100],
    )
    path = f"/thing/{before['id']}/edit"
    assert fields_of(anna.get(path))["repeat"] == "604800"
    assert lot_of(anna, submit(anna, path))["entry"] == before["entry"]
    after = lot_of(anna, submit(anna, path, name="Conference pears"))
    changed = {key for key in before if before[key] != after[key]}
    assert changed - {"entry", "at_ms", "total_minor", "category"} == {"name"}
    gift = lot_of(anna, submit(anna, path, way="give", repeat=""))
    assert (gift["total_minor"], gift["price"].get("knots", [])) == (0, [])
    assert fields_of(anna.get(path))["repeat"] == ""
    wait_for_listing(bo, before["id"])
    assert bo.get(path).status == 409


def test_an_open_edit_form_does_not_restore_sold_stock(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    lot = publish_listing(anna, name="Jars", amount=6)
    form = fields_of(anna.get(f"/thing/{lot}/edit"))
    anna.home.post(f"/v1/lots/{lot}/edit", {"changes": {"amount": 4}})
    saved = anna.post(f"/thing/{lot}/edit", **form | {"name": "Glass jars"})
    assert lot_of(anna, saved)["remaining"] == 4
    anna.post(f"/thing/{lot}/pause")
    assert fields_of(anna.get(f"/thing/{lot}/edit"))["quantity"] == "4"
    assert lot_of(anna, submit(anna, f"/thing/{lot}/edit", text="With lids"))["remaining"] == 0
    assert lot_of(anna, anna.post(f"/thing/{lot}/resume"))["remaining"] == 4


def test_a_loan_listing_shows_its_deposit_and_can_be_requested_with_a_pickup_time(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = lot_of(anna, submit(anna, name="Sander", way="lend", loan="3", deposit="20"))
    path = wait_for_listing(bo, lot["id"])
    page = bo.read(path)
    assert "Free to borrow" in page
    assert "Loan period: 3 days · €20 deposit Ask to borrow" in page
    form = next(one for one in Page(path, bo.get(path).page).forms if one.action.endswith("/ask"))
    fields = {field.name: field.value for field in form.fields} | {"time": "18:00"}
    assert "Choose a pickup date as well." in page_text(bo.post(form.action, **fields))
    trade = bo.post(form.action, **fields | {"day": str(SOON)}).location
    (leg,) = bo.home.get(trade.replace("/trade/", "/v1/trades/"))["legs"]
    assert (leg["handover_until_ms"], leg["deposit_minor"]) == (timestamp_ms("18:00"), 2000)
    sale = lot_of(anna, submit(anna, f"{path}/edit", way="sell", price="35"))
    assert (sale["lent_s"], sale["deposit_minor"], sale["total_minor"]) == (None, None, 3500)


def test_the_stock_recount_table_does_not_reveal_when_the_seller_was_away(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Plums", unit="GRM", amount=7000))
    anna.post("/away", **{"for": "1 week"})
    wait_for("the pause", lambda: "7 kg left" not in bo.read(path).replace("of 7 kg left", ""))
    anna.post("/away/back")
    wait_for("the return", lambda: "from 3 signatures" in bo.read(path, count="again"))
    table = bo.get(path, count="again").page.partition("<table>")[2].partition("</table>")[0]
    assert (table.count("<tr"), "Listed" in table, "Available" in table) == (2, True, True)


def test_a_resold_item_shows_the_earlier_sale(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    trade = bo.post(f"{wait_for_listing(bo, publish_listing(anna, name='Bike'))}/ask").location
    trade_id = trade.rpartition("/")[2]
    anna.home.wait_for_trade(trade_id)
    anna.post(f"{trade}/yes")
    bo.home.wait_for_state(trade_id, "CONFIRMED")
    anna.home.wait_for_state(trade_id, "CONFIRMED")
    anna.post(f"{trade}/hand-over", code=bo.home.get(f"/v1/trades/{trade_id}")["code"])
    bo.home.wait_for_state(trade_id, "IN_CUSTODY")
    bo.post(f"{trade}/received")
    item = bo.post("/at-home/got", trade=trade_id).location.partition("?")[0]
    path = wait_for_listing(anna, lot_of(bo, bo.post(f"{item}/offer", way="give"))["id"])
    history = anna.read(path, whole="1")
    assert "At least 2 owners" in history
    assert "Received from a neighbour" in history


def test_the_placeholder_sentence_of_the_quick_fill_box_fills_the_form_correctly(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    (example,) = re.findall(r'id="what"[^>]* placeholder="([^"]+)"', anna.get("/offer").page)
    assert example == "12 eggs, €0.30 each"
    fields = fields_of(anna.get("/offer", what=example))
    assert (fields["quantity"], fields["price"], fields["per"]) == ("12", "0.30", "unit")


def test_editing_an_items_condition_updates_both_its_new_or_used_flag_and_its_grade(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    lot = lot_of(anna, submit(anna, name="Desk", price="9", condition="good"))
    edit = f"/thing/{lot['id']}/edit"
    assert lot_of(anna, submit(anna, edit, price="8"))["grade"] == "good"
    for choice, expected in (
        ("like_new", ("used", "like_new")),
        ("used", ("used", None)),
        ("new", ("new", None)),
        ("good", ("used", "good")),
        ("", (None, None)),
    ):
        lot = lot_of(anna, submit(anna, edit, condition=choice))
        assert (lot["condition"], lot["grade"]) == expected


@pytest.mark.parametrize(
    ("per", "edit", "minimum"),
    [
        ("all", {"quantity": "3"}, 3),
        ("all", {"quantity": "6"}, 6),
        ("all", {"price": "30"}, 4),
        ("all", {"split": "yes"}, 1),
        ("all", {"per": "unit"}, 1),
        ("all", {"way": "give"}, 1),
        ("unit", {"quantity": "6"}, 1),
        ("unit", {"per": "all", "split": "no"}, 4),
    ],
)
def test_editing_a_listing_updates_its_minimum_order(
    browser_pair: tuple[Browser, Browser], per: str, edit: dict[str, str], minimum: int
) -> None:
    anna, _ = browser_pair
    lot = lot_of(anna, submit(anna, name="Stools", quantity="4", price="40", per=per))
    assert lot_of(anna, submit(anna, f"/thing/{lot['id']}/edit", **edit))["minimum"] == minimum


def test_a_service_priced_per_hour_defaults_to_several_hours_and_is_ordered_in_hours(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    review = submit(anna, name="Gardening", unit="HUR", price="15")
    assert "Hours available" in page_text(review)
    hours = int(fields_of(review)["quantity"])
    assert hours > 2
    assert fields_of(anna.get("/offer", **fields_of(review) | {"unit": "H87"}))["quantity"] == "1"
    lot = lot_of(anna, anna.post("/offer", **fields_of(review)))
    assert lot["remaining"] == hours * 60
    path = wait_for_listing(bo, lot["id"])
    assert "Quantity (hours)" in bo.read(path)
    assert bo.read(f"{path}/total", customary="HUR", amount="1.5") == "· €22.50"
    assert "€30" in bo.read(bo.post(f"{path}/ask", customary="HUR", amount="2").location)


def test_the_order_form_uses_kg_for_a_small_stock_that_is_priced_per_kg(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = lot_of(anna, submit(anna, name="Plums", quantity="1.5", unit="KGM", price="2"))
    assert "Quantity (kg)" in bo.read(wait_for_listing(bo, lot["id"]))


@pytest.mark.parametrize(
    ("text", "condition"),
    [
        ("Kids bike 16 inch, good condition, €25 ono, collection only", "good"),
        ("Desk, like new, 20 euro", "like_new"),
        ("Desk, 20 euro. Condition: Very good", "very_good"),
        ("Desk, not in good condition, 20 euro", ""),
        ("Good Omens paperback, 2 euro", ""),
    ],
)
def test_quick_fill_selects_the_item_condition_stated_in_the_sentence(
    browser_pair: tuple[Browser, Browser], text: str, condition: str
) -> None:
    anna, _ = browser_pair
    for fields in ({}, fields_of(anna.get("/offer"))):
        assert fields_of(anna.get("/offer", **fields | {"what": text}))["condition"] == condition
