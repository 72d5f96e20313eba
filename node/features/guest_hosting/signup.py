"""Guest sign-up: the routes that turn a sign-up link into a guest's data directory.

The host generates a device key for each link. The browser generates the recovery phrase, derives
the root key from it, certifies the device key, and sends only the certificate. The recovery phrase
therefore never reaches the host. The host has the same powers as any other device of the user,
until the user revokes that device.

The routes are documented in docs/reference/api/guest-setup.md.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from itertools import islice
from typing import Annotated, Final
from urllib.parse import parse_qsl

import msgspec
import trio
from jinja2 import Environment
from msgspec import Meta
from starlette.requests import ClientDisconnect, Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route
from starlette.types import Scope

from passby.geo.cells import PUBLISHED_RESOLUTION, cell_text, centre_of, parse_cell, resolution_of
from passby.geo.places.geocode import refuse_unknown_district
from passby.ledger.open_lots import said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.api.admin import PlacesApi
from passby.node.api.app import json_answer, refusal_answer
from passby.node.api.route_registration import language_in, whole_body
from passby.node.clock import machine_clock
from passby.node.features._accounts import browser_names as _browser_names
from passby.node.features._accounts import ceremonies as _ceremonies
from passby.node.features._accounts import passkeys as _passkeys
from passby.node.features.guest_hosting import _capacity
from passby.node.features.guest_hosting._failover import recovery as _recovery
from passby.node.features.guest_hosting._sign_in import accounts as _accounts
from passby.node.features.guest_hosting._sign_in import clients as _clients
from passby.node.features.guest_hosting._sign_in import routes as _sign_in_routes
from passby.node.features.guest_hosting._sign_up import admission as _admission
from passby.node.features.guest_hosting._sign_up import open_links as _open_links
from passby.node.features.guest_hosting.guest_admin import sign_in_path
from passby.node.features.guest_hosting.guest_store import Guests, InvitedGuest, guest_config
from passby.node.features.guest_hosting.limits import (
    BROUGHT_MAX,
    COMING_FOR_MS,
    DEALINGS_READ_MAX,
    STRANGERS_AT_ONCE,
    STRANGERS_KNOWN_MAX,
    STRANGERS_PER_MINUTE,
    check_space,
    room_at,
)
from passby.node.home import _state_files
from passby.node.home._time_zones import names as _zone_names
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.backup import Backup, runs_of, take_in
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config, first_config
from passby.node.home.country_defaults import with_country_defaults
from passby.node.home.data_directory import Home
from passby.node.home.named_places import OwnPlaces, home_cell
from passby.node.i18n.catalogue import catalogue
from passby.node.messages.backup_host import kept_devices, read_kept
from passby.node.network.token_bucket import Buckets
from passby.node.parsing.json_value import Json
from passby.node.trust.display_names import held_name
from passby.node.trust.invite_link import Invite
from passby.node.web import _place_picker
from passby.node.web.http_base import FORM_MAX, PLACES_SHOWN
from passby.node.web.security import set_session_cookie
from passby.protocol.entry_types import TRADE_TYPES, trade_of
from passby.protocol.errors import LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import current_language, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import STATEMENT_MAX, Certificate

log = logging.getLogger(__name__)
_RESTORES_MAX: Final = 4
"""Maximum number of restores in progress. Each holds up to `BROUGHT_MAX` bytes in memory."""
_UPLOAD_WITHIN_S: Final = 1200
"""Seconds after which a stalled upload gives up its turn. The largest needs 0.5 Mbit/s."""
_NO_STORE: Final = {"Cache-Control": "no-store"}


class MoveInBody(msgspec.Struct, forbid_unknown_fields=True):
    """Request body of `POST /begin/KEY/device`, which creates a new guest's account.

    Attributes:
        certificate: the certificate for the device key, signed by the guest's root key, in hex.
        name: the guest's display name.
        place: the guest's location as free text. Defaults to the operator's location.
    """

    certificate: Annotated[str, Meta(max_length=2 * STATEMENT_MAX)]
    name: Annotated[str, Meta(max_length=120)]
    place: Annotated[str, Meta(max_length=200)] = ""


class _SignUpBody(MoveInBody, forbid_unknown_fields=True):
    time_zone: Annotated[str, Meta(max_length=64)] = ""
    passkey: _passkeys.Registration | None = None


class SignupPage:
    """Serves the sign-up page and its API routes under `/begin/KEY`.

    Args:
        guests: the guests and sign-up links on this machine.
        neighbour: the multiaddr at which guests' nodes reach the operator's node on this machine.
        templates: the Jinja environment for rendering pages.
    """

    def __init__(self, guests: Guests, neighbour: str, templates: Environment) -> None:
        self._guests = guests
        self._operator_address = neighbour
        self._templates = templates
        self._recovery = _recovery.Recovery(guests)
        self._open_links, self._pace = _open_links.OpenLinks(), _admission.Pace()
        self._create_lock = trio.Lock()
        self._restoring: set[str | bytes] = set()
        """The invited names and recovering root keys with a restore in progress: one each."""

    def routes(self) -> list[Route]:
        return [
            Route("/begin/{key}", self._require_link(self._page)),
            Route("/begin/{key}/device", self._require_link(self._device)),
            Route(
                "/begin/{key}/device", self._require_link(self._create_account), methods=["POST"]
            ),
            Route("/begin/{key}/copy", self._require_link(self._restore_account), methods=["POST"]),
            Route("/begin/{key}/known", self._require_link(self._known_devices)),
            Route("/begin/{key}/kept", self._require_link(self._stored_backup)),
            Route("/begin/{key}/places", self._require_link(self._places)),
            Route("/begin/{key}/places", self._require_link(self._pick_place), methods=["POST"]),
        ]

    def _require_link(
        self, handler: Callable[[Request, InvitedGuest], Awaitable[Response]]
    ) -> Callable[[Request], Awaitable[Response]]:
        async def guarded(request: Request) -> Response:
            with use_catalogue(catalogue(language_in(request.headers))):
                try:
                    guest = self._holder_of_link(request)
                    if guest is None:
                        return self._invalid_link_response(request)
                    return await handler(request, guest)
                except _admission.BusyError as error:
                    return refusal_answer(error, 429)
                except LocalError as error:
                    return refusal_answer(error)
                except ClientDisconnect:
                    return Response(status_code=499)

        return guarded

    def _holder_of_link(self, request: Request) -> InvitedGuest | None:
        key = request.path_params["key"]
        if visitor := self._open_links.holder_of(key):
            return visitor if self._operator().config().guests_open else None
        return self._recovery.holder_of(key) or self._guests.invited_by(key, machine_clock())

    def _proof(self, request: Request, guest: InvitedGuest) -> Certificate:
        """Return the certificate in the query, if its owner may restore an account here."""
        certificate = _parse_certificate(request.query_params.get("certificate", ""), guest)
        if isinstance(guest, _recovery.Recovering):
            self._recovery.check(certificate)
        return certificate

    def _invalid_link_response(self, request: Request) -> Response:
        message = _("This link has expired or has already been used.")
        hint = _("Ask the person who sent it for a new one.")
        if _recovery.is_link(request.path_params["key"]):
            hint = _("To continue, open {address} again.", address=f"{request.url.netloc}/recover")
        if request.url.path.count("/") > 2:  # an API call from the page's script
            return refusal_answer(RefusedError(message, hint))
        text = self._templates.get_template("error.html").render(
            message=message, hint=hint, can_sign_in=True
        )
        return HTMLResponse(text, 404, _NO_STORE)

    async def _page(self, request: Request, guest: InvitedGuest) -> Response:
        listing = request.query_params.get("thing", "")
        text = self._templates.get_template("guest_begin.html").render(
            name="" if guest.invite else guest.name,
            host=self._operator().config().name,
            is_recovery=isinstance(guest, _recovery.Recovering),
            pick=_place_picker.Pick("place"),
            link=f"/begin/{request.path_params['key']}",
            listing=listing if re.fullmatch("[0-9a-f]{12,64}", listing) else "",
            invite=request.scope.get("own_node_invite", ""),
        )
        return HTMLResponse(text, headers=_NO_STORE)

    async def _device(self, _: Request, guest: InvitedGuest) -> Response:
        """Return the device key that the browser must certify, and the guest's and host's names."""
        host = self._operator().config().name
        return json_answer({"name": guest.name, "host": host, "device": guest.device().hex()})

    async def _places(self, request: Request, _: InvitedGuest) -> Response:
        text = request.query_params.get("text", "")[:200]
        return json_answer(await PlacesApi(self._place_resolver()).places(text, PLACES_SHOWN))

    async def _pick_place(self, request: Request, _: InvitedGuest) -> Response:
        form = dict(
            parse_qsl(
                (await whole_body(request.stream(), FORM_MAX)).decode("latin-1"),
                keep_blank_values=True,
            )
        )
        pick = await _place_picker.read(form, "place", self._place_resolver().find)
        return await _place_picker.fragment(pick, is_area=True)

    async def _create_account(self, request: Request, guest: InvitedGuest) -> Response:
        """Create a new guest's data directory and give the browser a session token."""
        if isinstance(guest, _recovery.Recovering):
            return self._invalid_link_response(request)
        data = await whole_body(request.stream(), FORM_MAX)
        try:
            body = msgspec.json.decode(data, type=_SignUpBody)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise UsageError(_("Invalid request body: {error}.", error=error)) from None
        certificate = _parse_certificate(body.certificate, guest)
        cell = self._operator().config().cell
        if body.place.strip():
            place = await trio.to_thread.run_sync(self._place_resolver().find, body.place)
            if place.note:
                around = centre_of(parse_cell(cell))
                await trio.to_thread.run_sync(refuse_unknown_district, body.place, around)
            cell = home_cell(place.cell)
        fields: dict[str, object] = {
            "name": body.name.strip(),
            "cell": cell,
            "language": current_language(),
        }
        if _zone_names.is_known(body.time_zone):
            fields["time_zone"] = body.time_zone
        config = first_config(await trio.to_thread.run_sync(with_country_defaults, fields))
        passkey = None
        if body.passkey is not None:
            passkey = _ceremonies.register(
                body.passkey,
                f"/begin/{request.path_params['key']}",  # random and single-use, like a challenge
                _sign_in_routes.origin_of(request),
                _browser_names.describe(request.headers),
                machine_clock(),
            )
        return await self._create_data_directory(request, guest, certificate, config, None, passkey)

    async def _known_devices(self, request: Request, guest: InvitedGuest) -> Response:
        """List the user's earlier devices, for a user who has the recovery phrase but no backup."""
        certificate = _parse_certificate(request.query_params.get("certificate", ""), guest)
        begun = None
        if isinstance(guest, _recovery.Recovering):
            with suppress(_recovery.AlreadyHereError):
                begun = self._recovery.check(certificate)
        devices = await trio.to_thread.run_sync(known_devices, self._operator(), certificate.root)
        if begun:
            devices = [known for known in devices if known["device"] != begun.device.hex()]
        account = await trio.to_thread.run_sync(_accounts.with_root, self._guests, certificate.root)
        return json_answer({"devices": devices, "is_here": account is not None and not begun})

    async def _stored_backup(self, request: Request, guest: InvitedGuest) -> Response:
        """Return the encrypted backup that the host stores for one of the user's devices.

        The request must carry a certificate from the user's root key. Only the recovery phrase can
        decrypt the backup.
        """
        root = self._proof(request, guest).root
        devices = await trio.to_thread.run_sync(known_devices, self._operator(), root)
        device = request.query_params.get("device", "")
        if not any(
            known_device["device"] == device and known_device["copy"] for known_device in devices
        ):
            raise RefusedError(_("This server has no backup for you."))
        folder = self._operator().backups_path
        __, data = await trio.to_thread.run_sync(read_kept, folder, bytes.fromhex(device))
        return Response(data, 200, _NO_STORE, "application/octet-stream")

    async def _restore_account(self, request: Request, guest: InvitedGuest) -> Response:
        """Create a guest's data directory from a backup that the browser has already decrypted.

        If the request body is empty, rebuild the account from the operator's copy of the chain of
        the device named in the query.
        """
        certificate = self._proof(request, guest)
        # Anyone can get any number of recovery links and open links. The latter need not even a
        # known root key, so they leave half of the turns to the others.
        is_visitor = isinstance(guest, _open_links.Visitor)
        is_stored = not (is_visitor or isinstance(guest, _recovery.Recovering))
        owner = guest.name if is_stored else certificate.root
        turns = _RESTORES_MAX // 2 if is_visitor else _RESTORES_MAX
        if owner in self._restoring or len(self._restoring) >= turns:
            raise RefusedError(_("Too many requests. Try again in a minute."))
        self._restoring.add(owner)
        try:
            with trio.move_on_after(_UPLOAD_WITHIN_S) as upload:
                data = await whole_body(request.stream(), BROUGHT_MAX)
            if upload.cancelled_caught:
                raise RefusedError(_("The upload took too long."), _("Please try again."))
            device = request.query_params.get("device", "")
            backup = await trio.to_thread.run_sync(
                partial(Backup.read, data, certificate.root)
                if data
                else partial(
                    from_neighbours,
                    self._operator(),
                    certificate,
                    guest.name or _open_links.UNNAMED,
                    device,
                    machine_clock(),
                )
            )
            return await self._create_data_directory(
                request, guest, certificate, backup.config, backup
            )
        finally:
            self._restoring.discard(owner)

    async def _create_data_directory(
        self,
        request: Request,
        guest: InvitedGuest,
        certificate: Certificate,
        guest_choices: Config,
        backup: Backup | None,
        passkey: _passkeys.Passkey | None = None,
    ) -> Response:
        """Create the guest's data directory and return a response that sets the session cookie.

        When restoring a backup, the response also names the device that the new one replaces.
        """
        config = guest_config(guest_choices, self._operator_address)
        now_ms = machine_clock()
        check_space(room_at(self._guests.path))
        is_confirmed, session_token = request.query_params.get("phrase") == "confirmed", ""

        def fill(home: Home) -> None:
            """Write everything before the directory appears, as its node may then start at once."""
            nonlocal session_token
            if backup is not None:
                self._restore_into(backup, now_ms, home)
            PrivateFile(home.phrase_confirmed_path, bool, empty=False).write(is_confirmed)
            if passkey is not None:
                _passkeys.stored_in(home.path).write((passkey,))
            sessions = BrowserSessions(home.passes_path, machine_clock)
            session_token = sessions.give(name=_browser_names.describe(request.headers))

        async with self._create_lock:
            # Check again under the lock. After a double tap, the second request finds the link
            # already used.
            if self._holder_of_link(request) is None:
                return self._invalid_link_response(request)
            is_recovery = isinstance(guest, _recovery.Recovering)
            if is_recovery and (begun := self._recovery.check(certificate)):
                return await self._resume(begun)
            guest = self._with_place(guest, config.name, now_ms)
            if isinstance(guest, _open_links.Visitor) and backup is None:
                # A restart makes a used link valid again, for a browser that missed the response.
                root = certificate.root
                if await trio.to_thread.run_sync(_accounts.with_root, self._guests, root):
                    raise RefusedError(_("Your account is already on this server."))
                self._pace.admit(room_at(self._guests.path), time.monotonic())
            await trio.to_thread.run_sync(
                self._guests.move_in, guest, certificate, config, now_ms, fill
            )
            self._open_links.mark_used(request.path_params["key"])
        self._guests.wake()
        log.info("%s is a guest now", guest.name)
        payload = {"path": "/"}
        if backup is not None:
            payload["replaces"] = backup.device.hex()
        response = json_answer(payload, 201)
        set_session_cookie(response, certificate.device, session_token)
        return response

    def _with_place(self, guest: InvitedGuest, name: str, now_ms: int) -> InvitedGuest:
        """Return the holder of a link under a free name. Raises `RefusedError` on a full host."""
        if isinstance(guest, _recovery.Recovering):
            # The usual limit must not lock anyone out. `check_space` protects the machine.
            _admission.check_place(self._guests, _capacity.GUESTS_CEILING, now_ms)
        elif isinstance(guest, _open_links.Visitor):
            _admission.check_place(self._guests, _capacity.open_places(self._guests), now_ms)
        else:
            if guest.invite:  # only the operator's personal links reserve a place
                _admission.check_place(self._guests, _capacity.guests_max(self._guests), now_ms)
            return guest
        free_name = self._guests.free_name(name, now_ms, f"Guest {guest.device()[:4].hex()}")
        return msgspec.structs.replace(guest, name=free_name)

    async def _resume(self, begun: _recovery.Unfinished) -> Response:
        """Let the browser sign in to an interrupted recovery's account, and finish it."""
        try:
            link = await trio.to_thread.run_sync(sign_in_path, self._guests, begun.name)
        except LocalError:
            raise RefusedError(
                _("Your account is still starting."), _("Please try again.")
            ) from None
        return json_answer({"path": "/", "replaces": begun.replaces.hex(), "enter": link})

    def _restore_into(self, backup: Backup, now_ms: int, home: Home) -> None:
        """Restore a backup into `home`, then add chains from the operator's ledger."""
        backup.fill(home, now_ms)
        for path in (home.sources_path, home.served_path, home.street_path):
            _state_files.clear(path)  # a guest uses none of the host's sensors, and serves nobody
        with closing(SqliteStore(home.database_path)) as store:
            try:
                take_in(store, dealings(self._operator(), backup.device))
            except LocalError as error:  # sync fetches these chains later and handles errors
                log.info("the initial sync is postponed: %s", error)

    def _operator(self) -> Home:
        return Home(self._guests.operator)

    def _place_resolver(self) -> OwnPlaces:
        """Return a place-name resolver that ranks places near the operator first."""
        around = centre_of(parse_cell(self._operator().config().cell))
        return OwnPlaces(None, None, around, self._guests.operator)


