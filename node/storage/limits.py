"""Limits on batch sizes and delays in the storage layer, each with its reason.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- batching writes and frames ----------------------------------------------------------
TICK_MIN_S: Final = 0.02
"""Shortest interval in seconds over which updates for a peer are batched.

At 50 frames per second each, 40 peers use up the 2,000 frames per second that two cores can write.
"""
SYNC_STALL_S: Final = 1.0
"""Seconds to wait for an announced entry before fetching it from the peer that announced it."""


# --- the writer thread -------------------------------------------------------------------
WRITE_GROUP_RECORDS_MAX: Final = 5000
"""Number of records at which no further queued tasks are added to a transaction.

A larger transaction gains little and delays this device's own appends.
"""

# --- the bulk process --------------------------------------------------------------------
BULK_MIN: Final = 128 * 1024
"""Minimum total size in bytes of frames for which the bulk process is worth the round trip."""

# --- after the commit --------------------------------------------------------------------
BULK_SLICE: Final = 16
"""Number of listings or trades processed between yields to the event loop during bulk sync."""
BULK_PAUSE_S: Final = 0.01
"""Seconds to pause between two slices of `BULK_SLICE`.

The order books may lag seconds behind the ledger, but sync must not wait.
"""
LOAD_SLICE: Final = 256
"""Number of listings or chains loaded at start-up between yields to the event loop."""
