"""An export is audited like a database, and the audit reports which line was altered."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.ledger.test_audit_roots import ANNA, forked
from tests.node.features.audit.copies import Capture, Market, alter_zoe, append, passby, passby_json

from passby.ledger.store_sqlite import SqliteStore
from passby.protocol.entry import Record, encode_record, parse_entry

SAMPLE = Path(__file__).with_name("export_sample.ndjson")
"""An export of a real trade, as written by the first release with decoded fields."""


def exported(capsys: Capture, database: Path) -> list[dict[str, Any]]:
    code, output = passby(capsys, "ledger", "export", "--from", database)
    assert (code, output.isascii()) == (0, True)
    return [json.loads(line) for line in output.splitlines()]


def saved(path: Path, lines: list[dict[str, Any]]) -> Path:
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return path


@pytest.mark.parametrize(
    "rewrite",
    [
        lambda text: text.encode(),
        lambda text: text.replace("\n", "\r\n").encode("utf-16"),
        lambda text: text.replace("\n", "\n\n").rstrip().encode("utf-8-sig"),
        lambda text: text.encode("utf-8-sig") * 2,
        lambda text: "\n".join(reversed(text.splitlines())).encode(),
        lambda text: "\n".join(
            json.dumps({"record": json.loads(line)["record"]}) for line in text.splitlines()
        ).encode(),
    ],
    ids=["stored", "powershell", "editor", "concatenated", "reversed", "without-decoded-fields"],
)
def test_the_sample_export_passes_an_audit_after_being_reformatted_or_reencoded(
    tmp_path: Path, capsys: Capture, rewrite: Callable[[str], bytes]
) -> None:
    path = tmp_path / "export"
    path.write_bytes(rewrite(SAMPLE.read_text()))
    report = passby_json(capsys, "audit", path)
    assert (report["exit"], report["verified"], report["chains"], report["trades"]) == (0, 9, 2, 1)


def test_a_ledger_with_an_erased_payload_exports_and_audits_the_same_as_its_export(
    tmp_path: Path, capsys: Capture
) -> None:
    market = Market()
    database = market.write(tmp_path / "passby.db")
    with closing(SqliteStore(database)) as store:
        store.erase_payload(market.zoe.records[2].entry.id)
    lines = exported(capsys, database)
    path = saved(tmp_path / "export", lines)
    assert exported(capsys, path) == lines
    assert passby_json(capsys, "audit", path) == passby_json(capsys, "audit", database)
    offer = next(line for line in lines if line["id"] == market.zoe.records[3].entry.id.hex())
    assert (offer["details"]["remaining"], offer["details"]["lot_seq"]) == (5, 4)


def test_an_export_includes_the_entries_that_follow_a_missing_entry(
    tmp_path: Path, capsys: Capture
) -> None:
    market = Market()
    database = market.write(tmp_path / "passby.db")
    alter_zoe(database, 3, "DELETE FROM entries")
    lines = [
        line for line in exported(capsys, database) if line["author"] == market.zoe.public.hex()
    ]
    assert [line["seq"] for line in lines] == [1, 2, 4, 5, 6]


def test_entries_after_a_long_gap_are_verified(tmp_path: Path, capsys: Capture) -> None:
    zoe = Market().zoe
    zoe.append_entry(200, seq=4_000_000_000)
    path = saved(tmp_path / "export", [{"record": encode_record(one).hex()} for one in zoe.records])
    report = passby_json(capsys, "audit", path)
    assert (report["exit"], report["verified"], report["missing"]) == (3, 7, 4_000_000_000 - 7)


@pytest.mark.parametrize(
    ("field", "change", "text"),
    [
        ("payload", lambda _: {"a": "money"}, "differs from its signed record in: payload"),
        ("at_ms", lambda at_ms: at_ms + 1, "differs from its signed record in: at_ms"),
        ("author", lambda _: "00" * 32, "differs from its signed record in: author"),
        ("record", lambda text: text.replace(b"honey".hex(), b"money".hex()), "payload hash"),
        ("record", lambda text: text[:150] + "0000" + text[154:], "hash mismatch on line"),
        ("record", lambda text: text[:4] + "0000" + text[8:], "in: signature"),
        ("record", lambda text: text[:-1], "malformed record"),
        ("record", lambda text: text + "00", "malformed record on line"),
    ],
)
def test_audit_reports_the_author_entry_and_line_number_of_an_edited_export_line(
    tmp_path: Path, capsys: Capture, field: str, change: Callable[[Any], Any], text: str
) -> None:
    market = Market()
    lines = exported(capsys, market.write(tmp_path / "passby.db"))
    line = next(line for line in lines if line["payload"] == {"a": "honey"})
    line[field] = change(line[field])
    report = passby_json(capsys, "audit", saved(tmp_path / "export", lines))
    finding = report["findings"][0]
    assert (report["exit"], finding["author_name"], finding["seqs"]) == (2, "Zoë", [3])
    assert text in finding["text"]
    assert f"line {lines.index(line) + 1}" in finding["text"]


@pytest.mark.parametrize(
    "line", ["{", "[" * 100_000, "x" * 2**23, '{"record": "00", "record": "00"}'], ids=len
)
def test_an_unreadable_line_does_not_hide_the_others(
    tmp_path: Path, capsys: Capture, line: str
) -> None:
    first, *rest = SAMPLE.read_text().splitlines()
    path = tmp_path / "export"
    path.write_text("\n".join([first, line, *rest]))
    report = passby_json(capsys, "audit", path)
    assert (report["exit"], report["verified"]) == (2, 9)
    assert [finding["text"] for finding in report["findings"]] == [
        "line 2 is not a JSON object with a record",
        "this export does not record its extent, so it may be truncated",
    ]


def test_concatenated_exports_prove_a_fork(tmp_path: Path, capsys: Capture) -> None:
    market = Market()
    other = market.zoe.fork(5)
    for _ in range(4):
        other.note(b"\x81\xa1b\x01")
    lines = exported(capsys, market.write(tmp_path / "one.db"))
    lines += exported(capsys, market.write(tmp_path / "other.db", other.records))
    report = passby_json(capsys, "audit", saved(tmp_path / "export", lines))
    finding = report["findings"][0]
    assert (report["exit"], finding["author_name"], set(finding["seqs"])) == (1, "Zoë", {5})


def test_audit_finds_a_forged_signature_on_the_second_branch_of_a_forked_chain(
    tmp_path: Path, capsys: Capture
) -> None:
    zoe = Market().zoe
    other = zoe.fork(5)
    branch = other.note(b"\x81\xa1b\x01")
    forged = Record(parse_entry(bytes(64) + other.note(None).entry.raw[64:]))
    lines = [{"record": encode_record(one).hex()} for one in (*zoe.records, branch, forged)]
    report = passby_json(capsys, "audit", saved(tmp_path / "export", lines))
    assert (report["exit"], report["findings"][0]["seqs"]) == (2, [6])


@pytest.mark.slow
@pytest.mark.parametrize(("is_resolved", "code"), [(False, 1), (True, 0)])
def test_an_export_has_the_same_verdict_on_a_fork_as_its_database(
    tmp_path: Path, capsys: Capture, is_resolved: bool, code: int
) -> None:
    database, (phone, again) = tmp_path / "passby.db", forked()
    with closing(SqliteStore(database)) as store:
        append(store, phone.records)
        append(store, again.records[2:])
        if is_resolved:
            store.add_statement(ANNA.fork_resolution(phone.records[2]))
    export = saved(tmp_path / "export", exported(capsys, database))
    assert [passby(capsys, "audit", path)[0] for path in (database, export)] == [code, code]
    assert passby(capsys, "ledger", "compare", export, "--from", database)[0] == 0


@pytest.mark.parametrize(
    "fields", [{"proof": "0101"}, {"proof": 7}, {"statements": ["00"]}, {"statements": 7}], ids=str
)
def test_audit_reports_damage_if_an_export_has_a_malformed_fraud_proof_or_revocation_list(
    tmp_path: Path, capsys: Capture, fields: dict[str, Any]
) -> None:
    first, *rest = map(json.loads, SAMPLE.read_text().splitlines())
    report = passby_json(capsys, "audit", saved(tmp_path / "export", [first | fields, *rest]))
    assert (report["exit"], report["verified"]) == (2, 9)
