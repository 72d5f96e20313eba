"""Messages of the sync protocol, which replicates chains, and their framing.

    frame   = uvarint length ‖ kind u8 ‖ body            length covers kind and body
    HELLO   = version u16 ‖ features u32 ‖ network b32 ‖ at_ms u64 ‖ instance b16
              ‖ heard b16 ‖ since u64                    the first frame, sent once
    HEADS   = (author b32 ‖ seq u32 ‖ id[:8]) x 1..4096
    LISTED  =                                            ends the initial list of heads, sent once
    WANT    = (author b32 ‖ from u32 ‖ to u32) x 1..1024
    ENTRIES = record x 1..2048                           at most ENTRIES_MAX bytes in total
    END     = author b32 ‖ next u32                      closes the WANT for this author
    CREDIT  = bytes u32                                  of records, excluding length prefixes
    FOLLOW  = (place u32 ‖ from u32) x 1..4096           an open-ended WANT, by position of the head
    CHANGES = number u64                                 all changes up to this one are announced
    STATEMENT, ASK, PAYLOAD, PROOF, SCOPE                see below, only if both peers support them
    DONE    =                                            the last frame of a clean shutdown

All integers are big-endian. In a WANT, `to` = 2**32 - 1 requests both existing and future entries,
and `from` = `to` = 0 cancels the request. A stream that ends without DONE was interrupted.

A frame of an unsupported kind is decoded as `Unknown`, so that later versions can send optional
hints. Frames that must not be ignored are negotiated with feature bits. `ledger.sync` enforces the
order of messages. See docs/reference/protocol/sync.md.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Sequence
from enum import IntEnum, IntFlag
from itertools import pairwise
from typing import Final, NamedTuple, TypeVar, assert_never

import msgspec

from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.entry import ENTRY_MAX, HASH_BYTES, PREFIX, SALT_BYTES, entry_id
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, STATEMENT_MAX
from passby.protocol.limits import (
    CREDIT_GRANT_MIN,
    CREDIT_MAX,
    ENTRIES_PER_FRAME_MAX,
    FRAME_MAX,
    HEADS_PER_FRAME_MAX,
    INCOMING_MAX,
    PAYLOAD_MAX,
    PAYLOADS_ASKED_MAX,
    PAYLOADS_PER_FRAME_MAX,
    SCOPE_AUTHORS_MAX,
    SCOPE_CELLS_MAX,
    SEQ_MAX,
    SMALL_FRAME,
    SMALL_FRAMES_MAX,
    STATEMENTS_PER_FRAME_MAX,
    WANTS_PER_FRAME_MAX,
)

# The scope of a sync session: the topic cells and further authors whose chains a node wants.
#
#     SCOPE = own b32 ‖ count u16 ‖ cell u64 x count, ascending ‖ author b32 x 0..1024, ascending
#
# `own` is the author of the sender's own chain. A count of 65,535 means all cells, and no cells
# follow.

_EVERY_CELL: Final = 0xFFFF
_scope_header = struct.Struct(f">{KEY_BYTES}sH")
_CELL_BYTES: Final = 8


class Scope(msgspec.Struct, frozen=True):
    """The chains that a node wants a peer to announce, selected by topic cell and by author.

    `own` is the node's own author key. `cells` is None for all cells.
    """

    own: bytes
    cells: frozenset[int] | None
    authors: frozenset[bytes] = frozenset()

    def includes(self, author: bytes, spoken: Callable[[bytes], Iterable[int]]) -> bool:
        """Return whether the chain of `author` is among those that the node wants announced.

        `spoken` returns the topic cells in which an author is active.
        """
        if self.cells is None or author == self.own or author in self.authors:
            return True
        return not self.cells.isdisjoint(spoken(author))

    # Deprecated alias.
    takes_in = includes


def covers(wider: frozenset[int] | None, cells: frozenset[int] | None) -> bool:
    """Return whether `cells` is a subset of `wider`, where None means all cells."""
    return wider is None or (cells is not None and cells <= wider)


def pack_scope(scope: Scope) -> bytes:
    """Encode the body of a SCOPE frame, which selects the chains that a peer should announce.

    Raises:
        ValueError: the scope has too many cells or authors.
    """
    cells = sorted(scope.cells) if scope.cells is not None else []
    if len(cells) > SCOPE_CELLS_MAX or len(scope.authors) > SCOPE_AUTHORS_MAX:
        raise ValueError(f"a scope of {len(cells)} cells and {len(scope.authors)} authors")
    count = len(cells) if scope.cells is not None else _EVERY_CELL
    return b"".join(
        [
            _scope_header.pack(scope.own, count),
            *(cell.to_bytes(_CELL_BYTES, "big") for cell in cells),
            *sorted(scope.authors),
        ]
    )


def read_scope(body: bytes) -> Scope:
    """Parse the body of a SCOPE frame, which selects the chains to announce to the sender.

    Raises:
        RemoteError: the body is malformed, too large or not sorted.
    """
    if len(body) < _scope_header.size:
        raise RemoteError(Code.MALFORMED, "not a SCOPE")
    own, count = _scope_header.unpack_from(body)
    all_cells = count == _EVERY_CELL
    if not all_cells and count > SCOPE_CELLS_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a SCOPE of {count} cells")
    end = _scope_header.size + (0 if all_cells else count * _CELL_BYTES)
    author_count, remainder = divmod(len(body) - end, KEY_BYTES)
    if author_count < 0 or remainder:
        raise RemoteError(Code.MALFORMED, "not a SCOPE")
    if author_count > SCOPE_AUTHORS_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a SCOPE of {author_count} authors")
    cells = _split_ascending(body[_scope_header.size : end], _CELL_BYTES)
    return Scope(
        own,
        None if all_cells else frozenset(int.from_bytes(cell, "big") for cell in cells),
        frozenset(_split_ascending(body[end:], KEY_BYTES)),
    )


def _split_ascending(data: bytes, size: int) -> list[bytes]:
    members = [data[offset : offset + size] for offset in range(0, len(data), size)]
    if any(previous >= following for previous, following in pairwise(members)):
        raise RemoteError(Code.NOT_CANONICAL, "members of a SCOPE out of order")
    return members


# Splitting encoded records, and reading their author and seq, without decoding them.
#
# The canonical encoding puts an entry's author and seq at fixed offsets, so code that only moves
# records does not have to parse the rest. For bytes that are not a valid entry, the results are
# meaningless, and the error is detected when they are decoded.

_ARRAY_AT: Final = SIGNATURE_BYTES
_BODY_START: Final = PREFIX + b"\x9a\xc4\x20"
"""The bytes that start every entry body.

