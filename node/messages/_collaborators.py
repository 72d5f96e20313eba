"""What the messenger needs from components that are created after it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

from passby.node._community import Hosted
from passby.node.messages._copy_outbox import CopyOutbox
from passby.node.messages._deletions import Deletions
from passby.node.messages._own_prekeys import OwnPrekeys
from passby.node.messages._peer_prekeys import PeerPrekeys
from passby.node.messages._photo_outbox import PhotoOutbox
from passby.node.messages._request_receipts import RequestReceipts
from passby.node.network.interface import PeerId
from passby.protocol.direct_messages import Message, Status
from passby.protocol.entry import Record
from passby.protocol.sealed_box import BoxKey

LoadContext = Callable[[Message], Awaitable[None]]
"""Stores the ledger entries that a message brings or needs."""
AcceptMessage = Callable[[Message], Awaitable[Status]]
"""Stores a chat message if its author may send it."""


async def _refuse(_message: Message, *_callbacks: object) -> Status:
    return Status.REFUSED


@dataclass(frozen=True, slots=True)
class Collaborators:
    """The messenger's optional dependencies.

    Attributes:
        requests: has a second outbox, for the probes of the user's requests.
        identify: returns the device key that a peer can prove to hold.
        within_quota: returns those of some unsolicited records that may be stored.
        load_chain: fetches the skipped entries of an author whose message is about one of them.
        copies: a third outbox, for copies of trade events and blocks.
        receive_copies: stores a message with such copies.
        own_prekeys, peer_prekeys: without them, all messages are encrypted to box keys.
        deletions: the messages that must not be stored again.
        photos: a fourth outbox, for the attachments that carry photos.
        receive_photo: stores such an attachment.
        former_boxes: the box keys of the devices from whose backups this one was restored.
        hosted: protects a guest's messages against the loss of the host.
    """

    requests: RequestReceipts | None = None
    identify: Callable[[PeerId], Awaitable[bytes | None]] | None = None
    within_quota: Callable[[Sequence[Record]], Sequence[Record]] = lambda _records: ()
    load_chain: Callable[[bytes], None] = lambda _author: None
    copies: CopyOutbox | None = None
    receive_copies: Callable[[Message, LoadContext], Awaitable[Status]] = _refuse
    own_prekeys: OwnPrekeys | None = None
    peer_prekeys: PeerPrekeys | None = None
    deletions: Deletions | None = None
    photos: PhotoOutbox | None = None
    receive_photo: Callable[[Message, AcceptMessage, LoadContext], Awaitable[Status]] = _refuse
    former_boxes: Sequence[BoxKey] = ()
    hosted: Hosted = field(default_factory=Hosted)
