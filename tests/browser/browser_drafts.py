"""Drafts, photos, search filters and condition grades on a phone."""

from __future__ import annotations

from io import BytesIO
from typing import Any
from urllib.parse import urljoin

import pytest
from PIL import Image
from playwright.sync_api import Browser, FilePayload, Locator, Page, expect
from tests.browser.browser_listing import PHONE, check
from tests.browser.street import discard_draft, open_web_ui, publish_listing, reload

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

COLOURS = ("red", "lime", "blue")
STORED = """async () => [
    ...Object.keys(localStorage).filter((key) => key.startsWith("passby-draft")),
    ...(await indexedDB.databases()).map(({ name }) => name),
]"""


def portrait(colour: str) -> FilePayload:
    data = BytesIO()
    Image.new("RGB", (300, 400), colour).save(data, "JPEG")
    return {"name": f"{colour}.jpg", "mimeType": "image/jpeg", "buffer": data.getvalue()}


def add_photo(page: Page, colour: str) -> None:
    count = page.locator(".photo-row canvas").count()
    page.get_by_label("Add photos").set_input_files(portrait(colour))
    expect(page.locator(".photo-row canvas")).to_have_count(count + 1)


def photo_row(page: Page, number: int) -> Locator:
    return page.get_by_role("group", name=f"Photo {number}")


def own_listing(node: LocalNode, name: str) -> Any:
    (lot,) = (lot for lot in node.get("/v1/book", own=1)["lots"] if lot["name"] == name)
    return lot


def colours_of(lot: Any) -> list[str]:
    """Return the main colour of each photo, from the placeholder at the end of its reference."""
    pixels = (bytes.fromhex(picture)[-3:] for picture in lot["pictures"])
    return [COLOURS[pixel.index(max(pixel))] for pixel in pixels]


def offer(node: LocalNode, name: str, minor: int = 100, **fields: object) -> str:
    price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price, **fields}
    return str(node.post("/v1/lots", {"lots": [lot]})["results"][0]["id"])


def go(page: Page, path: str) -> None:
    page.goto(urljoin(page.url, path))


def tap_tab(page: Page, name: str) -> None:
    link = page.get_by_role("navigation", name="Main menu").get_by_role("link", name=name)
    with page.expect_navigation():
        link.tap()


