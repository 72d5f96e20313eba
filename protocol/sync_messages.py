"""The messages of a sync stream, and the frames they travel in.

    frame   = uvarint length ‖ kind u8 ‖ body            length counts kind and body
    HELLO   = version u16 ‖ features u32 ‖ network b32 ‖ at_ms u64 ‖ instance b16
              ‖ heard b16 ‖ since u64                    first, once
    HEADS   = (author b32 ‖ seq u32 ‖ id[:8]) x 1..4096
    LISTED  =                                            the first list of heads is whole, once
    WANT    = (author b32 ‖ from u32 ‖ to u32) x 1..1024
    ENTRIES = record x 1..2048                           together at most ENTRIES_MAX bytes
    END     = author b32 ‖ next u32                      no more comes for this author's WANT
    CREDIT  = bytes u32                                  of records, without their lengths
    FOLLOW  = (place u32 ‖ from u32) x 1..4096           WANT without end, of heads by their place
    CHANGES = number u64                                 all changes up to this one are named
    STATEMENT, ASK, PAYLOAD, PROOF                       below
    SCOPE   =                                            below; if both have said so
    DONE    =                                            last; an end of stream without it is a cut

All integers are big-endian. In a WANT, `to` = 2**32 - 1 asks for what there is and for all
that comes after it; `from` = `to` = 0 takes the WANT back. A frame of a kind that is not read
here comes out as `Unknown`: a later version may send hints, and what must not be passed over
is agreed on by feature bits. Which message may come when, `ledger.sync` says.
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

# What one side of a sync session wants to hear of: topic cells, and authors besides.
#
#     SCOPE = own b32 ‖ count u16 ‖ cell u64 x count, ascending ‖ author b32 x 0..1024, ascending
#
# `own` is the side's own chain; a count of 65,535 stands for every cell, and lists none.

_EVERY_CELL: Final = 0xFFFF
_fixed = struct.Struct(f">{KEY_BYTES}sH")
_CELL_BYTES: Final = 8


class Scope(msgspec.Struct, frozen=True):
    """A side's interest; `cells` is None for every cell."""

    own: bytes
    cells: frozenset[int] | None
    authors: frozenset[bytes] = frozenset()

    def takes_in(self, author: bytes, spoken: Callable[[bytes], Iterable[int]]) -> bool:
        """Tell whether an author that has `spoken` in certain cells is within this interest."""
        if self.cells is None or author == self.own or author in self.authors:
            return True
        return not self.cells.isdisjoint(spoken(author))


def covers(wider: frozenset[int] | None, cells: frozenset[int] | None) -> bool:
    """Tell whether all of `cells` are among `wider`; None is every cell."""
    return wider is None or (cells is not None and cells <= wider)


def pack_scope(scope: Scope) -> bytes:
    """Return the body of a SCOPE."""
    cells = sorted(scope.cells) if scope.cells is not None else []
    if len(cells) > SCOPE_CELLS_MAX or len(scope.authors) > SCOPE_AUTHORS_MAX:
        raise ValueError(f"a scope of {len(cells)} cells and {len(scope.authors)} authors")
    count = len(cells) if scope.cells is not None else _EVERY_CELL
    return b"".join(
        [
            _fixed.pack(scope.own, count),
            *(cell.to_bytes(_CELL_BYTES, "big") for cell in cells),
            *sorted(scope.authors),
        ]
    )


def read_scope(body: bytes) -> Scope:
    """Return the scope in the body of a SCOPE."""
    if len(body) < _fixed.size:
        raise RemoteError(Code.MALFORMED, "not a SCOPE")
    own, count = _fixed.unpack_from(body)
    every = count == _EVERY_CELL
    if not every and count > SCOPE_CELLS_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a SCOPE of {count} cells")
    end = _fixed.size + (0 if every else count * _CELL_BYTES)
    authors, rest = divmod(len(body) - end, KEY_BYTES)
    if authors < 0 or rest:
        raise RemoteError(Code.MALFORMED, "not a SCOPE")
    if authors > SCOPE_AUTHORS_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a SCOPE of {authors} authors")
    cells = _ascending(body[_fixed.size : end], _CELL_BYTES)
    return Scope(
        own,
        None if every else frozenset(int.from_bytes(cell, "big") for cell in cells),
        frozenset(_ascending(body[end:], KEY_BYTES)),
    )


def _ascending(data: bytes, size: int) -> list[bytes]:
    members = [data[at : at + size] for at in range(0, len(data), size)]
    if any(one >= after for one, after in pairwise(members)):
        raise RemoteError(Code.NOT_CANONICAL, "members of a SCOPE out of order")
    return members


