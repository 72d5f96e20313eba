"""Every decoder returns a value or raises its declared error, for any input.

Each valid case is tried intact, truncated at every byte, with trailing bytes, and with random bytes
changed, inserted and deleted. Accepted input must re-encode to the same bytes.
`HYPOTHESIS_PROFILE=long` is the nightly run.
"""

from __future__ import annotations

import contextlib

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.fuzz.target import Target, attempt
from tests.fuzz.wire import FRAMES, ID, KEY, SALT, TARGETS, bodies

from passby.protocol.codec import decode
from passby.protocol.entry import Body, parse_entry, sign
from passby.protocol.entry_types import check_shape
from passby.protocol.errors import RemoteError
from passby.protocol.keys import Certificate
from passby.protocol.limits import FRAME_MAX, PAYLOAD_MAX
from passby.protocol.payloads import Offer, decode_payload
from passby.protocol.sync_messages import Frame, FrameReader, decode_message

each_target = pytest.mark.parametrize("target", TARGETS, ids=[target.name for target in TARGETS])


@each_target
def test_every_valid_case_parses_and_round_trips(target: Target) -> None:
    for case in target.cases:
        value = target.read(case)
        if target.write is not None:
            assert target.write(value) == case


@each_target
def test_every_truncation_of_a_valid_case_is_refused_or_parsed(target: Target) -> None:
    for case in target.cases:
        for end in range(len(case)):
            attempt(target, case[:end])


@each_target
def test_every_valid_case_with_trailing_bytes_is_refused_or_parsed(target: Target) -> None:
    for case in target.cases:
        for tail in (b"\x00", b"\x01", b"\x80", b"\xc0", b"\xff", b"\x00" * 9, case):
            attempt(target, case + tail)


@pytest.mark.long
@pytest.mark.slow
@each_target
def test_every_single_byte_change_of_a_valid_case_is_refused_or_parsed(
    target: Target,
) -> None:
    for case in target.cases:
        for at in range(len(case)):
            for mask in (0x01, 0x80, 0xFF):
                attempt(target, case[:at] + bytes([case[at] ^ mask]) + case[at + 1 :])


@pytest.mark.parametrize(
    "name", ["codec", "entry", "shape", "certificate", *("payload-offer", "payload-note")]
)
def test_single_value_decoders_reject_trailing_bytes(name: str) -> None:
    (target,) = (target for target in TARGETS if target.name == name)
    for case in target.cases:
        for tail in (b"\x00", b"\xc0", case):
            with pytest.raises(RemoteError):
                target.read(case + tail)


Edit = tuple[str, int, bytes]
EDITS: st.SearchStrategy[list[Edit]] = st.lists(
    st.tuples(
        st.sampled_from(["put", "set", "cut", "twice"]), st.integers(0, 2000), st.binary(max_size=6)
    ),
    min_size=1,
    max_size=4,
)


