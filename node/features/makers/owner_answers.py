"""Owners' answers to makers, and makers' replies. Both are encrypted, and answers are pseudonymous.

The pseudonym is a key derived from a secret of this node and the item's ID. All answers about one
item therefore share a pseudonym, two items on one node have different pseudonyms, and an item
gets a new pseudonym when it changes owner.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable
from typing import Final

import msgspec

from passby.node.callbacks import Callbacks
from passby.node.features.makers.anonymous_replies import OWN, MakerNotices
from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.keys import SigningKey
from passby.protocol.maker_notice import (
    MAIL_ID,
    AnswerMail,
    NoticeStatus,
    OwnerMessage,
    ReplyMail,
    SignedNotice,
    are_signed,
    seal_words,
    sign_words,
    unseal_words,
)
from passby.protocol.payloads import plain_text
from passby.protocol.sealed_box import BoxKey

log = logging.getLogger(__name__)


ANSWERS_MAX: Final = 4096
"""Maximum number of sent answers remembered, so that no answer is sent twice."""
ANSWERS_GOT_MAX: Final = 100_000
"""Maximum number of owners' answers that a maker stores (100 MB).

This is enough for one in ten owners of a million items.
"""
REPLIES_MAX: Final = 8
"""Maximum number of replies that a maker can send to one answer.

A longer conversation is better held by phone.
"""
_MAKER: Final = b""
"""Used in place of an item ID to derive the encryption key that this node has as a maker."""


class MakerReply(msgspec.Struct, frozen=True):
    """A maker's reply after the user answered its notice, with the time of arrival."""

    id: bytes
    at_ms: int
    text: str


class GivenAnswer(msgspec.Struct, frozen=True):
    """The user's answer to a maker notice about one item, with the maker's replies."""

    mail: bytes
    thing: bytes
    text: str
    at_ms: int
    replies: tuple[MakerReply, ...] = ()


class ReceivedAnswer(msgspec.Struct, frozen=True):
    """An owner's answer to one of this node's maker notices, with our replies to it.

    The owner is known only by `name`, the pseudonym for their item. `box` is the key for encrypting
    replies.
    """

    notice: bytes
    name: bytes
    box: bytes
    text: str
    at_ms: int
    replies: tuple[str, ...] = ()


