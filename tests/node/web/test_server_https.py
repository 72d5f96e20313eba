"""The web UI over HTTPS: phones get full sessions, and a renewed certificate applies at once."""

from __future__ import annotations

import json
import secrets
import socket
import ssl
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode

import msgspec
import pytest
from tests.node.features.push.push_service import PushedBrowser, PushService, push_service
from tests.node.web.browsers import CELL
from tests.node.web.http_client import http_request
from tests.node.web.self_signed_certificate import write_certificate
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.config import with_value
from passby.node.home.tls_certificate import WebCertificate, check_certificate
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.keys import Certificate, root_from_words, root_words

NAME = "home.test"


class Phone(NamedTuple):
    """An HTTPS client that trusts one certificate and resolves its host name to loopback."""

    port: int
    trusted: Path

    def ask(self, path: str, body: bytes | None = None, **headers: str) -> tuple[int, str, str]:
        """Return the status, the Set-Cookie header and the body."""
        called = _LoopbackConnection(
            NAME, self.port, context=ssl.create_default_context(cafile=self.trusted)
        )
        sent = {name.replace("_", "-"): value for name, value in headers.items()}
        if body is not None:
            sent = {"Origin": f"https://{NAME}:{self.port}"} | sent
        called.request("GET" if body is None else "POST", path, body, sent)
        got = called.getresponse()
        try:
            return (
                got.status,
                got.getheader("Set-Cookie", ""),
                got.read().decode("utf-8", "replace"),
            )
        finally:
            called.close()


class _LoopbackConnection(HTTPSConnection):
    """Connects to loopback, whatever the host name."""

    def connect(self) -> None:
        """Open a TLS connection to loopback, using the host name for SNI and verification."""
        raw = socket.create_connection(("127.0.0.1", self.port), 60)
        context: ssl.SSLContext = self._context  # type: ignore[attr-defined]  # of http.client
        self.sock = context.wrap_socket(raw, server_hostname=self.host)


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """Write a certificate and its key, and return their paths."""
    folder = tmp_path_factory.mktemp("c")
    chain, key = folder / "fullchain.pem", folder / "privkey.pem"
    write_certificate(chain, key, NAME)
    return chain, key


@pytest.fixture(scope="module")
def service() -> Iterator[PushService]:
    with push_service() as found:
        yield found


@pytest.fixture(scope="module")
def anna(
    tmp_path_factory: pytest.TempPathFactory, files: tuple[Path, Path], service: PushService
) -> Iterator[LocalNode]:
    """Yield a node that serves its own and its guests' web UI over HTTPS."""
    port, guests = free_ports(2)
    home = LocalNode(tmp_path_factory.mktemp("s") / "a", "Anna", CELL, port, _now_ms())
    text = home.home.config_path.read_text()
    chain, key = map(str, files)
    for name, value in {
        "page_home": "127.0.0.1:0",
        "guests": f"127.0.0.1:{guests}",
        "certificate": chain,
        "certificate_key": key,
        "push_services": service.origin,
        "guests_open": "true",
    }.items():
        text = with_value(text, name, value)
    home.home.write_config(text)
    home.start()
    try:
        home.wait_until_up()
        yield home
    finally:
        home.stop()


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


@pytest.mark.e2e
def test_a_phone_gets_full_access_over_https_with_a_secure_cookie(
    anna: LocalNode, files: tuple[Path, Path]
) -> None:
    link = anna.post("/v1/page", {"name": "Anna’s phone"})["link"]
    origin, _, key = link.partition("/enter/")
    port = int(origin.rpartition(":")[2])
    assert origin == f"https://{NAME}:{port}"
    phone = Phone(port, files[0])
    status, cookie, _ = phone.ask(f"/enter/{key}")
    assert status == 303
    assert cookie.startswith("__Host-passby-")
    assert {"Secure", "SameSite=lax", "Path=/"} <= set(cookie.split("; "))
    held = cookie.partition(";")[0]
    earlier = held.removeprefix("__Host-")
    assert phone.ask("/trades", Cookie=earlier)[:2] == (200, cookie)
    assert phone.ask("/trades", Cookie=f"{held}; {earlier}x")[:2] == (200, "")
    from_link = {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "navigate"}
    assert phone.ask("/node/copy", Cookie=held, **from_link)[0] == 303
    assert phone.ask("/node", Cookie=held)[0] == 200
    assert phone.ask("/node/clock", b"", Cookie=held, Content_Length="0")[0] == 303
    plain = f"http://{NAME}:{port}"
    assert phone.ask("/node/clock", b"", Cookie=held, Origin=plain)[0] == 403
    assert phone.ask("/node", Cookie=held, Host="else.test")[0] == 403
    with pytest.raises((OSError, HTTPException)):  # plain HTTP is not served
        http_request(f"http://127.0.0.1:{port}", "/node", Cookie=held)
    assert phone.ask("/node", Cookie=held)[0] == 200


