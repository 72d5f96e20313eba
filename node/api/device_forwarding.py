"""Forwards an action to the user's device that has to sign it.

A listing or a trade belongs to one device, and only that device's chain can continue it. When the
user acts on another of their devices, the request is sent to the owning device
(`messages.device_rpc`). That device handles it with the same route, and its response is returned to
the caller.

This module also contains the in-process API client (`LocalApi`) and `NodesAgree`, which waits for
the automatic steps of a trade.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from functools import wraps
from hashlib import sha256
from inspect import signature
from typing import Any, Final, TypeVar, cast
from urllib.parse import urlencode

import msgspec
import trio
from starlette.types import ASGIApp

from passby.node.api.client import refusal
from passby.node.api.ledger import find_entry, find_lot
from passby.node.api.routing import KEY_HEADER
from passby.node.feature import route_of
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Exit, LocalError, RefusedError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Trade
from passby.protocol.trade_turns import turns

OWN_DEVICE_ANSWERS_S: Final = 15
"""Seconds to wait for the user's other device to respond to a forwarded request, if connected.

A device that is online needs about a second. After the timeout, the request stays queued until the
device receives it.
"""
OWN_DEVICE_CALLED_S: Final = 2
"""Seconds to wait for the user's other device to respond if that device is not connected.

A mailbox or a peer may still deliver the forwarded request.
"""
OWN_DEVICE_TELLS_S: Final = 5
"""Seconds to wait for the entries written by a forwarded trade step to sync back to this device."""

_F = TypeVar("_F", bound=Callable[..., Any])
_FORWARDABLE_PREFIXES: Final = ("/v1/lots/", "/v1/trades/")
"""Path prefixes of the routes that the user's other devices may call on this device."""


def signed_by_lister(ability: _F) -> _F:
    """Decorate a listing route so that it runs on the user's device that published the listing.

    If the listing belongs to another of the user's devices, the request is forwarded there.
    Otherwise, the method runs locally.
    """
    method_signature = signature(ability)

    @wraps(ability)
    async def answered(self: Any, id: str, *given: Any, **named: Any) -> Json:
        node: Participant = self._node
        entry = find_lot(node, id).entry
        if not node.orders.is_own(entry.author):
            response: Json = await ability(self, id, *given, **named)
            return response
        path = route_of(answered)[1].replace("{id}", entry.id.hex())
        bound = method_signature.bind(self, id, *given, **named)
        bound.apply_defaults()
        body = {name: bound.arguments[name] for name in list(bound.arguments)[2:]}
        return await _have_done(node, entry.author, entry.id, path, body)

    return cast("_F", answered)


async def taken_elsewhere(
    node: Participant, id: str, step: str, body: object, code: str | None
) -> bool:
    """Forward a trade step if the party to the trade is another of the user's devices.

    Args:
        node: the local node.
        id: the trade's ID, or a prefix of it.
        step: the name of the step. `say` is never forwarded.
        body: the step's request body.
        code: the handover code, for the `handover` step.

    Returns:
        True if the other device took the step, or False if the caller should handle it locally.
    """
    try:
        trade = node.desk.trade(find_entry(node.chains, id).entry.id)
    except RefusedError:
        return False  # the local handler reports the error
    parties = trade.parties()
    signer = next(filter(node.orders.is_own, sorted(parties)), None)
    if signer is None or node.chains.author in parties or step == "say":
        return False
    if step == "handover":
        # Check the code now. If the other device is offline, its check would come after the goods
        # are gone.
        await node.desk.check_code(trade, signer, code or "")
    with node.events.listen() as events:
        await _have_done(node, signer, trade.id, f"/v1/trades/{trade.id.hex()}/{step}", body)
        # Wait for the entries that the other device wrote to arrive here.
        with trio.move_on_after(OWN_DEVICE_TELLS_S):
            async for event in events:
                if event.get("trade") == trade.id.hex():
                    break
    return True


async def _have_done(
    node: Participant, device: bytes, about: bytes, path: str, body: object
) -> Json:
    """Send a request to another of the user's devices and return its JSON response.

    Raises:
        LocalError: the device rejected the request. With `Exit.DONE`, the device did not respond in
            time and will handle the request once it is online.
    """
    result = await node.orders.ask(
        device,
        about,
        path,
        msgspec.json.encode(body),
        _("Please do this for me: {task}", task=path.rpartition("/")[2]),
        OWN_DEVICE_ANSWERS_S if node.messenger.is_here(device) else OWN_DEVICE_CALLED_S,
    )
    if result is None:
        raise LocalError(
            _(
                "Your other device, {name}, has to do this, and does it once it is awake.",
                name=node.names.of(device) or device.hex()[:8],
            ),
            exit_code=Exit.DONE,
        )
    response: Json = msgspec.json.decode(result.body)
    if result.status >= 400:
        raise refusal(result.status, response)
    return response


def local_requests(app: ASGIApp) -> Callable[[str, bytes], Awaitable[tuple[int, bytes]]]:
    """Return a handler that runs POST requests from the user's other devices against `app`.

    The handler takes a path and a JSON body, and returns the HTTP status and the response body.
    Paths other than those of listings and trades get status 404.
    """

    async def handle(path: str, body: bytes) -> tuple[int, bytes]:
        if not path.startswith(_FORWARDABLE_PREFIXES) or not path.isascii():
            return 404, b"{}"
        return await answer_of(app, "POST", path, body=body)

    return handle


