"""A daemon that has served its pages has not loaded the large modules that it does not need."""

import socket
from pathlib import Path

import pytest
from h2.connection import H2Connection
from h2.events import ResponseReceived

from passby.node.clock import machine_clock
from passby.node.lab.bench.harness import CELL, LOT
from passby.node.lab.bench.startup_time_and_memory import _show_pages
from passby.node.lab.demo.local_cluster import LocalNode, free_ports

UNUSED = {
    *("PIL", "asyncio", "babel", "hpack", "numpy.ma", "sqlite_utils", "urllib.request"),
    *("google.protobuf.text_format", "libp2p.rcmgr.manager", "numpy._core._add_newdocs"),
    *("passby.node.features.imports.readers", "passby.node.nlu.parser"),
}


@pytest.mark.long
@pytest.mark.e2e
def test_unused_modules_are_loaded_only_on_demand(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = LocalNode(tmp_path / "ada", "ada", CELL, *free_ports(1), machine_clock())
    try:
        node.start()  # the first run needs sqlite-utils to create the databases
        node.wait_until_up()
        node.stop()
        monkeypatch.setenv("PYTHONPROFILEIMPORTTIME", "1")
        node.start("passby")  # a new interpreter, not a fork of the preloaded one
        node.wait_until_up()
        node.post("/v1/lots", {"lots": [LOT]})
        _show_pages(node)
        log = node.home.log_path.read_text()
        loaded = {line.rpartition("|")[2].strip() for line in log.splitlines()}
        assert {"trio", "jinja2"} <= loaded
        assert UNUSED & loaded == set()

        assert node.post("/v1/read", {"words": "sell my ladder for 5 euros", "steps": True})["lot"]
        assert http2_status(node.home.socket_path) == b"200"
    finally:
        node.stop()


def http2_status(path: Path) -> bytes | None:
    connection = H2Connection()
    connection.initiate_connection()
    headers = {":method": "GET", ":scheme": "http", ":authority": "localhost", ":path": "/v1/id"}
    connection.send_headers(1, list(headers.items()), end_stream=True)
    with socket.socket(socket.AF_UNIX) as stream:
        stream.connect(str(path))
        stream.sendall(connection.data_to_send())
        while data := stream.recv(4096):
            for event in connection.receive_data(data):
                if isinstance(event, ResponseReceived):
                    return dict(event.headers)[b":status"]
    return None