# Records as they travel: told apart, and whose they are, without being decoded.
#
# The one encoding of an entry has its author and seq at one place, so whoever only moves records
# need not read the rest. What is told of bytes that are no entry means nothing; whoever decodes
# them finds that out.

_ARRAY_AT: Final = SIGNATURE_BYTES
_OPENING: Final = PREFIX + b"\x9a\xc4\x20"
"""The prefix, an array of ten, bytes of 32."""
_AUTHOR_AT: Final = _ARRAY_AT + len(_OPENING)
_SEQ_AT: Final = _AUTHOR_AT + KEY_BYTES
_SEQ_WIDTH: Final = {0xCC: 1, 0xCD: 2, 0xCE: 4}
_CARRIED_MAX: Final = SALT_BYTES + PAYLOAD_MAX
_LENGTHS: Final = tuple(encode_uvarint(length) for length in range(_CARRIED_MAX + 1))


class RecordPlace(NamedTuple):
    """A record among others: whose it says it is, and where it lies in the bytes."""

    author: bytes
    seq: int
    start: int
    entry_at: int
    entry_end: int
    end: int
    size: int
    """Bytes of entry and payload, without the two lengths."""

    def short_id(self, data: bytes) -> bytes:
        """Return the first eight bytes of the entry's id."""
        return entry_id(data[self.entry_at + SIGNATURE_BYTES : self.entry_end])[:8]


def pack(raw: bytes, carried: bytes | None) -> bytes:
    """Return the record of an entry's bytes and of salt and payload, if there are any."""
    if not carried:
        return b"%b%b\x00" % (_LENGTHS[len(raw)], raw)
    return b"%b%b%b%b" % (_LENGTHS[len(raw)], raw, _LENGTHS[len(carried)], carried)


def place_at(data: bytes, start: int) -> RecordPlace:
    """Return the place of the record that begins at `start`."""
    length, entry_at = read_uvarint(data, start, ENTRY_MAX)
    entry_end = entry_at + length
    author_at = entry_at + _AUTHOR_AT
    if data[entry_at + _ARRAY_AT : author_at] != _OPENING:
        raise RemoteError(Code.MALFORMED, "not an entry")
    seq_at = entry_at + _SEQ_AT
    if entry_end > len(data) or seq_at >= entry_end:
        raise RemoteError(Code.MALFORMED, "an entry is cut off")
    seq = data[seq_at]
    if seq >= 0x80:
        width = _SEQ_WIDTH.get(seq)
        if width is None:
            raise RemoteError(Code.MALFORMED, "an entry without a seq")
        seq = int.from_bytes(data[seq_at + 1 : seq_at + 1 + width], "big")
    carried, carried_at = read_uvarint(data, entry_end, _CARRIED_MAX)
    end = carried_at + carried
    if end > len(data):
        raise RemoteError(Code.MALFORMED, "a payload is cut off")
    author = data[author_at : author_at + KEY_BYTES]
    return RecordPlace(author, seq, start, entry_at, entry_end, end, length + carried)


def places(data: bytes, most: int) -> list[RecordPlace]:
    """Return the places of all records in `data`, which they must fill exactly."""
    found: list[RecordPlace] = []
    at = 0
    while at < len(data):
        if len(found) == most:
            raise RemoteError(Code.TOO_LARGE, f"more than {most} records")
        place = place_at(data, at)
        found.append(place)
        at = place.end
    return found


def joined(data: bytes, chosen: Sequence[RecordPlace]) -> bytes:
    """Return the records at `chosen`, in order, as one piece."""
    return b"".join([data[place.start : place.end] for place in chosen])


# Messages of a sync stream that stand beside the replication of chains, by feature bits.
#
#     STATEMENT = (uvarint length ‖ statement) x 1..64     root statements that travel alone
#     ASK       = id b32 x 1..256                          entries that are not held whole
#     PAYLOAD   = (id b32 ‖ signature b64 ‖ uvarint m ‖ (salt b16 ‖ payload)[m]) x 1..32
#                                                          in the order of the ASK; m = 0 for no
#                                                          payload, zeros where nothing is held
#     PROOF     = part u8 ‖ parts u8 ‖ bytes               a part of a proof, see `ledger.proof`
#
# A side says them only where both sides set the bit. Whether a statement is true, or a payload
# the one that its entry names, is not for the reader here to say.


