"""The CLI against two real daemons: a full trade, other commands and their errors."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, Pair, join, unconnected_pair
from tests.polling import until

from passby.node import _trade_visibility
from passby.node.cli import run
from passby.node.home.backup import Backup
from passby.node.home.data_directory import Home
from passby.node.home.follow_list import FollowedAuthors
from passby.node.home.initialize import create_home_for
from passby.node.network.blocklist import Block, Blocklist
from passby.node.network.known_peers import KnownPeers
from passby.protocol.keys import SigningKey

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def running_nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with unconnected_pair(tmp_path_factory.mktemp("s"), "Anna", "Bo") as both:
        yield both


@pytest.fixture(scope="module")
def neighbours(running_nodes: Pair) -> Pair:
    """Connect the two nodes with an invite link."""
    join(*running_nodes)
    return running_nodes


def test_status_and_id_describe_the_running_node(running_nodes: Pair, capsys: Capture) -> None:
    anna, _ = running_nodes
    status = anna.run_json(capsys, "status")
    me = anna.run_json(capsys, "id")
    assert status["name"] == me["name"] == "Anna"
    assert status["author"] == me["author"]
    assert me["author"] == Home.open(anna.path).ledger_key().public.hex()
    assert me["addresses"][0].startswith("/ip4/127.0.0.1/tcp/")
    shown = anna.run_text(capsys, "status")
    assert shown.startswith("Anna has been running for ")


def test_a_second_daemon_on_one_data_directory_reports_the_pid_of_the_first(
    running_nodes: Pair, capsys: Capture
) -> None:
    anna, _ = running_nodes
    pid = Home.open(anna.path).daemon_pid()
    assert f"process {pid}" in anna.run_failing(capsys, 1, "up")
    assert f"process {pid}" in anna.run_failing(capsys, 1, "up", "--detach")


def test_a_wrong_address_for_a_connected_peer_is_not_saved(
    neighbours: Pair, capsys: Capture
) -> None:
    anna, bo = neighbours
    address = anna.run_json(capsys, "id")["addresses"][0]
    wrong = re.sub(r"/tcp/[0-9]+/", "/tcp/1/", address)
    assert "connection refused" in bo.run_failing(capsys, 1, "join", wrong)
    assert wrong not in Home.open(bo.path).config().bootstrap
    assert bo.run_json(capsys, "join", address)["peer_id"] == address.rpartition("/")[2]
    assert address in Home.open(bo.path).config().bootstrap


def test_joining_creates_a_vouch_and_the_vouch_command_removes_and_restores_it(
    neighbours: Pair, capsys: Capture
) -> None:
    """A vouch is a user's statement of trust in another user."""
    anna, bo = neighbours
    until(lambda: "Bo " in anna.run_text(capsys, "vouch", "--list"))
    assert anna.run_text(capsys, "vouch", "Bo", "--off") == "You no longer trust Bo.\n"
    assert "You don't trust anyone yet" in anna.run_text(capsys, "vouch")
    assert anna.run_json(capsys, "vouch", "bo")["stands"] is True
    until(
        lambda: [one["name"] for one in bo.run_json(capsys, "vouch", "--list")["given"]] == ["Anna"]
    )
    anna.run_failing(capsys, 2, "vouch", "--list", "Bo")
    anna.run_failing(capsys, 4, "vouch", "Nobody")


def test_blocked_peers_and_subnets_are_listed_and_can_be_unblocked(
    running_nodes: Pair, capsys: Capture
) -> None:
    anna, bo = running_nodes
    assert anna.run_text(capsys, "block").startswith(
        "You haven't blocked anyone. To block someone: passby neighbour block "
    )
    assert "not a valid IP address or subnet" in anna.run_failing(
        capsys, 2, "block", "192.0.2.0/99"
    )
    assert anna.run_json(capsys, "block", "203.0.113.0/24")["kind"] == "subnet"
    assert anna.run_json(capsys, "block", "203.0.113.77/24")["changed"] is False
    me, other = anna.run_json(capsys, "id"), bo.run_json(capsys, "id")
    assert anna.run_json(capsys, "block", other["peer_id"])["kind"] == "peer"
    assert "203.0.113.0/24" in anna.run_text(capsys, "block", "--list")
    for own in ("Anna", me["author"], me["root"], me["peer_id"], "0.0.0.0/0"):
        anna.run_failing(capsys, 2, "block", own)
    anna.run_failing(capsys, 4, "block", "Nobody")
    anna.run_failing(capsys, 2, "block", "--list", "Bo")
    for what in ("203.0.113.0/24", other["peer_id"][:16]):
        assert anna.code("unblock", what) == 0
    anna.run_failing(capsys, 4, "unblock", "Bo")
    anna.run_failing(capsys, 4, "unban", other["peer_id"])
    assert anna.run_json(capsys, "block", "--list") == {"blocked": []}


