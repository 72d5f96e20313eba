"""Photos of offers between neighbours: shown to who asks, and fetched when somebody looks.

Offers travel to everybody, photos only to who sees them: the small ones with a list, the large ones
with a look. The lister is asked first, then neighbours who may have looked before. If none of them
has it they ask theirs: few listers are neighbours of all who can read their offers.
"""

from __future__ import annotations

import logging
import subprocess
import sys
from collections import OrderedDict
from collections.abc import Iterable, Sequence
from hashlib import sha256
from typing import Final, NamedTuple

import trio

from passby.ledger.lot_views import said_in
from passby.node import installation
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_identity import PeerIdentities
from passby.node.network.rpc import Buckets, ask, read_framed
from passby.node.pictures.sandbox import PHOTO_MAX, SHRINK_WITHIN_S, SHRUNK_AT_ONCE
from passby.node.pictures.store import PictureStore
from passby.node.storage.chains import Chains
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PICTURE_HOPS_MAX, PICTURE_MAX, SMALL_PICTURE_MAX
from passby.protocol.payloads import Offer
from passby.protocol.picture import (
    ANSWER_MAX,
    HASH_BYTES,
    QUESTION_BYTES,
    SKETCH_BYTES,
    PictureAsked,
    PictureSize,
    check_jpeg,
    encode_answer,
    encode_picture_asked,
    jpeg_in,
    parse_picture_asked,
    picture_hash,
    plain_jpeg,
)

PHOTOS_KNOWN_MAX: Final = 4096
"""Files of which it is remembered what became of them, 150 bytes each: those of a shop's table,
which is imported again and again."""
PICTURE_KEPT_S: Final = 30 * 24 * 3600
"""How long a photo stays after its offer has ended: a trade may still be under way."""
PICTURE_AHEAD_MAX_S: Final = 366 * 24 * 3600
"""The furthest end that is noted, as the time of a file: some disks know none after 2038. That of
an offer that is still shown then is noted again."""
PICTURE_UNUSED_S: Final = 24 * 3600
"""How long an own photo waits for its offer: a form that is left open overnight."""
LISTERS_NOTED_MAX: Final = 8192
"""Photos of which it is known who has listed them, 200 bytes each: the offers of some lists."""
PICTURES_ASKED_AT_ONCE: Final = 8
"""Photos that come at the same time: a line's worth, and two megabytes."""
PICTURES_COMING_MAX: Final = 256
"""Photos that are awaited, most of them in line: a few pages full."""
PICTURE_PEERS_ASKED: Final = 4
"""Neighbours asked for a photo one after the other, its lister first."""
PICTURE_AWAITED_S: Final = 4
"""How long a page waits for a photo; browsers hold six requests open, and then none for a click.
The photo goes on coming, and is there for the next look."""
PICTURE_PASSED_ON_S: Final = 3
"""How long a neighbour waits for what others have, for each time that the question may go on."""
PICTURE_PEER_PASSED_PER_S: Final = 1.0
"""Questions of a peer that are passed on, on average: each costs up to eight."""
PICTURE_PEER_PASSED_BURST: Final = 64
"""And at once: a list of things."""
PICTURE_ASKED_AGAIN_S: Final = 5
"""Until a photo is asked for again that nobody had: a page asks whenever it is opened."""
PICTURES_MISSED_MAX: Final = 4096
"""Photos of which that is remembered; the oldest is forgotten first."""
PICTURE_PEER_BYTES_PER_S: Final = 64 * 1024
"""Bytes that one peer is given on average: photos must not take the line of whoever shows them."""
PICTURE_PEER_BURST: Final = 8 * 2**20
"""And at once: some lists, and thirty looks."""
PICTURE_PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""

PICTURE_PROTOCOL: Final = "/passby/picture/1"
_Key = tuple[bytes, PictureSize]
log = logging.getLogger(__name__)


