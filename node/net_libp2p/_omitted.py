"""The compiled dependencies of libp2p that `make install` and the release packages leave out."""

import sys
from importlib.util import find_spec
from typing import Final

_MODULES: Final = (
    "coincurve",
    "fastecdsa",
    "fastecdsa.encoding",
    "fastecdsa.encoding.sec1",
    "miniupnpc",
)


def missing_modules() -> list[str]:
    """Return the modules that libp2p imports and that are not installed."""
    missing = (name for name in _MODULES if name.partition(".")[0] not in sys.modules)
    return [name for name in missing if not find_spec(name.partition(".")[0])]
