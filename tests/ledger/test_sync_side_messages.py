"""Sync messages that carry revocations, fork resolutions and requests for missing payloads."""

from __future__ import annotations

import pytest

from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Copied, HelloReceived, StatementsTold, SyncEvent
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import PAYLOADS_PER_FRAME_MAX, SEQ_MAX, UNKNOWN_FRAMES_MAX
from passby.protocol.sync_messages import (
    Ask,
    EntryCopy,
    Feature,
    Payloads,
    Statements,
    encode_message,
)

NETWORK = b"n" * 32
IDS = [bytes([number]) * 32 for number in range(100)]
SALT = b"s" * 16
ALL = Feature.PAYLOADS | Feature.STATEMENTS


def pair(left: int = ALL, right: int = ALL) -> tuple[SyncSession, SyncSession]:
    made = (
        SyncSession(NETWORK, {}, lambda _: SEQ_MAX, left),
        SyncSession(NETWORK, {}, lambda _: SEQ_MAX, right),
    )
    for _ in range(2):
        carry(*made)
        carry(*made[::-1])
    return made


def outgoing_bytes(session: SyncSession) -> bytes:
    written = b""
    while piece := session.data_to_send():
        written += piece
    return written


def receive(session: SyncSession, data: bytes) -> list[SyncEvent]:
    session.receive_data(data)
    events = []
    while (event := session.next_event()) is not None:
        events.append(event)
    return events


def carry(source: SyncSession, target: SyncSession) -> list[SyncEvent]:
    return receive(target, outgoing_bytes(source))


def test_revocation_and_fork_resolution_messages_reach_a_peer_that_supports_them() -> None:
    left, right = pair()
    left.state([b"one", b"two"])
    assert carry(left, right) == [StatementsTold((b"one",)), StatementsTold((b"two",))]


@pytest.mark.parametrize(("left", "right"), [(ALL, 0), (0, ALL)])
def test_optional_sync_messages_are_sent_only_if_the_feature_was_negotiated(
    left: int, right: int
) -> None:
    one, other = pair(left, right)
    one.state([b"one"])
    assert not outgoing_bytes(one)
    assert not one.can_ask_copies
    with pytest.raises(ValueError, match="open"):
        one.ask_copies(IDS[:1])
    # Frames of a type that was not negotiated are ignored, up to a limit.
    statement = encode_message(Statements((b"told all the same",)))
    assert receive(other, statement * UNKNOWN_FRAMES_MAX) == []
    with pytest.raises(RemoteError):
        receive(other, statement)


def test_requested_payloads_are_returned_in_order_across_several_frames() -> None:
    left, right = pair()
    left.ask_copies(IDS)
    assert not left.can_ask_copies
    assert carry(left, right) == []
    came: list[Copied] = []
    while ids := right.next_owed():
        assert len(ids) <= PAYLOADS_PER_FRAME_MAX
        right.send_copies([EntryCopy(each, each * 2, SALT + each[:1]) for each in ids])
        came += [event for event in carry(right, left) if isinstance(event, Copied)]
    assert [event.copy for event in came] == [
        EntryCopy(one, one * 2, SALT + one[:1]) for one in IDS
    ]
    assert [event.last for event in came] == [False] * 99 + [True]
    assert left.can_ask_copies


@pytest.mark.parametrize(
    "answer",
    [
        Payloads((EntryCopy(IDS[1]),)),
        Payloads((EntryCopy(IDS[0]), EntryCopy(IDS[1]))),
        Payloads((EntryCopy(IDS[0]), EntryCopy(IDS[0]))),
    ],
)
def test_unrequested_payloads_are_refused(answer: Payloads) -> None:
    left, _ = pair()
    left.ask_copies(IDS[:1])
    with pytest.raises(RemoteError) as caught:
        receive(left, encode_message(answer))
    assert caught.value.code is Code.OUT_OF_ORDER


def test_a_second_payload_request_is_refused_until_the_first_is_fully_answered() -> None:
    _, right = pair()
    receive(right, encode_message(Ask(tuple(IDS[:40]))))
    right.send_copies([EntryCopy(each) for each in right.next_owed()])
    with pytest.raises(RemoteError) as caught:
        receive(right, encode_message(Ask(tuple(IDS[:1]))))
    assert caught.value.code is Code.OUT_OF_ORDER


def test_sending_more_payloads_than_the_peer_requested_raises_value_error() -> None:
    _, right = pair()
    with pytest.raises(ValueError, match="asks for next"):
        right.send_copies([EntryCopy(IDS[0])])
    receive(right, encode_message(Ask(tuple(IDS[:1]))))
    with pytest.raises(ValueError, match="asks for next"):
        right.send_copies([EntryCopy(IDS[0]), EntryCopy(IDS[1])])


def test_a_payload_response_in_flight_is_still_received_after_the_session_starts_to_close() -> None:
    left, right = pair()
    left.ask_copies(IDS[:1])
    carry(left, right)
    right.send_copies([EntryCopy(IDS[0])])
    left.finish()
    assert Copied(EntryCopy(IDS[0]), last=True) in carry(right, left)


def test_the_negotiated_features_are_the_intersection_of_both_sides() -> None:
    left = SyncSession(NETWORK, {}, lambda _: SEQ_MAX, 6)
    right = SyncSession(NETWORK, {}, lambda _: SEQ_MAX, 3)
    assert carry(left, right) == [HelloReceived(2)]
