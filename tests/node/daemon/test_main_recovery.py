"""The daemon rebuilds a damaged ledger whenever it has to, but never in a tight loop."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path
from typing import Any, cast

import pytest

from passby.ledger.schema import LedgerDamagedError, damaged
from passby.ledger.store_sqlite import SqliteStore
from passby.node.daemon import main
from passby.node.home.data_directory import Home


@pytest.mark.parametrize(("run_s", "rebuilds", "gives_up"), [(1, 1, True), (86_400, 3, False)])
def test_a_ledger_damaged_again_is_rebuilt_only_if_the_node_ran_long_enough_in_between(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, run_s: int, rebuilds: int, gives_up: bool
) -> None:
    home, runs = Home(tmp_path), list[None]()
    SqliteStore(home.database_path).close()

    def run_until_damaged(*_arguments: object, **_options: object) -> bool:
        runs.append(None)
        if len(runs) <= 3:
            raise damaged(home.database_path, "a bad page")
        return False

    monkeypatch.setattr(main, "_run", run_until_damaged)
    monkeypatch.setattr(main, "monotonic", lambda: run_s * len(runs))
    unused = cast("Any", None)
    with pytest.raises(LedgerDamagedError, match="a bad page") if gives_up else nullcontext():
        main._run_with_recovery(home, unused, unused, (), (), runtime=unused)
    assert len(list(tmp_path.glob("passby.db.damaged-?"))) == rebuilds
