"""Execute the adapters in `node/compat/`, which use the current code in ways mypy cannot check."""

from __future__ import annotations

import math
import re
from collections.abc import AsyncIterator
from importlib import import_module
from inspect import isawaitable, signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from starlette.requests import Request
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street
from tests.node.virtual_service import virtual_service

from passby.geo.book_lots import Side
from passby.geo.order_book import Book
from passby.node.api.app import make_app
from passby.node.api.in_process_client import LocalApi
from passby.node.compat import call_adapters, feature_files, node_components, pages
from passby.node.compat import signature_adapters as proxies
from passby.node.home.data_directory import Home
from passby.node.import_aliases import ANSWERS, CALLS, PARTS, service_parts
from passby.node.manifest import manifests
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")
PRICE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
JAM = {"side": "offer", "name": "jam", "unit": "H87", "amount": 1, "price": PRICE}
UNKNOWN = "ab" * 32


def named(place: str) -> Any:
    """Import an object given as "module:name", where the module omits the leading `passby.`."""
    module, _, name = place.partition(":")
    return getattr(import_module(f"passby.{module}"), name)


def body(route_method: str, *args: Any, **kwargs: Any) -> Any:
    return named(f"node.api.deprecated_bodies:{route_method}")(*args, **kwargs)


@pytest.fixture
async def service(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: object
) -> AsyncIterator[Any]:
    async with virtual_service(tmp_path, nursery) as started:
        yield started


async def open_offer(service: Any) -> str:
    return str((await service.lots.open([JAM]))["results"][0]["id"])


# --- The tables ----------------------------------------------------------------------------------


async def test_every_deprecated_attribute_of_the_service_class_still_resolves(service: Any) -> None:
    for name in service_parts():
        assert getattr(service, name) is not None, name
    assert call_adapters.feature(service, "things.Keeping") is call_adapters.feature(
        service, "items.ItemsFeature"
    )


async def test_every_deprecated_attribute_of_the_participant_class_still_resolves(
    service: Any,
) -> None:
    node = service.participant
    for name in PARTS:
        assert node.part(type(getattr(node, name))) is getattr(node, name), name


def test_the_table_of_call_adapters_uses_current_parameter_and_class_names() -> None:
    root = Path(call_adapters.__file__).parent.parent
    source = "".join(path.read_text(encoding="utf-8") for path in root.rglob("*.py"))
    classes = {*re.findall(r"(?m)^class (\w+)", source), "Struct", "NoneType", "function", "method"}
    for place, line in CALLS.items():
        for type_names in re.findall(r":(\S+)", line):
            assert set(type_names.split("|")) <= classes, place
        if new_names := {*re.findall(r">(\w+)", line), *re.findall(r"(\w+)=", line)}:
            owner, _, member = place.partition(".__init__")[0].partition(":")[2].partition(".")
            current = named(f"{place.partition(':')[0]}:{owner}")
            current = getattr(current, member) if member else current
            assert new_names - {"then", "instead"} <= signature(current).parameters.keys(), place


class RecordingCaller:
    """Calls methods of the deprecated API classes, and records which ones were called.

    The records have the form of the `[replaced_api_classes]` lines.
    """

    def __init__(self, service: Any) -> None:
        self._service = service
        self.called: set[str] = set()

    async def __call__(self, entry: str, /, *args: Any, **kwargs: Any) -> Any:
        self.called.add(entry)
        class_name, method = entry.split(".")
        result = getattr(getattr(proxies, class_name)(self._service), method)(*args, **kwargs)
        if "+plain" in ANSWERS.get(entry, ""):
            assert isinstance(result, dict), f"{entry} used to be synchronous"
            return result
        return await result if isawaitable(result) else result

    async def rejected(self, entry: str, /, *args: Any, **kwargs: Any) -> None:
        """Check that a call gets as far as the feature, which rejects its arguments."""
        with pytest.raises(LocalError):
            await self(entry, *args, **kwargs)


