"""Users trade at random by following their nodes' prompts, and both sides always agree.

Full nodes run in virtual time and are driven through the local API. Items are sold, lent, given
away, swapped, delivered by a carrier and picked up at a set time. Deliveries and payments fall
short, sometimes repeatedly. Offers are edited, paused and closed mid-trade, and users go offline
for days. One user has two devices, and another is a stranger to her.

After each pause, all parties report the same state for a trade, every suggested command succeeds,
and the trade can be found by the names shown to the user. Nothing is duplicated or lost. At the
end, only unreturned loans are open.

To run 100 longer seeds: python -m tests.stateful.test_trade_consistency 100
"""

from __future__ import annotations

import random
import sys
from collections.abc import Awaitable, Callable
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import msgspec
import pytest
import trio
from trio.testing import MockClock

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import virtual_clock
from passby.node.home.initialize import create_home
from passby.node.lab.simulate.invariants import OPEN, UserSnapshot, disagreements
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import EPOCH_MS, deterministic_patches, simulate
from passby.node.lab.simulate.random_trading import VirtualHome
from passby.protocol.errors import Exit, LocalError

pytestmark = pytest.mark.slow

MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
SEEDS = range(3)
ROUNDS = 10
SETTLE_S: Final = (2, 5, 10, 30, 60, 120)
"""The delays after which to check whether all nodes have converged."""
GOES_ON = 0.95
"""The probability that a user continues a trade instead of abandoning it."""
ACROSS: Final = cell_text(cell_at(52.35, 4.95))
THINGS: Final = {
    "Ann": ("ladder", "jam", "lamp"),
    "Ann's phone": ("drill", "tent"),
    "Ben": ("saw", "honey", "sofa"),
    "Cyd": ("hammer", "eggs", "guitar"),
}
"""The items that each device offers. No two devices share an item."""


class Device(VirtualHome):
    """One of a user's devices."""

    def __init__(self, street: Scenario, name: str) -> None:
        super().__init__(name, street.folder, street.world, street.dice, street.nursery)
        self.person, self.author = name.split("'", maxsplit=1)[0], ""
        if name != self.person:
            words = sha256(self.person.encode()).digest()
            config = msgspec.structs.replace(self._home.config(), name=name)
            folder = street.folder / f"{name} of the same person"
            self._home, _ = create_home(folder, config, now_ms=EPOCH_MS, entropy=words)

    async def trades(self) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = (await self.ask("GET", "/v1/trades", {}))["trades"]
        return [trade for trade in found if trade["role"] != "observer"]

    async def sees(self, now_ms: int) -> UserSnapshot:
        """Return the state to compare between nodes. A device reports only its own offers."""
        own = await self.ask("GET", "/v1/book", {"own": 1, "limit": 200})
        near = (await self.ask("GET", "/v1/book", {"own": 0, "limit": 200}))["lots"]
        mine = [lot for lot in own["lots"] if lot["author"] == self.author]
        paused = own["paused"]
        return UserSnapshot(
            self.author, now_ms, await self.trades(), mine, paused, [*near, *own["lots"]]
        )


