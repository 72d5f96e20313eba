"""The CLI without a running daemon: data directories, settings, errors and exit codes."""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from tests.ledger.authors import Author

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.cli import run
from passby.node.cli.framework import Session
from passby.node.cli.offer_fast_path import program
from passby.node.home.data_directory import Home
from passby.node.storage.database_migration import Upgrade
from passby.protocol.keys import Certificate, root_from_words

Capture = pytest.CaptureFixture[str]


@pytest.fixture
def home(tmp_path: Path, capsys: Capture) -> Path:
    path = tmp_path / "home"
    given = ["--at", "52.375,4.884", "--name", "Anna", "--yes", "--no-mdns"]
    assert run(["--home", str(path), "init", *given]) == 0
    capsys.readouterr()
    return path


def test_init_creates_a_data_directory_and_shows_the_recovery_phrase_once(
    tmp_path: Path, capsys: Capture
) -> None:
    path = tmp_path / "home"
    given = ["--at", "52.375,4.884", "--name", "Jose\u0301", "--yes", "--json"]
    assert run(["init", "--home", str(path), *given]) == 0
    told = json.loads(capsys.readouterr().out)
    home = Home.open(path)
    assert told["home"] == str(path)
    assert told["name"] == home.config().name == "Jos\u00e9"
    assert told["cell"] == home.config().cell
    certificate = Certificate.parse(home.certificate)
    assert root_from_words(told["words"]).public == certificate.root
    assert told["author"] == certificate.device.hex()


def test_init_prints_the_whole_recovery_phrase_in_text_output(
    tmp_path: Path, capsys: Capture
) -> None:
    path = tmp_path / "home"
    assert run(["--home", str(path), "init", "--at", "52.375,4.884", "--name", "A", "--yes"]) == 0
    shown = capsys.readouterr().out
    words = [line.split() for line in shown.splitlines() if line.startswith("  ")]
    flat = [word for line in words for word in line if word.isalpha()]
    assert (
        root_from_words(" ".join(flat[:24])).public
        == Certificate.parse(Home.open(path).certificate).root
    )
    assert "write them down" in shown


def test_init_names_the_location_so_that_swapped_coordinates_are_noticed(
    tmp_path: Path, capsys: Capture
) -> None:
    given = ["--at", "4.884,-52.375", "--name", "A", "--yes"]
    assert run(["--home", str(tmp_path / "home"), "init", *given]) == 0
    assert "in or near Macouria, Guyane, French Guiana (GF)." in capsys.readouterr().out


def test_an_environment_variable_selects_the_data_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    monkeypatch.setenv("PASSBY_HOME", str(tmp_path / "mine"))
    assert run(["init", "--at", "52.375,4.884", "--name", "A", "--yes"]) == 0
    assert (tmp_path / "mine" / "config.toml").exists()
    # The variable may be unset in another terminal, so the hint includes `--home`.
    assert f"passby up --home {tmp_path / 'mine'}\n" in capsys.readouterr().out


