"""A browser signs in without exposing its link, and sends its cookie only to this node."""

from __future__ import annotations

from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

from playwright.sync_api import Browser, expect
from tests.browser.street import connected_nodes, open_web_ui

from passby.node.home.browser_sessions import write_opening_page
from passby.node.lab.demo.local_cluster import LocalNode, wait_for


def test_the_private_redirect_file_signs_a_browser_in_and_reuses_its_session(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, context = street[0], browser.new_context()
    page, before = context.new_page(), len(anna.get("/v1/passes")["passes"])
    for _ in range(2):
        shown = write_opening_page(anna.home.path, anna.post("/v1/page")["link"])
        page.goto(shown.as_uri())
        expect(page.get_by_role("link", name="Profile", exact=True)).to_be_visible()
        assert not shown.exists()
    assert len(anna.get("/v1/passes")["passes"]) == before + 1
    context.close()


def test_an_open_page_sends_its_cookie_to_no_other_program_on_the_same_port(
    browser: Browser, tmp_path: Path
) -> None:
    came: list[tuple[str, str | None]] = []

    class Other(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            came.append((self.path, self.headers["Cookie"]))
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_: object) -> None: ...

    with connected_nodes(tmp_path, "Anna") as (anna,), open_web_ui(browser, anna) as page:
        assert page.context.cookies() != []
        port = int(page.url.split(":")[2].strip("/"))
        anna.stop()
        with HTTPServer(("127.0.0.1", port), Other) as other:
            Thread(target=other.serve_forever).start()
            page.evaluate("fetch('/told').catch(() => null)")  # as any script of the page does
            wait_for("the page", lambda: len(came) > 3)
            other.shutdown()
        assert {cookie for _, cookie in came} == {None}
        with page.expect_response("**/live?*") as answer:
            anna.start()
        assert answer.value.status == 200
