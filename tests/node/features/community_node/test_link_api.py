"""The advice that an operator and a newcomer get about a community link, with real daemons."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, unconnected_pair
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Neighbour, Neighbour]]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("no_proxy", "*")
        with unconnected_pair(tmp_path_factory.mktemp("link"), "Hub", "Bo") as both:
            yield both


@pytest.fixture
def untrusted_url(tmp_path: Path) -> Iterator[str]:
    """Yield the URL of a TLS server whose certificate nobody trusts."""
    write_certificate(tmp_path / "chain.pem", tmp_path / "key.pem", "localhost")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(tmp_path / "chain.pem", tmp_path / "key.pem")

    def serve() -> None:
        with suppress(OSError):
            while True:
                with server.accept()[0] as client, suppress(OSError):
                    context.wrap_socket(client, server_side=True).close()

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=serve)
        thread.start()
        yield f"https://127.0.0.1:{server.getsockname()[1]}"
        server.shutdown(socket.SHUT_RDWR)
        thread.join()


def test_an_invalid_certificate_is_not_blamed_on_the_router_or_the_connection(
    nodes: tuple[Neighbour, Neighbour], untrusted_url: str, capsys: Capture
) -> None:
    hub, bo = nodes
    opened = hub.run_json(capsys, "street", "open", untrusted_url, f"{untrusted_url}/second")
    problems = {problem["kind"]: problem["text"] for problem in opened["problems"]}
    assert "certificate is for this name" in problems["unreachable"]
    assert "routers" not in problems["unreachable"]
    assert "trusted_proxies" in problems["no_trusted_proxy"]

    with pytest.raises(LocalError, match="Tried 2 addresses, and none worked") as raised:
        Client(Home(bo.path), "").call("POST", "/v1/join", body={"address": opened["link"]})
    assert "its certificate is not valid" in raised.value.hint


def test_the_community_poster_tells_newcomers_where_to_get_the_installer(
    nodes: tuple[Neighbour, Neighbour], capsys: Capture
) -> None:
    hub, _bo = nodes
    hub.run_json(capsys, "street", "open", "127.0.0.1")
    origin, cookie = open_sign_in_link(Client(Home(hub.path), "").call("POST", "/v1/page")["link"])
    poster = http_request(origin, "/street/poster", Cookie=cookie).page
    assert "Ask Hub for the installer." in poster
    assert "send it to your computer" in poster
    poster = http_request(origin, "/street/poster?source=%3Cb%3EFlat+2", Cookie=cookie).page
    assert "Get it here: &lt;b&gt;Flat 2" in poster


def test_turning_on_a_community_node_warns_if_autostart_cannot_be_enabled(
    nodes: tuple[Neighbour, Neighbour],
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))  # no systemctl
    monkeypatch.setenv("HOME", str(tmp_path))
    assert "Could not enable autostart" in nodes[0].run_text(capsys, "street", "on")


def test_community_on_warns_if_lingering_is_refused(
    nodes: tuple[Neighbour, Neighbour],
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    for program, status in (("systemctl", 0), ("loginctl", 1)):
        (tmp_path / program).write_text(f"#!/bin/sh\nexit {status}\n")
        (tmp_path / program).chmod(0o755)
    for name in ("PATH", "HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setattr("passby.node.features.autostart._lingering._LINGERING_USERS", tmp_path)
    assert "sudo loginctl enable-linger" in nodes[0].run_text(capsys, "community", "on")
    checks = Client(Home(nodes[0].path), "").call("GET", "/v1/doctor")["checks"]
    assert "autostart" in {check["name"] for check in checks}


def test_doctor_recognises_a_node_that_listens_only_for_websockets(
    nodes: tuple[Neighbour, Neighbour], capsys: Capture
) -> None:
    _hub, bo = nodes
    bo.run_json(capsys, "config", "set", "listen", "/ip4/127.0.0.1/tcp/0/ws")
    bo.down()
    assert bo.up()[0] == 0
    checks = Client(Home(bo.path), "").call("GET", "/v1/doctor")["checks"]
    (reach,) = (check for check in checks if check["name"] == "reach")
    assert "only WebSocket connections" in reach["detail"]
