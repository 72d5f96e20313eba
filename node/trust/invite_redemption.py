"""Creating and redeeming invites. Redeeming one makes inviter and joiner vouch for each other.

    joiner   author b32 ‖ token b16
    inviter  answer u8

A token is `expires_s u32 ‖ nonce b4 ‖ proof b8`. The proof is a MAC that only the inviter can
compute, so creating an invite stores nothing. A redeemed token is recorded in the inviter's vouch
entry, after which no other author can use it.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import logging
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import IntEnum
from typing import Final

import trio

from passby.geo.cells import cell_text, topic_cell
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.network.dial_race import connect_first, peer_of, probe_any
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.rpc import read_exactly
from passby.node.network.subnets import distance_of_dial
from passby.node.storage.chains import Chains
from passby.node.trust import _join_hooks
from passby.node.trust.invite_link import TOKEN_BYTES, Invite
from passby.node.trust.limits import INVITE_ADDRESSES_MAX
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.community_link import CommunityLink
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, LocalError, RemoteError, UsageError
from passby.protocol.keys import KEY_BYTES, is_point
from passby.protocol.payloads import Vouched, decode_payload

INVITE_FOR_S: Final = 7 * 24 * 3600
"""Seconds for which an invite is valid: long enough for the neighbour to find a free evening."""
TOKENS_SPENT_MAX: Final = 1024
"""Maximum number of redeemed tokens remembered until they expire.

Nobody hands out more invites in a week.
"""
JOIN_WITHIN_S: Final = 10
"""Timeout in seconds for redeeming an invite. The inviter needs only one small write."""

JOIN_PROTOCOL: Final = "/passby/join/1"
_TOKEN_PREFIX_BYTES: Final = 8
"""Bytes of a token before its MAC: the expiry time and the nonce.

A peer is penalised for every wrong guess, so the remaining 8 bytes of MAC are plenty.
"""
_PAGE_KEY: Final = re.compile(r"[\w-]{32}", re.ASCII)
"""The format of an invite page key: a token and a second MAC, 24 bytes in base64url."""
log = logging.getLogger(__name__)


class InviteAnswer(IntEnum):
    """The inviter's response to an invite token."""

    WELCOME = 0
    OVER = 1
    """The token has expired."""
    SPENT = 2
    """Another author has already redeemed the token."""
    NOT_NOW = 3
    """The inviter cannot accept the token at the moment, and the joiner may retry."""


