"""Attack 20: an old copy of a node is started again, by accident or on purpose."""

from __future__ import annotations

import json
import os
import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest
import trio
from tests.ledger.authors import CELL, NOW_MS, UNTIL_MS
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street
from tests.private_state import stored_json
from trio.testing import MockClock

from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.limits import POLICY_MAX
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.write_batch import View
from passby.node.cli import run
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.follow_list import FollowedAuthors
from passby.node.home.initialize import create_home
from passby.node.home.rollback_guard import RestoredError
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.network.interface import Network, Stream
from passby.node.participant import NETWORK_ID
from passby.node.storage.writer_thread import open_storage
from passby.node.sync.replication import SYNC_PROTOCOL
from passby.node.sync.rollback_check import OWN_HEAD_GIVEN_WITHIN_S, OWN_HEAD_WAIT_S
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.keys import Certificate, SigningKey, root_from_words
from passby.protocol.payloads import Note, encode_payload
from passby.protocol.sealed_box import BoxKey
from passby.protocol.sync_messages import End, Heads, Hello, NamedHead, encode_message

CONFIG = Config(name="Anna", cell="881969c9b7fffff", bootstrap=("/ip4/10.0.0.1/tcp/1/p2p/x",))
WISH = Draft(EntryType.REQUEST, facts=(CELL, UNTIL_MS), payload=b"\x80")
Capture = pytest.CaptureFixture[str]


def made(path: Path) -> tuple[Home, str]:
    return create_home(path, CONFIG, now_ms=NOW_MS)


async def append_entry(home: Home, count: int = 1) -> list[Record]:
    """Append to the chain of a data directory's device, as its daemon would."""
    key = home.ledger_key()
    identity = Identity(key, "Anna", home.certificate, home.certificate_salt, bytes(32))

    def make(view: View) -> list[Record]:
        opening = [] if view.head(key.public) else [identity.genesis()]
        return compose(key, view, [*opening, *[WISH] * count], NOW_MS, os.urandom)

    async with open_storage(home.database_path, key.public) as storage:
        return await storage.append(key.public, make)


def save_database(database: Path, folder: Path) -> None:
    """Copy a database and its write-ahead log into a folder."""
    folder.mkdir()
    for file in database.parent.glob(f"{database.name}*"):
        shutil.copy(file, folder)


def restore_database(database: Path, folder: Path) -> None:
    """Replace the database with the copy from `save_database`, or delete it if there is none."""
    for file in database.parent.glob(f"{database.name}*"):
        file.unlink()
    for file in folder.glob("*"):
        shutil.copy(file, database.parent)


# --- with passby backup and restore --------------------------------------------------------
async def test_a_restore_creates_a_new_device_that_stores_the_old_chain(tmp_path: Path) -> None:
    home, words = made(tmp_path / "home")
    records = await append_entry(home, 300)
    root = root_from_words(words)
    data = Backup.of(home, ["/ip4/10.0.0.2/tcp/1/p2p/y"], NOW_MS).seal()
    await append_entry(home, 5)
    backup = Backup.open(data, root)
    again, count = backup.restore(tmp_path / "again", root, NOW_MS + 1)
    assert count == 301
    assert again.ledger_seed != home.ledger_seed
    assert again.transport_seed != home.transport_seed
    certificate = Certificate.parse(again.certificate)
    assert certificate.root == root.public
    assert certificate.device == again.ledger_key().public != home.ledger_key().public
    assert again.config().bootstrap == ("/ip4/10.0.0.1/tcp/1/p2p/x", "/ip4/10.0.0.2/tcp/1/p2p/y")
    reader = SqliteReader.open(again.database_path)
    old = reader.head(home.ledger_key().public)
    assert old is not None
    assert (old.seq, old.id) == (301, records[-1].entry.id)
    assert reader.person_of(home.ledger_key().public) == root.public
    reader.close()
    (genesis, _) = await append_entry(again)
    assert genesis.entry.seq == 1
    assert genesis.entry.author == again.ledger_key().public