async def use_items(call: RecordingCaller, lot: str) -> str:
    new_thing = named("node.api.things:NewThing")
    drafts = [new_thing({"name": name}) for name in ("drill", "saw")]
    added = await call("ThingsApi.add", body("ItemsFeature_add", drafts))
    drill, saw = (item["id"] for item in added["things"])
    assert (await call("ThingsApi.get", thing=drill))["id"] == drill
    await call("ThingsApi.happened", drill, body("ItemsFeature_happened", "repaired", text="cord"))
    await call("ThingsApi.take_back", thing=drill)
    await call("ThingsApi.note", drill, body("ItemsFeature_note", {}))
    await call.rejected("ThingsApi.split", drill, body("ItemsFeature_split", 5))
    await call.rejected("ThingsApi.merge", drill, body("ItemsFeature_merge", UNKNOWN))
    await call("ThingsApi.forget", thing=saw)
    await call.rejected("ThingsApi.publish", UNKNOWN)
    await call.rejected("ThingsApi.on_offer", lot)
    await call("ThingAccountApi.account")

    async def export() -> AsyncIterator[bytes]:
        yield b"name,quantity\nladder,1\n"

    for is_dry in (True, False):
        await call("ThingImportsApi.take_in", export(), "a.csv", is_dry, None, None)
    await call("ThingImportsApi.undo", is_dry=True)
    await call("ImportsApi.begin", body("ImportsFeature_begin", "shop", ["jam"]))
    await call.rejected("ImportsApi.undo", "", True)
    return str(drill)


async def use_makers(call: RecordingCaller, item: str) -> None:
    product = {"name": "kettle", "gtin": "4006381333931"}
    await call("MakersApi.mint", body("MakersFeature_mint", product, ("1", "2")))
    (mint,) = (entry["id"] for entry in (await call("MakersApi.mints"))["mints"])
    assert (await call("MakersApi.minted", mint=mint))["id"] == mint
    await call("MakersApi.codes", mint=mint, first=0, limit=1)
    await call("MakersApi.make", mint, body("MakersFeature_make", ("1",)))
    await call(
        "MakersApi.notify", body("MakersFeature_notify", "recall", "Hot", gtin=product["gtin"])
    )
    assert (await call("MakersApi.own_notices"))["notices"]
    await call.rejected("MakersApi.mute", body("MakersFeature_mute", UNKNOWN))
    await call("MakersApi.muted")
    await call.rejected("MakersApi.answer", UNKNOWN, body("MakersFeature_answer", item, "Mine"))
    await call.rejected("MakersApi.reply", UNKNOWN, body("MakersFeature_reply", "Thanks"))


async def use_sensors(call: RecordingCaller) -> None:
    await call("OwnRulesApi.add", body("SensorsFeature_add_rule", "low"))
    (rule,) = (await call("OwnRulesApi.every", None))["rules"]
    await call("OwnRulesApi.remove", rule_id=rule["id"])
    await call("SensorsApi.every")
    await call("SensorsApi.drafts")
    await call.rejected("SensorsApi.listen", body("SensorsFeature_listen", "x", thing=UNKNOWN))
    await call.rejected("SensorsApi.get", "99", 7)
    await call.rejected("SensorsApi.forget", "99")
    await call.rejected("SensorsApi.add_source", body("SensorsFeature_add_source", "nonsense"))
    await call.rejected("SensorsApi.remove_source", "99")
    await call.rejected("SensorsApi.answer", "99", "yes")


async def use_searches_and_rides(call: RecordingCaller, now_ms: int) -> None:
    wish = await call("WishesApi.save", JAM | {"side": "request"}, 5)
    assert len((await call("WishesApi.wishes", 5))["wishes"]) == 1
    assert await call("WishesApi.drop", wish_id=wish["id"]) == {"id": wish["id"]}
    car = await call("WishesApi.add", "Golf")
    assert (await call("WishesApi.garage"))["things"] == [car]
    await call("WishesApi.remove", thing_id=car["id"])
    plan = named("node.api.riding:RideBody")(
        places=((48.1, 11.5), (48.2, 11.6)), depart_ms=now_ms + 60_000
    )
    ride = await call("RidesApi.add", plan, 0.5)
    assert len((await call("RidesApi.rides", 5, 0.5))["rides"]) == 1
    await call("RidesApi.stop", ride_id=ride["id"])
    assert await call("RidesApi.learn", []) == await call("RidesApi.commutes")


