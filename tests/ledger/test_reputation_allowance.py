"""Storage quotas passed on by vouches, and their resistance to Sybil attacks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.ledger.limits import UNVOUCHED_ENTRIES, VOUCHED_ENTRIES, VOUCHES_MAX
from passby.ledger.reputation import TRUST_DEPTH, shares, standing_vouches

ME = b"me"


def key(number: int) -> bytes:
    return b"%06d" % number


def compute_quotas(
    vouches: Mapping[bytes, Sequence[bytes]],
    trusted: Sequence[bytes] = (),
    frozen: Sequence[bytes] = (),
) -> Mapping[bytes, int]:
    return shares([ME], trusted, lambda author: vouches.get(author, ()), lambda a: a in frozen)


def test_a_directly_vouched_author_gets_the_full_quota() -> None:
    found = compute_quotas({ME: [b"ann", b"ben"]}, [b"cleo"])
    assert found == dict.fromkeys((b"ann", b"ben", b"cleo"), VOUCHED_ENTRIES)


def test_a_voucher_passes_on_half_its_quota_in_equal_shares() -> None:
    found = compute_quotas({ME: [b"ann"], b"ann": [b"ben", b"cleo"], b"ben": [b"dirk"]})
    assert found[b"ben"] == found[b"cleo"] == VOUCHED_ENTRIES // 4
    assert found[b"dirk"] == VOUCHED_ENTRIES // 8


def test_an_author_with_several_vouchers_gets_only_one_quota_share_from_the_nearest() -> None:
    found = compute_quotas(
        {ME: [b"ann", b"ben"], b"ann": [b"dirk", b"ben"], b"ben": [b"dirk"], b"dirk": [b"ann"]}
    )
    assert found[b"ben"] == VOUCHED_ENTRIES
    assert found[b"dirk"] == VOUCHED_ENTRIES // 2


def test_vouches_propagate_only_to_the_maximum_depth() -> None:
    line = {ME: [key(1)]} | {key(n): [key(n + 1)] for n in range(1, 9)}
    assert set(compute_quotas(line)) == {key(n) for n in range(1, TRUST_DEPTH + 1)}


def test_a_proven_cheater_keeps_its_quota_but_its_vouches_are_ignored() -> None:
    vouches = {ME: [b"ann"], b"ann": [b"ben"], b"ben": [b"cleo"]}
    assert b"cleo" in compute_quotas(vouches)
    assert set(compute_quotas(vouches, frozen=[b"ann"])) == {b"ann"}
    assert set(compute_quotas(vouches, frozen=[b"ben"])) == {b"ann", b"ben"}


def test_own_devices_have_no_quota_even_if_vouched_for() -> None:
    assert compute_quotas({ME: [b"ann"], b"ann": [ME]}) == {b"ann": VOUCHED_ENTRIES}


def test_a_withdrawn_vouch_does_not_count_until_it_is_given_again() -> None:
    given = [(b"ann", True), (b"ben", True), (b"ann", False)]
    assert standing_vouches(given) == [b"ben"]
    assert standing_vouches([*given, (b"ann", True)]) == [b"ben", b"ann"]


@given(st.integers(1, 3 * VOUCHES_MAX))
def test_the_sybil_keys_that_an_attacker_vouches_for_share_at_most_half_of_its_quota(
    keys: int,
) -> None:
    sybils = [key(n) for n in range(keys)]
    found = compute_quotas({ME: [b"liar"], b"liar": sybils})
    assert sum(found.get(sybil, 0) for sybil in sybils) <= VOUCHED_ENTRIES // 2


@pytest.mark.slow
@given(st.dictionaries(st.integers(0, 40), st.lists(st.integers(0, 40), max_size=40), max_size=41))
def test_sybils_that_vouch_for_each_other_get_less_total_quota_than_the_attacker(
    behind: dict[int, list[int]],
) -> None:
    vouches = {ME: [b"liar"], b"liar": [key(n) for n in behind]}
    for voucher, vouchees in behind.items():
        vouches[key(voucher)] = [key(n) for n in dict.fromkeys(vouchees)]
    found = dict(compute_quotas(vouches))
    assert found.pop(b"liar") == VOUCHED_ENTRIES
    assert sum(found.values()) < VOUCHED_ENTRIES
    assert all(share > UNVOUCHED_ENTRIES for share in found.values())


@given(st.integers(0, 2**20))
def test_vouching_for_more_authors_never_increases_a_share(seed: int) -> None:
    few, many = 1 + seed % 50, 1 + seed % 2000
    alone = compute_quotas({ME: [b"ann"], b"ann": [key(n) for n in range(few)]})
    crowd = compute_quotas({ME: [b"ann"], b"ann": [key(n) for n in range(max(few, many))]})
    assert crowd.get(key(0), 0) <= alone[key(0)]
