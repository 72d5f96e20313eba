"""Guests in a community of several nodes: backups, warnings, moving, and a host that returns."""

import io
import shutil
from unittest.mock import patch

import httpx
import pytest
import trio
from PIL import Image
from starlette.applications import Starlette
from tests.node.features.community_node.town import simulated_test
from tests.node.strangers import message_states, publish, received_texts

from passby.node._community import Community, Hosted
from passby.node.features.guest_hosting import _capacity, offsite_backups, signup
from passby.node.features.guest_hosting._failover import files, recovery
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.mailbox._deposit import envelope
from passby.node.features.mailbox.server import MailboxServer
from passby.node.home.backup import Backup
from passby.node.messages._peer_prekeys import PeerPrekeys
from passby.node.pictures.peer_transfer import SHRUNK
from passby.node.storage.trade_queries import readers_for
from passby.protocol.backup_messages import KeepBackup
from passby.protocol.direct_messages import RECEIPT_BYTES, MessageKind, MessageText, Status, compose
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.keys import Certificate
from passby.protocol.picture import SKETCH_BYTES

pytestmark = pytest.mark.slow


async def seller_and_buyer(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, ben = await town.guest("Ina", elm), await town.member("Ben", oak.link)
    lot = await publish(ina.node)
    await trio.sleep(60)
    return elm, oak, ina, ben, lot


async def accepted_in_her_absence(ina, ben):
    lot = await publish(ben.node)
    await trio.sleep(5)
    trade = await ina.node.trading.trade_service.propose(lot, None)
    await trio.sleep(60)
    await ina.crash()
    # The buyer is offline, because her node would otherwise confirm automatically.
    await ben.node.trading.trade_service.accept(trade.id)
    await trio.sleep(5)
    return trade


@pytest.mark.long
@simulated_test
async def test_a_guest_is_backed_up_again_only_when_the_guests_own_data_changes(town):
    _elm, oak, ina, ben, lot = await seller_and_buyer(town)
    made_ms = oak.backup_of(ina).made_at_ms
    await publish(ben.node, 5)
    await ina.crash()
    await ina.start()
    await trio.sleep(120)
    assert oak.backup_of(ina).made_at_ms == made_ms

    ben.write(ina, lot, "Still there?")
    await trio.sleep(5)
    assert len(oak.mail_for(ina)) == 1
    await trio.sleep(30)
    assert "talk.json" in dict(oak.backup_of(ina).files)
    assert oak.mail_for(ina) == []
    saved_file = Backup.open(await ina.service.daily_backup.copy(), ina.root)
    assert "prekeys.json" not in dict(saved_file.files)


@pytest.mark.long
@simulated_test
async def test_a_recovered_guest_receives_messages_that_arrived_after_the_last_backup(town):
    elm, oak, ina, ben, lot = await seller_and_buyer(town)
    ben.write(ina, lot, "Received")
    await trio.sleep(2)
    ina.write(ben, lot, "This announces her prekey")
    await trio.sleep(2)
    await ina.crash()
    ben.write(ina, lot, "In her mailbox")
    await trio.sleep(20)
    await elm.crash()
    ben.write(ina, lot, "After the loss")
    await trio.sleep(40)
    assert message_states(ben, lot) == ["sent", "in", "held", "held"]
    assert ben.node.part(PeerPrekeys).key_for(ben.node.messenger.about(lot)[-1].message)
    assert "talk.json" not in dict(oak.backup_of(ina).files)
    await ben.crash()
    moved = await town.guest("Ina", oak, replaces=ina)
    assert received_texts(moved, lot) == ["Received", "In her mailbox", "After the loss"]
    assert oak.mail_for(ina) == []


@pytest.mark.parametrize("is_cut_off", [False, True])
@simulated_test
async def test_a_guests_old_node_signs_nothing_after_the_guest_has_moved_to_another_host(
    town, is_cut_off
):
    elm, oak, ina, ben, lot = await seller_and_buyer(town)
    trade = await accepted_in_her_absence(ina, ben)
    await elm.crash()
    chains = ina.device, trade.propose.author
    signed = [ina.node.chains.head_seq(chain) for chain in chains]
    moved = await town.guest("Ina", oak, replaces=ina)

    if is_cut_off:
        town.world.partition([[elm.peer, ina.peer], [oak.peer, ben.peer, moved.peer]])
    await ina.start()
    await elm.start()
    with pytest.raises(RefusedError):
        await publish(ina.node)
    await trio.sleep(120)
    if is_cut_off:
        assert [ina.node.chains.head_seq(chain) for chain in chains] == signed
        town.world.partition([])
        await trio.sleep(90)
    assert ina.node.chains.head_seq(ina.device) == signed[0]
    assert not any(each.node.chains.reader.frozen() for each in (ina, elm, oak, ben))
    assert files.record_of(Guests(elm.home.path), "Ina").moved_to == "https://oak.example"
    ben.write(ina, lot, "To her old device")
    await trio.sleep(60)
    assert received_texts(moved, lot) == ["To her old device"]


async def buyer_moves_and_the_old_host_returns(town):
    """Return Ina's old and new nodes, and Ben, who has answered her question about his listing."""
    elm, oak = await town.community("Elm", "Oak")
    ina, ben = await town.guest("Ina", elm), await town.member("Ben", oak.link)
    lot = await publish(ben.node)
    await trio.sleep(30)
    ina.write(ben, lot, "Before the move")
    await trio.sleep(30)
    ben.write(ina, lot, "Answer")
    await trio.sleep(90)
    await ina.crash()
    await elm.crash()
    moved = await town.guest("Ina", oak, replaces=ina)
    await trio.sleep(120)
    await elm.start()
    await ina.start()
    await trio.sleep(60)
    return ina, moved, ben, lot


@pytest.mark.long
@simulated_test
async def test_a_guests_old_node_neither_sends_nor_stores_messages_after_the_move(town):
    ina, moved, ben, lot = await buyer_moves_and_the_old_host_returns(town)
    with pytest.raises(RefusedError, match="account has moved"):
        ina.write(ben, lot, "From an old bookmark")
    ben.write(ina, lot, "My address")
    (*_, stored) = ben.node.messenger.about(lot)
    sealed = envelope(stored.message, ina.node.identity.box.public, ben.node.identity.key)
    assert (await ina.node.messenger.receive(sealed))[0] is Status.NOT_NOW
    await trio.sleep(60)
    assert received_texts(ina, lot) == ["Answer"]
    assert received_texts(moved, lot) == ["Answer", "My address"]


@pytest.mark.long
@simulated_test
async def test_a_revoked_devices_message_is_accepted_only_if_it_predates_the_revocation(town):
    ina, _moved, ben, lot = await buyer_moves_and_the_old_host_returns(town)
    for age_ms, status in ((0, Status.REFUSED), (360_000, Status.TAKEN)):
        key, text = ina.node.identity.key, MessageText(f"{age_ms} ms old")
        at_ms = town.clock() - age_ms
        message = compose(key, ben.device, at_ms, bytes(RECEIPT_BYTES), MessageKind.SAY, lot, text)
        sealed = envelope(message, ben.node.identity.box.public, key)
        assert (await ben.node.messenger.receive(sealed))[0] is status


@pytest.mark.long
@simulated_test
async def test_a_moved_guest_continues_a_chat_under_her_name_with_a_seller_who_lacks_her_chain(
    town,
):
    ina, moved, ben, lot = await buyer_moves_and_the_old_host_returns(town)
    assert not ben.node.chains.head_seq(moved.device)
    moved.write(ben, lot, "After the move")
    await trio.sleep(30)
    assert ben.node.names.of(moved.device) == "Ina"
    assert len((await ben.api.get("/v1/threads"))["threads"]) == 1
    assert readers_for(ben.node.chains, ina.device) == [moved.device]


@pytest.mark.long
@pytest.mark.parametrize("evidence", ["a visit", "a member"])
@simulated_test
async def test_a_guests_node_resumes_signing_although_the_partner_host_is_offline(town, evidence):
    """It first waits until a member connects or the guest visits the web app."""
    elm, oak = await town.community("Elm", "Oak")
    ina, ben = await town.guest("Ina", elm), await town.member("Ben", elm.link)
    trade = await accepted_in_her_absence(ina, ben)
    for machine in (oak, ben, elm):
        await machine.crash()
    ina.home.change_setting("name", "Ina K.")
    await elm.start()
    await ina.start()
    await trio.sleep(40)
    assert not ina.node.trading.trade_service.trade(trade.id).confirm
    if evidence == "a member":
        await ben.start()
    else:
        for callback in ina.node.part(Hosted).on_visit:
            callback("GET")
    await publish(ina.node)
    await trio.sleep(60)
    assert elm.node.names.of(ina.device) == "Ina K."
    assert ina.node.trading.trade_service.trade(trade.id).confirm


@simulated_test
async def test_guest_and_operator_are_warned_while_no_partner_host_has_the_guests_backup(town):
    elm, oak = await town.host("Elm"), await town.host("Oak")
    ina = await town.guest("Ina", elm)

    async def warnings():
        at_risk = (await elm.api.get("/v1/hosting"))["at_risk"]
        return {not ina.passes("second copy"), not elm.passes("guest backups"), at_risk == ["Ina"]}

    assert await warnings() == {True}
    await elm.add(oak)
    await oak.add(elm)
    await trio.sleep(90)
    assert await warnings() == {False}
    assert ina.node.part(Hosted).recovery_links() == ["https://oak.example/recover"]
    await oak.crash()
    await trio.sleep(700)
    assert await warnings() == {True}

    shutil.rmtree(oak.home.backups_path)
    await oak.start()
    await trio.sleep(90)
    assert await warnings() == {False}
    assert oak.backup_of(ina)


@pytest.mark.long
@simulated_test
async def test_guest_mailboxes_and_backups_are_limited_by_disk_space_and_not_by_peer_quotas(
    town, monkeypatch
):
    monkeypatch.setattr("passby.node.features.mailbox.server.MAIL_OWNERS_MAX", 0)
    monkeypatch.setattr("passby.node.messages.backup_host.BACKUPS_BYTES_MAX", 0)
    monkeypatch.setattr("passby.node.messages.backup_host.BACKUP_PEER_BURST", 1)
    elm, oak = await town.community("Elm", "Oak")
    ina = await town.guest("Ina", elm)
    await publish(ina.node, 600)  # exceeds the storage quota for unknown authors
    await trio.sleep(60)
    assert ina.passes("second copy")
    assert oak.node.chains.head_seq(ina.device) > 600
    assert not oak.node.chains.skipped_to(ina.device)
    with patch(
        "shutil.disk_usage", return_value=shutil.disk_usage(town.folder)._replace(free=1000)
    ):
        tom = await town.guest("Tom", elm)
        assert not tom.passes("second copy")
        monkeypatch.setattr("passby.node.features.guest_hosting.offsite_backups._GRACE_S", 0)
        await publish(ina.node)
        await trio.sleep(60)
        assert not ina.passes("second copy")
    await trio.sleep(90)
    assert tom.passes("second copy")
    assert ina.passes("second copy")


@simulated_test
async def test_a_recovery_link_accepts_only_guests_of_a_partner_host_and_only_once(town):
    elm, oak, ina, ben, _lot = await seller_and_buyer(town)
    await ina.crash()
    await elm.crash()
    await oak.api.post("/v1/street/nodes/remove", {"peer_id": elm.peer})
    links = recovery.Recovery(Guests(oak.home.path))
    device = links.holder_of(recovery.new_path().rpartition("/")[2]).device()
    with pytest.raises(RefusedError, match="doesn't recognise"):
        links.check(Certificate.issue(ben.root, device, town.clock()))
    links.check(certificate := Certificate.issue(ina.root, device, town.clock()))
    await town.guest("Ina", oak, replaces=ina)
    with pytest.raises(RefusedError, match="already on this server"):
        links.check(certificate)


@simulated_test
async def test_an_uninvited_signup_is_forwarded_only_to_a_partner_host_with_open_signup(town):
    elm, oak = await town.community("Elm", "Oak")

    async def link(*, invited):
        return (await elm.api.post("/v1/hosting/pass-on", {"name": "Eva", "invited": invited}))[
            "link"
        ]

    assert await link(invited=False) is None
    key = (await link(invited=True)).removeprefix("https://oak.example/begin/")
    assert Guests(oak.home.path).invited_by(key, town.clock()).name == "Eva"
    ash = await town.host("Ash", guests_open=True)
    await ash.add(elm)
    await elm.add(ash)
    assert (await link(invited=False)).startswith("https://ash.example/begin/")


@pytest.mark.long
@simulated_test
async def test_a_recovered_guest_receives_a_chat_photo_that_arrived_after_the_last_backup(town):
    elm, oak, ina, ben, lot = await seller_and_buyer(town)
    photo = (await ben.service.chat_photos.add(upload()))["photo"]
    await ben.api.post("/v1/questions", {"lot": lot.hex(), "text": "Like this?", "photo": photo})
    await trio.sleep(6)
    assert list(ina.home.pictures_path.glob(f"chat/{photo[:64]}*"))
    for machine in (elm, ina, ben):
        await machine.crash()
    assert "chat-photos" not in dict(oak.backup_of(ina).files)
    moved = await town.guest("Ina", oak, replaces=ina)
    assert list(moved.home.pictures_path.glob(f"chat/{photo[:64]}*"))


@pytest.mark.long
@simulated_test
async def test_guests_can_recover_after_hosting_is_turned_off_unless_they_were_removed(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, tom = await town.guest("Ina", elm), await town.guest("Tom", elm)
    await tom.crash()
    (elm.home.path / "guests/.left").mkdir(exist_ok=True)
    Guests(elm.home.path).put_away("Tom", town.clock())
    await trio.sleep(30)
    await elm.crash()
    elm.home.change_setting("guests", "off")
    await elm.start()
    await trio.sleep(30)
    assert recovery.hosted_elsewhere(oak.home, ina.root.public) == {ina.device}
    assert not recovery.hosted_elsewhere(oak.home, tom.root.public)


@simulated_test
async def test_guest_and_operator_are_warned_while_backing_up_a_change_fails(town, monkeypatch):
    monkeypatch.setattr(offsite_backups, "_GRACE_S", 40)
    elm, _oak = await town.community("Elm", "Oak")
    ina = await town.guest("Ina", elm)
    with patch.object(elm.service.others_backups, "_write", side_effect=OSError(5, "I/O error")):
        await publish(ina.node)
        await trio.sleep(100)
        assert (ina.passes("second copy"), elm.passes("guest backups")) == (False, False)
    await trio.sleep(60)
    assert (ina.passes("second copy"), elm.passes("guest backups")) == (True, True)


@simulated_test
async def test_a_warning_is_shown_if_the_partner_host_has_no_capacity_for_the_guests(
    town, monkeypatch
):
    monkeypatch.setattr(offsite_backups, "_GRACE_S", 0)
    elm, oak = await town.community("Elm", "Oak")
    ina = await town.guest("Ina", elm)
    assert oak.node.network.gate.capacity.partners == {elm.peer}
    monkeypatch.setattr(_capacity, "guests_max", lambda _guests: 0)
    await trio.sleep(30)
    assert "free places for 0 of" in elm.service.health.checks["guest backups"]()[1]
    await oak.crash()
    oak.home.change_setting("guests", "off")
    await oak.start()
    await trio.sleep(60)
    assert elm.passes("community")
    assert not ina.passes("second copy")


@pytest.mark.long
@simulated_test
async def test_mail_is_still_delivered_after_a_delay_if_the_partner_host_cannot_store_it(town):
    elm, oak, ina, ben, lot = await seller_and_buyer(town)
    with patch.object(oak.node.part(MailboxServer).room, "_save", side_effect=LocalError("full")):
        ben.write(ina, lot, "Still there?")
        await trio.sleep(400)
        assert message_states(ben, lot) == ["sent"]
        assert not elm.passes("community")
    ben.write(ina, lot, "Hello?")
    await trio.sleep(30)
    assert elm.passes("community")


@simulated_test
async def test_a_slow_partner_host_does_not_delay_backups_to_another_partner_host(town):
    elm, oak, ash = await town.community("Elm", "Oak", "Ash")
    async with oak.service.others_backups._write_lock:
        ina = await town.guest("Ina", elm)
        assert files.record_of(Guests(elm.home.path), "Ina").copies.keys() == {ash.peer}
        assert ina.passes("second copy")


@simulated_test
async def test_a_partner_host_keeps_its_copy_of_delivered_mail_even_if_the_guest_is_connected_to_it(
    town,
):
    _elm, oak, ina, ben, lot = await seller_and_buyer(town)
    await ina.node.network.connect(oak.node.network.addresses()[0])
    await trio.sleep(20)
    ben.write(ina, lot, "Still there?")
    await trio.sleep(5)
    assert received_texts(ina, lot) == ["Still there?"]
    assert message_states(ben, lot) == ["sent"]
    assert oak.peer in ina.node.network.peers()
    assert len(oak.mail_for(ina)) == 1


@pytest.mark.long
@simulated_test
async def test_a_moved_guests_old_backup_is_evicted_when_backup_storage_is_full(town, monkeypatch):
    elm, oak = await town.community("Elm", "Oak")
    ina = await town.guest("Ina", elm)
    await publish(ina.node, 30)
    await trio.sleep(60)
    moved, store = await town.guest("Ina", oak, replaces=ina), oak.service.others_backups
    size = store.of_device(ina.device).size
    monkeypatch.setattr("passby.node.messages.backup_host.BACKUPS_BYTES_MAX", size)
    oak.node.part(Community).scale = 1
    ben = await town.member("Ben", oak.link)
    header = KeepBackup.sign(
        Certificate.parse(ben.home.certificate), ben.home.ledger_key(), town.clock(), b"backup"
    )
    assert await store.put(header, b"backup")
    assert {backup.device for backup in store.all()} == {moved.device, ben.device}


@simulated_test
async def test_both_parties_are_told_to_repeat_a_pending_request_after_the_seller_changes_host(
    town,
):
    elm, oak, ina, ben, lot = await seller_and_buyer(town)
    await ben.node.trading.trade_service.propose(lot, None)
    await trio.sleep(3)
    await ina.crash()
    await elm.crash()
    moved = await town.guest("Ina", oak, replaces=ina)
    for party in (ben, moved):
        assert sum("request it again" in each.text for each in party.service.notices.latest()) == 1


async def moved_during_a_trade(town, movers, *, is_accepted, absent=(), amount=100):
    """Return the remaining host, the seller Anna, the buyer Bo, and their original trade.

    The guests in `absent` lose their host too, but do not move.
    """
    lost = (*movers, *absent)
    elm, oak = await town.community("Elm", "Oak")
    guests = {name: await town.guest(name, elm if name in lost else oak) for name in ("Anna", "Bo")}
    lot = await publish(guests["Anna"].node)
    await trio.sleep(5)
    trade = await guests["Bo"].node.trading.trade_service.propose(lot, amount)
    await trio.sleep(5)
    if is_accepted:
        await guests["Anna"].node.trading.trade_service.accept(trade.id)
    await trio.sleep(70)
    for machine in (elm, *map(guests.get, lost)):
        await machine.crash()
    # On a host that is cut off, a guest's node signs only after the guest opens the web app.
    for name in guests.keys() - lost:
        for callback in guests[name].node.part(Hosted).on_visit:
            callback("GET")
    for name in movers:
        guests[name] = await town.guest(name, oak, replaces=guests[name])
        assert notified(guests[name], "now on this server") == 1
    return oak, guests["Anna"], guests["Bo"], trade


def notified(guest, text):
    return sum(text in notice.text for notice in guest.service.notices.latest())


def open_trades(guest):
    return [trade.id for trade in guest.node.trading.own_trades.open()]


MOVERS = [("Anna", "Bo"), ("Bo", "Anna"), ("Anna",), ("Bo",)]


@pytest.mark.parametrize("movers", MOVERS, ids="-".join)
@simulated_test
async def test_an_agreed_trade_continues_as_one_new_trade_after_either_party_changes_host(
    town, movers
):
    oak, anna, bo, old = await moved_during_a_trade(town, movers, is_accepted=True)
    (new,) = open_trades(bo)
    for guest in (anna, bo):
        assert open_trades(guest) == [new]
        assert not notified(guest, "request it again")
        shown = await guest.api.get(f"/v1/trades/{old.id.hex()}")
        assert (shown["view"]["stage"], shown["code"]) == ("ended", None)
        if len(movers) == 2:
            assert shown["replaced_by"]["id"] == new.hex()
        assert len(guest.service.threads.all(requests=True)["threads"]) == 1
        overdue_ms = old.legs[0].handover_until_ms + 30 * 24 * 3_600_000
        with patch.object(guest.node.reputations, "_clock", return_value=overdue_ms):
            assert not guest.node.reputations.marks_in(
                guest.node.trading.trade_service.trade(old.id)
            )
    seller, buyer = anna.node.trading.trade_service, bo.node.trading.trade_service
    await seller.handover(new, buyer.code(buyer.trade(new)), None)
    await trio.sleep(5)
    await buyer.receive(new, None)
    await seller.paid(new, None)
    await trio.sleep(70)
    if movers == ("Anna", "Bo"):  # the seller's quote is in his backup
        await bo.crash()
        bo = await town.guest("Bo again", oak, replaces=bo)
    assert open_trades(anna) == open_trades(bo) == []


@pytest.mark.long
@simulated_test
async def test_a_moved_buyer_is_not_told_that_their_own_reservation_went_to_somebody_else(town):
    _oak, _anna, bo, old = await moved_during_a_trade(
        town, ["Bo"], is_accepted=True, absent=["Anna"], amount=None
    )
    (request,) = set(open_trades(bo)) - {old.id}
    shown = await bo.api.get(f"/v1/trades/{request.hex()}")
    assert shown["view"]["availability"] == "available"
    assert not bo.node.trading.failed_trades.lately()
    assert not notified(bo, "somebody else")


@pytest.mark.long
@pytest.mark.parametrize("movers", MOVERS, ids="-".join)
@simulated_test
async def test_a_continued_trade_notifies_of_a_new_pickup_code_not_a_request_or_cancellation(
    town, movers
):
    _oak, anna, bo, old = await moved_during_a_trade(town, movers, is_accepted=True)
    (new,) = open_trades(bo)
    (notice,) = (each for each in bo.service.notices.latest() if "new pickup code" in each.text)
    assert notice.trade == new.hex()
    requests = {each.trade for each in anna.service.notices.latest() if each.kind == "ask"}
    assert requests <= {old.id.hex()}
    assert not notified(bo, "cancelled")
    assert not notified(anna, "cancelled")


@pytest.mark.long
@pytest.mark.parametrize("movers", MOVERS, ids="-".join)
@simulated_test
async def test_a_pending_trade_request_ends_and_can_be_repeated_after_either_party_changes_host(
    town, movers
):
    _oak, anna, bo, old = await moved_during_a_trade(town, movers, is_accepted=False)
    for guest in (anna, bo):
        assert (await guest.api.get(f"/v1/trades/{old.id.hex()}"))["view"]["stage"] == "ended"
        assert notified(guest, "request it again") == ("Anna" in movers)
    if "Anna" in movers:
        assert open_trades(anna) == open_trades(bo) == []
        await bo.api.post("/v1/trades", {"lot": old.legs[0].lot.hex(), "amount": 100})
        await trio.sleep(5)
    (new,) = open_trades(anna)
    await anna.node.trading.trade_service.accept(new)
    await trio.sleep(5)
    assert (await bo.api.get(f"/v1/trades/{new.hex()}"))["code"]
    assert not notified(bo, "new pickup code")


@simulated_test
async def test_a_host_at_capacity_accepts_a_guest_recovery_but_only_one_per_guest_at_a_time(
    town, monkeypatch
):
    elm, oak = await town.community("Elm", "Oak")
    ina, guests = await town.guest("Ina", elm), Guests(oak.home.path)
    monkeypatch.setattr(_capacity, "guests_max", lambda _guests: 0)
    monkeypatch.setattr(signup, "check_space", bool)  # the test machine's disk may be full
    app = Starlette(routes=signup.SignupPage(guests, "", None).routes())
    browser = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://oak.example")

    async def recover(body):
        link = recovery.new_path()
        device = bytes.fromhex((await browser.get(f"{link}/device")).json()["device"])
        certificate = Certificate.issue(ina.root, device, town.clock())
        query = {"certificate": certificate.raw.hex(), "device": ina.device.hex()}
        return await browser.post(f"{link}/copy", params=query, content=body)

    async def slow_body():
        assert "Too many requests" in (await recover(b"")).text
        yield b""

    assert (await recover(slow_body())).status_code == 201
    assert "still starting" in (await recover(b"")).text
    assert guests.names() == ["Ina"]


async def upload():
    """Yield a photo as a browser sends it, already resized."""
    Image.new("RGB", (8, 8)).save(file := io.BytesIO(), "JPEG")
    jpeg = file.getvalue()
    yield SHRUNK + bytes(SKETCH_BYTES) + len(jpeg).to_bytes(4) + jpeg + jpeg
