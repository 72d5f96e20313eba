"""Publishing to ntfy: logins, addresses, proxies and retries, against a local HTTP server."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import trio
import trio.testing

from passby.node.features.push import ntfy
from passby.node.features.push.ntfy import NtfySender, tell_topic
from passby.node.home.config import Config
from passby.node.notifications.notice_store import Notice, notification_payload

PAYLOAD = notification_payload([Notice("a" * 16, "ask", "Bo asks for “Ladder”.", 1)])


class Server(HTTPServer):
    """Records requests, and responds with `statuses` and then with 200."""

    def __init__(self, host: str) -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, 0), Handler)
        self.statuses: list[int] = []
        self.requests: list[tuple[str, dict[str, str]]] = []

    def config(self, auth: str | None = None) -> Config:
        topic = f"http://127.0.0.1:{self.server_port}/kitchen"
        return Config(name="Ann", cell="881969c9b7fffff", ntfy=topic, ntfy_auth=auth)


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.path, dict(self.headers)))
        self.send_response(self.server.statuses.pop(0) if self.server.statuses else 200)
        self.end_headers()

    def do_CONNECT(self) -> None:
        self.do_POST()

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def serving(host: str) -> Iterator[Server]:
    with Server(host) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    for name in list(os.environ):
        if name.upper().endswith("_PROXY"):
            monkeypatch.delenv(name)
    with serving("127.0.0.1") as running:
        yield running


@pytest.mark.parametrize(
    ("auth", "header"), [("tk_abc", "Bearer tk_abc"), ("ann:pw", "Basic YW5uOnB3"), (None, None)]
)
async def test_configured_ntfy_credentials_are_sent_in_the_authorization_header(
    server: Server, auth: str | None, header: str | None
) -> None:
    assert await NtfySender(lambda: None, list).send(server.config(auth), PAYLOAD) is None
    assert server.requests[0][1].get("Authorization") == header


async def test_an_invalid_ntfy_topic_name_is_reported_without_contacting_the_server(
    server: Server,
) -> None:
    assert "A-Z" in str(await tell_topic(f"http://127.0.0.1:{server.server_port}/küche", "Hi"))
    assert not server.requests


@pytest.mark.system
async def test_ipv6_loopback_is_reached() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 loopback")
    with serving("::1") as server:
        assert await tell_topic(f"http://[::1]:{server.server_port}/kitchen", "Hi") is None


async def test_the_ntfy_servers_second_ip_address_is_tried_if_the_first_refuses_the_connection(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolve = socket.getaddrinfo

    def two_addresses(host: str, port: int, *_: object, **__: object) -> list[object]:
        hosts = ["127.0.0.2", "127.0.0.1"] if host == "ntfy.test" else [host]
        return [found for ip in hosts for found in resolve(ip, port, type=socket.SOCK_STREAM)]

    monkeypatch.setattr(socket, "getaddrinfo", two_addresses)
    assert await tell_topic(f"http://ntfy.test:{server.server_port}/kitchen", "Hi") is None


async def test_a_proxy_is_used_except_for_loopback(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("HTTP_PROXY", "HTTPS_PROXY"):
        monkeypatch.setenv(name, f"http://ann:pw@127.0.0.1:{server.server_port}")
    server.statuses = [200, 407]
    assert await tell_topic("http://ntfy.test/kitchen", "Hi") is None
    assert "407" in str(await tell_topic("https://ntfy.test/kitchen", "Hi"))
    assert await tell_topic(f"http://127.0.0.1:{server.server_port}/kitchen", "Hi") is None
    assert [(path, sent.get("Proxy-Authorization")) for path, sent in server.requests] == [
        ("http://ntfy.test:80/kitchen", "Basic YW5uOnB3"),
        ("ntfy.test:443", "Basic YW5uOnB3"),
        ("/kitchen", None),
    ]


async def test_only_a_transient_failure_is_retried(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ntfy, "RETRY_PAUSES_S", (0, 0, 0))
    recovered, retry_checks = trio.Event(), list[None]()
    sender = NtfySender(lambda: None, recovered.set)
    server.statuses = [403, 429, 503]

    def has_unseen() -> bool:
        retry_checks.append(None)
        return True

    async with trio.open_nursery() as nursery:
        nursery.start_soon(sender.run, server.config, int, bool, has_unseen)
        assert "ntfy_auth" in str(await sender.send(server.config(), PAYLOAD))
        await trio.testing.wait_all_tasks_blocked()
        assert not retry_checks
        assert "429" in str(await sender.send(server.config(), PAYLOAD))
        await recovered.wait()
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    assert len(server.requests) == 4


async def test_a_retry_keeps_the_link_of_a_route_notification(server: Server) -> None:
    sender = NtfySender(lambda: "https://home.test", lambda: None)
    server.statuses = [503]
    payload = notification_payload([Notice("b" * 16, "route", "On your way: “Flour”.", 1)])
    assert await sender.send(server.config(), payload) is not None
    for _ in range(2):
        await sender._retry(server.config)
    links = [headers["Click"] for _, headers in server.requests]
    assert links == [f"https://home.test/news/{'b' * 16}"] * 2
