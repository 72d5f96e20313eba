"""The node's private database, `state.db`: its schema, transactions and import of JSON files.

A collection is a named set of records. The state catalogue lists each one with its value type.
"""

import msgspec
import pytest
from tests.crash.killed_actions import running
from tests.private_state import with_database

from passby.node.features.public_offers.board_consent import BoardConsent
from passby.node.home import _state_files
from passby.node.home._state import catalogue, database, loading
from passby.node.home._state.transactions import atomic
from passby.node.home._state_table import Table
from passby.node.home.atomic_files import PRIVATE_FILE_MAX, PrivateFile
from passby.node.home.config import Config
from passby.node.home.corrupt_files import all_aside, bring_back, decide, runs_on
from passby.node.home.initialize import create_home
from passby.node.storage.database_migration import Upgrade
from passby.node.trade.minimum_prices import LowestPrice
from passby.protocol.errors import ConfigError, Exit, LocalError


@pytest.fixture
def home(tmp_path):
    return with_database(tmp_path)


def names(home):
    return PrivateFile(home / "names.json", tuple[str, ...], ())


def prices(home):
    return Table(home / "lowest.json", "lowest", LowestPrice)


@pytest.mark.slow
async def test_a_node_opens_only_the_collections_and_value_types_listed_in_the_state_catalogue(
    tmp_path, monkeypatch
):
    home, _ = create_home(tmp_path / "home", Config(name="Anna", cell="881969c9b7fffff"), now_ms=1)
    opened, files, load = {}, set(), loading.load

    def record(path, kind, write_file):
        opened[path.stem] = kind
        return load(path, kind, write_file)

    monkeypatch.setattr(loading, "load", record)
    monkeypatch.setattr(
        PrivateFile, "_load", lambda file, path: files.add(path.name) or file.read()
    )
    async with running(home):
        pass
    assert files <= {"stock.json"}, "declare these in node/home/_state/catalogue.py"
    declared = {name: each.value_type() for name, each in catalogue.COLLECTIONS.items()}
    assert len(opened) > 35
    assert opened == {name: declared[name] for name in opened}


def test_the_state_database_stores_a_value_above_the_size_limit_for_private_files(home):
    names(home).write(("x" * PRIVATE_FILE_MAX,))
    assert len(names(home).read()[0]) == PRIVATE_FILE_MAX
    assert [(path.name, path.stat().st_mode & 0o777) for path in home.iterdir()] == [
        ("state.db", 0o600)
    ]


def test_writes_in_a_transaction_become_visible_together_on_commit(home):
    with atomic():
        names(home).write(("a",))
        prices(home).write({b"k": LowestPrice(b"k", 1, 1)})
        assert (names(home).read(), prices(home).records) == ((), {})
    assert (names(home).read(), list(prices(home).records)) == (("a",), [b"k"])


def test_a_full_disk_undoes_a_transaction_in_memory_and_on_disk(home):
    file, table = names(home), prices(home)
    file.write(("a",))

    def change_both():
        with atomic():
            table.write({b"k": LowestPrice(b"k", 1, 1)})
            file.write(("b",))
            file.write(("x" * 100_000,))

    with database.kept_open(home):
        with database.connected(home) as connection:
            connection._db.execute("PRAGMA max_page_count=1")
        with pytest.raises(LocalError, match="disk is full") as caught:
            change_both()
    assert caught.value.exit_code is Exit.IO
    assert file.read() == names(home).read() == ("a",)
    assert table.records == prices(home).records == {}


def test_a_collection_from_a_later_release_is_refused_and_left_unchanged(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setitem(
            catalogue.COLLECTIONS, "names", catalogue.COLLECTIONS["names"]._replace(version=2)
        )
        before = (with_database(tmp_path) / "state.db").read_bytes()
    assert Upgrade(tmp_path).newer_databases() == ["state.db"]
    with pytest.raises(ConfigError, match="newer version"):
        Upgrade(tmp_path).run()
    assert (tmp_path / "state.db").read_bytes() == before


def test_a_new_collection_gets_its_table_at_the_next_start(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.delitem(catalogue.COLLECTIONS, "names")
        with_database(tmp_path)
    assert names(tmp_path).read() == ()
    with database.kept_open(tmp_path):
        names(tmp_path).write(("a",))
    assert names(tmp_path).read() == ("a",)


def test_an_invalid_record_is_set_aside_and_the_others_stay(home):
    prices(home).write({b"a": LowestPrice(b"a", 1, 0), b"b": LowestPrice(b"b", 1, 1)})
    with runs_on(home):
        assert list(prices(home).records) == [b"b"]
    (aside,) = all_aside(home)
    assert len(msgspec.json.decode(aside.path.read_bytes())) == 2


def test_a_legacy_json_file_replaces_data_in_the_database_only_if_the_user_chooses(home):
    names(home).write(("current",))
    (home / "names.json").write_text('["other"]')
    Upgrade(home).run()
    assert names(home).read() == ("current",)
    decide(home, "names.json.damaged-1", comes_back=True)
    _state_files.make_room_for_repaired(home)
    bring_back(home)
    Upgrade(home).run()
    assert names(home).read() == ("other",)
    assert (home / "names.json.kept-1").read_text() == '["current"]'


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_legacy_json_file_with_crlf_a_bom_or_utf_16_is_imported(home, encoding):
    (home / "names.json").write_text('[\r\n  "Käse"\r\n]\r\n', encoding)
    Upgrade(home).run()
    assert (names(home).read(), all_aside(home)) == (("Käse",), [])


def test_an_edit_of_the_consent_list_for_public_listing_boards_is_remembered_on_restart(home):
    def restarted():
        return BoardConsent(home / "board-consent.json", None)

    assert not restarted()._is_used
    restarted().replace(())
    assert restarted()._is_used
