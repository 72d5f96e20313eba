"""The inventory and item history pages, on two real nodes and without JavaScript."""

from __future__ import annotations

import re

import pytest
from tests.node.pictures.test_barcode_reader import ean, photo
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.http_client import live_region_urls

from passby.node.features.items.timeline import OfferHistory
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.http_base import make_environment


def add_item(browser: Browser, what: str, **more: str) -> str:
    """Add an inventory item in the web app, assert success, and return its page's path."""
    answer = browser.post("/at-home/add", what=what, **more)
    assert (answer.status, "done=added" in answer.location) == (303, True)
    return answer.location.partition("?")[0]


@pytest.mark.e2e
def test_an_item_is_added_by_name_alone_or_with_details_in_free_text(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    typed = {"what": "half a litre of paint, 12 euro", "place": "cellar, shelf 2"}
    assert "Paint, 500 ml, paid €12, Cellar, Shelf 2" in anna.read("/at-home/add", **typed)
    whole = "drill, brand Bosch, serial B-1, in the garage, best before march 2091"
    drill = anna.read(add_item(anna, whole))
    assert "Garage Good until 31 March 2091" in drill
    assert "Brand Bosch Serial number B-1" in drill
    paint = anna.read(add_item(anna, **typed))
    assert "Cellar, Shelf 2 500 ml" in paint
    assert "Purchase price €12" in paint
    umbrella = add_item(anna, "umbrella")
    assert "Umbrella" in anna.read("/things?view=items")
    assert anna.post("/at-home/add", what="").status == 422
    wrong = anna.post("/at-home/add", what="Milk", good="some day")
    assert (wrong.status, 'value="some day"' in wrong.page) == (422, True)
    # None of the items is listed.
    assert anna.home.get("/v1/book", own=1, text="umbrella")["lots"] == []
    assert bo.get(umbrella).status == 409
    assert Browser(anna.home, "look").get(umbrella).status == 403


@pytest.mark.e2e
def test_a_barcode_finds_an_existing_item(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    code = "(01)04006381333931(10)L7"
    paste = add_item(anna, "wallpaper paste", code=code)
    assert "Batch L7 Barcode 4006381333931" in anna.read(paste)
    again = anna.get("/at-home/add", code="4006381333931", live="1")
    assert f'<a href="{paste}">Wallpaper paste</a>' in again.page
    assert "Wallpaper paste" in anna.read(add_item(anna, "", code="4006381333931"))
    wrong = anna.post("/at-home/add", what="paste", code="4006381333932")
    assert (wrong.status, 'id="code-wrong"' in wrong.page) == (422, True)


@pytest.mark.e2e
def test_a_photo_of_a_barcode_fills_in_the_field(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    sent = {"what": "Glue", "read": "yes"}
    read = anna.post_file("/at-home/add", "code-photo", photo(ean("4006381333931")), **sent)
    assert (read.status, 'value="4006381333931"' in read.page) == (200, True)
    assert 'value="Glue"' in read.page
    none = anna.post_file("/at-home/add", "code-photo", photo(), **sent)
    assert "barcode" in page_text(none).partition("Add item")[2]
    assert (none.status, "4006381333931" in none.page) == (422, False)
    assert "Glue" not in anna.read("/things?view=items")


@pytest.mark.e2e
def test_the_home_page_lists_items_that_expire_soon(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    add_item(anna, "yeast", good="2 days")
    add_item(anna, "salt", good="2 years")
    add_item(anna, "old radio")
    soon = anna.read("/").partition("Updates")[2]
    assert ("Yeast good until" in soon, "Salt" in soon, "radio" in soon) == (True, False, False)
    assert "Yeast good until" in anna.read("/things?view=items")


@pytest.mark.e2e
def test_items_are_found_by_name_location_and_tag(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    tent = add_item(anna, "tent", place="attic")
    add_item(anna, "skis", place="attic, rack")
    answer = anna.post(f"{tent}/note", name="Tent", place="Attic", tags="summer, camping")
    assert answer.location == f"{tent}?done=noted"
    for asked in ("tent", "camping attic", "SUMMER"):
        found = anna.read("/things", q=asked)
        assert ("Tent" in found, "Skis" in found) == (True, False), asked
    assert "Skis" in anna.read("/things", room="Attic")
    assert "No items match your search." in anna.read("/things", q="zebra")


@pytest.mark.e2e
def test_an_event_is_recorded_and_undone_with_one_tap_each(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    bike = add_item(anna, "bicycle")
    for _ in range(2):
        done = anna.post(f"{bike}/happened", kind="repaired", word="New chain", once="1")
    assert done.location == f"{bike}?done=repaired"
    shown = anna.get(done.location)
    assert page_text(shown).count("New chain") == 1
    assert live_region_urls(shown) == {bike}
    anna.post(f"{bike}/happened", kind="wasted")
    assert "You no longer have this item." in anna.read(bike)
    assert anna.post(f"{bike}/undo").location == f"{bike}?done=undone"
    assert "Add to history" in anna.read(bike)
    # Pressing Enter in the text field submits none of the buttons.
    assert anna.post(f"{bike}/happened", kind="", word="New chain").status == 422
    assert anna.post(f"{bike}/forget").location == "/things?done=forgotten"
    assert anna.get(bike).status == 409


@pytest.mark.e2e
def test_using_up_a_listed_item_warns_and_lets_the_user_withdraw_the_listing(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    lamps = add_item(anna, "4 garden lamps")
    assert "Half: 2" in anna.read(lamps)
    anna.post(f"{lamps}/offer", way="give", much="all")
    assert "more than you have left" not in anna.read(lamps)
    one = anna.post(f"{lamps}/apart", much="1").location.partition("?")[0]
    assert "You've listed more than you have left." in anna.read(lamps)
    anna.post(f"{lamps}/withdraw")
    shown = anna.read(lamps)
    assert ("than you have left" in shown, "Your listings" in shown) == (False, True)
    anna.post(f"{lamps}/happened", kind="handed_on", word="To my sister")
    assert "Sold or given away" in anna.read(lamps)
    assert "This item is still listed." in anna.read(lamps)
    anna.post(f"{lamps}/withdraw")
    shown = anna.read(lamps)
    assert ("still listed" in shown, "Your listings" in shown) == (False, False)
    assert "still listed" not in anna.read(one)


@pytest.mark.e2e
def test_the_item_page_has_no_half_option_for_an_item_of_three_pieces(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    shown = anna.read(add_item(anna, "3 garden chairs"))
    assert ("All: 3" in shown, "Half" in shown) == (True, False)


@pytest.mark.e2e
def test_the_item_page_records_a_liquids_remaining_amount_and_splits_off_a_part(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    oil = add_item(anna, "1 litre of engine oil")
    assert re.findall(r'name="left" value="(\d+)"', anna.get(oil).page) == [
        "0",
        "250",
        "500",
        "750",
    ]
    anna.post(f"{oil}/left", left="750")
    assert "750 ml of 1 l" in anna.read(oil)
    for wrong in ("750", "-1", "all", "9" * 40):
        assert anna.post(f"{oil}/left", left=wrong).status == 422
    assert anna.post(f"{oil}/apart", much="2 litres").status == 422
    assert anna.post(f"{oil}/apart", much="3 jars").status == 422
    new = anna.post(f"{oil}/apart", much="200 ml")
    assert "200 ml" in anna.read(new.location)
    assert "550 ml of 1 l" in anna.read(oil)


@pytest.mark.e2e
def test_selling_part_of_an_item_in_the_web_app_gives_the_buyer_its_history(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    oil = add_item(anna, "1 litre of chain oil", place="Secret drawer")
    anna.post(f"{oil}/happened", kind="opened")
    assert "Enter a price." in page_text(anna.post(f"{oil}/offer", way="sell"))
    up = anna.post(f"{oil}/offer", way="sell", much="half", price="4 euro")
    path = up.location.partition("?")[0]
    assert "Chain oil" in anna.read(oil).partition("Your listings")[2]
    assert f'href="{oil}"' in anna.get(path).page
    wait_for_listing(bo, path.rpartition("/")[2])
    page = wait_for(
        "its life", lambda: _page_if_contains(bo.read(path, whole="1"), "1 owner, opened.")
    )
    assert "Records verified Details passby just checked" in page
    assert "Secret" not in page
    trade = bo.post(f"{path}/ask", amount="500").location
    trade_id = trade.rpartition("/")[2]
    anna.home.wait_for_trade(trade_id)
    anna.post(f"{trade}/yes")
    bo.home.wait_for_state(trade_id, "CONFIRMED")
    anna.home.wait_for_state(trade_id, "CONFIRMED")
    code = bo.home.get(f"/v1/trades/{trade_id}")["code"]
    assert anna.post(f"{trade}/hand-over", code=code).status == 303
    bo.home.wait_for_state(trade_id, "IN_CUSTODY")
    bo.post(f"{trade}/received")
    got = wait_for("the thing", lambda: _page_if_contains(bo.read(trade), "History: 2 owners"))
    assert "Saved to your items." in got
    assert "Chain oil 500 ml" in bo.read("/things?view=items")
    wait_for("the rest", lambda: "500 ml of 1 l" in anna.read(oil))


@pytest.mark.e2e
def test_a_purchase_without_a_history_is_added_to_the_inventory_with_one_tap(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Garden gnome"))
    trade = bo.post(f"{path}/ask").location
    trade_id = trade.rpartition("/")[2]
    assert bo.post("/at-home/got", trade=trade_id).status == 422
    anna.home.wait_for_trade(trade_id)
    anna.post(f"{trade}/yes")
    anna.home.wait_for_state(trade_id, "CONFIRMED")
    bo.home.wait_for_state(trade_id, "CONFIRMED")
    code = bo.home.get(f"/v1/trades/{trade_id}")["code"]
    anna.post(f"{trade}/hand-over", code=code)
    bo.home.wait_for_state(trade_id, "IN_CUSTODY")
    bo.post(f"{trade}/received")
    assert "Add to my items" in bo.read(trade)
    first, second = (bo.post("/at-home/got", trade=trade_id) for _ in range(2))
    assert first.location == second.location
    assert "Bought from Anna" in bo.read(first.location)
    assert "Saved to your items." in bo.read(trade)


@pytest.mark.e2e
def test_item_text_is_escaped(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    markup = "<img src=x onerror=alert(1)>"
    thing = {"product": {"name": markup, "brand": markup}, "notes": {"place": [markup]}}
    (one,) = anna.home.post("/v1/things", {"things": [thing]})["things"]
    path = f"/at-home/{one['id']}"
    anna.post(f"{path}/happened", kind="repaired", word=markup)
    for page in (path, "/things?view=items"):
        assert "<img src=x" not in anna.get(page, q=markup).page


def test_a_forged_history_shows_a_warning_and_an_unavailable_one_does_not() -> None:
    page = make_environment().from_string(
        '{% from "parts.html" import icon %}{% include "offer_history.html" %}'
    )
    thing = {"path": "/thing/1"}
    told = page.render(history=OfferHistory("false", fault="bad-link"), thing=thing, owner="Bo")
    assert ('role="alert"' in told, "We recommend not buying" in told) == (True, True)
    calm = page.render(history=OfferHistory("away"), thing=thing, owner="Bo")
    assert ("alert" in calm, "when Bo is back online" in calm) == (False, True)


def _page_if_contains(page: str, text: str) -> str:
    """Return the page if it contains the text, or an empty string."""
    return page if text in page else ""


@pytest.mark.e2e
def test_a_product_recall_stays_on_the_home_page_until_the_owner_responds(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    product = {"name": "Kettle", "gtin": "4012345678901", "batch": "K1"}
    mint = anna.home.post("/v1/mints", {"product": product, "first": "K01", "last": "K09"})
    code = anna.home.get(f"/v1/mints/{mint['id']}/codes", limit=1)["codes"][0]["code"]
    assert "Kettle, K01" in bo.read("/at-home/add", code=code)
    kettle = add_item(bo, "", code=code)
    told = {"kind": "recall", "maker": "Teaworks", "text": "It leaks."}
    anna.home.post("/v1/own-notices", told | {"gtin": product["gtin"], "batch": "K1"})
    page = wait_for(
        "the recall",
        lambda: _page_if_contains(bo.read("/"), "Recall from Teaworks: Kettle It leaks."),
    )
    assert "Your turn" in page
    shown = bo.get(kettle)
    assert "List it anyway." in shown.page
    (notice,) = re.findall(r'name="notice" value="(\w+)"', shown.page)
    for _ in range(2):
        done = bo.post(f"{kettle}/answer", notice=notice, answer="What now?", once="1")
        assert done.location == f"{kettle}?done=answered"
    assert "Your reply: What now?" in bo.read(kettle)
    assert "Recall from Teaworks" not in bo.read("/")
    (maker,) = re.findall(r'name="maker" value="(\w+)"', shown.page)
    bo.post(f"{kettle}/mute", maker=maker)
    assert "You've muted Teaworks." in bo.read(kettle)
    bo.post(f"{kettle}/mute", maker=maker, again="yes")
    assert "It leaks." in bo.read(kettle)


@pytest.mark.e2e
def test_a_makers_code_without_a_gtin_is_accepted(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    mint = anna.home.post("/v1/mints", {"product": {"name": "Honey"}, "first": "1", "last": "9"})
    code = anna.home.get(f"/v1/mints/{mint['id']}/codes", limit=1)["codes"][0]["code"]
    jar = bo.read(add_item(bo, "", code=code))
    assert "Honey" in jar
    assert "Serial number 1" in jar


@pytest.mark.e2e
def test_private_notes_are_not_part_of_the_item_name(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    path = add_item(anna, "old toys, top shelf, from my sister")
    thing = anna.home.get(f"/v1/things/{path.rpartition('/')[2]}")
    assert thing["product"]["name"].casefold() == "old toys"
    assert thing["notes"]["place"] == ["Top shelf"]
    assert thing["notes"]["text"] == "from my sister"


@pytest.mark.e2e
def test_the_yearly_summary_counts_and_lists_items_in_use_and_its_image_omits_their_names(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    add_item(anna, "trombone")
    page = anna.get("/things/year", figure="kept")
    assert "Trombone" in page.page
    before = _in_use_count(anna.read("/things/year"))
    add_item(anna, "380 wood screws")
    assert _in_use_count(anna.read("/things/year")) == before + 1
    assert "380 Wood screws" in anna.read("/things/year", figure="kept")
    (year,) = re.findall(r'src="/things/year/(\d+).svg"', page.page)
    picture = anna.get(f"/things/year/{year}.svg").page
    assert picture.startswith("<svg")
    assert ("Trombone" in picture, f">{year}<" in picture) == (False, True)
    assert "0 kept in use" in anna.read("/things/year", year="1999", figure="what")


def _in_use_count(shown: str) -> int:
    """Return the number of items that the yearly summary shows as in use."""
    (count,) = re.findall(r"(\d+) kept in use", shown)
    return int(count)