def _parse_certificate(text: str, guest: InvitedGuest) -> Certificate:
    """Parse a hex device certificate and check that it is for the invited guest's device key.

    Raises:
        UsageError: the certificate is invalid, or is for another device.
    """
    try:
        certificate = Certificate.parse(bytes.fromhex(text))
    except (ValueError, RemoteError):
        raise UsageError(
            _("This is not a valid certificate."), _("Open your link again.")
        ) from None
    if certificate.device != guest.device():
        hint = _("Open your link again.")
        raise UsageError(_("This certificate is for another device."), hint)
    return certificate


# Account recovery from the chains in the operator's ledger.
#
# A user who has only the recovery phrase gets back everything recorded in their own chain: offers,
# open trades and the people they trust. Private data (messages, inventory and settings) is lost,
# unless this host stores a backup. A user who brings a backup also benefits, because the chains of
# their trading partners are available without waiting for sync.


def known_devices(operator: Home, root: bytes) -> list[Json]:
    """Return a user's unrevoked devices in the operator's ledger, most recently active first.

    Each element has the keys `device` (the key in hex), `name`, `at_ms` (the time of the newest
    entry) and `copy` (whether the operator stores a backup of the device).

    Args:
        operator: the operator's data directory.
        root: the user's public root key.
    """
    with closing(SqliteReader.open(operator.database_path)) as reader:
        heads, backed_up = dict(reader.heads()), kept_devices(operator.backups_path)
        devices = [
            {
                "device": key.hex(),
                "name": held_name(reader, key),
                "at_ms": heads[key].at_ms,
                "copy": key in backed_up,
            }
            for key in (
                device.key for device in reader.devices(root) if device.begun and not device.seal
            )
        ]
        # Another node's guest may have a backup here before their chain has arrived.
        devices += (
            {"device": key.hex(), "name": "", "at_ms": 0, "copy": True}
            for key in _recovery.hosted_elsewhere(operator, root).intersection(backed_up)
            if key not in heads
        )
    return sorted(devices, key=lambda device: -device["at_ms"])