They are the prefix, then the msgpack headers of a 10-element array and a 32-byte string.
"""
_AUTHOR_AT: Final = _ARRAY_AT + len(_BODY_START)
_SEQ_AT: Final = _AUTHOR_AT + KEY_BYTES
_SEQ_WIDTH: Final = {0xCC: 1, 0xCD: 2, 0xCE: 4}
_CARRIED_MAX: Final = SALT_BYTES + PAYLOAD_MAX
_ENCODED_LENGTHS: Final = tuple(encode_uvarint(length) for length in range(_CARRIED_MAX + 1))


class RecordPlace(NamedTuple):
    """The offsets of one encoded record in a buffer, and its unverified author and seq."""

    author: bytes
    seq: int
    start: int
    entry_at: int
    entry_end: int
    end: int
    size: int
    """Size in bytes of the entry, salt and payload, excluding the two length prefixes."""

    def short_id(self, data: bytes) -> bytes:
        """Return the first eight bytes of the entry's id. `data` is the buffer with the record."""
        return entry_id(data[self.entry_at + SIGNATURE_BYTES : self.entry_end])[:8]


def pack(raw: bytes, carried: bytes | None) -> bytes:
    """Encode a record from an entry's wire bytes and its salt ‖ payload, if there is one."""
    if not carried:
        return b"%b%b\x00" % (_ENCODED_LENGTHS[len(raw)], raw)
    return b"%b%b%b%b" % (_ENCODED_LENGTHS[len(raw)], raw, _ENCODED_LENGTHS[len(carried)], carried)