class Scenario:
    """The scenario: three users with four devices."""

    def __init__(self, seed: int, dice: random.Random, nursery: trio.Nursery, folder: Path) -> None:
        self.dice, self.nursery, self.folder = dice, nursery, folder
        self.world = MemoryWorld(seed, NetworkFaults((0.005, 0.05)))
        self.now_ms = virtual_clock(EPOCH_MS)
        self.devices = [Device(self, name) for name in THINGS]
        self.asked_of_another: set[str] = set()
        """Commands that are queued for a user's other device until it is online."""
        self.done: list[str] = []
        """A log of the steps taken, for diagnosing a failure."""

    def up(self) -> list[Device]:
        return [one for one in self.devices if one.is_up]

    def note(self, text: str) -> None:
        self.done.append(text)

    async def move_in(self) -> None:
        for at, one in enumerate(self.devices):
            await one.start()
            one.author = (await one.ask("GET", "/v1/id", {}))["author"]
            for other in self.devices[:at]:
                is_stranger = {one.person, other.person} == {"Ann", "Cyd"}
                path, key = ("/v1/id", "addresses") if is_stranger else ("/v1/invite", "link")
                found = (await other.ask("GET", path, {}))[key]
                await one.ask("POST", "/v1/join", {"address": found[0] if is_stranger else found})

    async def pass_time(self, ms: int) -> None:
        self.note(f"{ms / HOUR:.1f} h pass")
        clock = trio.lowlevel.current_clock()
        assert isinstance(clock, MockClock)
        clock.jump(ms / 1000)
        await trio.sleep(1)

    # --- actions that users initiate -------------------------------------------------------

    async def do_something(self) -> None:
        who = self.dice.choice(self.up())
        deeds: tuple[Callable[[Device], Awaitable[None]], ...] = (
            self.offer,
            self.propose,
            self.propose,
            self.change,
            self.amend_trade,
            self.toggle_online,
        )
        try:
            await self.dice.choice(deeds)(who)
        except LocalError as error:
            if error.exit_code not in {Exit.REFUSED, Exit.USAGE, Exit.DONE}:
                raise
            self.note(f"  {who.name} is refused: {error.message}")

    async def offer(self, who: Device) -> None:
        dice, now_ms = self.dice, self.now_ms()
        own = await who.ask("GET", "/v1/book", {"own": 1, "limit": 200})
        there = {lot["name"] for lot in (*own["lots"], *own["paused"])}
        free = [name for name in THINGS[who.name] if name not in there]
        if not free:
            return
        lot: dict[str, Any] = {
            "side": "offer",
            "name": dice.choice(free),
            "unit": "H87",
            "amount": dice.randint(1, 4),
            "price": {"minor": dice.choice([0, 200]), "per_amount": 1, "currency": "EUR"},
        }
        match dice.randrange(4):
            case 0:
                lot["lent_s"] = dice.choice([1, 5]) * DAY // 1000
            case 1:
                from_ms = now_ms + dice.randint(1, 20) * HOUR
                lot["window"] = {"from_ms": from_ms, "until_ms": from_ms + 2 * HOUR}
            case 2:
                lot |= {"category": "carriage", "name": f"room with {who.name}", "carry_to": ACROSS}
        (said,) = (await who.ask("POST", "/v1/lots", {"lots": [lot]}))["results"]
        assert "error" not in said, said
        self.note(f"{who.name} offers {lot['amount']} {lot['name']}")

    async def propose(self, who: Device) -> None:
        dice = self.dice
        near = (await who.ask("GET", "/v1/book", {"own": 0, "limit": 200}))["lots"]
        own = (await who.ask("GET", "/v1/book", {"own": 1, "limit": 200}))["lots"]
        own = [lot for lot in own if lot["author"] == who.author and not lot["carry_to"]]
        goods = [lot for lot in near if not lot["carry_to"]]
        if not goods:
            return
        lot = dice.choice(goods)
        asked: dict[str, Any] = {"lot": lot["id"], "respond_within_s": DAY // 1000}
        asked["amount"] = dice.randint(1, lot["remaining"])
        shape = dice.choice(["plain", "plain", "carried", "together", "swapped"])
        rooms = [one for one in near if one["carry_to"] and one["author"] != lot["author"]]
        if shape == "carried" and rooms:
            asked["carriers"] = [{"lot": dice.choice(rooms)["id"]}]
        elif shape == "together" and (more := [one for one in goods if one is not lot]):
            asked["more"] = [{"lot": dice.choice(more)["id"], "amount": 1}]
        elif shape == "swapped" and own:
            asked |= {"given": [{"lot": dice.choice(own)["id"], "amount": 1}]}
            asked["even"] = dice.random() < 0.5
        if dice.random() < 0.5:
            asked["handover_until_ms"] = self.now_ms() + dice.randint(1, 50) * HOUR
        self.note(f"{who.name} asks for {asked['amount']} {lot['name']} ({shape})")
        trade = await who.ask("POST", "/v1/trades", asked)
        self.note(f"  {trade['id'][:8]}")

    async def change(self, who: Device) -> None:
        dice = self.dice
        own = await who.ask("GET", "/v1/book", {"own": 1, "limit": 200})
        if not own["lots"]:
            return
        lot = dice.choice(own["lots"])
        price = {"minor": dice.choice([100, 300]), "per_amount": 1, "currency": "EUR"}
        kind, body = dice.choice(
            [
                ("edit", {"changes": {"text": f"No. {dice.randrange(100)}"}}),
                ("edit", {"changes": {"price": price}}),
                ("edit", {"changes": {"amount": dice.randint(1, 5)}}),
                ("pause", {"until_ms": self.now_ms() + DAY}),
                ("resume", {}),
                ("close", {}),
            ]
        )
        self.note(f"{who.name}: {kind} {lot['name']} {body}")
        await who.ask("POST", f"/v1/lots/{lot['id']}/{kind}", body)

    async def amend_trade(self, who: Device) -> None:
        """Propose or accept a new date, cancel, or report a short delivery or payment."""
        trades = await who.trades()
        if not trades:
            return
        trade, dice = self.dice.choice(trades), self.dice
        step = dice.choice(["later", "later", "cancel", "receive", "receive", "paid", "paid"])
        body: dict[str, Any] = {}
        if step == "later" and dice.random() < 0.6:
            body["until_ms"] = self.now_ms() + dice.randint(1, 72) * HOUR
        if step == "receive":
            body["amount"] = dice.randint(0, 2)
        if step == "paid":
            body["amount_minor"] = dice.choice([0, 100])
        self.note(f"{who.name}: {step} {trade['id'][:8]} {body}")
        await who.ask("POST", f"/v1/trades/{trade['id']}/{step}", body)

    async def toggle_online(self, who: Device) -> None:
        away = [one for one in self.devices if not one.is_up]
        if away:
            self.note(f"{away[0].name} comes back")
            await away[0].start()
        else:
            self.note(f"{who.name} goes away")
            await who.stop()

    # --- actions that their nodes suggest --------------------------------------------------

    async def turns(self) -> list[tuple[Device, dict[str, Any], dict[str, Any]]]:
        return [
            (who, trade, turn)
            for who in self.up()
            for trade in await who.trades()
            for turn in trade["your_turn"]
        ]

    async def take_suggested_step(self) -> None:
        """Take a random trade step that a node suggests, by API, and fail if it is refused."""
        open_turns = await self.turns()
        onward = [one for one in open_turns if "cancel" not in one[2]["command"]]
        if onward and self.dice.random() < GOES_ON:
            open_turns = onward
        if not open_turns:
            return
        who, trade, turn = self.dice.choice(open_turns)
        _, step, about, *words = turn["command"].split()
        self.note(f"{who.name} obeys: {turn['command']}")
        body: dict[str, Any] = {}
        path = f"/v1/trades/{trade['id']}/"
        if step == "vouch":
            path, step, body = "/v1/", "vouches", {"author": about}
        if "WORDS" in words:
            body["code"] = await self.code(trade, turn)
            if body["code"] is None:
                self.note("  whoever has the words is away")
                return
        if "AMOUNT" in words:
            body["amount"] = 1
        step = "queue" if "--queue" in words else "paid" if "--money" in words else step
        try:
            await who.ask("POST", f"{path}{step}", body)
        except LocalError as error:
            if error.exit_code == Exit.DONE:
                self.asked_of_another.add(turn["command"])
            elif turn["command"] not in self.asked_of_another:
                raise AssertionError(f"{who.name}: {turn['command']}: {error}") from error

    async def code(self, trade: dict[str, Any], turn: dict[str, Any]) -> str | None:
        leg = trade["legs"][turn["number"] - 1]
        to = trade["legs"][leg["to"] - 1]["lister"] if leg["to"] else trade["taker"]
        key = leg["lister"] if turn["step"] == "return" else to
        holder = next(one for one in self.devices if one.author == key)
        if not holder.is_up:
            return None
        told = await holder.ask("GET", f"/v1/trades/{trade['id']}", {})
        if turn["step"] == "return":
            code = told["return_code"] or told["back_code"]
        else:
            code = told["legs"][turn["number"] - 1]["code"]
        assert code, f"{holder.name} has no words for {turn['command']}"
        return str(code)

    # --- invariants --------------------------------------------------------------------------

    async def check(self) -> None:
        """Assert that online nodes converge, and that pending trades can be found by name."""
        for pause_s in SETTLE_S:
            await trio.sleep(pause_s)
            seen = {one.name: await one.sees(self.now_ms()) for one in self.up()}
            if not (found := disagreements(seen)):
                break
        assert not found, "\n".join(found)
        for who, trade, turn in await self.turns():
            await self.check_names(who, trade, turn)

    async def check_names(self, who: Device, trade: dict[str, Any], turn: dict[str, Any]) -> None:
        """Assert that the API finds a trade by its listing's name and the other party's name."""
        _, step, about, *words = turn["command"].split()
        if step == "vouch":
            return
        step = "decline" if step == "cancel" and turn["step"] == "reserve" else step
        step = "paid" if "--money" in words else step
        is_taker = trade["role"] == "taker"
        legs = [leg for leg in trade["legs"] if leg["own"] is not is_taker] or trade["legs"]
        other = legs[0]["lister_name"] if is_taker else trade["taker_name"]
        for typed in (about, legs[0]["name"], other, f"{other} {legs[0]['name']}"):
            found = await who.ask("GET", "/v1/which", {"for": step, "words": typed})
            ids = [one["id"] for one in found["found"]]
            assert trade["id"] in ids, (
                f"{who.name}: {step} {typed} is not {turn['command']}: {found}"
            )


async def play(seed: int, dice: random.Random, folder: Path, rounds: int = ROUNDS) -> None:
    async with trio.open_nursery() as nursery:
        with deterministic_patches(dice):
            street = Scenario(seed, dice, nursery, folder)
            try:
                await street.move_in()
                for one in street.devices:
                    await street.offer(one)
                await street.check()
                for _ in range(rounds):
                    await street.do_something()
                    if dice.random() < 0.3:
                        await street.pass_time(dice.choice([20 * MINUTE, 3 * HOUR, DAY, 4 * DAY]))
                    await street.check()
                    for _ in range(3):
                        await street.take_suggested_step()
                        await street.check()
                for one in street.devices:
                    if not one.is_up:
                        await one.start()
                for _ in range(2):
                    await street.pass_time(40 * DAY)
                    await street.check()
                ends = {trade["state"] for one in street.up() for trade in await one.trades()}
                assert not ends & (OPEN - {"DELIVERED"})
            except BaseException:
                print("\n".join(street.done))
                raise
        for one in street.devices:
            await one.stop()
        nursery.cancel_scope.cancel()


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_both_sides_of_a_trade_agree_on_its_state_after_any_sequence_of_actions(
    seed: int, tmp_path: Path
) -> None:
    simulate(seed, lambda dice: play(seed, dice, tmp_path))


if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        with TemporaryDirectory(prefix="pb-") as name:
            simulate(number, lambda dice: play(number, dice, Path(name), rounds=40))  # noqa: B023
