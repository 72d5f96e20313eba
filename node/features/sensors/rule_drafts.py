"""What rules propose: a request or an offer, ready to be sent, with its reason.

    open     the person is asked; one tap sends it
    done     it is on the market
    no       the person did not want it
    undone   it was on the market, and was taken back

A rule fires once for a thing, and again only after its reason has passed: a shelf that stays empty
brings one request. Where the rule may act alone, and its limits are not used up, nobody is asked;
the person hears of it, and can take it back. What should never run out is asked for among
neighbours first, and then its maker is named (`never_out.py`).
"""

from __future__ import annotations

import hashlib
import logging
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

import msgspec
import trio

from passby.geo.book_lots import Side
from passby.ledger.lot_views import said_in
from passby.node.callbacks import Callbacks
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.sensors.registry import SensorNow, Sensors
from passby.node.features.sensors.rule_conditions import (
    RunsOut,
    SameThings,
    Verdict,
    alike,
    is_missed,
    judge_rule,
    lot_of,
    maker_way,
)
from passby.node.features.sensors.value_parsing import RULES_LOOK_S
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.inventory_rules import WhenRule
from passby.node.market.listing import close, draft_of, read_listed
from passby.node.market.offer_entries import Lister
from passby.node.parsing.json_value import HexText
from passby.node.parsing.prices import parse_price
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

DRAFTS_KEPT_MAX: Final = 500
"""What rules have proposed; the oldest that nothing depends on is forgotten first."""
RULES_PAUSE_S: Final = 1
"""Between two looks: whoever speaks a hundred times a second costs no more than once."""
ASKED_AT_ONCE_MAX: Final = 20
"""Drafts of one rule that wait for the person: more come once some are answered."""
MAKER_AFTER_MS: Final = 3 * 24 * 3_600_000
"""How long neighbours have to answer before the maker is named: most look once a day."""

DraftState = Literal["open", "done", "no", "undone"]
_KEY_BYTES: Final = 8
_RULE_DIGITS: Final = 16
"""Of a key, those that name its rule."""
_MONTH_MS: Final = 30 * 24 * 3_600_000
_THINGS_AT_ONCE: Final = 5
"""Things that are judged before others have their turn: what a name means takes milliseconds."""
_PART_MIN: Final = 4
"""Letters of a word that may be the end of a longer one: shorter ones are there by chance."""
log = logging.getLogger(__name__)


