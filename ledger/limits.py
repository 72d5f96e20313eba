"""Local limits shared by several ledger modules, each with its reason.

Limits that peers must agree on are in `protocol.limits`. Sizes are in bytes unless stated
otherwise.
"""

from __future__ import annotations

from typing import Final

from passby.protocol.limits import FRAME_MAX

OUTGOING_MAX: Final = FRAME_MAX
"""Bytes of unsent data at which a sync session stops building frames.

Beyond this limit, pending work is queued as authors rather than as bytes.
"""
VOUCHED_ENTRIES: Final = 2**20
"""Entry quota of a directly vouched author. Enough for years of a shop, about a gigabyte."""
UNVOUCHED_ENTRIES: Final = 64
"""Initial entry quota of an unvouched author. Enough for some offers and a trade or two."""
VOUCHES_MAX: Final = 1024
"""Maximum number of vouches per author that count. Each share is tiny by that point."""
VOUCHES_READ_MAX: Final = 4 * VOUCHES_MAX
"""Maximum number of vouch entries read per author, including retractions.

Otherwise an author who vouches and retracts a million times would make every peer read all of those
entries every second.
"""
STATEMENTS_MAX: Final = 65_536
"""Number of stored root statements above which those from deleted chains are dropped too."""
SPOKEN_CELLS_MAX: Final = 64
"""Maximum number of topic cells remembered per author, keeping the most recently active.

A carrier who travels between towns is active in about a dozen, and each cell costs a row.
"""
FLAGS_READ_MAX: Final = 256
"""Maximum number of flags read per offer, from all authors. More would change no decision."""
POLICY_MAX: Final = 64 * 1024
"""Maximum size of a witness policy file in bytes. Enough for 100 witnesses with comments."""
SAME_NAME_SHOWN: Final = 8
"""Maximum number of look-alike authors or ids to list. An attacker can generate any number."""
