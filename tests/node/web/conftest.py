"""Two connected nodes and their browsers, created once per test module."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL, Browser

from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports


@pytest.fixture(scope="module")
def browser_pair(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[tuple[Browser, Browser]]:
    """Yield browsers for Anna's and Bo's connected nodes.

    If the test module defines STARTED_BY, the nodes are started through the module that it names.
    """
    folder, now_ms = tmp_path_factory.mktemp("w"), time.time_ns() // 1_000_000
    homes = [
        LocalNode(Path(folder) / name, name, CELL, port, now_ms)
        for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
    ]
    for home in homes:
        text = home.home.config_path.read_text()
        home.home.write_config(with_value(text, "page_home", "127.0.0.1:0"))
    try:
        for home in homes:
            home.start(*getattr(request.module, "STARTED_BY", ()))
        for home in homes:
            home.wait_until_up()
        anna, bo = homes
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        yield Browser(anna), Browser(bo)
    finally:
        for home in homes:
            home.stop()