class Feature(IntFlag):
    """Bits of HELLO's features: kinds that a side reads besides those that all read."""

    PAYLOADS = 1
    PROOFS = 2
    STATEMENTS = 4
    SCOPE = 8
    HOPS = 16
    AWAIT = 32


class Statements(msgspec.Struct, frozen=True):
    """Root statements, as on the wire; not verified."""

    raws: tuple[bytes, ...]


class ProofPart(msgspec.Struct, frozen=True):
    """A part of a proof; `ledger.proof` joins them."""

    body: bytes


class Ask(msgspec.Struct, frozen=True):
    """Ids of entries of whose copies all but the body is asked for."""

    ids: tuple[bytes, ...]


class Copy(msgspec.Struct, frozen=True):
    """What a copy of an entry has beside the body; nothing is checked."""

    id: bytes
    signature: bytes = bytes(SIGNATURE_BYTES)
    """Zeros where the entry is not held."""
    carried: bytes = b""
    """Salt and payload, empty where there is none to give."""


class Payloads(msgspec.Struct, frozen=True):
    """Copies of entries asked for, in order."""

    copies: tuple[Copy, ...]


def pack_statements(statements: Statements) -> bytes:
    """Return the body of a STATEMENT."""
    return b"".join(encode_uvarint(len(raw)) + raw for raw in statements.raws)


def read_statements(body: bytes) -> Statements:
    """Read the body of a STATEMENT."""
    found = _blobs(body, 0, STATEMENTS_PER_FRAME_MAX, SIGNATURE_BYTES + STATEMENT_MAX)
    if not all(raw for _, raw in found):
        raise RemoteError(Code.MALFORMED, "a statement of no bytes")
    return Statements(tuple(raw for _, raw in found))


def read_ask(body: bytes) -> Ask:
    """Read the body of an ASK."""
    count, rest = divmod(len(body), HASH_BYTES)
    if rest or not 1 <= count <= PAYLOADS_ASKED_MAX:
        raise RemoteError(Code.MALFORMED, f"{len(body)} bytes are no list of ids")
    return Ask(tuple(body[at : at + HASH_BYTES] for at in range(0, len(body), HASH_BYTES)))


def pack_payloads(payloads: Payloads) -> bytes:
    """Return the body of a PAYLOAD."""
    return b"".join(
        copy.id + copy.signature + encode_uvarint(len(copy.carried)) + copy.carried
        for copy in payloads.copies
    )


def read_payloads(body: bytes) -> Payloads:
    """Read the body of a PAYLOAD."""
    fixed = HASH_BYTES + SIGNATURE_BYTES
    found = _blobs(body, fixed, PAYLOADS_PER_FRAME_MAX, SALT_BYTES + PAYLOAD_MAX)
    if any(0 < len(carried) <= SALT_BYTES for _, carried in found):
        raise RemoteError(Code.MALFORMED, "a salt without a payload")
    return Payloads(
        tuple(Copy(held[:HASH_BYTES], held[HASH_BYTES:], carried) for held, carried in found)
    )


def _blobs(body: bytes, fixed: int, most: int, largest: int) -> tuple[tuple[bytes, bytes], ...]:
    """Read pairs of `fixed` bytes and of so many bytes as a length before them says."""
    found: list[tuple[bytes, bytes]] = []
    at = 0
    while at < len(body):
        first = body[at : at + fixed]
        length, at = read_uvarint(body, at + fixed, largest)
        if len(body) - at < length or len(found) == most:
            raise RemoteError(Code.MALFORMED, "a list that is cut off, or too long")
        found.append((first, body[at : at + length]))
        at += length
    if not found:
        raise RemoteError(Code.MALFORMED, "an empty list")
    return tuple(found)


VERSION: Final = 1
ID_SHORT: Final = 8
"""Bytes of an id in a head: enough to notice a fork, which the entries themselves then prove."""
LENGTHS_MAX: Final = 4
"""Bytes that a record's two lengths take at most."""
RECORD_MAX: Final = ENTRY_MAX + SALT_BYTES + PAYLOAD_MAX + LENGTHS_MAX
ENTRIES_MAX: Final = FRAME_MAX - 1 - LENGTHS_MAX * ENTRIES_PER_FRAME_MAX
"""Bytes of records, without their lengths, in one ENTRIES frame.

It bounds what a run may take between two checked signatures: whatever one frame brought, one
frame can pass on.
"""
_LENGTH_BYTES = 3
"""FRAME_MAX takes three uvarint bytes."""

