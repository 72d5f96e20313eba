"""`passby audit`: its scope, output and exit codes."""

from __future__ import annotations

import json
import random
import sqlite3
from collections.abc import Iterable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest
from tests.ledger.authors import Author
from tests.ledger.people import Person, append_statement
from tests.node.api.page import read_page
from tests.protocol.chains import Deal, Party

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.validation_verdicts import Head
from passby.node.cli import run
from passby.node.features.audit import parallel_replay as audit_processes_module
from passby.node.features.audit.parallel_replay import AuditProcesses, audit_processes
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RollbackGuard, machine_id
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Named, encode_payload

Capture = pytest.CaptureFixture[str]
ITEM = b"i" * 32
KEYS = {
    "exit", "scope", "subject", "chains", "entries", "verified", "unverified", "trusted", "on_word",
    "erased",
    "unsent", "missing", "named", "trades", "handovers", "secrets", "signatures", "statements",
    "seals", "heals", "root_words", "findings", "unlisted",
}  # fmt: skip
"""The keys that docs/reference/api/command-output.md promises. More may be added."""


class Town:
    """A data directory, and the people whose chains it stores."""

    def __init__(self, path: Path) -> None:
        self.path = path
        assert self.run("init", "--at", "52.375,4.884", "--name", "Ann", "--yes", "--no-mdns") == 0
        self.deal = Deal.between(Party("ben"), [Party("anna")]).agree()
        self.deal.handover(1)
        person = Person("Zoë")
        self.phone, self.laptop = person.device("phone"), person.device("laptop")
        append_statement(self.laptop, person.revocation(self.phone.offer(5)))
        self.smith = Author("smith")
        self.smith.genesis()
        self.smith.append_entry(200, refs=(ITEM,))
        self.smith.append_entry(70, refs=(ITEM,))
        self.store_chains(self.deal.taker.chain, self.deal.listers[0].chain)
        for author in (self.phone, self.laptop, self.smith):
            self.store_chains([record.entry for record in author.records], author.records)

    def run(self, *words: str) -> int:
        return run(["--home", str(self.path), *words])

    def store_chains(self, *chains: Iterable[Any]) -> None:
        """Store the given chains in this data directory's ledger."""
        store = SqliteStore.open(Home.open(self.path).database_path)
        try:
            for chain in chains:
                records = [one if isinstance(one, Record) else Record(one) for one in chain]
                store.commit(
                    [admit(store.view(records), records, SignatureCheck.EACH)], durable=True
                )
        finally:
            store.close()

    def cheat(self) -> None:
        """Have the seller release stock that it had already committed and handed over."""
        self.deal.release(1)
        self.store_chains(self.deal.listers[0].chain)


@pytest.fixture
def town(tmp_path: Path, capsys: Capture) -> Town:
    made = Town(tmp_path / "home")
    capsys.readouterr()
    return made


def json_output(capsys: Capture) -> Any:
    return json.loads(capsys.readouterr().out)


@pytest.mark.slow
def test_the_json_output_of_audit_has_the_documented_keys(town: Town, capsys: Capture) -> None:
    assert town.run("audit", "--json") == 0
    told = json_output(capsys)
    assert set(told) >= KEYS
    documented = read_page("command-output.md")
    assert [key for key in told if f"`{key}`" not in documented] == []
    assert (told["scope"], told["subject"], told["exit"]) == ("all", None, 0)
    assert (told["statements"], told["seals"], told["heals"]) == (1, 1, 0)
    assert told["root_words"][0]["author"] == town.phone.public.hex()
    assert (told["handovers"], told["secrets"]) == (1, 1)