def test_an_invite_is_printed_as_a_qr_code_and_saved_as_an_image(
    running_nodes: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = running_nodes
    drawn = anna.run_text(capsys, "invite", "--qr")
    assert drawn.startswith("passby://join/")
    assert "\u2588" in drawn or "\u2584" in drawn
    for name, magic in (("i.svg", b"<?xml"), ("i.png", b"\x89PNG")):
        assert anna.code("invite", "--save", str(tmp_path / name)) == 0
        assert (tmp_path / name).read_bytes().startswith(magic)
    anna.run_failing(capsys, 2, "invite", "--save", str(tmp_path / "i.gif"))
    anna.run_failing(capsys, 1, "invite", "--save", str(tmp_path / "none" / "i.svg"))


def test_follow_accepts_an_authors_name_key_or_listing_id_and_unfollow_reverses_it(
    neighbours: Pair, capsys: Capture
) -> None:
    anna, bo = neighbours
    assert "You aren't following anyone yet" in bo.run_text(capsys, "follow", "--list")
    wish = ["request", "Ladder", "--category", "tools/ladder", "--price", "3EUR"]
    lot = anna.run_json(capsys, *wish)
    wanted = ["book", "--wanted"]
    until(lambda: any(one["id"] == lot["id"] for one in bo.run_json(capsys, *wanted)["lots"]))
    me = anna.run_json(capsys, "id")["author"]
    assert bo.run_text(capsys, "follow", lot["id"][:10]) == "You are now following Anna.\n"
    assert bo.run_json(capsys, "follow", "anna") == {
        "author": me,
        "name": "Anna",
        "follows": True,
        "changed": False,
    }
    assert bo.run_json(capsys, "follow", lot["id"])["author"] == me
    (followed,) = bo.run_json(capsys, "follow", "--list")["followed"]
    assert (followed["author"], followed["name"]) == (me, "Anna")
    assert followed["entries"] >= 2
    assert "in sync" in bo.run_text(capsys, "follow")
    assert FollowedAuthors(Home.open(bo.path).followed_path).authors() == (bytes.fromhex(me),)
    assert bo.run_json(capsys, "unfollow", me)["follows"] is False
    assert "aren't following Anna" in bo.run_failing(capsys, 4, "unfollow", "Anna")
    bo.run_failing(capsys, 2, "follow", bo.run_json(capsys, "id")["author"])
    bo.run_failing(capsys, 4, "follow", "Nobody")
    bo.run_failing(capsys, 2, "follow", "--list", "Anna")
    # A full key may belong to an unknown author, whose chain is then listed as awaited.
    stranger = SigningKey(b"\x07" * 32).public.hex()
    bo.run_json(capsys, "follow", stranger)
    assert "awaited" in bo.run_text(capsys, "follow")


def test_peers_command_lists_the_other_node_after_joining(
    neighbours: Pair, capsys: Capture
) -> None:
    for one in neighbours:
        peers = until(lambda one=one: one.run_json(capsys, "peers")["peers"])
        assert len(peers) == 1
        assert peers[0]["peer_id"] in one.run_text(capsys, "peers")
    anna, _ = neighbours
    until(lambda: anna.run_json(capsys, "peers")["peers"][0]["name"] == "Bo")


def test_a_joined_peer_is_saved_as_a_bootstrap_address(neighbours: Pair) -> None:
    known = [Home.open(one.path).config().bootstrap for one in neighbours]
    assert sum(len(addresses) for addresses in known) == 1, "one of the two has joined the other"
    assert "/p2p/" in next(addresses[0] for addresses in known if addresses)


def test_a_trade_runs_from_offer_to_receipt(neighbours: Pair, capsys: Capture) -> None:
    anna, bo = neighbours
    quart = ["--amount", "a quart", "--measure", "us", "--price", "4EUR"]
    keeps = ["--best-before", "5 weeks", "--until", "4 weeks"]
    fluid = ["offer", "Brake fluid DOT 4", "--category", "fluids/brake-fluid"]
    lot = anna.run_json(capsys, *fluid, *quart, *keeps)
    assert lot["lot"]["amount"] == 946
    need = ["request", "Brake fluid", "--category", "fluids/brake-fluid", "--price", "3EUR"]
    wish = bo.run_json(capsys, *need, "--amount", "473 ml")

    match = until(lambda: bo.run_json(capsys, "matches", wish["id"][:8])["matches"])[0]
    assert match["offer"]["id"] == lot["id"]
    assert match["amount"] == 473
    assert "to request it: passby trade propose" in bo.run_text(capsys, "matches")
    assert "Brake fluid DOT 4" in bo.run_text(capsys, "book")
    until(lambda: "473 ml" in anna.run_text(capsys, "book", "--wanted", "--category", "fluids"))

    trade = bo.run_json(capsys, "propose", lot["id"][:8], "--for", wish["id"][:8])
    assert trade["state"] == "PROPOSED"
    mark = trade["id"][:8]
    until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
    assert f"you: passby accept {mark}" in anna.run_text(capsys, "trade", "list")
    early = anna.run_failing(capsys, 4, "handover", mark, "--code", "no such words yet")
    assert f"Next: `passby accept {mark}" in early
    assert "Waiting for Anna to accept" in bo.run_failing(capsys, 4, "receive", mark)
    anna.run_json(capsys, "accept", mark)

    def confirmed() -> Any:
        found = bo.run_json(capsys, "trade", "show", mark)
        return found if found["code"] and found["legs"][0]["committed"] else None

    code = until(confirmed)["code"]
    assert code in bo.run_text(capsys, "trade", "show", mark)
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["legs"][0]["committed"])
    wrong = anna.run_failing(capsys, 4, "handover", mark, "--code", "zoo zoo zoo zoo")
    assert wrong.strip()
    anna.run_json(capsys, "handover", mark, "--code", f"  {code.upper()} ")
    until(lambda: bo.run_json(capsys, "trade", "show", mark)["legs"][0]["handed_over"])
    assert "already been handed over" in bo.run_failing(capsys, 4, "cancel", mark)
    assert "Only the payee" in bo.run_failing(capsys, 4, "receive", mark, "--money")
    bo.run_json(capsys, "receive", mark)
    assert bo.run_json(capsys, "book", "--own", "--wanted")["lots"] == []
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["legs"][0]["received"])
    assert anna.run_json(capsys, "receive", mark, "--money")["state"] == "SETTLED"
    until(lambda: bo.run_json(capsys, "trade", "show", mark)["state"] == "SETTLED")

    (rest,) = anna.run_json(capsys, "book", "--own")["lots"]
    assert rest["remaining"] == 473
    assert mark[:8] in anna.run_text(capsys, "trade", "list", "--all")
    assert "receive" not in anna.run_text(capsys, "trade", "list")
    for one in neighbours:
        audit = one.run_json(capsys, "audit")
        # Anna's chain, Bo's, and the trade chain of the private purchase.
        assert (audit["exit"], audit["chains"], audit["trades"]) == (0, 3, 1)
        assert audit["findings"] == []
        assert one.run_json(capsys, "audit", "--trade", mark, "--signatures")["exit"] == 0
        assert "Clean" in one.run_text(capsys, "audit", "--lot", lot["id"][:8])


