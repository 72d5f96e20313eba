"""Trust derived from settled trades: how it propagates, and the evidence shown for it."""

from __future__ import annotations

from collections.abc import Sequence

from passby.ledger.reputation import (
    WHOLE,
    Dealing,
    Dealings,
    GivenKind,
    Rated,
    TrustView,
    by_kind,
    reputation,
    view,
)

ME = b"me".ljust(32)
HOUR_MS = 3_600_000


def key(name: str) -> bytes:
    return name.encode().ljust(32)


def settled_trades(*pairs: tuple[str, str]) -> Dealings:
    found = Dealings()
    for number, (giver, receiver) in enumerate(pairs):
        trade = number.to_bytes(32, "big")
        found.note(trade, [Dealing(trade, number * HOUR_MS, key(giver), key(receiver))])
    return found


def reputation_view(
    dealings: Dealings,
    vouches: dict[str, Sequence[str]] | None = None,
    false: Sequence[str] = (),
) -> TrustView:
    given = {key(name): [key(other) for other in to] for name, to in (vouches or {}).items()}
    return view(
        {ME},
        dealings,
        lambda author: given.get(author, []),
        lambda author: author in map(key, false),
    )


def test_a_direct_trade_partner_has_full_trust_and_their_partner_has_an_eighth() -> None:
    trust = reputation_view(settled_trades(("me", "ben"), ("ben", "cleo"))).trust
    assert trust[key("ben")] == WHOLE
    # The direct partner passes on half of his trust, split between his two partners. It is halved
    # again because there is only one path.
    assert trust[key("cleo")] == WHOLE // 8


def test_a_second_trade_with_the_same_person_does_not_change_trust() -> None:
    once = reputation_view(settled_trades(("me", "ben"), ("ben", "cleo")))
    often = reputation_view(
        settled_trades(("me", "ben"), ("ben", "cleo"), ("ben", "cleo"), ("me", "ben"))
    )
    assert once == often


def test_two_trust_paths_give_more_than_twice_the_trust_of_one() -> None:
    one = reputation_view(settled_trades(("me", "ben"), ("me", "ann"), ("ben", "cleo")))
    two = reputation_view(
        settled_trades(("me", "ben"), ("me", "ann"), ("ben", "cleo"), ("ann", "cleo"))
    )
    assert two.trust[key("cleo")] == 4 * one.trust[key("cleo")]


def test_a_vouch_gives_trust_to_a_user_who_has_traded_and_to_their_partners_only() -> None:
    dealings = settled_trades(("ben", "cleo"))
    assert reputation_view(dealings).trust == {}
    found = reputation_view(dealings, {"me": ["ben", "dora"]})
    assert found.trust.keys() == {key("ben"), key("cleo")}
    assert found.trust[key("ben")] == WHOLE > found.trust[key("cleo")] > 0
    assert found.steps == {key("ben"): 1, key("dora"): 1, key("cleo"): 2}


def test_a_proven_cheater_has_no_trust_and_passes_none_on() -> None:
    found = reputation_view(settled_trades(("me", "ben"), ("ben", "cleo")), false=["ben"])
    assert found == TrustView()


def test_a_user_who_traded_only_with_strangers_has_partners_but_no_trust() -> None:
    dealings = settled_trades(("x", "y"))
    found = reputation(key("x"), dealings, reputation_view(dealings))
    assert (found.trust, found.steps) == (0, None)
    assert [partner.author for partner in found.partners] == [key("y")]


def test_a_users_reputation_lists_trade_partners_with_trade_counts_and_dates() -> None:
    dealings = settled_trades(("ben", "cleo"), ("me", "ben"), ("cleo", "ben"))
    found = reputation(key("ben"), dealings, reputation_view(dealings))
    assert {p.author: (p.trades, p.first_ms, p.last_ms) for p in found.partners} == {
        key("cleo"): (2, 0, 2 * HOUR_MS),
        ME: (1, HOUR_MS, HOUR_MS),
    }


def test_a_trade_that_is_no_longer_settled_stops_counting() -> None:
    dealings = settled_trades(("me", "ben"))
    assert dealings.note(bytes(32), [])
    assert not dealings.note(bytes(32), [])
    assert reputation_view(dealings) == TrustView()
    assert len(dealings) == 0


def test_trades_are_summarised_by_category_with_their_average_rating() -> None:
    kinds = {b"a": ["tools"], b"b": ["tools", "food"], b"c": []}
    ratings = [Rated(ME, b"a", 5, WHOLE), Rated(ME, b"b", 3, WHOLE), Rated(key("x"), b"b", 1, 0)]
    assert by_kind(kinds, ratings, kinds.__getitem__) == [
        GivenKind("tools", 2, 4000),
        GivenKind("food", 1, 3000),
    ]