_hello = struct.Struct(">HI32sQ16s16sQ")
_follow = struct.Struct(">II")
_changes = struct.Struct(">Q")
_head = struct.Struct(">32sI8s")
_hops = struct.Struct(">32sB")
_want = struct.Struct(">32sII")
_end = struct.Struct(">32sI")
_credit = struct.Struct(">I")


class FrameKind(IntEnum):
    """The kind byte. CHECKPOINT is reserved, not read yet."""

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
"""Kinds that are read and said only where both sides have the bit."""


class Hello(msgspec.Struct, frozen=True):
    """What a side speaks, which network it belongs to, and what its clock says (Unix ms)."""

    network: bytes
    features: int = 0
    version: int = VERSION
    at_ms: int = 0
    instance: bytes = bytes(16)
    """Numbers this side's changes; 16 zero bytes say that it does not number them."""
    heard: bytes = bytes(16)
    """The other side's instance of which this one has heard, up to its change `since`."""
    since: int = 0


class NamedHead(msgspec.Struct, frozen=True, gc=False):
    """The newest entry of a chain that a side holds."""

    author: bytes
    seq: int
    short_id: bytes


class Heads(msgspec.Struct, frozen=True):
    """Heads that are new to the other side."""

    heads: tuple[NamedHead, ...]


class Listed(msgspec.Struct, frozen=True):
    """Every head held at the beginning has been named."""


class Want(msgspec.Struct, frozen=True, gc=False):
    """A range of one chain, both ends included."""

    author: bytes
    from_seq: int
    to_seq: int

    @property
    def follows(self) -> bool:
        """Whether it also asks for what does not exist yet."""
        return self.to_seq == SEQ_MAX

    @property
    def takes_back(self) -> bool:
        """Whether it ends an earlier one."""
        return self.to_seq == 0


class Wants(msgspec.Struct, frozen=True):
    """Ranges asked for."""

    wants: tuple[Want, ...]


class Awaits(msgspec.Struct, frozen=True):
    """Ranges asked for that stay open until their last entry is there, and has been sent."""

    wants: tuple[Want, ...]


class Follow(msgspec.Struct, frozen=True, gc=False):
    """A WANT without end of the chain whose head the other side named as its `place`-th, from 0."""

    place: int
    from_seq: int


class Follows(msgspec.Struct, frozen=True):
    """Chains to follow."""

    follows: tuple[Follow, ...]


class Hops(msgspec.Struct, frozen=True):
    """(author, hops by which its news reach this side): 1 from the author itself, 0 for unknown."""

    hops: tuple[tuple[bytes, int], ...]


class Changes(msgspec.Struct, frozen=True):
    """All of this instance's head changes up to `number` are named, or their entries sent."""

    number: int


class Entries(msgspec.Struct, frozen=True):
    """Records in order within each chain, not decoded, and where they lie in the bytes.

    Their `size` together is what they cost in credit.
    """

    packed: bytes
    places: tuple[RecordPlace, ...]
    size: int


class End(msgspec.Struct, frozen=True):
    """The other side has no `next_seq` of this chain, or sends it no more."""

    author: bytes
    next_seq: int


class Credit(msgspec.Struct, frozen=True):
    """Bytes of records that may be sent besides those granted before."""

    size: int


class Done(msgspec.Struct, frozen=True):
    """Nothing follows."""


class Unknown(msgspec.Struct, frozen=True):
    """A frame of a kind that this version does not read."""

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
    """Return one frame.

    Raises:
        ValueError: it would be over FRAME_MAX.
    """
    if len(body) >= FRAME_MAX:
        raise ValueError(f"a frame of {len(body) + 1} bytes")
    return b"%b%c%b" % (encode_uvarint(len(body) + 1), kind, body)


def encode_message(  # noqa: PLR0912  # one branch for each message
    message: Frame,
) -> bytes:
    """Return the frame of `message`; entries are framed with `frame`, from encoded records."""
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
            asked = (_want.pack(want.author, want.from_seq, want.to_seq) for want in message.wants)
            kind = FrameKind.WANT if isinstance(message, Wants) else FrameKind.AWAIT
            return frame(kind, b"".join(asked))
        case Follows():
            followed = (_follow.pack(each.place, each.from_seq) for each in message.follows)
            return frame(FrameKind.FOLLOW, b"".join(followed))
        case Hops():
            return frame(FrameKind.HOPS, b"".join(_hops.pack(*each) for each in message.hops))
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
    """Return the message of one frame."""
    reader = _READERS.get(kind)
    return Unknown(kind, len(body)) if reader is None else reader(body)