def test_status_counts_the_saved_searches_that_have_matching_offers(
    neighbours: Pair, capsys: Capture
) -> None:
    anna, bo = neighbours
    wish = ["wish", "save", "Step ladder", "--category", "tools/step-ladder", "--price", "free"]
    bo.run_json(capsys, *wish)
    assert "1 alert\n" in bo.run_text(capsys, "status")
    anna.run_json(capsys, "give", "Step ladder", "--category", "tools/step-ladder")
    until(lambda: bo.run_json(capsys, "status")["wishes_met"])
    assert "1 alert, 1 with matching offers: passby alert list" in bo.run_text(capsys, "status")


def test_a_request_larger_than_any_one_offer_suggests_combining_offers(
    neighbours: Pair, capsys: Capture
) -> None:
    anna, bo = neighbours
    screws = ["Terrace screws", "--category", "tools/screws"]
    for amount in ("40 pieces", "60 pieces"):
        anna.run_json(capsys, "give", *screws, "--amount", amount)
    until(lambda: len(bo.run_json(capsys, "book", "--category", "tools/screws")["lots"]) == 2)
    told = bo.run_text(capsys, "request", *screws, "--amount", "100 pieces", "--price", "free")
    (together,) = (line for line in told.splitlines() if line.startswith("Combined: "))
    assert "40 pc of " in together
    assert "60 pc of " in together
    lots = bo.run_json(capsys, *together.partition("passby ")[2].split())["legs"]
    assert sorted(leg["amount"] for leg in lots) == [40, 60]


