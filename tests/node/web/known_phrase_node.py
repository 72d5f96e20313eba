"""A node whose recovery phrase is known to the test."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.node.web.browsers import CELL

from passby.node.api.client import Client
from passby.node.home.initialize import create_home
from passby.node.lab.demo.local_cluster import LocalNode, free_ports


class Person(NamedTuple):
    """A node and its recovery phrase."""

    node: LocalNode
    words: str


@contextmanager
def running_node(folder: Path, name: str, *module: str) -> Iterator[Person]:
    """Run a node with a known recovery phrase. `module` is passed to `LocalNode.start`."""
    now_ms = time.time_ns() // 1_000_000
    node = LocalNode(folder / f"{name}-0", name, CELL, *free_ports(1), now_ms)
    node.home, words = create_home(folder / name, node.home.config(), now_ms=now_ms)
    node.client = Client(node.home, "passby up")
    node.start(*module)
    try:
        node.wait_until_up()
        yield Person(node, words)
    finally:
        node.stop()