@pytest.mark.e2e
def test_a_phone_gets_push_notifications_until_its_session_is_revoked(
    anna: LocalNode, files: tuple[Path, Path], service: PushService
) -> None:
    link = anna.post("/v1/page", {"scope": "door", "name": "Phone"})["link"]
    origin, _, key = link.partition("/enter/")
    phone = Phone(int(origin.rpartition(":")[2]), files[0])
    held = phone.ask(f"/enter/{key}")[1].partition(";")[0]
    sent = {"Cookie": held, "Content_Type": "application/x-www-form-urlencoded"}
    browser = PushedBrowser(service, "phone")

    def subscribe_to_push(endpoint: str) -> int:
        keys = browser.address.keys
        form = {"endpoint": endpoint, "p256dh": keys.p256dh, "auth": keys.auth}
        return phone.ask("/told", urlencode(form).encode(), Accept_Language="de", **sent)[0]

    assert subscribe_to_push("https://else.test/phone") == 422
    assert subscribe_to_push(browser.address.endpoint) == 303
    assert json.loads(phone.ask("/told", Cookie=held)[2])["told"]
    assert (
        "Du hast eine neue Benachrichtigung"
        in phone.ask("/worker.js", Cookie=held, Accept_Language="de")[2]
    )
    assert anna.post("/v1/notify/test")["told"] == [{"way": "phones", "fault": None}]
    (pushed,) = service.came
    assert browser.read(pushed) == {"text": "Du hast eine neue Benachrichtigung"}
    (given,) = (one for one in anna.get("/v1/passes")["passes"] if one["name"] == "Phone")
    anna.post(f"/v1/passes/{given['id']}/take-back")
    assert anna.get("/v1/phones")["told"] == []
    assert anna.post("/v1/notify/test")["told"] == []


@pytest.mark.e2e
def test_guests_are_served_over_https(anna: LocalNode, files: tuple[Path, Path]) -> None:
    guests = Guests(anna.home.path)
    wait_for("the host", guests.launcher)
    phone = Phone(int(anna.home.config().guests.rpartition(":")[2]), files[0])
    status, _, answer = phone.ask(f"/begin/{guests.invite('Marta', _now_ms())}/device")
    assert status == 200
    assert json.loads(answer)["host"] == "Anna"


LADDER = {
    "side": "offer",
    "name": "Ladder",
    "text": "4 metres & <light>",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 500, "per_amount": 1, "currency": "EUR"},
}