def place_at(data: bytes, start: int) -> RecordPlace:
    """Locate the encoded record that starts at the offset `start`, without decoding it.

    Raises:
        RemoteError: the record is truncated or does not start like an entry.
    """
    length, entry_at = read_uvarint(data, start, ENTRY_MAX)
    entry_end = entry_at + length
    author_at = entry_at + _AUTHOR_AT
    if data[entry_at + _ARRAY_AT : author_at] != _BODY_START:
        raise RemoteError(Code.MALFORMED, "not an entry")
    seq_at = entry_at + _SEQ_AT
    if entry_end > len(data) or seq_at >= entry_end:
        raise RemoteError(Code.MALFORMED, "truncated entry")
    seq = data[seq_at]
    if seq >= 0x80:
        width = _SEQ_WIDTH.get(seq)
        if width is None:
            raise RemoteError(Code.MALFORMED, "an entry without a seq")
        seq = int.from_bytes(data[seq_at + 1 : seq_at + 1 + width], "big")
    carried_length, carried_at = read_uvarint(data, entry_end, _CARRIED_MAX)
    end = carried_at + carried_length
    if end > len(data):
        raise RemoteError(Code.MALFORMED, "truncated payload")
    author = data[author_at : author_at + KEY_BYTES]
    return RecordPlace(author, seq, start, entry_at, entry_end, end, length + carried_length)


def places(data: bytes, most: int) -> list[RecordPlace]:
    """Locate all encoded records in `data`, which must contain nothing else.

    Raises:
        RemoteError: a record is malformed, or there are more than `most`.
    """
    record_places: list[RecordPlace] = []
    offset = 0
    while offset < len(data):
        if len(record_places) == most:
            raise RemoteError(Code.TOO_LARGE, f"more than {most} records")
        place = place_at(data, offset)
        record_places.append(place)
        offset = place.end
    return record_places


def joined(data: bytes, chosen: Sequence[RecordPlace]) -> bytes:
    """Return the concatenated bytes of the `chosen` records in `data`, in the given order."""
    return b"".join([data[place.start : place.end] for place in chosen])


# Optional sync messages, which are enabled by feature bits.
#
#     STATEMENT = (uvarint length ‖ statement) x 1..64     root statements outside any chain
#     ASK       = id b32 x 1..256                          entries that are stored only in part
#     PAYLOAD   = (id b32 ‖ signature b64 ‖ uvarint m ‖ (salt b16 ‖ payload)[m]) x 1..32
#     PROOF     = part u8 ‖ parts u8 ‖ bytes               part of a proof (`ledger.fraud_proof`)
#     HOPS      = (author b32 ‖ hops u8) x 1..1024         the sender's distance from authors
#     AWAIT     = (author b32 ‖ from u32 ‖ to u32) x 1..1024        a WANT for future entries
#
# PAYLOAD answers in the order of the ASK, with m = 0 for a missing payload and a signature of zeros
# for an unknown entry.
#
# A node sends these messages only if both peers have set the bit. The parsers here do not verify
# statements or check payloads against their entries.


class Feature(IntFlag):
    """Feature bits in a HELLO frame, each announcing support for optional frame kinds."""

    PAYLOADS = 1
    PROOFS = 2
    STATEMENTS = 4
    SCOPE = 8
    HOPS = 16
    AWAIT = 32
    TAILS = 64
    """The sender can fetch a chain from a peer that stores only its newest entries."""


class Statements(msgspec.Struct, frozen=True):
    """Sync message with unverified statements by root keys, such as device revocations."""

    raws: tuple[bytes, ...]


class ProofPart(msgspec.Struct, frozen=True):
    """Sync message with one part of a misbehaviour proof. `ledger.fraud_proof` reassembles it."""

    body: bytes


class Ask(msgspec.Struct, frozen=True):
    """Sync request for the signatures and payloads of the entries with these ids."""

    ids: tuple[bytes, ...]


