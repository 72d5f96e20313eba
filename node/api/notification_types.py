"""The responses of the routes for notifications."""

from typing import TypedDict

from passby.node.api.trade_types import TradeJson
from passby.node.notifications.notice_store import NoticeFields


class NotificationJson(NoticeFields):
    """A notification.

    Attributes:
        new: True if it arrived after you last viewed your notifications.
    """

    new: bool


class NotificationList(TypedDict):
    """Your notifications and the trades that need your action.

    Attributes:
        your_turn: The trades that need your action, newest first.
        notices: The notifications, newest first.
        new: The number of new notifications.
        seen_ms: When you last viewed your notifications, or null if you never have.
    """

    your_turn: list[TradeJson]
    notices: list[NotificationJson]
    new: int
    seen_ms: int | None


class NotificationsSeen(TypedDict):
    """The result of marking notifications as seen.

    Attributes:
        seen_ms: When you last viewed your notifications.
    """

    seen_ms: int


class ChannelStatus(TypedDict):
    """How the node delivers notifications.

    Attributes:
        ways: The active channels: `desktop`, `command` (a command that you configured), `phones`
            (Web Push) and `ntfy`.
        ok: True if the most recent notification was delivered.
        detail: A description of the delivery status.
    """

    ways: list[str]
    ok: bool
    detail: str


class ChannelResult(TypedDict):
    """The outcome of a test notification on one channel.

    Attributes:
        way: The name of the channel, such as `desktop`.
        fault: The reason why delivery failed, or null if it worked.
    """

    way: str
    fault: str | None


class ChannelResults(TypedDict):
    """The outcome of a test notification.

    Attributes:
        told: One result per active channel.
    """

    told: list[ChannelResult]
