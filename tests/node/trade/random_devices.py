"""Random trades on several devices: `python -m tests.node.trade.random_devices 0 500`.

Two strangers take random open steps on whichever of their devices is online. Devices are added,
restored from old backups with new or old keys, and stay away for weeks. Only one is online at a
time if a neighbour can hold their mail, and otherwise two. At the end, all must agree.
"""

import random
import sys
import tempfile
from collections import Counter
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from functools import lru_cache
from pathlib import Path
from unittest.mock import patch

import trio
from tests.node.strangers import HOUR_MS, publish
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    booked_payments,
    restore,
    revoke,
    take_step,
    trade_json,
)

from passby.node.api.trade_json import shown_trade
from passby.node.lab.simulate._strangers.trading import _SHORTCUTS
from passby.node.lab.simulate._strangers.world import DAY_S, Setup, World
from passby.node.lab.simulate.node_cluster import deterministic_patches, simulate
from passby.node.messages.message_store import is_trade_record
from passby.node.storage._trade_signing import RevealError
from passby.node.trade._model.steps import STEPS, Handled
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.keys import verify

LISTINGS = (
    CHAIR,
    CHAIR | {"lent_s": DAY_S, "deposit_minor": 2000},
    CHAIR | {"price": CHAIR["price"] | {"minor": 0}},
)
WEIGHTS = {
    "cancel": 0.1,
    "handover": 4,
    "later": 0.5,
    "pay": 0.4,
    "rate": 0.3,
    "issue": 2,
    "accept-issue": 3,
    "return": 0.4,
    "say": 0.1,
    "check": 0,
    "queue": 0,
    "accept": 4,
}
FASTER = {
    "passby.node.api._delivery_wait._POLL_S": 0.25,
    "passby.protocol.direct_messages.verify": lru_cache(1024)(verify),
}
SESSIONS = 8
ROUNDS_MAX = 8
"""Each device gets this many further turns of four seconds, in which messages must arrive."""


@asynccontextmanager
async def visit(device):
    async with device.online() as node:
        await trio.sleep(2)
        yield node
        await trio.sleep(2)


def summary(device, trade):
    """Return the trade fields that must be equal on all devices of both parties."""
    json = shown_trade(device.node, device.node.trading.trade_service.trade(trade))
    view = device.node.trading.views.of(device.node.trading.trade_service.trade(trade))
    return {
        "status": json["view"]["status"],
        "prices": json["view"]["prices_minor"],
        "actions": list(view.actions.values()),
        "dates": (json["put_off_until_ms"], json["asked_later"], json["legs"][0]["back_by_ms"]),
        "debts": [
            (debt["minor"], debt["due"], debt["refund"], debt["said_paid_ms"])
            for debt in json["debts"]
        ],
        "deposits": [(deposit["state"], deposit["confirmed"]) for deposit in json["deposits"]],
        "issue": view.agreement.issue,
        "books": booked_payments(device, trade),
        "events": [(event.at_ms, event.id.hex()[:8]) for event in view.agreement.events],
    }


