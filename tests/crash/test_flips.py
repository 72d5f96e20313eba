"""Bit flips and torn pages are detected and repaired from a peer. See flips.py."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from tests.crash.flips import check
from tests.crash.ledger_repair import Case, RepairedNode, contents, findings

from passby.node.storage.repair import mend


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Case]:
    made = Case(tmp_path_factory.mktemp("flips"))
    yield made
    made.peer.close()


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1000, 1020))
def test_a_ledger_damaged_at_a_random_place_is_repaired_from_a_peer(case: Case, seed: int) -> None:
    check(case, seed)


@pytest.mark.slow
def test_repairing_a_healthy_ledger_changes_nothing(case: Case) -> None:
    path = case.killed("sound")
    mended = mend(path)
    assert mended.salvaged.unreadable == 0
    healed = RepairedNode(path, case.own)
    assert contents(healed.store) == case.whole
    assert healed.writer.refusal is None
    healed.close()


def test_a_repair_keeps_an_unchanged_copy_of_the_damaged_database(case: Case) -> None:
    path = case.killed("kept")
    damaged = path.read_bytes()[:5000]
    path.write_bytes(damaged)
    first, second = mend(path), mend(path)
    assert first.kept.read_bytes() == damaged
    assert second.kept != first.kept


def test_a_node_that_lost_its_own_chain_refuses_appends_until_it_is_resynced(case: Case) -> None:
    path = case.killed("alone")
    path.write_bytes(b"")
    path.with_name(path.name + "-wal").unlink()
    mend(path)
    node = RepairedNode(path, case.own)
    assert node.writer.refusal is not None
    assert node.sync_from(case.peer) > 0
    assert node.writer.refusal is None
    node.close()


@pytest.mark.slow
def test_a_ledger_with_a_truncated_write_ahead_log_refuses_appends_until_it_is_resynced(
    case: Case,
) -> None:
    for at in (0, 31, 32, 4000, 5000, case.sizes["-wal"] // 2, case.sizes["-wal"] - 1):
        path = case.killed(f"cut-{at}")
        log = path.with_name(path.name + "-wal")
        log.write_bytes(log.read_bytes()[:at])
        node = RepairedNode(path, case.own)
        own = node.store.head(case.own)
        whole = case.whole[case.own][0]
        assert (node.writer.refusal is None) == (own == whole)
        node.sync_from(case.peer)
        assert node.writer.refusal is None
        assert contents(node.store) == case.whole
        node.close()


@pytest.mark.slow
def test_a_damaged_chain_is_truncated_and_fetched_again_while_the_node_runs(case: Case) -> None:
    path = case.killed("running")
    node = RepairedNode(path, case.own)
    store = node.store
    for number, (author, (head, *_)) in enumerate(case.whole.items()):
        place = store._number(author) << 32 | head.seq // 2
        column = ("raw", "carried")[number % 2]
        (found,) = store._fetch_row(f"SELECT {column} FROM entries WHERE place = ?", (place,))  # noqa: S608
        flipped = bytearray(found or b"\x01")
        flipped[len(flipped) // 2] ^= 4
        store._db.execute(f"UPDATE entries SET {column} = ? WHERE place = ?", (flipped, place))  # noqa: S608
    assert findings(path) != case.said
    for author, (head, *_) in case.whole.items():
        left = node.writer.quarantine(author)
        assert left is None or left.seq < head.seq
    assert node.writer.refusal is not None
    node.sync_from(case.peer)
    assert node.writer.refusal is None
    assert contents(store) == case.whole
    node.close()
    assert findings(path) == case.said
