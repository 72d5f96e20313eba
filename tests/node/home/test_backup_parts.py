"""A backup contains the collections declared as user data, and reports any that did not fit.

A collection is a named set of records in the node's private database, `state.db`.
"""

from contextlib import closing
from dataclasses import replace
from functools import cache

import msgspec
import pytest
from hypothesis import Phase, find, settings
from hypothesis.strategies import from_type
from tests.data_formats.sample import SampleNode
from tests.private_state import damage_table, stored_bytes

from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.features._favourites.price_drops import PriceWatch
from passby.node.home import _state_files
from passby.node.home._backup import advice, other_chains
from passby.node.home._state import catalogue
from passby.node.home._state.collection import Collection, Scope
from passby.node.home._state_table import Table
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.backup import Backup, runs_of, take_in
from passby.node.storage.database_migration import Upgrade
from passby.protocol._copies import FavouriteChange, UnitPrice
from passby.protocol.errors import DamagedError
from passby.protocol.keys import root_from_words
from passby.protocol.units import Unit

KEY, PRICE = bytes(32), UnitPrice(500, 1, "EUR", Unit.PIECE)
EXAMPLES = {
    "favourites": FavouriteChange(KEY, KEY, KEY, PRICE, 1, is_saved=True),
    "favourite-prices": PriceWatch(KEY, 1, KEY, None, PRICE, PRICE),
}
"""Records for the collections whose types have constraints that Hypothesis cannot see."""


@cache
def example_of(kind):
    # Shrinking is cheap, but explaining the result takes seconds.
    return find(from_type(kind), bool, settings=settings(phases=[Phase.generate, Phase.shrink]))


@pytest.fixture
def home(tmp_path, monkeypatch):
    """Return a sample data directory with data in every collection, including a test-only one."""
    monkeypatch.setitem(catalogue.COLLECTIONS, "bins", Collection("bins", "your bins", lambda: int))
    home = SampleNode(tmp_path).home
    Upgrade(home.path).run()
    stored = _state_files.export(home.path)
    for collection in catalogue.user_data():
        if collection not in stored:  # newer than the sample
            kind, path = collection.value_type(), home.path / collection.file_name
            value = EXAMPLES.get(collection.name) or example_of(kind)
            if collection.key is None:
                PrivateFile(path, kind, None).write(value)
            else:
                Table(path, collection.name, kind).write({collection.key(value): value})
    return home


def restored(home, backup):
    root = root_from_words(home.unwritten_path.read_text())
    return Backup.open(backup.seal(), root).restore(home.path.with_name("new"), root, 1)[0]


@pytest.mark.slow
def test_a_backup_restores_all_user_data_collections_and_no_others(home):
    before, new = _state_files.export(home.path), restored(home, Backup.of(home, (), 1))
    assert _state_files.export(new.path) == {
        collection: data for collection, data in before.items() if collection.scope is Scope.USER
    }
    assert before.keys() >= set(catalogue.user_data())


@pytest.mark.slow
def test_chat_photos_are_restored_to_their_own_folder_and_not_among_public_photos(home):
    name = f"{0:064}.large.own"
    (home.pictures_path / "chat").mkdir()
    (home.pictures_path / "chat" / name).write_bytes(b"photo")
    pictures = restored(home, Backup.of(home, (), 1)).pictures_path
    assert (pictures / "chat" / name).read_bytes() == b"photo"
    assert not (pictures / name).exists()


@pytest.mark.slow
def test_session_tokens_in_a_backup_are_not_restored(home):
    files = (("passes.json", stored_bytes(home.passes_path)),)
    assert not stored_bytes(
        restored(home, replace(Backup.of(home, (), 1), files=files)).passes_path
    )


@pytest.mark.slow
@pytest.mark.parametrize("part", ["photos", "chat-photos", "readings", "others"])
def test_restoring_a_backup_with_a_malformed_section_fails_and_leaves_no_files(home, part):
    files = ((part, msgspec.msgpack.encode([["../keys/box.key", 1, b"x"]])),)
    with pytest.raises(DamagedError):
        restored(home, replace(Backup.of(home, (), 1), files=files))
    assert not list(home.path.with_name("new").iterdir())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bytes_max", "missing"), [(2_000_000, ""), (500_000, "photos"), (50_000, "your trades")]
)
def test_a_backup_fits_its_limit_and_names_what_is_left_out(home, bytes_max, missing):
    for number in range(10):
        (home.pictures_path / f"{number:064}.large.own").write_bytes(bytes(100_000))
    backup = Backup.of(home, (), 1, _bytes_max=bytes_max)
    assert len(backup.seal()) <= bytes_max
    assert [missing in line for line in advice.left_out(backup.files)] == [True] * bool(missing)
    assert stored_bytes(restored(home, backup).wishes_path) == stored_bytes(home.wishes_path)


@pytest.mark.slow
def test_other_users_chains_trimmed_for_a_backup_still_contain_every_trade_entry(home, tmp_path):
    own = home.ledger_key().public
    with (
        closing(SqliteReader.open(home.database_path)) as reader,
        closing(SqliteStore(tmp_path / "excerpts.db")) as store,
    ):
        take_in(store, runs_of(reader, own))
        other_chains.restore(store, other_chains.OtherChains(reader, {own}, (), ()).encode(0))
        assert store.partial_chains()
        assert store.integrity() == []
        for trade in reader.trades(0):
            entries = [record.entry for record in reader.trade(trade)]
            assert {record.entry.id for record in store.trade(trade)} == {
                each.id for each in entries
            }
            assert all(store.record(ref) for entry in entries for ref in entry.body.refs)


@pytest.mark.slow
def test_a_backup_fails_on_a_damaged_user_data_table_but_ignores_other_damaged_tables(home):
    damage_table(home.path, "facts")
    assert "routes.json" in dict(Backup.of(home, (), 1).files)
    damage_table(home.path, "routes")
    with pytest.raises(DamagedError):
        Backup.of(home, (), 1)
