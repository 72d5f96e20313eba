"""Real nodes behind NAT get certificates and serve their web apps through a tunnel server."""

from __future__ import annotations

import json
import socket
import ssl
from contextlib import ExitStack, closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import pytest
from tests.node.features.guest_hosting.acme_network import DOMAIN
from tests.node.features.guest_hosting.tunnel.community import (
    PUBLIC,
    Community,
    MemberNode,
    community,
    ran_in_lab,
)
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e
IDLE_CONNECTIONS = 500


class Phone(NamedTuple):
    host: str
    trust: ssl.SSLContext
    cookie: str = ""

    def request(self, path: str, method: str = "GET", **headers: str) -> tuple[int, str, str]:
        """Return the status, the `Set-Cookie` header and the body."""
        with closing(HTTPSConnection(self.host, timeout=60, context=self.trust)) as connection:
            defaults = {"Cookie": self.cookie, "Origin": f"https://{self.host}"}
            connection.request(method, path, headers=defaults | headers)
            response = connection.getresponse()
            return response.status, response.getheader("Set-Cookie", ""), response.read().decode()

    def status(self, path: str = "/trades", method: str = "GET", **headers: str) -> int | None:
        """Return the HTTP status, or None if the connection is closed without a certificate."""
        with suppress(ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError):
            return self.request(path, method, **headers)[0]
        return None


def _sign_in(world: Community, member: MemberNode) -> Phone:
    link = urlsplit(member.post("/v1/page", {"scope": "away", "name": "Phone"})["link"])
    assert (link.scheme, link.netloc) == ("https", member.host)
    phone = Phone(member.host, world.authority.client_context())
    status, cookie, _ = phone.request(link.path)
    assert (status, cookie.startswith("__Host-passby-")) == (303, True)
    return phone._replace(cookie=cookie.partition(";")[0])


def _notification_links(node: LocalNode) -> list[str]:
    notices = node.get("/v1/news")["notices"]
    return [notice["link"] for notice in notices if notice["kind"] == "hosting"]


def _approve(world: Community) -> None:
    """A trusted member needs no approval, but one who joined by the community link does."""
    for member in (world.bo, world.cleo):
        world.request_tunnel(member)
    assert world.bo.wait_for_tunnel("ready")["url"] == f"https://{world.bo.host}"
    assert world.cleo.wait_for_tunnel("pending")["url"] is None
    with pytest.raises(LocalError, match="isn't set up yet"):
        world.cleo.post("/v1/page", {"scope": "away"})
    assert _notification_links(world.ada) == ["/hosting/tunnels"]
    cleo_id = world.cleo.host.partition(".")[0]
    listed = world.ada.run_command("community", "host", "tunnels").stdout.decode()
    assert f"{cleo_id}  Cleo: Waiting for your approval" in listed
    approved = world.ada.run_command("community", "host", "tunnels", "--approve", cleo_id, "--json")
    assert {member["state"] for member in json.loads(approved.stdout)["members"]} == {"approved"}
    world.cleo.wait_for_tunnel("ready")


def _check_access(world: Community, bo: Phone, cleo: Phone) -> None:
    for path in ("/", "/offer", "/routes", "/messages", "/things", "/profile", "/invite"):
        status, _, page = bo.request(path)
        assert (status, 'href="/node' in page) == (200, False), path
    for path in ("/node", "/node/words", "/node/copy", "/node/phone", "/node/phone/away"):
        assert bo.status(path) == 403, path
    assert str(world.bo.home.path) not in bo.request("/invite")[2]
    cookies = "; ".join([bo.cookie, *(f"planted{n}={'x' * 4000}" for n in range(40))])
    assert bo.status(Cookie=cookies) == 200
    assert Phone(DOMAIN, bo.trust, cookies).status("/kept") == 200
    assert bo.status(Host="127.0.0.1:4480") == 403
    forwarded = 'by=_passby;proto=https;host="evil.example"'
    assert "data-device" not in bo.request("/", Forwarded=forwarded)[2]
    local_link = urlsplit(world.bo.post("/v1/page")["link"])
    assert bo._replace(cookie="").status(local_link.path) == 401
    assert world.bo.get("/v1/invitation")["page"].startswith(f"https://{bo.host}/hello/")

    name, _, token = bo.cookie.partition("=")
    assert bo.status(Cookie=f"{name}={cleo.cookie.partition('=')[2]}") == 401
    assert bo.status(Cookie=f"{name.removeprefix('__Host-')}={token}") == 401
    assert bo.status("/sign-out", "POST", Origin=f"https://{cleo.host}") == 403
    assert bo.status("/people/seal%0A", "POST") == 403
    assert bo.status("/resume", "POST", Cookie="") == 401
    assert bo.status() == 200


