"""Makers and owners, in touch without a list of customers.

A maker's notice goes to every node (`maker_notices`), and each looks whether it is about
something here (`concerned`). An owner may answer under a name for that one thing (`answers`); the
answer goes back from neighbour to neighbour, and so does a number of homes with noise in it
(`maker_answers`).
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
"""Bytes that a notice has besides its payload: signature, entry with eight refs, and salt."""
OWN_LOOKED_AT: Final = 64
"""Own last entries that are looked at after a start, for a notice that a crash kept here."""
MINTS_LOOKED_AT: Final = 4096
"""Last entries of another own device among which a mint is looked for: ten years' worth."""
MUTED_MAX: Final = 1024
"""Makers of whom the person wants to hear no more."""
COUNT_NEWS_S: Final = 7 * 24 * 3600
"""How old a notice may be that is still counted: who sleeps for longer is left out."""
COUNT_THING_AGAIN_S: Final = 30 * 24 * 3600
"""A thing counts once in that time. Who sends many notices about it would else see through the
noise, as it differs each time."""
log = logging.getLogger(__name__)


class MakerContact:
    """What makers say to owners, and owners to makers."""

    def __init__(self, home: Participant, things: OwnThings) -> None:
        self._chains = home.chains
        self._blocking = home.blocking
        self._clock = home.chains.now_ms
        self._carried = carried = home.part(MakerNotices)
        self._kept = kept = carried.kept
        self._muted = kept.map("muted", int, MUTED_MAX)
        self._counted = kept.map("counted", int, THINGS_MAX)
        """When a thing here was counted last."""
        self.notices, self.counting = carried.held, carried.counting
        self.concerned = Concerned(
            things, self.notices, self._clock, home.circle.has, self.is_silent
        )
        self.minting = Minting(home.chains, things, kept)
        self.answers = Answers(home.chains, carried, home.identity.code_key)
        carried.held.is_known = self._is_known
        self.concerned.on_looked(self._count)

    async def run(self) -> None:
        """Take part, until cancelled."""
        await self._take_up_own()
        await self.concerned.run()

    async def notify(
        self, said: MakerNotice, until_ms: int, replaces: Sequence[bytes] = ()
    ) -> SignedNotice:
        """Tell whoever has a thing; the notice is on disk when this returns, and then goes out.

        Args:
            said: what is told, and for which things; answers are taken.
            until_ms: until when it holds, Unix milliseconds.
            replaces: own notices that it takes the place of.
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
        await self._carried.spreading.add([notice], OWN)
        return notice

    def own(self) -> list[SignedNotice]:
        """Return the own notices that still hold, the newest first."""
        own = [one for one in self.notices if one.author == self._chains.author]
        return sorted(own, key=lambda one: -one.at_ms)

    async def _take_up_own(self) -> None:
        """Send out what was written before a crash, and not sent."""
        me = self._chains.author
        last = self._chains.reader.log(me, None, OWN_LOOKED_AT)
        said = [
            one for one in last if one.entry.body.type == EntryType.MAKER_NOTICE and one.payload
        ]
        try:
            await self._carried.spreading.add(map(signed_notice, said), OWN)
        except LocalError as error:
            log.warning("a notice of yours waits for the next start: %s", error)

    # --- whom one hears ----------------------------------------------------------------------

    def is_silent(self, author: bytes) -> bool:
        """Tell whether the person wants to hear nothing of a maker."""
        return author in self._muted or self._blocking.has(author)

    def muted(self) -> list[bytes]:
        """Return the makers of whom the person wants to hear no more."""
        return [author for author, _ in self._muted.items()]

    async def mute(self, author: bytes, *, silent: bool) -> None:
        """Hear no more of a maker, or hear of it again."""
        if silent:
            self._muted.put(author, self._clock())
        else:
            self._muted.drop(author)
        await self._kept.save()

    def _is_known(self, notice: SignedNotice) -> bool:
        return notice.author == self._chains.author or self.concerned.is_heard(notice)

    def _count(self, new: Sequence[SignedNotice], concerns: Sequence[Concern]) -> None:
        """Have this home counted for notices that are new; see `maker_answers`."""
        now_ms = self._clock()
        about = {concern.notice.id: concern.things for concern in concerns}
        for notice in new:
            if now_ms - notice.at_ms > COUNT_NEWS_S * 1000:
                continue
            things = {} if self.is_silent(notice.author) else about.get(notice.id, {})
            sure = (thing for thing, (_, fit) in things.items() if fit is NoticeFit.SURE)
            fresh = list(filter(self._may_count, sure))
            for thing in fresh:
                self._counted.put(thing, now_ms)
            self.counting.add_own(notice.id, has_one=bool(fresh))

    def _may_count(self, thing: bytes) -> bool:
        last_ms = self._counted.get(thing)
        return last_ms is None or self._clock() - last_ms > COUNT_THING_AGAIN_S * 1000


def for_all_devices(said: MakerNotice, reader: SqliteReader, author: bytes) -> MakerNotice:
    """Return a notice that is also for the things of the maker's other devices."""
    own = _begun(reader, author)
    if own is None:
        return said
    others = [one.key for one in reader.devices(reader.person_of(author)) if one.key != author]
    minted = [_begun(reader, one) for one in reversed(others) if _has_minted(reader, one)]
    devices = tuple(one for one in minted if one is not None)[:MAKERS_DEVICES_MAX]
    if not devices:
        return said
    return msgspec.structs.replace(said, certificate=own.certificate, devices=devices)


