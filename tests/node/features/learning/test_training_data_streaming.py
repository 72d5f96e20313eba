"""Training from market history that stays in a file instead of being loaded into memory."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from passby.node.features.learning.trained_models import learn
from passby.node.features.learning.training_data import COLUMNS, DAY_MS, History, MarketEventType


def test_training_from_a_history_file_counts_repeated_requests_once_a_day(tmp_path: Path) -> None:
    now_ms, days = 1_800_000_000_123, 40
    rows = np.zeros(2 * days, COLUMNS)
    # The first and the last moment of each day.
    rows["at_ms"] = [
        now_ms - day * DAY_MS + at for day in range(days, 0, -1) for at in (0, DAY_MS - 1)
    ]
    rows["deed"], rows["price"] = MarketEventType.ASKED, np.nan
    history = History(rows, ["food/jam"], [], [b"me"], [1], "")
    history.save(tmp_path / "history.npz")
    history.leave_in(tmp_path / "history.npz")
    assert not history.rows.flags.owndata
    assert history.rows.tobytes() == rows.tobytes()
    assert len(learn(history, now_ms, [b"me"])[0].own) == days