@pytest.mark.slow
def test_a_large_ledger_is_audited_by_several_processes_with_the_same_result(
    town: Town, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    town.cheat()
    code, alone = town.run("audit", "--json"), json_output(capsys)
    started: list[int] = []

    def counted(
        path: Path, count: int, *, immutable: bool
    ) -> AbstractContextManager[AuditProcesses]:
        started.append(count)
        return audit_processes(path, count, immutable=immutable)

    monkeypatch.setattr("passby.node.features.audit.commands.AUDIT_SHARE_MIN", 1)
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    monkeypatch.setattr(audit_processes_module, "audit_processes", counted)
    assert (town.run("audit", "--all", "--json"), json_output(capsys)) == (code, alone)
    assert started == [2]


def test_the_text_report_summarises_what_was_checked(town: Town, capsys: Capture) -> None:
    assert town.run("audit") == 0
    shown = capsys.readouterr().out
    assert "1 handover, 1 confirmed by the receiver's pickup code." in shown
    assert "1 root statement: 1 chain revoked, 0 with a resolved fork." in shown
    assert f"{town.phone.public.hex()[:8]}: revoked after entry 2." in shown
    assert "Clean" in shown


@pytest.mark.parametrize("text", ["Zoë", "zoë", "key"])
def test_an_author_is_found_by_name_or_by_key(town: Town, capsys: Capture, text: str) -> None:
    lone = Person("Lone")
    author = lone.device("phone")
    town.store_chains(author.records)
    wanted = {"key": author.public.hex()[:9]}.get(text, "LONE")
    assert town.run("audit", "--author", wanted, "--json") == 0
    assert json_output(capsys)["subject"] == author.public.hex()


def test_an_author_is_found_by_its_latest_name(town: Town, capsys: Capture) -> None:
    first = town.smith.records[0].entry.id
    town.smith.append_entry(EntryType.NAME, encode_payload(Named("Joan")), refs=(first,))
    town.store_chains([], [town.smith.records[-1]])
    town.run("audit", "--author", "joan", "--json")
    assert json.loads(capsys.readouterr().out)["subject"] == town.smith.public.hex()


def test_a_name_shared_by_two_chains_is_ambiguous(town: Town, capsys: Capture) -> None:
    assert town.run("audit", "--author", "Zoë") == 64
    shown = capsys.readouterr().err
    assert "2 chains match Zoë" in shown
    assert town.phone.public.hex()[:8] in shown


def test_the_trade_option_accepts_the_id_of_any_ledger_entry_of_the_trade(
    town: Town, capsys: Capture
) -> None:
    for entry in (town.deal.propose, town.deal.reserves[1], town.deal.handovers[1]):
        assert town.run("audit", "--trade", entry.id.hex()[:10], "--json") == 0
        told = json_output(capsys)
        assert told["subject"] == town.deal.propose.id.hex()
        assert (told["chains"], told["trades"]) == (2, 1)


def test_an_item_audit_covers_its_entries_and_their_chains(town: Town, capsys: Capture) -> None:
    assert town.run("audit", "--item", ITEM.hex(), "--json") == 0
    told = json_output(capsys)
    assert (told["named"], told["chains"], told["subject"]) == (2, 1, ITEM.hex())
    offer = town.deal.offers[0].id.hex()
    assert town.run("audit", "--item", offer[:8], "--json") == 0
    told = json_output(capsys)
    # The offer, its proposal and its reservation.
    assert (told["named"], told["chains"]) == (3, 2)
    assert town.run("audit", "--item", "ab" * 32, "--json") == 3
    assert json_output(capsys)["findings"][0]["text"] == "no stored entry refers to this item"


@pytest.mark.parametrize(
    ("code", "words"),
    [
        (64, "--item abcdef1234"),
        (64, "--lot nonsense"),
        (64, "--author nobody"),
        (64, "--item abcdef1234 --all"),
        (64, "--quiet --json"),
        (74, "--bundle /nowhere/at/all"),
    ],
)
def test_invalid_arguments_give_their_exit_code_and_no_output(
    town: Town, capsys: Capture, code: int, words: str
) -> None:
    assert town.run("audit", *words.split()) == code
    assert capsys.readouterr().out == ""


def test_listing_and_trade_ids_are_not_interchangeable(town: Town, capsys: Capture) -> None:
    assert town.run("audit", "--lot", town.deal.propose.id.hex()) == 64
    assert town.run("audit", "--trade", town.deal.offers[0].id.hex()) == 64
    assert "is not a trade" in capsys.readouterr().err


def test_a_quiet_audit_reports_its_result_only_through_the_exit_code(
    town: Town, capsys: Capture
) -> None:
    assert town.run("audit", "--quiet") == 0
    town.cheat()
    assert town.run("audit", "--quiet") == 1
    shown = capsys.readouterr()
    assert (shown.out, shown.err) == ("", "")


def test_audit_reports_incomplete_if_the_devices_own_chain_has_lost_its_latest_entries(
    town: Town, capsys: Capture
) -> None:
    """The rollback guard file records how many entries this device has written."""
    home = Home.open(town.path)
    own = home.ledger_key().public
    guard = RollbackGuard(town.path / "head.guard", machine_id())
    guard.write(Head(7, b"h" * 32, 0))
    guard.close()
    assert town.run("audit", "--json") == 3
    (finding,) = json_output(capsys)["findings"]
    assert finding["text"] == "this device's chain ends at entry 0, but 7 entries were written"
    assert (finding["severity"], finding["author"]) == ("incomplete", own.hex())
    assert town.run("audit", "--author", town.smith.public.hex()) == 0
    capsys.readouterr()
    assert town.run("doctor", "--json") == 1
    checks = {check["name"]: check for check in json_output(capsys)["checks"]}
    assert (checks["database"]["ok"], checks["database"]["detail"]) == (False, finding["text"])
    assert "from your peers" in checks["database"]["mend"]
    assert town.run("doctor", "--mend") == 0
    assert finding["text"] in capsys.readouterr().out


def test_a_missing_write_ahead_log_is_not_reported_as_an_old_format(
    town: Town, capsys: Capture
) -> None:
    database = Home.open(town.path).database_path
    database.unlink()
    connection = sqlite3.connect(database)
    connection.execute("PRAGMA journal_mode=WAL")
    connection.close()
    assert database.stat().st_size == 4096
    assert town.run("audit") == 78
    assert "log is missing or damaged" in capsys.readouterr().err


def test_no_progress_bar_is_drawn_without_a_terminal(town: Town, capsys: Capture) -> None:
    assert town.run("audit") == 0
    assert capsys.readouterr().err == ""


@pytest.mark.slow
def test_the_html_report_is_written_in_addition_to_the_text_output(
    town: Town, tmp_path: Path, capsys: Capture
) -> None:
    path = tmp_path / "audit.html"
    town.cheat()
    assert town.run("audit", "--html", str(path)) == 1
    assert "Misbehaviour is proven" in capsys.readouterr().out
    text = path.read_text(encoding="utf-8")
    assert text.startswith("<!doctype html>")
    assert town.deal.propose.id.hex()[:16] in text
    assert town.run("audit", "--html", str(path)) == 64
    assert path.read_text(encoding="utf-8") == text
    lot = town.deal.offers[0].id.hex()
    assert town.run("audit", "--lot", lot, "--html", str(path), "--force", "--quiet") == 1
    assert f"Audit of lot {lot[:8]}" in path.read_text(encoding="utf-8")
    assert town.run("audit", "--html", str(tmp_path / "no" / "where")) == 74


@pytest.mark.slow
def test_a_damaged_ledger_gets_an_html_report_whenever_it_can_be_audited(
    town: Town, tmp_path: Path, capsys: Capture
) -> None:
    database, page = Home.open(town.path).database_path, tmp_path / "audit.html"
    with SqliteStore.open(database)._db as connection:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    whole, dice = database.read_bytes(), random.Random(7)  # seeded, for test data only
    codes = set()
    for _ in range(40):
        data = bytearray(whole)
        for _ in range(20):
            at = dice.randrange(4096, len(data))
            data[at] ^= 1 << dice.randrange(8)
        database.write_bytes(data)
        page.unlink(missing_ok=True)
        code = town.run("audit", "--html", str(page))
        codes.add(code)
        assert code in (0, 2), capsys.readouterr().err
        shown = capsys.readouterr()
        assert page.exists() == bool(shown.out), shown.err
    assert 2 in codes


def test_auditing_a_proof_bundle_can_write_an_html_report(town: Town, tmp_path: Path) -> None:
    bundle, path = tmp_path / "trade.proof", tmp_path / "trade.html"
    trade = town.deal.propose.id.hex()
    assert town.run("proof", trade, "--out", str(bundle)) == 0
    assert run(["audit", "--bundle", str(bundle), "--html", str(path), "--quiet"]) == 0
    assert f"a proof bundle for trade {trade[:8]}" in path.read_text(encoding="utf-8")


# --- bundles ---------------------------------------------------------------------------


@pytest.mark.slow
def test_auditing_a_bundle_gives_the_usual_exit_codes_without_a_data_directory(
    town: Town, tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    trade, nowhere = town.deal.propose.id.hex(), tmp_path / "nowhere"
    clean, proven, lacking = (tmp_path / name for name in ("clean", "proven", "lacking"))
    assert town.run("proof", trade, "--out", str(clean)) == 0
    town.cheat()
    assert town.run("proof", trade, "--out", str(proven)) == 0
    other = Town(tmp_path / "other")
    half = Deal.between(Party("ben again"), [Party("carl")])
    other.store_chains(half.taker.chain)
    prove_half = ("proof", half.propose.id.hex(), "--out", str(lacking))
    assert (other.run(*prove_half), lacking.exists()) == (4, False)
    assert "would not verify" in capsys.readouterr().err
    assert other.run(*prove_half, "--allow-incomplete") == 0
    torn = tmp_path / "torn"
    torn.write_bytes(clean.read_bytes()[:-1])
    monkeypatch.setenv("PASSBY_HOME", str(nowhere))
    capsys.readouterr()
    codes = []
    for path in (clean, proven, torn, lacking, tmp_path / "none"):
        codes.append(run(["audit", "--bundle", str(path), "--json"]))
        if codes[-1] in (0, 1, 3):
            told = json_output(capsys)
            assert (told["scope"], told["exit"]) == ("bundle", codes[-1])
            assert set(told) >= KEYS
    assert codes == [0, 1, 2, 3, 74]
    assert run(["audit", "--bundle", str(clean), "--trade", trade]) == 64
    assert run(["audit", "--bundle"]) == 64
    assert not nowhere.exists()


@pytest.mark.slow
def test_a_flipped_bit_anywhere_in_a_bundle_is_refused_by_the_command(
    town: Town, tmp_path: Path
) -> None:
    """Flip a bit in every seventh byte. test_proof_bundle.py flips every bit, without the CLI."""
    path = tmp_path / "lot.proof"
    assert town.run("proof", town.deal.offers[0].id.hex(), "--out", str(path)) == 0
    data = path.read_bytes()
    for at in range(0, len(data), 7):
        path.write_bytes(data[:at] + bytes((data[at] ^ 1 << at % 8,)) + data[at + 1 :])
        assert run(["audit", "--bundle", str(path), "--quiet"]) == 2, at


def test_the_progress_bar_counts_missing_entries_in_its_total(capsys, monkeypatch):
    from passby.node.features.audit.commands import _progress_bar

    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    with _progress_bar(46, is_watched=True) as advance:
        advance(47)
    assert "47/47" in capsys.readouterr().err
