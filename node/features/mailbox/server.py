"""A mailbox for others: this node holds messages for devices that are away.

The person says for whom. An owner fetches its messages over one stream, which stays open, so that
later ones reach it at once. Nobody else is told whether anything is held for somebody.

There are two doors. A sender need not say who it is, and then shares one small room with all others
who do not. Only if that is full does it sign with its name, and has room of its own if it is
vouched for.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Literal

import msgspec
import trio

from passby.node.clock import Clock
from passby.node.features.mailbox.store import HeldMail, MailboxStore
from passby.node.home.atomic_files import PrivateFile
from passby.node.messages.message_store import MAIL_ASK_AGAIN_S, MAIL_OWNERS_MAX
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import Buckets, read_framed
from passby.node.parsing.json_value import HexText
from passby.node.storage.chains import Chains
from passby.protocol.codec import encode, encode_uvarint
from passby.protocol.direct_messages import (
    ANSWER_MAX,
    NONCE_BYTES,
    REQUEST_MAX,
    MailAsk,
    MailBack,
    MailFetch,
    MailPut,
    MailStatus,
    Status,
    encode_answer,
    fetching,
    parse_request,
)
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, verify
from passby.protocol.limits import MAIL_ADDRESSES_MAX

MAIL_PEER_RATE_PER_S: Final = 1.0
"""Messages and questions that a peer brings on average: each may be a file written."""
MAIL_PEER_BURST: Final = 64
"""And at once, as after a night asleep."""
MAIL_PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""
MAIL_HAND_AGAIN_FIRST_S: Final = 2
"""The first pause before an owner is given a message again that it could not take yet: sync soon
brings what the message is about. The longest pause is MAIL_ASK_AGAIN_S."""

MAIL_PROTOCOL: Final = "/passby/mailbox/1"
_ANSWERED: Final = frozenset({Status.TAKEN, Status.REFUSED})
log = logging.getLogger(__name__)


class MailboxUsers(msgspec.Struct, frozen=True):
    """For whom this node holds mail: nobody, the named authors, or also all who are vouched for."""

    whom: Literal["nobody", "named", "vouched"] = "nobody"
    authors: tuple[HexText, ...] = ()


class MailboxServer:
    """Holds mail, and hands it to its owners.

    Args:
        network: carries it; the handler is set at once.
        chains: draws random numbers.
        is_vouched: whether somebody known here vouches for an author.
        room_path: the folder of what is held; None keeps it in memory.
        served_path: the file that says for whom; None keeps it in memory.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        clock: Clock,
        is_vouched: Callable[[bytes], bool],
        room_path: Path | None,
        served_path: Path | None,
    ) -> None:
        self._network = network
        self._chains = chains
        self._is_vouched = is_vouched
        self.addresses: Callable[[], Sequence[str]] = network.addresses
        """Where an owner finds this node again, the best first."""
        self.room = MailboxStore(room_path, clock)
        self._file = PrivateFile[MailboxUsers](served_path, MailboxUsers, MailboxUsers())
        self._served = self._file.read()
        self._buckets = Buckets[PeerId](
            MAIL_PEER_RATE_PER_S, MAIL_PEER_BURST, MAIL_PEERS_METERED_MAX
        )
        self._new_mail: dict[bytes, trio.Event] = {}
        """Of owners that are connected."""
        self._fetching: dict[bytes, trio.CancelScope] = {}
        network.handle(MAIL_PROTOCOL, self._serve)

    @property
    def served(self) -> MailboxUsers:
        """For whom mail is held."""
        return self._served

    def serve(self, served: MailboxUsers) -> None:
        """Hold mail for these from now on. What is held for others stays until it is fetched."""
        self._file.write(served)
        self._served = served

    def serve_all(self, *, on: bool) -> None:
        """Hold mail for all who are vouched for, or for nobody any more."""
        self.serve(MailboxUsers("vouched") if on else MailboxUsers())
        self.turn_away()

    def serve_also(self, author: bytes) -> bool:
        """Hold mail for one author more; return False if that would be too many."""
        before = self._served.authors if self._served.whom == "named" else ()
        named = tuple(dict.fromkeys((*before, author.hex())))
        if len(named) > MAIL_OWNERS_MAX:
            return False
        self.serve(MailboxUsers("named", named))
        return True

    def holds_for(self, owner: bytes) -> bool:
        match self._served.whom:
            case "nobody":
                return False
            case "named":
                return owner.hex() in self._served.authors
            case "vouched":
                if owner.hex() in self._served.authors:
                    return True
                users = self.users()
                has_place = owner in users or len(users) < MAIL_OWNERS_MAX
                return has_place and self._is_vouched(owner)

    def users(self) -> set[bytes]:
        """Return whose mailbox this is: who is connected for it, or had something here lately."""
        return self.room.owners() | self._fetching.keys()

    def turn_away(self) -> None:
        """Let those go who are no longer served; they connect again, and so learn of it."""
        for owner, scope in list(self._fetching.items()):
            if not self.holds_for(owner):
                scope.cancel()

    # --- streams ---------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S) as scope:
            data = await read_framed(stream, REQUEST_MAX)
            request = parse_request(data, self._network.peer_id)
            if not self._buckets.take(stream.peer, trio.current_time()):
                await stream.send_all(encode_answer(MailStatus.NOT_NOW))
                return
            match request:
                case MailPut():
                    await stream.send_all(encode_answer(*await self._put(request, stream.peer)))
                case MailAsk():
                    answer = self.room.answer(request.owner, request.id)
                    await stream.send_all(encode_answer(*answer))
                case MailBack():
                    await stream.send_all(encode_answer(*await self._take_back(request)))
                case MailFetch():
                    if await self._prove(stream, request.owner):
                        scope.deadline = float("inf")
                        await self._hand_over(stream, request.owner)

    async def _put(self, put: MailPut, peer: PeerId) -> tuple[MailStatus, bytes]:
        if not self.holds_for(put.owner):
            return MailStatus.NOT_SERVED, b""
        known = put.author is not None and self._is_vouched(put.author)
        try:
            status = await self.room.put(put.owner, put.sealed, peer, put.author if known else None)
        except LocalError as error:
            log.warning("mail cannot be held: %s", error)
            return MailStatus.NOT_NOW, b""
        if (new_mail := self._new_mail.get(put.owner)) is not None:
            new_mail.set()
        return status

    async def _take_back(self, back: MailBack) -> tuple[MailStatus, bytes]:
        try:
            return await self.room.take_back(back.owner, back.id)
        except LocalError as error:
            log.warning("mail cannot be erased: %s", error)
            return MailStatus.NOT_NOW, b""

    async def _prove(self, stream: Stream, owner: bytes) -> bool:
        """Have the peer prove that it is the owner; tell it whether mail is held for it."""
        nonce = self._chains.draw(NONCE_BYTES)
        await stream.send_all(encode_uvarint(NONCE_BYTES) + nonce)
        signature = await read_framed(stream, SIGNATURE_BYTES)
        said = fetching(nonce, self._network.peer_id, stream.peer, owner)
        if len(signature) != SIGNATURE_BYTES or not verify(owner, signature + said):
            raise RemoteError(Code.BAD_SIGNATURE, "another's mail asked for")
        welcome = self.holds_for(owner) or bool(self.room.held(owner))
        status = MailStatus.WELCOME if welcome else MailStatus.NOT_SERVED
        told = encode([int(status), list(self.addresses()[:MAIL_ADDRESSES_MAX])])
        await stream.send_all(encode_uvarint(len(told)) + told)
        return welcome

    async def _hand_over(self, stream: Stream, owner: bytes) -> None:
        """Hand over what is held, and what comes, until the owner leaves or connects again."""
        if (former := self._fetching.get(owner)) is not None:
            former.cancel()
        with trio.CancelScope() as scope:
            self._fetching[owner] = scope
            put_off: set[bytes] = set()
            pause_s = MAIL_HAND_AGAIN_FIRST_S
            try:
                await self._read(stream, 0)
                while True:
                    self._new_mail[owner] = new_mail = trio.Event()
                    for mail in self.room.held(owner):
                        if mail.id not in put_off and not await self._hand(stream, mail):
                            put_off.add(mail.id)
                    if not put_off:
                        pause_s = MAIL_HAND_AGAIN_FIRST_S
                    with trio.move_on_after(pause_s if put_off else float("inf")) as waited:
                        if not await _is_still_here(stream, new_mail):
                            return
                    if waited.cancelled_caught:
                        # Sync may have brought the owner what a message is about.
                        put_off.clear()
                        pause_s = min(2 * pause_s, MAIL_ASK_AGAIN_S)
            finally:
                if self._fetching.get(owner) is scope:
                    del self._fetching[owner]
                    self._new_mail.pop(owner, None)

    async def _hand(self, stream: Stream, mail: HeldMail) -> bool:
        """Hand one message over; tell whether the owner is done with it."""
        sealed = self.room.sealed(mail)
        if sealed is None:
            if self.room.answer(mail.owner, mail.id)[0] is not MailStatus.HELD:
                return True  # taken back just now
            log.warning("a held message was damaged on disk, and is dropped")
            return await self._settle(mail, bytes([MailStatus.REFUSED]) + bytes(ANSWER_MAX - 1))
        self.room.in_hand.add(mail.id)
        try:
            await stream.send_all(encode_uvarint(len(sealed)) + sealed)
            return await self._take_answer(mail, await self._read(stream, ANSWER_MAX))
        finally:
            self.room.in_hand.discard(mail.id)

    async def _take_answer(self, mail: HeldMail, answer: bytes) -> bool:
        status = Status(answer[0]) if answer and answer[0] in set(Status) else Status.NOT_NOW
        if status is Status.NOT_NOW:
            return False
        if status not in _ANSWERED or len(answer) != ANSWER_MAX:
            answer = bytes([MailStatus.REFUSED]) + bytes(ANSWER_MAX - 1)
        return await self._settle(mail, answer)

    async def _settle(self, mail: HeldMail, answer: bytes) -> bool:
        try:
            await self.room.settle(mail, answer)
        except LocalError as error:
            # It is handed over again, and its reader recognises it.
            log.warning("a message was fetched, but that cannot be noted: %s", error)
            return False
        return True

    async def _read(self, stream: Stream, most: int) -> bytes:
        with trio.move_on_after(ASK_WITHIN_S):
            return await read_framed(stream, most)
        raise RemoteError(Code.GONE, "an owner that does not answer", penalty=0)


async def _is_still_here(stream: Stream, new_mail: trio.Event) -> bool:
    """Wait for new mail; return False if the owner has left before."""
    is_here = True

    async def watch(nursery: trio.Nursery) -> None:
        nonlocal is_here
        with suppress(RemoteError):
            await stream.receive_some()
        # The owner speaks only after it was given something. If it speaks now, it is out of step.
        is_here = False
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(watch, nursery)
        await new_mail.wait()
        nursery.cancel_scope.cancel()
    return is_here
