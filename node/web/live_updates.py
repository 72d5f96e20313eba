"""Live updates for open pages, sent as server-sent events.

Events carry only the kind of change. A page that is notified of a change to trades, for example,
fetches the affected region again.

One task subscribes to the node's events. Each browser subscribes from a single tab
(`static/live.js`), however many tabs are open. Each page reports the last event that it reflects,
and is notified once for each kind of change that it has missed.
"""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import Any, Final

import trio

from passby.node.event_types import Event
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

LIVE_KEPT: Final = 64
"""Number of recent events retained for browsers that reconnect.

A browser that missed more events than this reloads all regions of its page.
"""
LIVE_EVERY_S: Final = 0.5
"""Minimum seconds between batches of live events. Saves the node work, and users do not notice."""
LIVE_AGAIN_MS: Final = 300
"""Milliseconds that a browser waits before reconnecting to the event stream."""
LIVE_BREATH_S: Final = 20
"""Seconds between keep-alives on an idle event stream. Proxies and phones drop it after 30 s."""
LIVE_STREAMS_MAX: Final = 64
"""Maximum number of concurrent event streams, which is more than a household needs."""

KINDS: Final = {
    **dict.fromkeys(("offer", "request", "lot", "wish"), "offers"),
    **dict.fromkeys(("trade", "ended", "taken", "warning"), "trades"),
    **dict.fromkeys(("message", "delivery"), "messages"),
    **dict.fromkeys(("thing", "backup"), "things"),
    "notice": "news",
    **dict.fromkeys(("peer-connected", "peer-disconnected", "peer-known"), "neighbours"),
    "neighbour-search": "neighbours",
}
_ALL_KINDS: Final = frozenset(KINDS.values())


class LiveUpdates:
    """Notifies open pages of changes through server-sent events.

    Args:
        listen: opens a subscription to the node's events.
        run: an alphanumeric ID that distinguishes this run of the node from other runs.
    """

    def __init__(self, listen: Callable[[], trio.MemoryReceiveChannel[Event]], run: str) -> None:
        self._listen = listen
        self._run_id = run
        self._number = 0
        self._last: deque[tuple[int, str]] = deque(maxlen=LIVE_KEPT)
        self._wake_streams = trio.Event()
        self._streams = 0

    @property
    def seen(self) -> str:
        """The ID of the latest event, which a page rendered now already reflects."""
        return f"{self._run_id}-{self._number}"

    async def run(self) -> None:
        """Relay the node's events to open pages, until cancelled.

        If the subscription is closed for lagging, it is reopened and all pages are told to refresh.
        """
        while True:
            with self._listen() as events:
                async for event in events:
                    kind = KINDS.get(event["kind"])
                    if kind is not None:
                        self.emit_change(kind)
            for kind in sorted(set(KINDS.values())):
                self.emit_change(kind)

    def emit_change(self, kind: str) -> None:
        """Tell open pages that data of one kind, such as "messages", has changed."""
        self._number += 1
        self._last.append((self._number, kind))
        self.wake_streams()

    def wake_streams(self) -> None:
        """Wake all event streams so that they check for new events and for revoked sessions."""
        self._wake_streams.set()
        self._wake_streams = trio.Event()

    def check_room(self) -> None:
        """Raise `RefusedError` if the maximum number of event streams is already open."""
        if self._streams >= LIVE_STREAMS_MAX:
            raise RefusedError(_("Too many passby tabs are open. Close a few and try again."))

    async def stream(
        self, seen: str, hears: Callable[[], frozenset[str]] = lambda: _ALL_KINDS
    ) -> AsyncIterator[bytes]:
        """Yield server-sent events, each of which names a kind of data that has changed.

        Args:
            seen: the ID of the last event that the browser received, or that its page reflects.
            hears: returns the kinds that the browser may receive. The stream ends when it returns
                an empty set.
        """
        self._streams += 1
        try:
            yield f"retry: {LIVE_AGAIN_MS}\n\n".encode()
            position = self._parse_event_number(seen)
            while kinds := hears():
                previous, missed = position, self._missed(position, kinds)
                position, changed = self._number, self._wake_streams
                for number, kind in enumerate(missed, 1):
                    # Advance the ID only on the last event, so that a browser that disconnects in
                    # the middle of a batch receives the whole batch again.
                    event_number = position if number == len(missed) else previous
                    yield f"id: {self._run_id}-{event_number}\ndata: {kind}\n\n".encode()
                if missed:
                    await trio.sleep(LIVE_EVERY_S)
                with trio.move_on_after(LIVE_BREATH_S) as idle_scope:
                    await changed.wait()
                if idle_scope.cancelled_caught:
                    yield b": here\n\n"
        finally:
            self._streams -= 1

    def missed(self, seen: str, hears: frozenset[str] = _ALL_KINDS) -> dict[str, Any]:
        """Return the kinds of change since an event (`kinds`) and the latest event ID (`seen`).

        Args:
            seen: the ID of the last event that the page reflects.
            hears: the kinds that the page may receive.
        """
        return {"seen": self.seen, "kinds": self._missed(self._parse_event_number(seen), hears)}

    def _parse_event_number(self, seen: str) -> int:
        """Return the sequence number in an event ID.

        Returns -1 if the ID is malformed or from another run, in which case everything counts as
        changed.
        """
        run, _, number = seen.rpartition("-")
        is_ours = run == self._run_id and number.isascii() and number.isdigit() and len(number) < 16
        return int(number) if is_ours else -1

    def _missed(self, at: int, hears: frozenset[str]) -> list[str]:
        if at == self._number:
            return []
        has_full_history = at >= 0 and bool(self._last) and self._last[0][0] <= at + 1
        kinds = (
            {kind for number, kind in self._last if number > at}
            if has_full_history
            else KINDS.values()
        )
        return sorted(hears & set(kinds))

    # Deprecated alias.
    look_again = wake_streams
