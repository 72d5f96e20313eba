"""A real node gets and renews its certificate from Pebble, and names the cause when it cannot."""

from __future__ import annotations

import json
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
from tests.node.features.guest_hosting.acme_network import (
    DIRECTORY,
    DOMAIN,
    Pebble,
    pebble,
    ran_in_private_network,
)
from tests.node.web.browsers import CELL
from tests.node.web.own_certificate import write_certificate

from passby.node.clock import machine_clock
from passby.node.home.guest_address import certificate_path
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.trust.invite_link import Invite
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


def _settled(node: LocalNode, path: str = "/v1/hosting/check", **body: object) -> Any:
    """Send a request, and return the hosting status once the node has acted on it."""
    node.post(path, body)

    def status() -> Any:
        with suppress(LocalError):  # restarting
            result = node.get("/v1/hosting")
            return result["state"] not in {"starting", "restart_needed"} and result
        return None

    return wait_for("the hosting status", status)


def _kinds(status: Any) -> list[str]:
    return [problem["kind"] for problem in status["problems"]]


@contextmanager
def _other_web_server(port: int) -> Iterator[None]:
    with HTTPServer(("127.0.0.1", port), BaseHTTPRequestHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def _served_certificate(authority: Pebble) -> Any:
    with (
        socket.create_connection((DOMAIN, 443)) as connection,
        authority.client_context().wrap_socket(connection, server_hostname=DOMAIN) as secure,
    ):
        return secure.getpeercert()


def _check_failures_name_their_cause(ada: LocalNode, authority: Pebble) -> None:
    choices = {"domain": "typo.example.org", "agree_tos": True, "acme_directory": DIRECTORY}
    status = _settled(ada, "/v1/hosting", **choices)
    assert (status["state"], _kinds(status)) == ("failed", ["authority"])
    assert "root certificate" in status["problems"][0]["text"]

    status = _settled(ada, "/v1/hosting", acme_ca_file=str(authority.ca_file))
    assert _kinds(status) == ["dns"], status
    assert status["retry_ms"] > machine_clock()
    assert ada.get("/v1/invitation")["url"].startswith("passby://"), "no certificate, no promise"

    _settled(ada, "/v1/hosting/off")
    with _other_web_server(80):
        result = ada.run_command("community", "host", "on", "--domain", DOMAIN)
    assert result.returncode != 0
    assert f"A different web server answers on port 80 of {DOMAIN}." in result.stdout.decode()
    assert "Port 80 is in use by another program" in result.stdout.decode()


def test_a_certificate_is_obtained_and_renewed_and_each_failure_is_explained(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if ran_in_private_network(request, tmp_path):
        return
    ada = LocalNode(tmp_path / "ada", "Ada", CELL, 4411, machine_clock())
    with pebble(tmp_path) as authority:
        ada.start()
        try:
            ada.wait_until_up()
            _check_failures_name_their_cause(ada, authority)

            status = _settled(ada)
            assert (status["state"], status["url"]) == ("ready", f"https://{DOMAIN}"), status
            assert (status["problems"], status["retry_ms"]) == ([], None)
            first = _served_certificate(authority)
            _settled(ada)
            assert _served_certificate(authority) == first, "a fresh certificate is not replaced"

            plain = HTTPConnection(DOMAIN)
            plain.request("GET", "/board", headers={"Host": "elsewhere.example"})
            assert plain.getresponse().getheader("Location") == f"https://{DOMAIN}/board"
            plain.close()

            link = ada.run_command("invite").stdout.decode().strip()
            assert link.startswith(f"https://{DOMAIN}/hello/")
            assert Invite.parse(link).token

            # A certificate in the last third of its life is replaced when the node next looks.
            path = certificate_path(ada.home.path, ada.home.config())
            assert path.stat().st_mode & 0o077 == 0
            write_certificate(tmp_path / "old.pem", tmp_path / "old.key", DOMAIN, days=20)
            path.write_text((tmp_path / "old.key").read_text() + (tmp_path / "old.pem").read_text())
            with pytest.raises(ssl.SSLCertVerificationError):
                _served_certificate(authority)
            _settled(ada, "/v1/hosting/off")
            wait_for("port 443 to close", lambda: _is_free(443))
            with _other_web_server(443):
                status = _settled(ada, "/v1/hosting", email="ada@example.org")
                assert _kinds(status) == ["port_443", "port_443"], status
                assert "Port 443 is in use by another program" in status["problems"][1]["text"]
            assert _settled(ada)["problems"] == []
            assert _served_certificate(authority)["serialNumber"] != first["serialNumber"]
            shown = json.loads(ada.run_command("community", "host", "status", "--json").stdout)
            assert shown["https"]["state"] == "ready"
        finally:
            ada.stop()
            print(ada.home.log_path.read_text()[-4000:])


def _is_free(port: int) -> bool:
    with suppress(OSError), socket.create_server(("127.0.0.1", port)):
        return True
    return False