async def test_a_backup_restores_the_followed_authors_the_witness_policy_and_the_saved_routes(
    tmp_path: Path,
) -> None:
    home, words = made(tmp_path / "home")
    root = root_from_words(words)
    followed = SigningKey(bytes(31) + b"\1").public
    FollowedAuthors(home.followed_path).add(followed, NOW_MS)
    home.policy_path.write_text("quorum none\n")
    home.rides_path.write_bytes(b'{"rides": []}')
    backup = Backup.open(Backup.of(home, [], NOW_MS).seal(), root)
    again, _ = backup.restore(tmp_path / "again", root, NOW_MS + 1)
    assert FollowedAuthors(again.followed_path).authors() == (followed,)
    assert again.policy_path.read_text() == "quorum none\n"
    assert stored_json(again.rides_path) == {"rides": []}
    assert (again.path / "state.db").stat().st_mode & 0o777 == 0o600


async def test_a_crafted_backup_cannot_write_unexpected_files(tmp_path: Path) -> None:
    home, words = made(tmp_path / "home")
    root = root_from_words(words)
    made_up = Backup.of(home, [], NOW_MS)
    files = (("policy.txt", bytes(POLICY_MAX + 1)), ("../evil", b"x"), ("keys/ledger.key", b"x"))
    backup = Backup.open(replace(made_up, files=files).seal(), root)
    assert backup.files == ()
    again, _ = backup.restore(tmp_path / "again", root, NOW_MS + 1)
    assert not (tmp_path / "evil").exists()
    assert not again.policy_path.exists()
    assert len(again.ledger_seed) == 32


async def test_a_backup_omits_the_ledger_key_the_transport_key_and_the_rollback_guard(
    tmp_path: Path,
) -> None:
    home, words = made(tmp_path / "home")
    await append_entry(home)
    data = Backup.of(home, [], NOW_MS).seal()
    plain = root_from_words(words).unseal(data[len(b"passby backup 1\n") :])
    assert plain is not None
    for secret in (home.ledger_seed, home.transport_seed):
        assert secret not in plain
        assert secret.hex().encode() not in plain
    assert (home.path / "head.guard").read_bytes()[:100] not in plain
    assert CONFIG.name.encode() not in data


@pytest.mark.slow
async def test_the_restored_device_can_decrypt_what_was_encrypted_for_the_old_one(
    tmp_path: Path,
) -> None:
    home, words = made(tmp_path / "home")
    await append_entry(home)
    root = root_from_words(words)
    backup = Backup.open(Backup.of(home, [], NOW_MS).seal(), root)
    second, _ = backup.restore(tmp_path / "second", root, NOW_MS)
    # A thief with the old device must not decrypt what is encrypted for the new one.
    assert second.box_seed != home.box_seed
    assert second.former_box_seeds == (home.box_seed,)
    again = Backup.open(Backup.of(second, [], NOW_MS).seal(), root)
    third, _ = again.restore(tmp_path / "third", root, NOW_MS)
    assert third.former_box_seeds == (second.box_seed, home.box_seed)
    async with street(MemoryNetworkFactory()) as lane:
        ann = await lane.open("ann")
        chains = ann.participant.chains
        old, me = BoxKey(home.box_seed), chains.author
        sealed = TradeEncryption(chains, old, os.urandom).seal("Ring twice", [], b"c" * 32)
        note = Draft(EntryType.CANCEL, (b"c" * 32,), (0,), encode_payload(Note(sealed=sealed)))
        (record,) = await ann.participant.say([note])
        assert record.entry.author == me
        own = BoxKey(third.box_seed)
        former = [BoxKey(seed) for seed in third.former_box_seeds]
        assert TradeEncryption(chains, own, os.urandom).words(record) is None
        assert TradeEncryption(chains, own, os.urandom, former).words(record) == "Ring twice"