class Pictures:
    """Takes photos of this person, gives them to neighbours, and fetches theirs.

    Args:
        network: carries them; the handler is set at once.
        chains: tells of own offers, which keep their photos.
        identities: tells which neighbour is a lister.
        store: where they are kept.
    """

    def __init__(
        self, network: Network, chains: Chains, identities: PeerIdentities, store: PictureStore
    ) -> None:
        self._network = network
        self._chains = chains
        self._identities = identities
        self.store = store
        self._shrinking = Shrinking()
        self._known: OrderedDict[bytes, bytes] = OrderedDict()
        """What became of a file, by its SHA-256."""
        self._listers: OrderedDict[bytes, tuple[bytes, int]] = OrderedDict()
        """Who has listed a photo, and until when it is kept, by its hash."""
        self._nursery: trio.Nursery | None = None
        self._coming: dict[_Key, _Coming] = {}
        self._missed: OrderedDict[_Key, float] = OrderedDict()
        self._asking = trio.CapacityLimiter(PICTURES_ASKED_AT_ONCE)
        self._given = Buckets[PeerId](
            PICTURE_PEER_BYTES_PER_S, PICTURE_PEER_BURST, PICTURE_PEERS_METERED_MAX
        )
        self._passed = Buckets[PeerId](
            PICTURE_PEER_PASSED_PER_S, PICTURE_PEER_PASSED_BURST, PICTURE_PEERS_METERED_MAX
        )
        chains.on_records(self._keep_own)
        network.handle(PICTURE_PROTOCOL, self._serve)

    # --- own photos ------------------------------------------------------------------------

    async def add(self, data: bytes) -> bytes:
        """Make the photo in a person's file small and plain; return what an offer says of it."""
        file = sha256(data).digest()
        until_ms = self._chains.now_ms() + PICTURE_UNUSED_S * 1000
        known = self._known.get(file, b"")
        if all((known[:HASH_BYTES], size) in self.store for size in PictureSize):
            self.store.keep_until(known[:HASH_BYTES], until_ms)
            return known
        photo = await self._shrinking.photo(data)
        picture = photo.named[:HASH_BYTES]
        for size, answer in (
            (PictureSize.SMALL, encode_answer(photo.small, photo.large)),
            (PictureSize.LARGE, encode_answer(photo.large, photo.small)),
        ):
            await self.store.put(picture, size, answer, until_ms, is_own=True)
        self._known[file] = photo.named
        if len(self._known) > PHOTOS_KNOWN_MAX:
            self._known.popitem(last=False)
        return photo.named

    async def forget_unused(self, named: bytes) -> None:
        """Let go of an own photo, as `add` has returned it, if nothing that is kept shows it."""
        unused_ms = self._chains.now_ms() + PICTURE_UNUSED_S * 1000
        await self.store.forget_short(named[:HASH_BYTES], unused_ms)

    def _keep_own(self, records: Sequence[Record]) -> None:
        """Keep the photos of own offers as long as these, however they were listed."""
        for record in records:
            body = record.entry.body
            if body.type == EntryType.OFFER and body.author == self._chains.author:
                offer = said_in(record)
                if isinstance(offer, Offer) and isinstance(body.facts[1], int):
                    self.note(offer.pictures, body.author, body.facts[1])

    async def erase(self, pictures: Iterable[bytes], open_own: Iterable[bytes]) -> None:
        """Forget the photos of an offer whose words were erased, but for those in `open_own`.

        Args:
            pictures: as the offer named them.
            open_own: ids of own offers that go on.
        """
        gone = {named[:HASH_BYTES] for named in pictures}
        for lot in open_own if gone else ():
            said = said_in(self._chains.reader.record(lot))
            if isinstance(said, Offer):
                gone -= {named[:HASH_BYTES] for named in said.pictures}
        await self.store.erase(gone.difference(self.store.stay()))

    # --- others' photos --------------------------------------------------------------------

    def note(self, pictures: Iterable[bytes], lister: bytes, until_ms: int) -> None:
        """Remember whose photos these are, and keep them until their offer has long ended.

        Args:
            pictures: as an offer names them.
            lister: its author.
            until_ms: the offer's end.
        """
        latest_ms = self._chains.now_ms() + PICTURE_AHEAD_MAX_S * 1000
        kept_ms = min(until_ms + PICTURE_KEPT_S * 1000, latest_ms)
        for named in pictures:
            picture = named[:HASH_BYTES]
            self._listers[picture] = lister, kept_ms
            self._listers.move_to_end(picture)
            self.store.keep_until(picture, kept_ms)
        while len(self._listers) > LISTERS_NOTED_MAX:
            self._listers.popitem(last=False)

    async def run(self) -> None:
        """Fetch photos, and let go of old ones, for ever."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            await self.store.run()

    async def get(self, picture: bytes, size: PictureSize) -> bytes | None:
        """Return a photo's JPEG, from here or from a neighbour; None if nobody has it now."""
        key = picture, size
        answer = await self.store.read(picture, size)
        if answer is None and not self._is_missed(key):
            coming = self._coming.get(key) or self._begin(key, PICTURE_HOPS_MAX)
            answer = await coming.wait(PICTURE_AWAITED_S)
        return None if answer is None else answer[HASH_BYTES:]

    def _is_missed(self, key: _Key) -> bool:
        return trio.current_time() - self._missed.get(key, -1e9) < PICTURE_ASKED_AGAIN_S

    def _begin(self, key: _Key, hops: int, asker: PeerId | None = None) -> _Coming:
        """Have a photo come, unless so many do already; see `_fetch`."""
        coming = _Coming()
        if self._nursery is None or len(self._coming) >= PICTURES_COMING_MAX:
            coming.end(None)
        else:
            self._coming[key] = coming
            self._nursery.start_soon(self._bring, key, hops, asker)
        return coming

    async def _bring(self, key: _Key, hops: int, asker: PeerId | None) -> None:
        answer = None
        try:
            async with self._asking:
                answer = await self._fetch(key, hops, asker)
        finally:
            self._coming.pop(key).end(answer)

    async def _fetch(self, key: _Key, hops: int, asker: PeerId | None) -> bytes | None:
        """Ask the lister, then others, and then have them ask on; keep what one of them has.

        Args:
            key: the photo, and in which size.
            hops: how often the question may be passed on.
            asker: for whom it is, if it is not for this person.
        """
        lister, until_ms = self._listers.get(
            key[0], (b"", self._chains.now_ms() + PICTURE_KEPT_S * 1000)
        )
        here = [peer for peer in self._network.connected_since() if peer != asker]
        here.sort(key=lambda peer: self._identities.of(peer) != lister)
        del here[PICTURE_PEERS_ASKED:]
        for further in (0, hops) if hops else (0,):
            for peer in list(here):
                answer = await self._ask(peer, PictureAsked(*key, further))
                if answer is None:
                    here.remove(peer)
                elif answer:
                    try:
                        await self.store.put(*key, answer, until_ms, is_own=False)
                    except LocalError as error:
                        log.info("a photo is shown, and not kept: %s", error)
                    return answer
        self._missed[key] = trio.current_time()
        self._missed.move_to_end(key)
        if len(self._missed) > PICTURES_MISSED_MAX:
            self._missed.popitem(last=False)
        return None

    async def _ask(self, peer: PeerId, asked: PictureAsked) -> bytes | None:
        """Return a peer's answer: nothing if it has none, None if it need not be asked again."""
        question = encode_picture_asked(asked)
        framed = encode_uvarint(len(question)) + question
        try:
            answer = await ask(self._network, peer, PICTURE_PROTOCOL, framed, ANSWER_MAX)
            if answer:
                jpeg_in(answer, asked.picture, asked.size)
        except RemoteError as error:
            log.debug("%s gives no photo: %s", peer, error)
            if error.penalty:
                self._network.penalise(peer, error.penalty)
            return None
        return answer

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            asked = parse_picture_asked(await read_framed(stream, QUESTION_BYTES))
            answer = await self.store.read(asked.picture, asked.size)
            if answer is None and asked.hops:
                answer = await self._passed_on(asked, stream.peer)
            said = answer or b""
            if not self._given.take(stream.peer, trio.current_time(), 1 + len(said)):
                said = b""
            await stream.send_all(encode_uvarint(len(said)) + said)

    async def _passed_on(self, asked: PictureAsked, asker: PeerId) -> bytes | None:
        """Return what other neighbours have."""
        key = asked.picture, asked.size
        # Whoever waited here for a photo that is coming might wait for itself.
        if key in self._coming or self._is_missed(key):
            return None
        if not self._passed.take(asker, trio.current_time()):
            return None
        coming = self._begin(key, asked.hops - 1, asker)
        return await coming.wait(asked.hops * PICTURE_PASSED_ON_S)


