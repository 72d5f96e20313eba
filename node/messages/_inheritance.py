"""Decides who receives the mail of a revoked device: its owner's remaining devices."""

from __future__ import annotations

from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import speaks_for


def receives_for(chains: Chains, device: bytes, addressee: bytes) -> bool:
    """Return whether `device` is a message's addressee, or has inherited its mail."""
    is_revoked = addressee in chains.sealed
    return device == addressee or (is_revoked and speaks_for(chains, device, [addressee]))