async def test_every_method_of_the_replaced_api_classes_can_still_be_called(service: Any) -> None:
    call, lot = RecordingCaller(service), await open_offer(service)
    await use_makers(call, await use_items(call, lot))
    await use_sensors(call)
    await use_searches_and_rides(call, service.participant.clock())
    for entry in (
        "LearningApi.report",
        "LearningApi.next_hour",
        "LearningApi.suited",
        "MailboxApi.show",
        "StreetApi.show",
    ):
        assert await call(entry)
    await call("LearningApi.about", "jam", None, None, 7, None)
    assert len(await call("MailboxApi.check")) == 2
    assert (await call("MailboxApi.use", text=""))["uses"] is None
    assert (await call("MailboxApi.serve", "vouched", None))["serves"] == "vouched"
    await call.rejected("SharedOffersApi.share", lot, is_on=True)
    await call("SharedOffersApi.shown", named=lot)
    await call.rejected("FlagsApi.flag", body("OfferReportsFeature_flag", UNKNOWN, "fraud"))
    await call.rejected("FlagsApi.take_down", body("OfferReportsFeature_take_down", UNKNOWN))
    assert call.called >= {entry for entry in ANSWERS if "." in entry}


# --- Removed members -----------------------------------------------------------------------------


async def test_deprecated_participant_attributes_return_the_components_of_the_running_service(
    service: Any,
) -> None:
    node = service.participant
    assert node.things is call_adapters.feature(service, "items.ItemsFeature").things
    assert isinstance(node.changing_hands, call_adapters.OwnershipTransfers)
    assert node.makers is node.makers
    assert node_components.recalls_of(node, SimpleNamespace(product=None, opened_ms=None)) == []  # type: ignore[arg-type]
    node.makers.close()


async def test_deprecated_participant_attributes_create_components_if_there_is_no_service() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        assert ann.participant.changing_hands is ann.participant.changing_hands


async def test_removed_methods_still_emit_events_and_notifications(service: Any) -> None:
    node, lot_id = service.participant, bytes.fromhex(await open_offer(service))
    lot = SimpleNamespace(id=lot_id, author=node.chains.author)
    wish, match = (
        SimpleNamespace(id="w"),
        SimpleNamespace(offer=lot, request=lot, amount=1, total_minor=0, score=1),
    )
    with service.events() as events:
        node.tell_of_wish(wish, match)
        node.tell_of_taken(wish, lot)
        node.tell_of_stop(
            SimpleNamespace(
                ride=wish, lot=lot, meeting=SimpleNamespace(detour_s=1, passing_ms=1, likelihood=1)
            )
        )
        assert [events.receive_nowait()["kind"] for _ in range(3)] == ["wish", "taken", "stop"]
    producer: Any = call_adapters.NotificationProducer(node, service.notices, service.spoken)
    producer.see_wish(wish, match)
    draft = named("node.features.sensors.inventory_rule_runner:RuleDraft")
    producer.see_draft(
        draft(id="d", key="k", thing="", name="Oil", then="remind", reason="", lot=None, made_ms=0)
    )
    assert {notice.kind for notice in service.notices.unseen()} == {"wish", "rule"}
    assert producer.serves_street() is False
    node_components.tell_mailbox(service.notices, node, "gone", "other")
    assert "mailbox" in {notice.kind for notice in service.notices.unseen()}


async def test_the_deprecated_admin_api_methods_for_push_notifications_still_work(
    service: Any,
) -> None:
    assert service.phones.fault == ""
    assert service.admin.phones()["told"] == []
    with pytest.raises(LocalError):
        service.admin.tell("abcdef", body("PushFeature_tell"))
    notifier = named("node.notifications.notifier:Notifier")
    assert "phones" in notifier(service.notices, service.home, service.config, service.phones).by


async def test_the_deprecated_class_for_answers_to_maker_notices_keeps_its_constructor_and_methods(
    service: Any,
) -> None:
    node = service.participant
    notices = node.part(node_components.MakerNotices)
    answers = named("node.features.makers.owner_answers:Answers")(
        node.chains, notices.way_back, notices.kept, node.clock, bytes(32)
    )
    mail = SimpleNamespace(id=bytes(32), answer=bytes(32), notice=bytes(32), sealed=bytes(80))
    assert (await answers.take_answer(mail, "peer")).name == "TAKEN"
    assert (await answers.take_reply(mail)).name == "NO_WAY"
    reply = SimpleNamespace(id=bytes(32), at_ms=node.clock(), text="Thanks")
    answer = SimpleNamespace(replies=[reply], thing=bytes(32))
    named("node.features.makers.notifications:tell_reply")(service.notices, node, b"", answer)
    assert [notice.kind for notice in service.notices.unseen()] == ["maker"]


# --- Old constructors and arguments --------------------------------------------------------------