class EntryCopy(msgspec.Struct, frozen=True):
    """A peer's copy of an entry's signature and payload, sent in response to an `Ask`.

    Neither has been verified.
    """

    id: bytes
    signature: bytes = bytes(SIGNATURE_BYTES)
    """The entry's signature, or all zeros if the peer does not store the entry."""
    carried: bytes = b""
    """The salt followed by the payload, or empty if the peer has no payload for the entry."""


class Payloads(msgspec.Struct, frozen=True):
    """Sync response to an `Ask`, with the entries' signatures and payloads in request order."""

    copies: tuple[EntryCopy, ...]


def pack_statements(statements: Statements) -> bytes:
    """Encode the body of a STATEMENT frame, which carries revocations and fork resolutions."""
    return b"".join(encode_uvarint(len(raw)) + raw for raw in statements.raws)


def read_statements(body: bytes) -> Statements:
    """Parse the revocations and fork resolutions in a STATEMENT frame, without verifying them."""
    pairs = _read_pairs(body, 0, STATEMENTS_PER_FRAME_MAX, SIGNATURE_BYTES + STATEMENT_MAX)
    if not all(raw for _, raw in pairs):
        raise RemoteError(Code.MALFORMED, "empty statement")
    return Statements(tuple(raw for _, raw in pairs))


def read_ask(body: bytes) -> Ask:
    """Parse the body of an ASK frame, which is a list of entry ids."""
    count, remainder = divmod(len(body), HASH_BYTES)
    if remainder or not 1 <= count <= PAYLOADS_ASKED_MAX:
        raise RemoteError(Code.MALFORMED, f"{len(body)} bytes are not a list of ids")
    return Ask(
        tuple(body[offset : offset + HASH_BYTES] for offset in range(0, len(body), HASH_BYTES))
    )


def pack_payloads(payloads: Payloads) -> bytes:
    """Encode the body of a PAYLOAD frame."""
    return b"".join(
        copy.id + copy.signature + encode_uvarint(len(copy.carried)) + copy.carried
        for copy in payloads.copies
    )


def read_payloads(body: bytes) -> Payloads:
    """Parse the body of a PAYLOAD frame, without verifying its signatures or payloads."""
    fixed = HASH_BYTES + SIGNATURE_BYTES
    pairs = _read_pairs(body, fixed, PAYLOADS_PER_FRAME_MAX, SALT_BYTES + PAYLOAD_MAX)
    if any(0 < len(carried) <= SALT_BYTES for _, carried in pairs):
        raise RemoteError(Code.MALFORMED, "a salt without a payload")
    return Payloads(
        tuple(
            EntryCopy(header[:HASH_BYTES], header[HASH_BYTES:], carried)
            for header, carried in pairs
        )
    )


def _read_pairs(
    body: bytes, fixed: int, max_count: int, max_length: int
) -> tuple[tuple[bytes, bytes], ...]:
    """Parse a non-empty list of pairs: `fixed` bytes, then a length-prefixed byte string."""
    pairs: list[tuple[bytes, bytes]] = []
    offset = 0
    while offset < len(body):
        header = body[offset : offset + fixed]
        length, offset = read_uvarint(body, offset + fixed, max_length)
        if len(body) - offset < length or len(pairs) == max_count:
            raise RemoteError(Code.MALFORMED, "list is truncated or too long")
        pairs.append((header, body[offset : offset + length]))
        offset += length
    if not pairs:
        raise RemoteError(Code.MALFORMED, "an empty list")
    return tuple(pairs)


VERSION: Final = 1
ID_SHORT: Final = 8
"""Length in bytes of the entry id prefix in a head announcement.

Enough to notice a fork, which the full entries then prove.
"""
LENGTHS_MAX: Final = 4
"""Maximum number of bytes that the two length prefixes of a record take together."""
RECORD_MAX: Final = ENTRY_MAX + SALT_BYTES + PAYLOAD_MAX + LENGTHS_MAX
ENTRIES_MAX: Final = FRAME_MAX - 1 - LENGTHS_MAX * ENTRIES_PER_FRAME_MAX
"""Maximum total size in bytes of the records in an ENTRIES frame, without length prefixes.

It also bounds a run of entries between two verified signatures, so a run that arrived in one frame
can always be forwarded in one frame.
"""
_LENGTH_BYTES = 3
"""Maximum size in bytes of a frame's length prefix: FRAME_MAX takes three as a uvarint."""

