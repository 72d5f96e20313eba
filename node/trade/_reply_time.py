"""Estimates whether a seller is slow to answer requests.

The estimate uses only public entries, and ignores connections and recent requests. It therefore
does not change when the seller leaves home or returns.
"""

from __future__ import annotations

from itertools import islice
from typing import Final

from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import folded_trades
from passby.node.trade.limits import RESPOND_WITHIN_S
from passby.protocol.trade import Trade

_PROMPT_MS: Final = 3 * 3_600_000
_SAMPLE: Final = 3
"""Number of successive requests that a seller must have answered promptly."""


def may_be_slow(chains: Chains, seller: bytes, now_ms: int) -> bool:
    """Return False only if the seller answered promptly up to a week ago."""
    settled_ms = now_ms - RESPOND_WITHIN_S * 1000
    requests = (
        trade
        for trade in chains.trade_index.of_parties([seller])
        if trade.buyer != seller and trade.at_ms < settled_ms
    )
    trades = folded_trades(chains, islice(requests, _SAMPLE), now_ms)
    return sum(_was_prompt(trade, seller) for trade in trades) < _SAMPLE


def _was_prompt(trade: Trade, seller: bytes) -> bool:
    answers = (leg.reserve or leg.declined for leg in trade.legs if leg.lister == seller)
    return any(answer and answer.at_ms - trade.propose.at_ms <= _PROMPT_MS for answer in answers)
