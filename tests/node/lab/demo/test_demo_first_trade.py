"""The demo opens on a pending request, and accepting it completes the user's first trade."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.lab.bench.web_latency import Browser
from passby.node.lab.demo import InteractiveTrade
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def test_the_demos_home_page_shows_a_trade_request_that_settles_once_accepted(
    tmp_path: Path,
) -> None:
    told: list[str] = []
    newcomer = InteractiveTrade(tmp_path, told.append, step_s=0.05)
    try:
        for node in newcomer.nodes:
            node.start()
        trade = newcomer.ask()
        page = Browser(newcomer.robin).get("/")[1].decode()
        assert "Plum jam" in page
        assert trade in page
        newcomer.robin.post(f"/v1/trades/{trade}/accept")
        newcomer.robin.wait_for_state(trade, "SETTLED")
        wait_for("its last word", lambda: told and "settled" in told[-1])
    finally:
        newcomer.end()
        for node in newcomer.nodes:
            node.stop()
