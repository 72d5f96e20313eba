"""Publishes notifications to a topic on an ntfy server (https://docs.ntfy.sh/publish/)."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final, NamedTuple
from urllib.parse import quote

import trio

from passby.node.clock import Clock, machine_clock
from passby.node.features.push import _retry_queue
from passby.node.features.push.alerts import Alert, alerts_in
from passby.node.features.push.subscriptions import (
    PUSH_WITHIN_S,
    result_of,
    something_waits,
    wait_of,
)
from passby.node.home.config import Config
from passby.node.home.ntfy_settings import check_topic, server_of
from passby.node.i18n.catalogue import catalogue
from passby.node.network.http_client import HttpResponse, basic_auth, http_post, resolve_endpoint
from passby.node.notifications.notifier import QUIET_LOOK_S
from passby.node.parsing.json_value import Json
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

RETRY_PAUSES_S: Final = (5, 15, 60, 300, 900, 1800, 3600, 7200, 14_400)
"""Pauses before the retries of a message, about eight hours in all.

By default, a rate-limited client may send another request after five seconds.
"""
log = logging.getLogger(__name__)


class _Failure(NamedTuple):
    """Why a message was not published. `response` is None if the server sent none."""

    message: str
    is_transient: bool = False
    response: HttpResponse | None = None


class NtfySender:
    """Publishes notifications to the configured topic, and retries if the server is unavailable.

    As with Web Push, a retry repeats the alerts that have a text and are not out of date, and one
    generic message covers the rest. A pending retry does not survive a restart.

    Args:
        app_origin: returns the base URL at which a phone can open the web app, if there is one.
        on_recovered: called when a retry succeeds.
    """

    def __init__(
        self, app_origin: Callable[[], str | None], on_recovered: Callable[[], object]
    ) -> None:
        self._app_origin = app_origin
        self._on_recovered = on_recovered
        self._pending: _Failure | None = None
        """The transient failure of the latest attempt, if a retry is due."""
        self._failed = trio.Event()
        self._queue: tuple[Alert | None, ...] = ()
        """The alerts that the next retry sends."""
        self._sending = trio.Lock()
        self._wait_while_quiet: Callable[[], Awaitable[None]] = partial(trio.sleep, QUIET_LOOK_S)
        """Returns when `is_quiet` may have changed. The node replaces it with an exact wait."""
        self.is_unseen: Callable[[str], bool] = lambda _id: True
        """Returns whether the notification with this id is still worth a retry."""

    async def send(self, config: Config, payload: Json) -> str | None:
        """Publish a batch of notifications. Return an error message, or None on success."""
        failure = await self._send_queue(config, alerts_in(payload))
        return failure.message if failure else None

    async def _send_queue(self, config: Config, new: Sequence[Alert | None]) -> _Failure | None:
        """Publish the queued alerts and `new`. After a transient failure, the rest stay queued."""
        async with self._sending:
            alerts = (*_retry_queue.unseen(self._queue, self.is_unseen), *new)
            self._queue = _retry_queue.current(
                (alert if config.ntfy_details else None for alert in alerts), machine_clock()
            )
            failure = await self._publish_queue(config)
            self._record(failure)
            return failure

    async def _publish_queue(self, config: Config) -> _Failure | None:
        origin, failure = self._app_origin(), None
        with use_catalogue(catalogue(config.language)):
            for alert in self._queue:
                text = something_waits() if alert is None else alert.text
                link = f"{origin.rstrip('/')}{alert.path}" if alert and origin else None
                if failure := await _publish(config.ntfy or "", config.ntfy_auth, text, link):
                    break
                self._queue = self._queue[1:]
        return failure

    async def run(
        self,
        config: Callable[[], Config],
        clock: Clock,
        is_quiet: Callable[[], bool],
        has_unseen: Callable[[], bool],
    ) -> None:
        """Retry after transient failures while the user has unseen notifications. Never returns."""
        while True:
            await self._failed.wait()
            for pause_s in RETRY_PAUSES_S:
                if self._pending is None:
                    break
                response = self._pending.response
                await trio.sleep((response and wait_of(response, clock()) / 1000) or pause_s)
                while is_quiet():
                    await self._wait_while_quiet()
                if self._pending is None or not has_unseen():
                    break
                await self._retry(config)
            if self._pending is not None:
                self._record(None)  # give up
            self._failed = trio.Event()

    async def _retry(self, read_config: Callable[[], Config]) -> None:
        try:
            config = read_config()
        except LocalError:
            return  # config.toml is being edited, so wait for the next retry
        if config.ntfy is None:
            self._record(None)
            return
        failure = await self._send_queue(config, ())
        if failure is None:
            self._on_recovered()
        else:
            log.warning("ntfy retry failed: %s", failure.message)

    def _record(self, failure: _Failure | None) -> None:
        self._pending = failure if failure and failure.is_transient else None
        if self._pending:
            self._failed.set()
        else:
            self._queue = ()


async def tell_topic(topic: str, text: str, link: str | None = None) -> str | None:
    """Publish `text` once, anonymously, to the topic URL. Return an error message or None.

    `link` is the URL that a tap on the notification opens.
    """
    failure = await _publish(topic, None, text, link)
    return failure.message if failure else None


async def _publish(topic: str, auth: str | None, text: str, link: str | None) -> _Failure | None:
    """Publish one message. `auth` is an access token or "USER:PASSWORD"."""
    headers = {"Title": "passby"} | ({"Click": quote(link, safe=":/[]%")} if link else {})
    if auth:
        headers["Authorization"] = basic_auth(auth) if ":" in auth else f"Bearer {auth}"

    def post() -> HttpResponse:
        # The user configured this URL, so it may point into the LAN.
        server = server_of(topic)
        target = resolve_endpoint(server, at_home=True, use_proxy=True)
        path = topic.removeprefix(server)
        return http_post(target, path, headers, text.encode(), within_s=PUSH_WITHIN_S)

    try:
        check_topic(topic)  # earlier versions accepted more names, and config.toml can be edited
    except LocalError as error:
        return _Failure(f"{error.message} {error.hint}")
    try:
        response = await trio.to_thread.run_sync(post, abandon_on_cancel=True)
    except LocalError as error:
        return _Failure(error.message, is_transient=True)
    result = result_of(response)
    if result == "sent":
        return None
    return _Failure(_explain(response.status, has_auth=bool(auth)), result == "later", response)


def _explain(status: int, *, has_auth: bool) -> str:
    """Return the error message for an HTTP status. The body is omitted: it could echo a secret."""
    if status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN} and not has_auth:
        return _(
            "ntfy requires a login for this topic (HTTP {code}). Enter your access token with"
            " `passby config set ntfy_auth -`.",
            code=status,
        )
    match status:
        case HTTPStatus.UNAUTHORIZED:
            return _("ntfy rejected the token or password in `ntfy_auth` (HTTP 401).")
        case HTTPStatus.FORBIDDEN:
            return _("Your ntfy account may not publish to this topic (HTTP 403).")
        case HTTPStatus.TOO_MANY_REQUESTS:
            return _("The ntfy rate limit was reached (HTTP 429).")
        case _:
            return _("ntfy responded with HTTP {code}.", code=status)
