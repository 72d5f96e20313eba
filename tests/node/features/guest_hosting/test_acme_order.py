"""ACME responses that Pebble (the ACME test server) never sends, from a fake authority."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding
from tests.node.web.browsers import CELL
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.features.guest_hosting.acme_order import Cause, OrderError, order_certificate
from passby.node.features.guest_hosting.certificate_renewal import CertificateRenewal
from passby.node.home.config import Config
from passby.node.home.guest_address import certificate_path


class Authority(HTTPServer):
    """Responds to GET with `status` and the body in `bodies` for the first path segment."""

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.status = 200
        self.bodies: dict[str, bytes] = {}
        chain, key = folder / "chain.pem", folder / "key.pem"
        write_certificate(chain, key, "localhost")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(chain, key)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server_port}/"
        self.config = Config(
            name="Ada",
            cell=CELL,
            guests="127.0.0.1:4490",
            guests_domain="market.example.org",
            acme_directory=self.url,
            acme_agreed=self.url,
            acme_ca_file=str(chain),
        )


class Handler(BaseHTTPRequestHandler):
    server: Authority

    def do_GET(self) -> None:
        body = self.server.bodies[self.path.split("/")[1]]
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Retry-After", "7200")
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def authority(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Authority]:
    monkeypatch.setenv("no_proxy", "*")
    with Authority(tmp_path) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize("body", [b"<p>Welcome</p>", b"{}", b"[]", b"7"])
def test_a_response_that_is_not_acme_is_reported_as_a_problem_with_the_authority(
    tmp_path: Path, authority: Authority, body: bytes
) -> None:
    authority.bodies[""] = body
    with pytest.raises(OrderError) as raised:
        order_certificate(tmp_path, authority.config, {})
    assert raised.value.cause is Cause.UNREACHABLE


def test_a_rate_limit_carries_its_retry_after(tmp_path: Path, authority: Authority) -> None:
    authority.status, authority.bodies[""] = 429, b'{"detail": "too many new orders"}'
    with pytest.raises(OrderError) as raised:
        order_certificate(tmp_path, authority.config, {})
    assert (raised.value.cause, raised.value.detail) == (Cause.RATE_LIMIT, "too many new orders")
    assert timedelta(hours=1) < raised.value.retry_after <= timedelta(hours=2)


def write_fresh_certificate(path: Path) -> None:
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string("CN=market.example.org")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 7, now, now + timedelta(90))
    issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key())
    certificate = builder.add_extension(issuer, critical=False).sign(key, hashes.SHA256())
    path.parent.mkdir(parents=True)
    path.write_bytes(certificate.public_bytes(Encoding.PEM))


@pytest.mark.parametrize(("days", "is_due"), [(-2, True), (58, False), (None, False)])
async def test_a_renewal_window_suggested_by_the_acme_server_can_make_renewal_due_early(
    tmp_path: Path, authority: Authority, days: int | None, is_due: bool
) -> None:
    write_fresh_certificate(certificate_path(tmp_path, authority.config))
    start = datetime.now(UTC) + timedelta(days or 0)
    window = {"start": start.isoformat(), "end": (start + timedelta(1)).isoformat()}
    authority.bodies = {
        "": json.dumps({"renewalInfo": f"{authority.url}ari"}).encode(),
        "ari": json.dumps({"suggestedWindow": window}).encode() if days else b"<p>Error</p>",
    }
    assert await CertificateRenewal(tmp_path, authority.config)._orders.is_due() is is_due