def test_a_proposal_with_a_wrong_unit_or_for_an_own_or_unknown_listing_is_refused(
    running_nodes: Pair, capsys: Capture
) -> None:
    anna, _ = running_nodes
    nuts = ["give", "Wheel nuts", "--category", "car/wheels", "--amount", "6 pieces"]
    lot = anna.run_json(capsys, *nuts)["id"][:8]
    assert "measured in" in anna.run_failing(capsys, 2, "propose", lot, "--amount", "1 l")
    assert anna.run_failing(capsys, 4, "propose", lot)
    assert anna.run_failing(capsys, 4, "propose", "abcdef123456")


@pytest.mark.parametrize(
    ("code", "words"),
    [
        (4, "trade show abcdef123456"),
        (4, "accept abcdef123456"),
        (4, "cancel abcdef123456"),
        (4, "ledger show abcdef123456"),
        (4, "ledger log --author abcdef123456"),
        (4, "trade show nonsense"),
        (4, "accept ../status"),
        (2, "join nonsense"),
        (64, "audit --trade nonsense"),
        (64, "audit --trade abcdef123456"),
        (64, "audit --author abcdef123456"),
        (64, "audit --nonsense"),
    ],
)
def test_a_malformed_or_unknown_id_is_refused(
    running_nodes: Pair, capsys: Capture, code: int, words: str
) -> None:
    assert running_nodes[0].run_failing(capsys, code, *words.split())


def test_ledger_log_filters_entries_by_author_name(neighbours: Pair, capsys: Capture) -> None:
    anna, bo = neighbours
    until(lambda: "Bo " in anna.run_text(capsys, "ledger", "heads"))
    entries = anna.run_json(capsys, "ledger", "log", "--author", "bo", "--limit", "2")
    assert {entry["author"] for entry in entries} == {bo.run_json(capsys, "id")["author"]}
    assert "Could not find anyone" in anna.run_failing(
        capsys, 4, "ledger", "log", "--author", "Nobody"
    )


