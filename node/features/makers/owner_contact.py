"""Contact between makers and the owners of their products, without a customer list.

A maker's notice is replicated to every node (`notice_replication`), and each node checks whether
the notice applies to one of its items (`notice_matching`). An owner may answer under a pseudonym
for that one item (`Answers`). The answer travels back to the maker from peer to peer, as does a
noisy count of owners (`anonymous_replies`).
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Final

import msgspec

from passby.ledger.entry_drafts import Draft
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.inventory import THINGS_MAX, OwnThings
from passby.node.features.makers.anonymous_replies import OWN, MakerNotices
from passby.node.features.makers.notice_matching import Concern, Concerned
from passby.node.features.makers.serial_numbers import Minting
from passby.node.network.interface import PeerId
from passby.node.notifications.notice_store import Kind, Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.storage.chains import Chains
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SigningKey
from passby.protocol.limits import MAKER_NOTICE_LASTS_MAX_S, MAKER_NOTICE_MAX, MAKERS_DEVICES_MAX
from passby.protocol.maker_notice import (
    MAIL_ID,
    AnswerMail,
    MakerNotice,
    MakersDevice,
    NoticeFit,
    NoticeKind,
    NoticeStatus,
    OwnerWords,
    ReplyMail,
    SignedNotice,
    are_signed,
    encode_maker_notice,
    seal_words,
    sign_words,
    signed_notice,
    unseal_words,
)
from passby.protocol.payloads import Genesis, decode_payload, plain_text
from passby.protocol.sealed_box import BoxKey

ENTRY_ROOM: Final = 600
"""Bytes reserved in a notice besides its payload: signature, entry with 8 refs, and salt."""
OWN_LOOKED_AT: Final = 64
"""Number of this device's latest entries scanned at startup for notices unsent in a crash."""
MINTS_LOOKED_AT: Final = 4096
"""Number of latest entries searched for a mint on each of the maker's other devices.

This is about ten years' worth of entries.
"""
MUTED_MAX: Final = 1024
"""Maximum number of makers that the user can mute."""
COUNT_NEWS_S: Final = 7 * 24 * 3600
"""Maximum age in seconds of a notice to whose owner count this node still contributes.

Nodes that are offline for longer are left out of the count.
"""
COUNT_THING_AGAIN_S: Final = 30 * 24 * 3600
"""Seconds before the same item can count as 1 in an owner count again.

The noise differs for each notice, so a maker could otherwise average it out by sending many notices
about one item.
"""
log = logging.getLogger(__name__)