_hello = struct.Struct(">HI32sQ16s16sQ")
_follow = struct.Struct(">II")
_changes = struct.Struct(">Q")
_head = struct.Struct(">32sI8s")
_hops = struct.Struct(">32sB")
_want = struct.Struct(">32sII")
_end = struct.Struct(">32sI")
_credit = struct.Struct(">I")


class FrameKind(IntEnum):
    """Kind byte of a sync frame. CHECKPOINT is reserved and not supported yet."""

    HELLO = 1
    HEADS = 2
    LISTED = 3
    WANT = 4
    ENTRIES = 5
    END = 6
    CREDIT = 7
    DONE = 8
    FOLLOW = 9
    ASK = 10
    SCOPE = 11
    PAYLOAD = 16
    CHANGES = 17
    PROOF = 18
    STATEMENT = 19
    CHECKPOINT = 20
    HOPS = 21
    AWAIT = 22


NEEDS: Final[dict[FrameKind, Feature]] = {
    FrameKind.PROOF: Feature.PROOFS,
    FrameKind.SCOPE: Feature.SCOPE,
    FrameKind.HOPS: Feature.HOPS,
    FrameKind.AWAIT: Feature.AWAIT,
    FrameKind.STATEMENT: Feature.STATEMENTS,
    FrameKind.ASK: Feature.PAYLOADS,
    FrameKind.PAYLOAD: Feature.PAYLOADS,
}
"""The feature bit that both peers must have set before each optional frame kind is used."""


class Hello(msgspec.Struct, frozen=True):
    """First message of a sync session: the sender's network id, features, version and clock.

    `at_ms` is in Unix milliseconds.
    """

    network: bytes
    features: int = 0
    version: int = VERSION
    at_ms: int = 0
    instance: bytes = bytes(16)
    """Random id under which the sender numbers its head changes, or zeros if it does not."""
    heard: bytes = bytes(16)
    """The receiver's `instance` from an earlier session, to resume after change number `since`."""
    since: int = 0


class NamedHead(msgspec.Struct, frozen=True, gc=False):
    """Announcement of the newest entry that the sender stores of one author's chain."""

    author: bytes
    seq: int
    short_id: bytes


class Heads(msgspec.Struct, frozen=True):
    """Sync message that announces chain heads that are new to the peer."""

    heads: tuple[NamedHead, ...]


class Listed(msgspec.Struct, frozen=True):
    """Sync message that marks the end of the sender's initial list of chain heads."""


class Want(msgspec.Struct, frozen=True, gc=False):
    """Request for a range of entries of one author's chain, including both ends."""

    author: bytes
    from_seq: int
    to_seq: int

    @property
    def follows(self) -> bool:
        """Whether the range is open-ended, and so also subscribes to future entries."""
        return self.to_seq == SEQ_MAX

    @property
    def takes_back(self) -> bool:
        """Whether this cancels the open request for the author's chain."""
        return self.to_seq == 0


class Wants(msgspec.Struct, frozen=True):
    """Sync message that requests ranges of entries."""

    wants: tuple[Want, ...]


class Awaits(msgspec.Struct, frozen=True):
    """Sync message that requests ranges of entries which may not exist yet.

    A request stays open until its last entry has been sent. The peer may end it early with END if
    entries that were written together extend past the range.
    """

    wants: tuple[Want, ...]


class Follow(msgspec.Struct, frozen=True, gc=False):
    """Compact request for all current and future entries of a chain, starting at `from_seq`.

    `place` identifies the chain by the zero-based position of its head among the heads that the
    peer has announced.
    """

    place: int
    from_seq: int


