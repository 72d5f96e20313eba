"""The community poster and the list of joined communities, on a phone that is 390 px wide."""

from __future__ import annotations

import re
from pathlib import Path

from playwright.sync_api import Browser, expect
from tests.browser.browser_settings import PHONE, check_page
from tests.browser.street import connected_nodes, open_web_ui


def test_the_community_poster_fits_one_sheet_of_paper_and_a_member_can_leave_the_community(
    browser: Browser, tmp_path: Path
) -> None:
    with connected_nodes(tmp_path, "Anna", "Bo") as (hub, bo):
        link = hub.post("/v1/street/link", {"addresses": ["127.0.0.1"]})["link"]
        bo.post("/v1/join", {"address": link})
        with open_web_ui(browser, bo, **PHONE) as page:
            page.goto(f"{page.url}street")
            check_page(page, "community-leave")
            page.get_by_role("button", name="Leave the community").click()
            expect(page.get_by_text("Communities you have joined")).to_have_count(0)
        with open_web_ui(browser, hub, **PHONE) as page:
            page.goto(f"{page.url}street/poster")
            source = "Ring at the community hall, Elm Street 7, on Tuesdays between ten and twelve"
            page.get_by_label("Where can people get passby?").fill(source)
            page.get_by_role("button", name="Update the poster").click()
            expect(page.get_by_text(f"Get it here: {source}")).to_be_visible()
            check_page(page, "community-poster")
            pdf = page.pdf(path=tmp_path / "poster.pdf", prefer_css_page_size=True)
            assert len(re.findall(rb"/Type\s*/Page\b", pdf)) == 1
