"""Runs passby, imitating an old seller who does not support private purchases.

This applies only to offers whose description is `OLDER`.
"""

from __future__ import annotations

import sys
from typing import Any
from unittest.mock import patch

from msgspec.structs import replace

from passby.node.cli import run
from passby.node.market import listing

OLDER = "Edited on an older device"

if __name__ == "__main__":
    encode = listing._encode_checked

    def encode_older(lot: Any) -> bytes:
        return encode(replace(lot, private_buyers=0) if lot.text == OLDER else lot)

    with patch.object(listing, "_encode_checked", encode_older):
        sys.exit(run(sys.argv[1:]))