def _has_minted(reader: SqliteReader, device: bytes) -> bool:
    last = reader.log(device, None, MINTS_LOOKED_AT)
    return any(one.entry.body.type == EntryType.MINT for one in last)


def _begun(reader: SqliteReader, device: bytes) -> MakersDevice | None:
    """Return the proof whose device it is; None where that is not shown, as on a trip."""
    first = reader.record_at(device, 1)
    if first is None or first.payload is None:
        return None
    try:
        said = decode_payload(first.payload, Genesis)
    except RemoteError:
        return None
    if said.certificate is None or said.certificate_salt is None:
        return None
    return MakersDevice(first.entry.raw, said.certificate_salt, said.certificate)


# Notices from the makers of own things: each once, however many things it is about.

_SAID: Final[dict[NoticeKind, Callable[..., str]]] = {
    NoticeKind.RECALL: lambda **told: _("{who} recalls {thing}: {text}", **told),
    NoticeKind.TAKE_BACK: lambda **told: _("{who} takes back {thing}: {text}", **told),
    NoticeKind.PART: lambda **told: _("{who} has a part for {thing}: {text}", **told),
    NoticeKind.SOFTWARE: lambda **told: _("{who} has new software for {thing}: {text}", **told),
    NoticeKind.MANUAL: lambda **told: _("{who} has instructions for {thing}: {text}", **told),
}

THINGS_NOTICED_MAX: Final = 100
"""Things for which a maker's notice is remembered as told: a shop with more hears it once."""


def tell_of_makers(
    makers: MakerContact, book: NoticeStore, clock: Clock, language: Catalogue | None = None
) -> None:
    """Have the person hear what makers say about things here, and what they reply."""

    def see_concern(concern: Concern) -> None:
        with use_catalogue(language):
            tell_concern(book, concern, clock())

    def see_reply(notice: bytes, answer: GivenAnswer) -> None:
        with use_catalogue(language):
            tell_reply(book, makers, notice, answer)

    makers.concerned.on_concerned(see_concern)
    makers.answers.on_reply(see_reply)


def tell_concern(book: NoticeStore, concern: Concern, now_ms: int) -> None:
    """Note what a maker says of things here, unless it was noted of all of them before.

    So the person hears it again for what came since, and for nothing else.
    """
    notice, said = concern.notice, concern.notice.said
    about = list(concern.things.values())[:THINGS_NOTICED_MAX]
    new = [(thing, fit) for thing, fit in about if not book.knows(_named(notice.id, thing.id))]
    if not new:
        return
    new.sort(key=lambda one: not (one[0].life.product and one[0].life.product.maker))
    (first, fit), product = new[0], new[0][0].life.product
    thing = product.name if product else "?"
    if len(new) > 1:
        thing = _("{thing} and {number} more", thing=thing, number=len(new) - 1)
    if fit is NoticeFit.MAYBE:
        thing = _("{thing} (if it is {which})", thing=thing, which=which_ones(said))
    who = said.maker
    if product is None or product.maker not in notice.makers:
        who = _("{who} (perhaps not its maker)", who=who)
    text = shortened(_SAID[said.kind](who=who, thing=thing, text=said.text))
    kind: Kind = "recall" if said.kind is NoticeKind.RECALL else "maker"
    ids = [_named(notice.id, one.id) for one, _ in new]
    book.add(
        Notice(ids[0], kind, text, now_ms, who=notice.author.hex(), thing=first.id.hex()), ids[1:]
    )


