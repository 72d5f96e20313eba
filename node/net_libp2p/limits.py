"""Resource limits for libp2p connections, streams, gossip and relaying.

Sizes are in bytes, and durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- connections -------------------------------------------------------------------------
CONNECTIONS_MAX: Final = 128
"""Maximum number of libp2p connections.

Each costs about 100 kB and some gossip traffic, and a neighbourhood needs only a few dozen.
"""
HANDSHAKES_PER_ADDRESS_MAX: Final = 16
"""Maximum number of concurrent inbound handshakes from one IPv4 address or IPv6 subnet.

At the limit, a new handshake cancels the oldest.
"""
DIAL_S: Final = 10
"""Timeout in seconds for a dial and its handshake. Short, so that failures are reported soon."""
PEER_ID_MAX: Final = 63
"""Maximum length of a peer id in characters. RSA ids have 46, and Ed25519 ids have 52."""

# --- streams -----------------------------------------------------------------------------
STREAM_NEGOTIATE_S: Final = 10
"""Timeout in seconds for negotiating a stream's protocol, which takes one round trip."""

# --- gossip ------------------------------------------------------------------------------
GOSSIP_RPC_MAX: Final = 64 * 1024
"""Maximum size in bytes of one pubsub RPC from a peer, which bounds the messages in it."""

# --- relaying ----------------------------------------------------------------------------
RELAY_CIRCUITS_PER_SOURCE_MAX: Final = 8
"""Maximum number of circuits that one peer may open through this relay.

This is a sixteenth of the total, so that no single peer can exhaust the relay.
"""
