"""Web Push through a local service: each message is sent once and errors are handled."""

from __future__ import annotations

import base64
import json
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest
import trio
import trio.testing
from msgspec.structs import replace
from py_vapid import Vapid02
from tests.node.features.push.push_service import PushedBrowser, PushService, push_service
from tests.node.networks import eventually

from passby.node._wakeups.clock_jumps import clock_watcher
from passby.node.api.service import Service
from passby.node.clock import machine_clock
from passby.node.features.push import subscriptions as phones_module
from passby.node.features.push.alerts import Alert
from passby.node.features.push.api import PushFeature
from passby.node.features.push.subscriptions import PUSH_TRIES_MAX, PushSender, post, service_of
from passby.node.home.browser_sessions import BrowserSessions, Scope
from passby.node.home.config import Config
from passby.node.network.http_client import HttpResponse
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id
from passby.node.notifications.notifier import Notifier
from passby.protocol.errors import LocalError, UsageError

HOUR_MS = 3_600_000


class Home:
    """A node's push subscriptions, on a manually advanced clock."""

    def __init__(self, folder: Path, service: PushService) -> None:
        self.now_ms = machine_clock()
        self.config = Config(
            name="Anna", cell="881969c9b7fffff", notify="off", push_services=(service.origin,)
        )
        self.passes = BrowserSessions(folder / "passes.json", self.clock)
        self.results = Counter[str]()
        self.path = folder / "phones.json"
        self.phones = self.load_sender()

    def clock(self) -> int:
        return self.now_ms

    def load_sender(self) -> PushSender:
        """Return a push sender loaded from disk."""
        return PushSender(self.path, self.passes, lambda: self.config, self.clock, self.results)

    def make_notifier(self) -> Notifier:
        """Return a notifier with the channels that the push feature adds."""
        book = NoticeStore(None, machine_clock)
        teller = Notifier(book, self.path.parent, lambda: self.config)
        node = SimpleNamespace(
            home=self.path.parent,
            passes=self.passes,
            config=lambda: self.config,
            participant=SimpleNamespace(clock=self.clock),
            pushes=self.results,
            teller=teller,
            notices=book,
            tasks={},
        )
        self.phones = PushFeature(cast("Service", node))._phones
        return teller

    def sign_in_and_subscribe(
        self, browser: PushedBrowser, language: str = "en", scope: Scope = "door"
    ) -> str:
        """Sign in a browser and subscribe it to push. Return the session id."""
        held = self.passes.holder(self.passes.give(scope, "Phone"))
        assert held is not None
        self.phones.add(held.id, browser.address, language)
        return held.id


@pytest.fixture
def service() -> Iterator[PushService]:
    with push_service() as found:
        yield found


@pytest.fixture
def home(tmp_path: Path, service: PushService) -> Home:
    return Home(tmp_path, service)


async def test_a_phone_gets_a_generic_notification_in_its_own_language(
    home: Home, service: PushService
) -> None:
    phone, tablet = PushedBrowser(service, "phone"), PushedBrowser(service, "tablet")
    home.sign_in_and_subscribe(phone, "de")
    home.sign_in_and_subscribe(tablet)
    teller = home.make_notifier()
    asks = [Notice(notice_id(who), "ask", f"{who} asks for “Ladder”.", 1) for who in ("Bo", "Cy")]
    home.passes.page_link = "https://home.test:4481"
    assert await teller.tell(asks) == {"phones": None}
    assert teller.check() == (True, "on your phone")
    assert home.results == {"sent": 2}
    by_path = {one.path.partition("?")[0]: one for one in service.came}
    assert len(service.came) == len(by_path) == 2
    assert phone.read(by_path["/phone"]) == {"text": "Du hast eine neue Benachrichtigung"}
    assert tablet.read(by_path["/tablet"]) == {"text": "You have a new notification"}
    for one in service.came:
        assert one.path.endswith("?token=a%2Fb")
        assert (one.headers["Content-Encoding"], one.headers["TTL"]) == ("aes128gcm", "86400")
        signed = one.headers["Authorization"]
        assert Vapid02.verify(signed)
        claims = json.loads(base64.urlsafe_b64decode(signed.split(".")[1] + "=="))
        # Apple's service requires a contact with a resolvable domain.
        assert (claims["aud"], claims["sub"]) == (service.origin, "https://home.test")
        assert not any(word in str(one) for word in ("Ladder", "passby"))