def test_a_suggested_command_includes_the_invoked_program_path_and_the_home_option(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.argv", [".venv/bin/passby", "start"])
    program.cache_clear()
    assert Session(tmp_path, as_json=False).line("up") == f".venv/bin/passby up --home {tmp_path}"
    program.cache_clear()


@pytest.mark.parametrize(
    ("given", "code", "said"),
    [
        (["--name", "A", "--yes"], 2, "--at Haarlem"),
        (["--at", "52.375,4.884", "--yes"], 2, "--name NAME"),
        (["--at", "152.375,4.884", "--name", "A", "--yes"], 2, "latitude"),
        (["--at", "somewhere", "--name", "A", "--yes"], 2, "Could not find a place"),
        (["--at", "52.375,4.884", "--name", "", "--yes"], 2, "`name` must be 1 to 120"),
        (["--at", "52.375,4.884", "--name", "A", "--currency", "euro"], 2, "Currency"),
        (["--at", "52.375,4.884", "--name", "A", "--listen", "here:4411"], 2, "/ip4/0.0.0.0"),
        (["--at", "52.375,4.884", "--name", "A", "--bootstrap", "here"], 2, "12D3"),
    ],
)
def test_a_failed_init_creates_no_data_directory(
    tmp_path: Path, capsys: Capture, given: list[str], code: int, said: str
) -> None:
    path = tmp_path / "home"
    assert run(["--home", str(path), "init", *given]) == code
    assert said in capsys.readouterr().err
    assert not path.exists()


def test_a_second_init_is_refused(home: Path, capsys: Capture) -> None:
    given = ["--at", "52.375,4.884", "--name", "B", "--yes"]
    assert run(["--home", str(home), "init", *given]) == 4
    assert "already" in capsys.readouterr().err
    assert Home.open(home).config().name == "Anna"


@pytest.mark.parametrize(
    "words",
    [
        "status", "id", "peers", "join X", "invite", "book", "matches", "propose abcdef12",
        "accept abcdef12", "handover abcdef12 --code a", "receive abcdef12", "cancel abcdef12",
        "trade list", "trade show abcdef12", "ledger log", "ledger heads", "ledger show abcdef12",
        "ledger export", "down", "give nuts --category car",
    ],
)  # fmt: skip
def test_without_a_daemon_every_command_says_how_to_start_it(
    home: Path, capsys: Capture, words: str
) -> None:
    assert run(["--home", str(home), *words.split()]) == 3
    shown = capsys.readouterr()
    assert not shown.out
    message, hint = shown.err.splitlines()
    assert message == f"passby: The node in {home} is not running."
    assert hint == f"  Start it: passby up --home {home}"


def test_errors_are_json_with_the_json_flag(home: Path, capsys: Capture) -> None:
    assert run(["status", "--json", "--home", str(home)]) == 3
    shown = capsys.readouterr()
    assert not shown.out
    fault = json.loads(shown.err)["error"]
    assert fault["exit_code"] == 3
    assert fault["message"]
    assert "passby up" in fault["hint"]


def test_a_stale_socket_counts_as_no_daemon(home: Path, capsys: Capture) -> None:
    with socket.socket(socket.AF_UNIX) as dead:
        dead.bind(str(Home.open(home).socket_path))
    assert run(["--home", str(home), "status"]) == 3
    assert "passby up" in capsys.readouterr().err


def test_unsafe_directory_permissions_are_refused_with_a_chmod_hint(
    home: Path, capsys: Capture
) -> None:
    home.chmod(0o755)
    assert run(["--home", str(home), "status"]) == 78
    assert capsys.readouterr().err.splitlines()[1] == f"  chmod 700 {home}"


@pytest.mark.parametrize(
    ("join", "hint"),
    [("foo", "/p2p/"), ("/ip4/127.0.0.1/tcp/4411", "/p2p/"), ("passby://join/x", "whole link")],
)
def test_up_rejects_an_invalid_join_address(
    home: Path, capsys: Capture, join: str, hint: str
) -> None:
    assert run(["--home", str(home), "up", "--join", join]) == 2
    assert hint in capsys.readouterr().err


def test_errors_are_full_sentences_but_hinted_commands_are_unchanged(
    home: Path, capsys: Capture
) -> None:
    assert run(["--home", str(home), "offer", "Oil", "--amount", "0 ml", "--price", "4EUR"]) == 2
    message, hint = capsys.readouterr().err.splitlines()
    assert message == 'passby: "0 ml" is below the smallest possible amount, 1 ml.'
    assert hint == "  Enter a larger amount"
    home.chmod(0o755)
    assert run(["--home", str(home), "status"]) == 78
    assert capsys.readouterr().err.splitlines()[1] == f"  chmod 700 {home}"


def test_a_missing_data_directory_is_a_configuration_error(tmp_path: Path, capsys: Capture) -> None:
    assert run(["--home", str(tmp_path / "none"), "status"]) == 78
    assert "passby init" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["statsu"], "Did you mean `passby status`?"),
        (["sel", "Eggs"], "Did you mean `passby offer`?"),
        (["undo"], "`passby trade cancel`, `passby listing remove` or `passby listing resume`?"),
        (["frobnicate"], "See all commands"),
        (["pospone", "5c77aa01"], "Did you mean `passby trade reschedule`?"),
        (["config", "set"], "passby config set currency GBP"),
        (["bench", "mesh", "--nodes", "1"], "x>=2"),
        (["status", "--nonsense"], "passby status --help"),
        (["offer", "Eggs", "--prise", "3EUR"], "Did you mean --price?"),
        (["offer", "Eggs", "--cost", "3EUR"], "Did you mean --price?"),
        (["receive", "abcdef", "--paid", "2EUR"], "--money"),
        (["bench", "network"], "ledger"),
        (["trade"], "list"),
        ([], "offer"),
    ],
)
def test_an_unparsable_command_is_a_usage_error(
    capsys: Capture, words: list[str], said: str
) -> None:
    assert run(words) == 2
    shown = capsys.readouterr()
    assert said in shown.err + shown.out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--amount", "3 furlongs", "--price", "4EUR"], "Unknown unit"),
        (["--amount", "0 ml", "--price", "4EUR"], "below the smallest"),
        (["--amount", "half a quart", "--price", "4EUR"], "--measure"),
        (["--amount", "946 ml", "--price", "4XYZ"], "Unknown currency"),
        (["--amount", "946 ml", "--price", "4.9991EUR"], "decimals"),
        (["--amount", "946 ml", "--price", "4EUR per kg"], "per 1 kg"),
        (["--amount", "946 ml", "--price", "4EUR", "--best-before", "2001-01-01"], "in the past"),
        (["--amount", "946 ml", "--price", "4EUR", "--until", "2001-01-01"], "in the past"),
        (["--amount", "946 ml", "--price", "4EUR", "--gtin", "4006381333932"], "check digit"),
        (["--amount", "946 ml", "--price", "4EUR", "--minimum", "1 l"], "more than the total"),
        (["--amount", "946 ml", "--price", "4EUR", "--step", "3 g"], "can't be converted to ml"),
        (["--amount", "946 ml", "--price", "4EUR", "--window", "soon"], "not a valid time range"),
        (["--amount", "946 ml", "--price", "4EUR", "--at", "there"], "Could not find a place"),
        (["--amount", "946 ml", "--price", "4EUR", "--radius", "2 l"], "can't be converted to m"),
        (["--amount", "946 ml"], "passby offer 'Brake fluid' for 5 euro --category fluids"),
    ],
)
def test_an_invalid_listing_is_rejected_without_contacting_the_daemon(
    home: Path, capsys: Capture, words: list[str], said: str
) -> None:
    given = ["offer", "Brake fluid", "--category", "fluids", *words]
    assert run(["--home", str(home), *given]) == 2
    message, *hints = capsys.readouterr().err.splitlines()
    assert said in "".join([message, *hints])
    assert all(hint.strip() for hint in hints)


