"""A real node gets and renews its certificate from Pebble, and names the cause when it cannot."""

from __future__ import annotations

import json
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from socketserver import BaseRequestHandler
from typing import Any

import pytest
import trio
from tests.node.features.guest_hosting.acme_network import (
    DIRECTORY,
    DOMAIN,
    Pebble,
    pebble,
    ran_in_private_network,
)
from tests.node.web.browsers import CELL
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.certificate_renewal import CertificateRenewal
from passby.node.features.guest_hosting.hosting_settings import HostingChoices, turn_hosting_on
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import account_key_path, certificate_path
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
def _other_server(port: int, handler: type[BaseRequestHandler]) -> Iterator[None]:
    with HTTPServer(("127.0.0.1", port), handler) as server:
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


async def _first_check(home: Home) -> CertificateRenewal:
    """Run the renewal task without a node until it has finished its first check."""
    renewal = CertificateRenewal(home.path, home.config())
    async with trio.open_nursery() as nursery:
        nursery.start_soon(renewal.run)
        while renewal.is_busy:  # noqa: ASYNC110 - it has no event
            await trio.sleep(0.05)
        nursery.cancel_scope.cancel()
    return renewal


def _check_failures_name_their_cause(home: Home, authority: Pebble) -> None:
    """Try wrong settings without a node, which would restart for each of them."""
    turn_hosting_on(home, HostingChoices("typo.example.org", True, acme_directory=DIRECTORY))
    is_ok, detail, __ = trio.run(_first_check, home).health()
    assert not is_ok
    assert "root certificate" in detail

    turn_hosting_on(home, HostingChoices(acme_ca_file=str(authority.ca_file)))
    renewal = trio.run(_first_check, home)
    assert [finding.kind for finding in renewal.findings] == ["dns"]
    assert renewal.retry_at is not None
    assert renewal.retry_at > datetime.now(UTC)
    restarted = trio.run(_first_check, home)
    assert (restarted.retry_at, restarted._orders.backoff.failures) == (renewal.retry_at, 1)
    assert [finding.kind for finding in restarted.findings] == ["dns"]
    home.change_setting("guests", "off")


def _doctor_passes(node: LocalNode) -> bool:
    (check,) = (check for check in node.get("/v1/doctor")["checks"] if check["name"] == "hosting")
    return bool(check["ok"])


def test_a_certificate_is_obtained_and_renewed_and_each_failure_is_explained(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if ran_in_private_network(request, tmp_path):
        return
    ada = LocalNode(tmp_path / "ada", "Ada", CELL, 4411, machine_clock())
    with pebble(tmp_path) as authority:
        _check_failures_name_their_cause(ada.home, authority)
        ada.start()
        try:
            ada.wait_until_up()
            with _other_server(443, BaseRequestHandler):
                with _other_server(80, BaseHTTPRequestHandler):
                    options = ("--domain", DOMAIN, "--email", "ada@example.org")
                    result = ada.run_command("community", "host", "on", *options)
                output = result.stdout.decode()
                assert result.returncode != 0
                assert f"A different web server answers on port 80 of {DOMAIN}." in output
                assert "Port 80 is in use by another program" in output
                assert not _doctor_passes(ada)
                assert ada.get("/v1/invitation")["url"].startswith("passby://")

                status = _settled(ada)
                assert _kinds(status) == ["port_443", "port_443"], status
                assert "Port 443 is in use by another program" in status["problems"][1]["text"]
                assert _doctor_passes(ada)

            first = wait_for("the gateway on port 443", lambda: _certificate_if_up(authority))
            status = _settled(ada, "/v1/hosting")
            assert (status["state"], status["url"]) == ("ready", f"https://{DOMAIN}"), status
            assert (status["problems"], status["retry_ms"]) == ([], None)
            assert _served_certificate(authority) == first, "a fresh certificate is not replaced"

            plain = HTTPConnection(DOMAIN)
            plain.request("GET", "/board", headers={"Host": "elsewhere.example"})
            assert plain.getresponse().getheader("Location") == f"https://{DOMAIN}/board"
            plain.close()

            link = ada.run_command("invite").stdout.decode().strip()
            assert link.startswith(f"https://{DOMAIN}/hello/")
            assert Invite.parse(link).token

            # A certificate in the last third of its life is replaced, without a restart.
            path = certificate_path(ada.home.path, ada.home.config())
            assert path.stat().st_mode & 0o077 == 0
            write_certificate(tmp_path / "old.pem", tmp_path / "old.key", DOMAIN, days=20)
            path.write_text((tmp_path / "old.key").read_text() + (tmp_path / "old.pem").read_text())
            with pytest.raises(ssl.SSLCertVerificationError):
                _served_certificate(authority)
            assert _settled(ada)["problems"] == []
            assert _served_certificate(authority)["serialNumber"] != first["serialNumber"]
            shown = json.loads(ada.run_command("community", "host", "status", "--json").stdout)
            assert shown["https"]["state"] == "ready"

            # A renewal that fails is notified, once.
            authority_key = account_key_path(ada.home.path, ada.home.config())
            authority_key.unlink()
            authority_key.mkdir()
            path.write_text((tmp_path / "old.key").read_text() + (tmp_path / "old.pem").read_text())
            for _ in range(2):
                assert _kinds(_settled(ada)) == ["storage"]
            (notice,) = (n for n in ada.get("/v1/news")["notices"] if n["kind"] == "hosting")
            assert "couldn't be renewed. It expires on" in notice["text"]

            assert _settled(ada, "/v1/hosting/off")["state"] == "off"
            wait_for("port 443 to close", lambda: _is_free(443))
        finally:
            ada.stop()
            print(ada.home.log_path.read_text()[-4000:])


def _certificate_if_up(authority: Pebble) -> Any:
    with suppress(ConnectionError):
        return _served_certificate(authority)
    return None


def _is_free(port: int) -> bool:
    with suppress(OSError), socket.create_server(("127.0.0.1", port)):
        return True
    return False
