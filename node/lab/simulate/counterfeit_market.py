"""A market day: three makers sell what they have numbered, homes sell it on, and four cheat.

    copied code      offers two jars of which it has only photographed the codes
    stolen history   offers a stool with the history from its owner's file
    forged recall    recalls another maker's syrup
    recalled goods   offers honey that its maker has recalled, without a word

Every home looks at each second-hand offer as soon as it has it, as a buyer does before the yes.
One honest seller has paid cash, so that nothing shows how the jar came, until its maker hands it
over again.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any, Final

import msgspec
import trio

from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.items.ownership_transfer import ChangingHands
from passby.node.features.items.provenance_checks import ThingJudge
from passby.node.features.items.provenance_text import cautions
from passby.node.features.items.standards.epcis_import import draft_of as retold
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.items.standards.scanned_code import read_minted_code, short_codes
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.features.makers.serial_numbers import Mint
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import (
    Village,
    Villager,
    at_once,
    homes,
    neighbours,
    simulate,
)
from passby.node.market.listing import draft_of, read_listed
from passby.protocol.errors import RefusedError
from passby.protocol.maker_notice import MakerNotice, NoticeKind
from passby.protocol.product_description import Product
from passby.protocol.trade import TradeState

HOMES: Final = 40
HOMES_LEAST: Final = 6
"""One for each part that is played."""
SHOWN_WITHIN_S: Final = 60.0
"""Until everybody sees an honest offer unmarked, once it shows how the thing came."""
_PATIENCE_S: Final = 600.0
_SPREAD_S: Final = 10.0
"""For neighbours to know each other, and for a recall to reach all of them."""
_SOLD_ON: Final = 9
"""Of the first so many things that were bought, all but the honey are offered again."""
_DEGREE: Final = 3
_DAY_MS: Final = 86_400_000
_GOODS: Final = (
    Product(name="Honey", gtin="4012345678901", batch="7"),
    Product(name="Syrup", gtin="4006381333931", batch="7"),
    Product(name="Oak stool", batch="7"),
)


class MarketDay(msgspec.Struct, kw_only=True):
    """What came of a market day.

    Attributes:
        seed, homes: what was simulated.
        trades: things that changed hands.
        cheats_seen: looks at the offers of cheats; so many of them were `unwarned`.
        honest_seen: looks at honest offers that show their way, or have no rival; so many of them
            were `marked`.
        informed: looks that told of the forged recall, as no more than somebody's word.
        unchecked: looks that said that the history could not be had yet, and were repeated.
        both_marked: homes that saw the jar that was paid cash marked, while it had a copy.
        cleared_s: until the last home saw it unmarked, after it was offered with its way.
    """

    seed: int
    homes: int
    trades: int = 0
    cheats_seen: int = 0
    unwarned: int = 0
    honest_seen: int = 0
    marked: int = 0
    informed: int = 0
    unchecked: int = 0
    both_marked: int = 0
    cleared_s: float = 0

    @property
    def holds(self) -> bool:
        """Whether every promise was kept."""
        return (
            not self.unwarned
            and not self.marked
            and self.both_marked == self.homes - 1
            and self.cleared_s <= SHOWN_WITHIN_S
        )

    def lines(self) -> list[str]:
        """Return it as people read it."""
        return [
            f"{self.homes} homes, {self.trades} trades, seed {self.seed}: "
            + ("holds" if self.holds else "FAILS"),
            f"  {self.unwarned} of {self.cheats_seen} looks at cheats' offers without a warning",
            f"  {self.marked} of {self.honest_seen} looks at honest offers with one",
            f"  {self.informed} told of the forged recall as somebody's word",
            f"  {self.unchecked} said that the history had not come yet",
            f"  {self.both_marked} homes saw the jar marked that was paid cash",
            f"  none did {self.cleared_s:.1f} s after it was offered with its way",
        ]


def market_day(size: int, seed: int, note: Callable[[str], None] = lambda _text: None) -> MarketDay:
    """Simulate a market day among so many homes, at least HOMES_LEAST."""

    async def story(dice: random.Random) -> MarketDay:
        with at_once(dice):
            async with trio.open_nursery() as nursery:
                day = _Day(MarketDay(seed=seed, homes=size), dice)
                await day.play(nursery, note)
                nursery.cancel_scope.cancel()
        return day.found

    return simulate(seed, story)


async def _until(look: Callable[[], Any]) -> None:
    with trio.fail_after(_PATIENCE_S):
        while not look():  # noqa: ASYNC110  # time is virtual
            await trio.sleep(0.1)


class _Stall:
    """A node with the features for things and makers."""

    def __init__(self, villager: Villager, nursery: trio.Nursery) -> None:
        self.villager, self.node = villager, villager.participant
        self.things = OwnThings(None, self.node.chains)
        self.makers = MakerContact(self.node, self.things)
        self.known = ThingJudge(self.node, self.things, self.makers.concerned.recalls)
        for part in (ChangingHands(self.things, self.node), self.makers, self.known.holders):
            nursery.start_soon(part.run)

    async def offer(self, thing: OwnThing) -> bytes:
        product = thing.life.product
        assert product is not None
        said = {"side": "offer", "name": product.name, "category": "things", "unit": "H87"}
        more = {"amount": 1, "price": {"minor": 0, "per_amount": 1, "currency": "EUR"}}
        listing = read_listed(said | more | {"thing": (await self.things.publish(thing)).hex()})
        (record,) = await self.node.say([draft_of(listing, self.villager.home, self.node.clock())])
        return record.entry.id

    async def add(self, draft: ThingDraft) -> OwnThing:
        return (await self.things.add([draft]))[0]

    async def recall(self, product: Product, maker: str) -> None:
        said = MakerNotice(
            kind=NoticeKind.RECALL, maker=maker, text="Glass.", gtin=product.gtin, batch="7"
        )
        await self.makers.notify(said, self.node.clock() + _DAY_MS)

    async def sees(self, trade: bytes, state: TradeState) -> None:
        def is_so() -> bool:
            try:
                return self.node.desk.trade(trade).state is state
            except RefusedError:
                return False

        await _until(is_so)


class _Day:
    def __init__(self, found: MarketDay, dice: random.Random) -> None:
        self.found, self.dice = found, dice
        self.homes: list[_Stall] = []
        self.mints: dict[_Stall, Mint] = {}

    async def play(self, nursery: trio.Nursery, note: Callable[[str], None]) -> None:
        *makers, copier, thief, forger, silent = await self._settle(nursery)
        bees, mill, _ = makers
        for maker, product in zip(makers, _GOODS, strict=True):
            serials = [str(number) for number in range(1, len(self.homes) // 3 + 4)]
            self.mints[maker] = await maker.makers.minting.mint(product, serials)
        # A sale is six entries, and of a stranger nodes keep and pass on only 64 on the first day.
        for home in (*self.homes, *makers, copier, thief, forger, silent):
            for known in (*makers, forger):
                if known is not home:
                    await home.node.circle.vouch(known.node.chains.author, stands=True)
        note("the makers sell")
        cash, plain, *others = self.homes
        # Each maker numbers from 1, so that different things have the same number.
        bought = [
            (home, await self._buy(makers[at % 3], str(1 + at // 3), home))
            for at, home in enumerate(others)
        ]
        last, spare = self.mints[bees].serials[-1], self.mints[bees].serials[-2]
        honey = await self._buy(bees, last, silent)
        paid_cash = await cash.add(self._scanned(mill, spare))
        uncoded = await plain.add(ThingDraft(product=_GOODS[1]))
        await forger.recall(_GOODS[1], "The mill")
        await bees.recall(_GOODS[0], "The bees")
        await trio.sleep(_SPREAD_S)

        note("homes sell on, and so do cheats")
        (syrup, bottle), (stool, seat) = bought[1:3]
        honest = [(plain, uncoded), *(one for at, one in enumerate(bought[:_SOLD_ON]) if at % 3)]
        lots = {home: await home.offer(thing) for home, thing in honest}
        first = await cash.offer(paid_cash)
        await self._honest(*lots.values(), first)
        await self._cheat(await copier.offer(await copier.add(self._scanned(mill, "1"))))
        copy = await copier.offer(await copier.add(self._scanned(mill, spare)))
        await self._cheat(copy)
        await self._cheat(
            await thief.offer(await thief.add(retold(await stool.things.steps(seat))))
        )
        await self._cheat(await silent.offer(honey))
        await self._honest(*lots.values())
        self.found.both_marked = sum(await self._looks(first))

        note("who has paid cash shows how the jar came")
        await cash.node.own_offers.pause(first)
        shown = await cash.offer(await self._buy(mill, spare, cash))
        began_s = trio.current_time()
        await self._honest(shown)
        self.found.cleared_s = trio.current_time() - began_s
        await self._cheat(copy)
        for seller, thing in ((syrup, bottle), (stool, seat)):
            await self._trade(seller, lots[seller], thing, plain)

    async def _settle(self, nursery: trio.Nursery) -> list[_Stall]:
        """Start everybody, and let them meet; return makers and cheats."""
        village = Village(MemoryWorld(self.found.seed, NetworkFaults((0.005, 0.05))), self.dice, 0)
        at, stalls = homes(self.found.homes + 7, 1, self.dice), []
        for number, cell in enumerate(at):
            villager = Villager(village, f"stall-{number:03}", home=cell)
            await villager.start(nursery)
            stalls.append(_Stall(villager, nursery))
        for one, numbers in zip(stalls, neighbours(at, _DEGREE, self.dice), strict=True):
            await one.villager.join(*(stalls[number].villager for number in numbers))
        await trio.sleep(_SPREAD_S)
        self.dice.shuffle(stalls)
        self.homes = stalls[7:]
        return stalls[:7]

    def _scanned(self, maker: _Stall, serial: str) -> ThingDraft:
        (code,) = short_codes(maker.villager.key, self.mints[maker].record, [serial])
        return read_minted_code(code)

    async def _buy(self, maker: _Stall, serial: str, home: _Stall) -> OwnThing:
        (made,) = await maker.makers.minting.make(self.mints[maker], [serial])
        return await self._trade(maker, await maker.offer(made), made, home)

    async def _trade(self, giver: _Stall, lot: bytes, thing: OwnThing, taker: _Stall) -> OwnThing:
        await _until(lambda: lot in taker.node.market.offers)
        trade = (await taker.node.desk.propose(lot, 1)).id
        await giver.sees(trade, TradeState.PROPOSED)
        await giver.node.desk.accept(trade)
        for side in (taker, giver):
            await side.sees(trade, TradeState.CONFIRMED)
        code = taker.node.desk.code(taker.node.desk.trade(trade))
        assert code is not None
        await giver.node.desk.handover(trade, code, None)
        await _until(lambda: taker.things.get(thing.id))
        self.found.trades += 1
        got = taker.things.get(thing.id)
        assert got is not None
        return got

    async def _honest(self, *lots: bytes) -> None:
        for lot in lots:
            seen = await self._looks(lot)
            self.found.honest_seen += len(seen)
            self.found.marked += sum(seen)

    async def _cheat(self, lot: bytes) -> None:
        seen = await self._looks(lot)
        self.found.cheats_seen += len(seen)
        self.found.unwarned += seen.count(False)

    async def _looks(self, lot: bytes) -> list[bool]:
        """Have all homes look at an offer once they have it; return who was gravely warned."""
        seen: list[bool] = []

        async def look(home: _Stall) -> None:
            await _until(lambda: lot in home.node.market.offers)
            record = home.node.chains.reader.record(lot)
            assert record is not None
            if record.entry.author == home.node.chains.author:
                return
            with trio.fail_after(_PATIENCE_S):
                while (found := await home.known.of_offer(record)).get("is_away"):
                    self.found.unchecked += 1
                    await trio.sleep(5)
            seen.append(any(one.is_grave for one in cautions(found)))
            self.found.informed += any(not one["is_makers_word"] for one in found["recalls"])

        async with trio.open_nursery() as nursery:
            for home in self.homes:
                nursery.start_soon(look, home)
        return seen
