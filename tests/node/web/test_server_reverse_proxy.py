"""The web UI behind a real nginx that terminates TLS, in common configurations."""

from __future__ import annotations

import os
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPResponse
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from tests.node.web.browsers import CELL
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.clock import machine_clock
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = pytest.mark.e2e

NAME = "home.test"
SETUPS = {
    "as it comes": "",
    "with HTTP/1.1": "proxy_http_version 1.1;",
    "with the host": "proxy_set_header Host $host;",
    "as the manual says": "proxy_set_header Host $http_host; client_max_body_size 64m;",
}
SERVER = """server {{
    listen 127.0.0.1:{port} ssl;
    location / {{ proxy_pass http://127.0.0.1:{pages}; {setup} }}
}}"""
NGINX = """daemon off; master_process off; pid nginx.pid; events {{}}
http {{
    access_log off; ssl_certificate chain.pem; ssl_certificate_key key.pem;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
    uwsgi_temp_path temp; scgi_temp_path temp;
    {servers}
}}"""


class ProxiedNode:
    """A node behind nginx, which listens on one port for each proxy configuration under test.

    Browsers know only the port in the node's public URL.
    """

    def __init__(self, folder: Path) -> None:
        listen, pages, guests, *ports = free_ports(3 + 2 * len(SETUPS))
        self.folder, self.host = folder, f"{NAME}:8443"
        self.ports = dict(zip(SETUPS, ports, strict=False))
        self.guest_ports = dict(zip(SETUPS, ports[len(SETUPS) :], strict=True))
        self.home = LocalNode(folder / "a", "Anna", CELL, listen, machine_clock())
        text, link = self.home.home.config_path.read_text(), f"https://{self.host}"
        settings = {"page_home": f"127.0.0.1:{pages}", "guests": f"127.0.0.1:{guests}"}
        for name, value in {**settings, "page_link": link, "guests_link": link}.items():
            text = with_value(text, name, value)
        self.home.home.write_config(text)
        write_certificate(folder / "chain.pem", folder / "key.pem", NAME)
        servers = [
            SERVER.format(port=port, pages=behind, setup=SETUPS[name])
            for behind, each in ((pages, self.ports), (guests, self.guest_ports))
            for name, port in each.items()
        ]
        (folder / "nginx.conf").write_text(NGINX.format(servers="\n".join(servers)))

    @contextmanager
    def ask(self, port: int, line: str, body: str = "", **headers: str) -> Iterator[HTTPResponse]:
        """Send a request and yield the response as soon as its headers have arrived."""
        sent = {"Host": self.host, "Content-Length": str(len(body)), **headers}
        sent["Content-Type"] = "application/x-www-form-urlencoded"
        trusting = ssl.create_default_context(cafile=self.folder / "chain.pem")
        raw = socket.create_connection(("127.0.0.1", port), 60)
        with trusting.wrap_socket(raw, server_hostname=NAME) as link:
            lines = [f"{line} HTTP/1.1", *map(": ".join, sent.items()), "", body]
            link.sendall("\r\n".join(lines).encode())
            with closing(HTTPResponse(link)) as answer:
                answer.begin()
                yield answer


def _listens(port: int) -> bool:
    with socket.socket() as tried:
        return tried.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def proxied(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProxiedNode]:
    program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        pytest.skip("nginx is missing; `make test-deps` installs it")
    proxied = ProxiedNode(tmp_path_factory.mktemp("n"))
    words = [program, "-p", str(proxied.folder), "-c", "nginx.conf", "-e", "log"]
    with subprocess.Popen(words) as nginx:
        proxied.home.start()
        try:
            proxied.home.wait_until_up()
            wait_for("nginx", lambda: all(map(_listens, proxied.guest_ports.values())))
            yield proxied
        finally:
            nginx.terminate()
            proxied.home.stop()


@pytest.mark.parametrize("setup", SETUPS)
def test_forms_are_accepted_and_events_are_not_buffered(proxied: ProxiedNode, setup: str) -> None:
    port, link = proxied.ports[setup], proxied.home.post("/v1/page", {"scope": "whole"})["link"]
    with proxied.ask(port, f"GET {urlsplit(link).path}") as entered:
        cookie = entered.headers["Set-Cookie"].partition(";")[0]
    with proxied.ask(port, "GET /live", Cookie=cookie) as news:
        assert news.readline().startswith(b"retry:")
    for origin, status in ((f"https://{proxied.host}", 303), ("https://other.test", 403)):
        with proxied.ask(port, "POST /rules", "words=low", Cookie=cookie, Origin=origin) as sent:
            assert sent.status == status


@pytest.mark.parametrize("setup", SETUPS)
def test_guest_pages_accept_only_their_own_origin(proxied: ProxiedNode, setup: str) -> None:
    def page(origin: str) -> str:
        with proxied.ask(proxied.guest_ports[setup], "POST /rules", Origin=origin) as sent:
            return "" if sent.status == 502 else sent.read().decode()

    assert "from another website" in wait_for(
        "the guests' pages", lambda: page("https://other.test")
    )
    assert "from another website" not in page(f"https://{proxied.host}")
