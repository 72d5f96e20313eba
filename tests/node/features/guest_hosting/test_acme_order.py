"""A directory URL that leads to something other than a certificate authority."""

from __future__ import annotations

import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL
from tests.node.web.own_certificate import write_certificate

from passby.node.features.guest_hosting.acme_order import Cause, OrderError, order_certificate
from passby.node.home.config import Config


@pytest.mark.parametrize("body", [b"<p>Welcome</p>", b"{}", b"[]", b"7"])
def test_a_response_that_is_not_acme_is_reported_as_a_problem_with_the_authority(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, body: bytes
) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    monkeypatch.setenv("no_proxy", "*")
    chain, key = tmp_path / "chain.pem", tmp_path / "key.pem"
    write_certificate(chain, key, "localhost")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain, key)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        url = f"https://127.0.0.1:{server.server_port}/"
        config = Config(
            name="Ada",
            cell=CELL,
            guests_domain="market.example.org",
            acme_directory=url,
            acme_agreed=url,
            acme_ca_file=str(chain),
        )
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            with pytest.raises(OrderError) as raised:
                order_certificate(tmp_path, config, {})
        finally:
            server.shutdown()
    assert raised.value.cause is Cause.UNREACHABLE
