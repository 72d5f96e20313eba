"""The model is downloaded completely or not at all, from a fake hub on loopback."""

from __future__ import annotations

import os
import resource
import ssl
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from tests.node.features.photo_recognition.colour_model import hub_file, weights
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.features.photo_recognition import model_download
from passby.node.features.photo_recognition.image_encoder import Siglip
from passby.node.features.photo_recognition.limits import FETCHED, Failed
from passby.node.features.photo_recognition.model_download import HUB, FetchError, fetch

SOURCE, WHOLE = hub_file()


class Hub(HTTPServer):
    """A fake Hugging Face server that redirects to the model and can truncate responses."""

    data, most, status, knows_ranges, sent = WHOLE, len(WHOLE), 302, True, 0
    script: Iterator[int] = iter(())
    """Overrides for the next responses: an error status, or else how many bytes to send."""


class HubHandler(BaseHTTPRequestHandler):
    """Handles requests for `Hub`, including proxy requests."""

    server: Hub

    def do_GET(self) -> None:
        hub = self.server
        if self.path.endswith("/some/model/resolve/1/model.safetensors"):
            self.send_response(hub.status)
            self.send_header("Location", "/stored")
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            with suppress(OSError):
                self.wfile.write(b"<p>Not this way")
            return
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        most = next(hub.script, hub.most)
        if 400 <= most < 600:
            self.send_response(most)
            self.send_header("Retry-After", "7")
            self.end_headers()
            return
        body = hub.data[first : last + 1] if hub.knows_ranges else hub.data + bytes(2**20)
        self.send_response(206 if hub.knows_ranges else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        hub.sent += len(body[:most])
        with suppress(OSError):
            self.wfile.write(body[:most])

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def hub(monkeypatch: pytest.MonkeyPatch) -> Iterator[Hub]:
    for name in list(os.environ):
        if name.upper().endswith(("_PROXY", "_CA_BUNDLE")) or name.startswith(("HF_", "TRANSF")):
            monkeypatch.delenv(name)
    with Hub(("127.0.0.1", 0), HubHandler) as server:
        monkeypatch.setenv("HF_ENDPOINT", f"http://127.0.0.1:{server.server_port}/")
        serving = threading.Thread(target=server.serve_forever, args=(0.01,))
        serving.start()
        yield server
        server.shutdown()
        serving.join()


@pytest.fixture(autouse=True)
def pauses(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Record the download's pauses instead of waiting."""
    recorded: list[float] = []
    monkeypatch.setattr(model_download, "time", SimpleNamespace(sleep=recorded.append))
    return recorded


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "cache/model.npz"


def failure(file: Path) -> Failed:
    with pytest.raises(FetchError) as raised:
        fetch(file, SOURCE)
    assert not file.exists()
    return Failed(raised.value.args[0])


def is_complete(file: Path) -> bool:
    with np.load(file) as kept:
        same = [np.allclose(Siglip(kept)[name], one) for name, one in weights().items()]
    return all(same) and list(file.parent.iterdir()) == [file]


def test_the_advertised_download_size_is_correct() -> None:
    assert HUB.fetched == FETCHED


@pytest.mark.slow
def test_dropped_connections_and_a_busy_server_are_retried(
    hub: Hub, file: Path, pauses: list[float]
) -> None:
    hub.script = iter([100] * 7 + [0, 429, 408, 503])
    fetch(file, SOURCE)
    assert is_complete(file)
    assert hub.sent == SOURCE.fetched
    assert pauses == [1] * 7 + [2, 7, 8, 8]


@pytest.mark.slow
@pytest.mark.parametrize(("step", "cause"), [(0, Failed.INTERRUPTED), (429, Failed.BUSY)])
def test_a_download_gives_up_after_repeated_failures_and_the_next_attempt_resumes_it(
    hub: Hub, file: Path, step: int, cause: Failed
) -> None:
    hub.script = iter([100, *[step] * 5])
    assert failure(file) is cause
    fetch(file, SOURCE)
    assert is_complete(file)
    assert hub.sent == SOURCE.fetched


@pytest.mark.slow
@pytest.mark.usefixtures("hub")
def test_a_timeout_of_zero_means_the_default(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HF_HUB_DOWNLOAD_TIMEOUT", "0")
    fetch(file, SOURCE)
    assert is_complete(file)


@pytest.mark.slow
def test_a_mirror_without_range_support_works(hub: Hub, file: Path) -> None:
    hub.knows_ranges = False
    fetch(file, SOURCE)
    assert is_complete(file)


@pytest.mark.slow
def test_a_download_with_a_wrong_checksum_fails_and_the_next_attempt_starts_over(
    hub: Hub, file: Path
) -> None:
    hub.data = WHOLE[:-1] + b"\1"
    assert failure(file) is Failed.CHECKSUM
    hub.data = WHOLE
    fetch(file, SOURCE)
    assert is_complete(file)


@pytest.mark.slow
def test_a_web_page_served_instead_of_the_model_is_discarded(hub: Hub, file: Path) -> None:
    hub.status = 200
    assert failure(file) is Failed.REFUSED
    hub.status = 302
    fetch(file, SOURCE)
    assert is_complete(file)


@pytest.mark.usefixtures("hub")
def test_a_disk_error_removes_the_partial_download(file: Path) -> None:
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (SOURCE.fetched - 1, before[1]))
    try:
        assert failure(file) is Failed.DISK
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)
    assert list(file.parent.iterdir()) == []


@pytest.mark.slow
def test_concurrent_downloads_both_reject_a_corrupt_model_and_fetch_a_valid_one_only_once(
    hub: Hub, file: Path
) -> None:
    hub.data = WHOLE[:-1] + b"\1"
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(failure, [file] * 2)) == [Failed.CHECKSUM] * 2
        hub.data, hub.sent = WHOLE, 0
        list(pool.map(fetch, [file] * 2, [SOURCE] * 2))
    assert is_complete(file)
    assert hub.sent == SOURCE.fetched