def from_neighbours(
    operator: Home, certificate: Certificate, name: str, device: str, now_ms: int
) -> Backup:
    """Build a minimal backup for a user who has none, from the operator's ledger.

    The result has the user's name and last published location, but no ledger chains. The function
    `dealings` provides those.

    Args:
        operator: the operator's data directory.
        certificate: the certificate of the user's new device.
        name: the display name to use if the old device's chain has none.
        device: the key of the old device in hex, as returned by `known_devices`.
        now_ms: the current time in Unix milliseconds.

    Raises:
        RefusedError: the ledger has no such device for this user.
    """
    names_by_device = {
        known_device["device"]: known_device["name"]
        for known_device in known_devices(operator, certificate.root)
    }
    if device not in names_by_device:
        raise RefusedError(
            _("This server doesn't recognise this recovery phrase."),
            _("Choose your saved backup file."),
        )
    key = bytes.fromhex(device)
    with closing(SqliteReader.open(operator.database_path)) as reader:
        listings = map(said_in, reader.log(key, None, DEALINGS_READ_MAX))
        cells = (
            listing.cell
            for listing in listings
            if listing and resolution_of(listing.cell) == PUBLISHED_RESOLUTION
        )
        cell = next(cells, None)
    operator_config = operator.config()
    settings = {
        "name": names_by_device[device] or name,
        "cell": operator_config.cell if cell is None else cell_text(cell),
        "language": current_language(),
    }
    salt = bytes(16)
    return Backup(
        first_config(with_country_defaults(settings)),
        certificate.root,
        key,
        certificate.raw,
        salt,
        (),
        now_ms,
        (),
    )


