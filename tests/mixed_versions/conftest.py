"""The former version's sources, for all tests here."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.mixed_versions.former_node import take_out


@pytest.fixture(scope="session")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return take_out("ed8d3b1", tmp_path_factory.mktemp("former") / "sources")
