"""A pair of connected nodes, shared by the CLI tests."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from tests.node.cli.neighbours import Pair, connected_pair


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    """Yield Anna's and Bo's running nodes, connected to each other."""
    with connected_pair(tmp_path_factory.mktemp("p"), "Anna", "Bo") as both:
        yield both