class _Coming:
    """A photo that is on its way."""

    def __init__(self) -> None:
        self._ended = trio.Event()
        self._answer: bytes | None = None

    def end(self, answer: bytes | None) -> None:
        """Give it to all who wait; None if nobody has it."""
        self._answer = answer
        self._ended.set()

    async def wait(self, within_s: float) -> bytes | None:
        """Return the answer of a neighbour, None if there is none in time."""
        with trio.move_on_after(within_s):
            await self._ended.wait()
        return self._answer


# A photo as a person gives it, and what becomes of it before anybody sees it.
#
# A browser with script makes it small itself, and sends what `shrink.py` would make of it behind a
# line that says so. Either way both JPEGs lose all that is no pixel, and are checked like a peer's.

SHRUNK: Final = b"passby photo 1\n"
"""Stands before a photo that is small already."""
_SHRUNK_MAX: Final = len(SHRUNK) + SKETCH_BYTES + 4 + SMALL_PICTURE_MAX + PICTURE_MAX + 2**16
"""With room for what a browser adds, which is taken away here."""


class Photo(NamedTuple):
    """A photo as others may have it: both JPEGs, and the sketch of its colours."""

    sketch: bytes
    small: bytes
    large: bytes

    @property
    def named(self) -> bytes:
        """Its hash and sketch, as in an offer."""
        return picture_hash(self.small, self.large) + self.sketch


