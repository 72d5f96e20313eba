"""Sending photos in a chat, on a phone."""

from __future__ import annotations

from playwright.sync_api import expect
from tests.browser.browser_terms import Person, people
from tests.node.web.every_state import listing_body, publish_listings
from tests.node.web.pages.test_chat_photos import camera_photo

__all__ = ["people"]


def send_photos(person: Person, count: int, caption: str = "") -> None:
    person.page.locator(".attach [type=file]").set_input_files(
        [
            {"name": "a.jpg", "mimeType": "image/jpeg", "buffer": camera_photo()}
            for _ in range(count)
        ]
    )
    expect(person.page.locator(".attach canvas")).to_have_count(count)
    person.page.locator("#say").fill(caption)
    person.check_page()
    person.page.get_by_role("button", name="Send", exact=True).click()


def sees_photos(person: Person, name: str, count: int) -> None:
    images = person.page.get_by_role("img", name=name)
    expect(images).to_have_count(count)
    images.last.scroll_into_view_if_needed()
    expect(images.last).to_have_js_property("naturalWidth", 1280)
    person.check_page()


def test_photos_can_be_sent_in_a_chat_before_and_after_the_item_is_requested(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    (listing,) = publish_listings(anna.node, listing_body("Guitar"))
    bo.node.wait_for_offer(listing)
    bo.open(f"/thing/{listing}")
    bo.page.locator("#question").fill("Any scratches?")
    bo.page.keyboard.press("Enter")
    expect(bo.page.locator(".talk")).to_contain_text("Any scratches?")

    anna.open("/messages")
    anna.page.get_by_role("link", name="Guitar").click()
    send_photos(anna, 2, "Only this one")
    sees_photos(anna, "Your photo", 2)
    sees_photos(bo, "Photo from Anna", 2)  # the photos appear without a reload
    bo.expect_text("Only this one")

    bo.press("Request item", "link")
    bo.press("Send request")
    trade = bo.trade
    send_photos(bo, 1)
    assert bo.trade == trade
    sees_photos(anna, "Photo from Bo", 1)
