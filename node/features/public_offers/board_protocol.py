"""The protocol with which an owner tells a community node which offers its public board may show.

    request   the original ids (b32 each) of all the sender's offers that may be shown
    response  the board's HTTPS origin as text, or nothing if the receiver has no board

Both messages are length-prefixed. A request replaces the sender's previous one, so an empty request
withdraws all consent. See docs/reference/protocol/community.md.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import ask
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import Code, RemoteError

BOARD_PROTOCOL: Final = "/passby/board/1"
BOARD_OFFERS_MAX: Final = 50
"""Maximum number of one device's offers on a board, so that one seller cannot fill it."""
REQUEST_MAX: Final = BOARD_OFFERS_MAX * HASH_BYTES
_ORIGIN_MAX: Final = 200
_ORIGIN: Final = re.compile(rb"https://[a-z0-9.-]+(:[0-9]{1,5})?")


def parse_consent(request: bytes) -> tuple[str, ...]:
    """Return the distinct offer ids in a request, in hex. Raises `RemoteError` if malformed."""
    if len(request) % HASH_BYTES:
        raise RemoteError(Code.BAD_FIELD, "not a list of offer ids")
    starts = range(0, len(request), HASH_BYTES)
    return tuple(dict.fromkeys(request[start : start + HASH_BYTES].hex() for start in starts))


async def send_consent(network: Network, peer: PeerId, offer_ids: Sequence[str]) -> str | None:
    """Tell a peer which offers it may show. Return its board's origin, or None if it has none.

    Raises:
        RemoteError: the request failed, or the response is malformed.
    """
    request = bytes.fromhex("".join(offer_ids))
    framed = encode_uvarint(len(request)) + request
    response = await ask(network, peer, BOARD_PROTOCOL, framed, _ORIGIN_MAX)
    if response and not _ORIGIN.fullmatch(response):
        raise RemoteError(Code.BAD_FIELD, "not an https origin")
    return response.decode() or None