def edited(case: bytes, edits: list[Edit]) -> bytes:
    for how, place, data in edits:
        at = place % (len(case) + 1)
        match how:
            case "put":
                case = case[:at] + data + case[at:]
            case "set":
                case = case[:at] + data + case[at + len(data) :]
            case "cut":
                case = case[:at] + case[at + max(1, len(data)) :]
            case _:
                case = case[:at] + case[at // 2 : at] + case[at:]
    return case


@pytest.mark.long
@pytest.mark.slow
@each_target
@given(st.data(), EDITS)
def test_mutated_bytes_are_refused_or_parsed(
    target: Target, data: st.DataObject, edits: list[Edit]
) -> None:
    attempt(target, edited(data.draw(st.sampled_from(target.cases)), edits))


@each_target
@given(st.binary(max_size=400))
def test_random_bytes_are_refused_or_parsed(target: Target, data: bytes) -> None:
    attempt(target, data)


@given(st.integers(0, 255), st.binary(max_size=300))
def test_a_sync_frame_of_any_kind_is_refused_or_parsed(kind: int, body: bytes) -> None:
    with contextlib.suppress(RemoteError):
        decode_message(kind, body)


@pytest.mark.parametrize(
    "data",
    [
        b"\x91" * 4000 + b"\xc0",
        b"\x81\xa1a" * 1300 + b"\xc0",
        b"\xdd\xff\xff\xff\xff",
        b"\xdf\xff\xff\xff\xff",
        b"\xc6\xff\xff\xff\xff",
        b"\xdb\xff\xff\xff\xff",
        b"\xc7\x01\x00\x00",
        b"\xd6\xff\x00\x00\x00\x00",
        b"\xcb" + bytes(8),
        b"\xca\x7f\xc0\x00\x00",
        b"\xcf" + bytes(8),
        b"\x82\xa1a\x00\xa1a\x01",
        b"\x82\xa1b\x00\xa1a\x01",
        b"\x81\x90\x00",
        b"\x81\x80\x00",
        b"\xa1\xff",
        b"\xa3e\xcc\x81",
        b"\xa3\xed\xa0\x80",
        b"\xc1",
        b"",
    ],
    ids=lambda data: data[:8].hex() or "empty",
)
def test_known_msgpack_attacks_are_refused_in_values_entries_payloads_and_certificates(
    data: bytes,
) -> None:
    """Try deep nesting, false lengths, extensions, floats, non-canonical forms and bad strings."""
    with pytest.raises(RemoteError):
        decode(data, PAYLOAD_MAX)
    with pytest.raises(RemoteError):
        parse_entry(bytes(64) + b"\x00PB1" + data)
    with pytest.raises(RemoteError):
        decode_payload(data, Offer)
    with pytest.raises(RemoteError):
        Certificate.parse(bytes(64) + b"\x01PS1" + data)


INTS = st.one_of(st.integers(-(2**63), 2**64 - 1), st.sampled_from([0, 1, 2**32, 2**53]))
BYTES = st.one_of(st.binary(max_size=40), st.sampled_from([ID, SALT]))
BODIES = st.builds(
    Body,
    author=st.one_of(BYTES, st.just(KEY.public)),
    seq=INTS,
    prev=st.none() | BYTES,
    at_ms=INTS,
    type=st.one_of(st.integers(0, 14), INTS),
    refs=st.lists(BYTES, max_size=10).map(tuple),
    stock=st.lists(INTS, max_size=8).map(tuple),
    facts=st.lists(st.one_of(INTS, BYTES), max_size=26).map(tuple),
    payload_len=INTS,
    payload_hash=st.none() | BYTES,
)
PLAUSIBLE = st.builds(
    lambda body, kind, refs, facts: msgspec.structs.replace(
        body, type=kind, refs=refs, facts=facts
    ),
    st.sampled_from(bodies()[1:]),
    st.integers(2, 14),
    st.lists(st.binary(min_size=32, max_size=32), max_size=9, unique=True).map(tuple),
    st.lists(st.one_of(st.integers(0, 2**64 - 1), st.just(ID), st.just(SALT)), max_size=25).map(
        tuple
    ),
)


@given(st.one_of(BODIES, PLAUSIBLE))
def test_validating_the_fields_of_an_arbitrary_ledger_entry_raises_only_remote_error(
    body: Body,
) -> None:
    with contextlib.suppress(RemoteError):
        check_shape(body)


@given(st.one_of(BODIES, PLAUSIBLE))
def test_a_parsed_ledger_entry_keeps_its_original_bytes(body: Body) -> None:
    raw = sign(KEY, body).raw
    with contextlib.suppress(RemoteError):
        assert parse_entry(raw).raw == raw


@given(st.sampled_from(FRAMES), st.lists(st.integers(1, 50), min_size=1, max_size=40), EDITS)
def test_a_damaged_stream_gives_the_same_result_however_it_is_split(
    case: bytes, sizes: list[int], edits: list[Edit]
) -> None:
    stream = FRAMES[0] + edited(case, edits)
    pieces: list[bytes] = []
    at = 0
    while at < len(stream):
        pieces.append(stream[at : at + sizes[len(pieces) % len(sizes)]])
        at += len(pieces[-1])
    assert decode_stream(pieces) == decode_stream([stream])


def decode_stream(pieces: list[bytes]) -> list[Frame | str]:
    """Decode a chunked sync stream. Return its frames, followed by the error message if any."""
    reader = FrameReader()
    found: list[Frame | str] = []
    for piece in pieces:
        assert len(piece) <= FRAME_MAX
        reader.feed(piece)
        try:
            while (taken := reader.take()) is not None:
                found.append(decode_message(*taken))
        except RemoteError as error:
            return [*found, str(error)]
    return found
