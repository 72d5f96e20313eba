"""Closing an account in a simulated community, whose nodes have real data directories."""

import shutil
from contextlib import closing
from unittest.mock import patch

import pytest
import trio
from tests.node.features.community_node.town import simulated_test
from tests.node.features.guest_hosting.test_guest_hosting_failover import upload
from tests.node.strangers import publish, received_texts

from passby.node.features._accounts.feature import AccountFeature
from passby.node.features._accounts.passkeys import Passkey
from passby.node.features._email.state import Account, account_file
from passby.node.features.community_node._rpc import call
from passby.node.features.guest_hosting._closing import directories, orders, removal, withdrawal
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting._failover import recovery
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.mailbox._mail_store import MailStore
from passby.node.features.mailbox.server import MailboxServer
from passby.node.messages.backup_host import kept_devices, read_kept
from passby.protocol._community_messages import Closed, Fate
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.picture import PictureSize

pytestmark = pytest.mark.slow
DELETED, REMOVED = "This account has been deleted.", "This account was removed by its host."


def guests_of(host):
    return Guests(host.home.path)


def order(host, guest, **fields):
    orders.place(guests_of(host), guest.home.path, orders.Order(host.town.clock(), **fields))


async def supervise(host, guest):
    """Do the fork server's job: stop a guest's node once the host says so."""
    with guest.home.lock(), trio.fail_after(80):
        while guest.home.path.name in guests_of(host).to_run():  # noqa: ASYNC110 - virtual time
            await trio.sleep(0.1)
        await guest.crash()
    await trio.sleep(30)


async def delete(host, guest):
    order(host, guest, erase=True, by_guest=True)
    await supervise(host, guest)


async def vouched_guest(town, name, host):
    guest = await town.guest(name, host)
    await host.node.web_of_trust.vouch(guest.device, stands=True)
    await guest.node.web_of_trust.vouch(host.device, stands=True)
    return guest


async def agreed_trade(seller, buyer, taken=None, **terms):
    lot = await publish(seller.node, **terms)
    await trio.sleep(10)
    trade = await buyer.node.trading.trade_service.propose(lot, taken)
    await trio.sleep(10)
    await seller.node.trading.trade_service.accept(trade.id)
    await trio.sleep(10)
    return trade.id


async def shown(user, trade):
    return await user.api.get(f"/v1/trades/{trade.hex()}")


async def step(user, trade, name, **body):
    await user.api.post(f"/v1/trades/{trade.hex()}/{name}", body)
    await trio.sleep(10)


async def outcome(user, trade):
    view = (await shown(user, trade))["view"]
    return view["status"], view["notes"]


async def listing_with_photo(seller, *viewers):
    photo = await seller.service.pictures.add(b"".join([part async for part in upload()]))
    lot = await publish(seller.node, name="Walnut cradle", pictures=[photo.hex()])
    await trio.sleep(30)
    for viewer in viewers:
        await viewer.service.pictures_api.jpeg(photo.hex())
    return lot, photo[:32]


def photo_folders(host, photo):
    files = host.home.path.rglob(f"{photo.hex()}*")
    return {str(file.parent.relative_to(host.home.path)) for file in files}


def backup_owners(host):
    folder = host.home.backups_path
    return {read_kept(folder, device)[0].certificate.root for device in kept_devices(folder)}


def mail_owners(host):
    with closing(MailStore(host.home.mail_path, host.town.clock)) as store:
        return store.owners()


def files_with(host, needle):
    files = (path for path in host.home.path.rglob("*") if path.is_file())
    return [path for path in files if needle in path.read_bytes()]


def is_on_offer(user, lot):
    return user.node.market.offers.get(lot) is not None