class MakerContact:
    """Entry point for the maker features: notices, muting, serial numbers and answers.

    It serves the user both as a maker and as an owner of makers' products.
    """

    def __init__(self, home: Participant, things: OwnThings) -> None:
        self._chains = home.chains
        self._blocking = home.blocking
        self._clock = home.chains.now_ms
        self._maker_notices = maker_notices = home.part(MakerNotices)
        self._kept = store = maker_notices.kept
        self._muted = store.map("muted", int, MUTED_MAX)
        self._last_counted_ms = store.map("counted", int, THINGS_MAX)
        """When each item last counted in an owner count, in Unix milliseconds by item ID."""
        self.notices, self.counting = maker_notices.held, maker_notices.counting
        self.concerned = Concerned(
            things, self.notices, self._clock, home.circle.has, self.is_silent
        )
        self.minting = Minting(home.chains, things, store)
        self.answers = Answers(home.chains, maker_notices, home.identity.code_key)
        maker_notices.held.is_known = self._is_known
        self.concerned.on_looked(self._contribute_counts)

    async def run(self) -> None:
        """Recover unsent notices, then match notices against the inventory until cancelled."""
        await self._recover_own_notices()
        await self.concerned.run()

    async def notify(
        self, said: MakerNotice, until_ms: int, replaces: Sequence[bytes] = ()
    ) -> SignedNotice:
        """Sign and publish a maker notice. The notice is durable on return and then spreads.

        Args:
            said: the content of the notice and the filters that select items. The key for
                encrypting answers is added to it.
            until_ms: the expiry time, in Unix milliseconds.
            replaces: the IDs of this maker's earlier notices that it supersedes.

        Raises:
            UsageError: the notice is invalid or too long, or the expiry time is out of range.
        """
        said = msgspec.structs.replace(said, box=self.answers.box)
        said = for_all_devices(said, self._chains.reader, self._chains.author)
        try:
            payload = encode_maker_notice(said)
        except ValueError as error:
            raise UsageError(_("This notice cannot be sent: {why}.", why=error)) from None
        if len(payload) > MAKER_NOTICE_MAX - ENTRY_ROOM:
            raise UsageError(
                "This notice is too long: every node keeps it.", "Say less, and add a link."
            )
        now_ms = self._chains.now_ms()
        if not now_ms < until_ms <= now_ms + MAKER_NOTICE_LASTS_MAX_S * 1000:
            raise UsageError("A notice holds for at most five years, from now on.")
        draft = Draft(EntryType.MAKER_NOTICE, tuple(replaces), (until_ms,), payload)
        (record,) = await self._chains.say(lambda _at_ms: [draft])
        notice = signed_notice(record)
        await self._maker_notices.spreading.add([notice], OWN)
        return notice

    def own(self) -> list[SignedNotice]:
        """Return the stored notices that this device published, newest first."""
        own_notices = [notice for notice in self.notices if notice.author == self._chains.author]
        return sorted(own_notices, key=lambda notice: -notice.at_ms)

    async def _recover_own_notices(self) -> None:
        """Distribute notices that were appended to our chain but not sent before a crash."""
        author = self._chains.author
        recent = self._chains.reader.log(author, None, OWN_LOOKED_AT)
        notice_records = [
            record
            for record in recent
            if record.entry.body.type == EntryType.MAKER_NOTICE and record.payload
        ]
        try:
            await self._maker_notices.spreading.add(map(signed_notice, notice_records), OWN)
        except LocalError as error:
            log.warning("a notice of yours waits for the next start: %s", error)

    # --- muting and counting -----------------------------------------------------------------

    def is_silent(self, author: bytes) -> bool:
        """Return whether the user has muted or blocked this maker."""
        return author in self._muted or self._blocking.has(author)

    def muted(self) -> list[bytes]:
        """Return the public keys of the makers that the user has muted."""
        return [author for author, _ in self._muted.items()]

    async def mute(self, author: bytes, *, silent: bool) -> None:
        """Mute a maker, or unmute it if `silent` is false. Durable on return."""
        if silent:
            self._muted.put(author, self._clock())
        else:
            self._muted.drop(author)
        await self._kept.save()

    def _is_known(self, notice: SignedNotice) -> bool:
        return notice.author == self._chains.author or self.concerned.is_heard(notice)

    def _contribute_counts(
        self, new_notices: Sequence[SignedNotice], concerns: Sequence[Concern]
    ) -> None:
        """Contribute to the owner count of each newly received notice (see `anonymous_replies`).

        The contribution is 1 only if the maker is not muted and an item that was not counted
        recently definitely matches.
        """
        now_ms = self._clock()
        items_by_notice = {concern.notice.id: concern.things for concern in concerns}
        for notice in new_notices:
            if now_ms - notice.at_ms > COUNT_NEWS_S * 1000:
                continue
            things = {} if self.is_silent(notice.author) else items_by_notice.get(notice.id, {})
            certain_items = (thing for thing, (_, fit) in things.items() if fit is NoticeFit.SURE)
            countable = list(filter(self._may_count, certain_items))
            for thing in countable:
                self._last_counted_ms.put(thing, now_ms)
            self.counting.add_own(notice.id, has_one=bool(countable))

    def _may_count(self, thing: bytes) -> bool:
        last_ms = self._last_counted_ms.get(thing)
        return last_ms is None or self._clock() - last_ms > COUNT_THING_AGAIN_S * 1000


def for_all_devices(said: MakerNotice, reader: SqliteReader, author: bytes) -> MakerNotice:
    """Extend a notice so that it also covers items registered by the maker's other devices.

    Adds the certificates that prove that those devices belong to the same person as `author`. The
    notice is returned unchanged if there is no such device or `author` has no public certificate.
    """
    own_proof = _begun(reader, author)
    if own_proof is None:
        return said
    other_devices = [
        device.key for device in reader.devices(reader.person_of(author)) if device.key != author
    ]
    proofs = [
        _begun(reader, device_key)
        for device_key in reversed(other_devices)
        if _has_minted(reader, device_key)
    ]
    devices = tuple(proof for proof in proofs if proof is not None)[:MAKERS_DEVICES_MAX]
    if not devices:
        return said
    return msgspec.structs.replace(said, certificate=own_proof.certificate, devices=devices)


def _has_minted(reader: SqliteReader, device: bytes) -> bool:
    recent = reader.log(device, None, MINTS_LOOKED_AT)
    return any(record.entry.body.type == EntryType.MINT for record in recent)


def _begun(reader: SqliteReader, device: bytes) -> MakersDevice | None:
    """Return the proof of who owns a device, taken from the device's genesis entry.

    Returns None if that entry is unavailable or hides the owner, as it does for a trip device.
    """
    genesis_record = reader.record_at(device, 1)
    if genesis_record is None or genesis_record.payload is None:
        return None
    try:
        genesis = decode_payload(genesis_record.payload, Genesis)
    except RemoteError:
        return None
    if genesis.certificate is None or genesis.certificate_salt is None:
        return None
    return MakersDevice(genesis_record.entry.raw, genesis.certificate_salt, genesis.certificate)