def tell_reply(book: NoticeStore, makers: MakerContact, notice: bytes, answer: GivenAnswer) -> None:
    """Note what a maker has replied to an answer."""
    found, reply = makers.notices.get(notice), answer.replies[-1]
    who = "?" if found is None else found.said.maker
    text = shortened(_("{who} replies: {text}", who=who, text=reply.text))
    author = "" if found is None else found.author.hex()
    named = notice_id("reply", reply.id)
    book.add(Notice(named, "maker", text, reply.at_ms, who=author, thing=answer.thing.hex()))


def which_ones(said: MakerNotice) -> str:
    """Return which of its things a maker means, as far as something on them tells."""
    parts = []
    if said.batch is not None:
        parts.append(_("of batch {batch}", batch=said.batch))
    if said.serials is not None:
        first, last = said.serials
        parts.append(_("number {first} to {last}", first=first, last=last))
    if said.made_ms is not None:
        first, last = map(_day, said.made_ms)
        parts.append(_("made from {first} to {last}", first=first, last=last))
    if said.older_than_s is not None:
        parts.append(_("older than {days} days", days=said.older_than_s // 86_400))
    return ", ".join(parts)


def _day(at_ms: int) -> str:
    return f"{datetime.fromtimestamp(at_ms / 1000, local_zone()):%Y-%m-%d}"


def _named(notice: bytes, thing: bytes) -> str:
    return notice_id("maker", notice, thing)


# What owners answer to makers, and makers to them: under a name for one thing, and sealed.
#
# The name is a key made from a secret of the home and the thing's id. So all answers about one
# thing are from the same name, those about two things of a home from two, and after it was handed
# on the thing has another.

ANSWERS_MAX: Final = 4096
"""Own answers remembered, so that each is given once."""
ANSWERS_GOT_MAX: Final = 100_000
"""Answers that a maker keeps, 100 MB: one in ten owners of a million things."""
REPLIES_MAX: Final = 8
"""Replies to one answer: what needs more is better said by a call."""
_MAKER: Final = b""
"""Stands for the box key of this home as a maker, where those of things have the thing's id."""


class MakerReply(msgspec.Struct, frozen=True):
    """What a maker has said to an answer, and when it came."""

    id: bytes
    at_ms: int
    text: str


class GivenAnswer(msgspec.Struct, frozen=True):
    """What the owner of a thing has answered to a notice."""

    mail: bytes
    thing: bytes
    text: str
    at_ms: int
    replies: tuple[MakerReply, ...] = ()


class GotAnswer(msgspec.Struct, frozen=True):
    """What somebody has answered, of whom only the name for their one thing is known."""

    notice: bytes
    name: bytes
    box: bytes
    text: str
    at_ms: int
    replies: tuple[str, ...] = ()


class Answers:
    """Gives answers and gets them."""

    def __init__(self, chains: Chains, carried: MakerNotices, secret: bytes) -> None:
        self._chains = chains
        self._carried = carried
        self._way_back = carried.way_back
        self._clock = chains.now_ms
        self._secret = secret
        kept = carried.kept
        self._given = kept.map("given", GivenAnswer, ANSWERS_MAX)
        """By notice and thing."""
        self._got = kept.map("got", GotAnswer, ANSWERS_GOT_MAX)
        """By the id of the answer."""
        self._names = {one.notice + one.name for _, one in self._got.items()}
        """Who has answered what."""
        self.on_reply = Callbacks[Callable[[bytes, GivenAnswer], None]]()
        """Called with the notice and the own answer that a maker has replied to."""
        carried.take_answer, carried.take_reply = self._take_answer, self._take_reply

    @property
    def box(self) -> bytes:
        """The key to which answers to own notices are sealed."""
        return self._box_of(_MAKER).public

    def _box_of(self, thing: bytes) -> BoxKey:
        return BoxKey(self._seed(thing, b"passby replies"))

    def _seed(self, thing: bytes, use: bytes) -> bytes:
        return hashlib.blake2b(thing, key=self._secret, person=use, digest_size=32).digest()

    # --- as an owner -------------------------------------------------------------------------

    def given(self, notice: bytes, thing: bytes) -> GivenAnswer | None:
        """Return what was answered to a notice about a thing; None for nothing."""
        return self._given.get(notice + thing)

    async def give(self, notice: SignedNotice, thing: bytes, text: str) -> GivenAnswer:
        """Answer a notice about a thing, once; it is on disk when this returns, and goes out."""
        if notice.said.box is None:
            raise RefusedError("This maker takes no answers.")
        if self.given(notice.id, thing) is not None:
            raise RefusedError("You have answered this already: each thing has one answer.")
        said, box = _plain(text), self._box_of(thing).public
        words = sign_words(SigningKey(self._seed(thing, b"passby thing")), notice.id, said, box)
        mail = AnswerMail(self._chains.draw(MAIL_ID), notice.id, self._seal(words, notice.said.box))
        answer = GivenAnswer(mail.id, thing, said, self._clock())
        self._given.put(notice.id + thing, answer)
        if await self._carried.carry(mail, OWN) is not NoticeStatus.TAKEN:
            self._given.drop(notice.id + thing)
            raise RefusedError("This notice no longer holds.")
        return answer

    # --- as a maker --------------------------------------------------------------------------

    def got(self, notice: bytes) -> dict[bytes, GotAnswer]:
        """Return the answers to an own notice by their ids, the first one first."""
        return {key: one for key, one in self._got.items() if one.notice == notice}

    async def reply(self, answer: bytes, text: str) -> GotAnswer:
        """Reply to an answer. It is on disk when this returns, and then goes out."""
        got = self._got.get(answer)
        if got is None:
            raise RefusedError("There is no such answer.", "`passby maker answers` shows them.")
        if len(got.replies) >= REPLIES_MAX:
            raise RefusedError("This answer has had as many replies as it can have.")
        if not self._way_back.leads_to(answer):
            raise RefusedError("Nobody knows the way to this owner any more.")
        said = _plain(text)
        mail = ReplyMail(self._chains.draw(MAIL_ID), answer, self._seal(OwnerWords(said), got.box))
        got = msgspec.structs.replace(got, replies=(*got.replies, said))
        self._got.put(answer, got)
        await self._carried.carry(mail, OWN)
        return got

    def _seal(self, words: OwnerWords, reader: bytes) -> bytes:
        try:
            return seal_words(words, reader, self._chains.draw)
        except ValueError:
            raise UsageError("That is too long for an answer.", "Say it shorter.") from None
        except RemoteError:
            raise RefusedError("What is given as the key for answers is none.") from None

    # --- what comes --------------------------------------------------------------------------

    async def _take_answer(self, mail: AnswerMail, came_from: PeerId) -> NoticeStatus:
        if mail.id in self._got:
            return NoticeStatus.TAKEN
        words = self._opened(mail.sealed, _MAKER)
        if words is None or not are_signed(words, mail.notice) or not words.key or not words.box:
            log.info("an answer that is not from whom it names is not kept")
            return NoticeStatus.TAKEN
        # A thing has one answer. Whoever sends more under its name has changed their node for it.
        if mail.notice + words.key not in self._names:
            if len(self._names) >= 2 * ANSWERS_GOT_MAX:
                self._names = {one.notice + one.name for _, one in self._got.items()}
            self._names.add(mail.notice + words.key)
            self._way_back.note(mail.id, came_from)
            self._got.put(
                mail.id,
                GotAnswer(mail.notice, words.key, words.box, words.text, self._clock()),
            )
            await self._carried.kept.save()
        return NoticeStatus.TAKEN

    async def _take_reply(self, mail: ReplyMail, _came_from: PeerId) -> NoticeStatus:
        found = next((one for one in self._given.items() if one[1].mail == mail.answer), None)
        if found is None:
            return NoticeStatus.NO_WAY
        key, given = found
        if all(one.id != mail.id for one in given.replies) and len(given.replies) < REPLIES_MAX:
            words = self._opened(mail.sealed, given.thing)
            if words is None:
                return NoticeStatus.TAKEN
            reply = MakerReply(mail.id, self._clock(), words.text)
            given = msgspec.structs.replace(given, replies=(*given.replies, reply))
            self._given.put(key, given)
            await self._carried.kept.save()
            for tell in self.on_reply:
                tell(key[:32], given)
        return NoticeStatus.TAKEN

    def _opened(self, sealed: bytes, thing: bytes) -> OwnerWords | None:
        """Return what was sealed to a key of this home; None if it cannot be read.

        Who has brought it cannot see inside, and would bring it again for ever if it were refused.
        """
        try:
            return unseal_words(sealed, [self._box_of(thing)])
        except RemoteError as error:
            log.info("something came that cannot be read: %s", error)
            return None


def _plain(text: str) -> str:
    """Return words as they are sealed."""
    said = plain_text(text)
    if not said:
        raise UsageError("An answer needs words.")
    return said