class Joining:
    """Creates invites, accepts neighbours who redeem them, and redeems other nodes' invites.

    Args:
        network: the network on which the join protocol handler is registered immediately.
        chains: gives access to this device's chain, in which redeemed tokens are recorded.
        circle: appends the vouch entries.
        clock: returns the time in Unix milliseconds.
        code_key: this device's 32-byte secret, from which the key for the tokens' MAC is derived.
        draw: returns the given number of random bytes.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        circle: WebOfTrust,
        clock: Clock,
        code_key: bytes,
        draw: Callable[[int], bytes],
        *,
        _hooks: _join_hooks.JoinHooks | None = None,
    ) -> None:
        self._hooks = _hooks or _join_hooks.JoinHooks()
        self._network = network
        self._chains = chains
        self._web_of_trust = circle
        self._clock = clock
        self._secret = hashlib.blake2b(code_key, person=b"passby invite", digest_size=32).digest()
        self._random_bytes = draw
        self.addresses: Callable[[], Sequence[str]] = network.addresses
        """Returns the multiaddrs to put into an invite, best first."""
        self.on_community = Callbacks[Callable[[CommunityLink, bool], None]]()
        """Callbacks to run after `join` has connected by a community link, with its `prove`."""
        self.abandoned: set[str] = set()
        """The community links that the user has left since startup, which are not retried."""
        self._redeemed: dict[bytes, bytes] = {}
        """Maps each redeemed, unexpired token to the author that redeemed it."""
        self._redeem_lock = trio.Lock()
        for seq in chains.reader.vouch_entries(chains.author):
            self._load_redeemed_token(chains.reader.record_at(chains.author, seq))
        network.handle(JOIN_PROTOCOL, self._serve)

    # --- inviting --------------------------------------------------------------------

    def open_invite(self, home: int, name: str) -> Invite:
        """Return an invite without a token. Anyone can connect with it, and it creates no vouches.

        `home` is the user's H3 cell, and `name` is the display name to show.
        """
        return Invite(self._invite_addresses(), cell_text(topic_cell(home)), name)

    def invite(self, home: int, name: str) -> Invite:
        """Return an invite with a token that one neighbour can redeem within `INVITE_FOR_S`.

        `home` is the user's H3 cell, and `name` is the display name to show.
        """
        expires_s = self._clock() // 1000 + INVITE_FOR_S
        prefix = expires_s.to_bytes(4, "big") + self._random_bytes(_TOKEN_PREFIX_BYTES - 4)
        return self._invite_with(prefix + self._mac(prefix), home, name)

    def page_key(self, token: bytes) -> str:
        """Return the key that opens the invite's page in a browser.

        The token alone is enough to join, but not to open that page.
        """
        return base64.urlsafe_b64encode(token + self._mac(b"page" + token)).decode()

    def invite_by(self, key: str, home: int, name: str) -> Invite | None:
        """Return the invite for a `page_key`, or None if it is redeemed, expired or invalid."""
        if not _PAGE_KEY.fullmatch(key):
            return None
        token = base64.urlsafe_b64decode(key)[:TOKEN_BYTES]
        is_invalid = token in self._redeemed or self._expires_s(token) < self._clock() // 1000
        if is_invalid or not hmac.compare_digest(key, self.page_key(token)):
            return None
        return self._invite_with(token, home, name)

    def _invite_with(self, token: bytes, home: int, name: str) -> Invite:
        # Links get forwarded, so reveal only the topic cell, which peers can see anyway.
        return Invite(
            self._invite_addresses(), cell_text(topic_cell(home)), name, self._chains.author, token
        )

    def _invite_addresses(self) -> tuple[str, ...]:
        """Return the addresses for an invite, best first.

        Addresses that work only on this machine are left out if there are others. Relay addresses
        are never dropped in favour of direct ones, because a machine has many LAN addresses and
        perhaps only one that is reachable from outside.
        """
        all_addresses = self.addresses()
        candidates = [
            address for address in all_addresses if distance_of_dial(address) < 3
        ] or all_addresses
        relayed = [address for address in candidates if "/p2p-circuit/" in address]
        direct = [address for address in candidates if address not in relayed]
        selected = {*direct[: INVITE_ADDRESSES_MAX - len(relayed)], *relayed}
        return tuple(address for address in candidates if address in selected)

    def _mac(self, message: bytes) -> bytes:
        size = TOKEN_BYTES - _TOKEN_PREFIX_BYTES
        return hashlib.blake2b(message, key=self._secret, digest_size=size).digest()

    def _expires_s(self, token: bytes) -> int:
        return int.from_bytes(token[:4], "big")

    def _load_redeemed_token(self, record: Record | None) -> None:
        """Mark the token in one of this device's vouch entries as redeemed."""
        if record is None or record.payload is None or record.entry.body.type != EntryType.VOUCH:
            return
        try:
            token = decode_payload(record.payload, Vouched).token
        except RemoteError:
            return
        vouched = record.entry.body.facts[0]
        if token is not None and isinstance(vouched, bytes):
            self._mark_redeemed(token, vouched)

    def _mark_redeemed(self, token: bytes, author: bytes) -> None:
        now_s = self._clock() // 1000
        for expired in [expired for expired in self._redeemed if self._expires_s(expired) < now_s]:
            del self._redeemed[expired]
        if self._expires_s(token) >= now_s:
            self._redeemed[token] = author

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(JOIN_WITHIN_S):
            request = await read_exactly(stream, KEY_BYTES + TOKEN_BYTES)
            answer = await self._redeem(request[:KEY_BYTES], request[KEY_BYTES:])
            await stream.send_all(bytes([answer]))

    async def _redeem(self, author: bytes, token: bytes) -> InviteAnswer:
        prefix, proof = token[:_TOKEN_PREFIX_BYTES], token[_TOKEN_PREFIX_BYTES:]
        if not hmac.compare_digest(proof, self._mac(prefix)):
            raise RemoteError(Code.BAD_FIELD, "unknown invite")
        if author == self._chains.author or not is_point(author):
            raise RemoteError(Code.BAD_KEY, "an invite must be redeemed by another author")
        async with self._redeem_lock:
            if self._expires_s(token) < self._clock() // 1000:
                return InviteAnswer.OVER
            if token in self._redeemed:
                return (
                    InviteAnswer.WELCOME if self._redeemed[token] == author else InviteAnswer.SPENT
                )
            if len(self._redeemed) >= TOKENS_SPENT_MAX:
                return InviteAnswer.NOT_NOW
            try:
                await self._web_of_trust.vouch(author, stands=True, token=token)
            except LocalError as error:
                log.warning("cannot vouch for the neighbour who was invited: %s", error)
                return InviteAnswer.NOT_NOW
            self._mark_redeemed(token, author)
            return InviteAnswer.WELCOME

    # --- joining ---------------------------------------------------------------------

    async def join(
        self, address: str, *, prove: bool = False
    ) -> tuple[PeerId, InviteAnswer | None]:
        """Connect to a peer by its address or by an invite, and keep the connection open.

        Args:
            address: a full multiaddr, an invite link or a community link.
            prove: dial a direct multiaddr or a community link even if its peer is already
                connected, to check that it works. Set it when the user asks to join.

        Returns:
            The peer and its response to the invite's token. The response is None if there was no
            token, or the peer does not support invites. It is NOT_NOW if the peer did not respond.
            After WELCOME, both sides have vouched for each other.

        Raises:
            UsageError: `address` is neither a valid address nor an invite, or is this node's own
                invite.
            LocalError: the peer cannot be reached.
        """
        if Invite.is_link(address):
            invite = Invite.parse(address)
        else:
            invite = Invite((address,), "", "")
            # A connected peer is not dialled a second time through a relay.
            is_connected = peer_of(address) in self._network.connected_since()
            if prove and is_connected and "/p2p-circuit/" not in address:
                await self._network.probe(address)
        if not invite.addresses:
            raise UsageError("This invite doesn't contain an address.")
        if Invite.is_link(address) and self._network.peer_id in map(peer_of, invite.addresses):
            raise UsageError(
                "This is your own invite.", "Send it to a neighbour so that they can join you."
            )
        if prove and invite.community and invite.community.peer_id in self._network.peers():
            # The link replaces the saved one, and may come from an outdated poster.
            await probe_any(self._network, invite.addresses)
        peer, invite = await self._connect(invite)
        if invite.community is not None:
            for callback in self.on_community:
                callback(invite.community, prove)
        answer = await self._present_token(peer, invite)
        is_community = invite.community is not None and (prove or address not in self.abandoned)
        if is_community or answer is InviteAnswer.WELCOME:
            for hook in self._hooks.on_joined:
                await hook(_join_hooks.Joined(peer, invite.addresses, is_community, prove))
        return peer, answer

    async def _connect(self, invite: Invite) -> tuple[PeerId, Invite]:
        """Connect to an invite's node, or else to another node of its community.

        Returns the peer, and an invite that names it first.
        """
        network, link = self._network, invite.community
        try:
            return (await connect_first(network, invite.addresses, is_requested=True))[0], invite
        except LocalError:
            # In random order, so that the members of a lost node spread over the others.
            for other in sorted(link.others if link else (), key=lambda _: self._random_bytes(4)):
                with suppress(LocalError):
                    peer, _ = await connect_first(network, other.multiaddrs(), is_requested=True)
                    assert link is not None
                    return peer, Invite.parse(other.with_others([link, *link.others]).text())
            raise

    async def _present_token(self, peer: PeerId, invite: Invite) -> InviteAnswer | None:
        if invite.author is None or invite.token is None or invite.author == self._chains.author:
            return None
        try:
            with trio.fail_after(JOIN_WITHIN_S):
                stream = await self._network.open_stream(peer, JOIN_PROTOCOL)
                await stream.send_all(self._chains.author + invite.token)
                (status,) = await read_exactly(stream, 1)
                await stream.close()
            answer = InviteAnswer(status)
        except (RemoteError, trio.TooSlowError, ValueError) as error:
            log.info("%s did not respond to the invite: %r", peer, error)
            # A peer that does not support the join protocol will not support it on a retry either.
            is_unsupported = isinstance(error, RemoteError) and error.code is Code.VERSION
            return None if is_unsupported else InviteAnswer.NOT_NOW
        if answer is InviteAnswer.WELCOME:
            await self._web_of_trust.vouch(invite.author, stands=True)
        return answer
