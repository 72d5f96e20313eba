"""Manifest of the email feature."""

from typing import Final

from passby.node.manifest import Manifest

FEATURE: Final = Manifest(package=__package__)