class Run:
    def __init__(self, world):
        self.world, self.rng, self.counts = world, random.Random(world.rng.random()), Counter()
        self.people = [[world.add("Ann")], [world.add("Ben")]]
        self.trades, self.codes, self.backups = [], {}, {}

    @property
    def devices(self):
        return self.people[0] + self.people[1]

    @asynccontextmanager
    async def hub(self):
        async with AsyncExitStack() as stack:
            if self.world.setup is not Setup.INTERMITTENT:
                await stack.enter_async_context(self.world.hub.online())
            yield

    async def play(self):
        async with self.hub():
            await self.request()
            await self.sessions()
        if self.rng.random() < 0.3:
            self.counts["35 days away"] += 1
            await trio.sleep(35 * DAY_S)
        async with self.hub():
            await self.sessions()
            await self.deliver()
        await self.compare()

    async def request(self):
        ann, ben = self.devices
        async with visit(ann) as seller, visit(ben) as buyer:
            for listing in self.rng.choices(
                LISTINGS, (4, 4, 1), k=self.rng.choice((1,) * 7 + (2,))
            ):
                lot = await publish(seller, **listing)
                await trio.sleep(5)
                self.trades.append(
                    (await buyer.trading.trade_service.propose(lot, 1, shown_deposits=[2000])).id
                )
            await trio.sleep(5)
            await take_step(ann, self.trades[0], "accept")
            await trio.sleep(5)
            self.codes[self.trades[0], "handover"] = trade_json(ben, self.trades[0])["code"]
        for person in self.people:
            if self.rng.random() < 0.7:
                self.counts["second device"] += 1
                person.append(another_device(self.world, person[0]))

    async def sessions(self):
        for _ in range(SESSIONS // 2):
            online = self.rng.sample(
                self.devices, 2 if self.world.setup is Setup.INTERMITTENT else 1
            )
            async with AsyncExitStack() as stack:
                for device in online:
                    await stack.enter_async_context(visit(device))
                for device in (online * 2)[:2]:
                    for trade in self.trades:
                        await self.act(device, trade)
            await self.back_up_or_restore(online[0])

    async def back_up_or_restore(self, device):
        choice, backup = self.rng.random(), self.backups.setdefault(device, back_up(device))
        if choice < 0.08:
            self.counts["restore with old keys"] += 1
            restore(device, backup)
        elif choice < 0.16:
            self.counts["restore on a new device"] += 1
            person = next(person for person in self.people if device in person)
            new = person[person.index(device)] = another_device(self.world, device)
            restore(new, backup)
            async with visit(new):
                await revoke(device, new)

    async def act(self, device, trade):
        if device.node.chains.reader.record(trade) is None:
            return
        json, rng = trade_json(device, trade), self.rng
        for name, code in (("handover", json["code"]), ("return", json["back_code"])):
            self.codes[trade, name] = code or self.codes.get((trade, name))
        is_forwarded = device.node.device_rpc.is_own(bytes.fromhex(json["other_device"] or ""))
        names = [
            name
            for name in json["view"]["actions"]
            if not (is_forwarded and STEPS[name].effect is Handled.BY_SIGNER)
        ]
        if not names:
            return
        (name,) = rng.choices(names, [WEIGHTS.get(name, 1) for name in names])
        is_answer = name == "later" and json["day_asked"] and not json["day_asked"]["said"]
        values = [prompt["value"] for prompt in json["view"]["prompts"] if prompt["awaited"]]
        fields = {
            "code": self.codes.get((trade, name)),
            "amount_minor": {"paid": None, "price": rng.choice([*values, 3000, 4500])}.get(
                name, rng.randint(1, 9) * 100
            ),
            "until_ms": None
            if is_answer
            else device.node.clock() + rng.randint(48, 1200) * HOUR_MS,
            "problem": "damaged",
            "remedy": rng.choice(json["issue_remedies"] or [None]),
            "text": "Hello",
            "reason": "No time",
            "stars": 4,
            "amount": 1,
        }
        try:
            await take_step(device, trade, name, **fields)
        except RevealError:  # the user would be asked first
            self.counts["would reveal the buyer"] += 1
        except (RefusedError, UsageError):
            # These steps can also be refused because of a pickup code, an amount, or the limit on a
            # stranger's reservations. "paid" fails if the device does not know the private buyer.
            lacks_opening = name == "paid" and json["taker_name"] == "Private buyer"
            if name not in ("accept", "handover", "return", "refund") and not lacks_opening:
                raise
        else:
            self.counts[name] += 1

    async def deliver(self):
        is_alone = self.world.setup is not Setup.INTERMITTENT
        for _ in range(ROUNDS_MAX):
            for group in [[device] for device in self.devices] if is_alone else [self.devices]:
                async with AsyncExitStack() as stack:
                    for device in group:
                        await stack.enter_async_context(visit(device))
            with suppress(RefusedError):  # a new device lacks a trade
                views = [
                    [summary(device, trade) for trade in self.trades] for device in self.devices
                ]
                if all(view == views[0] for view in views):
                    return

    async def compare(self):
        """Assert that all devices agree on each trade, even with no peers and the chat deleted."""
        views = []
        for device in self.devices:
            before = [summary(device, trade) for trade in self.trades]
            (device._folder / "talk.json").unlink(missing_ok=True)
            async with visit(device) as node:
                assert not [
                    stored for stored in node.messenger.every() if is_trade_record(stored.message)
                ]
                views.append([summary(device, trade) for trade in self.trades])
            assert views[-1] == before, f"deleting the chat changed a trade on {device.name}"
            for own, first in zip(views[-1], views[0], strict=True):
                differences = {key: (own[key], first[key]) for key in own if own[key] != first[key]}
                assert not differences, f"{device.name} and {self.devices[0].name}: {differences}"
        self.counts["events"] += sum(len(view["events"]) for view in views[0])


def run(seed):
    """Play one seed, and return how often each step and incident occurred."""

    async def play(rng):
        with ExitStack() as stack:
            stack.enter_context(deterministic_patches(rng))
            for target, value in (_SHORTCUTS | FASTER).items():
                stack.enter_context(patch(target, value))
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            world = World(Setup.NEIGHBOUR if seed % 3 else Setup.INTERMITTENT, rng, folder)
            story = Run(world)
            try:
                await story.play()
            finally:
                for household in (world.hub, *world.households):
                    household.store.close()
            return story.counts

    return simulate(seed, play)


if __name__ == "__main__":
    totals = Counter()
    for seed in range(int(sys.argv[1]), int(sys.argv[2])):
        try:
            totals += run(seed) + Counter(passed=1)
        except (AssertionError, ExceptionGroup) as error:
            totals["failed"] += 1
            sys.stdout.write(f"seed {seed}: {error!r}\n")
    sys.stdout.write(f"{dict(sorted(totals.items()))}\n")
    sys.exit(bool(totals["failed"]))
