"""Push notifications by Web Push and ntfy, which arrive even when the web app is closed.

The collection `phones` stores the Web Push subscriptions. `subscriptions.py` and
`ntfy.py` implement the delivery.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypedDict

from msgspec import Meta

from passby.node.api.admin import shown_pass
from passby.node.api.admin_types import BrowserSessionJson
from passby.node.feature import NodeFeature, route
from passby.node.features.push.alerts import alerts_in
from passby.node.features.push.ntfy import NtfySender
from passby.node.features.push.subscriptions import PushAddress, PushSender
from passby.node.home.data_directory import Home
from passby.node.notifications.notifier import NotificationChannel
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.notifications.notifier import Notifier


class PushStatus(TypedDict):
    """The node's Web Push key and subscribers.

    Attributes:
        key: The VAPID public key that identifies this node in a browser's push subscription.
        told: The session ids of the browsers that receive push notifications.
        stopped: The session ids of the browsers whose subscription the push service has ended.
    """

    key: str
    told: list[str]
    stopped: list[str]


class PushFeature(NodeFeature):
    """Adds Web Push and ntfy as channels for notifying the user."""

    def __init__(self, node: Service) -> None:
        self._sessions = node.passes
        path, clock = Home(node.home).phones_path, node.participant.clock
        self._phones = phones = PushSender(path, node.passes, node.config, clock, node.pushes)
        node.passes.on_take_back(phones.forget)
        ntfy = self.tell_by(node.teller, phones)
        phones.is_unseen = ntfy.is_unseen = lambda notice_id: any(
            notice.id == notice_id for notice in node.notices.unseen()
        )
        phones._wait_while_quiet = ntfy._wait_while_quiet = node.teller._wait_while_quiet  # noqa: SLF001 - not public
        node.tasks["retrying ntfy"] = lambda: ntfy.run(
            node.config, clock, node.teller.is_quiet, lambda: bool(node.notices.unseen())
        )
        node.tasks["telling phones later"] = lambda: phones.run(
            node.teller.is_quiet, lambda: bool(node.notices.unseen())
        )

    @staticmethod
    def tell_by(teller: Notifier, phones: PushSender) -> NtfySender:
        """Register the Web Push ("phones") and ntfy channels, and return the latter's sender."""
        phones.on_told_later = lambda: teller.faults.pop("phones", None)
        teller.by["phones"] = NotificationChannel(
            lambda: _("on your phone"),
            lambda _: bool(phones.all()),
            lambda _, payload: phones.tell(alerts_in(payload)),
        )
        ntfy = NtfySender(phones.app_origin, lambda: teller.faults.pop("ntfy", None))
        teller.by["ntfy"] = NotificationChannel(
            lambda: _("via ntfy"),
            lambda config: config.ntfy is not None,
            ntfy.send,
        )
        return ntfy

    @route("GET /v1/phones")
    async def show(self) -> PushStatus:
        """Return the node's public key for Web Push, and the browsers that have subscribed."""
        session_ids = [
            phone.holder for phone in self._phones.all() if self._phones.can_tell(phone.address)
        ]
        return {"key": self._phones.key(), "told": session_ids, "stopped": self._phones.stopped()}

    @route("POST /v1/passes/{id}/tell")
    async def tell(
        self,
        id: str,
        address: PushAddress | None = None,
        language: Annotated[str, Meta(max_length=35)] = "en",
    ) -> BrowserSessionJson:
        """Subscribe a signed-in browser to push notifications, or unsubscribe it.

        Args:
            id: The id of the browser's session.
            address: The browser's `PushSubscription`. Omit it to unsubscribe.
            language: The language of the notifications.
        """
        browser_session = self._sessions.find(id)
        if address is None:
            self._phones.forget(browser_session.id)
        else:
            self._phones.add(browser_session.id, address, language)
        return shown_pass(browser_session)
