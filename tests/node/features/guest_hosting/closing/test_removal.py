"""Removing a guest while the operator's node is stopped."""

import pytest
from tests.node.web.browsers import CELL

from passby.node.features.guest_hosting._closing import directories, orders
from passby.node.features.guest_hosting._closing.removal import remove
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.protocol._community_messages import Fate
from passby.protocol.errors import RefusedError


@pytest.fixture
def guests(tmp_path):
    home, _words = create_home(tmp_path / "ada", Config(name="Ada", cell=CELL), now_ms=1)
    (home.path / "guests").mkdir()
    return Guests(home.path)


def add_ina(guests):
    home, _words = create_home(guests.path / "Ina", Config(name="Ina", cell=CELL), now_ms=1)
    return home.ledger_key().public


def test_erasing_needs_the_running_node_unless_hosting_is_off(guests):
    device, operator = add_ina(guests), Home(guests.operator)
    operator.change_setting("guests", "127.0.0.1:4490")
    with pytest.raises(RefusedError, match="must be running"):
        remove(guests, "Ina", 5, erase=True)
    assert not orders.is_closing(guests.path / "Ina")
    assert orders.read(remove(guests, "Ina", 5, erase=False)).is_postponed
    with pytest.raises(RefusedError, match="must be running"):
        remove(guests, "Ina", 6, erase=True)
    operator.change_setting("guests", "off")
    assert remove(guests, "Ina", 7, erase=True) is None
    assert list(guests.path.rglob("config.toml")) == []
    assert Tombstones(guests).read() == {device: Fate.ERASED}


def test_erasing_spares_the_archives_of_other_people_with_the_same_name(guests):
    for at_ms, erase in ((1, False), (2, False), (3, True)):
        add_ina(guests)
        remove(guests, "Ina", at_ms, erase=erase)
    with pytest.raises(RefusedError, match="Several") as refusal:
        remove(guests, "Ina", 4, erase=True)
    assert "Ina-1, Ina-2" in refusal.value.hint
    for name in ("", "..", "*", ".left", ".left/Ina-1"):
        with pytest.raises(RefusedError, match="no guest"):
            remove(guests, name, 4, erase=True)
    remove(guests, "Ina-1", 4, erase=True)
    assert [path.name for path in directories.archives(guests)] == ["Ina-2"]


def test_a_directory_whose_files_are_all_damaged_can_be_erased(guests):
    add_ina(guests)
    for path in (*(guests.path / "Ina").rglob("*"), guests.path / "Ina/closing.json"):
        if not path.is_dir():
            path.write_bytes(b"\xff")
    assert remove(guests, "Ina", 5, erase=True) is None
    assert list(guests.path.rglob("config.toml")) == []
