"""Fixtures for testing a feature's commands and pages on two real nodes."""

from tests.node.cli.conftest import pair
from tests.node.web.conftest import browser_pair

__all__ = ["browser_pair", "pair"]
