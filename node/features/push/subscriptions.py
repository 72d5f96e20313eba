"""Web Push subscriptions and delivery, which notify a phone while the web app is closed.

Most notifications say only that something is waiting, so one message covers all new events. Those
about routes have their own text and a deadline. Both kinds are retried if a push service is busy.
"""

from __future__ import annotations

import base64
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC
from email.utils import parsedate_to_datetime
from functools import partial
from pathlib import Path
from typing import Annotated, Final, Literal, NamedTuple
from urllib.parse import urlsplit

import msgspec
import trio
from msgspec import Meta

from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.features.push import _retry_queue
from passby.node.features.push.alerts import Alert
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.i18n.catalogue import catalogue
from passby.node.network.http_client import HttpResponse, http_post, resolve_endpoint
from passby.node.notifications.notifier import QUIET_LOOK_S
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

# The Web Push protocol (RFC 8030).
#
# A message is encrypted for the phone's browser and signed by this node. The push service learns
# the recipient, the length and the sending node.
#
# The browser supplies the endpoint URL, so anyone with a session token could point it elsewhere,
# such as at a host on the LAN (SSRF). Only the push services of known browsers, and those that the
# user has added, are therefore allowed.

PUSH_WITHIN_S: Final = 20.0
"""Timeout in seconds for a request to a push service or to ntfy."""
PUSH_KEPT_S: Final = 24 * 3600
"""Seconds for which a push service stores a message for an offline phone (the TTL).

After a day, the user sees the news in the web app instead.
"""
PUSH_SIGNED_S: Final = 12 * 3600
"""Lifetime in seconds of a message's VAPID token, at most a day (RFC 8292, section 2)."""
PUSH_AGAIN_MAX_MS: Final = 24 * 3600 * 1000
"""Maximum delay in milliseconds before retrying a push, even if the service asks for more."""
PUSH_ENDPOINT_MAX: Final = 2000
"""Maximum number of characters in a Web Push endpoint URL. Real ones have about 500."""

PushResult = Literal["sent", "gone", "too_large", "later", "refused"]
"""Outcome of a request to a push service.

- sent: the service accepted the message.
- gone: the subscription has ended.
- too_large: the payload is too large.
- later: the service is busy or unavailable.
- refused: the service rejected the message permanently.
"""

_KNOWN_HOSTS: Final = ("fcm.googleapis.com", "jmt17.google.com", "web.push.apple.com")
"""Chromium builds outside the stable channel subscribe at jmt17.google.com."""
_APPLE_SUFFIX: Final = ".push.apple.com"
_KNOWN_SUFFIXES: Final = (_APPLE_SUFFIX, ".push.services.mozilla.com", ".notify.windows.com")


def service_of(endpoint: str, added: Sequence[str]) -> str:
    """Check that a Web Push endpoint belongs to an allowed service, and return its origin.

    Args:
        endpoint: the endpoint URL from the browser's subscription.
        added: the origins that the user allows in addition to those of known browsers.

    Raises:
        UsageError: the URL is invalid or its service is not allowed.
    """
    with suppress(ValueError):  # not a valid URL
        parts = urlsplit(endpoint)
        host, origin = parts.hostname or "", f"{parts.scheme}://{parts.netloc}"
        is_plain = parts.username is None and endpoint.isascii() and endpoint.isprintable()
        if is_plain and not parts.fragment and len(endpoint) <= PUSH_ENDPOINT_MAX:
            is_known = host in _KNOWN_HOSTS or host.endswith(_KNOWN_SUFFIXES)
            is_standard_https = parts.scheme == "https" and parts.port in {None, 443}
            if origin in added or (is_known and is_standard_https):
                return origin
    raise UsageError(
        _("Your browser uses a push service that this node doesn't recognise."),
        _("The node's operator can add it: `passby config set push_services ADDRESS`"),
    )


def post(
    endpoint: str, headers: Mapping[str, str], body: bytes, added: Sequence[str]
) -> HttpResponse:
    """POST a message to an allowed Web Push endpoint and return the response. Blocks."""
    origin = service_of(endpoint, added)
    target = resolve_endpoint(origin, at_home=origin in added)
    path = endpoint.removeprefix(origin) or "/"
    return http_post(target, path, headers, body, within_s=PUSH_WITHIN_S)


