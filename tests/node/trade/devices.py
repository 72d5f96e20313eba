"""Helpers that add devices, restore backups and call the API in simulated trade tests."""

import shutil

import msgspec
import trio
from tests.node.strangers import accepted_trade, online_session

from passby.ledger.entry_drafts import Draft
from passby.node.api.messages import MessagesApi
from passby.node.api.trades import StepBody, TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.node.features.finances.totals import TotalsApi
from passby.node.home._state.catalogue import user_data
from passby.node.trust.own_device_identity import derived_box_seed
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Stated, encode_payload
from passby.protocol.root_statements import Revocation

CHAIR = {
    "name": "Chair",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 4000, "per_amount": 1, "currency": "EUR"},
}


def trades_api(device):
    """Return the `TradesApi` of a device's running node."""
    node = device.node
    if getattr(device, "api", (None,))[0] is not node:
        device.api = node, TradesApi(node, MessagesApi(node), WitnessesApi(node))
    return device.api[1]


def trade_json(device, trade):
    return trades_api(device).trade(trade.hex())


async def take_step(device, trade, name, **fields):
    return await trades_api(device).step(trade.hex(), name, msgspec.convert(fields, StepBody))


def booked_payments(device, trade):
    """Return (time in ms, amount) for each payment and refund that a device has for a trade."""
    deals = TotalsApi(device.node).deals_of(trade.hex())
    return [(deal["at_ms"], deal["minor"]) for deal in deals if deal["minor"]]


def another_device(world, first):
    device = world.add(f"Device {len(world.households)}")
    device.root = first.root
    return device


async def linked_device(world, first):
    """Add a device that has synced with the first one, and so can read its private trades."""
    device = another_device(world, first)
    async with first.online(), device.online():
        await trio.sleep(30)
    return device


def back_up(device):
    """Return a simulated backup of a device: its private files and its encryption key seeds."""
    files = (device._folder / collection.file_name for collection in user_data())
    contents = {path.name: path.read_bytes() for path in files if path.exists()}
    return contents, (derived_box_seed(device.code_key), *device.former_box_seeds)


def restore(device, backup):
    """Replace a stopped device's private state. Its ledger stays, or comes from peers."""
    contents, device.former_box_seeds = backup
    shutil.rmtree(device._folder)
    device._folder.mkdir(mode=0o700)
    for name, content in contents.items():
        (device._folder / name).touch(mode=0o600)
        (device._folder / name).write_bytes(content)


async def revoke(lost, by):
    head = lost.node.chains.heads[lost.key.public]
    statement = Revocation.issue(
        lost.root, lost.key.public, head.seq, head.id, by.node.clock(), None
    )
    await by.node.append_drafts(
        [Draft(EntryType.STATEMENT, payload=encode_payload(Stated(statement.raw)))]
    )


async def sync_in_turns(*devices, rounds=2):
    """Bring the devices online one at a time, `rounds` times each, so that they sync."""
    for device in devices * rounds:
        async with online_session(device):
            pass


async def handed_over_trade(seller, buyer, *, is_paid=False, **changes):
    trade = await accepted_trade(seller, buyer, **(CHAIR | changes))
    async with online_session(buyer):
        code = trade_json(buyer, trade)["code"]
    async with online_session(seller):
        await take_step(seller, trade, "handover", code=code)
        if is_paid:
            await take_step(seller, trade, "paid")
    async with online_session(buyer):
        await take_step(buyer, trade, "receive")
    return trade
