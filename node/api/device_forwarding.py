"""One person at several devices: a step goes to the device that has to sign it.

Who offers something, or has agreed to a trade, is one device, and only its chain can go on with it.
What is typed at another device of the same person is sent there (`messages.orders`), done there by
the same route, and answered from here.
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
"""How long a step waits for the device that has to sign it: a device that is awake needs a second.
After that it is done whenever that device wakes."""
OWN_DEVICE_CALLED_S: Final = 2
"""The same for a device that is not connected: a mailbox or a neighbour may still reach it."""
OWN_DEVICE_TELLS_S: Final = 5
"""How long the answer waits for the entries that such a step has written."""

_F = TypeVar("_F", bound=Callable[..., Any])
_BETWEEN_DEVICES: Final = ("/v1/lots/", "/v1/trades/")
"""Where the routes begin by which one device may act for another."""


def signed_by_lister(ability: _F) -> _F:
    """Have a step about a lot done by the device of this person that has listed it."""
    question = signature(ability)

    @wraps(ability)
    async def answered(self: Any, id: str, *given: Any, **named: Any) -> Json:
        node: Participant = self._node
        entry = find_lot(node, id).entry
        if not node.orders.is_own(entry.author):
            answer: Json = await ability(self, id, *given, **named)
            return answer
        path = route_of(answered)[1].replace("{id}", entry.id.hex())
        said = question.bind(self, id, *given, **named)
        said.apply_defaults()
        body = {name: said.arguments[name] for name in list(said.arguments)[2:]}
        return await _have_done(node, entry.author, entry.id, path, body)

    return cast("_F", answered)


async def taken_elsewhere(
    node: Participant, id: str, step: str, body: object, code: str | None
) -> bool:
    """Have a step of a trade taken by the device of this person that takes part; tell if one does.

    Args:
        node: the running node.
        id: of the trade, or how it begins.
        step: its name.
        body: what goes with it.
        code: the words that show that the goods are there, for a hand-over.
    """
    try:
        trade = node.desk.trade(find_entry(node.chains, id).entry.id)
    except RefusedError:
        return False  # the step itself says what is wrong
    parties = trade.parties()
    signer = next(filter(node.orders.is_own, sorted(parties)), None)
    if signer is None or node.chains.author in parties or step == "say":
        return False
    if step == "handover":
        # The other device may sleep, and the goods are gone when it wakes.
        await node.desk.check_code(trade, signer, code or "")
    with node.events.listen() as happened:
        await _have_done(node, signer, trade.id, f"/v1/trades/{trade.id.hex()}/{step}", body)
        # What that device has written is on its way here, too.
        with trio.move_on_after(OWN_DEVICE_TELLS_S):
            async for event in happened:
                if event.get("trade") == trade.id.hex():
                    break
    return True


async def _have_done(
    node: Participant, device: bytes, about: bytes, path: str, body: object
) -> Json:
    """Return what another device answers.

    Raises:
        LocalError: what it refuses; or, as nothing wrong, that it sleeps.
    """
    said = await node.orders.ask(
        device,
        about,
        path,
        msgspec.json.encode(body),
        _("Please do this for me: {task}", task=path.rpartition("/")[2]),
        OWN_DEVICE_ANSWERS_S if node.messenger.is_here(device) else OWN_DEVICE_CALLED_S,
    )
    if said is None:
        raise LocalError(
            _(
                "Your other device, {name}, has to do this, and does it once it is awake.",
                name=node.names.of(device) or device.hex()[:8],
            ),
            exit_code=Exit.DONE,
        )
    answer: Json = msgspec.json.decode(said.body)
    if said.status >= 400:
        raise refusal(said.status, answer)
    return answer


def local_requests(app: ASGIApp) -> Callable[[str, bytes], Awaitable[tuple[int, bytes]]]:
    """Return what answers a path and a JSON body as the local API would: (status, answer)."""

    async def ask(path: str, body: bytes) -> tuple[int, bytes]:
        if not path.startswith(_BETWEEN_DEVICES) or not path.isascii():
            return 404, b"{}"
        return await answer_of(app, "POST", path, body=body)

    return ask


# The local API, asked from within the process: by another device of the person, or a story.


async def answer_of(
    app: ASGIApp,
    method: str,
    path: str,
    query: str = "",
    body: bytes = b"",
    language: str = "",
    key: str = "",
) -> tuple[int, bytes]:
    """Return what the API answers to a request: its HTTP status, and the body.

    Args:
        app: the API.
        method: GET or POST.
        path: ASCII, as in docs/API.md.
        query: encoded.
        body: JSON.
        language: in which errors are said; "" is English.
        key: the same for a request that may come twice and is to be done once; "" for none.
    """
    status, answer = 500, bytearray()
    is_asked = False

    async def receive() -> dict[str, Any]:
        nonlocal is_asked
        if is_asked:
            return {"type": "http.disconnect"}
        is_asked = True
        return {"type": "http.request", "body": body, "more_body": False}

    async def send(message: Any) -> None:
        nonlocal status
        if message["type"] == "http.response.start":
            status = message["status"]
        answer.extend(message.get("body", b""))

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
    return status, bytes(answer)


class LocalApi:
    """Asks the API, and raises what it refuses."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def get(self, path: str, **query: object) -> Json:
        """Return the answer to a GET; values that are None are left out of the query."""
        asked = {key: str(value) for key, value in query.items() if value is not None}
        return await self._json("GET", path, urlencode(asked), b"")

    async def post(
        self, path: str, body: Mapping[str, object] | None = None, *, key: str = ""
    ) -> Json:
        """Return the answer to a POST.

        Args:
            path: as in docs/API.md.
            body: sent as JSON.
            key: any text, "" for none; of several with one key and path, only the first does
                anything.

        Raises:
            LocalError: what the node refuses; or, with the code DONE, that another device of the
                person does it once it is awake.
        """
        told = sha256(f"{path} {key}".encode("utf-8", "replace")).hexdigest() if key else ""
        answer = await self._ask("POST", path, "", msgspec.json.encode(body or {}), told)
        found: Json = msgspec.json.decode(answer)
        return found

    async def _json(self, method: str, path: str, query: str, body: bytes) -> Json:
        found: Json = msgspec.json.decode(await self._ask(method, path, query, body))
        return found

    async def _ask(self, method: str, path: str, query: str, body: bytes, key: str = "") -> bytes:
        if not path.isascii():
            raise LocalError(_("There is no such page here."), exit_code=Exit.USAGE)
        status, answer = await answer_of(
            self._app, method, path, query, body, current_language(), key
        )
        if status == 200:
            return answer
        raise refusal(status, msgspec.json.decode(answer))