@simulated_test
async def test_a_deletion_erases_the_guest_on_both_nodes_although_one_was_offline(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, tom = await vouched_guest(town, "Ina", elm), await vouched_guest(town, "Tom", elm)
    uma = await vouched_guest(town, "Uma", oak)
    lot, photo = await listing_with_photo(ina, tom, uma)
    for host in (elm, oak):  # as if the operators had looked before their nodes held the photo
        jpeg = await ina.service.pictures.store.read(photo, PictureSize.LARGE)
        until_ms = town.clock() + 10**9
        await host.service.pictures.store.put(
            photo, PictureSize.LARGE, jpeg, until_ms, is_own=False
        )
    private = sign_in_and_add_email(ina)
    await ina.crash()
    tom.write(ina, lot, "Is it still there?")
    await trio.sleep(30)
    (mail,) = oak.mail_for(ina)
    private += [oak.node.part(MailboxServer).room.sealed(mail)[-64:], b"Walnut cradle"]
    assert all(files_with(elm, needle) for needle in private)
    for host, viewer in ((elm, "Tom"), (oak, "Uma")):
        assert ina.root.public in backup_owners(host)
        assert ina.device in mail_owners(host)
        caches = {"pictures", "pictures/held-large", f"guests/{viewer}/pictures"}
        assert caches <= photo_folders(host, photo)
    for machine in (uma, oak):
        await machine.crash()

    await ina.start()
    await delete(elm, ina)
    await elm.crash()
    assert ina.root.public in backup_owners(oak)
    for machine in (elm, oak, uma):
        await machine.start()
    await trio.sleep(90)

    for host in (elm, oak):
        assert backup_owners(host) == {tom.root.public, uma.root.public}
        assert ina.device not in mail_owners(host)
        assert photo_folders(host, photo) == set()
        assert [path for needle in private for path in files_with(host, needle)] == []
        assert list(host.home.path.rglob("Ina*")) == []
        assert [path.suffix for path in host.home.path.rglob(f"{ina.device.hex()}*")] == [".erased"]
        await host.node.part(MailboxServer).room.put(ina.device, bytes(200), tom.peer, None)
        assert host.mail_for(ina) == []
    (thread,) = tom.service.threads.all()["threads"]
    with pytest.raises(RefusedError, match="has been closed"):
        await tom.service.threads.say(thread["id"], "Hello?")
    assert elm.node.web_of_trust.vouched_for() == [tom.device]
    assert not recovery.hosted_elsewhere(oak.home, ina.root.public)


def sign_in_and_add_email(guest):
    """Return what the guest's directory then contains."""
    guest.service.passes.give()
    account_file(guest.home).write(Account("ina@example.org"))
    guest.service.feature(AccountFeature).add(Passkey("InasPasskey", b"", "elm.example", "", 1))
    return [guest.service.passes.all()[0].digest.encode(), b"ina@example.org", b"InasPasskey"]


@simulated_test
async def test_an_offline_party_sees_why_a_sale_and_a_purchase_were_cancelled_despite_a_crash(town):
    elm = await town.host("Elm")
    ina, ben = await vouched_guest(town, "Ina", elm), await town.member("Ben", elm.link)
    trades = [await agreed_trade(ina, ben), await agreed_trade(ben, ina)]
    lot = await publish(ina.node)
    await trio.sleep(10)
    await ben.crash()

    # Both crash between the first cancellation and its reason.
    with patch.object(withdrawal.Withdrawal, "_explain", lambda *_: trio.Event().wait()):
        order(elm, ina, erase=True, by_guest=True)
        await trio.sleep(10)
        assert {(await outcome(ina, trade))[0] for trade in trades} == {"ready", "cancelled"}
        with pytest.raises(RefusedError, match="closed"):
            await publish(ina.node)
        for machine in (ina, elm):
            await machine.crash()
    for machine in (elm, ina):
        await machine.start()
    await supervise(elm, ina)
    assert not ina.home.path.exists()

    await ben.start()
    await trio.sleep(60)
    for trade in trades:
        assert await outcome(ben, trade) == ("cancelled", [f"Reason from Ina: {DELETED}"])
    assert ben.node.chains.reader.record(lot).payload is None


@simulated_test
async def test_the_host_keeps_the_directory_until_its_own_ledger_has_the_last_entries(town):
    elm = await town.host("Elm")
    ina = await vouched_guest(town, "Ina", elm)
    lot = await publish(ina.node)
    retract = withdrawal.Withdrawal._retract_listings

    async def retract_unheard(self):
        town.world.partition([[elm.peer], [ina.peer]])
        await retract(self)

    with patch.object(withdrawal.Withdrawal, "_retract_listings", retract_unheard):
        order(elm, ina)
        await trio.sleep(10)
    assert orders.final_heads(ina.home.path)
    assert guests_of(elm).to_run() == ["Ina"]
    town.world.partition([])
    await supervise(elm, ina)
    assert elm.node.chains.reader.lot(lot).closed


@pytest.mark.parametrize(
    "failing",
    [
        pytest.param((Tombstones, "add"), marks=pytest.mark.long),
        pytest.param((Guests, "put_away"), marks=pytest.mark.long),
        (MailStore, "_erase"),
        pytest.param((directories, "empty_trash"), marks=pytest.mark.long),
    ],
    ids=lambda failing: failing[1],
)
@simulated_test
async def test_a_host_that_crashes_while_erasing_finishes_at_its_next_start(town, failing):
    elm = await town.host("Elm")
    ina = await vouched_guest(town, "Ina", elm)
    with patch.object(*failing, side_effect=LocalError("The disk has failed.")):
        await delete(elm, ina)
        await elm.crash()
    assert list(guests_of(elm).path.rglob("config.toml"))
    await elm.start()
    await trio.sleep(10)
    assert list(guests_of(elm).path.rglob("config.toml")) == []
    assert (backup_owners(elm), elm.node.web_of_trust.vouched_for()) == (set(), [])


@simulated_test
async def test_loans_and_disputes_hold_up_a_deletion_but_not_a_removal(town):
    elm = await town.host("Elm")
    ina, ben = await vouched_guest(town, "Ina", elm), await town.member("Ben", elm.link)

    async def unsettled():
        views = filter(withdrawal.is_unsettled, await withdrawal.open_trades(ina.node))
        return {view.agreement.trade.id for view in views}

    sale = await agreed_trade(ina, ben)
    await step(ina, sale, "handover", code=(await shown(ben, sale))["code"])
    assert await unsettled() == set()
    await step(ben, sale, "issue", problem="damaged", remedy="return", text="It leaks")
    assert await unsettled() == {sale}
    await step(ben, sale, "close-issue")
    loan = await agreed_trade(ina, ben, 473, lent_s=86_400)
    assert await unsettled() == set()
    await step(ina, loan, "handover", code=(await shown(ben, loan))["code"])
    assert await unsettled() == {loan}
    lot = ben.node.trading.trade_service.trade(loan).legs[0].lot
    assert is_on_offer(ben, lot)

    order(elm, ina)
    await supervise(elm, ina)
    assert (await outcome(ben, loan))[0] == "on_loan"
    assert REMOVED in received_texts(ben, loan)
    assert not is_on_offer(ben, lot)
    (archive,) = directories.archives(guests_of(elm))
    assert not orders.is_closing(archive)
    assert backup_owners(elm) == {ina.root.public}


@pytest.mark.parametrize("erase", [False, pytest.param(True, marks=pytest.mark.long)])
@simulated_test
async def test_removing_a_moved_guest_frees_the_place_and_her_deletion_covers_both_hosts(
    town, erase
):
    elm, oak = await town.community("Elm", "Oak")
    ina = await vouched_guest(town, "Ina", elm)
    lot = await publish(ina.node)
    await trio.sleep(60)
    moved = await town.guest("Ina", oak, replaces=ina)
    order(elm, ina, erase=erase)
    await supervise(elm, ina)
    assert guests_of(elm).names() == []
    assert len(directories.archives(guests_of(elm))) == (not erase)
    for host in (elm, oak):
        assert is_on_offer(host, moved.node.own_offers.newest(lot))
        kept = {moved.device} if erase else {moved.device, ina.device}
        assert set(kept_devices(host.home.backups_path)) == kept

    await delete(oak, moved)
    for host in (elm, oak):
        assert (list(host.home.path.rglob("Ina*")), backup_owners(host)) == ([], set())


@pytest.mark.long
@simulated_test
async def test_the_listings_of_a_guest_whose_node_does_not_start_still_leave_the_community(town):
    elm = await town.host("Elm")
    ina, tom = await vouched_guest(town, "Ina", elm), await vouched_guest(town, "Tom", elm)
    lot, photo = await listing_with_photo(ina, tom)
    requested = await publish(ina.node)
    await trio.sleep(10)
    await tom.node.trading.trade_service.propose(requested, None)
    await ina.crash()
    order(elm, ina, erase=True)
    await trio.sleep(120)
    assert not any(is_on_offer(user, each) for user in (elm, tom) for each in (lot, requested))
    assert tom.node.chains.reader.record(requested).payload
    assert (guests_of(elm).names(), photo_folders(elm, photo)) == (["Tom"], set())
    assert any("couldn’t be cancelled" in notice.text for notice in elm.service.notices.latest())


@pytest.mark.long
@simulated_test
async def test_a_guest_who_was_archived_on_a_stopped_host_is_closed_at_its_next_start(town):
    elm = await town.host("Elm")
    ina, tom = await vouched_guest(town, "Ina", elm), await vouched_guest(town, "Tom", elm)
    trade = await agreed_trade(ina, tom)
    for machine in (ina, elm):
        await machine.crash()
    archive = removal.remove(guests_of(elm), "Ina", town.clock(), erase=False)
    assert guests_of(elm).names() == ["Tom"]
    await elm.start()
    await trio.sleep(1)
    await ina.start()
    await supervise(elm, ina)
    assert await outcome(tom, trade) == ("cancelled", [f"Reason from Ina: {REMOVED}"])
    assert directories.archives(guests_of(elm)) == [archive]

    await elm.crash()
    assert removal.remove(guests_of(elm), "Ina", town.clock(), erase=True) is None
    await elm.start()
    await trio.sleep(10)
    assert (archive.exists(), backup_owners(elm)) == (False, {tom.root.public})


@pytest.mark.long
@simulated_test
async def test_a_host_that_is_cut_off_cancels_a_sale_but_signs_nothing_in_a_private_purchase(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, tom = await vouched_guest(town, "Ina", elm), await vouched_guest(town, "Tom", elm)
    sale, purchase = await agreed_trade(ina, tom), await agreed_trade(tom, ina)
    await oak.crash()
    await trio.sleep(60)
    order(elm, ina)
    await supervise(elm, ina)
    assert await outcome(tom, sale) == ("cancelled", [f"Reason from Ina: {REMOVED}"])
    assert (await outcome(tom, purchase))[0] == "ready"
    assert REMOVED in received_texts(tom, purchase)


@pytest.mark.long
@simulated_test
async def test_an_archive_that_the_operator_moves_back_can_trade_again(town):
    elm, oak = await town.community("Elm", "Oak")
    ina = await vouched_guest(town, "Ina", elm)
    order(elm, ina)
    await supervise(elm, ina)
    assert Tombstones(guests_of(oak)).read() == {ina.device: Fate.CLOSED}
    await elm.crash()
    shutil.move(*directories.archives(guests_of(elm)), ina.home.path)
    for machine in (elm, ina):
        await machine.start()
    await trio.sleep(60)
    lot = await publish(ina.node)
    await trio.sleep(30)
    assert all(is_on_offer(host, lot) for host in (elm, oak))


@pytest.mark.long
@simulated_test
async def test_nobody_else_can_erase_a_nodes_own_guests_and_members(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, ben = await town.guest("Ina", elm), await town.member("Ben", elm.link)
    await trio.sleep(60)
    request = Closed(tuple((user.device, Fate.ERASED) for user in (ina, ben, elm)))
    assert await call(ben.node.network, elm.peer, request, bool) is None
    assert await call(oak.node.network, elm.peer, request, bool)
    await trio.sleep(10)
    assert (Tombstones(guests_of(elm)).read(), backup_owners(elm)) == ({}, {ina.root.public})


@simulated_test
async def test_an_advance_payment_holds_up_a_deletion_until_it_is_refunded(town):
    elm = await town.host("Elm")
    ina, ben = await vouched_guest(town, "Ina", elm), await town.member("Ben", elm.link)
    sale = await agreed_trade(ina, ben)
    await step(ben, sale, "pay")
    (view,) = await withdrawal.open_trades(ina.node)
    assert withdrawal.is_unsettled(view)
    await step(ina, sale, "refund", amount_minor=view.agreement.cost_minor)
    assert not any(map(withdrawal.is_unsettled, await withdrawal.open_trades(ina.node)))


@pytest.mark.long
@simulated_test
async def test_a_deletion_keeps_the_keys_for_a_node_that_is_down_but_hides_the_listings(town):
    elm = await town.host("Elm")
    ina, ben = await vouched_guest(town, "Ina", elm), await town.member("Ben", elm.link)
    lot, sale = await publish(ina.node), await agreed_trade(ina, ben)
    await ina.crash()
    order(elm, ina, erase=True, by_guest=True)
    await trio.sleep(700)
    assert not is_on_offer(elm, lot)
    await ina.start()
    await supervise(elm, ina)
    assert await outcome(ben, sale) == ("cancelled", [f"Reason from Ina: {DELETED}"])
    assert not ina.home.path.exists()


@pytest.mark.long
@simulated_test
async def test_a_partner_remembers_a_deletion_that_a_restored_host_has_forgotten(town):
    elm, oak = await town.community("Elm", "Oak")
    ina, snapshot = await vouched_guest(town, "Ina", elm), town.folder / "snapshot"
    for machine in (ina, elm):
        await machine.crash()
    shutil.copytree(elm.home.path, snapshot, ignore=shutil.ignore_patterns(".pipes"))
    for machine in (elm, ina):
        await machine.start()
    await trio.sleep(30)
    await delete(elm, ina)
    await elm.crash()
    shutil.rmtree(elm.home.path)
    shutil.move(snapshot, elm.home.path)
    for machine in (elm, ina):
        await machine.start()
    await trio.sleep(200)
    assert Tombstones(guests_of(oak)).read() == {ina.device: Fate.ERASED}
    assert backup_owners(oak) == set()
    assert any("Ina’s account was deleted" in each.text for each in elm.service.notices.latest())
