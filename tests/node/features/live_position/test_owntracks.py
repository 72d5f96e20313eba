"""OwnTracks over real HTTP, to the owner's node and through the gateway to a hosted guest."""

from __future__ import annotations

import json
import re
from base64 import b64decode
from collections.abc import Callable
from http.client import HTTPConnection
from typing import Any
from urllib.parse import unquote, urlsplit

import pytest
from tests.node.features.guest_hosting.conftest import Operator, ada
from tests.node.features.live_position.phones import basic, location
from tests.node.web.http_client import http_request
from tests.shell import run_passby

from passby.node.clock import machine_clock
from passby.node.web.owntracks_http import BODY_MAX

__all__ = ["ada"]
pytestmark = pytest.mark.e2e
HERE, ELSEWHERE = (52.1612345, 5.0612345), (48.85833, 2.29513)


def post(url: str, authorization: str, body: bytes) -> tuple[int, bytes]:
    """POST like OwnTracks, without a cookie or `Origin` header. Return status and body."""
    address = urlsplit(url)
    headers = {"Authorization": authorization, "Content-Type": "application/json", "X-Limit-U": "u"}
    connection = HTTPConnection(address.netloc, timeout=60)
    try:
        connection.request("POST", f"{address.path}?u=passby&d=phone", body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def check_endpoint(url: str, password: str, get: Callable[[str], Any]) -> None:
    now_ms, valid = machine_clock(), basic(password)
    for wrong in ("", basic(""), basic(password[:-1]), "Basic ä", f"Bearer {password}"):
        assert post(url, wrong, location(ELSEWHERE, now_ms))[0] == 401
    for ignored in (
        b"",
        b"not JSON",
        b"[]",
        b'{"_type": "lwt", "tst": 1}',
        b'{"_type": "location", "lat": 52, "lon": 5}',
        location(ELSEWHERE, now_ms, _type="waypoint"),
        location((91, 0), now_ms),
        location(ELSEWHERE, now_ms - 3_600_000),
        location(ELSEWHERE, now_ms, acc=3000),
        location(ELSEWHERE, now_ms, tag="x" * BODY_MAX),
        b'{"_type": "encrypted", "data": "AAAA"}',
    ):
        assert post(url, valid, ignored) == (200, b"[]")
    assert get("/v1/position")["position"] is None
    assert get("/v1/position/tokens")["tokens"][0]["last_result"] == "encrypted"

    assert post(url, valid, location(HERE, now_ms, vel=87, cog=330)) == (200, b"[]")
    assert post(url, valid, location(ELSEWHERE, now_ms - 60_000)) == (200, b"[]")
    position = get("/v1/position")["position"]
    fields = ("latitude", "longitude", "heading_deg", "speed_km_h")
    assert [position[field] for field in fields] == [*HERE, 330, 87]

    origin = url.partition("/owntracks/")[0]
    assert http_request(origin, "/road/tokens", Authorization=valid).status == 401
    assert http_request(origin, "/road/tokens", {}, Authorization=valid).status == 401


def test_the_owner_creates_uses_and_revokes_a_token_in_the_cli(ada: Operator) -> None:
    def position(*words: str) -> str:
        done = run_passby("position", *words, "--home", str(ada.home.path))
        assert done.returncode == 0, done.stderr
        return done.stdout

    settings = dict(re.findall(r"  (URL|Password): (\S+)", position("token", "My", "phone")))
    url, password = settings["URL"], settings["Password"]
    check_endpoint(url, password, ada.get)
    assert "52.1612,5.0612  Heading north-west, 87 km/h" in position()
    for path in ada.home.path.rglob("*"):
        content = path.read_bytes() if path.is_file() else b""
        assert password.encode() not in content
        assert b"52.1612" not in content

    token_id, name, status = position("tokens").strip().split("  ")
    assert name == "My phone"
    assert status.endswith("It was too old to use.")
    position("revoke", token_id)
    assert post(url, basic(password), location(HERE, machine_clock()))[0] == 401
    assert ada.get("/v1/position")["position"] is None
    assert "Heading east, 50 km/h" in position("report", "Utrecht", "--heading=90", "--speed=50")
    assert json.loads(position("clear", "--json"))["position"] is None


def test_a_guest_creates_uses_and_revokes_a_token_in_the_web_app(ada: Operator) -> None:
    guest = ada.take("Ben")
    for path in ("/routes", "/road", "/road/tokens"):
        assert "your host could see it" in guest.get(path).page
    page = guest.post("/road/tokens", name="Ben's phone").page
    settings = json.loads(b64decode(unquote(re.findall(r'config\?inline=([^"]+)', page)[0])))
    url, password = settings["url"], settings["password"]
    assert (settings["_type"], settings["mode"]) == ("configuration", 3)
    assert url.startswith(f"{guest.origin}/owntracks/")
    check_endpoint(url, password, lambda path: ada.node("Ben").call("GET", path))
    assert ada.get("/v1/position")["position"] is None
    assert post(f"{guest.origin}/owntracks/00000000", basic(password), b"")[0] == 401
    assert "Standing still" in guest.post("/road/position", latitude="51", longitude="4").page

    page = guest.get("/road/tokens").page
    assert password not in page
    assert guest.post(re.findall(r'action="([^"]+/revoke)"', page)[0]).status == 303
    assert post(url, basic(password), location(HERE, machine_clock()))[0] == 401
