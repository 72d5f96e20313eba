"""Protocol violations in a sync session: messages out of order, and floods."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.ledger.sync import TRANSITIONS, Phase, SyncSession
from passby.ledger.sync_events import Compare, Ended, Received
from passby.ledger.validation_verdicts import Head as LocalHead
from passby.protocol.entry import Body, Record, encode_record, sign
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import (
    CREDIT_GRANT_MIN,
    CREDIT_MAX,
    PEER_HEADS_MAX,
    SEQ_MAX,
    SMALL_FRAME,
    UNKNOWN_FRAMES_MAX,
    WANTS_OPEN_MAX,
    WANTS_PER_FRAME_MAX,
)
from passby.protocol.sync_messages import (
    Changes,
    Credit,
    Done,
    End,
    Follow,
    Follows,
    FrameKind,
    Heads,
    Hello,
    Listed,
    NamedHead,
    Want,
    Wants,
    encode_message,
    frame,
)

NETWORK = b"n" * 32
KEY = SigningKey(b"k" * 32)
A = KEY.public


def record(seq: int) -> Record:
    prev = b"p" * 32 if seq > 1 else None
    return Record(sign(KEY, Body(A, seq, prev, 0, 200 if seq > 1 else 1)))


def entries(*seqs: int) -> bytes:
    return frame(FrameKind.ENTRIES, b"".join(encode_record(record(seq)) for seq in seqs))


SAID = {
    FrameKind.HELLO: encode_message(Hello(NETWORK)),
    FrameKind.HEADS: encode_message(Heads((NamedHead(A, 3, b"12345678"),))),
    FrameKind.LISTED: encode_message(Listed()),
    FrameKind.WANT: encode_message(Wants((Want(A, 1, 3),))),
    FrameKind.FOLLOW: encode_message(Follows((Follow(0, 1),))),
    FrameKind.CHANGES: encode_message(Changes(7)),
    FrameKind.ENTRIES: entries(1),
    FrameKind.END: encode_message(End(A, 1)),
    FrameKind.CREDIT: encode_message(Credit(CREDIT_GRANT_MIN)),
    FrameKind.DONE: encode_message(Done()),
}
TO_PHASE = {
    Phase.START: b"",
    Phase.LISTING: SAID[FrameKind.HELLO],
    Phase.LIVE: SAID[FrameKind.HELLO] + SAID[FrameKind.LISTED],
    Phase.OVER: SAID[FrameKind.HELLO] + SAID[FrameKind.DONE],
}
ILLEGAL = [(phase, kind) for phase in Phase for kind in SAID if kind not in TRANSITIONS[phase]]


def open_session(local: dict[bytes, LocalHead] | None = None) -> SyncSession:
    session = SyncSession(NETWORK, local or {}, lambda _: SEQ_MAX)
    receive_events(session, TO_PHASE[Phase.LIVE])
    session.data_to_send()
    return session


def receive_events(session: SyncSession, data: bytes) -> list[object]:
    session.receive_data(data)
    events: list[object] = []
    while (event := session.next_event()) is not None:
        events.append(event)
    return events


def refusal_code(session: SyncSession, data: bytes) -> Code:
    with pytest.raises(RemoteError) as caught:
        receive_events(session, data)
    # The error is raised again if the caller keeps reading events.
    with pytest.raises(RemoteError):
        session.next_event()
    return caught.value.code


@pytest.mark.parametrize(("phase", "kind"), ILLEGAL, ids=lambda part: part.name.lower())
def test_a_message_in_the_wrong_phase_is_refused(phase: Phase, kind: FrameKind) -> None:
    session = SyncSession(NETWORK, {}, lambda _: SEQ_MAX)
    receive_events(session, TO_PHASE[phase])
    assert session.theirs is phase
    assert refusal_code(session, SAID[kind]) is Code.OUT_OF_ORDER


@pytest.mark.parametrize("phase", [Phase.START, Phase.OVER])
def test_even_an_unknown_message_is_refused_before_hello_or_after_done(phase: Phase) -> None:
    session = SyncSession(NETWORK, {}, lambda _: SEQ_MAX)
    receive_events(session, TO_PHASE[phase])
    assert refusal_code(session, frame(99, b"hint")) is Code.OUT_OF_ORDER


def test_every_session_phase_is_reachable_and_only_the_last_is_terminal() -> None:
    reached = {after for allowed in TRANSITIONS.values() for after in allowed.values()}
    assert reached | {Phase.START} == set(Phase)
    assert [phase for phase, allowed in TRANSITIONS.items() if not allowed] == [Phase.OVER]


def test_a_peer_from_another_network_is_refused_without_a_penalty() -> None:
    session = SyncSession(NETWORK, {A: LocalHead(1, b"i" * 32, 0)}, lambda _: SEQ_MAX)
    with pytest.raises(RemoteError) as caught:
        receive_events(session, encode_message(Hello(b"m" * 32)))
    assert caught.value.code is Code.VERSION
    assert caught.value.penalty == 0
    session.data_to_send()
    assert session.data_to_send() == b""


def test_a_session_negotiates_only_the_features_that_both_peers_support() -> None:
    session = SyncSession(NETWORK, {}, lambda _: SEQ_MAX, features=0b0110)
    (event,) = receive_events(session, encode_message(Hello(NETWORK, features=0b1100)))
    assert event.features == 0b0100  # type: ignore[attr-defined]  # the event is HelloReceived


def test_an_unrequested_entry_is_refused() -> None:
    assert refusal_code(open_session(), entries(1)) is Code.OUT_OF_ORDER


@pytest.mark.parametrize("seqs", [(2,), (1, 1), (1, 3), (1, 2, 3, 4)], ids=str)
def test_entries_outside_the_requested_range_are_refused(seqs: tuple[int, ...]) -> None:
    session = open_session()
    session.want(A, 1, 3)
    assert refusal_code(session, entries(*seqs)) is Code.OUT_OF_ORDER


def test_an_end_frame_for_a_chain_that_was_not_requested_is_refused() -> None:
    assert refusal_code(open_session(), SAID[FrameKind.END]) is Code.OUT_OF_ORDER


def test_an_end_frame_at_the_wrong_seq_is_refused() -> None:
    session = open_session()
    session.want(A, 2, 3)
    assert refusal_code(session, SAID[FrameKind.END]) is Code.OUT_OF_ORDER


def test_a_second_request_for_a_chain_is_refused_while_the_first_is_open() -> None:
    session = open_session()
    receive_events(session, SAID[FrameKind.WANT])
    assert refusal_code(session, SAID[FrameKind.WANT]) is Code.OUT_OF_ORDER


def test_a_flow_control_credit_for_more_bytes_than_were_sent_is_refused() -> None:
    assert refusal_code(open_session(), SAID[FrameKind.CREDIT]) is Code.FLOOD


@pytest.mark.slow
def test_records_beyond_the_flow_control_credit_are_refused() -> None:
    """The reader has not consumed anything yet, and the peer keeps sending."""
    session = open_session()
    session.want(A, 1, 2**31)
    seq = 1
    while session.in_flight + 1500 * record(2).size <= CREDIT_MAX:
        receive_events(session, entries(*range(seq, seq + 1500)))
        seq += 1500
    assert refusal_code(session, entries(*range(seq, seq + 1500))) is Code.FLOOD


def test_too_many_open_chain_requests_are_refused_as_a_flood() -> None:
    session = open_session()
    batches = WANTS_OPEN_MAX // WANTS_PER_FRAME_MAX
    for batch in range(batches):
        receive_events(session, wants(batch))
    assert refusal_code(session, wants(batches)) is Code.FLOOD


def wants(batch: int, to_seq: int = 1) -> bytes:
    start = batch * WANTS_PER_FRAME_MAX
    numbers = range(start, start + WANTS_PER_FRAME_MAX)
    from_seq = min(to_seq, 1)
    return encode_message(
        Wants(tuple(Want(number.to_bytes(32, "big"), from_seq, to_seq) for number in numbers))
    )


def test_repeatedly_requesting_and_cancelling_without_reading_is_refused_as_a_flood() -> None:
    session = open_session()
    for _ in range(WANTS_OPEN_MAX // WANTS_PER_FRAME_MAX):
        receive_events(session, wants(0))
        receive_events(session, wants(0, to_seq=0))
    receive_events(session, wants(0))
    assert refusal_code(session, wants(0, to_seq=0)) is Code.FLOOD


def test_unknown_messages_are_ignored_up_to_the_flood_limit() -> None:
    session = open_session()
    hint = frame(99, bytes(SMALL_FRAME))
    assert receive_events(session, hint * UNKNOWN_FRAMES_MAX) == []
    assert refusal_code(session, hint) is Code.FLOOD


@pytest.mark.slow
def test_the_number_of_remembered_peer_heads_is_bounded() -> None:
    session = open_session()
    for start in range(0, PEER_HEADS_MAX + 4096, 4096):
        named = (
            NamedHead(number.to_bytes(32, "big"), 1, b"12345678")
            for number in range(start, start + 4096)
        )
        receive_events(session, encode_message(Heads(tuple(named))))
    assert len(session._their_heads) == PEER_HEADS_MAX


def test_a_chain_head_announced_twice_emits_only_one_event() -> None:
    session = open_session()
    assert len(receive_events(session, SAID[FrameKind.HEADS])) == 1
    assert receive_events(session, SAID[FrameKind.HEADS]) == []


def test_a_done_message_from_the_peer_cancels_our_open_requests() -> None:
    session = open_session()
    session.want(A, 1, 3)
    receive_events(session, SAID[FrameKind.DONE])
    assert not session.is_asking(A)
    session.receive_eof()
    while session.data_to_send():
        pass
    assert session.is_over


def test_a_request_to_follow_a_chain_that_was_never_announced_raises_remote_error() -> None:
    session = open_session()
    with pytest.raises(RemoteError) as caught:
        receive_events(session, encode_message(Follows((Follow(0, 1),))))
    assert caught.value.code is Code.BAD_FIELD


def test_requesting_one_chain_twice_raises_value_error() -> None:
    session = open_session()
    session.want(A, 1, 3)
    with pytest.raises(ValueError, match="open"):
        session.follow(A, 4)
    with pytest.raises(ValueError, match="range"):
        session.want(b"b" * 32, 3, 2)


def test_a_chain_can_be_requested_again_after_its_bisection_is_stopped() -> None:
    session = open_session({A: LocalHead(3, b"i" * 32, 0)})
    session.bisect(A, 3)
    session.bisect(A, 3)
    (compare,) = receive_events(session, entries(3))
    assert session.is_asking(A)
    session.stop(A)
    assert not session.is_asking(A)
    assert isinstance(compare, Compare)
    session.compared(compare, b"i" * 32)
    assert session.next_event() == Ended(A, complete=False)
    session.follow(A, 4)
    (received, *_) = receive_events(session, entries(4))
    assert isinstance(received, Received)


def test_sending_entries_out_of_the_requested_order_raises_value_error() -> None:
    session = open_session({A: LocalHead(3, record(3).entry.id, 0)})
    receive_events(session, SAID[FrameKind.WANT])
    assert session.next_wanted() is not None
    with pytest.raises(ValueError, match="next"):
        session.send_entries(A, [encode_record(record(2))])


@given(st.lists(st.one_of(st.sampled_from(sorted(SAID.values())), st.binary(max_size=60))))
def test_arbitrary_peer_input_yields_events_or_a_remote_error(parts: list[bytes]) -> None:
    session = open_session({A: LocalHead(2, b"i" * 32, 0)})
    session.want(A, 3, 5)
    try:
        for part in parts:
            receive_events(session, part)
            while (wanted := session.next_wanted()) is not None:
                session.send_entries(wanted.author, [encode_record(record(wanted.from_seq))])
            while session.data_to_send():
                pass
    except RemoteError:
        assert session._fault is not None