@pytest.mark.parametrize("status", [404, 410])
async def test_an_expired_subscription_is_removed(
    home: Home, service: PushService, status: int
) -> None:
    session = home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(status, {})]
    assert await home.phones.tell() is None
    assert home.results == {"gone": 1}
    assert (home.load_sender().all(), home.load_sender().stopped()) == ((), [session])
    home.phones.add(session, PushedBrowser(service, "renewed").address, "en")
    assert home.load_sender().stopped() == []


async def test_a_payload_that_is_too_large_is_resent_empty(
    home: Home, service: PushService
) -> None:
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(413, {})]
    assert await home.phones.tell() is None
    assert [bool(one.body) for one in service.came] == [True, False]
    assert home.results == {"sent": 1}


@pytest.mark.parametrize(
    ("status", "retry_after", "waits_ms"),
    [
        (429, "7200", 2 * HOUR_MS),
        (503, "Fri, 31 Dec 9999 23:59:59 GMT", 24 * HOUR_MS),
        (500, "", 60_000),
        (429, "soon", 60_000),
    ],
)
async def test_retry_after_is_honoured_and_the_push_is_then_sent_once(
    home: Home,
    service: PushService,
    monkeypatch: pytest.MonkeyPatch,
    status: int,
    retry_after: str,
    waits_ms: int,
) -> None:
    monkeypatch.setattr(phones_module, "QUIET_LOOK_S", 0.01)
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(status, {"Retry-After": retry_after} if retry_after else {})]
    assert await home.phones.tell() is None
    assert home.results == {"later": 1}
    # A notice added in the meantime needs no extra message, even after a restart.
    home.phones = home.load_sender()
    assert await home.phones.tell() is None
    (waiting,) = home.phones.all()
    assert waiting.due_ms == home.now_ms + waits_ms
    is_quiet = True
    async with trio.open_nursery() as nursery:
        nursery.start_soon(home.phones.run, lambda: is_quiet, lambda: True)
        home.now_ms += waits_ms
        await trio.testing.wait_all_tasks_blocked()
        assert len(service.came) == 1
        is_quiet = False
        await eventually(lambda: home.results["sent"] == 1)
        nursery.cancel_scope.cancel()
    assert len(service.came) == 2
    (told,) = home.load_sender().all()
    assert (told.due_ms, told.tries) == (0, 0)


async def test_retries_stop_at_the_limit_or_once_the_notice_was_seen(
    home: Home, service: PushService, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(phones_module, "QUIET_LOOK_S", 0.01)
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(500, {})] * PUSH_TRIES_MAX
    await home.phones.tell()
    waits = True
    async with trio.open_nursery() as nursery:
        nursery.start_soon(home.phones.run, lambda: False, lambda: waits)
        for number in range(2, PUSH_TRIES_MAX + 1):
            home.now_ms += 24 * HOUR_MS
            clock_watcher().report(24 * HOUR_MS)
            await eventually(lambda number=number: home.results.total() == number)  # type: ignore[misc]  # a default binds it
        assert home.results == {"later": PUSH_TRIES_MAX - 1, "given_up": 1}
        waits = False
        service.answers = [(500, {})]
        await home.phones.tell()
        home.now_ms += HOUR_MS
        clock_watcher().report(HOUR_MS)
        await eventually(lambda: not home.phones.all()[0].due_ms)
        nursery.cancel_scope.cancel()
    assert len(service.came) == PUSH_TRIES_MAX + 1


async def test_a_full_disk_delays_a_retry_instead_of_repeating_the_push(
    home: Home, service: PushService, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(phones_module, "QUIET_LOOK_S", 0.01)
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(500, {})]
    await home.phones.tell()
    home.now_ms += HOUR_MS
    tries: list[object] = []

    def fail(value: object) -> None:
        tries.append(value)
        raise LocalError("The disk is full.")

    async with trio.open_nursery() as nursery:
        with monkeypatch.context() as full:
            full.setattr(home.phones._file, "write", fail)
            nursery.start_soon(home.phones.run, lambda: False, lambda: True)
            await eventually(lambda: len(tries) > 2)
            assert len(service.came) == 1
        await eventually(lambda: home.results["sent"] == 1)
        nursery.cancel_scope.cancel()
    assert len(service.came) == 2


