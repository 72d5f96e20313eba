"""Sync scopes, in which each side declares the cells and authors that it is interested in."""

from __future__ import annotations

import pytest
from tests.ledger.test_sync_changes import KEYS, NETWORK, Side, exchange, frames

from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Introduced, ListRead
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import SCOPES_MAX, SEQ_MAX
from passby.protocol.sync_messages import Feature, FrameKind, Hello, Scope, encode_message

HERE, THERE = 11, 22
OWN = [b"L" * 32, b"R" * 32]


class ScopedSide(Side):
    """One side of a session, with a scope and a table of each author's active cells."""

    def __init__(self, instance: bytes, scope: Scope | None) -> None:
        self.scope = scope
        self.spoken: dict[bytes, set[int]] = {}
        super().__init__(instance)

    def _session(self) -> SyncSession:
        return SyncSession(
            NETWORK,
            self.heads,
            lambda _: SEQ_MAX,
            changes=self.changes,
            heard=self.heard,
            scope=self.scope,
            spoken=lambda author: self.spoken.get(author, ()),
        )

    def rescope(self, scope: Scope) -> None:
        self.scope = scope
        self.session.rescope(scope)

    def mark_active(self, number: int, cell: int) -> None:
        """Make an author active in a cell, and notify the session."""
        author = KEYS[number].public
        self.spoken.setdefault(author, set()).add(cell)
        self.changes.note(author)
        self.session.local_changed(author)


def scope(own: bytes, *cells: int, authors: tuple[int, ...] = ()) -> Scope:
    return Scope(own, frozenset(cells), frozenset(KEYS[number].public for number in authors))


def pair(theirs: Scope | None) -> tuple[ScopedSide, ScopedSide]:
    """Return two sync peers. The first has four chains in each of two cells, and two in none."""
    left = ScopedSide(b"l" * 16, scope(OWN[0], HERE))
    right = ScopedSide(b"r" * 16, theirs)
    for number in range(10):
        left.write(KEYS[number])
        if number < 8:
            left.mark_active(number, HERE if number < 4 else THERE)
    return left, right


def stored_authors(side: Side) -> set[int]:
    return {number for number, key in enumerate(KEYS) if key.public in side.heads}


def test_a_peer_receives_only_the_chains_of_authors_active_in_its_cells() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    assert stored_authors(right) == {0, 1, 2, 3}
    assert Introduced(OWN[0]) in right.seen
    assert ListRead() in right.seen


def test_a_peer_receives_the_chains_named_in_its_scope_and_the_senders_own_chain() -> None:
    left, right = pair(scope(OWN[1], authors=(5, 8)))
    left.scope = scope(KEYS[9].public, HERE)
    left.connect()
    exchange(left, right)
    assert stored_authors(right) == {5, 8, 9}


@pytest.mark.parametrize("theirs", [None, Scope(OWN[1], None)], ids=["knows no scopes", "all"])
def test_a_peer_with_an_unrestricted_scope_receives_everything(theirs: Scope | None) -> None:
    left, right = pair(theirs)
    exchange(left, right)
    assert stored_authors(right) == set(range(10))


def test_no_head_is_announced_before_the_scope_is_received() -> None:
    left, _ = pair(None)
    first = encode_message(Hello(NETWORK, Feature.SCOPE))
    left.hear(first)
    assert {kind for kind, _ in frames(left.say())} == {FrameKind.HELLO, FrameKind.SCOPE}
    left.hear(encode_message(scope(OWN[1], THERE)))
    assert {kind for kind, _ in frames(left.say())} == {
        FrameKind.HEADS,
        FrameKind.LISTED,
        FrameKind.CHANGES,
    }


def test_an_author_that_becomes_active_in_a_peers_cell_is_announced() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    left.write(KEYS[4], 2)
    exchange(left, right)
    assert 4 not in stored_authors(right)
    left.mark_active(4, HERE)
    exchange(left, right)
    assert stored_authors(right) == {0, 1, 2, 3, 4}
    assert right.heads[KEYS[4].public].seq == 3


def test_a_scope_change_announces_only_the_newly_included_heads() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    named = left.named
    right.rescope(scope(OWN[1], HERE, authors=(8,)))
    exchange(left, right)
    assert stored_authors(right) == {0, 1, 2, 3, 8}
    right.rescope(scope(OWN[1], THERE))
    exchange(left, right)
    assert stored_authors(right) == {0, 1, 2, 3, 4, 5, 6, 7, 8}
    assert left.named == named + 1 + 4
    # Changing back does not repeat earlier announcements.
    right.rescope(scope(OWN[1], HERE, THERE))
    exchange(left, right)
    assert left.named == named + 5


def after_first_session(left: ScopedSide, right: ScopedSide) -> None:
    for side in (left, right):
        side.part()
    left.write(KEYS[0])
    left.write(KEYS[4])
    left.connect()
    right.connect()
    exchange(left, right)


def test_resuming_with_the_same_cells_announces_only_changes() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    after_first_session(left, right)
    assert left.named == 1
    assert right.heads[KEYS[0].public].seq == 2


def test_resuming_with_more_authors_also_announces_those_authors() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    right.scope = scope(OWN[1], HERE, authors=(8,))
    after_first_session(left, right)
    assert left.named == 2
    assert stored_authors(right) == {0, 1, 2, 3, 8}


@pytest.mark.parametrize("live", [True, False], ids=["in the session", "between two"])
def test_resuming_with_more_cells_announces_all_authors_in_them(*, live: bool) -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    wider = scope(OWN[1], HERE, THERE)
    if live:
        # Disconnect before the other side has received the new scope.
        right.rescope(wider)
        assert right.say()
        assert right.session.heard() is None
    right.scope = wider
    after_first_session(left, right)
    assert stored_authors(right) == set(range(8))


def test_a_peer_that_changes_its_scope_too_often_is_disconnected() -> None:
    left, _ = pair(None)
    left.hear(encode_message(Hello(NETWORK, Feature.SCOPE)))
    left.say()
    for number in range(SCOPES_MAX):
        left.hear(encode_message(scope(OWN[1], number)))
    with pytest.raises(RemoteError) as refused:
        left.hear(encode_message(scope(OWN[1], HERE)))
    assert refused.value.code is Code.FLOOD


def test_a_side_that_reaches_the_limit_of_scope_changes_ends_the_session() -> None:
    left, right = pair(scope(OWN[1], HERE))
    exchange(left, right)
    for number in range(SCOPES_MAX):
        right.rescope(scope(OWN[1], HERE, 100 + number))
        exchange(left, right)
    assert right.session.is_over
    assert left.session.is_over


def test_a_peer_that_changes_its_author_key_is_disconnected() -> None:
    left, _ = pair(None)
    left.hear(encode_message(Hello(NETWORK, Feature.SCOPE)))
    left.hear(encode_message(scope(OWN[1], HERE)))
    with pytest.raises(RemoteError) as refused:
        left.hear(encode_message(scope(OWN[0], HERE)))
    assert refused.value.code is Code.BAD_FIELD


def test_a_scope_is_ignored_unless_the_feature_was_negotiated() -> None:
    left, _ = pair(None)
    left.hear(encode_message(Hello(NETWORK)) + encode_message(scope(OWN[1], THERE)))
    assert not any(isinstance(event, Introduced) for event in left.seen)
    assert (
        sum(len(body) // 44 for kind, body in frames(left.say()) if kind == FrameKind.HEADS) == 10
    )
