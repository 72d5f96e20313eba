"""Creates the sensor and rule components and connects them to the node.

Also contains the notifications for rule drafts.
"""

from __future__ import annotations

from importlib.metadata import version

from passby.node.api.service import Service
from passby.node.features.items.api import ItemsFeature
from passby.node.features.rides.api import RidesFeature
from passby.node.features.sensors.commute_learning import CommuteLearner
from passby.node.features.sensors.home_assistant import HomeAssistantPublisher
from passby.node.features.sensors.inventory_rule_runner import RuleDraft, RuleDrafts
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.registry import Sensors
from passby.node.features.sensors.sources import SensorSources
from passby.node.home.data_directory import Home
from passby.node.market.expiry_price_text import describe_curve
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.display_formatting import show_amount
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.storage import _intents
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue
from passby.protocol.units import Unit


def make_parts(service: Service) -> tuple[Sensors, SensorSources, RuleDrafts, CommuteLearner]:
    """Create the sensor registry, sources, rule engine and commute learner for a node.

    Their background tasks, callbacks and cleanup are registered with `service`.
    """
    node, home, config = service.participant, Home(service.home), service.config()
    things = service.feature(ItemsFeature).things
    sensors = Sensors(home.series_path, node.clock)
    name = node.chains.author.hex()[:12]
    zone = None  # follow the account's time zone, which can change
    sources = SensorSources(
        home.path / "sources.json",
        sensors,
        MessageParser(zone),
        node.clock,
        f"passby-{name}",
        zone,
        HomeAssistantPublisher(name, f"passby: {config.name}", version("passby"), things, sensors),
        service.spoken,
    )
    drafts = RuleDrafts(
        home.path / "drafts.json",
        node,
        things,
        sensors,
        lambda: node.trading.rules.all().when,
        config.currency,
        lambda request: _is_answered(node, request),
        service.spoken,
        _runner=node.part(_intents.Intents),
    )
    drafts.suggest = service.pricing.suggest
    ways = CommuteLearner(sensors, service.feature(RidesFeature).rides)
    language = service.spoken

    def notify_user(draft: RuleDraft) -> None:
        with use_catalogue(language):
            tell_draft(service.notices, draft, node.clock())

    drafts.on_draft(notify_user)
    service.at_end.append(sensors.close)
    for name, component in (
        *(("sensors", sensors), ("sources", sources), ("drafts", drafts), ("ways", ways)),
    ):
        service.tasks[f"the {name} of rules and readings"] = component.run
    return sensors, sources, drafts, ways


def _is_answered(node: Participant, request: bytes) -> bool:
    """Return whether one of the user's requests has led to a trade or to someone's message."""
    return node.trading.fulfilled_requests.has_trade(request) or any(
        stored.message.about == request and stored.message.author != node.chains.author
        for stored in node.messenger.every()
    )


# User notifications for the drafts of inventory rules, and for actions taken without approval.


def tell_draft(book: NoticeStore, draft: RuleDraft, now_ms: int) -> None:
    """Notify the user of a listing or reminder that an inventory rule has drafted.

    There is one notification per draft and state. For a listing, it asks for approval or, if the
    rule acted on its own, explains how to undo that. For a reminder, it gives only the reason and
    any link.
    """
    text = f"{draft.name}: {draft.reason} {_action_text(draft)}".rstrip()
    notification_id = notice_id("rule", draft.id, draft.state)
    book.add(
        Notice(notification_id, "rule", shortened(text), now_ms, lot=draft.entry, thing=draft.thing)
    )


def _action_text(draft: RuleDraft) -> str:
    lot = draft.lot
    if lot is None:
        return draft.link
    amount_text = show_amount(TypedAmount(lot["amount"], Unit(lot["unit"])))
    if draft.is_suggested:
        price = describe_curve(lot["price"], local_zone())
        question = _("Offer your neighbours {amount}?", amount=amount_text)
        return f"{question} {_('Suggested price: {price}.', price=price)}"
    if not draft.alone:
        return {
            "ask": _("Ask your neighbours for {amount}?", amount=amount_text),
            "offer": _("Offer your neighbours {amount}?", amount=amount_text),
            "give": _("Give {amount} away?", amount=amount_text),
        }[draft.then]
    action_text = {
        "ask": _("Published a request for {amount}.", amount=amount_text),
        "offer": _("Published an offer for {amount}.", amount=amount_text),
        "give": _("Listed {amount} to give away.", amount=amount_text),
    }[draft.then]
    return (
        f"{action_text} {_('You can undo this on your home page or with `passby item rule undo`.')}"
    )
