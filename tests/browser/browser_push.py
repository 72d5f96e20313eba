"""A browser subscribes to push notifications, and its service worker displays them.

No real push service is contacted. The tests create the browser's part of a subscription with real
keys, and deliver the node's message to the service worker as the browser would.
"""

from __future__ import annotations

from typing import Any

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui, reload
from tests.node.features.push.push_service import PushedBrowser, push_service

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

SUBSCRIBE = """(address) => {
  let held = null;
  PushManager.prototype.getSubscription = async () => held;
  PushManager.prototype.subscribe = async (options) => held = {
    options: { applicationServerKey: options.applicationServerKey.buffer },
    toJSON: () => address,
    unsubscribe: async () => { held = null; return true; },
  };
}"""

# Chromium can lose a notification if `getNotifications` runs while it is being displayed.
RECORD_DISPLAYED = """() => {
  const show = registration.showNotification.bind(registration);
  self.displayed = [];
  registration.showNotification = (title, options) =>
    show(title, options).then(() => displayed.push(options.body));
}"""

RENEW = """(address) => {
  PushManager.prototype.subscribe = async () => ({ toJSON: () => address });
  const event = new Event("pushsubscriptionchange");
  event.waitUntil = () => {};
  self.dispatchEvent(event);
}"""

SHOWN = """async () => {
  const worker = await navigator.serviceWorker.ready;
  return (await worker.getNotifications()).map((one) => one.body);
}"""


def test_a_subscribed_browser_shows_a_push_notification(
    full_browser: Browser, street: list[LocalNode]
) -> None:
    anna = street[0]
    with (
        push_service() as service,
        open_web_ui(full_browser, anna, permissions=["notifications"]) as page,
    ):
        anna.post("/v1/settings", {"key": "push_services", "value": service.origin})
        phone = PushedBrowser(service, "phone")
        keys = phone.address.keys
        address = {
            "endpoint": phone.address.endpoint,
            "keys": {"p256dh": keys.p256dh, "auth": keys.auth},
        }
        page.add_init_script(f"({SUBSCRIBE})({address!r})")
        reload(page)
        page.get_by_role("button", name="Turn on notifications").click()
        expect(page.get_by_text("Notifications are on for this device.")).to_be_visible()
        assert anna.post("/v1/notify/test")["told"] == [{"way": "phones", "fault": None}]
        (pushed,) = service.came

        registrations: list[dict[str, Any]] = []
        tools = page.context.new_cdp_session(page)
        tools.on(
            "ServiceWorker.workerRegistrationUpdated",
            lambda event: registrations.extend(event["registrations"]),
        )
        tools.send("ServiceWorker.enable")
        page.wait_for_function(
            "navigator.serviceWorker.controller || navigator.serviceWorker.ready"
        )
        origin = page.evaluate("location.origin")
        (worker,) = page.context.service_workers
        worker.evaluate(RECORD_DISPLAYED)
        # Playwright delivers events only while it is being called.
        wait_for("the worker", lambda: page.title() is not None and registrations)
        for data in (f'{{"text": "{phone.read(pushed)["text"]}!"}}', ""):
            tools.send(
                "ServiceWorker.deliverPushMessage",
                {
                    "origin": origin,
                    "registrationId": registrations[-1]["registrationId"],
                    "data": data,
                },
            )
            # The newer of two notifications stays. Without a payload, the page's default text is
            # used.
            wanted = "You have a new notification" + ("!" if data else "")
            wait_for("the display", lambda wanted=wanted: wanted in worker.evaluate("displayed"))
            wait_for("the notice", lambda wanted=wanted: page.evaluate(SHOWN) == [wanted])

        # The push service ends the subscription, and the service worker renews it.
        service.answers = [(410, {})]
        anna.post("/v1/notify/test")
        assert anna.get("/v1/phones")["told"] == []
        worker.evaluate(RENEW, address)
        wait_for("the renewal", lambda: page.title() is not None and anna.get("/v1/phones")["told"])

        # If the browser cannot renew it, the page says so.
        service.answers = [(410, {})]
        anna.post("/v1/notify/test")
        page.add_init_script("Object.defineProperty(Notification, 'permission', {value: 'denied'})")
        page.reload()
        expect(page.get_by_text("Notifications have stopped on this device.")).to_be_visible()
        page.get_by_role("button", name="Turn them back on").click()
        page.get_by_role("button", name="Turn off notifications").click()
        expect(page.get_by_role("button", name="Turn on notifications")).to_be_visible()
        assert anna.get("/v1/phones")["told"] == []


@pytest.mark.long
def test_safari_users_see_why_push_notifications_cannot_be_turned_on(
    full_browser: Browser, street: list[LocalNode]
) -> None:
    with push_service() as service, open_web_ui(full_browser, street[0]) as page:
        keys = PushedBrowser(service, "mac").address.keys
        address = {
            # The node refuses this endpoint and never contacts it.
            "endpoint": "https://web.push.apple.com/mac",
            "keys": {"p256dh": keys.p256dh, "auth": keys.auth},
        }
        # Use a separate page, because the refusal logs a console error.
        mac = page.context.new_page()
        mac.add_init_script(f"({SUBSCRIBE})({address!r})")
        mac.goto(page.url)
        mac.get_by_role("button", name="Turn on notifications").click()
        expect(mac.get_by_text("In Safari, notifications only work if")).to_be_visible()
        mac.close()
        page.add_init_script("delete window.PushManager; navigator.standalone = false")
        reload(page)
        expect(page.get_by_text("To get notifications, add passby")).to_be_visible()
