"""Simulates a guest's browser, which creates the root key and sends a device certificate."""

from __future__ import annotations

import json
import secrets
from contextlib import closing
from http.client import HTTPConnection
from typing import Any, NamedTuple
from urllib.parse import urlsplit
from urllib.request import urlopen

from tests.node.web.http_client import PageResponse, http_request

from passby.node.clock import machine_clock
from passby.node.home.backup import MAGIC
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.trust.invite_link import seal_link
from passby.protocol.keys import Certificate, root_from_words, root_words
from passby.protocol.root_statements import Revocation


class GuestBrowser(NamedTuple):
    """A signed-in guest's browser: its origin, recovery phrase and session cookie.

    `is_secure` is whether the cookie is restricted to HTTPS.
    """

    origin: str
    words: str
    cookie: str
    is_secure: bool

    def get(self, path: str) -> PageResponse:
        """Request one of the guest's pages."""
        return http_request(self.origin, path, Cookie=self.cookie)

    def post(self, path: str, **fields: str) -> PageResponse:
        """Send a form."""
        return http_request(self.origin, path, fields, Cookie=self.cookie)


def move_in(link: str, name: str, place: str = "", **headers: str) -> GuestBrowser:
    """Run the setup page's steps, from the invitation link to the session cookie."""
    url = urlsplit(link)
    origin = f"{url.scheme}://{url.netloc}"
    asked, _ = call(link + "/device", **headers)
    words = root_words(secrets.token_bytes(32))
    device = bytes.fromhex(asked["device"])
    certificate = Certificate.issue(root_from_words(words), device, machine_clock())
    body = {"certificate": certificate.raw.hex(), "name": name, "place": place}
    answer, cookies = call(link + "/device", body, **headers)
    assert answer == {"path": "/"}, answer
    passes = "; ".join(one.partition(";")[0] for one in cookies)
    return GuestBrowser(origin, words, passes, all("; Secure" in one for one in cookies))


def recover_account(link: str, words: str, *, is_interrupted: bool = False) -> GuestBrowser:
    """Run the setup page's steps for a guest who has only the recovery phrase."""
    url = urlsplit(link)
    origin, root = f"{url.scheme}://{url.netloc}", root_from_words(words)
    asked, _ = call(link + "/device")
    device = bytes.fromhex(asked["device"])
    proof = f"certificate={Certificate.issue(root, device, machine_clock()).raw.hex()}"
    (known,) = call(f"{link}/known?{proof}")[0]["devices"]
    place, body = f"{proof}&device={known['device']}", b""
    if known["copy"]:
        sealed = urlopen(f"{link}/kept?{place}").read()  # noqa: S310 - a local test server
        body = root.unseal(sealed.removeprefix(MAGIC))
    answer, cookies = call(f"{link}/copy?{place}", body)
    if is_interrupted:  # the response is lost
        return GuestBrowser(origin, words, "", False)
    if "enter" in answer:
        with closing(HTTPConnection(url.netloc, timeout=60)) as connection:
            fetch = {"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors"}
            connection.request("GET", answer["enter"], headers=fetch)
            cookies = connection.getresponse().headers.get_all("Set-Cookie")
    assert answer["replaces"] == known["device"]
    moved = GuestBrowser(origin, words, "; ".join(one.partition(";")[0] for one in cookies), False)

    def left() -> Any:
        told = moved.get(f"/node/devices/{known['device']}")
        return told.status == 200 and (found := json.loads(told.page))["newest"] and found

    last = wait_for("the newest that was written there", left)
    old, entry = bytes.fromhex(known["device"]), bytes.fromhex(last["id"])
    seal = Revocation.issue(root, old, last["seq"], entry, machine_clock())
    assert moved.post("/node/devices/seal", seal=seal_link(seal)).status < 400
    return moved


def call(
    address: str, body: dict[str, Any] | bytes | None = None, **headers: str
) -> tuple[Any, list[str]]:
    """Call a URL as the page's script would. Return the JSON and the cookies that are set."""
    url = urlsplit(address)
    sent = {"Accept-Language": "en", "Sec-Fetch-Site": "same-origin"}
    if body is not None:
        sent |= {"Origin": f"{url.scheme}://{url.netloc}", "Content-Type": "application/json"}
    sent |= headers
    connection = HTTPConnection(url.netloc, timeout=60)
    try:
        data = json.dumps(body) if isinstance(body, dict) else body
        path = url.path + (f"?{url.query}" if url.query else "")
        connection.request("GET" if body is None else "POST", path, data, sent)
        got = connection.getresponse()
        return json.loads(got.read()), got.headers.get_all("Set-Cookie") or []
    finally:
        connection.close()