def test_settings_are_read_changed_and_checked(home: Path, capsys: Capture) -> None:
    at = ["--home", str(home)]
    assert run(["config", "set", "currency", "GBP", *at]) == 0
    assert run(["config", "get", "currency", "--json", *at]) == 0
    assert run(["config", "path", *at]) == 0
    assert run(["config", "check", *at]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "currency is now GBP."
    assert json.loads(lines[1]) == {"currency": "GBP"}
    assert lines[2] == str(home / "config.toml")
    assert run(["config", "set", "cell", "52.0907,5.1214", *at]) == 0
    assert capsys.readouterr().out.startswith("cell is now 8819690823fffff")
    assert run(["config", "set", "radius_m", "-1", *at]) == 2
    assert "'-1' is not a valid value for `radius_m`" in capsys.readouterr().err
    assert run(["config", "set", "curency", "GBP", *at]) == 2
    assert "'currency'" in capsys.readouterr().err
    with (home / "config.toml").open("a", encoding="utf-8") as file:
        file.write("radius = 3\n")
    assert run(["config", "check", *at]) == 78
    assert "radius_m" in capsys.readouterr().err


def test_doctor_works_without_a_daemon_and_suggests_a_fix_for_each_problem(
    home: Path, capsys: Capture
) -> None:
    at = ["--home", str(home), "--json"]
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        run(["config", "set", "listen", f"/ip4/127.0.0.1/tcp/{port}", *at])
        capsys.readouterr()
        assert run(["doctor", *at]) == 1
    checks = {check["name"]: check for check in json.loads(capsys.readouterr().out)["checks"]}
    assert {name for name, check in checks.items() if not check["ok"]} == {"daemon", f"port {port}"}
    assert "passby up" in checks["daemon"]["mend"]
    assert checks[f"port {port}"]["mend"]


@pytest.mark.parametrize(
    ("name", "damage", "ill"),
    [
        ("keys/ledger.key", "cd" * 32, "keys"),
        ("certificate", "x" * 200, "keys"),
        ("passby.db", "this is no database " * 100, "database"),
        ("config.toml", "name = 5", "config"),
        ("policy.txt", "quorum nobody", "policy"),
    ],
)
def test_doctor_detects_damaged_files(
    home: Path, capsys: Capture, name: str, damage: str, ill: str
) -> None:
    (home / name).write_text(damage)
    (home / name).chmod(0o600)
    assert run(["doctor", "--json", "--home", str(home)]) == 1
    checks = {check["name"]: check for check in json.loads(capsys.readouterr().out)["checks"]}
    assert not checks[ill]["ok"]
    assert checks[ill]["mend"]


def test_doctor_sees_a_clock_that_was_set_back(home: Path, capsys: Capture) -> None:
    later = (home / "config.toml").stat().st_mtime + 7200
    os.utime(home / "certificate", (later, later))
    assert run(["doctor", "--json", "--home", str(home)]) == 1
    checks = {check["name"]: check for check in json.loads(capsys.readouterr().out)["checks"]}
    assert "2.0 h later" in checks["clock"]["detail"]


def test_a_bug_shows_one_line_and_no_traceback(
    home: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def break_(_: object) -> None:
        raise ZeroDivisionError("seven")

    monkeypatch.setattr(Home, "open", break_)
    assert run(["status", "--home", str(home)]) == 1
    assert "ZeroDivisionError: seven" in capsys.readouterr().err
    monkeypatch.setenv("PASSBY_DEBUG", "1")
    with pytest.raises(ZeroDivisionError):
        run(["status", "--home", str(home)])


def test_import_exits_with_code_3_if_the_daemon_is_not_running(
    home: Path, capsys: Capture, tmp_path: Path
) -> None:
    table = tmp_path / "lots.csv"
    table.write_text("name,price\nnuts,1EUR\n")
    assert run(["import", str(table), "--home", str(home)]) == 3


def test_an_import_dry_run_needs_no_daemon_and_reports_bad_rows_by_line_number(
    home: Path, capsys: Capture, tmp_path: Path
) -> None:
    table = tmp_path / "lots.csv"
    table.write_text("product,price\nnuts,1EUR\nbolts,1XYZ\nscrews,2EUR\n")
    words = ["import", str(table), "--map", "name=product", "--dry-run", "--home", str(home)]
    assert run(words) == 0
    shown = capsys.readouterr()
    assert shown.err.startswith("line 3: ")
    assert "new: nuts, 1 pc, 1.00 EUR\n" in shown.out
    assert "2 valid, 1 skipped" in shown.out
    assert run([*words, "--json"]) == 0
    bad, summary = map(json.loads, capsys.readouterr().out.splitlines())
    assert bad["line"] == 3
    assert (summary["taken"], summary["left_out"]) == (2, 1)


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        (["--map", "name"], 2, "name=product_name"),
        (["--map", "name=nothing"], 2, 'no column "nothing"'),
        (["--set", "colour=red"], 2, "not a listing field"),
        (["--set", "price=XYZ"], 2, "not a valid price"),
        (["--set", "at=Nowhereatall"], 4, "line 2"),
    ],
)
def test_an_invalid_import_explains_the_error(
    home: Path, capsys: Capture, tmp_path: Path, words: list[str], code: int, said: str
) -> None:
    table = tmp_path / "lots.csv"
    table.write_text("name\nnuts\n")
    price = [] if "price=XYZ" in words else ["--set", "price=1EUR"]
    assert run(["import", str(table), "--home", str(home), *price, "--dry-run", *words]) == code
    shown = capsys.readouterr()
    assert said in shown.err


