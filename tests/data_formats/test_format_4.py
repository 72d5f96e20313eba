"""The databases that data format 4 adds, `mail/mail.db` and `delivery.db`, load intact.

`python -m tests.data_formats.test_format_4` wrote the sample. Later releases must not rewrite it.
"""

from __future__ import annotations

import tarfile
from contextlib import closing
from pathlib import Path

import msgspec
from tests.node.pictures.test_held_photos import publish_photo, with_photos
from tests.node.strangers import online_session, send_message, simulated_test

from passby.ledger.side_databases import ValueStore
from passby.node.daemon._photo_wiring import make_pictures
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.sync._grants import Grants, Reason
from passby.node.trade._unsent_steps import UnsentSteps

ARCHIVE = Path(__file__).with_name("format_4.tar.xz")
DATABASES = {"Holder": ("Hub/mail/mail.db", "Hub/delivery.db"), "Buyer": ("Ben/delivery.db",)}


@simulated_test
async def test_every_record_in_the_format_4_mail_and_delivery_databases_is_loaded(
    world, ann, ben, monkeypatch
):
    holder, buyer = map(world.add, DATABASES)
    with tarfile.open(ARCHIVE) as archive:
        for member in archive:
            (world.folder / member.name).parent.mkdir(exist_ok=True)
            (world.folder / member.name).write_bytes(archive.extractfile(member).read())
        paths = [world.folder / name for name in archive.getnames()]
    stored, loaded, load = {}, {}, PersistentMaps.map
    for path in paths:
        with closing(ValueStore(path)) as store:
            stored |= {(path, name): rows for name, rows in store.every().items()}

    def record(maps, name, kind, most):
        if values := load(maps, name, kind, most):
            loaded[maps._path, name] = {key: msgspec.msgpack.encode(v) for key, v in values.items()}
        return values

    monkeypatch.setattr(PersistentMaps, "map", record)
    async with holder.online() as node, buyer.online():
        make_pictures(node, world.folder / "pictures")
        assert node.part(Grants).holders(Reason.MEMBER) == {ann.key.public, ben.key.public}
        assert [mail.owner for mail in node.mailbox_server.room.all()] == [ann.key.public] * 2
    mail = (world.folder / "Holder/mail/mail.db", "messages")
    later_fields = {"copy_of": "", "is_received": False}
    stored[mail] = {
        key: msgspec.msgpack.encode(msgspec.msgpack.decode(row) | later_fields)
        for key, row in stored[mail].items()
    }
    assert loaded == stored


@simulated_test
async def write_sample(world, ann, ben, setup):
    with_photos(world)
    async with online_session(ann) as node:
        lot, _ = await publish_photo(node)
    async with online_session(ben):
        send_message(ben, ann, lot)
    async with online_session(ann):
        pass
    async with online_session(ben) as node:
        trade = await node.trading.trade_service.propose(lot, None)
        send_message(ben, ann, trade.id, "At six?")
        node.part(UnsentSteps)._seqs.put(trade.id, trade.propose.seq)
    world.hub.node.mailbox_server.room.close()
    world.hub.node._delivery_maps.close()
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        for role, paths in DATABASES.items():
            for path in paths:
                archive.add(world.folder / path, f"{role}/{path.partition('/')[2]}")


if __name__ == "__main__":
    write_sample(setup=Setup.COMMUNITY)
