"""The export of a pruned ledger gets the same verdict as the ledger."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.node.features.audit.copies import Capture, append, passby_json
from tests.node.features.audit.test_export_reader import exported, saved
from tests.node.storage.test_prune import ADA, GONE, WITNESS, cosigned, old_chain, uncosigned

from passby.ledger.checkpoint import WitnessKey
from passby.ledger.merkle import BLOCK
from passby.ledger.store_sqlite import SqliteStore
from passby.protocol.entry import encode_record
from passby.protocol.keys import SigningKey


@pytest.fixture(scope="module")
def database(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("pruned") / "passby.db"
    with closing(SqliteStore(path)) as store:
        for start in range(0, len(ADA.records), BLOCK):
            append(store, ADA.records[start : start + BLOCK])
        store.keep_checkpoint(cosigned())
        store.prune(ADA.public, GONE)
    return path


def audited(capsys: Capture, path: Path, directory: Path, witness: WitnessKey = WITNESS) -> Any:
    policy = directory / "policy.txt"
    policy.write_text(f"witness carl {witness.verifier}\nquorum carl\n")
    return passby_json(capsys, "audit", path, "--policy", policy)


@pytest.mark.slow
def test_the_audit_trusts_pruned_entries_only_if_the_witness_policy_is_satisfied(
    tmp_path: Path, capsys: Capture, database: Path
) -> None:
    lines = exported(capsys, database)
    export = saved(tmp_path / "export", lines)
    assert exported(capsys, export) == lines
    report = audited(capsys, export, tmp_path)
    assert report == audited(capsys, database, tmp_path)
    assert (report["exit"], report["trusted"]) == (0, 3 * BLOCK)

    report = passby_json(capsys, "audit", export)
    assert report == passby_json(capsys, "audit", database)
    assert (report["exit"], "--policy" in report["findings"][0]["remedy"]) == (3, True)

    report = audited(capsys, export, tmp_path, WitnessKey(SigningKey(b"\x08" * 32)))
    assert (report["exit"], "(missing: carl)" in report["findings"][0]["text"]) == (3, True)


@pytest.mark.slow
def test_a_pruned_export_is_incomplete_if_truncated_and_verified_if_joined_to_a_full_one(
    tmp_path: Path, capsys: Capture, database: Path
) -> None:
    lines = exported(capsys, database)
    for kept in (BLOCK - 1, BLOCK, len(lines) - 1):
        report = audited(capsys, saved(tmp_path / "export", lines[:kept]), tmp_path)
        assert (report["exit"], report["missing"]) == (3, len(ADA.records) - kept)
    whole = [{"record": encode_record(record).hex()} for record in ADA.records]
    report = audited(capsys, saved(tmp_path / "export", lines + whole), tmp_path)
    assert (report["exit"], report["trusted"], report["verified"]) == (0, 0, len(ADA.records))


@pytest.mark.slow
def test_audit_reports_damage_if_an_exports_checkpoint_or_block_hash_was_altered(
    tmp_path: Path, capsys: Capture, database: Path
) -> None:
    first, *rest = exported(capsys, database)
    pruned = first["pruned"]
    for fields in (
        {"checkpoint": 7},
        {"checkpoint": first["checkpoint"].replace("\n1033\n", "\n1032\n")},
        {"checkpoint": uncosigned(old_chain("bea", 0)).encode().decode()},
        {"pruned": pruned | {"blocks": pruned["blocks"] | {"512": "00" * 32}}},
        {"pruned": pruned | {"blocks": {"256": "00" * 32}}},
        {"pruned": pruned | {"blocks": {"512": "00"}}},
    ):
        report = audited(capsys, saved(tmp_path / "export", [first | fields, *rest]), tmp_path)
        assert report["exit"] == 2, fields


def test_a_chain_that_ends_before_its_signed_checkpoint_is_incomplete(
    tmp_path: Path, capsys: Capture, database: Path
) -> None:
    first, *rest = exported(capsys, database)[:10]
    del first["pruned"]
    lowered = first | {"extent": first["extent"] | {"last_seq": 10}}
    removed = {key: value for key, value in first.items() if key != "extent"}
    for line in (lowered, removed):
        report = audited(capsys, saved(tmp_path / "export", [line, *rest]), tmp_path)
        assert (report["exit"], report["missing"]) == (3, cosigned().head.size - 10)
