"""Joining by invite: the inviter vouches for the new neighbour, and the new neighbour for it.

    joiner   author b32 ‖ token b16
    inviter  answer u8

A token is `expires_s u32 ‖ nonce b4 ‖ proof b8`. The proof is a keyed hash that only the inviter
can make, so nothing has to be stored when an invite is made. Once used, the token stands in the
vouch that the inviter has written, and nobody else can use it.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import logging
import re
from collections.abc import Callable, Sequence
from enum import IntEnum
from typing import Final

import trio

from passby.geo.cells import cell_text, topic_cell
from passby.node.clock import Clock
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.rpc import connect_first, peer_of
from passby.node.network.subnets import distance_of_dial
from passby.node.storage.chains import Chains
from passby.node.trust.invite_link import TOKEN_BYTES, Invite
from passby.node.trust.limits import INVITE_ADDRESSES_MAX
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, LocalError, RemoteError, UsageError
from passby.protocol.keys import KEY_BYTES, is_point
from passby.protocol.payloads import Vouched, decode_payload

INVITE_FOR_S: Final = 7 * 24 * 3600
"""How long an invite can be used: until the neighbour finds an evening for it."""
TOKENS_SPENT_MAX: Final = 1024
"""Used invites remembered until they expire; nobody gives out more in a week."""
JOIN_WITHIN_S: Final = 10
"""An answer to an invite takes one small write."""

JOIN_PROTOCOL: Final = "/passby/join/1"
_PROVEN_BYTES: Final = 8
"""Expiry and nonce, before the proof. Every wrong guess counts against the peer that makes it, so 8
bytes of proof are plenty."""
_PAGE_KEY: Final = re.compile(r"[\w-]{32}", re.ASCII)
"""A token and its proof for a page, 24 bytes, in base64url."""
log = logging.getLogger(__name__)


class InviteAnswer(IntEnum):
    """What the inviter answers to a token."""

    WELCOME = 0
    OVER = 1
    """It has expired."""
    SPENT = 2
    """Somebody else has used it."""
    NOT_NOW = 3
    """Nothing can be signed here at the moment."""


class Joining:
    """Makes invites, accepts neighbours who come with one, and joins others by theirs.

    Args:
        network: carries the streams; its handler is set at once.
        chains: the own chain, in which used tokens stand.
        code_key: 32 secret bytes of this device.
        draw: gives so many random bytes.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        circle: WebOfTrust,
        clock: Clock,
        code_key: bytes,
        draw: Callable[[int], bytes],
    ) -> None:
        self._network = network
        self._chains = chains
        self._circle = circle
        self._clock = clock
        self._secret = hashlib.blake2b(code_key, person=b"passby invite", digest_size=32).digest()
        self._draw = draw
        self.addresses: Callable[[], Sequence[str]] = network.addresses
        """Where an invite leads, the best first."""
        self._spent: dict[bytes, bytes] = {}
        """Used tokens that have not expired -> who used them."""
        self._answering = trio.Lock()
        for seq in chains.reader.derived(chains.author).vouches:
            self._note(chains.reader.record_at(chains.author, seq))
        network.handle(JOIN_PROTOCOL, self._serve)

    # --- inviting --------------------------------------------------------------------

    def open_invite(self, home: int, name: str) -> Invite:
        """Return an invite to here for whoever reads it, by which nobody vouches for anybody."""
        return Invite(self._where(), cell_text(topic_cell(home)), name)

    def invite(self, home: int, name: str) -> Invite:
        """Return an invite to here, good for one neighbour and for INVITE_FOR_S."""
        expires_s = self._clock() // 1000 + INVITE_FOR_S
        said = expires_s.to_bytes(4, "big") + self._draw(_PROVEN_BYTES - 4)
        return self._invite_with(said + self._proof(said), home, name)

    def page_key(self, token: bytes) -> str:
        """Return what opens an invite in a browser. The token alone does not: it only joins."""
        return base64.urlsafe_b64encode(token + self._proof(b"page" + token)).decode()

    def invite_by(self, key: str, home: int, name: str) -> Invite | None:
        """Return the invite of a `page_key`; None if it is used, over, or was never given."""
        if not _PAGE_KEY.fullmatch(key):
            return None
        token = base64.urlsafe_b64decode(key)[:TOKEN_BYTES]
        is_over = token in self._spent or self._expires_s(token) < self._clock() // 1000
        if is_over or not hmac.compare_digest(key, self.page_key(token)):
            return None
        return self._invite_with(token, home, name)

    def _invite_with(self, token: bytes, home: int, name: str) -> Invite:
        # Links are passed on. So the cell is as wide as the topics that peers can see anyway.
        return Invite(self._where(), cell_text(topic_cell(home)), name, self._chains.author, token)

    def _where(self) -> tuple[str, ...]:
        """Return the addresses for an invite, the best first.

        This machine's alone are left out if there are others, and no relay gives way to a direct
        address: a machine has many at home, and perhaps only one that means something outside.
        """
        every = self.addresses()
        ways = [one for one in every if distance_of_dial(one) < 3] or every
        relayed = [way for way in ways if "/p2p-circuit/" in way]
        direct = [way for way in ways if way not in relayed]
        kept = {*direct[: INVITE_ADDRESSES_MAX - len(relayed)], *relayed}
        return tuple(way for way in ways if way in kept)

    def _proof(self, said: bytes) -> bytes:
        size = TOKEN_BYTES - _PROVEN_BYTES
        return hashlib.blake2b(said, key=self._secret, digest_size=size).digest()

    def _expires_s(self, token: bytes) -> int:
        return int.from_bytes(token[:4], "big")

    def _note(self, record: Record | None) -> None:
        """Remember the token that stands in an own vouch."""
        if record is None or record.payload is None or record.entry.body.type != EntryType.VOUCH:
            return
        try:
            token = decode_payload(record.payload, Vouched).token
        except RemoteError:
            return
        vouched = record.entry.body.facts[0]
        if token is not None and isinstance(vouched, bytes):
            self._spend(token, vouched)

    def _spend(self, token: bytes, author: bytes) -> None:
        now_s = self._clock() // 1000
        for old in [old for old in self._spent if self._expires_s(old) < now_s]:
            del self._spent[old]
        if self._expires_s(token) >= now_s:
            self._spent[token] = author

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(JOIN_WITHIN_S):
            said = await _read(stream, KEY_BYTES + TOKEN_BYTES)
            answer = await self._answer(said[:KEY_BYTES], said[KEY_BYTES:])
            await stream.send_all(bytes([answer]))

    async def _answer(self, author: bytes, token: bytes) -> InviteAnswer:
        said, proof = token[:_PROVEN_BYTES], token[_PROVEN_BYTES:]
        if not hmac.compare_digest(proof, self._proof(said)):
            raise RemoteError(Code.BAD_FIELD, "an invite that was never given")
        if author == self._chains.author or not is_point(author):
            raise RemoteError(Code.BAD_KEY, "an invite used for what is no other author")
        async with self._answering:
            if self._expires_s(token) < self._clock() // 1000:
                return InviteAnswer.OVER
            if token in self._spent:
                return InviteAnswer.WELCOME if self._spent[token] == author else InviteAnswer.SPENT
            if len(self._spent) >= TOKENS_SPENT_MAX:
                return InviteAnswer.NOT_NOW
            try:
                await self._circle.vouch(author, stands=True, token=token)
            except LocalError as error:
                log.warning("cannot vouch for the neighbour who was invited: %s", error)
                return InviteAnswer.NOT_NOW
            self._spend(token, author)
            return InviteAnswer.WELCOME

    # --- joining ---------------------------------------------------------------------

    async def join(
        self, address: str, *, prove: bool = False
    ) -> tuple[PeerId, InviteAnswer | None]:
        """Connect to an address or by an invite, and keep the connection.

        Args:
            address: a full multiaddr, or a link.
            prove: dial the address even if its peer is connected, to find out whether it is right.

        Returns:
            The peer, and its answer to the invite; None if there was no token to answer. After
            WELCOME both sides vouch for each other.

        Raises:
            UsageError: neither an address nor an invite, or the own one.
        """
        if Invite.is_link(address):
            invite = Invite.parse(address)
        else:
            invite = Invite((address,), "", "")
            # A peer is not dialled a second time through a relay.
            is_here = peer_of(address) in self._network.connected_since()
            if prove and is_here and "/p2p-circuit/" not in address:
                await self._network.probe(address)
        if not invite.addresses:
            raise UsageError("This invite names no address.")
        if Invite.is_link(address) and self._network.peer_id in map(peer_of, invite.addresses):
            raise UsageError("This is your own invite.", "Send it to a neighbour, who joins you.")
        peer, _ = await connect_first(self._network, invite.addresses)
        return peer, await self._present(peer, invite)

    async def _present(self, peer: PeerId, invite: Invite) -> InviteAnswer | None:
        if invite.author is None or invite.token is None or invite.author == self._chains.author:
            return None
        try:
            with trio.fail_after(JOIN_WITHIN_S):
                stream = await self._network.open_stream(peer, JOIN_PROTOCOL)
                await stream.send_all(self._chains.author + invite.token)
                (said,) = await _read(stream, 1)
                await stream.close()
            answer = InviteAnswer(said)
        except (RemoteError, trio.TooSlowError, ValueError) as error:
            log.info("%s does not answer the invite: %r", peer, error)
            # A node that does not know invites will not know them later either.
            unknown = isinstance(error, RemoteError) and error.code is Code.VERSION
            return None if unknown else InviteAnswer.NOT_NOW
        if answer is InviteAnswer.WELCOME:
            await self._circle.vouch(invite.author, stands=True)
        return answer


async def _read(stream: Stream, size: int) -> bytes:
    """Return exactly `size` bytes."""
    found = b""
    while len(found) < size:
        part = await stream.receive_some(size - len(found))
        if not part:
            raise RemoteError(Code.GONE, "a peer that said half of it", penalty=0)
        found += part
    return found
