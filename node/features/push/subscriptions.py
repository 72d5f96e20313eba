"""Phones that are told when something waits, also while no page is open there.

They hear no more than that: what it is stands on the pages. So one message is enough for all that
is new, and a phone whose push service is busy gets one when that is over.
"""

from __future__ import annotations

import base64
import logging
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Annotated, Final, Literal, NamedTuple
from urllib.parse import urlsplit

import msgspec
import trio
from msgspec import Meta

from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.i18n.catalogue import catalogue
from passby.node.network.http_client import HttpResponse, find_place, tell_place
from passby.node.notifications.notifier import QUIET_LOOK_S
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

# Push services: what a phone gets from them, and what they say (RFC 8030); and ntfy.
#
# A message can be read by the phone's browser alone, and is signed by this node. The service sees
# that something is for this phone, how long it is, and from which node.
#
# A browser names the address at which its service takes messages. Whoever has a pass could name any
# other, as one within the home network. So only the services of known browsers count, and those
# that the owner has added.

PUSH_WITHIN_S: Final = 20.0
"""A push service, or ntfy, that answers later counts as away."""
PUSH_KEPT_S: Final = 24 * 3600
"""How long a push service keeps a message for a phone that is off; a day later, the pages tell."""
PUSH_SIGNED_S: Final = 12 * 3600
"""How long its signature is good: a day at most (RFC 8292, section 2)."""
PUSH_AGAIN_MAX_MS: Final = 24 * 3600 * 1000
"""The longest wait for a service that is away, also if it asks for more."""
PUSH_ENDPOINT_MAX: Final = 2000
"""Characters of the address at which a push service takes messages for a phone: they have 500."""

PushResult = Literal["sent", "gone", "too_large", "later", "refused"]
"""sent: the service has it. gone: the browser wants no more. too_large: for a message. later: the
service is busy or away. refused: it will never take it."""

_KNOWN: Final = ("fcm.googleapis.com", "web.push.apple.com")
_APPLE: Final = ".push.apple.com"
_KNOWN_BELOW: Final = (_APPLE, ".push.services.mozilla.com", ".notify.windows.com")


def service_of(endpoint: str, added: Sequence[str]) -> str:
    """Return the origin of the push service that a browser has named.

    Args:
        endpoint: where the service takes messages for this browser.
        added: origins of services that the owner trusts, besides those of known browsers.
    """
    with suppress(ValueError):  # no address at all
        parts = urlsplit(endpoint)
        host, origin = parts.hostname or "", f"{parts.scheme}://{parts.netloc}"
        is_plain = parts.username is None and endpoint.isascii() and endpoint.isprintable()
        if is_plain and not parts.fragment and len(endpoint) <= PUSH_ENDPOINT_MAX:
            is_known = host in _KNOWN or host.endswith(_KNOWN_BELOW)
            is_usual = parts.scheme == "https" and parts.port in {None, 443}
            if origin in added or (is_known and is_usual):
                return origin
    raise UsageError(
        _("Your browser is told by a service that this node does not know."),
        _("Whoever runs the node can add it: `passby config set push_services ADDRESS`"),
    )


def post(
    endpoint: str, headers: Mapping[str, str], body: bytes, added: Sequence[str]
) -> HttpResponse:
    """Hand a message to a push service, in this thread."""
    origin = service_of(endpoint, added)
    place = find_place(origin, at_home=origin in added)
    path = endpoint.removeprefix(origin) or "/"
    return tell_place(place, path, headers, body, within_s=PUSH_WITHIN_S)


def result_of(answer: HttpResponse) -> PushResult:
    """Return what an answer means (RFC 8030, sections 5 and 8.4, and 7.3 for a browser gone)."""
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
    """Return how long a service wants to be left alone, in ms; 0 if it does not say.

    `Retry-After` has seconds or a date (RFC 9110, section 10.2.3).
    """
    said = answer.headers.get("retry-after", "").strip()
    if said.isascii() and said.isdigit():
        wait_ms = int(said[:9]) * 1000
    else:
        try:
            wait_ms = int(parsedate_to_datetime(said).timestamp() * 1000) - now_ms
        except (ValueError, OverflowError):
            wait_ms = 0
    return min(max(wait_ms, 0), PUSH_AGAIN_MAX_MS)


