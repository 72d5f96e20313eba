"""Fixtures for testing a feature's commands and pages on two real nodes."""

from tests.node.cli.conftest import pair
from tests.node.web.conftest import both

__all__ = ["both", "pair"]