async def test_only_the_users_recovery_phrase_opens_a_backup(tmp_path: Path) -> None:
    home, words = made(tmp_path / "home")
    _, others = made(tmp_path / "other")
    data = Backup.of(home, [], NOW_MS).seal()
    with pytest.raises(UsageError, match="Could not decrypt the backup"):
        Backup.open(data, root_from_words(others))
    for at in (20, len(data) // 2, len(data) - 1):
        bent = bytearray(data)
        bent[at] ^= 1
        with pytest.raises(LocalError):
            Backup.open(bytes(bent), root_from_words(words))
    with pytest.raises(UsageError, match="not a passby backup"):
        Backup.open(b"x" * 99, root_from_words(words))


@pytest.mark.slow
def test_backup_and_restore_from_the_command_line(tmp_path: Path, capsys: Capture) -> None:
    home, words = made(tmp_path / "home")
    file, sheet, again = tmp_path / "anna.backup", tmp_path / "words", tmp_path / "again"
    sheet.write_text(words)
    assert run(["--home", str(home.path), "backup", str(file)]) == 0
    assert run(["--home", str(home.path), "backup", str(file), "--json"]) == 0
    assert file.stat().st_mode & 0o077 == 0
    capsys.readouterr()
    restore = ["restore", str(file), "--words-file", str(sheet), "--json", "--home"]
    assert run([*restore, str(again)]) == 0
    told = json.loads(capsys.readouterr().out)
    assert told["replaces"] == home.ledger_key().public.hex()
    assert told["author"] == Home.open(again).ledger_key().public.hex()
    assert run([*restore, str(home.path)]) == 4
    sheet.write_text(" ".join(["abandon"] * 24))
    assert run([*restore, str(tmp_path / "third")]) == 2
    assert not (tmp_path / "third").exists()
    precious = tmp_path / "thesis"
    precious.write_text("years of work")
    assert run(["--home", str(home.path), "backup", str(precious)]) == 2
    assert precious.read_text() == "years of work"


# --- by copying the folder -----------------------------------------------------------------
async def test_a_copied_data_directory_refuses_to_append_to_the_ledger(tmp_path: Path) -> None:
    home, _ = made(tmp_path / "home")
    await append_entry(home)
    shutil.copytree(home.path, tmp_path / "copy")
    with pytest.raises(RefusedError, match="is a copy"):
        await append_entry(Home.open(tmp_path / "copy"))
    await append_entry(home)


async def test_a_device_whose_ledger_file_is_missing_refuses_to_start_a_second_chain(
    tmp_path: Path,
) -> None:
    home, _ = made(tmp_path / "home")
    await append_entry(home)
    for gone in ("passby.db", "passby.db-wal", "passby.db-shm", "head.guard"):
        (home.path / gone).unlink(missing_ok=True)
    with pytest.raises(RefusedError, match="is missing"):
        await append_entry(home)


async def test_a_ledger_that_is_older_than_its_rollback_guard_refuses_to_append(
    tmp_path: Path,
) -> None:
    home, _ = made(tmp_path / "home")
    await append_entry(home)
    save_database(home.database_path, tmp_path / "old")
    await append_entry(home, 3)
    restore_database(home.database_path, tmp_path / "old")
    with pytest.raises(RefusedError, match="ends at entry 2, but 5 entries were written"):
        await append_entry(home)


# --- recovery from peers ---------------------------------------------------------------------
@pytest.mark.slow
@pytest.mark.parametrize("lost", ["some", "all"])
async def test_a_node_that_lost_its_own_entries_appends_again_after_fetching_them_from_a_peer(
    tmp_path: Path, lost: str
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        anna, bo = await lane.start_connected("anna", "bo")
        await anna.list(name="Before")
        await anna.stop()
        database = tmp_path / "anna.db"
        save_database(database, tmp_path / "old")
        await anna.start()
        await anna.join(bo)
        after = [await anna.list(name=f"After {number}") for number in range(3)]
        await eventually(lambda: all(bo.has_lot(lot) for lot in after))
        await anna.stop()
        await bo.stop()  # or Anna would reconnect and fetch the entries before her first attempt
        restore_database(database, tmp_path / ("old" if lost == "some" else "nothing"))
        await anna.start()
        with pytest.raises(RefusedError, match="but 5 entries were written"):
            await anna.list(name="Too early")
        await bo.start()
        await anna.join(bo)
        await eventually(lambda: seq(anna) == 5)
        last = await anna.list(name="And on")
        await eventually(lambda: bo.has_lot(last))
        assert seq(bo, anna) == 6
        assert bo.participant.chains.reader.frozen() == {}


# --- rollback of a whole disk or virtual machine, including the guard ---------------------------
async def roll_back(anna: Household, tmp_path: Path, *others: Household) -> list[bytes]:
    """Roll a node's ledger and rollback guard back by three listings, and return their ids."""
    database, guard = tmp_path / "anna.db", tmp_path / "anna.guard"
    await anna.list(name="Before")
    await anna.stop()
    save_database(database, tmp_path / "old")
    then = guard.read_bytes()
    await anna.start()
    await anna.join(*others)
    after = [await anna.list(name=f"After {number}") for number in range(3)]
    await eventually(lambda: all(other.has_lot(lot) for other in others for lot in after))
    for one in (anna, *others):
        await one.stop()
    restore_database(database, tmp_path / "old")
    # Overwrite in place, so that it is the same file on the same machine.
    guard.write_bytes(then)
    await anna.start()
    assert seq(anna) == 2
    return after


@pytest.mark.slow
async def test_a_rolled_back_node_refetches_its_own_entries_from_a_peer_instead_of_forking(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        anna, bo = await lane.start_connected("anna", "bo")
        await roll_back(anna, tmp_path, bo)
        await bo.start()
        await anna.join(bo)
        # Try immediately, before any entry has arrived.
        with suppress(RestoredError):
            await anna.list(name="As if nothing had been")
        await eventually(lambda: seq(anna) >= 5)
        last = await anna.list(name="And on")
        await eventually(lambda: bo.has_lot(last))
        assert bo.participant.chains.reader.frozen() == {}
        assert anna.participant.replication.own_head.is_confirmed


@pytest.mark.slow
async def test_nothing_is_appended_while_a_peer_announces_newer_entries_of_our_chain(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        anna, bo = await lane.start_connected("anna", "bo")
        await roll_back(anna, tmp_path, bo)
        by_hand = lane.network_factory.node("a neighbour by hand")
        async with by_hand.run():
            await by_hand.connect(anna.address)
            stream = await by_hand.open_stream(anna.network.peer_id, SYNC_PROTOCOL)
            await stream.send_all(encode_message(Hello(NETWORK_ID)))
            await stream.send_all(encode_message(End(anna.author, 3)))
            own_head = anna.participant.replication.own_head
            await eventually(lambda: own_head.is_confirmed)
            await anna.list(name="Nobody has more")
            head = encode_message(Heads((NamedHead(anna.author, 9, b"12345678"),)))
            await stream.send_all(head)
            link = anna.participant.replication._links[by_hand.peer_id]
            await eventually(lambda: link.session.named_seq(anna.author) == 9)
            with pytest.raises(RestoredError, match="a neighbour has entry 9"):
                await anna.list(name="Not now")
            assert seq(anna) == 3
            # The peer has none of the entries that it announced.
            await stream.send_all(encode_message(End(anna.author, 4)) * 2)
            await eventually(lambda: own_head.has_lied(by_hand.peer_id))
            assert anna.network.peers()[by_hand.peer_id].score < 0
            await anna.list(name="What a liar says holds nobody up")
            await stream.reset()


class FalseHeadPeer:
    """A peer that announces entries of Anna's chain in each session, but never sends them."""

    def __init__(self, anna: Household, network: Network, seq: int = 9) -> None:
        self._anna = anna
        self._seq = seq
        self._network = network

    async def name(self, *frames: bytes) -> Stream:
        """Announce the false head in a new sync session, once the previous session has ended."""
        anna, peer = self._anna, self._network.peer_id
        links = anna.participant.replication._links
        await eventually(lambda: peer not in links)
        stream = await self._network.open_stream(anna.network.peer_id, SYNC_PROTOCOL)
        head = encode_message(Heads((NamedHead(anna.author, self._seq, b"12345678"),)))
        await stream.send_all(encode_message(Hello(NETWORK_ID)) + head + b"".join(frames))
        await eventually(
            lambda: peer in links and links[peer].session.named_seq(anna.author) == self._seq
        )
        return stream


@pytest.mark.slow
async def test_a_peer_that_lied_about_our_chain_head_cannot_block_appends_a_second_time() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna = await lane.open("anna")
        by_hand = lane.network_factory.node("a neighbour by hand")
        async with by_hand.run():
            await by_hand.connect(anna.address)
            namer, own_head = FalseHeadPeer(anna, by_hand), anna.participant.replication.own_head
            stream = await namer.name(encode_message(End(anna.author, 2)))
            await eventually(lambda: own_head.has_lied(by_hand.peer_id))
            await anna.list(name="One lie")
            for _ in range(3):
                await stream.reset()
                stream = await namer.name()
                await anna.list(name="The same lie")
            await stream.reset()


async def test_reconnecting_does_not_extend_a_peers_time_to_deliver_announced_entries(
    autojump_clock: MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna = await lane.open("anna")
        by_hand = lane.network_factory.node("a neighbour by hand")
        async with by_hand.run():
            await by_hand.connect(anna.address)
            namer, begun_s = FalseHeadPeer(anna, by_hand), trio.current_time()
            listed = False
            while not listed:
                assert trio.current_time() - begun_s < 2 * OWN_HEAD_GIVEN_WITHIN_S
                stream = await namer.name()
                with suppress(RestoredError):
                    await anna.list(name="Held up")
                    listed = True
                await trio.sleep(OWN_HEAD_GIVEN_WITHIN_S / 4)
                await stream.reset()
            assert trio.current_time() - begun_s > OWN_HEAD_GIVEN_WITHIN_S


@pytest.mark.slow
async def test_successive_sybils_block_appends_no_longer_than_a_single_one(
    autojump_clock: MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna = await lane.open("anna")
        begun_s, held_up_s = trio.current_time(), 0.0
        for number in range(12):
            sybil = lane.network_factory.node(f"a sybil {number}")
            async with sybil.run():
                await sybil.connect(anna.address)
                await FalseHeadPeer(anna, sybil, 10**6).name()
                came_s = trio.current_time()
                while trio.current_time() - came_s < OWN_HEAD_GIVEN_WITHIN_S / 3:
                    before_s = trio.current_time()
                    try:
                        await anna.list(name="In spite of them")
                    except RestoredError:
                        await trio.sleep(1)
                        held_up_s += trio.current_time() - before_s
                    else:
                        held_up_s += trio.current_time() - before_s
                        await trio.sleep(1)
        assert trio.current_time() - begun_s > 3 * OWN_HEAD_GIVEN_WITHIN_S
        # Allow for one more wait that had just started, and for this test's one-second sleep.
        assert held_up_s <= OWN_HEAD_GIVEN_WITHIN_S + OWN_HEAD_WAIT_S + 1


@pytest.mark.slow
async def test_sixty_silent_peers_in_succession_delay_appends_by_about_a_minute_at_most(
    autojump_clock: MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna = await lane.open("anna")
        held_up_s = 0.0
        for number in range(60):
            silent = lane.network_factory.node(f"a silent one {number}")
            async with silent.run():
                await silent.connect(anna.address)
                await eventually(lambda silent=silent: silent.peer_id in anna.network.peers())
                before_s = trio.current_time()
                await anna.list(name="In spite of them")
                held_up_s += trio.current_time() - before_s
        assert 0 < held_up_s <= OWN_HEAD_GIVEN_WITHIN_S + 10


@pytest.mark.slow
async def test_a_node_without_peers_can_append_but_its_chain_head_is_unconfirmed_until_a_peer_joins(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        anna = await lane.open("anna")
        await anna.list()
        assert not anna.participant.replication.own_head.is_confirmed
        bo = await lane.open("bo")
        await bo.join(anna)
        await eventually(lambda: anna.participant.replication.own_head.is_confirmed)


def seq(holder: Household, of: Household | None = None) -> int:
    return holder.participant.chains.head_seq((of or holder).author)