_Key = Annotated[str, Meta(max_length=100)]
_POINT_BYTES: Final = 65
_SECRET_BYTES: Final = 16


class BrowserKeys(msgspec.Struct, frozen=True):
    """The keys of a browser, as it names them (RFC 8291, section 2), base64url."""

    p256dh: _Key
    auth: _Key


class PushAddress(msgspec.Struct, frozen=True):
    """What a browser says of itself (https://www.w3.org/TR/push-api/#dom-pushsubscriptionjson)."""

    endpoint: Annotated[str, Meta(max_length=PUSH_ENDPOINT_MAX)]
    keys: BrowserKeys


class ServerKey(NamedTuple):
    """The key by which push services know this node: private and public, base64url."""

    private: str
    public: str

    @classmethod
    def of(cls, private: str) -> ServerKey:
        """Return a key with its public half; "" makes a new one."""
        from cryptography.hazmat.primitives.asymmetric import ec
        from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

        key = (
            ec.derive_private_key(int.from_bytes(_bytes(private)), ec.SECP256R1())
            if private
            else ec.generate_private_key(ec.SECP256R1())
        )
        point = key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        return cls(_text(key.private_numbers().private_value.to_bytes(32)), _text(point))


def seal(text: bytes, keys: BrowserKeys) -> bytes:
    """Return a text that only this browser can read (RFC 8291)."""
    import http_ece
    from cryptography.hazmat.primitives.asymmetric import ec

    try:
        point, secret = _bytes(keys.p256dh), _bytes(keys.auth)
        if (len(point), len(secret)) != (_POINT_BYTES, _SECRET_BYTES):
            raise ValueError(keys.p256dh)
        once = ec.generate_private_key(ec.SECP256R1())
        sealed: bytes = http_ece.encrypt(text, private_key=once, dh=point, auth_secret=secret)
    except (ValueError, http_ece.ECEException):
        raise UsageError(_("Your browser’s keys do not fit.")) from None
    return sealed


