"""Limits for invites and witnesses, each with its reason.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- invites -----------------------------------------------------------------------------
INVITE_ADDRESSES_MAX: Final = 8
"""Maximum number of addresses in an invite, so that its QR code can still be scanned."""

# --- this node as a witness --------------------------------------------------------------
WITNESS_CHAINS_MAX: Final = 128
"""Maximum number of chains that this node cosigns within `WITNESS_CHAIN_S`: a street's devices.

At the limit, a stranger's chain gives up its place to that of a vouched author.
"""

# --- requesting cosignatures -------------------------------------------------------------
QUORUM_RETRY_FIRST_S: Final = 0.25
"""Seconds before the first retry of a request to witnesses.

By then, sync has usually delivered the entries to them.
"""
QUORUM_RETRY_MAX_S: Final = 5
"""Maximum seconds between retries of a request to witnesses."""