async def test_api_components_accept_their_old_arguments(service: Any) -> None:
    node, home = service.participant, Home(service.home)
    assert named("node.api.route_registration:routes")(service)
    readiness = named("node.api.health:Readiness")
    assert readiness(node, home)._running is service
    alone = readiness(SimpleNamespace(), home)  # a participant that has no service
    assert alone._running.home == home.path
    preview = named("node.api.sentence_preview:ParsePreviewApi")
    assert preview(service.config, None, service.lots, node.clock)._running is service
    records = named("node.features.data_export.records:ExportRecords")
    assert records(node, home, service.messages, None, None, None, None)._service is service
    assert service.trades.trades(True, 1) == {"trades": []}
    with pytest.raises(LocalError):
        await service.pictures_api.jpeg(UNKNOWN, is_small=True)
    sensing = named("node.features.sensors.api:SensorsFeature")(1, 2, 3, 4)
    assert (sensing.sensors, sensing.ways) == (1, 4)


async def test_the_original_names_of_api_classes_accept_their_old_arguments(service: Any) -> None:
    node = service.participant
    assert named("node.api.mailing:Mailing")(node, service.people).show()["uses"] is None
    riding = named("node.api.riding:Riding")(
        node, service.rides, service.wayside, service.lots_json
    )
    assert riding.rides(5, 0.5) == {"rides": []}
    wants = named("node.api.wants:Wants")(service.wishes, service.garage, service.lots_json)
    assert wants.wishes(5) == {"wishes": []}


async def test_item_components_accept_their_old_arguments(service: Any) -> None:
    node, items = service.participant, "node.features.items"
    detail = named(f"{items}.serialization:detail_of")(body("ItemsFeature_happened", "", text="a"))
    assert detail.text == "a"
    scanned = named(f"{items}.qr_links:ScannedThings")(node, service.passes)
    assert await scanned.scanned("nonsense") == {"thing": None, "shown": None}
    recalls_of = call_adapters.own_recalls(SimpleNamespace(self=scanned))
    assert recalls_of(SimpleNamespace(product=None, opened_ms=None)) == []
    documents = named(f"{items}.documents:ThingDocuments")(node)
    with pytest.raises(LocalError):
        await documents.take_in(body("ItemsFeature_take_in", {}, dry_run=True))
    named(f"{items}.purchased_item_suggestions:NewGoods")(node)
    assert (
        named(f"{items}.purchased_item_suggestions:goods_to_keep")(node, SimpleNamespace(taker=b""))
        is None
    )
    exchange = named(f"{items}.history_exchange:HistoryExchange")
    histories = exchange(node.network, node.peer_identities, len)
    assert histories.own is len
    named(f"{items}.ownership_transfer:OwnershipTransfers")(node.things, histories, node.chains)
    assert histories.own == node.things.history
    assert named("node.features.makers.owner_contact:MakerContact")(None, node).notices is not None


async def test_trade_components_accept_their_old_arguments(service: Any) -> None:
    node = service.participant
    chains, clock, free = node.chains, node.clock, node.trading.trade_service.yes.free
    node.trading.trade_service.on_yes(node.trading.trade_service.yes.prepare)
    assert node.trading.trade_service.yes.free == free
    assert named("node.open_trades:OpenTrades")(chains, clock).all() == []
    waiting = named("node.trade.waitlist:WaitingList")(None, chains, clock)
    assert (waiting._refusal(None), waiting._newest(b"lot")) == (None, b"lot")
    handovers = named("node.trade.handover:Handovers")(chains, clock, None)
    handovers.allowed_steps = lambda *_: []
    with pytest.raises(LocalError, match="been returned to you"):
        await handovers.put_back(None, None)
    assert await call_adapters.not_again(None)(b"lot", 1, b"entry") is False
    trade = SimpleNamespace(taker=b"", legs=[SimpleNamespace(lister=b"a", put_back=object())])
    words = named("node.api.trade_text:TradeWords")(trade, None, node.names)
    words._party_name = str
    assert "on offer again" in words.custody(SimpleNamespace(number=1, holder=1, is_back=True))
    buying = named("node.features.saved_searches.auto_buy:AutoBuy")(
        None,
        service.wishes,
        node.trading.rules,
        node.messenger,
        node.trading.quotes,
        node.trading.trade_service,
        chains,
        clock,
    )
    assert await buying._is_warned_of(b"lot") is False
    home = Home(service.home)
    assert isinstance(node_components.make_auto_buy(home, service), type(buying))
    sensing = node_components.make_sensing(home, service.config(), node, service.rides)
    sensing.sensors.close()