@pytest.mark.e2e
def test_a_hosted_guests_shared_offer_is_public_until_it_is_unshared(
    anna: LocalNode, files: tuple[Path, Path]
) -> None:
    """A visitor who is already signed in is redirected from the public page's ask link."""
    guests = Guests(anna.home.path)
    wait_for("the host", guests.launcher)
    phone = Phone(int(anna.home.config().guests.rpartition(":")[2]), files[0])
    begin = f"/begin/{guests.invite('Marta', _now_ms())}/device"
    device = bytes.fromhex(json.loads(phone.ask(begin)[2])["device"])
    root = root_from_words(root_words(secrets.token_bytes(32)))
    certificate = Certificate.issue(root, device, _now_ms()).raw.hex()
    body = msgspec.json.encode({"certificate": certificate, "name": "Marta"})
    status, cookie, _ = phone.ask(begin, body, Content_Type="application/json")
    assert status == 201
    held = f"passby-{device.hex()[:8]}={cookie.partition(';')[0].partition('=')[2]}"
    assert cookie.startswith(f"__Host-{held};")
    held = f"__Host-{held}"
    wait_for("her pages", lambda: phone.ask("/", Cookie=held)[0] == 200)
    unprefixed = held.removeprefix("__Host-")
    assert phone.ask("/", Cookie=unprefixed)[:2] == (401, "")
    beside_others = f'consent={{"at": "1 May"}}; {held}; {unprefixed}x'
    assert phone.ask("/", Cookie=beside_others)[:2] == (200, "")

    # A guest can get push notifications too, but not through an unknown service.
    assert not json.loads(phone.ask("/told", Cookie=held)[2])["told"]
    form = "application/x-www-form-urlencoded"
    body = b"endpoint=https://else.test/a"
    assert phone.ask("/told", body, Cookie=held, Content_Type=form)[0] == 422

    marta = Client(guests.home("Marta"), "")
    (lot,) = marta.call("POST", "/v1/lots", body={"lots": [LADDER]})["results"]
    assert marta.call("GET", "/v1/shared") == {"offers": [], "from_afar": True}
    named = f"/see/{device.hex()[:8]}/{lot['id'][:12]}"
    assert phone.ask(named)[0] == 404
    made = marta.call("POST", f"/v1/lots/{lot['id']}/share", body={})
    assert made["link"] == f"https://{NAME}:{phone.port}{named}"
    assert made["from_afar"]

    status, _, page = phone.ask(named)
    assert status == 200
    assert f'property="og:image" content="{made["link"]}.jpg"' in page
    assert "4 metres &amp; &lt;light&gt;" in page
    assert "<script" not in page
    assert len(page) < 4000
    assert phone.ask(f"{named}.jpg")[0] == 200
    assert "passby://join/" in phone.ask(f"{named}/ask")[2]
    assert f'data-listing="{lot["id"][:12]}"' in phone.ask(f"{named}/ask")[2]
    assert phone.ask("/come")[0] == 200
    assert phone.ask("/come", b"name=Marta", Content_Type=form)[0] == 303
    assert phone.ask(f"{named}/ask", Cookie=held)[0] == 303
    assert phone.ask(f"/thing/{lot['id'][:12]}", Cookie=held)[0] == 200

    taken_back = phone.ask(f"/thing/{lot['id']}/share", b"on=no", Cookie=held, Content_Type=form)
    assert taken_back[0] == 303
    assert [phone.ask(named + more)[0] for more in ("", "/ask", ".jpg")] == [404] * 3


@pytest.mark.e2e
def test_the_share_command_creates_lists_and_revokes_a_public_link_to_an_offer(
    anna: LocalNode, files: tuple[Path, Path]
) -> None:
    anna.post("/v1/lots", {"lots": [LADDER]})

    def share(*words: str) -> Any:
        return json.loads(
            run_passby("share", *words, "--json", "--home", str(anna.home.path)).stdout
        )

    link = share("ladder")["link"]
    origin, _, named = link.partition("/see/")
    assert Phone(int(origin.rpartition(":")[2]), files[0]).ask(f"/see/{named}")[0] == 200
    assert share()["link"] == link
    assert share("ladder", "--off")["link"] is None
    assert anna.get("/v1/shared")["offers"] == []


@pytest.mark.e2e
def test_a_renewed_certificate_applies_at_once_but_a_mismatched_key_never_does(
    anna: LocalNode, files: tuple[Path, Path], tmp_path: Path
) -> None:
    port = int(anna.get("/v1/passes")["home_address"].rpartition(":")[2])
    chain, key = files
    before = tmp_path / "before.pem"
    before.write_bytes(chain.read_bytes())
    write_certificate(tmp_path / "chain", tmp_path / "key", NAME)
    chain.write_bytes((tmp_path / "chain").read_bytes())
    assert Phone(port, before).ask("/")[0] == 401
    (found,) = (one for one in anna.get("/v1/doctor")["checks"] if one["name"] == "certificate")
    assert not found["ok"]
    assert "don't match" in found["detail"]
    key.write_bytes((tmp_path / "key").read_bytes())
    assert Phone(port, chain).ask("/")[0] == 401
    with pytest.raises(ssl.SSLError):
        Phone(port, before).ask("/")


@pytest.mark.parametrize(
    ("days", "is_fine", "says"),
    [(90, True, "until"), (5, False, "expires"), (-1, False, "expired")],
)
def test_a_certificate_close_to_expiry_is_reported(
    tmp_path: Path,
    days: int,
    is_fine: bool,
    says: str,  # expected in the diagnostic's detail text
) -> None:
    chain, key = tmp_path / "chain", tmp_path / "key"
    write_certificate(chain, key, NAME, days)
    now = datetime.now(UTC)
    found, detail, mend = check_certificate(WebCertificate(chain, key), now)
    assert (found, bool(mend)) == (is_fine, not is_fine)
    assert says in detail
    assert f"{now + timedelta(days=days):%Y-%m-%d}" in detail


@pytest.mark.slow
def test_a_missing_certificate_is_reported(tmp_path: Path) -> None:
    certificate = WebCertificate(tmp_path / "none", tmp_path / "none")
    assert "cannot be read" in check_certificate(certificate, datetime.now(UTC))[1]
    assert certificate.address(443) is None