@pytest.mark.e2e
def test_a_closed_output_pipe_prints_no_error(home: Path) -> None:
    command = [sys.executable, "-m", "passby.node.cli", "--home", str(home), "config", "get"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as child:
        assert child.stdout is not None
        assert child.stderr is not None
        child.stdout.close()
        assert child.stderr.read() == b""


@pytest.mark.e2e
def test_ctrl_c_exits_with_code_130_and_prints_no_error(home: Path) -> None:
    with socket.socket(socket.AF_UNIX) as mute:
        mute.bind(str(Home.open(home).socket_path))
        mute.listen()
        command = [sys.executable, "-m", "passby.node.cli", "--home", str(home), "status"]
        with subprocess.Popen(command, stderr=subprocess.PIPE) as child:
            asking, _ = mute.accept()
            with asking:
                child.send_signal(signal.SIGINT)
                child.wait()
            assert child.stderr is not None
            assert child.stderr.read().strip() == b""
        assert child.returncode == 130


def test_automation_rules_can_be_added_and_removed_while_the_node_is_stopped(
    home: Path, capsys: Capture
) -> None:
    def rule(*words: str) -> int:
        return run(["--home", str(home), "rule", *words])

    assert rule("add", "low") == 0
    assert rule("add", "when the oil is under a litre, ask for more") == 0
    assert "When oil is under a litre, ask for more." in capsys.readouterr().out
    assert rule("remove", "oil") == rule("remove", "low") == 0
    assert "[[when]]" not in (home / "rules.toml").read_text()
    assert rule("remove", "low") != 0


@pytest.mark.skipif(sys.platform != "linux", reason="only a machine with Linux takes guests")
@pytest.mark.system
def test_host_add_says_whether_the_guests_invite_link_works_on_other_devices(
    home: Path, capsys: Capture
) -> None:
    assert run(["--home", str(home), "host", "on"]) == 0
    assert run(["--home", str(home), "host", "add", "Marta", "--anyway"]) == 0
    assert "only in a browser on this computer" in capsys.readouterr().err
    assert run(["--home", str(home), "host", "on", "--link", "https://elm.example"]) == 0
    assert run(["--home", str(home), "host", "add", "Marta", "--anyway"]) == 0
    told = capsys.readouterr()
    assert "https://elm.example/begin/" in told.out
    assert "on a phone or computer" in told.err


def test_upgrade_explains_the_steps_if_no_upgrade_has_run_yet(home: Path, capsys: Capture) -> None:
    assert run(["--home", str(home), "upgrade"]) == 0
    shown = capsys.readouterr().out
    assert [word in shown for word in (" down", "install the new", " up")] == [True] * 3


def test_upgrade_warns_that_the_node_may_be_read_only_at_first_after_a_rollback(
    home: Path, capsys: Capture
) -> None:
    shutil.copy(Path(__file__).parents[2] / "ledger" / "schemas" / "9.db", home / "passby.db")
    Upgrade(home).run()
    me = Author("me")
    me.key = Home.open(home).ledger_key()
    me.public = me.key.public
    me.genesis()
    me.note()
    with closing(SqliteStore(home / "passby.db")) as store:
        said = admit(store.view(me.records), me.records, SignatureCheck.EACH)
        store.commit([said], durable=True)
    os.utime(home / "before", (0, 0))
    for typed in (["upgrade"], ["upgrade", "--undo"]):
        assert run(["--home", str(home), *typed]) == 0
        told = capsys.readouterr()
        assert "may be read-only at first" in told.out + told.err
        assert "2 entries" in told.out + told.err


def test_a_missing_option_value_is_reported_with_an_example(home: Path, capsys: Capture) -> None:
    assert run(["--home", str(home), "report", "ladder", "--take-down"]) == 2
    told = capsys.readouterr().err
    assert "Option --take-down needs a value." in told
    assert 'passby listing report ladder --take-down "A rung is broken."' in told