def test_the_ledger_can_be_inspected_and_exported(
    running_nodes: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = running_nodes
    anna.run_json(capsys, "give", "Garden chairs", "--category", "home")
    entries = anna.run_json(capsys, "ledger", "log")
    assert entries[0]["payload"]["name"] == "Garden chairs"
    assert entries[-1]["type_name"] == "genesis"
    shown = anna.run_json(capsys, "ledger", "show", entries[0]["id"][:10])
    assert shown["id"] == entries[0]["id"]
    assert "payload.name" in anna.run_text(capsys, "ledger", "show", entries[0]["id"])
    assert "Anna" in anna.run_text(capsys, "ledger", "heads")
    file = tmp_path / "chains.ndjson"
    told = anna.run_json(capsys, "ledger", "export", "--out", str(file))
    records = [json.loads(line)["record"] for line in file.read_text().splitlines()]
    assert told["records"] == len(records) >= len(entries)
    assert shown["raw"] in "".join(records)
    again = [json.loads(line) for line in anna.run_text(capsys, "ledger", "export").splitlines()]
    assert set(records) <= {line["record"] for line in again}
    (chairs,) = (line for line in again if line["id"] == shown["id"])
    assert chairs["payload"]["name"] == "Garden chairs"


def test_a_csv_import_publishes_valid_rows_and_reports_invalid_ones(
    running_nodes: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = running_nodes
    table = tmp_path / "lots.csv"
    rows = [f"Thing {number},4006381333931,{number + 1} ml" for number in range(1200)]
    rows[6] = "Wrong unit,4006381333931,5 furlongs"
    rows[9] = "Sold out,4006381333931,0 ml"
    table.write_text("title,code,amount\n" + "\n".join(rows) + "\n")
    before = len(anna.run_json(capsys, "book", "--own", "--limit", "1000")["lots"])
    mapped = ["--map", "name=title", "--map", "gtin=code", "--set", "price=1EUR"]
    *bad, summary = anna.run_json(capsys, "import", str(table), *mapped)
    assert [row["line"] for row in bad] == [8]
    assert (summary["taken"], summary["gone"], summary["left_out"]) == (1198, 1, 1)
    assert before < len(anna.run_json(capsys, "book", "--own", "--limit", "1000")["lots"])


def test_reimporting_a_file_with_relative_dates_creates_no_new_listings(
    running_nodes: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = running_nodes
    table = tmp_path / "weeks.csv"
    table.write_text("name,price,best_before\nMalt,1EUR,5 weeks\nHops,1EUR,3 days\n")
    a_day_ago = time.time() - 86_400
    os.utime(table, (a_day_ago, a_day_ago))
    command = ["import", str(table), "--set", "category=food/brewing"]
    assert anna.run_json(capsys, *command, "--until", "2 days")["taken"] == 2
    lots = anna.run_json(capsys, "book", "--category", "food/brewing")["lots"]
    days = {lot["name"]: round((lot["best_before_ms"] / 1000 - a_day_ago) / 86_400) for lot in lots}
    assert days == {"Malt": 35, "Hops": 3}
    assert anna.run_json(capsys, *command)["same"] == 2
    assert anna.run_json(capsys, "book", "--category", "food/brewing")["lots"] == lots


def test_a_relative_date_in_an_import_option_counts_from_now_not_from_the_files_date(
    running_nodes: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = running_nodes
    table = tmp_path / "old.csv"
    table.write_text("name,price\nYeast,1EUR\n")
    three_days_ago = time.time() - 3 * 86_400
    os.utime(table, (three_days_ago, three_days_ago))
    typed = ["category=food/yeast", "best_before=2 days", "until=1 day", "window=18:00-20:00"]
    command = ["import", str(table), *(part for pair in typed for part in ("--set", pair))]
    assert anna.run_json(capsys, *command)["taken"] == 1


def test_doctor_includes_the_daemons_checks(neighbours: Pair, capsys: Capture) -> None:
    anna, _ = neighbours
    told = anna.run_json(capsys, "doctor")
    names = {check["name"] for check in told["checks"]}
    assert told["ok"]
    assert {"home", "keys", "database", "daemon", "own chain", "peers"} <= names


def test_doctor_can_accept_the_system_clock(running_nodes: Pair, capsys: Capture) -> None:
    anna, _ = running_nodes
    assert "will sign with this computer's time" in anna.run_text(
        capsys, "doctor", "--accept-clock"
    )
    assert anna.code("doctor", "--accept-clock", "--mend") == 2


def test_starting_on_a_port_in_use_fails_and_names_the_port(
    tmp_path: Path, capsys: Capture
) -> None:
    import socket

    one = Neighbour(tmp_path / "c", "Cas", "52.375,4.884")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        code, out, said = one.up("--listen", f"/ip4/127.0.0.1/tcp/{port}")
    assert code == 1
    assert not out
    assert str(port) in json.loads(said)["error"]["message"]
    assert Home.open(one.path).daemon_pid() is None


def test_a_blocked_subnet_survives_a_restart_and_is_included_in_a_backup(
    tmp_path: Path, capsys: Capture
) -> None:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    try:
        assert anna.up()[0] == 0
        anna.run_json(capsys, "block", "203.0.113.0/24")
        anna.down()
        assert anna.up()[0] == 0
        (block,) = anna.run_json(capsys, "block", "--list")["blocked"]
        assert block["value"] == "203.0.113.0/24"
    finally:
        anna.down()
    root = SigningKey(bytes(32))
    home = create_home_for(tmp_path / "b", Home.open(anna.path).config(), root, now_ms=1)
    Blocklist(home.blocked_path).add(Block("subnet", "203.0.113.0/24", 1))
    sealed = Backup.of(home, (), 2).seal()
    restored, _ = Backup.open(sealed, root).restore(tmp_path / "c", root, 3)
    assert Blocklist(restored.blocked_path).all() == Blocklist(home.blocked_path).all()


def test_a_peer_is_remembered_across_restarts_and_reported_if_unreachable(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, bo = (Neighbour(tmp_path / name, name, "52.375,4.884") for name in ("a", "b"))
    try:
        for one in (anna, bo):
            assert one.up()[0] == 0
        # The link is pasted together with the message around it.
        assert (
            bo.code("join", "Hi,", f"join me: {anna.run_json(capsys, 'invite')['link']}. Bye") == 0
        )
        there = anna.run_json(capsys, "id")
        until(lambda: all(one["name"] for one in bo.run_json(capsys, "peers")["peers"]))
        bo.down()
        known = KnownPeers(Home.open(bo.path).known_path).get(there["peer_id"])
        assert known is not None
        assert known.addresses == tuple(there["addresses"])

        anna.down()
        assert bo.up()[0] == 0
        said = until(lambda: "Unreachable for" in (found := bo.run_text(capsys, "peers")) and found)
        assert "To invite a neighbour: " in said
        assert "Their computers may be off" in said
    finally:
        anna.down()
        bo.down()


def test_a_request_to_an_offline_seller_shows_the_response_deadline(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, bo = (Neighbour(tmp_path / name, name, "52.375,4.884") for name in ("Anna", "Bo"))

    def propose_stderr(*words: str) -> str:
        capsys.readouterr()
        assert run(["propose", lot, *words, "--home", str(bo.path)]) == 0
        return capsys.readouterr().err

    try:
        for one in (anna, bo):
            assert one.up()[0] == 0
        assert bo.code("join", anna.run_json(capsys, "invite")["link"]) == 0
        jars = ["give", "Jars", "--category", "jars", "--amount", "9 pieces"]
        lot = anna.run_json(capsys, *jars)["id"][:8]
        until(lambda: lot in bo.run_text(capsys, "book"))
        until(lambda: any(peer["author"] for peer in bo.run_json(capsys, "peers")["peers"]))
        assert propose_stderr("--amount", "1 piece") == _trade_visibility.notice("private") + "\n"
        anna.down()
        until(lambda: not bo.run_json(capsys, "peers")["peers"])
        told = propose_stderr("--amount", "1 piece")
        assert "Anna can respond until" in told
        assert (
            propose_stderr("--amount", "1 piece", "--wait", "3 hours")
            == _trade_visibility.notice("private") + "\n"
        )
    finally:
        anna.down()
        bo.down()


def test_down_stops_the_daemon_and_unlocks_the_data_directory(
    tmp_path: Path, capsys: Capture
) -> None:
    one = Neighbour(tmp_path / "d", "Dee", "52.375,4.884")
    up = json.loads(one.up()[1])
    assert up["log"] == str(one.path / "log")
    assert Home.open(one.path).daemon_pid() == up["pid"]
    assert one.run_json(capsys, "down") == {"stopped": True, "pid": up["pid"]}
    assert Home.open(one.path).daemon_pid() is None
    assert "passby up" in one.run_failing(capsys, 3, "status")
    assert "passby up" in one.run_failing(capsys, 3, "down")
