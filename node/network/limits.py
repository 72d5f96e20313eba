"""Limits and timeouts for streams, gossip, redialling, peer scores and peer selection.

Sizes are in bytes, and durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- streams and requests ----------------------------------------------------------------
STREAM_READ_MAX: Final = 64 * 1024
"""Maximum bytes returned by one stream read. The multiplexer could return megabytes at once."""
STREAMS_PER_PEER_MAX: Final = 64
"""Maximum number of open inbound streams per peer. Sync, trades and gossip need fewer than ten."""
STREAM_STALL_S: Final = 20
"""Seconds that a write waits for a peer to read before the stream is reset."""
STREAM_LINGER_S: Final = 10
"""Seconds to wait for the peer to close a stream after its handler ends, before resetting it."""
ASK_WITHIN_S: Final = 10
"""Timeout in seconds for one request and its response, at either end.

This allows for a network round trip and a sync to disk.
"""

# --- gossip ------------------------------------------------------------------------------
GOSSIP_SEEN_S: Final = 120
"""Seconds for which a gossip message id is cached for deduplication. Copies arrive in seconds."""
GOSSIP_PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers in each gossip rate limiter. The oldest is evicted and reset."""

# --- redialling and shutdown -------------------------------------------------------------
REDIAL_FIRST_S: Final = 0.5
"""Initial delay in seconds before redialling a lost peer. Most outages are brief."""
REDIAL_MAX_S: Final = 60
"""Maximum redial backoff in seconds, so a peer that was off overnight reconnects in a minute."""
NET_EVENTS_MAX: Final = 256
"""Maximum number of unread connect and disconnect events.

Further events are dropped, but `Network.peers()` is always accurate.
"""
LEAVE_WITHIN_S: Final = 1.5
"""Seconds allowed for a graceful network shutdown, after which the sockets are just closed."""

# --- scores ------------------------------------------------------------------------------
SCORE_FLOOD: Final = 2
"""Penalty for each RPC or stream above a peer's limit. Fifty of them disconnect the peer."""
SCORE_REJECT: Final = 10
"""Penalty for sending a rejected gossip message or a malformed RPC."""

# --- peer selection ----------------------------------------------------------------------
NEIGHBOURS_WANTED: Final = 8
"""Target number of connected peers. Losing half still leaves the minimum gossip degree of 4."""
ANCHORS: Final = 2
"""Number of anchors: long-standing peers dialled first after a restart. One may be down."""

# --- reachability ------------------------------------------------------------------------
REACH_BURST: Final = 3
"""Burst size of the per-peer rate limit on dial-back requests."""
