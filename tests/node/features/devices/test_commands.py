"""The `passby device` commands, with two devices of one user, one of them lost."""

from __future__ import annotations

import io
import json
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from tests.shell import run_passby

from passby.geo.cells import cell_at, topic_cell
from passby.ledger.device_chain_status import certificate_in
from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.node.cli import run
from passby.node.clock import machine_clock
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry_types import AT_MS_MAX, EntryType
from passby.protocol.keys import Certificate, root_from_words
from passby.protocol.root_statements import ForkResolution

Capture = pytest.CaptureFixture[str]


class Device:
    """A data directory that is operated through the CLI."""

    def __init__(self, path: Path, capsys: Capture) -> None:
        self.path, self._capsys = path, capsys

    def code(self, *words: str) -> int:
        self._capsys.readouterr()
        return run([*words, "--json", "--home", str(self.path)])

    def run_json(self, *words: str) -> Any:
        code = self.code(*words)
        shown = self._capsys.readouterr()
        assert code == 0, shown.err
        return json.loads(shown.out)

    def lists(self, *words: str) -> list[Any]:
        assert self.code(*words) == 0
        return [json.loads(line) for line in self._capsys.readouterr().out.splitlines()]

    def refuses(self, code: int, *words: str) -> str:
        assert self.code(*words) == code
        fault = json.loads(self._capsys.readouterr().err)["error"]
        return f"{fault['message']} {fault['hint']}"

    def init(self, *words: str) -> Any:
        listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns", "--yes"]
        return self.run_json("init", "--at", "52.375,4.884", *listen, *words)

    def up(self) -> None:
        assert run_passby("up", "--detach", "--home", str(self.path)).returncode == 0

    @property
    def home(self) -> Home:
        return Home.open(self.path)


@pytest.fixture
def phone(tmp_path: Path, capsys: Capture) -> Iterator[Device]:
    made = Device(tmp_path / "phone", capsys)
    told = made.init("--name", "Anna")
    (tmp_path / "words").write_text(told["words"])
    yield made
    if made.home.daemon_pid() is not None:
        made.code("down")


def root_of(device: Device) -> str:
    return Certificate.parse(device.home.certificate).root.hex()


