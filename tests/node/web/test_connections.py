"""A malformed request ends only its own connection, and does not flood the log."""

from __future__ import annotations

import socket
import ssl
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import trio
from starlette.responses import Response
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.features.guest_hosting._tunnel.dispatch import Dispatcher
from passby.node.home.tls_certificate import WebCertificate
from passby.node.web import _connections
from passby.node.web.server import PageServer

NAME = "abc.example.org"
BAD_UPGRADE = b"Connection: Upgrade\r\nUpgrade: h2c\r\nHTTP2-Settings: x\r\n"


@pytest.fixture
def certificate(tmp_path: Path) -> WebCertificate:
    write_certificate(tmp_path / "chain", tmp_path / "key", NAME)
    return WebCertificate(tmp_path / "chain", tmp_path / "key")


async def _request(port: int, tls: ssl.SSLContext | None, headers: bytes) -> bytes:
    stream: trio.abc.Stream = await trio.open_tcp_stream("127.0.0.1", port)
    if tls is not None:
        stream = trio.SSLStream(stream, tls, server_hostname=NAME, https_compatible=True)
    response = b""
    with suppress(trio.BrokenResourceError):
        async with stream:
            await stream.send_all(b"GET / HTTP/1.1\r\nHost: a\r\n" + headers + b"\r\n")
            while data := await stream.receive_some():
                response += data
    return response


@pytest.mark.parametrize("kind", ["http", "https", "dispatcher"])
async def test_the_server_outlives_malformed_requests(
    kind: str, certificate: WebCertificate, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    listener, stopped, app = socket.create_server(("127.0.0.1", 0)), trio.Event(), Response("ok")
    port = listener.getsockname()[1]
    tls = None if kind == "http" else ssl.create_default_context(cafile=tmp_path / "chain")
    config = PageServer(None if tls is None else certificate)
    async with trio.open_nursery() as nursery:
        if kind == "dispatcher":
            server = _connections.HttpsServer(app, config, certificate.tls())
            nursery.start_soon(Dispatcher(tmp_path, NAME, server).serve, [listener], stopped)
        else:
            nursery.start_soon(_connections.serve, app, config, [listener], stopped.wait)
        for _ in range(3):
            await _request(port, tls, BAD_UPGRADE)
        assert (await _request(port, tls, b"Connection: close\r\n")).startswith(b"HTTP/1.1 200")
        stopped.set()
    assert caplog.text.count("closed an HTTP connection") == 1


def test_a_non_ascii_server_name_prints_no_traceback(
    certificate: WebCertificate, monkeypatch: pytest.MonkeyPatch
) -> None:
    printed: list[object] = []
    monkeypatch.setattr(sys, "unraisablehook", printed.append)
    hello, incoming = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname=NAME)
    with pytest.raises(ssl.SSLWantReadError):
        client.do_handshake()
    incoming.write(hello.read().replace(b"abc.", b"a\xffc."))
    with pytest.raises(ssl.SSLError):
        certificate.tls().wrap_bio(incoming, ssl.MemoryBIO(), server_side=True).do_handshake()
    assert printed == []