def result_of(answer: HttpResponse) -> PushResult:
    """Classify a push service's response by its HTTP status (RFC 8030, sections 5, 7.3, 8.4)."""
    match answer.status:
        case status if 200 <= status < 300:
            return "sent"
        case 404 | 410:
            return "gone"
        case 413:
            return "too_large"
        case 408 | 429:
            return "later"
        case status if status >= 500:
            return "later"
        case _:
            return "refused"


def wait_of(answer: HttpResponse, now_ms: int) -> int:
    """Return the response's `Retry-After` delay in milliseconds, or 0 if it has none.

    The header has seconds or a date (RFC 9110, section 10.2.3). The result is capped at
    PUSH_AGAIN_MAX_MS.
    """
    retry_after = answer.headers.get("retry-after", "").strip()
    if retry_after.isascii() and retry_after.isdigit():
        wait_ms = int(retry_after[:9]) * 1000
    else:
        try:
            at = parsedate_to_datetime(retry_after)  # HTTP's asctime form implies UTC
            wait_ms = int(at.replace(tzinfo=at.tzinfo or UTC).timestamp() * 1000) - now_ms
        except (ValueError, OverflowError):
            wait_ms = 0
    return min(max(wait_ms, 0), PUSH_AGAIN_MAX_MS)


_Key = Annotated[str, Meta(max_length=100)]
_POINT_BYTES: Final = 65
_SECRET_BYTES: Final = 16


class BrowserKeys(msgspec.Struct, frozen=True):
    """The encryption keys of a Web Push subscription (RFC 8291, section 2).

    Attributes:
        p256dh, auth: The browser's public key and authentication secret, in base64url.
    """

    p256dh: _Key
    auth: _Key


class PushAddress(msgspec.Struct, frozen=True):
    """A browser's Web Push subscription.

    See https://www.w3.org/TR/push-api/#dom-pushsubscriptionjson.

    Attributes:
        endpoint: The URL of the browser's push service.
        keys: The subscription's encryption keys.
    """

    endpoint: Annotated[str, Meta(max_length=PUSH_ENDPOINT_MAX)]
    keys: BrowserKeys


class ServerKey(NamedTuple):
    """The VAPID key pair that identifies this node to push services, in base64url."""

    private: str
    public: str

    @classmethod
    def of(cls, private: str) -> ServerKey:
        """Return the key pair for a private key, or generate a new pair if `private` is ""."""
        from cryptography.hazmat.primitives.asymmetric import ec
        from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

        key = (
            ec.derive_private_key(int.from_bytes(_decode_base64url(private)), ec.SECP256R1())
            if private
            else ec.generate_private_key(ec.SECP256R1())
        )
        point = key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        return cls(
            _encode_base64url(key.private_numbers().private_value.to_bytes(32)),
            _encode_base64url(point),
        )


def seal(text: bytes, keys: BrowserKeys) -> bytes:
    """Encrypt a Web Push payload for the browser that has `keys` (RFC 8291).

    Raises:
        UsageError: the keys are invalid.
    """
    import http_ece
    from cryptography.hazmat.primitives.asymmetric import ec

    try:
        point, secret = _decode_base64url(keys.p256dh), _decode_base64url(keys.auth)
        if (len(point), len(secret)) != (_POINT_BYTES, _SECRET_BYTES):
            raise ValueError(keys.p256dh)
        ephemeral_key = ec.generate_private_key(ec.SECP256R1())
        ciphertext: bytes = http_ece.encrypt(
            text, private_key=ephemeral_key, dh=point, auth_secret=secret
        )
    except (ValueError, http_ece.ECEException):
        raise UsageError(_("Your browser's push notification keys are invalid.")) from None
    return ciphertext