def test_each_failure_is_reported_with_its_cause(
    hub: Hub, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hub.status = 403
    assert failure(file) is Failed.REFUSED
    hub.status = 404
    assert failure(file) is Failed.NOT_FOUND
    assert failure(file.with_suffix(".part") / "model.npz") is Failed.DISK
    monkeypatch.setenv("HF_ENDPOINT", "no address")
    assert failure(file) is Failed.UNREACHED
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(file.parent / "missing.pem"))
    assert failure(file) is Failed.CA_BUNDLE
    monkeypatch.setenv("TRANSFORMERS_OFFLINE", "1")
    assert failure(file) is Failed.OFFLINE
    monkeypatch.delenv("TRANSFORMERS_OFFLINE")
    monkeypatch.setenv("HF_HUB_OFFLINE", "true")
    assert failure(file) is Failed.OFFLINE


@pytest.mark.slow
def test_the_http_proxy_is_used(hub: Hub, file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with Hub(("127.0.0.1", 0), HubHandler) as deaf:
        monkeypatch.setenv("HF_ENDPOINT", f"http://127.0.0.1:{deaf.server_port}")
        monkeypatch.setenv("HTTP_PROXY", f"http://127.0.0.1:{hub.server_port}")
        fetch(file, SOURCE)
    assert is_complete(file)


@pytest.mark.slow
@pytest.mark.parametrize("variable", ["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE"])
def test_a_custom_certificate_is_trusted_once_configured(
    hub: Hub, file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    write_certificate(tmp_path / "chain", tmp_path / "key", "localhost")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "chain", tmp_path / "key")
    hub.socket = context.wrap_socket(hub.socket, server_side=True)
    monkeypatch.setenv("HF_ENDPOINT", f"https://127.0.0.1:{hub.server_port}")
    assert failure(file) is Failed.CERTIFICATE
    with monkeypatch.context() as patch:  # a directory is searched, and this one has no match
        patch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path))
        assert failure(file) is Failed.CERTIFICATE
    monkeypatch.setenv(variable, str(tmp_path / "chain"))
    fetch(file, SOURCE)
    assert is_complete(file)