def dealings(operator: Home, device: bytes) -> Iterator[bytes]:
    """Yield the chains of a device and of its recent trading partners, encoded as in a backup.

    The chains are read from the operator's ledger.
    """
    with closing(SqliteReader.open(operator.database_path)) as reader:
        recent_entries = [record.entry for record in reader.log(device, None, DEALINGS_READ_MAX)]
        trades = {trade_of(entry) for entry in recent_entries if entry.body.type in TRADE_TYPES}
        participants = {record.entry.author for trade in trades for record in reader.trade(trade)}
        for author in (device, *islice(sorted(participants - {device}), DEALINGS_READ_MAX)):
            yield from runs_of(reader, author)


# Rate limiting for visitors who have no session.
#
# Link keys are too long to guess, so the limit only bounds the cost of handling attempts. A client
# that tries invalid links exhausts the limit of its own IP address. It cannot lock out other
# addresses, or a valid sign-up link opened from the same address.

_SIGNUP_PATH: Final = re.compile(r"/begin/([^/]+)")


class SignupRateLimiter:
    """Rate limiter for sign-up and sign-in requests, per valid sign-up link or per IP address.

    Args:
        guests: the store in which sign-up links are looked up.
        is_led: whether the gateway is behind a reverse proxy, so that the client's address is taken
            from `X-Forwarded-For`.
    """

    def __init__(self, guests: Guests, *, is_led: bool) -> None:
        self._guests = guests
        self._is_behind_proxy = is_led
        self._buckets: Buckets[str] = Buckets(
            STRANGERS_PER_MINUTE / 60, STRANGERS_AT_ONCE, STRANGERS_KNOWN_MAX
        )

    def may_try(self, scope: Scope, called: str = "") -> bool:
        """Count a request against its rate limit, and return whether it is allowed.

        A valid sign-up link has its own limit. Other requests are counted by client address and
        `called`.

        Args:
            scope: the ASGI scope of the request.
            called: for a sign-in link, the name of the guest, or else "".
        """
        path_match = _SIGNUP_PATH.match(scope["path"])
        invitation = path_match and self._guests.invited_by(path_match[1], machine_clock())
        client = _clients.address_of(scope, is_behind_proxy=self._is_behind_proxy)
        if path_match and scope["path"].endswith("/device"):
            called = "/device"  # browsers that wait their turn must not close the page to others
        bucket_key = f"invited {invitation.name}" if invitation else f"{client} {called}"
        return self._buckets.take(bucket_key, time.monotonic())