class RuleDraft(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """What a rule proposes for a thing.

    Attributes:
        id: for people and programs.
        key: of the rule and the thing.
        thing: the thing's id, hex.
        name: what it is called.
        then: what the rule wants.
        reason: by what, in sentences.
        lot: what would be listed, as the local API takes it; None where it only reminds.
        made_ms: when.
        alone: nobody was asked.
        entry: the entry that has listed it, hex.
        then_maker: if no neighbour answers, the maker is named.
        link: the maker's page, where the draft names the maker; "" for none.
        offer: what the maker offers, hex of its id; "" for nothing.
    """

    id: str
    key: str
    thing: str
    name: str
    then: str
    reason: str
    lot: dict[str, Any] | None
    made_ms: int
    state: DraftState = "open"
    alone: bool = False
    entry: HexText = ""
    then_maker: bool = False
    link: str = ""
    offer: str = ""


class _Noted(msgspec.Struct, frozen=True, omit_defaults=True):
    """What is kept: the drafts, and for which rules and things the reason still holds."""

    drafts: tuple[RuleDraft, ...] = ()
    fired: tuple[str, ...] = ()


class _Sensed(NamedTuple):
    """What sensors say, by the thing that they measure; and how much there is of things alike."""

    measured: Mapping[bytes | None, list[SensorNow]]
    same: SameThings


class RuleDrafts:
    """Watches things and sensors by the person's rules.

    Args:
        path: the private file; None keeps it in memory.
        node: lists what is agreed to.
        things, sensors: what is watched.
        rules: gives the rules of now.
        currency: of prices that name none.
        is_answered: tells whether a neighbour has answered an own request.
        language: in which the person reads reasons; None is English.
    """

    def __init__(
        self,
        path: Path | None,
        node: Lister,
        things: OwnThings,
        sensors: Sensors,
        rules: Callable[[], Sequence[WhenRule]],
        currency: str,
        is_answered: Callable[[bytes], bool] = lambda _request: False,
        language: Catalogue | None = None,
    ) -> None:
        self._file = PrivateFile[_Noted](path, _Noted, _Noted())
        self._node = node
        self._things = things
        self._sensors = sensors
        self._rules = rules
        self._currency = currency
        self._is_answered = is_answered
        self._language = language
        self.lasts: Callable[[bytes], RunsOut | None] = lambda _thing: None
        """Tells in how many days a thing is used up."""
        self._held_back: dict[str, str] = {}
        """Thing -> why a rule that would fire does not."""
        self.on_draft = Callbacks[Callable[[RuleDraft], None]]()
        """Called with each draft that is new, or was carried out alone."""
        self._news = trio.Event()
        self._due: set[bytes] | None = None
        """Things that have changed since the last look; None for all of them."""
        self._busy: set[str] = set()
        """Drafts that are being listed or taken back: a second yes must not list them twice."""
        things.on_changed(lambda thing: self._look_at(thing.id))
        sensors.on_value(lambda now: self._look_at(now.said.thing))

    def look(self) -> None:
        """Look at everything again soon: rules have changed, or the person has answered."""
        self._due = None
        self._news.set()

    def _look_at(self, thing: bytes | None) -> None:
        """Look at one thing again soon; what measures none concerns no rule."""
        if thing is not None:
            if self._due is not None:
                self._due.add(thing)
            self._news.set()

    def every(self) -> Iterator[RuleDraft]:
        """Yield the drafts that are kept, the newest first."""
        return reversed(self._file.read().drafts)

    def proposed(self) -> list[RuleDraft]:
        """Return the drafts, the newest first, each open one as it is for what is there now.

        One whose reason has passed is let be: the milk was drunk, or there is more.
        """
        drafts = list(self.every())
        if not any(one.state == "open" for one in drafts):
            return drafts
        seen = self._seen(self._watched(None, self._node.clock()))
        rules = {rule.id: rule for rule in self._rules()}
        return [
            self._again(one, rules.get(one.key[:_RULE_DIGITS]), seen)
            if one.state == "open" and one.id not in self._busy
            else one
            for one in drafts
        ]

    def _again(self, draft: RuleDraft, rule: WhenRule | None, seen: _Sensed) -> RuleDraft:
        thing = self._things.get(bytes.fromhex(draft.thing))
        if rule is None or thing is None or not (thing.is_here or rule.then == "ask"):
            return self._keep(msgspec.structs.replace(draft, state="no"))
        verdict = self._judge(rule, thing, seen, has_fired=True)
        if not verdict.holds and not verdict.held_back:
            return self._keep(msgspec.structs.replace(draft, state="no"))
        measured = seen.measured.get(thing.id, [])
        lot = draft.lot and lot_of(rule, thing, measured, self._currency)
        if lot != draft.lot:
            draft = self._keep(msgspec.structs.replace(draft, lot=lot))
        if draft.then != rule.then:
            return draft  # it names the maker
        # Not kept: how long ago a sensor said something changes each minute.
        reason = f"{verdict.reason} {verdict.held_back}".strip()
        return msgspec.structs.replace(draft, reason=reason)

    def held_back(self, thing: bytes) -> str:
        """Return why a rule that would fire for a thing does not; "" if none would."""
        return self._held_back.get(thing.hex(), "")

    async def run(self) -> None:
        self._due = None
        all_at_s = trio.current_time()
        while True:
            self._news = trio.Event()
            due: set[bytes] | None = self._due
            self._due = set()
            with use_catalogue(self._language):
                await self.check(due)
            await trio.sleep(RULES_PAUSE_S)
            with trio.move_on_at(all_at_s + RULES_LOOK_S):
                await self._news.wait()
            if trio.current_time() >= all_at_s + RULES_LOOK_S:
                all_at_s, self._due = trio.current_time(), None

    async def check(self, changed: Collection[bytes] | None = None) -> None:
        """Look once at what the rules say of things.

        Args:
            changed: the ids of those to look at, with what is called alike; None is all.
        """
        fired = set(self._file.read().fired)
        waiting = Counter(one.key[:_RULE_DIGITS] for one in self.every() if one.state == "open")
        now_ms = self._node.clock()
        things = self._watched(changed, now_ms)
        held_back: dict[str, str] = {}
        seen = self._seen(things)
        # What may be done alone comes first: nobody is asked for it by another rule.
        for rule in sorted(self._rules(), key=lambda rule: not rule.alone):
            for number, thing in enumerate(things):
                if number % _THINGS_AT_ONCE == 0:
                    await trio.lowlevel.checkpoint()
                if not (thing.is_here or rule.then == "ask") or not self.is_about(rule, thing):
                    continue
                key = _key(rule, thing)
                verdict = self._judge(rule, thing, seen, has_fired=key in fired)
                if verdict.held_back:
                    held_back[thing.id.hex()] = verdict.held_back
                elif not verdict.holds:
                    fired.discard(key)
                elif key not in fired and waiting[rule.id] < ASKED_AT_ONCE_MAX:
                    fired.add(key)
                    if not self._is_asked(rule, thing):
                        draft = await self._fire(rule, thing, key, verdict.reason)
                        waiting[rule.id] += draft.state == "open"
        looked_at = {one.id.hex() for one in things}
        self._held_back = held_back | {
            thing: why
            for thing, why in self._held_back.items()
            if changed is not None and thing not in looked_at
        }
        noted = self._file.read()
        if set(noted.fired) != fired:
            self._file.write(msgspec.structs.replace(noted, fired=tuple(sorted(fired))))
        for draft in list(self.every()):
            if draft.then_maker and draft.state == "done" and draft.key in fired:
                self._name_maker(draft, now_ms)

    def _seen(self, things: list[OwnThing]) -> _Sensed:
        measured: dict[bytes | None, list[SensorNow]] = {}
        for sensor in self._sensors.every():
            measured.setdefault(sensor.said.thing, []).append(sensor)
        return _Sensed(measured, SameThings(things, measured))

    def _judge(self, rule: WhenRule, thing: OwnThing, seen: _Sensed, *, has_fired: bool) -> Verdict:
        return judge_rule(
            rule,
            thing,
            seen.measured.get(thing.id, []),
            thing.life.last_ms,
            self._node.clock(),
            seen.same.besides(thing) if rule.then == "ask" else (0, 0),
            self.lasts(thing.id),
            has_fired=has_fired,
        )

    def _watched(self, changed: Collection[bytes] | None, now_ms: int) -> list[OwnThing]:
        """Return the things to look at: those that are here, or are missed."""
        things = self._things.every()
        if changed is not None:
            names = {alike(one) for one in map(self._things.get, changed) if one is not None}
            things = (one for one in things if alike(one) in names)
        return [one for one in things if one.is_here or is_missed(one, now_ms)]

    def _name_maker(self, draft: RuleDraft, now_ms: int) -> None:
        """Tell of the maker, once, if no neighbour has answered a request for some days."""
        request = bytes.fromhex(draft.entry)
        record = self._node.chains.reader.record(request)
        if record is None or now_ms - record.entry.at_ms < MAKER_AFTER_MS:
            return
        # After a start the books are read for a while: what is not there may still come.
        if request not in self._node.market.requests or self._is_answered(request):
            return
        self._keep(msgspec.structs.replace(draft, then_maker=False))
        way = maker_way(self._things.find(draft.thing), self._node)
        named = RuleDraft(
            id=_draft_id(draft.key, now_ms),
            key=draft.key,
            thing=draft.thing,
            name=draft.name,
            then="remind",
            reason=way.words,
            lot=None,
            made_ms=now_ms,
            link=way.link,
            offer=way.offer,
        )
        self._keep(named)
        for tell in self.on_draft:
            tell(named)

    def is_about(self, rule: WhenRule, thing: OwnThing) -> bool:
        """Tell whether a rule speaks of a thing: by its name, or by the kind that it is of."""
        product = thing.life.product
        if rule.thing is None or product is None:
            return product is not None
        if _is_named(folded(rule.thing), folded(product.name)):
            return True
        meanings = self._node.market.meanings
        return meanings.is_surely_in(product.name, product.category or "", rule.thing)

    def _is_asked(self, rule: WhenRule, thing: OwnThing) -> bool:
        """Tell whether the person is asked that already, or the neighbours are."""
        market, name = self._node.market, thing.life.product.name if thing.life.product else ""
        return any(
            one.state == "open"
            or (one.state == "done" and one.entry and bytes.fromhex(one.entry) in market.requests)
            for one in self.every()
            if (one.name, one.then) == (name, rule.then) and one.lot is not None
        )

    async def _fire(self, rule: WhenRule, thing: OwnThing, key: str, reason: str) -> RuleDraft:
        now_ms = self._node.clock()
        product = thing.life.product
        assert product is not None
        sensors = [one for one in self._sensors.every() if one.said.thing == thing.id]
        draft = RuleDraft(
            id=_draft_id(key, now_ms),
            key=key,
            thing=thing.id.hex(),
            name=product.name,
            then=rule.then,
            reason=reason,
            lot=lot_of(rule, thing, sensors, self._currency),
            made_ms=now_ms,
            then_maker=rule.under_least and rule.then == "ask",
        )
        self._keep(draft, fired=key)
        if self._may_act(rule, draft):
            try:
                draft = await self._list(draft, alone=True)
            except LocalError as error:
                log.warning("what a rule wants cannot be done alone: %s", error)
        for tell in self.on_draft:
            tell(draft)
        return draft

    def _may_act(self, rule: WhenRule, draft: RuleDraft) -> bool:
        """Tell whether a rule may do this without asking: within its limits of thirty days.

        What another rule has done for the same thing counts, too: this one may have been that one
        until the person changed a word of it.
        """
        if not rule.alone or draft.lot is None:
            return False
        since_ms = draft.made_ms - _MONTH_MS
        before = [
            one
            for one in self.every()
            if (one.key.startswith(rule.id) or (one.thing, one.then) == (draft.thing, draft.then))
            and one.alone
            and one.made_ms > since_ms
        ]
        if len(before) >= rule.times:
            return False
        if rule.then != "ask" or rule.per_month is None:
            return True
        limit = parse_price(rule.per_month, self._currency)
        spent = [one.lot["price"] for one in (draft, *before) if one.lot]
        return all(one["currency"] == limit.currency for one in spent) and (
            sum(one["minor"] for one in spent) <= limit.minor
        )

    # --- the person's answer -------------------------------------------------------------------

    async def agree(self, draft_id: str) -> RuleDraft:
        """Put a draft on the market; return it as it is then."""
        self._find(draft_id, "open")
        self.look()
        draft = next(one for one in self.proposed() if one.id == draft_id)
        if draft.state != "open":
            raise RefusedError(_("That is no longer needed, so nothing was done."))
        if draft.lot is None:
            return self._keep(msgspec.structs.replace(draft, state="done"))
        return await self._list(draft, alone=False)

    def refuse(self, draft_id: str) -> RuleDraft:
        self.look()
        return self._keep(msgspec.structs.replace(self._find(draft_id, "open"), state="no"))

    def drop(self, rule: WhenRule) -> None:
        """Let be all that a rule has proposed, as it is followed no longer."""
        for draft in list(self.every()):
            if draft.state == "open" and draft.key.startswith(rule.id):
                self.refuse(draft.id)

    async def undo(self, draft_id: str) -> RuleDraft:
        """Take back what a draft has listed.

        Raises:
            RefusedError: there is none, or somebody has been promised it.
        """
        draft = self._find(draft_id, "done")
        record = self._node.chains.reader.record(bytes.fromhex(draft.entry))
        if record is not None:
            with self._alone_with(draft):
                await close(self._node.chains, record)
        return self._keep(msgspec.structs.replace(draft, state="undone"))

    async def _list(self, draft: RuleDraft, *, alone: bool) -> RuleDraft:
        node, lot = self._node, dict(draft.lot or {})
        if lot["side"] == "request" and (asked := self._asked_since(draft)):
            return self._keep(
                msgspec.structs.replace(draft, state="done", alone=alone, entry=asked)
            )
        with self._alone_with(draft):
            if lot["side"] == "offer":
                thing = self._things.find(draft.thing)
                lot["thing"] = (await self._things.publish(thing)).hex()
            said = draft_of(
                read_listed(lot, node.market.meanings.category),
                node.market.home,
                node.clock(),
                node.location_privacy.cell,
            )
            (record,) = await node.say([said])
        entry = record.entry.id.hex()
        return self._keep(msgspec.structs.replace(draft, state="done", alone=alone, entry=entry))

    def _asked_since(self, draft: RuleDraft) -> str:
        """Return the own request for the same that came after a draft, "" for none.

        The person has made it, or the node has, and stopped before it could note that.
        """
        reader = self._node.chains.reader
        for lot in self._node.market.own(Side.REQUEST):
            record = reader.record(lot.id)
            said = said_in(record)
            if record is None or record.entry.at_ms < draft.made_ms or said is None:
                continue
            if said.name == draft.name:
                return lot.id.hex()
        return ""

    @contextmanager
    def _alone_with(self, draft: RuleDraft) -> Iterator[None]:
        self._busy.add(draft.id)
        try:
            yield
        finally:
            self._busy.discard(draft.id)

    def _find(self, draft_id: str, state: DraftState) -> RuleDraft:
        found = next((one for one in self.every() if one.id == draft_id), None)
        if found is None or found.state != state or found.id in self._busy:
            raise RefusedError(_("No draft {id} waits for that.", id=draft_id))
        return found

    def _keep(self, draft: RuleDraft, fired: str | None = None) -> RuleDraft:
        """Keep a draft, and that its rule has fired by the key `fired`."""
        noted = self._file.read()
        drafts = [*(one for one in noted.drafts if one.id != draft.id), draft]
        if len(drafts) > DRAFTS_KEPT_MAX:
            since_ms = draft.made_ms - _MONTH_MS
            # What was done alone counts to a limit, and what is open waits for the person.
            spare = (
                at
                for at, one in enumerate(drafts)
                if one.state != "open" and not (one.alone and one.made_ms > since_ms)
            )
            del drafts[next(spare, 0)]
        keys = noted.fired if fired is None else tuple(sorted({*noted.fired, fired}))
        self._file.write(_Noted(tuple(drafts), keys))
        return draft


def _is_named(wanted: str, name: str) -> bool:
    """Tell whether a name has these words in it, or one that is made with them.

    "Milk" is in "milks" and "buttermilk", but "oil" is not in "foil" or "toilet paper".
    """
    begins = re.search(rf"(?<!\w){re.escape(wanted)}", name)
    ends = len(wanted) >= _PART_MIN and re.search(rf"{re.escape(wanted)}(?!\w)", name)
    return bool(begins or ends)


def _key(rule: WhenRule, thing: OwnThing) -> str:
    """Return what names a rule and a thing; the rule's half is the same for all things."""
    return rule.id + hashlib.blake2b(thing.id, digest_size=_KEY_BYTES).hexdigest()


def _draft_id(key: str, now_ms: int) -> str:
    return hashlib.blake2b(f"{key}{now_ms}".encode(), digest_size=4).hexdigest()