def headers_of(key: ServerKey, service: str, contact: str, now_ms: int) -> dict[str, str]:
    """Return the HTTP headers of a Web Push request, including VAPID authorisation (RFC 8292).

    Args:
        key: this node's VAPID key.
        service: the origin of the push service.
        contact: the sender's HTTPS origin. Apple's service requires a host name that resolves.
        now_ms: the current time in Unix milliseconds.
    """
    from py_vapid import Vapid02

    claims = {"aud": service, "sub": contact, "exp": now_ms // 1000 + PUSH_SIGNED_S}
    signed: dict[str, str] = Vapid02.from_raw(key.private.encode()).sign(claims)
    # With the same Topic, a new message replaces one that the phone has not fetched yet.
    return {**signed, "TTL": str(PUSH_KEPT_S), "Urgency": "high", "Topic": "news"}


def _decode_base64url(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def _encode_base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


log = logging.getLogger(__name__)
PUSH_AGAIN_MS: Final = 60 * 1000
"""Initial delay in milliseconds before retrying an unavailable push service. It then doubles."""
PUSH_TRIES_MAX: Final = 10
"""Maximum number of attempts to deliver a push notification.

The nine delays add up to about nine hours, after which the notification is no longer useful.
"""
_LOCAL_CONTACT: Final = "https://localhost"
"""VAPID contact to use when the web UI has no public HTTPS host name."""


class PushSubscription(msgspec.Struct, frozen=True, omit_defaults=True):
    """A browser that is subscribed to Web Push, with its retry state.

    Attributes:
        holder: the id of its browser session. The subscription ends with the session.
        address: the Web Push subscription.
        language: the language of its notifications.
        due_ms: the time of the next retry in Unix milliseconds, or 0 if none is pending.
        tries: the number of consecutive attempts at which the service was busy or unavailable.
        queue: the alerts that the next retry sends. None is the generic alert.
    """

    holder: str
    address: PushAddress
    language: str
    due_ms: int = 0
    tries: int = 0
    queue: tuple[Alert | None, ...] = ()


class _StoredSubscriptions(msgspec.Struct, frozen=True):
    key: str = ""
    phones: tuple[PushSubscription, ...] = ()
    stopped: tuple[str, ...] = ()


def something_waits() -> str:
    """Return the translated text of a push notification that has no details."""
    return _("You have a new notification")


class PushSender:
    """Stores a node's Web Push subscriptions and sends notifications to them, with retries."""

    def __init__(
        self,
        path: Path | None,
        passes: BrowserSessions,
        config: Callable[[], Config],
        clock: Clock,
        results: Counter[str],
    ) -> None:
        self._file = PrivateFile[_StoredSubscriptions](
            path, _StoredSubscriptions, _StoredSubscriptions()
        )
        self._sessions = passes
        self._config = config
        self._clock = clock
        self._results = results
        self._retry_scheduled = _wakeups.Wakeup()
        self._wait_while_quiet: Callable[[], Awaitable[None]] = partial(trio.sleep, QUIET_LOOK_S)
        """Returns when `is_quiet` may have changed. The node replaces it with an exact wait."""
        self._fault: str | None = None
        self.on_told_later: Callable[[], object] = lambda: None
        """Callback for when a notification is delivered after earlier attempts failed."""
        self.is_unseen: Callable[[str], bool] = lambda _id: True
        """Returns whether the notification with this id is still worth a retry."""
        self._sending = trio.Lock()
        self._tokens: dict[tuple[str, str, str], tuple[int, dict[str, str]]] = {}
        """The signing time and the headers for each VAPID key, push service and contact."""

    def key(self) -> str:
        """Return this node's VAPID public key, generating and saving it on first use."""
        stored = self._file.read()
        key = ServerKey.of(stored.key)
        if not stored.key:
            self._file.write(msgspec.structs.replace(stored, key=key.private))
        return key.public

    def all(self) -> tuple[PushSubscription, ...]:
        """Return the subscriptions whose browser sessions are still valid."""
        valid_ids = {browser_session.id for browser_session in self._sessions.all()}
        return tuple(phone for phone in self._file.read().phones if phone.holder in valid_ids)

    def stopped(self) -> list[str]:
        """Return the ids of the browser sessions whose subscription the push service has ended."""
        stopped = self._file.read().stopped
        return [session.id for session in self._sessions.all() if session.id in stopped]

    def add(self, holder: str, address: PushAddress, language: str) -> None:
        """Subscribe the browser session `holder`, replacing its previous subscription.

        Raises:
            UsageError: the push service is not allowed or not usable, or the keys are invalid.
        """
        service_of(address.endpoint, self._config().push_services)
        if not self.can_tell(address):
            raise UsageError(
                _(
                    "Notifications in Safari only work if the web app has a domain name and"
                    " a TLS certificate."
                )
            )
        seal(b"", address.keys)
        others = (
            phone
            for phone in self.all()
            if phone.holder != holder and phone.address.endpoint != address.endpoint
        )
        stopped = [other for other in self.stopped() if other != holder]
        self._save((*others, PushSubscription(holder, address, language)), stopped)

    def can_tell(self, address: PushAddress) -> bool:
        """Return whether the subscription's push service accepts messages from this node.

        Apple's service requires the node to have a public HTTPS host name.
        """
        host = urlsplit(address.endpoint).hostname or ""
        return not host.endswith(_APPLE_SUFFIX) or self._contact() != _LOCAL_CONTACT

    def forget(self, holder: str) -> None:
        """Remove the subscription of the browser session `holder`, if it has one."""
        remaining = tuple(phone for phone in self.all() if phone.holder != holder)
        self._save(remaining, [other for other in self.stopped() if other != holder])

    def app_origin(self) -> str | None:
        """Return the base URL at which a phone can open the web app, or None if there is none."""
        return self._sessions.phone_origin()

    async def tell(self, alerts: Sequence[Alert | None] = (None,)) -> str | None:
        """Notify all subscribed browsers. Return an error message, or None if there was no error.

        One push is sent for each of `alerts`, where None is the generic alert. If a push service is
        busy or unavailable, the alerts are queued and `run` retries them. A generic alert waits for
        a pending retry, whereas one with a text is urgent and is tried at once. A browser with
        limited access gets only one generic alert.
        """
        async with self._sending:
            self._fault = None
            owners = {session.id for session in self._sessions.all() if session.is_owner}
            async with trio.open_nursery() as nursery:
                for phone in self.all():
                    new = alerts if phone.holder in owners else [None]
                    waiting = _retry_queue.unseen(_queue_of(phone), self.is_unseen)
                    queue = _retry_queue.current((*waiting, *new), self._clock())
                    if phone.due_ms and not any(new):
                        if queue != _queue_of(phone):
                            self._update(phone, queue=queue)
                    else:
                        nursery.start_soon(self._send_queue, phone, queue, any(new))
            return self._fault

    async def run(self, is_quiet: Callable[[], bool], waits: Callable[[], bool]) -> None:
        """Retry the notifications whose push service was unavailable, until cancelled.

        Args:
            is_quiet: returns whether notifications are muted right now.
            waits: returns whether the user still has unseen notifications.
        """
        while True:
            due_ms = min((phone.due_ms for phone in self.all() if phone.due_ms), default=None)
            if due_ms is None or due_ms > self._clock():
                await self._retry_scheduled.wait_until(self._clock, due_ms)
                continue
            if is_quiet():
                await self._wait_while_quiet()
                continue
            async with self._sending, trio.open_nursery() as nursery:
                now_ms = self._clock()
                overdue = [phone for phone in self.all() if 0 < phone.due_ms <= now_ms]
                # Clear the retry on disk first, so that a crash cannot cause a duplicate.
                cleared = [phone for phone in overdue if self._update(phone, due_ms=0, queue=())]
                for phone in cleared if waits() else ():
                    queue = _retry_queue.unseen(_queue_of(phone), self.is_unseen)
                    nursery.start_soon(self._send_queue, phone, queue)
            if len(cleared) < len(overdue):
                await trio.sleep(QUIET_LOOK_S)  # saving failed, so wait for disk space

    async def _send_queue(
        self,
        phone: PushSubscription,
        queue: Sequence[Alert | None],
        restarts_backoff: bool = False,  # noqa: FBT001, FBT002 - `start_soon` takes no keywords
    ) -> None:
        """Send alerts in order. If the service is unavailable, store the rest for a retry."""
        queue = _retry_queue.current(queue, self._clock())
        for position, alert in enumerate(queue):
            result, response = await self._notify(phone, alert)
            outcome: str = result
            if result == "gone":
                self._update(phone, is_gone=True)
            elif result == "later":
                tries = 0 if restarts_backoff else phone.tries
                outcome = self._schedule_retry(phone, queue[position:], tries, response)
            elif phone.tries:
                if result == "sent":
                    self.on_told_later()
                self._update(phone, due_ms=0, tries=0, queue=())
                phone = msgspec.structs.replace(phone, tries=0)
            self._results[outcome] += 1
            log.info("a phone was told: %s", outcome)
            if result in {"gone", "later"}:
                return

    async def _notify(
        self, phone: PushSubscription, alert: Alert | None
    ) -> tuple[PushResult, HttpResponse | None]:
        with use_catalogue(catalogue(phone.language)):
            payload = msgspec.json.encode(
                {"id": alert.id, "text": alert.text, "path": alert.path}
                if alert
                else {"text": something_waits()}
            )
        try:
            response = await self._post(phone, seal(payload, phone.address.keys), alert)
            if result_of(response) == "too_large":
                # Send no payload. The service worker has the same text built in.
                response = await self._post(phone, b"")
        except LocalError as error:
            self._fault = error.message
            return "later", None
        result = result_of(response)
        if result in {"refused", "too_large"}:
            self._fault = _(
                "{host} rejected a push notification: {why}.",
                host=service_of(phone.address.endpoint, self._config().push_services),
                why=response.data.decode("ascii", "replace") or response.status,
            )
        return result, response

    async def _post(
        self, phone: PushSubscription, body: bytes, alert: Alert | None = None
    ) -> HttpResponse:
        added, endpoint = self._config().push_services, phone.address.endpoint
        headers = self._signed_headers(service_of(endpoint, added))
        if alert is not None:
            del headers["Topic"]  # a later push must not replace this one
            if alert.until_ms:
                left_s = (alert.until_ms - self._clock()) // 1000
                headers["TTL"] = str(min(max(left_s, 0), PUSH_KEPT_S))
        if body:
            headers |= {"Content-Encoding": "aes128gcm", "Content-Type": "application/octet-stream"}
        return await trio.to_thread.run_sync(
            post, endpoint, headers, body, added, abandon_on_cancel=True
        )

    def _contact(self) -> str:
        origin = urlsplit(self._sessions.origin_outside() or _LOCAL_CONTACT)
        is_named = origin.scheme == "https" and ":" not in (origin.hostname or ":")
        return f"https://{origin.hostname}" if is_named else _LOCAL_CONTACT

    def _signed_headers(self, service: str) -> dict[str, str]:
        """Return the headers for a push service, reusing the VAPID token for half its lifetime.

        Apple asks senders not to renew the token more than once an hour.
        """
        now_ms, contact, key = self._clock(), self._contact(), self._file.read().key
        signed_ms, headers = self._tokens.get((key, service, contact), (0, {}))
        if not headers or not 0 <= now_ms - signed_ms < PUSH_SIGNED_S * 1000 // 2:
            headers = headers_of(ServerKey.of(key), service, contact, now_ms)
            self._tokens[key, service, contact] = now_ms, headers
        return dict(headers)

    def _schedule_retry(
        self,
        phone: PushSubscription,
        queue: tuple[Alert | None, ...],
        tries: int,
        response: HttpResponse | None,
    ) -> str:
        """Schedule a retry and return "later", or return "given_up" after PUSH_TRIES_MAX tries.

        The delay is the response's `Retry-After` if it has one, and otherwise grows exponentially.
        """
        if tries + 1 >= PUSH_TRIES_MAX:
            self._update(phone, due_ms=0, tries=0, queue=())
            return "given_up"
        now_ms = self._clock()
        retry_after_ms = 0 if response is None else wait_of(response, now_ms)
        wait_ms = retry_after_ms or min(PUSH_AGAIN_MS * 2**tries, PUSH_AGAIN_MAX_MS)
        self._update(phone, due_ms=now_ms + wait_ms, tries=tries + 1, queue=queue)
        self._retry_scheduled.set()
        return "later"

    def _update(self, phone: PushSubscription, *, is_gone: bool = False, **changed: object) -> bool:
        """Update or remove a subscription, and return whether the change could be saved.

        Has no effect if the browser has subscribed with a new address in the meantime.
        """
        updated, stopped = [], self.stopped()
        for existing in self.all():
            if existing.address != phone.address:
                updated.append(existing)
            elif is_gone:
                stopped.append(existing.holder)
            else:
                updated.append(msgspec.structs.replace(existing, **changed))
        try:
            self._save(tuple(updated), stopped)
        except LocalError as error:
            log.warning("%s %s", error.message, error.hint)
            return False
        return True

    def _save(self, phones: tuple[PushSubscription, ...], stopped: Sequence[str]) -> None:
        stored = msgspec.structs.replace(self._file.read(), phones=phones, stopped=tuple(stopped))
        if stored != self._file.read():
            self._file.write(stored)


def _queue_of(phone: PushSubscription) -> tuple[Alert | None, ...]:
    """Return the alerts that wait for a retry. Earlier versions stored only the retry's time."""
    return (phone.queue or (None,)) if phone.due_ms else ()