class Follows(msgspec.Struct, frozen=True):
    """Sync message that subscribes to chains whose heads the peer has announced."""

    follows: tuple[Follow, ...]


class Hops(msgspec.Struct, frozen=True):
    """Sync message with (author, hops) pairs: how far the sender is from each author's node.

    1 means that new entries come directly from the author, and 0 means unknown.
    """

    hops: tuple[tuple[bytes, int], ...]


class Changes(msgspec.Struct, frozen=True):
    """Sync message confirming that the peer knows the sender's chain updates up to `number`.

    For each of those updates, the chain's newest entry (its head) was announced, or its entries
    were sent.
    """

    number: int


class Entries(msgspec.Struct, frozen=True):
    """Sync message with encoded records, which are in order within each chain.

    `places` locates the records in `packed`, and `size` is the flow control credit that they use.
    """

    packed: bytes
    places: tuple[RecordPlace, ...]
    size: int


class End(msgspec.Struct, frozen=True):
    """Sync message that closes a request: the sender lacks entry `next_seq` or stops sending."""

    author: bytes
    next_seq: int


class Credit(msgspec.Struct, frozen=True):
    """Flow control message that lets the peer send `size` more bytes of records."""

    size: int


class Done(msgspec.Struct, frozen=True):
    """Last message of a sync session, which marks a clean shutdown."""


class Unknown(msgspec.Struct, frozen=True):
    """A sync frame of a kind that this version does not support or that was not negotiated."""

    kind: int
    size: int


Frame = (
    Hello
    | Heads
    | Listed
    | Wants
    | Awaits
    | Follows
    | Hops
    | Changes
    | Scope
    | Entries
    | End
    | Credit
    | Statements
    | Ask
    | Payloads
    | ProofPart
    | Done
    | Unknown
)
M = TypeVar("M")


def frame(kind: int, body: bytes) -> bytes:
    """Encode a sync frame from its kind and body, with a length prefix.

    Raises:
        ValueError: the frame would exceed FRAME_MAX.
    """
    if len(body) >= FRAME_MAX:
        raise ValueError(f"a frame of {len(body) + 1} bytes")
    return b"%b%c%b" % (encode_uvarint(len(body) + 1), kind, body)


def encode_message(  # noqa: PLR0912 - one branch per message type
    message: Frame,
) -> bytes:
    """Encode a sync message as a frame.

    Raises:
        ValueError: the message is `Unknown` or `Entries`. Pass encoded records to `frame` instead.
    """
    match message:
        case Hello():
            body = _hello.pack(
                message.version,
                message.features,
                message.network,
                message.at_ms,
                message.instance,
                message.heard,
                message.since,
            )
            return frame(FrameKind.HELLO, body)
        case Heads():
            packed = (_head.pack(head.author, head.seq, head.short_id) for head in message.heads)
            return frame(FrameKind.HEADS, b"".join(packed))
        case Listed():
            return frame(FrameKind.LISTED, b"")
        case Wants() | Awaits():
            packed_wants = (
                _want.pack(want.author, want.from_seq, want.to_seq) for want in message.wants
            )
            kind = FrameKind.WANT if isinstance(message, Wants) else FrameKind.AWAIT
            return frame(kind, b"".join(packed_wants))
        case Follows():
            packed_follows = (
                _follow.pack(follow.place, follow.from_seq) for follow in message.follows
            )
            return frame(FrameKind.FOLLOW, b"".join(packed_follows))
        case Hops():
            return frame(FrameKind.HOPS, b"".join(_hops.pack(*pair) for pair in message.hops))
        case Changes():
            return frame(FrameKind.CHANGES, _changes.pack(message.number))
        case Scope():
            return frame(FrameKind.SCOPE, pack_scope(message))
        case End():
            return frame(FrameKind.END, _end.pack(message.author, message.next_seq))
        case Credit():
            return frame(FrameKind.CREDIT, _credit.pack(message.size))
        case Statements():
            return frame(FrameKind.STATEMENT, pack_statements(message))
        case Ask():
            return frame(FrameKind.ASK, b"".join(message.ids))
        case Payloads():
            return frame(FrameKind.PAYLOAD, pack_payloads(message))
        case ProofPart():
            return frame(FrameKind.PROOF, message.body)
        case Done():
            return frame(FrameKind.DONE, b"")
        case Entries() | Unknown():
            raise ValueError("frame encoded records with frame()")
        case _:
            assert_never(message)