class Answers:
    """Sends, receives and stores encrypted messages between product owners and makers.

    An owner sends an "answer" to a maker notice, such as a recall, and the maker can send a "reply"
    to that answer.
    """

    def __init__(self, chains: Chains, carried: MakerNotices, secret: bytes) -> None:
        self._chains = chains
        self._maker_notices = carried
        self._way_back = carried.way_back
        self._clock = chains.now_ms
        self._secret = secret
        store = carried.kept
        self._sent = store.map("given", GivenAnswer, ANSWERS_MAX)
        """The answers that the user has sent, keyed by notice ID followed by item ID."""
        self._received = store.map("got", ReceivedAnswer, ANSWERS_GOT_MAX)
        """The answers received as a maker, keyed by answer ID."""
        self._pseudonyms = {answer.notice + answer.name for _, answer in self._received.items()}
        """Notice ID followed by pseudonym for each received answer, to accept only one per item."""
        self.on_reply = Callbacks[Callable[[bytes, GivenAnswer], None]]()
        """Callbacks for a maker's reply. They receive the notice ID and the updated answer."""
        carried.take_answer, carried.take_reply = self._take_answer, self._take_reply

    @property
    def box(self) -> bytes:
        """The public key with which owners encrypt their answers to this node's notices."""
        return self._box_key(_MAKER).public

    def _box_key(self, thing: bytes) -> BoxKey:
        return BoxKey(self._derive_seed(thing, b"passby replies"))

    def _derive_seed(self, thing: bytes, purpose: bytes) -> bytes:
        return hashlib.blake2b(thing, key=self._secret, person=purpose, digest_size=32).digest()

    # --- as an owner -------------------------------------------------------------------------

    def given(self, notice: bytes, thing: bytes) -> GivenAnswer | None:
        """Return the message that the user sent in answer to a maker notice, or None.

        `thing` is the item that the message is about.
        """
        return self._sent.get(notice + thing)

    async def give(self, notice: SignedNotice, thing: bytes, text: str) -> GivenAnswer:
        """Sign, encrypt and queue the user's answer to a notice about an item.

        The answer is durable on return and is forwarded in the background.

        Raises:
            RefusedError: the maker accepts no answers, the user has already answered for this item,
                or the notice is no longer stored.
            UsageError: the text is empty or too long.
        """
        if notice.said.box is None:
            raise RefusedError("This maker doesn't accept answers.")
        if self.given(notice.id, thing) is not None:
            raise RefusedError(
                "You have already answered this notice. You can only answer once per item."
            )
        clean_text, box = _clean_text(text), self._box_key(thing).public
        content = sign_words(
            SigningKey(self._derive_seed(thing, b"passby thing")), notice.id, clean_text, box
        )
        mail = AnswerMail(
            self._chains.draw(MAIL_ID), notice.id, self._encrypt(content, notice.said.box)
        )
        answer = GivenAnswer(mail.id, thing, clean_text, self._clock())
        self._sent.put(notice.id + thing, answer)
        if await self._maker_notices.carry(mail, OWN) is not NoticeStatus.TAKEN:
            self._sent.drop(notice.id + thing)
            raise RefusedError("This notice is no longer valid.")
        return answer

    # --- as a maker --------------------------------------------------------------------------

    def got(self, notice: bytes) -> dict[bytes, ReceivedAnswer]:
        """Return the owners' answers to one of this node's maker notices, by ID, oldest first."""
        return {key: answer for key, answer in self._received.items() if answer.notice == notice}

    async def reply(self, answer: bytes, text: str) -> ReceivedAnswer:
        """Encrypt and queue our reply to an owner who answered one of our maker notices.

        Returns the owner's answer with the reply added. The reply is durable on return and is
        forwarded in the background.

        Raises:
            RefusedError: the answer or the route to its sender is unknown, or the answer already
                has `REPLIES_MAX` replies.
            UsageError: the text is empty or too long.
        """
        received = self._received.get(answer)
        if received is None:
            raise RefusedError(
                "Answer not found.", "Run `passby maker answers` to list the answers."
            )
        if len(received.replies) >= REPLIES_MAX:
            raise RefusedError("This answer has reached the maximum number of replies.")
        if not self._way_back.leads_to(answer):
            raise RefusedError("This owner can no longer be reached.")
        clean_text = _clean_text(text)
        mail = ReplyMail(
            self._chains.draw(MAIL_ID),
            answer,
            self._encrypt(OwnerMessage(clean_text), received.box),
        )
        received = msgspec.structs.replace(received, replies=(*received.replies, clean_text))
        self._received.put(answer, received)
        await self._maker_notices.carry(mail, OWN)
        return received

    def _encrypt(self, content: OwnerMessage, recipient_key: bytes) -> bytes:
        try:
            return seal_words(content, recipient_key, self._chains.draw)
        except ValueError:
            raise UsageError("The answer is too long.", "Shorten it and try again.") from None
        except RemoteError:
            raise RefusedError("The recipient's encryption key is invalid.") from None

    # --- incoming messages -------------------------------------------------------------------

    async def _take_answer(self, mail: AnswerMail, came_from: PeerId) -> NoticeStatus:
        if mail.id in self._received:
            return NoticeStatus.TAKEN
        content = self._decrypt(mail.sealed, _MAKER)
        if (
            content is None
            or not are_signed(content, mail.notice)
            or not content.key
            or not content.box
        ):
            log.info("discarded a reply that is not from its stated sender")
            return NoticeStatus.TAKEN
        # Store one answer per item. Only a modified node sends more under the same pseudonym.
        if mail.notice + content.key not in self._pseudonyms:
            if len(self._pseudonyms) >= 2 * ANSWERS_GOT_MAX:
                self._pseudonyms = {
                    answer.notice + answer.name for _, answer in self._received.items()
                }
            self._pseudonyms.add(mail.notice + content.key)
            self._way_back.note(mail.id, came_from)
            self._received.put(
                mail.id,
                ReceivedAnswer(mail.notice, content.key, content.box, content.text, self._clock()),
            )
            await self._maker_notices.kept.save()
        return NoticeStatus.TAKEN

    async def _take_reply(self, mail: ReplyMail, _came_from: PeerId) -> NoticeStatus:
        match = next((pair for pair in self._sent.items() if pair[1].mail == mail.answer), None)
        if match is None:
            return NoticeStatus.NO_WAY
        key, answer = match
        if (
            all(earlier.id != mail.id for earlier in answer.replies)
            and len(answer.replies) < REPLIES_MAX
        ):
            content = self._decrypt(mail.sealed, answer.thing)
            if content is None:
                return NoticeStatus.TAKEN
            reply = MakerReply(mail.id, self._clock(), content.text)
            answer = msgspec.structs.replace(answer, replies=(*answer.replies, reply))
            self._sent.put(key, answer)
            await self._maker_notices.kept.save()
            for callback in self.on_reply:
                callback(key[:32], answer)
        return NoticeStatus.TAKEN

    def _decrypt(self, sealed: bytes, thing: bytes) -> OwnerMessage | None:
        """Decrypt a message between owner and maker, or return None if that fails.

        Uses the key for the item `thing`, or this node's key as a maker if `thing` is `_MAKER`.
        Callers still acknowledge an unreadable message. The peer that delivered it cannot see its
        content, and would resend it for ever if it were refused.
        """
        try:
            return unseal_words(sealed, [self._box_key(thing)])
        except RemoteError as error:
            log.info("received an unreadable reply: %s", error)
            return None


def _clean_text(text: str) -> str:
    """Normalise a message between owner and maker, raising `UsageError` if it is empty."""
    clean_text = plain_text(text)
    if not clean_text:
        raise UsageError("The answer can't be empty.")
    return clean_text