# Sign-up links created on demand: for the holder of an invite, or for anyone with open sign-up.

OPEN_DOOR = "/come"
"""Path of the sign-up page for visitors who have no invitation."""


def let_come(guests: Guests, name: str, now_ms: int) -> str:
    """Return the URL path of a sign-up link for an uninvited visitor. It reserves no place.

    Args:
        guests: the guests and sign-up links on this machine.
        name: the name with which to prefill the form, or "".
        now_ms: the current time in Unix milliseconds.

    Raises:
        RefusedError: the machine is full.
    """
    _admission.check_place(guests, _capacity.open_places(guests), now_ms)
    check_space(room_at(guests.path))
    return _open_links.new_path(name.strip())


def let_in(guests: Guests, invite: str | None, now_ms: int) -> str:
    """Create a short-lived sign-up link from one of the operator's invites, and return its path.

    An invite admits one guest. Calling this again with the same invite replaces the previous link.

    Args:
        guests: the guests and sign-up links on this machine.
        invite: the invite link from the operator's node, or None if it is used or expired.
        now_ms: the current time in Unix milliseconds.

    Raises:
        RefusedError: the invite is used or expired, or the machine is full.
        LocalError: the link cannot be written to disk.
    """
    token = Invite.parse(invite).token if invite else None
    # Check the guests too, because the operator's node learns that an invite was used only after
    # the new guest's node has started.
    used_tokens = {Invite.parse(link).token for link in map(guests.came_by, guests.names()) if link}
    if invite is None or token is None or token in used_tokens:
        raise _recovery.SpentInviteError(
            _("This link has expired or has already been used."),
            _("Ask the person who sent it for a new one."),
        )
    check_space(room_at(guests.path))
    return f"/begin/{guests.invite(f'Invited {token[:8].hex()}', now_ms, COMING_FOR_MS, invite)}"
