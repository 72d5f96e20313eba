"""Automatic backups that a peer stores, and restoring them with the recovery phrase."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

import pytest
from tests.node.api.schema_check import check_response
from tests.node.cli.neighbours import Capture, Neighbour, join
from tests.node.cli.test_cli_two_devices import Phone
from tests.node.features.devices.test_recovery_commands import (
    UninitialisedNode,
    init_node,
    run_json_in_subprocess,
    stop_nodes,
)
from tests.polling import until

from passby.ledger.item_events_sqlite import ItemHistoryStore
from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


def key_of(home: Neighbour) -> str:
    return Home.open(home.path).ledger_key().public.hex()


def test_a_lost_laptop_is_restored_from_the_same_users_phone(
    tmp_path: Path, capsys: Capture
) -> None:
    laptop, again = init_node(tmp_path, "Ida"), UninitialisedNode(tmp_path / "again")
    shutil.copy(tmp_path / "words", tmp_path / "phone.words")
    phone = Phone(tmp_path / "phone", laptop, capsys)
    try:
        for one in (laptop, phone):
            assert one.up()[0] == 0
        laptop.run_json(capsys, "garage", "add", "Bike")
        join(phone, laptop)
        # The user's own devices store each other's backups without an opt-in.
        for one, other in ((laptop, phone), (phone, laptop)):
            (kept,) = until(lambda one=one: one.run_json(capsys, "status")["backup"]["kept"])
            assert (kept["author"], kept["own"]) == (key_of(other), True)
        assert "your other device Ida's phone" in laptop.run_text(capsys, "status")
        key = key_of(laptop)
        laptop.down()
        shutil.rmtree(laptop.path)
        fetch = ["restore", "--words-file", str(tmp_path / "words"), "--from"]
        fetch.append(phone.run_json(capsys, "id")["addresses"][0])
        assert "no backup for this device" in again.run_failing(
            capsys, 4, *fetch, "--of", key_of(phone)[:8]
        )
        assert again.run_json(capsys, *fetch, "--of", key[:8])["replaces"] == key
        with closing(ItemHistoryStore(again.path / "things.db", is_read=True)) as store:
            assert [item.life.product.name for item in store.every()] == ["Bike"]
    finally:
        stop_nodes(laptop, phone)


def test_a_lost_data_directory_is_restored_from_the_peer_that_stores_its_backup(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, again = init_node(tmp_path, "Anna"), UninitialisedNode(tmp_path / "again")
    bo = Neighbour(tmp_path / "b", "Bo", "52.377,4.884")
    try:
        for one in (anna, bo):
            assert one.up()[0] == 0
        assert "passby community mailbox serve" in anna.run_text(capsys, "status")
        assert anna.run_json(capsys, "status")["backup"]["kept"] == []
        lot = anna.run_json(capsys, "offer", "Drill", "--category", "tools", "--price", "10EUR")[
            "id"
        ]
        bo.run_json(capsys, "mailbox", "serve")
        join(bo, anna)
        (kept,) = until(lambda: anna.run_json(capsys, "status")["backup"]["kept"])
        assert (kept["name"], kept["own"]) == ("Bo", False)
        check_response("GET /v1/status", anna.run_json(capsys, "status"))
        assert "stored by Bo" in anna.run_text(capsys, "status")
        assert "stored by Bo" in anna.run_text(capsys, "doctor")
        # The file on Bo's disk is encrypted.
        (file,) = (bo.path / "backups").iterdir()
        assert b"Drill" not in file.read_bytes()
        assert file.stat().st_mode & 0o077 == 0
        # Bo can also hand the backup over on a USB stick.
        stick = str(tmp_path / "stick")
        assert bo.run_json(capsys, "backup", "--of", "anna", stick)["device"] == key_of(anna)
        assert "Anna" in bo.run_failing(capsys, 4, "backup", "--of", "Cy", stick)

        address = bo.run_json(capsys, "id")["addresses"][0]
        key = key_of(anna)
        anna.down()
        shutil.rmtree(anna.path)
        words = ["--words-file", str(tmp_path / "words")]
        assert "FILE" in again.run_failing(capsys, 2, "restore", *words)
        answer = again.run_json(capsys, "restore", "--from", address, *words)
        assert answer["replaces"] == key
        by_stick = run_json_in_subprocess(
            UninitialisedNode(tmp_path / "e"), "restore", stick, *words
        )
        assert (by_stick["replaces"], by_stick["entries"]) == (key, answer["entries"])
        assert answer["entries"] >= 2
        assert again.up()[0] == 0
        # The restored node has its peers and its old offer.
        until(lambda: "Bo" in again.run_text(capsys, "peers"))
        assert [one["id"] for one in again.run_json(capsys, "book", "--own")["lots"]] == [lot]

        stranger = run_json_in_subprocess(
            UninitialisedNode(tmp_path / "c"),
            "init",
            "--at",
            "52.375,4.884",
            "--name",
            "C",
            "--yes",
        )
        (tmp_path / "others").write_text(stranger["words"])
        link = bo.run_json(capsys, "invite")["link"]
        fetch = ["restore", "--from", link, "--words-file", str(tmp_path / "others")]
        assert "has no backup for this recovery phrase" in UninitialisedNode(
            tmp_path / "d"
        ).run_failing(capsys, 4, *fetch)
        assert not (tmp_path / "d").exists()
    finally:
        stop_nodes(anna, bo, again)
