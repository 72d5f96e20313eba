"""The stored form of acknowledged recalls."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace
from typing import cast

from passby.node.trade.recall_guard import RecallGuard
from passby.protocol.errors import Recall
from passby.protocol.trade import Trade, TradeState

STORED = """[
  "q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6sBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ==",
  "q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6v+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/g=="
]
"""
"""A `recalls.json` in its first format. Do not update it: add another sample."""
LOT, OTHER_LOT = b"\xab" * 32, b"\xcd" * 32
ACKNOWLEDGED, UNSEEN = ["01" * 32, "fe" * 32], "77" * 32


class _ThreeRecalls:
    """A fake recall source that gives every offer two acknowledged recalls and a new one."""

    def offer_recalls(self, lot: bytes) -> list[Recall]:
        return [
            Recall(id=recall, lot=lot.hex(), name="Jam", warning="Glass.", is_makers_word=True)
            for recall in (*ACKNOWLEDGED, UNSEEN)
        ]

    def needs_history(self, _lot: bytes) -> bool:
        return False

    async def fetch_history(self, _lot: bytes) -> None:
        raise AssertionError


def _open(path: Path) -> RecallGuard:
    guard = RecallGuard(path, lambda: None)
    guard.source = _ThreeRecalls()
    return guard


def _unacknowledged(path: Path, lot: bytes) -> list[str]:
    trade = SimpleNamespace(state=TradeState.RESERVED, legs=[SimpleNamespace(lot=lot)])
    return [recall["id"] for recall in _open(path).unacknowledged(cast("Trade", trade))]


def test_stored_recall_acknowledgements_apply_only_to_their_own_offer(tmp_path: Path) -> None:
    path = tmp_path / "recalls.json"
    path.write_text(STORED)
    assert _unacknowledged(path, LOT) == [UNSEEN]
    assert _unacknowledged(path, OTHER_LOT) == [*ACKNOWLEDGED, UNSEEN]


def test_stored_recall_acknowledgements_survive_a_rewrite_of_the_file(tmp_path: Path) -> None:
    path = tmp_path / "recalls.json"
    path.write_text(STORED)
    _open(path).require([OTHER_LOT], [*ACKNOWLEDGED, UNSEEN])
    assert json.loads(path.read_text())[:2] == json.loads(STORED)
    assert _unacknowledged(path, OTHER_LOT) == []