# In-process calls to the API, used for requests from the user's other devices and by simulations.


async def answer_of(
    app: ASGIApp,
    method: str,
    path: str,
    query: str = "",
    body: bytes = b"",
    language: str = "",
    key: str = "",
) -> tuple[int, bytes]:
    """Call the API in-process and return the HTTP status and the response body.

    Args:
        app: the API's ASGI application.
        method: GET or POST.
        path: an ASCII route path, as listed in docs/reference/api/.
        query: the URL-encoded query string.
        body: the JSON request body.
        language: the language of error messages, or "" for English.
        key: an idempotency key, or "" for none.
    """
    status, response_body = 500, bytearray()
    is_body_sent = False

    async def receive() -> dict[str, Any]:
        nonlocal is_body_sent
        if is_body_sent:
            return {"type": "http.disconnect"}
        is_body_sent = True
        return {"type": "http.request", "body": body, "more_body": False}

    async def send(message: Any) -> None:
        nonlocal status
        if message["type"] == "http.response.start":
            status = message["status"]
        response_body.extend(message.get("body", b""))

    scope = {
        "type": "http",
        "method": method,
        "path": path,
        "raw_path": path.encode(),
        "root_path": "",
        "query_string": query.encode(),
        "headers": [
            (name.encode(), value.encode())
            for name, value in (("accept-language", language), (KEY_HEADER, key))
            if value
        ],
    }
    await app(scope, receive, send)
    return status, bytes(response_body)


class LocalApi:
    """An in-process client for the local API. Raises `LocalError` for error responses."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def get(self, path: str, **query: object) -> Json:
        """Send a GET request and return the JSON response. Omits query parameters that are None."""
        params = {key: str(value) for key, value in query.items() if value is not None}
        return await self._json("GET", path, urlencode(params), b"")

    async def post(
        self, path: str, body: Mapping[str, object] | None = None, *, key: str = ""
    ) -> Json:
        """Send a POST request and return the JSON response.

        Args:
            path: a route path, as listed in docs/reference/api/.
            body: the request body, sent as JSON.
            key: any text as an idempotency key, or "" for none. Of several requests with the same
                key and path, only the first has an effect.

        Raises:
            LocalError: the node rejected the request. With `Exit.DONE`, the action is deferred, for
                example until another of the user's devices is online.
        """
        hashed_key = sha256(f"{path} {key}".encode("utf-8", "replace")).hexdigest() if key else ""
        response = await self._ask("POST", path, "", msgspec.json.encode(body or {}), hashed_key)
        result: Json = msgspec.json.decode(response)
        return result

    async def _json(self, method: str, path: str, query: str, body: bytes) -> Json:
        result: Json = msgspec.json.decode(await self._ask(method, path, query, body))
        return result

    async def _ask(self, method: str, path: str, query: str, body: bytes, key: str = "") -> bytes:
        if not path.isascii():
            raise LocalError(_("There is no such page here."), exit_code=Exit.USAGE)
        status, response = await answer_of(
            self._app, method, path, query, body, current_language(), key
        )
        if status == 200:
            return response
        raise refusal(status, msgspec.json.decode(response))


# Once both users have agreed to a trade, the buyer's node confirms and the sellers' nodes commit
# automatically. The response to an acceptance waits for these steps, so that the next command finds
# the trade confirmed.

NODES_AGREE_S: Final = 3
"""Seconds to wait for the automatic `confirm` and `commit` entries after a trade is accepted.

This allows for one round trip in which both entries are written to disk.
"""

_AUTOMATIC_TYPES: Final = (EntryType.CONFIRM, EntryType.COMMIT)


class NodesAgree:
    """Waits for the `confirm` and `commit` entries that nodes write automatically in a trade."""

    def __init__(self, participant: Participant) -> None:
        self._node = participant
        self._trade_changed = trio.Event()
        """Set, and then replaced by a new event, whenever any trade changes."""
        participant.desk.on_trade(self._on_trade_changed)

    async def agreed(self, trade: Trade) -> Trade:
        """Wait for connected nodes to confirm and commit `trade`, and return the updated trade.

        Gives up `NODES_AGREE_S` after the latest `reserve` or `confirm` entry. A node that is
        offline, or is waiting for witnesses, writes its entry later.
        """
        agreements = [*trade.confirms, *(leg.reserve for leg in trade.legs if leg.reserve)]
        waited_s = (
            self._node.clock() - max((entry.at_ms for entry in agreements), default=0)
        ) / 1000
        with trio.move_on_after(min(max(NODES_AGREE_S - waited_s, 0), NODES_AGREE_S)):
            while self._has_pending_automatic_step(trade):
                await self._trade_changed.wait()
                trade = self._node.desk.trade(trade.id)
        return trade

    def _has_pending_automatic_step(self, trade: Trade) -> bool:
        node = self._node
        connected_authors = {node.peer_identities.of(peer) for peer in node.network.peers()}
        return any(
            step.automatic
            and step.type in _AUTOMATIC_TYPES
            # None is a newly connected peer that has not proved its identity yet.
            and (step.party == node.desk.me or not connected_authors.isdisjoint({step.party, None}))
            for step in turns(trade, node.clock())
        )

    def _on_trade_changed(self, _trade: Trade) -> None:
        self._trade_changed.set()
        self._trade_changed = trio.Event()