def decode_message(kind: int, body: bytes) -> Frame:
    """Parse the body of a sync frame. An unsupported kind is returned as `Unknown`.

    Raises:
        RemoteError: the body is invalid for its kind.
    """
    reader = _READERS.get(kind)
    return Unknown(kind, len(body)) if reader is None else reader(body)


def _read_hello(body: bytes) -> Hello:
    # Check the version first, because other versions may have a different layout.
    if len(body) >= 2 and (version := int.from_bytes(body[:2], "big")) != VERSION:
        raise RemoteError(Code.VERSION, f"sync version {version}", penalty=0)
    if len(body) != _hello.size:
        raise RemoteError(Code.MALFORMED, "not a HELLO")
    version, features, network, at_ms, instance, heard, since = _hello.unpack(body)
    return Hello(network, features, version, at_ms, instance, heard, since)


def _read_heads(body: bytes) -> Heads:
    heads = _unpack_list(body, _head, HEADS_PER_FRAME_MAX, NamedHead)
    if any(head.seq == 0 for head in heads):
        raise RemoteError(Code.BAD_FIELD, "a head with sequence number 0")
    return Heads(heads)


def _read_wants(body: bytes) -> Wants:
    wants = _unpack_list(body, _want, WANTS_PER_FRAME_MAX, Want)
    for want in wants:
        if not want.takes_back and not 1 <= want.from_seq <= want.to_seq:
            raise RemoteError(Code.BAD_FIELD, "WANT has an invalid range")
        if want.takes_back and want.from_seq:
            raise RemoteError(Code.BAD_FIELD, "WANT has an invalid range")
    return Wants(wants)


def _read_awaits(body: bytes) -> Awaits:
    wants = _read_wants(body).wants
    if any(want.takes_back for want in wants):
        raise RemoteError(Code.BAD_FIELD, "AWAIT has an invalid range")
    return Awaits(wants)


def _read_follows(body: bytes) -> Follows:
    follows = _unpack_list(body, _follow, HEADS_PER_FRAME_MAX, Follow)
    if any(follow.from_seq == 0 for follow in follows):
        raise RemoteError(Code.BAD_FIELD, "a FOLLOW from sequence number 0")
    return Follows(follows)


def _read_hops(body: bytes) -> Hops:
    return Hops(_unpack_list(body, _hops, SCOPE_AUTHORS_MAX, lambda author, hops: (author, hops)))


def _read_changes(body: bytes) -> Changes:
    if len(body) != _changes.size:
        raise RemoteError(Code.MALFORMED, "not a CHANGES")
    return Changes(*_changes.unpack(body))


def _read_entries(body: bytes) -> Entries:
    record_places = places(body, ENTRIES_PER_FRAME_MAX)
    if not record_places:
        raise RemoteError(Code.MALFORMED, "ENTRIES without any")
    size = sum([place.size for place in record_places])
    if size > ENTRIES_MAX:
        raise RemoteError(Code.TOO_LARGE, f"records of {size} bytes in one frame")
    return Entries(body, tuple(record_places), size)


def _read_end(body: bytes) -> End:
    if len(body) != _end.size:
        raise RemoteError(Code.MALFORMED, "not an END")
    return End(*_end.unpack(body))


def _read_credit(body: bytes) -> Credit:
    if len(body) != _credit.size:
        raise RemoteError(Code.MALFORMED, "not a CREDIT")
    (size,) = _credit.unpack(body)
    if not CREDIT_GRANT_MIN <= size <= CREDIT_MAX:
        raise RemoteError(Code.BAD_FIELD, f"a CREDIT of {size}")
    return Credit(size)


def _read_listed(body: bytes) -> Listed:
    if body:
        raise RemoteError(Code.MALFORMED, "LISTED with a body")
    return Listed()