def _read_hello(body: bytes) -> Hello:
    # Version first: what follows it may differ in a later one, and is then not ours to judge.
    if len(body) >= 2 and (version := int.from_bytes(body[:2], "big")) != VERSION:
        raise RemoteError(Code.VERSION, f"sync version {version}", penalty=0)
    if len(body) != _hello.size:
        raise RemoteError(Code.MALFORMED, "not a HELLO")
    version, features, network, at_ms, instance, heard, since = _hello.unpack(body)
    return Hello(network, features, version, at_ms, instance, heard, since)


def _read_heads(body: bytes) -> Heads:
    heads = _items(body, _head, HEADS_PER_FRAME_MAX, NamedHead)
    if any(head.seq == 0 for head in heads):
        raise RemoteError(Code.BAD_FIELD, "a head with sequence number 0")
    return Heads(heads)


def _read_wants(body: bytes) -> Wants:
    wants = _items(body, _want, WANTS_PER_FRAME_MAX, Want)
    for want in wants:
        if not want.takes_back and not 1 <= want.from_seq <= want.to_seq:
            raise RemoteError(Code.BAD_FIELD, "a WANT of no range")
        if want.takes_back and want.from_seq:
            raise RemoteError(Code.BAD_FIELD, "a WANT of no range")
    return Wants(wants)


def _read_awaits(body: bytes) -> Awaits:
    wants = _read_wants(body).wants
    if any(want.takes_back for want in wants):
        raise RemoteError(Code.BAD_FIELD, "an AWAIT of no range")
    return Awaits(wants)


def _read_follows(body: bytes) -> Follows:
    follows = _items(body, _follow, HEADS_PER_FRAME_MAX, Follow)
    if any(follow.from_seq == 0 for follow in follows):
        raise RemoteError(Code.BAD_FIELD, "a FOLLOW from sequence number 0")
    return Follows(follows)


def _read_hops(body: bytes) -> Hops:
    return Hops(_items(body, _hops, SCOPE_AUTHORS_MAX, lambda author, hops: (author, hops)))


def _read_changes(body: bytes) -> Changes:
    if len(body) != _changes.size:
        raise RemoteError(Code.MALFORMED, "not a CHANGES")
    return Changes(*_changes.unpack(body))


def _read_entries(body: bytes) -> Entries:
    found = places(body, ENTRIES_PER_FRAME_MAX)
    if not found:
        raise RemoteError(Code.MALFORMED, "ENTRIES without any")
    size = sum([place.size for place in found])
    if size > ENTRIES_MAX:
        raise RemoteError(Code.TOO_LARGE, f"records of {size} bytes in one frame")
    return Entries(body, tuple(found), size)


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


def _items(body: bytes, item: struct.Struct, most: int, make: Callable[..., M]) -> tuple[M, ...]:
    count, rest = divmod(len(body), item.size)
    if rest or not 1 <= count <= most:
        raise RemoteError(Code.MALFORMED, f"{len(body)} bytes are no list of {item.size} each")
    return tuple(make(*fields) for fields in item.iter_unpack(body))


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
    """Cut a stream of bytes into frames, however the stream was split.

    It holds at most INCOMING_MAX bytes: feed no more than `room`.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._small = 0

    @property
    def room(self) -> int:
        """Bytes that may be fed now."""
        return INCOMING_MAX - len(self._buffer)

    @property
    def pending(self) -> bool:
        """Whether bytes are held that no frame has used."""
        return bool(self._buffer)

    def feed(self, data: bytes) -> None:
        """Take bytes off the stream.

        Raises:
            ValueError: more than `room`: the caller must take frames before it reads on.
        """
        if len(data) > self.room:
            raise ValueError(f"{len(data)} bytes fed where {self.room} have room")
        self._buffer += data

    def take(self) -> tuple[int, bytes] | None:
        """Return (kind, body) of the next whole frame, or None until more is fed."""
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
            raise RemoteError(Code.NOT_CANONICAL, "a length with needless bytes")
        end = start + length
        if end > len(self._buffer):
            return None
        kind = self._buffer[start]
        body = bytes(memoryview(self._buffer)[start + 1 : end])
        del self._buffer[:end]
        self._count(kind, length)
        return kind, body

    def _count(self, kind: int, length: int) -> None:
        if length >= SMALL_FRAME:
            self._small = 0
        # Credit has its own bound: the session refuses grants of what it has not sent.
        elif kind != FrameKind.CREDIT:
            self._small += 1
            if self._small > SMALL_FRAMES_MAX:
                raise RemoteError(Code.FLOOD, f"over {SMALL_FRAMES_MAX} small frames in a row")
