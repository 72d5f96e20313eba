"""Simulates an overloaded node without generating load."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import trio

from passby.node.storage.batching import TICK_MAX_S, BatchPace
from passby.node.storage.chains import Chains


def fall_behind(pace: BatchPace) -> None:
    """Make the node appear overloaded, by driving its batching interval to the maximum."""
    while pace.tick_s < TICK_MAX_S:
        pace.woke(late_s=TICK_MAX_S)


def slow_down(chains: Chains, transaction_s: float) -> list[Sequence[Any]]:
    """Delay each ledger write by `transaction_s`. Return a live list of the write batches."""
    write, transactions = chains._storage.write, []

    async def write_slowly(tasks: Sequence[Any]) -> None:
        transactions.append(tasks)
        await trio.sleep(transaction_s)
        await write(tasks)

    chains._storage.write = write_slowly
    fall_behind(chains.pace)
    return transactions