def test_listing_draft_survives_navigation_and_validation_errors_until_it_is_published(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        tap_tab(page, "Add")
        add_photo(page, "red")
        add_photo(page, "blue")
        page.get_by_label("Quick fill").fill("3 lb plums, 2 euro per lb")
        expect(page.get_by_label("Title")).to_have_value("Plums")
        page.get_by_label("Description").fill("From our tree")
        page.get_by_label("Condition").select_option(label="Very good")
        tap_tab(page, "Inbox")
        tap_tab(page, "Add")
        for _ in range(2):
            expect(page.get_by_text("We’ve restored your draft.")).to_be_visible()
            expect(page.locator("#preview")).to_contain_text("From our tree")
            expect(page.locator("#preview .tag")).to_have_text("€2 / lb")
            expect(page.locator(".photo-row canvas")).to_have_count(2)
            check(page)
            reload(page)

        # Editing Quick fill still updates the fields that it filled before the reload.
        page.get_by_label("Quick fill").fill("3 lb damsons, 2 euro per lb")
        expect(page.get_by_label("Title")).to_have_value("Damsons")
        page.get_by_label("Title").fill("")
        page.get_by_role("button", name="Publish").tap()
        expect(page.get_by_text("Enter a title.")).to_be_visible()
        page.get_by_label("Title").fill("Ripe damsons")
        tap_tab(page, "Add")
        expect(page.locator("#preview h3")).to_have_text("Ripe damsons")
        expect(page.locator(".photo-row canvas")).to_have_count(2)
        publish_listing(page)
        lot = own_listing(street[0], "Ripe damsons")
        assert (lot["text"], lot["grade"]) == ("From our tree", "very_good")
        assert colours_of(lot) == ["red", "blue"]

        tap_tab(page, "Add")
        expect(page.get_by_label("Title")).to_have_value("")
        assert page.evaluate(STORED) == ["passby-draft-photos"]


@pytest.mark.long
def test_draft_of_a_prefilled_form_is_restored_and_can_be_discarded(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        go(page, "/offer?way=wanted&what=ladder")
        page.get_by_label("Description").fill("Three metres or more")
        go(page, "/offer?what=kettle")
        expect(page.get_by_label("Description")).to_have_value("")
        go(page, "/offer")
        expect(page.get_by_label("Description")).to_have_value("Three metres or more")
        expect(page.get_by_label("Wanted")).to_be_checked()
        discard_draft(page)
        expect(page.get_by_label("Description")).to_have_value("")
        assert page.evaluate(STORED) == []


@pytest.mark.long
def test_the_form_for_a_wanted_listing_keeps_its_draft(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        go(page, "/look")
        page.get_by_label("What are you looking for?").fill("a wheelbarrow")
        page.locator("summary", has_text="Budget").tap()
        page.get_by_label("Maximum price").fill("15")
        reload(page)
        expect(page.locator("summary", has_text="Budget")).to_contain_text("15")
        expect(page.get_by_label("What are you looking for?")).to_have_value("a wheelbarrow")
        check(page)
        page.get_by_role("button", name="Start looking").tap()
        page.wait_for_url("**/thing/*")
        assert page.evaluate(STORED) == []


@pytest.mark.long
def test_saving_a_restored_draft_of_a_listing_edit_keeps_a_quantity_changed_in_the_meantime(
    browser: Browser, street: list[LocalNode]
) -> None:
    lot = offer(street[0], "Jam jars", amount=5)
    with open_web_ui(browser, street[0], **PHONE) as page:
        go(page, f"/thing/{lot}/edit")
        page.get_by_label("Description").fill("With lids")
        expect(page.locator("#preview")).to_contain_text("With lids")
        street[0].post(f"/v1/lots/{lot}/edit", {"changes": {"amount": 2}})
        reload(page)
        expect(page.locator("#preview")).to_contain_text("With lids")
        with page.expect_navigation():
            page.get_by_role("button", name="Save changes").tap()
        saved = own_listing(street[0], "Jam jars")
        assert (saved["text"], saved["remaining"]) == ("With lids", 2)
        assert page.evaluate(STORED) == []


@pytest.mark.long
def test_unsent_message_stays_with_its_listing_until_it_is_sent(
    browser: Browser, street: list[LocalNode]
) -> None:
    tent, stove = offer(street[1], "Tent"), offer(street[1], "Stove")
    wait_for("the listings", lambda: street[0].get("/v1/book", text="stove")["lots"])
    with open_web_ui(browser, street[0], **PHONE) as page:
        message = page.get_by_label("Message Bo")
        go(page, f"/thing/{tent}")
        message.fill("Is it dry?")
        go(page, f"/thing/{stove}")
        expect(message).to_have_value("")
        go(page, f"/thing/{tent}")
        expect(message).to_have_value("Is it dry?")
        message.press("Enter")
        page.wait_for_url("**/messages/*")
        message.fill("I could come on")
        reload(page)
        expect(message).to_have_value("I could come on")
        check(page)
        message.press("Enter")
        expect(page.locator(".talk .me .as-typed").last).to_have_text("I could come on")
        assert page.evaluate(STORED) == []


def test_signing_out_deletes_drafts_even_if_another_tab_is_open(
    browser: Browser, street: list[LocalNode]
) -> None:
    context = browser.new_context(locale="en-GB", **PHONE)
    with context:
        page, other = context.new_page(), context.new_page()
        page.goto(street[0].post("/v1/page")["link"])
        go(page, "/offer")
        add_photo(page, "red")
        page.get_by_label("Title").fill("Private plans")
        assert len(page.evaluate(STORED)) == 2
        other.goto(urljoin(page.url, "/sign-out"))
        other.get_by_role("button", name="Sign out").tap()
        expect(page.get_by_text("You've been signed out")).to_be_visible()
        wait_for("the deletion", lambda: other.evaluate(STORED) == [])
        other.goto(street[0].post("/v1/page")["link"])
        go(other, "/offer")
        expect(other.get_by_label("Title")).to_have_value("")


@pytest.mark.long
def test_photos_are_added_one_by_one_reordered_and_removed(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        go(page, "/offer")
        for colour in (*COLOURS, "white"):
            add_photo(page, colour)
        page.get_by_label("Add photos").set_input_files(portrait("black"))
        expect(page.get_by_text("You can’t add more than 4 photos.")).to_be_visible()
        check(page)
        photo_row(page, 4).get_by_role("button", name="Remove photo").tap()
        photo_row(page, 3).get_by_role("button", name="Make cover").tap()
        page.get_by_label("Title").fill("Vase")
        page.get_by_label("Give away").check()
        publish_listing(page)
        assert colours_of(own_listing(street[0], "Vase")) == ["blue", "red", "lime"]
        expect(page.locator("main .shot img").first).to_have_css("object-fit", "contain")

        page.get_by_role("link", name="Edit listing").tap()
        photo_row(page, 1).get_by_role("button", name="Remove photo").press("Enter")
        add_photo(page, "blue")
        photo_row(page, 3).get_by_role("button", name="Move up").press("Enter")
        expect(page.locator("#photo-status")).to_have_text("Moved to position 2.")
        expect(photo_row(page, 2).get_by_role("button", name="Move up")).to_be_focused()
        photo_row(page, 1).get_by_role("button", name="Move down").focus()
        for _ in range(2):
            page.keyboard.press("Enter")
        expect(page.locator("#preview canvas")).to_be_visible()
        check(page)
        reload(page)
        expect(photo_row(page, 1).locator("canvas")).to_be_visible()
        with page.expect_navigation():
            page.get_by_role("button", name="Save changes").tap()
        assert colours_of(own_listing(street[0], "Vase")) == ["blue", "lime", "red"]


@pytest.mark.long
def test_condition_filter_and_sort_order_are_kept_after_returning_from_a_search_result(
    browser: Browser, street: list[LocalNode]
) -> None:
    offer(street[1], "Red lamp", 100, grade="like_new")
    offer(street[1], "Green lamp", 200, grade="satisfactory")
    offer(street[1], "Blue lamp", 300, grade="good")
    wait_for("the listings", lambda: len(street[0].get("/v1/book", text="lamp")["lots"]) == 3)
    with open_web_ui(browser, street[0], **PHONE) as page:
        results = page.locator("#things h3")
        go(page, "/near?q=lamp")
        page.get_by_label("Sort by").select_option(label="Price: high to low")
        page.get_by_text("Filters", exact=True).tap()
        page.get_by_label("Like new").check()
        expect(results).to_have_text(["Red lamp"])
        page.get_by_label("Good", exact=True).check()
        expect(results).to_have_text(["Blue lamp", "Red lamp"])
        check(page)
        page.get_by_role("link", name="Red lamp").tap()
        expect(page.get_by_text("Condition: Like new")).to_be_visible()
        check(page)
        page.locator("a.back").tap()
        expect(results).to_have_text(["Blue lamp", "Red lamp"])
        expect(page.get_by_label("What are you looking for?")).to_have_value("lamp")
