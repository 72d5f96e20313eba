"""Helpers for simulated tests in which users who are strangers come online at different times."""

from __future__ import annotations

import inspect
import tempfile
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from unittest.mock import patch

import trio
from tests.node.street import BRAKE_FLUID

from passby.ledger.audit import audit
from passby.node.lab.simulate._strangers.trading import _SHORTCUTS
from passby.node.lab.simulate._strangers.world import HOUR_S, Setup, World
from passby.node.lab.simulate.node_cluster import HOME, deterministic_patches, simulate
from passby.node.market.listing import draft_of, read_listed
from passby.protocol.direct_messages import MessageKind, MessageText

ALWAYS_ON = (Setup.COMMUNITY, Setup.NEIGHBOUR)
HOUR_MS = HOUR_S * 1000


def simulated_test(test):
    """Decorate `test(world, ann, ben, ...)` to run on a simulated network with virtual time.

    The test's optional `setup` argument selects the kind of always-on node, if any.
    """

    def run(**arguments):
        async def play(rng):
            with ExitStack() as stack:
                stack.enter_context(deterministic_patches(rng))
                for target, value in _SHORTCUTS.items():
                    stack.enter_context(patch(target, value))
                folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
                world = World(arguments.get("setup", Setup.NEIGHBOUR), rng, folder)
                async with world.open():
                    await test(world, world.add("Ann"), world.add("Ben"), **arguments)

        simulate(1, play)

    run.__signature__ = inspect.Signature(list(inspect.signature(test).parameters.values())[3:])
    return run


@asynccontextmanager
async def online_session(household, after_h=1):
    """Wait `after_h` hours, then run a user's node for the duration of the block.

    The node also runs for 30 seconds before and after the block, so that it can sync.
    """
    await trio.sleep(after_h * HOUR_S)
    async with household.online() as node:
        await trio.sleep(30)
        yield node
        await trio.sleep(30)


async def publish(node, count=1, **changes):
    """Publish offers, and return the id of the first."""
    draft = draft_of(read_listed(BRAKE_FLUID | changes), HOME, node.clock())
    return (await node.append_drafts([draft] * count))[0].entry.id


async def publish_offer(seller, **changes):
    async with online_session(seller) as node:
        return await publish(node, **changes)


async def requested_trade(seller, buyer, pickup_h=None, **changes):
    """Have `buyer` request a new offer of `seller`, and return the trade's id."""
    lot = await publish_offer(seller, **changes)
    async with online_session(buyer) as node:
        until_ms = pickup_h and node.clock() + pickup_h * HOUR_MS
        return (await node.trading.trade_service.propose(lot, None, handover_until_ms=until_ms)).id


async def accepted_trade(seller, buyer, pickup_h=None, **changes):
    trade = await requested_trade(seller, buyer, pickup_h, **changes)
    async with online_session(seller) as node:
        await node.trading.trade_service.accept(trade)
    return trade


def send_message(sender, recipient, about, text="How old is it?"):
    messenger = sender.node.messenger
    return messenger.send(recipient.key.public, MessageKind.SAY, about, MessageText(text))


def message_states(household, about):
    return [stored.state for stored in household.node.messenger.about(about)]


def received_texts(household, about):
    messages = household.node.messenger.about(about)
    return [stored.message.body.text for stored in messages if stored.state == "in"]


def notification_texts(household):
    return [notice.text for notice in household.notices._notices.values()]


def audit_findings(node):
    return audit(node.chains.reader, node.clock(), signatures=True).findings
