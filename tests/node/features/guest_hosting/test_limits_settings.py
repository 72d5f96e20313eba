"""Which settings a guest chooses, and which limits the host enforces."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec.structs import replace as replace_setting
from tests.private_state import stored_bytes, with_database
from tests.shell import run_passby

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._capacity import guests_max, open_places
from passby.node.features.guest_hosting.guest_store import (
    _CHOSEN,
    _FIXED_SETTINGS,
    Guests,
    enforce_settings,
    guest_config,
    moved_out,
)
from passby.node.features.guest_hosting.limits import (
    COMING_FOR_MS,
    MachineResources,
    check_load,
    check_space,
)
from passby.node.features.guest_hosting.signup import let_come
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.backup import Backup
from passby.node.home.config import KEYS, Config, render
from passby.node.home.initialize import create_home, create_home_for
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.keys import Certificate, root_from_words, root_words

NEIGHBOUR = "/ip4/127.0.0.1/tcp/4411/p2p/12D3KooWD277jfsCo6ZVed5LvHoX4qxpDbDG92P9VdxhFSN7Skbw"


def test_every_setting_is_either_chosen_by_the_guest_or_fixed() -> None:
    assert {*_CHOSEN, *_FIXED_SETTINGS, "bootstrap", "page_link"} == KEYS.keys()
    assert not set(_CHOSEN) & _FIXED_SETTINGS.keys()


def test_a_guests_imported_settings_are_stripped_of_commands_folders_and_network_addresses(
    tmp_path: Path,
) -> None:
    brought = Config(
        name="Eva",
        cell="881969c9b7fffff",
        place="the blue door",
        bootstrap=("/ip4/192.0.2.1/tcp/4411/p2p/12D3KooWD277",),
        notify_command="/bin/sh",
        stock_folder="/etc",
        public_discovery=True,
        page_home="0.0.0.0:4481",
    )
    home, _ = create_home(tmp_path / "eva", brought, now_ms=1)
    home.sources_path.write_text("{}")
    PrivateFile(with_database(home.path) / "sources.json", list[str], []).write(["file:/etc"])
    enforce_settings(home, NEIGHBOUR)
    held = home.config()
    assert (held.name, held.place) == ("Eva", "the blue door")
    assert held.listen == ("/ip4/127.0.0.1/tcp/0",)
    assert held.bootstrap == (NEIGHBOUR,)
    assert (held.notify_command, held.stock_folder, held.page_home) == (None, None, "off")
    assert not held.public_discovery
    assert not home.sources_path.exists()
    assert not stored_bytes(home.sources_path)
    assert home.config_path.read_text() == render(held)


def test_a_guest_who_moves_out_gets_the_default_network_settings_back(tmp_path: Path) -> None:
    own = Config(name="Eva", cell="881969c9b7fffff", place="the blue door", radius_m=900)
    root = root_from_words(root_words(bytes(32)))
    home = create_home_for(tmp_path / "eva", guest_config(own, NEIGHBOUR), root, now_ms=1)
    elsewhere = "/ip4/192.0.2.1/tcp/4411/p2p/12D3KooWD277"
    backup = Backup.of(home, [NEIGHBOUR, elsewhere], 2)
    moved = moved_out(backup)
    assert moved.config == own
    assert moved.peers == (elsewhere,)
    # A user who chose to listen only on loopback keeps that setting.
    kept = replace(backup, config=replace_setting(own, listen=("/ip4/127.0.0.1/tcp/0",)))
    assert moved_out(kept) == kept


@pytest.mark.long
@pytest.mark.slow
def test_a_full_or_overloaded_host_accepts_no_more_guests(tmp_path: Path) -> None:
    fine = MachineResources(load=4.9, memory=200 * 2**20, disk=2**30)
    check_load(fine)
    check_space(fine)
    with pytest.raises(RefusedError, match="too busy") as refusal:
        check_load(fine._replace(load=5.0 * os.cpu_count()))
    assert "--anyway" not in refusal.value.hint  # visitors read this on the sign-up page
    for short in (fine._replace(memory=200 * 2**20 - 1), fine._replace(disk=2**30 - 1)):
        with pytest.raises(RefusedError, match="for another guest"):
            check_space(short)

    guests = Guests(tmp_path)
    for number in range(guests_max(guests)):
        guests.invite(f"Flat {number}", 1)
    guests.invite("Flat 3", 1)  # a replacement link for an existing guest
    with pytest.raises(RefusedError, match=f"{guests_max(guests)} guests"):
        guests.invite("One more", 1)


@pytest.mark.long
@pytest.mark.slow
def test_only_guests_and_personal_links_hold_a_place(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    roomy = MachineResources(load=0, memory=2**40, disk=2**40)
    monkeypatch.setattr("passby.node.features.guest_hosting.signup.room_at", lambda _: roomy)
    guests = Guests(tmp_path)
    assert len({let_come(guests, " Eva ", 1) for _ in range(100)}) == 100
    assert list(tmp_path.iterdir()) == []
    for number in range(open_places(guests)):
        guests.invite(f"Invited {number}", COMING_FOR_MS * 2, invite="passby://join/x")
    assert let_come(guests, "Eva", COMING_FOR_MS * 3)
    for number in range(open_places(guests)):
        guests.invite(f"Flat {number}", COMING_FOR_MS * 2)
    with pytest.raises(RefusedError, match="can't accept new guests"):
        let_come(guests, "Eva", COMING_FOR_MS * 3)


@pytest.mark.long
@pytest.mark.e2e
def test_a_guest_name_matches_in_any_unicode_normalisation(tmp_path: Path) -> None:
    own = Config(name="Ada", cell="881969c9b7fffff")
    home, _ = create_home(tmp_path / "ada", own, now_ms=1)
    guests = Guests(home.path)
    guests.invite("Zo\u00eb", machine_clock())
    (zoe,) = guests.invited(1)
    root = root_from_words(root_words(bytes(32)))
    proof = Certificate.issue(root, zoe.device(), 1)
    guests.move_in(zoe, proof, guest_config(own, NEIGHBOUR), 1)
    done = run_passby("host", "remove", "Zoe\u0308", "--home", str(home.path))
    assert done.returncode == 0, done.stderr
    assert guests.names() == []


@pytest.mark.parametrize("name", ["", "..", "../ada", "a/b", ".invited", "x" * 41, "a\nb\0"])
def test_a_guest_name_must_be_a_valid_directory_name(tmp_path: Path, name: str) -> None:
    with pytest.raises(UsageError):
        Guests(tmp_path).invite(name, 1)