# A yes is answered once the nodes agree, too: so the next command finds the trade agreed.
#
# After the persons have agreed, the taker's node confirms and the listers' commit, by themselves.

NODES_AGREE_S: Final = 3
"""How long a yes waits for the nodes to agree as well: two entries there and back, each on disk."""

_BY_NODES: Final = (EntryType.CONFIRM, EntryType.COMMIT)


class NodesAgree:
    """Waits for what nodes say in a trade by themselves."""

    def __init__(self, participant: Participant) -> None:
        self._node = participant
        self._moved = trio.Event()
        """Set when a trade moves; the next move has another."""
        participant.desk.on_trade(self._has_moved)

    async def agreed(self, trade: Trade) -> Trade:
        """Return a trade as it is once no node that is here has yet to agree.

        It waits for a few seconds after the last yes. A node that is off, or has to wait for
        witnesses, says its own later.
        """
        yes = [*trade.confirms, *(leg.reserve for leg in trade.legs if leg.reserve)]
        waited_s = (self._node.clock() - max((one.at_ms for one in yes), default=0)) / 1000
        with trio.move_on_after(min(max(NODES_AGREE_S - waited_s, 0), NODES_AGREE_S)):
            while self._is_agreeing(trade):
                await self._moved.wait()
                trade = self._node.desk.trade(trade.id)
        return trade

    def _is_agreeing(self, trade: Trade) -> bool:
        node = self._node
        here = {node.peer_identities.of(peer) for peer in node.network.peers()}
        return any(
            step.automatic
            and step.type in _BY_NODES
            # Who has just come may not have proven yet whose node it is.
            and (step.party == node.desk.me or not here.isdisjoint({step.party, None}))
            for step in turns(trade, node.clock())
        )

    def _has_moved(self, _trade: Trade) -> None:
        self._moved.set()
        self._moved = trio.Event()
