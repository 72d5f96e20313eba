"""A damaged `state.db` is salvaged table by table, and never replaces a good backup."""

import shutil
from random import Random

import pytest
from tests.crash.damages import DAMAGES
from tests.private_state import damage_table, with_database

from passby.node.features.diagnostics._salvage_report import impact
from passby.node.home import _state_recovery
from passby.node.home._backup import advice
from passby.node.home._state import catalogue, database
from passby.node.home._state.collection import Scope
from passby.node.home.corrupt_files import all_aside, decide
from passby.node.home.data_directory import Home
from passby.protocol.errors import ConfigError

COLLECTIONS = {name: each for name, each in catalogue.COLLECTIONS.items() if name != "salvaged"}
OLD, NEW = ({b"": word * 300} for word in (b"old", b"new"))


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    """Return a data directory with `NEW` rows in `state.db` and `OLD` in its recovery copy."""
    home = with_database(tmp_path_factory.mktemp("state"))
    for rows in (OLD, NEW):
        _state_recovery.refresh_copy(home)
        with database.connected(home) as connection:
            connection.commit(dict.fromkeys(COLLECTIONS, rows))
    return home


@pytest.fixture
def home(template, tmp_path):
    return shutil.copytree(template, tmp_path / "home")


def recovered(home):
    _state_recovery.recover(home)
    contents = database.read_all(home / database.NAME)
    return {name: contents[name] for name in COLLECTIONS}


def from_copy(name):
    """Return the rows that a collection should have after falling back to the recovery copy."""
    collection = COLLECTIONS[name]
    return OLD if collection.may_roll_back and collection.scope is not Scope.CACHE else {}


@pytest.mark.parametrize("name", COLLECTIONS)
def test_only_the_damaged_table_is_restored_from_the_recovery_copy(home, name):
    damage_table(home, name)
    with pytest.raises(database.StateDamagedError):
        _state_recovery.refresh_copy(home)
    assert recovered(home) == dict.fromkeys(COLLECTIONS, NEW) | {name: from_copy(name)}
    is_user_data = COLLECTIONS[name].scope is Scope.USER
    assert (COLLECTIONS[name].description in impact(Home(home), *all_aside(home))) == is_user_data
    assert bool(advice.paused_by_damage(Home(home))) == is_user_data
    decide(home, "state.db.damaged-1", comes_back=False)
    assert not advice.paused_by_damage(Home(home))


@pytest.mark.parametrize(
    "damage", ["empty", "zeros", "cut", "noise", "folder", "dangling", "deleted"]
)
def test_a_destroyed_state_database_is_restored_from_the_recovery_copy(home, damage):
    DAMAGES.get(damage, database.delete)(home / database.NAME)
    assert recovered(home) == {name: from_copy(name) for name in COLLECTIONS}
    with pytest.raises(ConfigError):  # an old purchase log could cause a second purchase
        _state_recovery.check_intact(home / "taken.json")


def test_a_damaged_table_is_reported_as_lost_if_the_recovery_copy_is_unreadable(home):
    (home / database.COPY_NAME).write_bytes(b"noise")
    damage_table(home, "routes")
    assert recovered(home)["routes"] == {}
    assert "Could not recover your saved routes" in impact(Home(home), *all_aside(home))
    _state_recovery.refresh_copy(home)
    assert database.read_all(home / database.COPY_NAME)["wishes"] == NEW


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
def test_flipped_bits_never_change_user_data_unnoticed(home, seed):
    random, data = Random(seed), bytearray((home / database.NAME).read_bytes())
    for offset in random.sample([at for at, byte in enumerate(data) if byte and at > 100], 5):
        data[offset] ^= 1 << random.randrange(8)
    (home / database.NAME).write_bytes(data)
    contents, losses = recovered(home), _state_recovery.losses(home)
    for collection in catalogue.user_data():
        assert contents[collection.name] in ([NEW, OLD] if collection in losses else [NEW])


@pytest.mark.parametrize("offset", [0, 16, 18, 19, 20, 31, 47, 59, 63])
def test_a_flipped_bit_in_the_header_leaves_a_writable_database(home, offset):
    data = bytearray((home / database.NAME).read_bytes())
    data[offset] ^= 4
    (home / database.NAME).write_bytes(data)
    assert recovered(home)["routes"] in (OLD, NEW)
    with database.connected(home) as connection:
        connection.commit({"routes": {b"": b"[]"}})