def test_the_first_device_certifies_a_second_device_using_the_recovery_phrase(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    laptop = Device(tmp_path / "laptop", capsys)
    told = laptop.init("--name", "Anna", "--for", root_of(phone))
    assert told["awaits"] == "certificate"
    assert "device add" in laptop.refuses(78, "up")
    made = phone.run_json("device", "add", told["author"], "--words-file", str(tmp_path / "words"))
    assert made["entry"] is None
    accepted = laptop.run_json("device", "accept", made["certificate"])
    assert accepted == {"device": told["author"], "root": root_of(phone)}
    assert "already" in laptop.refuses(4, "device", "accept", made["certificate"])


def test_the_recovery_phrase_is_read_from_stdin_and_must_be_the_owners(
    phone: Device, tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = Device(tmp_path / "bo", capsys)
    told = other.init("--name", "Bo")
    key = other.home.ledger_key().public.hex()
    monkeypatch.setattr(sys, "stdin", io.StringIO((tmp_path / "words").read_text()))
    assert phone.run_json("device", "add", key, "--words-file", "-")["device"] == key
    (tmp_path / "words").write_text(told["words"])
    said = phone.refuses(2, "device", "add", key, "--words-file", str(tmp_path / "words"))
    assert "doesn't belong to the owner" in said
    assert "--phrase-file" in phone.refuses(2, "device", "add", key)
    assert "not a valid device key" in phone.refuses(2, "device", "add", "00" * 32)


def test_a_certificate_of_another_device_is_refused(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    laptop = Device(tmp_path / "laptop", capsys)
    laptop.init("--name", "Anna", "--for", root_of(phone))
    assert "different device" in laptop.refuses(4, "device", "accept", phone.home.certificate.hex())
    assert "not a valid certificate" in laptop.refuses(2, "device", "accept", "abc")
    assert "not a valid root key" in Device(tmp_path / "x", capsys).refuses(
        2, "init", "--at", "52,4", "--name", "x", "--for", "12"
    )


@pytest.mark.e2e
def test_a_lost_device_is_listed_and_revoked(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    """The user restores a backup and no longer has the old device."""
    phone.up()
    phone.run_json("give", "Old chairs", "--amount", "4 pieces", "--category", "furniture")
    phone.run_json("backup", str(tmp_path / "b"))
    phone.run_json("down")
    laptop = Device(tmp_path / "laptop", capsys)
    words = ["--words-file", str(tmp_path / "words")]
    told = laptop.run_json("restore", str(tmp_path / "b"), *words)
    old = told["replaces"]
    assert "passby up" in laptop.refuses(3, "device", "seal", old[:8], *words)
    laptop.up()
    try:
        sealed = laptop.run_json("device", "seal", old[:8], *words)
        assert (sealed["device"], sealed["sealed_at"]) == (old, 2)
        assert "doesn't have entry 99" in laptop.refuses(
            4, "device", "seal", old[:8], "--at", "99", *words
        )
        assert "None of your device IDs" in laptop.refuses(2, "device", "seal", "00" * 8, *words)
        assert "no device named “old fax”" in laptop.refuses(
            2, "device", "seal", "old", "fax", *words
        )
        assert laptop.code("device", "list") == 0
        shown = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
        assert [(one["device"], one["sealed_at"], one["here"]) for one in shown] == [
            (old, 2, False),
            (told["author"], None, True),
        ]
    finally:
        laptop.run_json("down")


@pytest.mark.e2e
def test_the_first_ledger_entry_of_an_anonymous_device_does_not_identify_its_owner(
    tmp_path: Path, capsys: Capture
) -> None:
    """`init --trip` creates an anonymous device."""
    trip = Device(tmp_path / "trip", capsys)
    trip.init("--trip")
    trip.up()
    trip.run_json("down")
    key = trip.home.ledger_key().public
    reader = SqliteReader.open(trip.home.database_path)
    genesis = reader.record_at(key, 1)
    assert genesis is not None
    assert certificate_in(genesis) is None
    assert reader.person_of(key) == key
    assert genesis.payload is not None
    assert trip.home.certificate not in genesis.payload
    reader.close()


def test_an_anonymous_device_has_private_network_defaults_unless_overridden(tmp_path: Path) -> None:
    def init_config(name: str, *words: str) -> Config:
        path = tmp_path / name
        told = ["init", "--at", "52.375,4.884", "--yes", "--json", "--home", str(path), *words]
        assert run(told) == 0
        return Home.open(path).config()

    trip = init_config("trip", "--trip")
    assert (trip.mdns, trip.tell, trip.name) == (False, False, "traveller")
    assert trip.listen == ("/ip4/0.0.0.0/tcp/0",)
    listen = "/ip4/0.0.0.0/tcp/4499"
    told = init_config("told", "--trip", "--mdns", "--listen", listen)
    assert (told.mdns, told.listen) == (True, (listen,))
    usual = init_config("usual", "--name", "Anna")
    assert (usual.mdns, usual.tell) == (True, True)


@pytest.mark.e2e
def test_a_lost_anonymous_device_is_revoked_with_only_the_recovery_phrase(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    words = ["--words-file", str(tmp_path / "words")]
    trip = Device(tmp_path / "trip", capsys)
    told = trip.init("--trip", "--for", root_of(phone))
    phone.up()
    try:
        made = phone.run_json("device", "add", told["author"], "--trip", *words)
        assert made["entry"] is None
        trip.run_json("device", "accept", made["certificate"])
        trip.up()
        trip.run_json("join", phone.run_json("status")["addresses"][0])
        me = trip.run_json("status")["author"]
        trip.run_json("give", "Old chairs", "--amount", "4 pieces", "--category", "furniture")
        eventually(lambda: phone.run_json("status")["lots_open"] == 1)
        trip.run_json("down")
        shutil.rmtree(trip.path)
        assert me not in [one["device"] for one in phone.lists("device", "list")]
        sealed = phone.run_json("device", "seal", me[:8], *words)
        assert (sealed["device"], sealed["sealed_at"]) == (me, 2)
        assert phone.run_json("status")["lots_open"] == 0
        (found,) = [one for one in phone.lists("device", "list") if one["device"] == me]
        assert found["sealed_at"] == 2
    finally:
        phone.run_json("down")


@pytest.mark.slow
def test_a_strangers_anonymous_device_cannot_be_revoked_with_the_users_recovery_phrase(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    trip = Device(tmp_path / "trip", capsys)
    trip.init("--trip")
    key, home = trip.home.ledger_key(), trip.home
    identity = Identity(
        key, "", home.certificate, home.certificate_salt, bytes(32), trip=home.is_trip
    )
    store = SqliteStore(phone.home.database_path)
    records = compose(key, store.view(()), [identity.genesis()], machine_clock(), os.urandom)
    store.commit([admit(store.view(records), records, SignatureCheck.OWN)], durable=True)
    store.close()
    words = ["--words-file", str(tmp_path / "words")]
    me = key.public.hex()
    assert "doesn't match your recovery phrase" in phone.refuses(
        4, "device", "seal", me[:8], *words
    )


def eventually(holds: Callable[[], Any]) -> Any:
    """Poll until the condition is truthy and return its value. Fail after a minute."""
    until_s = time.monotonic() + 60
    while not (found := holds()):
        assert time.monotonic() < until_s, "it never came"
        time.sleep(0.05)
    return found


def fork_at(holder: Device, of: Device) -> None:
    """Add an entry to a stopped node's ledger, as if a clone of the device had signed it."""
    key = of.home.ledger_key()
    wish = Draft(EntryType.REQUEST, facts=(topic_cell(cell_at(52.375, 4.884)), AT_MS_MAX))
    store = SqliteStore(holder.home.database_path)
    records = compose(key, store.view(()), [wish], machine_clock(), os.urandom)
    store.commit([admit(store.view(records), records, SignatureCheck.OWN)], durable=True)
    store.close()


@pytest.mark.e2e
def test_resolving_a_fork_without_trades_unfreezes_the_device_locally_and_on_a_peer(
    phone: Device, tmp_path: Path, capsys: Capture
) -> None:
    give = ["give", "Old chairs", "--amount", "4 pieces", "--category", "furniture"]
    words = ["--words-file", str(tmp_path / "words")]
    phone.up()
    phone.run_json(*give)
    bo = Device(tmp_path / "bo", capsys)
    bo.init("--name", "Bo")
    bo.up()
    try:
        me = phone.run_json("status")["author"]
        assert "No fork" in phone.refuses(4, "device", "heal", me[:8], *words)
        phone.run_json("join", bo.run_json("status")["addresses"][0])
        eventually(lambda: bo.run_json("status")["lots_open"] == 1)
        phone.run_json("down")
        bo.run_json("down")
        fork_at(bo, phone)
        phone.up()
        kept = phone.run_json(*give)["id"]
        bo.up()
        phone.run_json("join", bo.run_json("status")["addresses"][0])
        assert phone.run_json("device", "list")["frozen_from"] in (None, 3)
        eventually(lambda: phone.run_json("device", "list")["frozen_from"] == 3)
        eventually(lambda: bo.run_json("status")["lots_open"] == 0)
        assert "wrote conflicting entries" in phone.refuses(4, *give)
        assert phone.run_json("status")["frozen_from"] == 3
        assert any("device repair" in note for note in phone.run_json("status")["notes"])
        healed = phone.run_json("device", "heal", me[:8], *words)
        assert (healed["device"], healed["healed_at"], healed["id"]) == (me, 3, kept)
        assert phone.run_json("device", "list")["frozen_from"] is None
        phone.run_json(*give)
        eventually(lambda: bo.run_json("status")["lots_open"] == 3)
        reader = SqliteReader.open(bo.home.database_path)
        assert reader.frozen() == {}
        reader.close()
        assert "No fork" in phone.refuses(4, "device", "heal", me[:8], *words)
    finally:
        bo.code("down")


def forked(phone: Device, *, binding: bool = False) -> list[str]:
    """Fork the phone's chain in its ledger, and return the ids of the two conflicting entries."""
    key, home = phone.home.ledger_key(), phone.home
    identity = Identity(key, "Anna", home.certificate, home.certificate_salt, bytes(32))
    cell = topic_cell(cell_at(52.375, 4.884))
    wish = Draft(EntryType.REQUEST, facts=(cell, AT_MS_MAX))
    adopt = Draft(
        EntryType.PROPOSE, refs=(b"l" * 32,), facts=(b"t" * 32, AT_MS_MAX, 1, 0, AT_MS_MAX)
    )
    store, other = SqliteStore(home.database_path), MemoryStore()
    genesis = compose(key, store.view(()), [identity.genesis()], 1, os.urandom)
    ids = []
    for one, draft in (
        (other, adopt if binding else replace(wish, payload=b"\x80")),
        (store, wish),
    ):
        one.commit([admit(one.view(genesis), genesis, SignatureCheck.OWN)], durable=True)
        (record,) = compose(key, one.view(()), [draft], 2, os.urandom)
        one.commit([admit(one.view([record]), [record], SignatureCheck.OWN)], durable=True)
        ids.append(record.entry.id.hex())
    records = other.log(key.public, None, 9)[::-1]
    store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=True)
    store.close()
    return ids


def test_an_invalid_fork_resolution_is_refused(phone: Device, tmp_path: Path) -> None:
    words = ["--words-file", str(tmp_path / "words")]
    forked(phone, binding=True)
    me = phone.home.ledger_key().public.hex()
    assert "other people rely on" in phone.refuses(4, "device", "heal", me[:8], *words)
    assert "branches begin with" in phone.refuses(
        2, "device", "heal", me[:8], "--keep", "00" * 8, *words
    )
    root = root_from_words((tmp_path / "words").read_text())
    store = SqliteStore(phone.home.database_path)
    store.add_statement(ForkResolution.issue(root, phone.home.ledger_key().public, 2, b"x" * 32, 1))
    store.close()
    assert "already been repaired" in phone.refuses(4, "device", "heal", me[:8], *words)
