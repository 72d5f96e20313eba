"""An auditor with a copy of the ledger lists a trade, verifies it and locates an alteration."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

import pytest
from tests.node.features.audit.copies import Capture, Market, alter, alter_zoe, passby, passby_json

from passby.node.cli import run

BREAK_SIGNATURE = "UPDATE entries SET raw = CAST(zeroblob(8) || substr(raw, 9) AS BLOB)"


@pytest.mark.slow
def test_the_commands_in_the_audit_guide_work_with_only_a_copy_of_the_database_file(
    tmp_path: Path, capsys: Capture
) -> None:
    market = Market()
    path, proof = market.write(tmp_path / "passby.db"), tmp_path / "trade.proof"
    good = market.write(tmp_path / "good.db")
    path.write_bytes(path.read_bytes().replace(b"honey", b"money"))

    trade = passby_json(capsys, "ledger", "trades", "--from", path)
    assert trade["id"] == market.deal.propose.id.hex()
    assert trade["offers"][0]["seller"] == market.deal.offers[0].author.hex()
    assert passby(capsys, "audit", path, "--trade", trade["id"][:8])[0] == 0
    assert passby(capsys, "proof", trade["id"][:8], "--from", path, "--out", proof)[0] == 0
    assert passby_json(capsys, "audit", proof)["state"] == trade["state"]
    assert passby_json(capsys, "ledger", "trades", "--from", proof) == trade

    code, output = passby(capsys, "audit", path)
    assert code == 2
    assert output.splitlines()[:2] == [
        (
            f"local data corrupt: Zoë ({market.zoe.public.hex()[:8]}) #3: payload hash mismatch:"
            " the content of entry 3 was altered"
        ),
        "  Get a new copy. If it is damaged too, its owner should run “passby doctor --repair”",
    ]
    original = ("ledger", "log", "--author", "zoe", "--before", 4, "--limit", 1, "--from")
    assert passby_json(capsys, *original, good)["payload"] == {"a": "honey"}
    assert "Damaged entries may be missing" in passby(capsys, *original, path)[1]


def test_every_signature_is_checked_unless_the_audit_is_quick(
    tmp_path: Path, capsys: Capture
) -> None:
    market = Market()
    path, proof = market.write(tmp_path / "passby.db"), tmp_path / "lot.proof"
    alter_zoe(path, 4, BREAK_SIGNATURE)
    finding = passby_json(capsys, "audit", path)["findings"][0]
    assert (finding["author_name"], finding["seqs"]) == ("Zoë", [4])
    assert finding["text"] == "the signature of entry 4 is invalid"
    assert passby(capsys, "audit", path, "--quick")[0] == 0
    offer = market.zoe.records[3].entry.id.hex()
    code, output = passby(capsys, "proof", offer, "--from", path, "--out", proof)
    assert (code, "no proof was written" in output, proof.exists()) == (74, True, False)


def test_audit_reports_incomplete_not_damaged_for_a_signature_already_marked_as_invalid(
    tmp_path: Path, capsys: Capture
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter_zoe(path, 4, BREAK_SIGNATURE + ", checked = 2")
    assert passby(capsys, "audit", path)[0] == 3


def test_audit_reports_damage_if_a_chain_head_has_an_impossibly_large_sequence_number(
    tmp_path: Path, capsys: Capture
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter(path, "UPDATE authors SET seq = 0x7FFFFFFFFFFFFFFF WHERE number = 3")
    assert passby(capsys, "audit", path)[0] == 2


def test_audit_reports_damage_if_a_row_number_in_the_authors_table_is_out_of_range(
    tmp_path: Path, capsys: Capture
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter(path, "UPDATE authors SET number = 0x100000000 WHERE number = 3")
    assert passby(capsys, "audit", path)[0] == 2


def test_audit_reports_damage_at_an_entry_whose_stored_payload_was_emptied(
    tmp_path: Path, capsys: Capture
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter_zoe(path, 3, "UPDATE entries SET carried = x''")
    report = passby_json(capsys, "audit", path)
    assert (report["exit"], report["findings"][0]["seqs"]) == (2, [3])


def test_the_repair_command_that_audit_suggests_names_the_damaged_data_directory(
    tmp_path: Path, capsys: Capture
) -> None:
    home = tmp_path / "my node"
    assert run(["--home", str(home), "init", "--at", "52.375,4.884", "--name", "A", "--yes"]) == 0
    capsys.readouterr()
    alter(Market().write(home / "passby.db"), "UPDATE lots SET remaining = 500")
    remedy = passby_json(capsys, "audit", home)["findings"][0]["remedy"]
    assert shlex.split(remedy)[-4:] == ["doctor", "--repair", "--home", str(home)]


def test_the_proof_command_that_audit_suggests_exports_evidence_of_the_misbehaviour(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    market = Market()
    market.deal.handover(1)
    market.deal.release(1)
    (finding,) = passby_json(capsys, "audit", market.write(tmp_path / "a b.db"))["findings"]
    seller = market.deal.listers[0].chain[-1]
    assert (finding["author"], seller.seq in finding["seqs"]) == (seller.author.hex(), True)
    monkeypatch.chdir(tmp_path)
    words = shlex.split(finding["remedy"])
    assert passby(capsys, *words[words.index("proof") :])[0] == 0
    assert passby(capsys, "audit", "evidence.proof")[0] == 1


def test_audit_explains_why_it_refuses_a_path_that_is_not_a_ledger_export_or_bundle(
    tmp_path: Path, capsys: Capture
) -> None:
    (tmp_path / "notes.txt").write_text("hello")
    os.mkfifo(tmp_path / "pipe")
    for name, reason in (
        ("notes.txt", "is not a ledger database, an export or a proof bundle"),
        ("pipe", "is not a regular file"),
        ("absent", f"Could not read {tmp_path / 'absent'}"),
        (".", f"Could not read {tmp_path / 'passby.db'}"),
    ):
        code, output = passby(capsys, "audit", tmp_path / name)
        assert (code, reason in output) == (74, True), output
