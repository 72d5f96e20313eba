"""Adding, editing and requesting a listing on a phone."""

from __future__ import annotations

from datetime import date, timedelta
from io import BytesIO
from urllib.parse import urljoin

import pytest
from PIL import Image
from playwright.sync_api import Browser, FilePayload, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import open_web_ui, publish_listing

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE = {"viewport": {"width": 390, "height": 844}, "has_touch": True}


def photo(colour: str) -> FilePayload:
    data = BytesIO()
    Image.new("RGB", (400, 300), colour).save(data, "JPEG")
    return {"name": f"{colour}.jpg", "mimeType": "image/jpeg", "buffer": data.getvalue()}


def check(page: Page) -> None:
    violations = run_axe(page).response["violations"]
    assert [(one["id"], one["nodes"][0]["html"]) for one in violations] == []
    assert page.evaluate("document.documentElement.scrollWidth") <= 390


def test_a_listing_priced_per_kg_can_be_published_requested_with_a_total_and_edited(
    browser: Browser, street: list[LocalNode]
) -> None:
    with (
        open_web_ui(browser, street[0], **PHONE) as anna,
        open_web_ui(browser, street[1], **PHONE) as bo,
    ):
        anna.goto(urljoin(anna.url, "/offer"))
        anna.get_by_label("Add photos").set_input_files([photo("red"), photo("green")])
        anna.get_by_label("Title").fill("Elstar apples")
        anna.get_by_label("Quick fill").fill("10 kg apples, 5 euro for all")
        expect(anna.get_by_label("Quantity", exact=True)).to_have_value("10")
        expect(anna.get_by_label("Title")).to_have_value("Elstar apples")
        expect(anna.get_by_label("For everything")).to_be_checked()
        anna.get_by_label("Price in €", exact=True).fill("2")
        anna.get_by_label("Per kg").check()
        anna.get_by_label("Pickup location").fill("Egelantiersgracht 12")
        expect(anna.locator("#place-note")).to_contain_text("only shared once you accept")
        expect(anna.locator("#preview .tag")).to_have_text("€2 / kg")
        expect(anna.locator("#price-notes")).to_contain_text("Total for 10 kg: €20")
        expect(anna.locator("#preview canvas")).to_be_visible()
        check(anna)
        anna.get_by_role("button", name="Publish").click()
        expect(anna.get_by_text("Your listing is live.")).to_be_visible()
        check(anna)

        (lot,) = wait_for("the listing", lambda: street[1].get("/v1/book", own=0)["lots"])
        bo.goto(urljoin(bo.url, f"/thing/{lot['id']}"))
        expect(bo.locator("#seller")).to_be_in_viewport()
        expect(bo.locator("#seller")).to_contain_text("No reviews yet")
        bo.locator(".slides").hover()
        bo.mouse.wheel(390, 0)
        expect(bo.get_by_role("link", name="Photo 2")).to_have_attribute("aria-current", "true")
        bo.get_by_role("button", name="Full screen").click()
        expect(bo.get_by_alt_text("Photo 2 of 2")).to_be_in_viewport(ratio=0.9)
        bo.keyboard.press("Escape")
        expect(bo.locator(".enlarged")).to_have_count(0)
        expect(bo.get_by_alt_text("Photo 2 of 2")).to_be_in_viewport(ratio=0.9)
        expect(bo.get_by_role("link", name="Verify quantity")).to_be_hidden()
        bo.locator("#records summary").click()
        bo.get_by_role("link", name="Verify quantity").click()
        expect(bo.get_by_text("Verified just now")).to_be_visible()
        bo.get_by_label("Quantity (kg)").fill("3")
        bo.get_by_label("Pickup date").fill(str(date.today() + timedelta(days=2)))  # noqa: DTZ011
        bo.get_by_label("Pickup time").fill("18:00")
        expect(bo.get_by_text("Make an offer").first).to_be_visible()
        request = bo.get_by_role("button", name="Send request · €6", exact=True)
        expect(request).to_be_visible()
        check(bo)
        request.click()
        bo.wait_for_url("**/trade/*")
        expect(bo.locator("main")).to_contain_text("€6")
        expect(bo.locator("main")).to_contain_text("18:00")

        anna.get_by_role("link", name="Edit listing").click()
        expect(anna.get_by_label("Per kg")).to_be_checked()
        anna.get_by_label("Price in €", exact=True).fill("")
        anna.get_by_role("button", name="Save changes").click()
        expect(anna.get_by_text("Enter a price, or choose")).to_be_in_viewport()
        check(anna)
        anna.get_by_label("Price in €", exact=True).fill("1.50")
        anna.get_by_role("button", name="Remove photo").first.click()
        anna.get_by_role("button", name="Save changes").click()
        expect(anna.locator("#standing .tag")).to_have_text("€1.50 / kg")
        assert street[0].get(f"/v1/lots/{lot['id']}")["pictures"] == lot["pictures"][1:]
        for button, result in (("Pause", "Listing paused."), ("Resume", "live again")):
            anna.get_by_role("button", name=f"{button} listing").click()
            expect(anna.get_by_text(result)).to_be_visible()
        anna.get_by_text("Delete listing").click()
        anna.get_by_role("button", name="Yes, delete").click()
        anna.wait_for_url("**/things*")


@pytest.mark.long
def test_the_deposit_of_a_loan_is_shown_in_the_preview_and_on_the_published_listing(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[1], **PHONE) as page:
        page.goto(urljoin(page.url, "/offer"))
        expect(page.get_by_label("Deposit")).to_be_hidden()
        page.get_by_label("Title").fill("Bosch drill")
        page.get_by_label("Lend", exact=True).check()
        page.get_by_label("Deposit").fill("20")
        expect(page.locator("#preview")).to_contain_text("Loan period: 7 days · €20 deposit")
        expect(page.locator("#preview .tag")).to_have_text("Free to borrow")
        page.get_by_role("button", name="Publish").click()
        page.get_by_role("link", name="Preview listing").click()
        expect(page.locator("#loan")).to_contain_text("€20 deposit")


@pytest.mark.long
def test_a_quick_fill_listing_is_published_once_even_if_the_preview_response_is_empty(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as anna:
        anna.goto(urljoin(anna.url, "/offer"))
        anna.route(lambda url: "/offer?" in url, lambda route: route.fulfill(body=""))
        anna.get_by_label("Quick fill").fill("Rain barrel, free")
        expect(anna.get_by_role("button", name="Publish")).to_be_enabled()
        expect(anna.get_by_label("Title")).to_have_value("")
        publish_listing(anna)
    assert [lot["name"] for lot in street[0].get("/v1/book")["lots"]].count("Rain barrel") == 1