# User notifications for maker notices: one per notice, however many items it applies to.

_NOTIFICATION_TEXTS: Final[dict[NoticeKind, Callable[..., str]]] = {
    NoticeKind.RECALL: lambda **told: _("{who} recalls {thing}: {text}", **told),
    NoticeKind.TAKE_BACK: lambda **told: _("{who} takes back {thing}: {text}", **told),
    NoticeKind.PART: lambda **told: _("{who} has a part for {thing}: {text}", **told),
    NoticeKind.SOFTWARE: lambda **told: _("{who} has new software for {thing}: {text}", **told),
    NoticeKind.MANUAL: lambda **told: _("{who} has instructions for {thing}: {text}", **told),
}

THINGS_NOTICED_MAX: Final = 100
"""Maximum number of items per maker notice that are recorded as already notified.

A shop with more affected items still gets only one notification.
"""


def tell_of_makers(
    makers: MakerContact, book: NoticeStore, clock: Clock, language: Catalogue | None = None
) -> None:
    """Register callbacks that notify the user of matching notices and of makers' replies.

    The notifications are translated into `language` and added to the store `book`.
    """

    def on_concern(concern: Concern) -> None:
        with use_catalogue(language):
            tell_concern(book, concern, clock())

    def on_reply(notice: bytes, answer: GivenAnswer) -> None:
        with use_catalogue(language):
            tell_reply(book, makers, notice, answer)

    makers.concerned.on_concerned(on_concern)
    makers.answers.on_reply(on_reply)


def tell_concern(book: NoticeStore, concern: Concern, now_ms: int) -> None:
    """Add a user notification for a maker notice that applies to the user's items.

    Items that an earlier notification covered are skipped, so the user is notified again only for
    items added since.
    """
    notice, content = concern.notice, concern.notice.said
    affected = list(concern.things.values())[:THINGS_NOTICED_MAX]
    unreported = [
        (item_label, fit)
        for item_label, fit in affected
        if not book.knows(_notification_id(notice.id, item_label.id))
    ]
    if not unreported:
        return
    unreported.sort(key=lambda pair: not (pair[0].life.product and pair[0].life.product.maker))
    (first, fit), product = unreported[0], unreported[0][0].life.product
    item_label = product.name if product else "?"
    if len(unreported) > 1:
        item_label = _("{thing} and {number} more", thing=item_label, number=len(unreported) - 1)
    if fit is NoticeFit.MAYBE:
        item_label = _("{thing} (if it is {which})", thing=item_label, which=which_ones(content))
    sender = content.maker
    if product is None or product.maker not in notice.makers:
        sender = _("{who} (perhaps not its maker)", who=sender)
    text = shortened(
        _NOTIFICATION_TEXTS[content.kind](who=sender, thing=item_label, text=content.text)
    )
    kind: Kind = "recall" if content.kind is NoticeKind.RECALL else "maker"
    ids = [_notification_id(notice.id, item.id) for item, _ in unreported]
    book.add(
        Notice(ids[0], kind, text, now_ms, who=notice.author.hex(), thing=first.id.hex()), ids[1:]
    )


def tell_reply(book: NoticeStore, makers: MakerContact, notice: bytes, answer: GivenAnswer) -> None:
    """Add a user notification for the maker's latest reply to one of the user's answers."""
    stored_notice, reply = makers.notices.get(notice), answer.replies[-1]
    maker_name = "?" if stored_notice is None else stored_notice.said.maker
    text = shortened(_("{who} replies: {text}", who=maker_name, text=reply.text))
    author = "" if stored_notice is None else stored_notice.author.hex()
    notification_id = notice_id("reply", reply.id)
    book.add(
        Notice(notification_id, "maker", text, reply.at_ms, who=author, thing=answer.thing.hex())
    )