async def test_the_health_check_recovers_after_a_successful_retry(
    home: Home, service: PushService, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(phones_module, "QUIET_LOOK_S", 0.01)
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    teller = home.make_notifier()
    with monkeypatch.context() as away:
        away.setattr(phones_module, "post", _away)
        assert await teller.tell([Notice(notice_id("a"), "ask", "Bo asks.", 1)]) == {
            "phones": "Nobody there."
        }
    assert not teller.check()[0]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(home.phones.run, lambda: False, lambda: True)
        home.now_ms += HOUR_MS
        await eventually(lambda: home.results["sent"] == 1)
        nursery.cancel_scope.cancel()
    assert teller.check()[0]


def _away(*_: object) -> HttpResponse:
    raise LocalError("Nobody there.")


async def test_a_rejected_push_is_reported_and_the_next_notification_is_still_sent(
    home: Home, service: PushService
) -> None:
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    service.answers = [(403, {})]
    assert "rejected" in str(await home.phones.tell())
    assert await home.phones.tell() is None
    assert home.results == {"refused": 1, "sent": 1}


async def test_a_browser_session_keeps_only_its_latest_push_subscription_until_it_is_revoked(
    home: Home, service: PushService
) -> None:
    held = home.sign_in_and_subscribe(PushedBrowser(service, "before"))
    home.phones.add(held, PushedBrowser(service, "after").address, "en")
    await home.phones.tell()
    assert [one.path.partition("?")[0] for one in service.came] == ["/after"]
    home.passes.take_back(held)
    assert home.phones.all() == ()


@pytest.mark.parametrize(
    "endpoint",
    [
        "http://fcm.googleapis.com/wp/a",
        "https://fcm.googleapis.com:8443/wp/a",
        "https://fcm.googleapis.com.else.test/wp/a",
        "https://me@fcm.googleapis.com/wp/a",
        "https://push.apple.com/a",
        "https://127.0.0.1/a",
        "http://[::1",
        "https://fcm.googleapis.com/a b\r\nHost: x",
        "",
    ],
)
def test_only_the_push_services_of_known_browsers_are_accepted(endpoint: str) -> None:
    with pytest.raises(UsageError):
        service_of(endpoint, ())
    assert service_of("https://fcm.googleapis.com/wp/a", ()) == "https://fcm.googleapis.com"


def test_a_known_service_that_resolves_to_a_private_address_is_not_contacted(
    monkeypatch: pytest.MonkeyPatch, service: PushService
) -> None:
    port = int(service.origin.rpartition(":")[2])
    found = [(2, 1, 6, "", ("127.0.0.1", port))]
    monkeypatch.setattr("socket.getaddrinfo", lambda *_, **__: found)
    with pytest.raises(UsageError, match="private network"):
        post("https://fcm.googleapis.com/wp/a", {}, b"", ())
    assert service.came == []


async def test_an_ntfy_topic_receives_a_generic_notification_and_failures_are_reported(
    home: Home, service: PushService
) -> None:
    home.config = replace(home.config, ntfy=f"{service.origin}/anna-7f3a")
    teller = home.make_notifier()
    service.answers = [(200, {}), (429, {})]
    notice = Notice(notice_id("a"), "ask", "Bo asks for “Ladder”.", 1)
    assert await teller.tell([notice]) == {"ntfy": None}
    assert (service.came[0].path, service.came[0].body) == (
        "/anna-7f3a",
        b"You have a new notification",
    )
    assert "429" in str(await teller.tell([notice]))
    assert not teller.check()[0]


async def test_safari_cannot_subscribe_without_a_contact_that_apple_accepts(
    home: Home, service: PushService
) -> None:
    """Apple's push service refuses the contact https://localhost. This test sends it nothing."""
    keys = PushedBrowser(service, "mac").address.keys
    safari = phones_module.PushAddress("https://web.push.apple.com/mac", keys)
    held = home.passes.holder(home.passes.give("door", "Mac"))
    assert held is not None
    with pytest.raises(UsageError, match="Safari"):
        home.phones.add(held.id, safari, "en")
    home.passes.page_link = "https://home.test/guest"
    home.phones.add(held.id, safari, "en")
    assert home.phones._contact() == "https://home.test"
    home.passes.page_link = None
    assert not home.phones.can_tell(safari)


ON_THE_WAY = Notice(notice_id("way"), "route", "On your way: “Flour”, 2.00 EUR.", 1)
PRIVATE = Notice(notice_id("ask"), "ask", "Bo asks for “Ladder”.", 1)


async def test_a_route_notification_is_pushed_with_its_text_and_others_with_a_generic_text(
    home: Home, service: PushService
) -> None:
    phone = PushedBrowser(service, "phone")
    home.sign_in_and_subscribe(phone, scope="whole")
    assert await home.make_notifier().tell([PRIVATE, ON_THE_WAY]) == {"phones": None}
    assert [phone.read(pushed) for pushed in service.came] == [
        {"id": ON_THE_WAY.id, "text": ON_THE_WAY.text, "path": f"/news/{ON_THE_WAY.id}"},
        {"text": "You have a new notification"},
    ]
    assert ["Topic" in pushed.headers for pushed in service.came] == [False, True]


async def test_a_phone_with_a_limited_session_gets_generic_text_instead_of_route_notifications(
    home: Home, service: PushService
) -> None:
    phone = PushedBrowser(service, "phone")
    home.sign_in_and_subscribe(phone, scope="door")
    another = replace(ON_THE_WAY, id=notice_id("another"))
    assert await home.make_notifier().tell([ON_THE_WAY, another]) == {"phones": None}
    assert [phone.read(pushed) for pushed in service.came] == [
        {"text": "You have a new notification"}
    ]


@pytest.mark.parametrize("details", [True, False])
async def test_ntfy_gets_the_text_of_a_route_notification_unless_that_is_turned_off(
    home: Home, service: PushService, details: bool
) -> None:
    home.config = replace(home.config, ntfy=f"{service.origin}/anna-7f3a", ntfy_details=details)
    home.passes.page_link = "https://home.test"
    service.answers = [(200, {})]
    assert await home.make_notifier().tell([ON_THE_WAY]) == {"ntfy": None}
    ((_, headers, body),) = service.came
    assert body.decode() == (ON_THE_WAY.text if details else "You have a new notification")
    assert headers.get("Click") == (f"https://home.test/news/{ON_THE_WAY.id}" if details else None)


def test_the_push_service_of_chromium_test_builds_is_known() -> None:
    assert service_of("https://jmt17.google.com/fcm/send/a", ()) == "https://jmt17.google.com"


async def test_the_vapid_token_is_reused_for_hours_but_not_until_it_expires(
    home: Home, service: PushService
) -> None:
    home.sign_in_and_subscribe(PushedBrowser(service, "phone"))
    for hours in (0, 2, 8):
        home.now_ms += hours * HOUR_MS
        await home.phones.tell()
    first, second, third = (pushed.headers["Authorization"] for pushed in service.came)
    assert first == second != third


@pytest.mark.parametrize(
    ("minutes_later", "text", "ttl_s"),
    [(10, "On your way", "3000"), (61, "You have a new notification", "86400")],
)
async def test_a_push_retried_after_a_restart_keeps_its_text_unless_the_notification_has_expired(
    home: Home, service: PushService, minutes_later: int, text: str, ttl_s: str
) -> None:
    phone = PushedBrowser(service, "phone")
    home.sign_in_and_subscribe(phone, scope="whole")
    service.answers = [(503, {})]
    await home.make_notifier().tell([replace(ON_THE_WAY, until_ms=home.now_ms + HOUR_MS)])
    assert service.came[0].headers["TTL"] == "3600"
    home.now_ms += minutes_later * 60_000
    async with trio.open_nursery() as nursery:
        nursery.start_soon(home.load_sender().run, lambda: False, lambda: True)
        await eventually(lambda: home.results["sent"] == 1)
        nursery.cancel_scope.cancel()
    (_, retried) = service.came
    assert phone.read(retried)["text"].startswith(text)
    assert retried.headers["TTL"] == ttl_s


async def test_a_new_route_alert_does_not_wait_for_a_pending_retry(
    home: Home, service: PushService
) -> None:
    phone = PushedBrowser(service, "phone")
    home.sign_in_and_subscribe(phone, scope="whole")
    service.answers = [(503, {})]
    await home.phones.tell([Alert("a", "Flour", "/a")])
    await home.phones.tell()
    assert len(service.came) == 1
    await home.phones.tell([Alert("b", "Ladder", "/b")])
    texts = [phone.read(pushed)["text"] for pushed in service.came[1:]]
    assert texts == ["Flour", "Ladder", "You have a new notification"]
    (stored,) = home.load_sender().all()
    assert (stored.due_ms, stored.tries, stored.queue) == (0, 0, ())


async def test_an_alert_that_was_seen_or_retracted_is_not_retried(
    home: Home, service: PushService
) -> None:
    phone = PushedBrowser(service, "phone")
    home.sign_in_and_subscribe(phone, scope="whole")
    service.answers = [(503, {})]
    await home.phones.tell([Alert("a", "Flour", "/a"), Alert("b", "Ladder", "/b")])
    home.phones.is_unseen = lambda notice: notice == "b"
    home.now_ms += HOUR_MS
    async with trio.open_nursery() as nursery:
        nursery.start_soon(home.phones.run, lambda: False, lambda: True)
        await eventually(lambda: home.results["sent"] == 1)
        nursery.cancel_scope.cancel()
    assert [phone.read(pushed)["text"] for pushed in service.came[1:]] == ["Ladder"]
