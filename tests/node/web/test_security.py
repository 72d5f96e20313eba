"""Access control in the web UI: sign-in links, sessions, scopes and origin checks."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator
from hashlib import blake2b
from http.client import HTTPConnection
from pathlib import Path

import pytest
from tests.node.web.http_client import http_request, open_sign_in_link

from passby.geo.cells import cell_at, cell_text
from passby.node.home.browser_sessions import LINK_VALID_MS, PASS_VALID_MS, BrowserSessions
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.node.web.request_context import forwarded
from passby.node.web.security import PageNames, hosts_of, is_called, is_here
from passby.node.web.server import address_at_home
from passby.node.web.session_scopes import may
from passby.protocol.errors import RefusedError


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    cell, now_ms = cell_text(cell_at(52.375, 4.884)), time.time_ns() // 1_000_000
    made = LocalNode(tmp_path_factory.mktemp("g") / "a", "Anna", cell, free_ports(1)[0], now_ms)
    # Set the port for phones before the node's first start.
    text = made.home.config_path.read_text()
    made.home.write_config(with_value(text, "page_home", "127.0.0.1:0"))
    made.start()
    try:
        made.wait_until_up()
        yield made
    finally:
        made.stop()


@pytest.fixture(scope="module")
def owner(anna: LocalNode) -> tuple[str, str]:
    return open_sign_in_link(anna.post("/v1/page")["link"])


@pytest.mark.e2e
def test_requests_without_a_valid_session_get_401(owner: tuple[str, str]) -> None:
    origin, cookie = owner
    name = cookie.partition("=")[0]
    for path in ("/", "/node", "/node/copy", "/invite", "/live", "/missed", "/houses/00.svg"):
        assert http_request(origin, path).status == 401
        assert http_request(origin, path, Cookie=f"{name}=wrong").status == 401
    assert http_request(origin, "/node/again", {}).status == 401


@pytest.mark.e2e
def test_a_sign_in_link_works_once_and_link_previews_do_not_use_it_up(anna: LocalNode) -> None:
    link = anna.post("/v1/page")["link"]
    origin, _, key = link.partition("/enter/")
    called = HTTPConnection(origin.removeprefix("http://"))
    called.request("HEAD", f"/enter/{key}")
    assert "Set-Cookie" not in called.getresponse().headers
    called.close()
    iphone = "Mozilla/5.0 (Macintosh) Safari/601.2.4 facebookexternalhit/1.1 Facebot Twitterbot/1.0"
    assert http_request(origin, f"/enter/{key}", User_Agent=iphone).cookie == ""
    _, preview = open_sign_in_link(link)  # a chat app's link preview, which opens no page
    _, cookie = open_sign_in_link(link)
    assert http_request(origin, "/", Cookie=preview).status == 401
    assert http_request(origin, "/", Cookie=cookie).status == 200
    assert http_request(origin, f"/enter/{key}").status == 401
    # A browser that already has a session keeps it.
    again = anna.post("/v1/page")["link"].removeprefix(origin)
    assert http_request(origin, again, Cookie=cookie).cookie == cookie


@pytest.mark.e2e
@pytest.mark.parametrize(
    "said",
    [
        {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "navigate"},
        {"Accept": "text/html,*/*;q=0.8"},  # a phone sends no more headers than this over the LAN
    ],
)
def test_a_sign_in_link_opened_from_another_site_shows_an_intermediate_page_first(
    anna: LocalNode, said: dict[str, str]
) -> None:
    """The browser sends same-site cookies only with the request that follows from that page."""
    origin, _, key = anna.post("/v1/page")["link"].partition("/enter/")
    first = http_request(origin, f"/enter/{key}", None, **said)
    assert (first.status, first.cookie) == (200, "")  # the follow-up request carries cookies
    assert 'href="?here"' in first.page
    assert http_request(origin, f"/enter/{key}?here", None, **said).location == "/"


def status_as_user(user: int, address: str, *headers: str) -> int:
    """Return the HTTP status of a request made by this Unix user."""
    curl = ["curl", "--silent", "--output", "/dev/null", "--write-out", "%{http_code}", address]
    somebody = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
    said = [part for header in headers for part in ("--header", header)]
    return int(subprocess.check_output([*somebody, *curl, *said]))


ONLY_ROOT = pytest.mark.skipif(os.getuid() != 0, reason="only root can be somebody else")
BY_A_HOST = forwarded("https", "elm-street.test")


@pytest.mark.e2e
@ONLY_ROOT
def test_another_unix_user_cannot_use_a_session_cookie(
    anna: LocalNode, owner: tuple[str, str]
) -> None:
    origin, cookie = owner
    proof = f"{origin}/here/{anna.get('/v1/passes')['passes'][-1]['id']}/00"
    for said in ([], [f"Forwarded: {BY_A_HOST}"]):
        assert status_as_user(65534, f"{origin}/", f"Cookie: {cookie}", *said) == 401
    assert status_as_user(65534, proof) == 401
    assert status_as_user(0, f"{origin}/", f"Cookie: {cookie}") == status_as_user(0, proof) == 200


@pytest.mark.e2e
@ONLY_ROOT
def test_a_hosted_guests_session_is_not_bound_to_one_unix_user(anna: LocalNode) -> None:
    origin, _, key = anna.post("/v1/page")["link"].partition("/enter/")
    cookie = http_request(origin, f"/enter/{key}", Forwarded=BY_A_HOST).cookie
    for user in (0, 65534):
        said = f"Cookie: {cookie}", f"Forwarded: {BY_A_HOST}"
        assert status_as_user(user, f"{origin}/", *said) == 200


def test_a_session_from_an_older_version_is_bound_to_its_first_unix_user(tmp_path: Path) -> None:
    path, value, now_ms = tmp_path / "passes.json", "value", 1797963983116
    digest = blake2b(value.encode(), digest_size=32).hexdigest()
    kept = {"id": "acc88289", "digest": digest, "name": "", "scope": "whole", "given_ms": now_ms}
    path.write_text(json.dumps([kept]))
    passes, browser, other = BrowserSessions(path, lambda: now_ms), 10001, 65534
    held = passes.holder(value, user=browser)  # for example, of a node in a container
    assert held is not None
    passes.open_page(held, browser)
    passes = BrowserSessions(path, lambda: now_ms)
    assert passes.holder(value, user=browser) is not None
    assert passes.holder(value, user=other) is None


def test_sign_in_works_when_the_disk_is_full(tmp_path: Path) -> None:
    (tmp_path / "home").mkdir()
    passes = BrowserSessions(tmp_path / "home" / "passes.json", lambda: 0)
    passes.address = "127.0.0.1:4480"
    value = passes.give()
    (tmp_path / "home").rename(tmp_path / "away")  # nothing can be written there now
    assert passes.enter(passes.link().rpartition("/")[2], held=value) == value
    held = passes.holder(value, user=1)
    assert held is not None
    assert passes.open_page(held, 1).id == held.id


@pytest.mark.e2e
def test_a_session_cookie_is_renewed_on_a_visit(anna: LocalNode) -> None:
    origin, cookie = open_sign_in_link(anna.post("/v1/page")["link"])
    assert http_request(origin, "/", Cookie=cookie).cookie == cookie
    assert http_request(origin, "/", Cookie=cookie).cookie == ""  # the next renewal is in a month


def test_a_session_expires_after_a_year_without_use(tmp_path: Path) -> None:
    now_ms = 1
    passes = BrowserSessions(tmp_path / "passes.json", lambda: now_ms)
    passes.address = "127.0.0.1:4480"
    value = passes.enter(passes.link().rpartition("/")[2])
    assert value is not None
    now_ms += LINK_VALID_MS  # no page was opened with it
    assert passes.holder(value) is None
    value = passes.enter(passes.link().rpartition("/")[2])
    assert value is not None
    held = passes.holder(value)
    assert held is not None
    passes.open_page(held)
    now_ms += PASS_VALID_MS - 1
    assert passes.enter(passes.link().rpartition("/")[2], held=value) == value
    now_ms += PASS_VALID_MS - 1
    (held,) = passes.all()
    passes.open_page(held)
    now_ms += PASS_VALID_MS - 1
    assert [one.id for one in passes.all()] == [held.id]
    now_ms += 1
    assert passes.holder(value) is None
    assert passes.all() == ()


@pytest.mark.e2e
def test_an_unknown_host_header_is_refused(owner: tuple[str, str]) -> None:
    origin, cookie = owner
    for host in ("else.test", "else.test:80", "127.0.0.1:1", ""):
        assert http_request(origin, "/", Cookie=cookie, Host=host).status in {400, 403}


@pytest.mark.e2e
def test_a_cross_origin_form_is_refused(owner: tuple[str, str]) -> None:
    origin, cookie = owner
    for other in ("http://else.test", "null", "https://" + origin.removeprefix("http://")):
        assert http_request(origin, "/node/clock", {}, Cookie=cookie, Origin=other).status == 403
    assert http_request(origin, "/node/clock", {}, Cookie=cookie).status == 303
    for site in ("cross-site", "same-site"):  # the second is another port of this machine
        fetched = {"Cookie": cookie, "Sec_Fetch_Site": site}
        assert http_request(origin, "/", None, Sec_Fetch_Mode="no-cors", **fetched).status == 403


@pytest.mark.e2e
def test_a_pickup_only_session_is_limited_to_its_scope_and_can_be_revoked(anna: LocalNode) -> None:
    link = anna.post("/v1/page", {"scope": "door", "name": "Phone"})["link"]
    origin, cookie = open_sign_in_link(link)
    assert http_request(origin, "/", Cookie=cookie).status == 200
    for path in ("/node", "/node/copy", "/invite", "/invite/code.svg"):
        assert http_request(origin, path, Cookie=cookie).status == 403
    for path in ("/offer", "/node", "/trade/00/yes", "/join"):
        assert http_request(origin, path, {}, Cookie=cookie).status == 403
    assert http_request(origin, "/trade/00/say", {"text": "hello"}, Cookie=cookie).status == 422

    (phone,) = [one for one in anna.get("/v1/passes")["passes"] if one["name"] == "Phone"]
    anna.post(f"/v1/passes/{phone['id']}/take-back")
    assert http_request(origin, "/", Cookie=cookie).status == 401


def test_a_view_only_session_may_open_only_public_pages() -> None:
    for path in ("/", "/near", "/thing/00", "/person/00", "/live", "/missed", "/pictures/00.jpg"):
        assert may("look", "GET", path)
    for path in ("/trade/00", "/trade/00/words", "/messages", "/things", "/node", "/near/../node"):
        assert not may("look", "GET", path)
    assert not may("look", "POST", "/thing/00/ask")
    assert may("door", "GET", "/trade/00/return-words")
    assert not may("door", "GET", "/node/phone")


def test_a_full_access_session_over_http_is_valid_only_from_the_local_machine() -> None:
    passes = BrowserSessions(None, lambda: 0)
    passes.address = "127.0.0.1:4480"
    key = passes.link().rpartition("/")[2]
    assert passes.enter(key, is_here=False) is None
    passes.address = "192.0.2.5:4480"
    with pytest.raises(RefusedError, match="exposed to the network"):
        passes.link()
    value = passes.give()
    assert passes.holder(value) is not None
    assert passes.holder(value, is_here=False) is None
    assert is_here(("::1", 4480))
    assert not is_here(("192.0.2.5", 4481))
    assert hosts_of(("192.0.2.5", 4481)) == {"192.0.2.5:4481"}


def test_a_configured_https_host_name_is_accepted() -> None:
    names = PageNames("home.test")
    called = {"scheme": "http", "server": ("127.0.0.1", 4481)}
    assert names.hosts(called) == {"home.test", *hosts_of(("127.0.0.1", 4481))}
    assert names.scheme(called, "home.test") == "https"
    assert names.scheme(called, "127.0.0.1:4481") == "http"
    assert PageNames().scheme(called, "") == "http"
    assert is_called("anna.home.test", frozenset({"*.home.test"}))
    assert not is_called("a.b.home.test", frozenset({"*.home.test"}))


@pytest.mark.e2e
def test_the_people_and_settings_pages_open_and_their_forms_reject_invalid_input(
    anna: LocalNode, owner: tuple[str, str]
) -> None:
    origin, cookie = owner
    wrong = http_request(origin, "/node", {"pay_to": "DE00 1234"}, Cookie=cookie)
    assert wrong.status == 422
    assert "DE00 1234" in wrong.page
    me = anna.get("/v1/id")["author"]
    assert http_request(origin, f"/person/{me}", Cookie=cookie).status == 200
    assert http_request(origin, f"/person/{me}/trust", {}, Cookie=cookie).status == 422
    assert http_request(origin, "/join", {"address": "nowhere"}, Cookie=cookie).status == 422
    for path in ("/people", "/invite", "/node", "/node/phone", "/state", "/street"):
        assert http_request(origin, path, Cookie=cookie).status == 200


@pytest.mark.e2e
def test_community_node_mode_is_toggled_by_a_button(
    anna: LocalNode, owner: tuple[str, str]
) -> None:
    origin, cookie = owner
    assert "Become a community node" in http_request(origin, "/street", Cookie=cookie).page
    assert http_request(origin, "/street/serve", {"on": "yes"}, Cookie=cookie).location == "/street"
    assert anna.get("/v1/street")["on"]
    refused = http_request(origin, "/street/take-down", {"lot": "00"}, Cookie=cookie)
    assert refused.status == 422
    assert "Enter a reason. It will be sent to the seller." in refused.page
    assert http_request(origin, "/street/serve", {"on": "no"}, Cookie=cookie).location == "/street"
    assert not anna.get("/v1/street")["on"]


@pytest.mark.e2e
def test_a_used_sign_in_link_redirects_a_signed_in_browser_to_the_home_page(
    anna: LocalNode,
) -> None:
    link = anna.post("/v1/page")["link"]
    origin, cookie = open_sign_in_link(link)
    again = http_request(origin, link.removeprefix(origin), Cookie=cookie)
    assert (again.status, again.location) == (303, "/")


@pytest.mark.slow
def test_phones_are_given_only_a_lan_address() -> None:
    assert (
        address_at_home(["127.0.0.1", "172.217.20.3", "10.0.0.4", "192.168.1.7"]) == "192.168.1.7"
    )
    assert address_at_home(["172.217.20.3", "172.20.0.5"]) == "172.20.0.5"
    assert address_at_home(["127.0.0.1", "172.217.20.3"]) is None