def which_ones(said: MakerNotice) -> str:
    """Describe for the user which batch, serial numbers, dates and age a notice selects."""
    parts = []
    if said.batch is not None:
        parts.append(_("of batch {batch}", batch=said.batch))
    if said.serials is not None:
        first, last = said.serials
        parts.append(_("number {first} to {last}", first=first, last=last))
    if said.made_ms is not None:
        first, last = map(_format_date, said.made_ms)
        parts.append(_("made from {first} to {last}", first=first, last=last))
    if said.older_than_s is not None:
        parts.append(_("older than {days} days", days=said.older_than_s // 86_400))
    return ", ".join(parts)


def _format_date(at_ms: int) -> str:
    return f"{datetime.fromtimestamp(at_ms / 1000, local_zone()):%Y-%m-%d}"


def _notification_id(notice: bytes, thing: bytes) -> str:
    return notice_id("maker", notice, thing)


# Owners' answers to makers, and makers' replies. Both are encrypted, and answers are pseudonymous.
#
# The pseudonym is a key derived from a secret of this node and the item's ID. All answers about one
# item therefore share a pseudonym, two items on one node have different pseudonyms, and an item
# gets a new pseudonym when it changes owner.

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
    """A maker's reply to one of the user's answers, with the time at which it arrived."""

    id: bytes
    at_ms: int
    text: str


class GivenAnswer(msgspec.Struct, frozen=True):
    """An answer that the user sent to a maker notice about one item, with the replies."""

    mail: bytes
    thing: bytes
    text: str
    at_ms: int
    replies: tuple[MakerReply, ...] = ()


class GotAnswer(msgspec.Struct, frozen=True):
    """An answer that this node received as a maker, with the replies sent to it.

    The sender is known only by `name`, the pseudonym for their item. `box` is the key for
    encrypting replies.
    """

    notice: bytes
    name: bytes
    box: bytes
    text: str
    at_ms: int
    replies: tuple[str, ...] = ()


class Answers:
    """Sends, receives and stores owners' encrypted answers to notices and makers' replies."""

    def __init__(self, chains: Chains, carried: MakerNotices, secret: bytes) -> None:
        self._chains = chains
        self._maker_notices = carried
        self._way_back = carried.way_back
        self._clock = chains.now_ms
        self._secret = secret
        store = carried.kept
        self._sent = store.map("given", GivenAnswer, ANSWERS_MAX)
        """The answers that the user has sent, keyed by notice ID followed by item ID."""
        self._received = store.map("got", GotAnswer, ANSWERS_GOT_MAX)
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
        """Return the answer that the user sent to a notice about an item, or None."""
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
            raise RefusedError("This maker takes no answers.")
        if self.given(notice.id, thing) is not None:
            raise RefusedError("You have answered this already: each thing has one answer.")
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
            raise RefusedError("This notice no longer holds.")
        return answer

    # --- as a maker --------------------------------------------------------------------------

    def got(self, notice: bytes) -> dict[bytes, GotAnswer]:
        """Return the answers received for one of this node's notices, by ID, oldest first."""
        return {key: answer for key, answer in self._received.items() if answer.notice == notice}

    async def reply(self, answer: bytes, text: str) -> GotAnswer:
        """Encrypt and queue the maker's reply to an owner's answer, and return the updated answer.

        The reply is durable on return and is forwarded in the background.

        Raises:
            RefusedError: the answer or the route to its sender is unknown, or the answer already
                has `REPLIES_MAX` replies.
            UsageError: the text is empty or too long.
        """
        received = self._received.get(answer)
        if received is None:
            raise RefusedError("There is no such answer.", "`passby maker answers` shows them.")
        if len(received.replies) >= REPLIES_MAX:
            raise RefusedError("This answer has had as many replies as it can have.")
        if not self._way_back.leads_to(answer):
            raise RefusedError("Nobody knows the way to this owner any more.")
        clean_text = _clean_text(text)
        mail = ReplyMail(
            self._chains.draw(MAIL_ID), answer, self._encrypt(OwnerWords(clean_text), received.box)
        )
        received = msgspec.structs.replace(received, replies=(*received.replies, clean_text))
        self._received.put(answer, received)
        await self._maker_notices.carry(mail, OWN)
        return received

    def _encrypt(self, content: OwnerWords, recipient_key: bytes) -> bytes:
        try:
            return seal_words(content, recipient_key, self._chains.draw)
        except ValueError:
            raise UsageError("That is too long for an answer.", "Say it shorter.") from None
        except RemoteError:
            raise RefusedError("What is given as the key for answers is none.") from None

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
            log.info("an answer that is not from whom it names is not kept")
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
                GotAnswer(mail.notice, content.key, content.box, content.text, self._clock()),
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

    def _decrypt(self, sealed: bytes, thing: bytes) -> OwnerWords | None:
        """Decrypt an answer or reply with the key for `thing`, or return None if that fails.

        Callers still acknowledge an unreadable message. The peer that delivered it cannot see its
        content, and would resend it for ever if it were refused.
        """
        try:
            return unseal_words(sealed, [self._box_key(thing)])
        except RemoteError as error:
            log.info("something came that cannot be read: %s", error)
            return None


def _clean_text(text: str) -> str:
    """Normalise the text of an answer or reply, raising `UsageError` if it is empty."""
    clean_text = plain_text(text)
    if not clean_text:
        raise UsageError("An answer needs words.")
    return clean_text