def headers_of(key: ServerKey, service: str, contact: str, now_ms: int) -> dict[str, str]:
    """Return the headers of a message, with the node's signature (RFC 8292).

    Args:
        key: of this node.
        service: the origin of the push service.
        contact: "https://" and a host: who sends this. Apple's service wants one that it finds.
        now_ms: Unix milliseconds.
    """
    from py_vapid import Vapid02

    claims = {"aud": service, "sub": contact, "exp": now_ms // 1000 + PUSH_SIGNED_S}
    signed: dict[str, str] = Vapid02.from_raw(key.private.encode()).sign(claims)
    # A newer message takes the place of one that its phone has not fetched yet.
    return {**signed, "TTL": str(PUSH_KEPT_S), "Urgency": "high", "Topic": "news"}


def _bytes(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def _text(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


async def tell_topic(topic: str, text: str) -> str | None:
    """Publish a text; return what went wrong, or None."""

    def publish() -> int:
        server, _, name = topic.rpartition("/")
        # The owner has typed it, so it may lie in the home network.
        place = find_place(server, at_home=True)
        headers = {"Title": "passby"}
        body = text.encode()
        return tell_place(place, f"/{name}", headers, body, within_s=PUSH_WITHIN_S).status

    try:
        status = await trio.to_thread.run_sync(publish, abandon_on_cancel=True)
    except LocalError as error:
        return error.message
    return None if status == 200 else _("ntfy has answered with {code}.", code=status)


log = logging.getLogger(__name__)
PUSH_AGAIN_MS: Final = 60 * 1000
"""The first wait for a service that is away; doubled each time."""
PUSH_TRIES_MAX: Final = 10
"""Nine doubled waits are nine hours: after that, whoever waited has waited in vain."""
_HERE: Final = "https://localhost"
"""Who sends a message, where browsers of this machine alone see the pages."""


class ToldPhone(msgspec.Struct, frozen=True, omit_defaults=True):
    """A browser that is told.

    Attributes:
        holder: the id of its pass, with which this ends.
        address: where it is told.
        language: in which.
        due_ms: it is to be told again then, Unix milliseconds; 0 if nothing waits for it.
        tries: how often in a row its service was busy or away.
    """

    holder: str
    address: PushAddress
    language: str
    due_ms: int = 0
    tries: int = 0


class _KeptPhones(msgspec.Struct, frozen=True):
    key: str = ""
    phones: tuple[ToldPhone, ...] = ()


def something_waits() -> str:
    """Return all that a phone, and whoever is on the way to it, is told."""
    return _("Something waits for you")


class Phones:
    """Tells the phones of one home."""

    def __init__(
        self,
        path: Path | None,
        passes: BrowserSessions,
        config: Callable[[], Config],
        clock: Clock,
        results: Counter[str],
    ) -> None:
        self._file = PrivateFile[_KeptPhones](path, _KeptPhones, _KeptPhones())
        self._passes = passes
        self._config = config
        self._clock = clock
        self._results = results
        self._due = trio.Event()
        self._fault: str | None = None
        self.on_told_later: Callable[[], object] = lambda: None
        """Called when a phone was told whose service had been away."""

    def key(self) -> str:
        """Return by which key browsers know this node; it is made when first asked for."""
        kept = self._file.read()
        key = ServerKey.of(kept.key)
        if not kept.key:
            self._file.write(msgspec.structs.replace(kept, key=key.private))
        return key.public

    def all(self) -> tuple[ToldPhone, ...]:
        """Return those whose pass is still good."""
        good = {each.id for each in self._passes.all()}
        return tuple(phone for phone in self._file.read().phones if phone.holder in good)

    def add(self, holder: str, address: PushAddress, language: str) -> None:
        """Tell a browser from now on, instead of the one before with its pass."""
        service_of(address.endpoint, self._config().push_services)
        if not self.can_tell(address):
            raise UsageError(_("Safari is told only if these pages have a name and a certificate."))
        seal(b"", address.keys)
        others = (
            one
            for one in self.all()
            if one.holder != holder and one.address.endpoint != address.endpoint
        )
        self._keep((*others, ToldPhone(holder, address, language)))

    def can_tell(self, address: PushAddress) -> bool:
        """Tell whether its service takes messages of this node: Apple's wants a sender's name."""
        host = urlsplit(address.endpoint).hostname or ""
        return not host.endswith(_APPLE) or self._contact() != _HERE

    def forget(self, holder: str) -> None:
        """Tell the browser with this pass no more."""
        left = tuple(one for one in self.all() if one.holder != holder)
        if left != self._file.read().phones:
            self._keep(left)

    async def tell(self) -> str | None:
        """Tell all phones that something waits; return what went wrong, or None.

        One whose service is busy or away is told later, by `run`.
        """
        self._fault = None
        await self._tell([phone for phone in self.all() if not phone.due_ms])
        return self._fault

    async def run(self, is_quiet: Callable[[], bool], waits: Callable[[], bool]) -> None:
        """Tell those later whose service was busy, until cancelled.

        Args:
            is_quiet: whether nobody is to be told anything now.
            waits: whether there is something that the person has not looked at yet.
        """
        while True:
            due = [phone.due_ms for phone in self.all() if phone.due_ms]
            wait_s = (min(due) - self._clock()) / 1000 if due else float("inf")
            if wait_s > 0:
                self._due = trio.Event()
                # The clock on the wall may be set meanwhile.
                with trio.move_on_after(min(wait_s, QUIET_LOOK_S) if due else wait_s):
                    await self._due.wait()
                continue
            if is_quiet():
                await trio.sleep(QUIET_LOOK_S)
                continue
            now_ms = self._clock()
            late = [one for one in self.all() if 0 < one.due_ms <= now_ms]
            # On the disk nothing waits for them any more: a crash now does not tell them twice.
            noted = [phone for phone in late if self._change(phone, due_ms=0)]
            if waits():
                await self._tell(noted)
            if len(noted) < len(late):
                await trio.sleep(QUIET_LOOK_S)  # until the disk has room

    async def _tell(self, phones: list[ToldPhone]) -> None:
        async with trio.open_nursery() as nursery:
            for phone in phones:
                nursery.start_soon(self._tell_one, phone)

    async def _tell_one(self, phone: ToldPhone) -> None:
        with use_catalogue(catalogue(phone.language)):
            text = msgspec.json.encode({"text": something_waits()})
        answer: HttpResponse | None = None
        try:
            answer = await self._post(phone, seal(text, phone.address.keys))
            if result_of(answer) == "too_large":
                # Its page knows the words, too.
                answer = await self._post(phone, b"")
            result: str = result_of(answer)
        except LocalError as error:
            result, self._fault = "later", error.message
        if result == "gone":
            self._change(phone, is_gone=True)
        elif result == "later":
            result = self._wait(phone, answer)
        elif result == "sent":
            if phone.tries:
                self.on_told_later()
                self._change(phone, tries=0)
        else:
            host = service_of(phone.address.endpoint, self._config().push_services)
            told = b"" if answer is None else answer.data
            self._fault = _(
                "{host} refuses to tell a phone: {why}.",
                host=host,
                why=told.decode("ascii", "replace") or (answer.status if answer else ""),
            )
        self._results[result] += 1
        log.info("a phone was told: %s", result)

    async def _post(self, phone: ToldPhone, body: bytes) -> HttpResponse:
        added = self._config().push_services
        key, endpoint = ServerKey.of(self._file.read().key), phone.address.endpoint
        headers = headers_of(key, service_of(endpoint, added), self._contact(), self._clock())
        if body:
            headers |= {"Content-Encoding": "aes128gcm", "Content-Type": "application/octet-stream"}
        return await trio.to_thread.run_sync(
            post, endpoint, headers, body, added, abandon_on_cancel=True
        )

    def _contact(self) -> str:
        origin = urlsplit(self._passes.origin_outside() or _HERE)
        is_named = origin.scheme == "https" and ":" not in (origin.hostname or ":")
        return f"https://{origin.hostname}" if is_named else _HERE

    def _wait(self, phone: ToldPhone, answer: HttpResponse | None) -> str:
        """Note when to tell a phone again; return the result to count."""
        if phone.tries + 1 >= PUSH_TRIES_MAX:
            self._change(phone, due_ms=0, tries=0)
            return "given_up"
        now_ms = self._clock()
        asked_ms = 0 if answer is None else wait_of(answer, now_ms)
        wait_ms = asked_ms or min(PUSH_AGAIN_MS * 2**phone.tries, PUSH_AGAIN_MAX_MS)
        self._change(phone, due_ms=now_ms + wait_ms, tries=phone.tries + 1)
        self._due.set()
        return "later"

    def _change(self, phone: ToldPhone, *, is_gone: bool = False, **changed: int) -> bool:
        """Note something of a phone, unless it has another address by now; return if it is kept."""
        found = []
        for one in self.all():
            if one.address != phone.address:
                found.append(one)
            elif not is_gone:
                found.append(msgspec.structs.replace(one, **changed))
        try:
            self._keep(tuple(found))
        except LocalError as error:
            log.warning("%s %s", error.message, error.hint)
            return False
        return True

    def _keep(self, phones: tuple[ToldPhone, ...]) -> None:
        self._file.write(msgspec.structs.replace(self._file.read(), phones=phones))
