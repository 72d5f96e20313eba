"""A real-time micro-marketplace with nobody in the middle."""

from passby.node import import_aliases

import_aliases.install()
