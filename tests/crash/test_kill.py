"""No acknowledged entry is lost when an appending process is killed repeatedly.

Set CRASH_ROUNDS=200 for the nightly run, like `python -m tests.crash.kill`.
"""

from __future__ import annotations

import os
import random
from pathlib import Path

import pytest
from tests.crash.kill import Victim, run_until_killed

from passby.ledger.store_sqlite import SqliteStore

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def rounds() -> int:
    return int(os.environ.get("CRASH_ROUNDS", "6"))


def test_no_acknowledged_entry_is_lost_to_sigkill_while_appending_and_syncing(
    tmp_path: Path, rounds: int
) -> None:
    victim = Victim(tmp_path, random.Random())
    for _ in range(rounds):
        # The next round starts from the files that this one left, including their logs.
        victim.round()
    victim.finish()


def test_derived_tables_after_a_kill_equal_those_rebuilt_from_the_entries(tmp_path: Path) -> None:
    path = tmp_path / "ledger.db"
    run_until_killed(path, 40)
    store = SqliteStore(path)
    tables = ("lots", "reserves", "requests", "proposes", "trades", "vouches", "authors")

    def derived_tables() -> list[object]:
        return [store._all(f"SELECT * FROM {table} ORDER BY 1, 2") for table in tables]  # noqa: S608

    left = derived_tables()
    store.rebuild()
    assert derived_tables() == left
    store.close()
