"""Stores the photos of chat messages, and gets them to the recipient and the user's other devices.

A photo is stored for as long as a stored message names it. The files are kept apart from the photos
of listings, which any peer may request.

The device that wrote or received a photo's message sends an attachment to each device that lacks
it. That work is derived from the stored messages, so it resumes after a crash or a restore.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Final, Literal

import trio

from passby.node.callbacks import Callbacks
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.messages import _inheritance
from passby.node.messages._collaborators import AcceptMessage, LoadContext
from passby.node.messages._deletions import Deletions
from passby.node.messages._photo_outbox import PhotoDelivery, PhotoOutbox
from passby.node.messages.message_store import StoredMessage
from passby.node.messages.messenger import Messenger
from passby.node.messages.retention_limits import TALK_FOR_S
from passby.node.pictures.store import PictureStore
from passby.node.storage._parties import set_up_at_ms
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol._chat_photos import open_attachment, photo_in
from passby.protocol.direct_messages import Attachment, Message, Status
from passby.protocol.errors import LocalError, RefusedError, RemoteError
from passby.protocol.picture import HASH_BYTES, PictureSize

PHOTOS_MAX: Final = 500
"""Maximum number of stored photos, sent and received together (100 MB)."""
STRANGERS_PHOTOS_MAX: Final = 32
"""Maximum number of photos from all the strangers to whom the user has not replied."""
_UPLOADS_MAX: Final = 8
"""Maximum number of uploaded photos that no message names yet."""
_SIZE: Final = PictureSize.LARGE
_CHECK_S: Final = 3600

log = logging.getLogger(__name__)


class ChatPhotos:
    """The photos in this device's conversations.

    Args:
        path: the directory for the files. Without one, the node has no chat photos.
        own_devices: returns the user's other devices that are not revoked.
        is_refused: returns whether the user accepts no messages from a device.
    """

    def __init__(
        self,
        path: Path | None,
        chains: Chains,
        messenger: Messenger,
        outbox: PhotoOutbox,
        deletions: Deletions,
        maps: PersistentMaps,
        web_of_trust: WebOfTrust,
        own_devices: Callable[[], list[bytes]],
        is_refused: Callable[[bytes], bool],
    ) -> None:
        self._chains, self._messenger, self._chat = chains, messenger, messenger.trade_events.chat
        self._outbox, self._deletions, self._maps = outbox, deletions, maps
        self._web_of_trust, self._own_devices = web_of_trust, own_devices
        self._is_refused = is_refused
        self._store = None if path is None else PictureStore(path, chains.now_ms)
        if self._store is not None:
            self._store.stay = lambda: {*self._uploads, *(photo for _, photo in self._photos())}
        self._uploads: dict[bytes, None] = {}
        self._wakeup = trio.Event()
        self.on_changed = Callbacks[Callable[[bytes], None]]()
        """Called with the other device when a photo has arrived or has a new delivery state."""
        messenger.on_stored(self._on_message)
        outbox.messages.on_changed(lambda attachment: self._notify(attachment.to))
        web_of_trust.on_changed(self._on_trust)

    def _on_message(self, message: Message) -> None:
        if (picture := photo_in(message)) is not None:
            self._uploads.pop(picture, None)
            self._wakeup.set()

    def _on_trust(self, _authors: object) -> None:
        if self._store is not None and self._store.size:  # the user may have a new device
            self._wakeup.set()

    def _notify(self, other: bytes) -> None:
        self._wakeup.set()
        for callback in self.on_changed:
            callback(other)

    def _photos(self) -> Iterator[tuple[StoredMessage, bytes]]:
        """Yield each message that names a photo, with the photo's hash, in order of arrival."""
        for stored in self._chat:
            if (picture := photo_in(stored.message)) is not None:
                yield stored, picture

    # --- storage ---------------------------------------------------------------------

    def __contains__(self, picture: bytes) -> bool:
        return self._store is not None and (picture, _SIZE) in self._store

    async def add(self, picture: bytes, response: bytes) -> None:
        """Store a validated photo that the user is about to send. Raises `LocalError`."""
        self._uploads[picture] = None
        if len(self._uploads) > _UPLOADS_MAX:
            del self._uploads[next(iter(self._uploads))]
        await self._write(picture, response)

    async def jpeg(self, picture: bytes) -> bytes | None:
        """Return a photo, or None unless it is stored and its conversation still shows it."""
        is_shown = any(
            photo == picture and stored.message.id not in self._deletions
            for stored, photo in self._photos()
        )
        response = await self._read(picture) if is_shown else None
        return response and response[HASH_BYTES:]

    async def tidy(self) -> None:
        """Erase the photos that no message names, and those beyond the limits."""
        if self._store is not None:
            await self._store.delete_expired()
            await self._store.erase(self._excess())

    async def _read(self, picture: bytes) -> bytes | None:
        return None if self._store is None else await self._store.read(picture, _SIZE)

    async def _write(self, picture: bytes, response: bytes) -> None:
        if self._store is None:
            raise RefusedError("There is no storage space left for other people's photos.")
        # With an expiry in the past, a photo lasts only while `stay` pins it. `is_own` makes the
        # write durable.
        await self._store.put(picture, _SIZE, response, self._chains.now_ms() - 1, is_own=True)
        await self.tidy()

    def _excess(self) -> list[bytes]:
        """Return the photos to evict: the oldest from the largest sender, strangers first."""
        photos = {picture: stored for stored, picture in self._photos() if picture in self}
        if len(photos) <= STRANGERS_PHOTOS_MAX:
            return []
        written_to = {stored.message.to for stored in self._chat if stored.state != "in"}
        is_agreed = cache(self._is_agreed_trade)
        known = {
            picture
            for stored, picture in self._photos()
            if stored.state != "in"
            or stored.message.author in written_to
            or self._web_of_trust.has(stored.message.author)
            or is_agreed(stored.message.about)
        }
        authors = {picture: stored.message.author for picture, stored in photos.items()}
        of_strangers = {picture: who for picture, who in authors.items() if picture not in known}
        of_known = {picture: who for picture, who in authors.items() if picture in known}
        return [
            *_evicted(of_strangers, STRANGERS_PHOTOS_MAX),
            *_evicted(of_known, PHOTOS_MAX - STRANGERS_PHOTOS_MAX),
        ]

    def _is_agreed_trade(self, subject: bytes) -> bool:
        return self._chains.trade_index.get(subject) is not None and any(
            leg.reserve for leg in fold_of(self._chains, subject, self._chains.now_ms()).legs
        )

    # --- receiving -------------------------------------------------------------------

    async def receive(
        self, attachment: Message, accept: AcceptMessage, load_context: LoadContext
    ) -> Status:
        """Store an attachment's chat message and photo, and return the status for its sender."""
        assert isinstance(attachment.body, Attachment)
        sender = attachment.author
        try:
            message, picture, response = open_attachment(attachment.body)
        except RemoteError:  # not the fault of the peer that has passed it on
            return Status.REFUSED
        is_ours = _inheritance.receives_for(self._chains, self._chains.author, attachment.to)
        if not is_ours or self._is_refused(message.author):
            return Status.REFUSED
        if (message.author, message.to) == (sender, attachment.to):
            status = await accept(message)
        elif sender in self._own_devices() and sender in (message.author, message.to):
            await load_context(message)
            status = self._accept_copy(message, is_outgoing=sender == message.author)
        else:  # the entry that makes it one of the user's devices may not have arrived yet
            status = Status.NOT_NOW
        if status is Status.TAKEN and message.id not in self._deletions:
            try:
                await self._write(picture, response)
            except LocalError as error:
                log.warning("could not store a photo from a chat: %s", error)
                return Status.NOT_NOW
            self._notify(message.author)
        return status

    def _accept_copy(self, message: Message, *, is_outgoing: bool) -> Status:
        """Add a message to the conversation, as if this device had sent or received it."""
        if self._chains.reader.record(message.about) is None:
            return Status.NOT_NOW
        if self._chat.get(message.id) is None and message.id not in self._deletions:
            is_new = not is_outgoing and message.at_ms >= set_up_at_ms(self._chains)
            self._chat.keep(message, "sent" if is_outgoing else "in", unread=is_new)
            for callback in self._messenger.on_heard if is_new else ():
                callback(message)
        return Status.TAKEN

    # --- sending ---------------------------------------------------------------------

    def delivery_of(self, stored: StoredMessage) -> PhotoDelivery | Literal["unknown"]:
        """Return how far the photo of an outgoing message has got."""
        message = stored.message
        if stored.state == "refused":
            return "refused"
        state = self._outbox.state_of(message.to, message.id)
        if state is None and message.author == self._chains.author and self._is_recent(message):
            return "waiting" if (photo_in(message) or b"") in self else "refused"
        return state or "unknown"  # from another of the user's devices, or from before a restore

    async def run(self) -> None:
        """Send the attachments that are due and erase unused photos, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            await self.tidy()
            await self._update_outbox()
            await self._maps.try_save()
            with trio.move_on_after(_CHECK_S):
                await self._wakeup.wait()

    async def _update_outbox(self) -> None:
        self._outbox.record_results()
        own = self._own_devices()
        for to, message_id in self._outbox.under_way():
            stored = self._chat.get(message_id)
            # As with text, deleting a chat does not withdraw what was sent to the other person.
            is_wanted = (
                to in self._readers(stored, own) if stored else to not in self._web_of_trust.own
            )
            if not is_wanted:
                self._outbox.withdraw(to, message_id)
        due = [
            (to, stored.message, picture)
            for stored, picture in self._photos()
            if self._is_recent(stored.message)
            for to in self._readers(stored, own)
            if self._outbox.state_of(to, stored.message.id) is None
        ]
        is_connected = cache(self._messenger.is_here)
        for to, message, picture in sorted(due, key=lambda attachment: attachment[0] in own):
            has_room = self._outbox.has_room(to)
            stale = None if has_room else self._outbox.stale_for(to, message, is_connected)
            if (has_room or stale) and (response := await self._read(picture)):
                if stale:
                    self._outbox.withdraw(*stale)
                self._outbox.queue(to, message, response)

    def _readers(self, stored: StoredMessage, own: list[bytes]) -> list[bytes]:
        """Return the devices to which this device has to send a message's photo."""
        message, me = stored.message, self._chains.author
        if me not in (message.author, message.to) or stored.state == "refused":
            return []
        devices = [] if message.id in self._deletions else own
        # The small chat message goes first. It finds a path, and may be refused.
        has_left = stored.state in ("held", "sent") or self._outbox.state_of(message.to, message.id)
        return [message.to, *devices] if message.author == me and has_left else devices

    def _is_recent(self, message: Message) -> bool:
        return self._chains.now_ms() - message.at_ms < TALK_FOR_S * 1000


def _evicted(authors: dict[bytes, bytes], limit: int) -> list[bytes]:
    """Return the photos to evict so that `limit` remain. `authors` is in order of arrival."""
    remaining, counts = dict(authors), Counter(authors.values())
    while len(remaining) > limit:
        most = max(counts.values())
        oldest = next(picture for picture, author in remaining.items() if counts[author] == most)
        counts[remaining.pop(oldest)] -= 1
    return [picture for picture in authors if picture not in remaining]