def _flood(world: Community, phone: Phone, source: str, *, sends_hello: bool) -> None:
    with ExitStack() as held:
        for _ in range(IDLE_CONNECTIONS):
            plain = held.enter_context(socket.create_connection((PUBLIC, 443), 60, (source, 0)))
            if sends_hello:
                hello = ssl.MemoryBIO()
                tls = phone.trust.wrap_bio(ssl.MemoryBIO(), hello, server_hostname=phone.host)
                with suppress(ssl.SSLWantReadError):
                    tls.do_handshake()
                plain.sendall(hello.read())
        if source == PUBLIC and sends_hello:  # a late flood connection may evict the phone's
            wait_for("the phone", lambda: phone.status() == 200)
        else:
            assert phone.status() == 200
        assert Phone(DOMAIN, phone.trust).status("/kept") == 200
    for node in (world.ada, world.bo):
        assert {peer["score"] for peer in node.get("/v1/peers")["peers"]} == {0}
        assert "banned" not in node.home.log_path.read_text()


def _renew_after_restarts(world: Community, folder: Path) -> None:
    (stored,) = world.bo.home.path.rglob(f"{world.bo.host}.pem")
    write_certificate(folder / "chain", folder / "key", world.bo.host, days=1)
    expiring = (folder / "key").read_text() + (folder / "chain").read_text()
    stored.write_text(expiring)
    world.bo.home.change_setting("acme_ca_file", str(folder / "chain"))
    world.bo.start()
    world.bo.wait_until_up()
    wait_for("the warning", lambda: _notification_links(world.bo) == ["/node/phone/away"])
    world.bo.stop()
    world.bo.home.change_setting("acme_ca_file", str(world.authority.ca_file))
    world.ada.stop()
    for node in (world.ada, world.bo):
        node.start()
    wait_for("the renewal", lambda: stored.read_text() != expiring)


def test_web_apps_of_approved_members_behind_nat_are_reachable_through_the_tunnel_server(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if ran_in_lab(request, tmp_path):
        return
    with community(tmp_path) as world:
        _approve(world)
        bo, cleo = _sign_in(world, world.bo), _sign_in(world, world.cleo)
        _check_access(world, bo, cleo)
        _flood(world, bo, "127.0.0.9", sends_hello=False)
        _flood(world, bo, "127.0.0.9", sends_hello=True)
        _flood(world, bo, PUBLIC, sends_hello=True)

        world.ada.post(f"/v1/hosting/tunnels/{cleo.host.partition('.')[0]}", {"approve": False})
        assert cleo.status() is None
        assert world.cleo.wait_for_tunnel("refused")["url"] is None

        world.bo.stop()
        assert bo.status() is None
        _renew_after_restarts(world, tmp_path)
        wait_for("the tunnel after both restarts", lambda: bo.status() == 200)

        (joined,) = world.cleo.get("/v1/communities")["communities"]
        world.cleo.post("/v1/communities/leave", {"peer_id": joined["peer_id"]})
        assert world.cleo.get("/v1/tunnel")["state"] == "off"
        assert world.cleo.get("/v1/passes")["passes"] == []
        for node in (world.ada, world.bo, world.cleo):
            assert "Traceback" not in node.home.log_path.read_text()