class Shrinking:
    """Makes photos small, one after the other."""

    def __init__(self) -> None:
        self._turn = trio.CapacityLimiter(SHRUNK_AT_ONCE)

    async def photo(self, data: bytes) -> Photo:
        """Return the photo in a file of a person's."""
        if len(data) > PHOTO_MAX:
            raise UsageError(
                _("A photo may have {size} MB.", size=PHOTO_MAX // 2**20), "Choose a smaller one."
            )
        if data.startswith(SHRUNK) and len(data) <= _SHRUNK_MAX:
            return _checked(data[len(SHRUNK) :])
        async with self._turn:
            return _checked(await ask_reader("resize", data) or b"")


async def ask_reader(module: str, photo: bytes) -> bytes | None:
    """Return what a program of this package says of a photo, None if it fails or takes too long."""
    with trio.move_on_after(SHRINK_WITHIN_S):
        done = await trio.run_process(
            [sys.executable, "-m", f"passby.node.pictures.{module}"],
            stdin=photo,
            capture_stdout=True,
            stderr=subprocess.DEVNULL,
            check=False,
            env=installation.child_environment(),
        )
        if done.returncode and installation.is_replaced():
            raise installation.CodeReplacedError  # the photo is not at fault
        return done.stdout if done.returncode == 0 else None
    return None


def _checked(made: bytes) -> Photo:
    at = SKETCH_BYTES + 4
    end = at + int.from_bytes(made[SKETCH_BYTES:at])
    try:
        found = Photo(made[:SKETCH_BYTES], plain_jpeg(made[at:end]), plain_jpeg(made[end:]))
        check_jpeg(found.small, PictureSize.SMALL)
        check_jpeg(found.large, PictureSize.LARGE)
    except RemoteError:
        raise UsageError(
            "This photo cannot be read.", "Photos are JPEG, PNG, WebP, GIF or AVIF."
        ) from None
    return found
