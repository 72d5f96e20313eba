"""Deadlines for the steps of a trade, and limits on the node's automatic trading.

Sizes are in bytes, and the names of durations include their unit.
"""

from __future__ import annotations

from typing import Final

# --- deadlines of a trade ----------------------------------------------------------------
PROPOSE_SKEW_MAX_S: Final = 120
"""Maximum seconds by which a proposal's timestamp may be ahead of the seller's clock.

Later proposals are refused, because prices can depend on time.
"""
RESPOND_WITHIN_S: Final = 7 * 24 * 3600
"""Default number of seconds that a seller has to answer a proposal. They may be away for days."""
NODE_ANSWERS_WITHIN_S: Final = 120
"""Seconds that a seller has to answer an automatic proposal, where no person is involved.

Saved searches use this deadline when they buy automatically, except for recurring orders.
"""
HANDOVER_GRACE_S: Final = 15 * 60
"""Seconds added to the end of a pickup window, so that a buyer who is late can still collect."""

# --- monitoring open trades --------------------------------------------------------------
TRADES_WATCHED_MAX: Final = 10_000
"""Maximum number of this device's open trades to monitor.

Each takes 200 bytes of memory, and about a millisecond to check when it is due.
"""
LOT_SETTLES_S: Final = 1
"""Seconds to wait after an offer's stock changes before checking whether the offer is gone.

An edit consists of several entries, and the replacement offer may arrive slightly later.
"""

# --- prices, rules and swaps -------------------------------------------------------------
ASKED_TOLD_MAX: Final = 64
"""Maximum number of buyers with pending proposals who are sent a quote when an offer is edited.

Each quote is a message that must be stored, and anyone can send a proposal.
"""
QUOTE_FOR_S: Final = RESPOND_WITHIN_S
"""Default validity of a quote in seconds. The buyer needs as long to answer as a seller."""
RULES_MAX: Final = 64
"""Maximum number of rules of each kind in rules.toml. Every proposal is checked against each."""

# --- automatic purchases by saved searches -----------------------------------------------
TAKES_A_DAY_MAX: Final = 50
"""Maximum number of trades per day that a `[[take]]` rule may propose.

Buying more than this is commercial in scale, and should be decided by a person.
"""