def _read_done(body: bytes) -> Done:
    if body:
        raise RemoteError(Code.MALFORMED, "DONE with a body")
    return Done()


def _unpack_list(
    body: bytes, layout: struct.Struct, max_count: int, factory: Callable[..., M]
) -> tuple[M, ...]:
    count, remainder = divmod(len(body), layout.size)
    if remainder or not 1 <= count <= max_count:
        raise RemoteError(
            Code.MALFORMED, f"{len(body)} bytes are not a list of {layout.size}-byte elements"
        )
    return tuple(factory(*fields) for fields in layout.iter_unpack(body))


_READERS: Final[dict[int, Callable[[bytes], Frame]]] = {
    FrameKind.HELLO: _read_hello,
    FrameKind.HEADS: _read_heads,
    FrameKind.LISTED: _read_listed,
    FrameKind.WANT: _read_wants,
    FrameKind.ENTRIES: _read_entries,
    FrameKind.END: _read_end,
    FrameKind.CREDIT: _read_credit,
    FrameKind.DONE: _read_done,
    FrameKind.FOLLOW: _read_follows,
    FrameKind.HOPS: _read_hops,
    FrameKind.AWAIT: _read_awaits,
    FrameKind.CHANGES: _read_changes,
    FrameKind.STATEMENT: read_statements,
    FrameKind.ASK: read_ask,
    FrameKind.PAYLOAD: read_payloads,
    FrameKind.PROOF: ProofPart,
    FrameKind.SCOPE: read_scope,
}


class FrameReader:
    """Incremental parser that splits a byte stream into sync frames.

    It buffers at most INCOMING_MAX bytes, so never feed it more than `room`.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._small_frame_count = 0

    @property
    def room(self) -> int:
        """The number of bytes that `feed` can accept now."""
        return INCOMING_MAX - len(self._buffer)

    @property
    def pending(self) -> bool:
        """Whether the buffer contains bytes that have not been returned in a frame yet."""
        return bool(self._buffer)

    def feed(self, data: bytes) -> None:
        """Append bytes received from the stream to the buffer.

        Raises:
            ValueError: `data` exceeds `room`. The caller must `take` frames before it reads more.
        """
        if len(data) > self.room:
            raise ValueError(f"{len(data)} bytes fed where {self.room} have room")
        self._buffer += data

    def take(self) -> tuple[int, bytes] | None:
        """Remove the next complete frame and return (kind, body), or None if more data is needed.

        Raises:
            RemoteError: the frame's length is invalid, or the peer is flooding us with tiny frames.
        """
        length, start = 0, 0
        while True:
            if start == len(self._buffer):
                return None
            byte = self._buffer[start]
            length |= (byte & 0x7F) << 7 * start
            start += 1
            if byte < 0x80:
                break
            if start == _LENGTH_BYTES:
                raise RemoteError(Code.TOO_LARGE, "a frame without end")
        if length > FRAME_MAX:
            raise RemoteError(Code.TOO_LARGE, f"a frame of {length} bytes")
        if length == 0:
            raise RemoteError(Code.MALFORMED, "a frame without a kind")
        if start > 1 and byte == 0:
            raise RemoteError(Code.NOT_CANONICAL, "length prefix is not minimally encoded")
        end = start + length
        if end > len(self._buffer):
            return None
        kind = self._buffer[start]
        body = bytes(memoryview(self._buffer)[start + 1 : end])
        del self._buffer[:end]
        self._check_small_frame_flood(kind, length)
        return kind, body

    def _check_small_frame_flood(self, kind: int, length: int) -> None:
        if length >= SMALL_FRAME:
            self._small_frame_count = 0
        # CREDIT has its own limit: the session rejects grants for more than it has sent.
        elif kind != FrameKind.CREDIT:
            self._small_frame_count += 1
            if self._small_frame_count > SMALL_FRAMES_MAX:
                raise RemoteError(Code.FLOOD, f"over {SMALL_FRAMES_MAX} small frames in a row")
