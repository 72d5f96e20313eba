"""API for sensors that measure the user's items, and for the rules that act on them.

No reading or position leaves this node unless the user quotes it. The feature stores these files in
the data directory:

    series.db          0600, sensor readings and positions
    sources.json       0600, addresses of sensor sources, including passwords
    drafts.json        0600, listings and reminders that the user's rules have drafted
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.sensors.registry import SensorNow
    from passby.node.features.sensors.rule_drafts import RuleDraft
    from passby.node.features.sensors.sources import SourceNow
    from passby.node.market.inventory_rules import WhenRule
    from passby.node.parsing.json_value import Json

_DAY_MS: Final = 24 * 3_600_000
_FOUND_SHOWN: Final = 200
"""Maximum number of discovered sensors in one API response, newest first.

This is more than anyone would read through.
"""


class SensorsFeature(NodeFeature):
    """API routes for sensors, their sources, inventory rules and drafts. All stay private."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.items.api import ItemsFeature
        from passby.node.features.sensors.components import make_parts

        self._node, self._things = node, node.feature(ItemsFeature).things
        self._rules_path = node.home / "rules.toml"
        self.sensors, self.sources, self.drafts, self.ways = make_parts(node)

    @route("GET /v1/sensors")
    async def every(self) -> Json:
        """List the registered sensors with their values, the discovered sensors, and the sources."""
        import msgspec

        return {
            "sensors": [self._json(one) for one in self.sensors.every()],
            "found": [msgspec.to_builtins(one) for one in self.sensors.found()][:_FOUND_SHOWN],
            "sources": [_source(one) for one in self.sources.every()],
        }

    @route("POST /v1/sensors")
    async def listen(
        self,
        sensor: str,
        title: str = "",
        quantity: str = "",
        thing: str | None = None,
        key: str | None = None,
    ) -> Json:
        """Register a sensor so that its readings are stored, or update its settings.

        An omitted setting keeps its previous value, or defaults to the value from the source.

        Args:
            sensor: the name under which the source reports the sensor.
            title: a display name.
            quantity: the quantity that the sensor measures, if the source does not state it.
            thing: the hex ID of the item that the sensor measures, or "" for none.
            key: the hex public key with which the device signs its readings, or "" for none.
        """
        from passby.node.features.sensors.registry import SensorSaid

        found = next((one for one in self.sensors.found() if one.sensor == sensor), None)
        before = next((one for one in self.sensors.every() if one.name == sensor), None)
        if before is not None:
            quantity, title = quantity or before.said.quantity, title or before.said.title
        elif found is not None:
            quantity, title = quantity or found.quantity, title or found.name
        if not quantity and found is None:
            raise RefusedError(
                _("There is no sensor {name}.", name=sensor),
                "`passby sensor list` shows them.",
            )
        measured = self._things.find(thing).id if thing else None
        try:
            signer = bytes.fromhex(key) if key else None
        except ValueError:
            raise UsageError("A device's key is written in hex.") from None
        if before is not None:
            measured = before.said.thing if thing is None else measured
            signer = before.said.key if key is None else signer
        said = SensorSaid(title=title or sensor, quantity=quantity, thing=measured, key=signer)
        return self._json(await self.sensors.listen(sensor, said))

    @route("GET /v1/sensors/{id}")
    async def get(self, id: str, days: int = 7) -> Json:
        """Return a sensor with the aggregated time series of its readings over the last `days`."""
        one = self._find(id)
        now_ms = self.sensors.now_ms()
        sums = await self.sensors.series(one.name, now_ms - days * _DAY_MS, now_ms)
        return {
            **self._json(one),
            "series": [
                {
                    "at_ms": each.at_s * 1000,
                    "low": each.low,
                    "high": each.high,
                    "mean": round(each.mean, 3),
                    "last": each.last,
                }
                for each in sums
            ],
        }

    @route("POST /v1/sensors/{id}/forget")
    async def forget(self, id: str) -> Json:
        """Unregister a sensor and erase its stored readings."""
        one = self._find(id)
        await self.sensors.forget(one.name)
        return {"id": id, "title": one.said.title}

    @route("POST /v1/sources")
    async def add_source(self, address: str, *, shows_things: bool = False) -> Json:
        """Add or update a source of sensor readings: an MQTT broker, a file or a car adapter.

        With `shows_things`, the user's items are published to Home Assistant through that broker.
        """
        from passby.node.features.sensors.sources import SourceNow

        source = self.sources.add(address, shows_things=shows_things)
        return _source(SourceNow(source, None))

    @route("POST /v1/sources/{id}/remove")
    async def remove_source(self, id: str) -> Json:
        """Remove a source of sensor readings, such as an MQTT broker or a file."""
        gone = self.sources.remove(id)
        return {"id": gone.id, "address": gone.shown}

    @route("GET /v1/drafts")
    async def proposed(self) -> Json:
        """List the drafts that the user's inventory rules have created, newest first."""
        return {"drafts": [draft_json(one) for one in self.drafts.proposed()]}

    @route("POST /v1/drafts/{id}/{step}")
    async def answer(self, id: str, step: str) -> Json:
        """Approve, reject or undo a rule's draft. `step` is "agree", "refuse" or "undo"."""
        match step:
            case "agree":
                return draft_json(await self.drafts.agree(id))
            case "refuse":
                return draft_json(self.drafts.refuse(id))
            case "undo":
                return draft_json(await self.drafts.undo(id))
            case _:
                raise UsageError(_("There is no step {step}.", step=step))

    @route("GET /v1/rules")
    async def rules(self, thing: str | None = None) -> Json:
        """List the active inventory rules, the built-in rules, and any error in rules.toml.

        If `thing` is given, only the active rules that apply to that item are listed.
        """
        from passby.node.market.inventory_rules import READY

        rules = self._node.participant.rules
        held, wrong = rules.all().when, rules.wrong()
        about = self._things.find(thing) if thing else None
        return {
            "rules": [
                rule_json(rule)
                for rule in held
                if about is None or self.drafts.is_about(rule, about)
            ],
            "ready": [{**rule_json(rule), "on": rule in held} for rule in READY.values()],
            "fault": None if wrong is None else wrong.message,
        }

    @route("POST /v1/rules")
    async def add_rule(self, words: str) -> Json:
        """Add an inventory rule, given as a sentence or as the name of a built-in rule."""
        from passby.node.features.sensors.rule_parser import add_when

        rule = add_when(self._rules_path, words, self._node.config().currency)
        self.drafts.look()
        return rule_json(rule)

    @route("POST /v1/rules/{id}/remove")
    async def remove_rule(self, id: str) -> Json:
        """Remove an inventory rule and discard its drafts that are awaiting approval."""
        from passby.node.features.sensors.rule_parser import remove_when

        rule = remove_when(self._rules_path, id)
        self.drafts.drop(rule)
        return rule_json(rule)

    def _find(self, number: str) -> SensorNow:
        found = next((one for one in self.sensors.every() if str(one.number) == number), None)
        if found is None:
            raise RefusedError(
                _("There is no sensor {name}.", name=number), "`passby sensor list` shows them."
            )
        return found

    def _json(self, one: SensorNow) -> Json:
        from passby.node.features.sensors.quantities import QUANTITIES

        thing = self._things.get(one.said.thing) if one.said.thing else None
        product = thing.life.product if thing is not None else None
        return {
            "id": str(one.number),
            "sensor": one.name,
            "title": one.said.title,
            "quantity": one.said.quantity,
            "unit": QUANTITIES[one.said.quantity].unit,
            "value": one.value,
            "at_ms": one.at_ms or None,
            "is_stale": one.is_stale,
            "doubt": None if one.doubt is None else one.doubt.words,
            "thing": one.said.thing.hex() if one.said.thing else None,
            "thing_name": product.name if product else None,
            "held_back": self.drafts.held_back(one.said.thing) if one.said.thing else "",
        }


def _source(now: SourceNow) -> Json:
    source, fault = now
    shows_things = source.shows_things
    return {
        "id": source.id, "address": source.shown, "shows_things": shows_things, "fault": fault,
    }  # fmt: skip


def draft_json(draft: RuleDraft) -> Json:
    """Serialise a rule's draft for an API response."""
    return {
        "id": draft.id,
        "thing": draft.thing,
        "name": draft.name,
        "then": draft.then,
        "reason": draft.reason,
        "lot": draft.lot,
        "made_ms": draft.made_ms,
        "state": draft.state,
        "alone": draft.alone,
        "entry": draft.entry or None,
        "link": draft.link or None,
        "offer": draft.offer or None,
    }


def rule_json(rule: WhenRule) -> Json:
    """Serialise an inventory rule for an API response. The `rule` field is its TOML text."""
    from passby.node.features.sensors.rule_parser import as_toml, ready_name, rule_words

    return {
        "id": rule.id,
        "name": ready_name(rule) or None,
        "words": rule_words(rule),
        "rule": as_toml(rule).strip(),
    }
