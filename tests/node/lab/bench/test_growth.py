"""The growth benchmark, on one very small shop."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.lab.bench import growth
from passby.node.lab.bench.growth_ledger import Size
from passby.node.lab.bench.growth_nodes import Release, prepare
from passby.node.lab.bench.growth_user import ShopUser
from passby.node.lab.bench.growth_workload import Scenario

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_the_growth_benchmark_records_timings_only_for_successful_actions(tmp_path: Path) -> None:
    size, release = Size(own_listings=3, foreign_listings=4, trades=5), Release.current()
    prepared = prepare(tmp_path, release, size, lambda _line: None)

    def command(name: str, *arguments: str, has_effect: bool = True) -> Scenario:
        def play(user: ShopUser) -> None:
            user.command(name, *arguments, check=lambda: has_effect)

        return Scenario("single", name, play)

    scenarios = [
        command("status", "status"),
        command("refused", "close", "ffffffff"),
        command("no effect", "status", has_effect=False),
        Scenario("single", "missing", lambda user: user.open("missing", "/no-such-page")),
        *growth._select(["edit pages"]),
    ]
    with growth._shops({size: prepared}, release, tmp_path) as (user,):
        trades = user.shop.get("/v1/trades")["trades"]
        assert [trade["state"] for trade in trades] == ["SETTLED"] * size.trades
        errors = [growth._play(scenario, user) for scenario in scenarios]
        timed = list(user.samples)

        attempts = []

        def fail_second(user: ShopUser) -> None:
            user.open("works", "/state")
            attempts.append(user)
            user.open("broken", "/no-such-page")

        broken = [Scenario("single", "broken", fail_second)]
        _groups, repeated = growth._play_runs([user], broken, 3, lambda _line: None)

    assert (list(repeated), len(attempts), len(user.samples["works"])) == (["broken"], 1, 3)
    failed = [error.action for error in errors if error and not error.is_skipped]
    assert failed == ["refused", "no effect", "missing"]
    assert timed == ["status", "page: edit form", "post: edit", "post: restock"]
    (status,) = user.samples["status"]
    assert 0 < status.request_s < status.took_s
    assert status.route.startswith("GET /v1/")