async def test_deprecated_signing_wrappers_pass_requests_about_this_devices_entries_to_the_handler(
    service: Any,
) -> None:
    request = Request({"type": "http", "path_params": {"id": await open_offer(service)}})
    assert await service.own_devices.sign_lot(lambda sent, _: sent)({"a": 1}, request) == {"a": 1}
    request = Request({"type": "http", "path_params": {"id": UNKNOWN, "step": "accept"}})
    handler = service.own_devices.sign_trade(lambda sent, _: sent, dict)
    assert await handler({"a": 1}, request) == {"a": 1}


async def test_web_helpers_accept_their_old_arguments(service: Any) -> None:
    api, lot = LocalApi(make_app(service)), await open_offer(service)
    states = named("node.web.status_bar:StatusCache")(api)
    request = Request({"type": "http", "path": "/", "headers": [], "query_string": b""})
    form = SimpleNamespace(fields={}, refused=None, copy=None)
    visit = named("node.web.request_context:RequestContext")(
        api, None, request, form, SimpleNamespace(scope="all"), "", states
    )
    assert (await visit.api.get("/v1/id"))["name"] == "Ann"
    assert await visit.api.backup()
    for call in (visit.api.post_photo, visit.api.code_in):
        with pytest.raises(LocalError):
            await call(b"not a photo")
    assert await pages.recalled(visit) == await pages.suited(visit, 3) == []
    assert await pages.home_path(visit, service.lots.lot(lot)) == ""
    error = LocalError("No.")
    named("node.web.pages.own_lot:shown")(visit, {}, error).close()
    assert visit.refused is error


# --- Signatures of ed8d3b1 -----------------------------------------------------------------------


def test_the_former_order_book_method_still_finds_the_categories_that_match_a_listing() -> None:
    lot: Any = SimpleNamespace(category="food/jam")
    for side, expected in ((Side.OFFER, [1, 2]), (Side.REQUEST, [0, 1])):
        book = Book(side)
        categories = ("food", "food/jam", "food/jam/plum", "food/jams")
        numbers = [book.categories.hold(category) for category in categories]
        assert book.categories_with(lot) == [numbers[index] for index in expected]


async def test_the_deprecated_methods_of_the_relay_class_still_work() -> None:
    handled = []

    async def record(argument: object) -> None:
        handled.append(argument)

    relay = named("node.net_libp2p.relay:Relay")(*[None] * 6, ["address"])
    relay.accept = relay._maintain_reservation = record
    await relay.stop("stream")
    await relay.keep_places()
    assert handled == ["stream", "address"]
    assert named("node.net_libp2p.relay:Circuit")(None)._left == math.inf


def test_deprecated_record_types_of_the_stock_import_keep_their_original_fields() -> None:
    assert named("node.watching:Rows")([], []) == ([], [])
    assert named("node.stock:Shelf")("ab", "digest", 3).amount == 3


# --- Feature files -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "count", "attribute"),
    [
        ("answers", 4, "__name__"),
        ("beside_commands", 4, "BESIDE"),
        ("everything", 1, "__name__"),
        ("pages", 14, "PATHS"),
        ("parts", 4, "__name__"),
        ("process", 1, "Beside"),
        ("restored", 1, "__name__"),
        ("thing_commands", 2, "COMMANDS"),
        ("trade_commands", 1, "COMMANDS"),
        ("when_words", 1, "__name__"),
        ("words", 2, "__name__"),
    ],
)
def test_feature_modules_can_still_be_listed_by_their_deprecated_part_names(
    name: str, count: int, attribute: str
) -> None:
    modules = list(feature_files.parts(name))
    assert len(modules) >= count
    assert all(hasattr(module, attribute) for module in modules)


def test_the_legacy_feature_text_files_are_generated_from_the_manifests() -> None:
    rides = dict(feature_files.texts("commands.txt"))["passby.node.features.rides"]
    assert rides[1] == "Things and wishes: commands.commute after ride"
    for name, field in (("needs.txt", "requires"), ("backup.txt", "backup_files")):
        expected = {entry.package: list(getattr(entry, field)) for entry in manifests()}
        assert dict(feature_files.texts(name)) == {
            package: lines for package, lines in expected.items() if lines
        }
    assert all(Path(path).is_dir() for _, path in feature_files.files("templates"))
    assert list(feature_files.texts("missing.txt")) == []
