"""Settings apply without a restart, and export and restore work from the web UI or offline."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from html import unescape
from pathlib import Path

import pytest
from tests.node.web.browsers import Browser
from tests.node.web.every_state import listing_body, publish_listings, unconnected_nodes
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.node.web.known_phrase_node import running_node
from tests.shell import run_passby

from passby.node.home.backup import Backup
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    with unconnected_nodes(tmp_path_factory.mktemp("s"), "Anna") as (home,):
        yield home
        assert "the node is restarting" not in home.home.log_path.read_text()


@pytest.fixture
def owner(anna: LocalNode) -> tuple[str, str]:
    return open_sign_in_link(anna.post("/v1/page")["link"])


def test_the_language_setting_overrides_the_browsers_language(owner: tuple[str, str]) -> None:
    origin, cookie = owner
    for form, browser, spoken in (
        ({"language": "de"}, "en", "de"),
        ({"language": "en"}, "de", "en"),
        ({"page_language": "browser"}, "de", "de"),
    ):
        assert http_request(origin, "/node", form, Cookie=cookie).status == 303
        page = http_request(origin, "/", Cookie=cookie, Accept_Language=browser).page
        assert f'<html lang="{spoken}"' in page


def test_a_theme_set_on_the_command_line_overrides_the_system_theme(
    anna: LocalNode, owner: tuple[str, str]
) -> None:
    origin, cookie = owner
    done = run_passby("--home", str(anna.home.path), "config", "set", "theme", "dark")
    assert (done.stdout, done.stderr) == ("theme is now dark.\n", "")
    (link,) = re.findall(r'/static/style\.css[^"]*', http_request(origin, "/", Cookie=cookie).page)
    assert "color-scheme: dark;" in http_request(origin, unescape(link)).page
    assert "prefers-color-scheme" in http_request(origin, "/static/style.css").page
    for theme in ("light", "dark"):
        style = http_request(origin, f"/static/style.css?{theme}").page
        assert f"color-scheme: {theme};" in style
        assert "prefers-color-scheme" not in style
        assert "light dark" not in style


def test_a_blank_name_is_refused(anna: LocalNode, owner: tuple[str, str]) -> None:
    assert http_request(owner[0], "/node", {"name": " "}, Cookie=owner[1]).status == 422
    assert anna.home.config().name == "Anna"


def test_toggling_phone_access_closes_and_opens_its_port_without_a_restart(anna: LocalNode) -> None:
    def is_closed(origin: str) -> bool:
        try:
            http_request(origin, "/")
        except ConnectionError as error:
            return isinstance(error, ConnectionRefusedError)
        return False

    for _ in range(2):
        origin, cookie = open_sign_in_link(anna.post("/v1/page", {"scope": "door"})["link"])
        assert http_request(origin, "/", Cookie=cookie).status == 200
        anna.post("/v1/settings", {"key": "page_home", "value": "off"})
        assert anna.get("/v1/passes")["home_link"] is None
        wait_for("a closed port", lambda origin=origin: is_closed(origin))
        anna.post("/v1/settings", {"key": "page_home", "value": "127.0.0.1:0"})


def test_export_needs_no_running_node(anna: LocalNode, tmp_path: Path) -> None:
    publish_listings(anna, listing_body("Leiter"))
    home = ("--home", str(anna.home.path))
    running = run_passby(*home, "export", "--csv").stdout
    counts = run_passby(*home, "export", "everything", str(tmp_path / "up"), "--json").stdout
    anna.stop()
    down = run_passby(*home, "export", "--csv")
    assert (down.stdout, down.stderr) == (running, "")
    assert "Leiter" in running
    whole = run_passby(*home, "export", "everything", str(tmp_path / "down"), "--json")
    assert json.loads(whole.stdout)["counts"] == json.loads(counts)["counts"]
    assert anna.home.daemon_pid() is None
    assert not anna.home.socket_path.exists()


def test_restoring_a_backup_twice_loses_no_offer(tmp_path: Path) -> None:
    with running_node(tmp_path, "Eva") as (eva, words):
        copy = Backup.of(eva.home, (), 0).seal()
        publish_listings(eva, listing_body("Ladder"))
        for _ in range(2):
            browser, before = Browser(eva), eva.get("/v1/id")["author"]
            origin = f"http://{eva.get('/v1/passes')['address']}"
            assert browser.get("/node/restore").status == 200
            back = browser.post_file("/node/restore", "copy", copy, words=words)
            lost = f"/node/lost/{before}"
            assert f'action="{lost}"' in back.page
            page = http_request(origin, lost, Cookie=back.cookie).page
            (entries,) = re.findall(r'name="entries" value="(\d+)"', page)
            sent = {"words": words, "entries": entries}
            done = http_request(origin, f"{lost}/take-over", sent, Cookie=back.cookie)
            assert "Listed again: Ladder." in done.page


def test_a_new_node_is_restored_from_the_backup_that_a_peer_stores(tmp_path: Path) -> None:
    with (
        running_node(tmp_path, "Eva") as (eva, words),
        unconnected_nodes(tmp_path, "Anna", "Dora") as homes,
    ):
        keeper, new = homes
        keeper.post("/v1/mailbox/serve")
        eva.post("/v1/join", {"address": keeper.get("/v1/invite")["link"]})
        wait_for("the copy", lambda: eva.get("/v1/status")["backup"]["kept"])
        lost = f"/node/lost/{eva.get('/v1/id')['author']}"
        eva.kill()
        origin, cookie = open_sign_in_link(new.post("/v1/page")["link"])
        assert http_request(origin, "/node/restore", Cookie=cookie).status == 200
        form = {"keeper": f"Here it is: {keeper.get('/v1/invite')['link']}", "words": words}
        back = http_request(origin, "/node/restore", form, Cookie=cookie)
        assert "Welcome back, Eva" in back.page
        page = http_request(origin, lost, Cookie=back.cookie).page
        (entries,) = re.findall(r'name="entries" value="(\d+)"', page)
        for typed, seen, told in (
            ("abandon " * 23 + "art", entries, "belong to the owner of this device"),
            (words, "0", "has new activity since you opened this page"),
            (words, entries, "Your old device has been removed."),
        ):
            sent = {"words": typed, "entries": seen}
            assert told in http_request(origin, f"{lost}/take-over", sent, Cookie=back.cookie).page
