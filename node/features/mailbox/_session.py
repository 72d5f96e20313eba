"""Authenticates this device to a mailbox, and announces that mailbox in its chain."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.open_lots import updates_of
from passby.node.features.mailbox.server import MAIL_PROTOCOL
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import read_framed
from passby.node.storage.chains import Chains
from passby.protocol.codec import decode, encode_uvarint
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, RefusedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SigningKey
from passby.protocol.limits import MAIL_ADDRESSES_MAX
from passby.protocol.mailbox_requests import (
    NONCE_BYTES,
    MailStatus,
    encode_fetch,
    fetching,
)
from passby.protocol.payloads import Posted

MAIL_MOVES_MAX: Final = 256
"""Maximum number of times that a device can change its mailbox. Readers ignore later changes."""
WELCOME_MAX: Final = 4096


class NotServedError(RemoteError):
    """The mailbox responded that it does not serve this device."""


async def authenticate(network: Network, peer: PeerId, key: SigningKey) -> tuple[Stream, list[str]]:
    """Authenticate to a mailbox, and return the stream for our messages and its addresses."""
    with trio.move_on_after(ASK_WITHIN_S):
        stream = await network.open_stream(peer, MAIL_PROTOCOL)
        await stream.send_all(encode_fetch(key.public))
        nonce = await read_framed(stream, NONCE_BYTES)
        if len(nonce) != NONCE_BYTES:
            # The mailbox sent a status instead of a nonce, because we are rate limited.
            raise RemoteError(Code.GONE, "it is busy", penalty=0)
        signature = key.sign(fetching(nonce, peer, network.peer_id, key.public))
        await stream.send_all(encode_uvarint(len(signature)) + signature)
        match decode(await read_framed(stream, WELCOME_MAX), WELCOME_MAX):
            case [MailStatus.WELCOME, list(addresses)]:
                return stream, [address for address in addresses if isinstance(address, str)]
            case _:
                await stream.reset()
                raise NotServedError(Code.GONE, "that node has no mailbox for you", penalty=0)
    raise RemoteError(Code.GONE, "no answer", penalty=0)


def announcements(chains: Chains, author: bytes) -> Iterator[Record]:
    """Yield an author's first ledger entry, then each entry that announces their mailbox."""
    return updates_of(chains.reader, EntryType.MAILBOX, author, MAIL_MOVES_MAX)


def announcement(peer: PeerId, addresses: Iterable[str]) -> Posted:
    """Return the payload that announces a mailbox, with the first of its valid addresses."""
    valid = dict.fromkeys(address for address in addresses if leads_to(address, peer))
    return Posted(peer, tuple(valid)[:MAIL_ADDRESSES_MAX])


def leads_to(address: str, peer: PeerId) -> bool:
    return address.startswith("/") and address.endswith(f"/p2p/{peer}")


async def announce(chains: Chains, payload: bytes | None) -> None:
    """Append a MAILBOX entry. Without a payload, it announces that there is no mailbox."""
    history = list(announcements(chains, chains.author))
    if len(history) > MAIL_MOVES_MAX:
        raise RefusedError(
            _(
                "This device has reached the limit of {mail_moves_max} mailbox changes.",
                mail_moves_max=MAIL_MOVES_MAX,
            ),
            "Set up a new device: `passby init --for`.",
        )
    draft = Draft(EntryType.MAILBOX, refs=(history[-1].entry.id,), payload=payload)
    await chains.append(lambda _at_ms: [draft])
