"""Peers receive only noised search counts per category."""

from __future__ import annotations

from collections import Counter

import pytest
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.geo.lexicon.classify import listed_categories
from passby.node.features.learning import search_counts as search_pool
from passby.node.features.learning.search_counts import (
    POOL_HOMES_MIN,
    SEASON_DAYS,
    OwnSearches,
    SearchPool,
    encode_searches,
    parse_searches,
    season_at,
)
from passby.node.features.learning.training_data import DAY_MS
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.market.name_classifier import NameClassifier
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SigningKey

KEY = SigningKey(bytes(range(32)))
SECRETS = ("teddy bear", "cordless drill")


class Clock:
    def __init__(self) -> None:
        self.ms = 20_000 * DAY_MS

    def __call__(self) -> int:
        return self.ms


def own_searches(clock: Clock, key: SigningKey = KEY) -> OwnSearches:
    draws = iter(range(1, 99))
    return OwnSearches(
        None,
        key,
        NameClassifier(),
        listed_categories,
        clock,
        lambda size: bytes([next(draws)]) * size,
    )


def test_search_counts_are_shared_only_after_their_period_ends_and_with_unchanging_noise() -> None:
    clock = Clock()
    own = own_searches(clock)
    for _ in range(40):
        own.note("cordless drill")
    own.note("xyzzy")
    assert own.counts == {"tools": 40}
    assert own.told() == b""
    clock.ms += SEASON_DAYS * DAY_MS
    told = own.told()
    said = parse_searches(told)
    assert said.season == season_at(clock()) - 1
    assert said.counts.keys() == set(listed_categories())
    assert 10 < said.counts["tools"] < 40  # clipped and noised
    assert own.told() == told
    assert own.counts == {}
    clock.ms += 2 * SEASON_DAYS * DAY_MS
    assert own.told() == b""  # the counting period is now too old to share


@pytest.mark.slow
async def test_peers_learn_the_searched_categories_but_no_search_terms(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sent = bytearray()
    send = MemoryStream.send_all

    async def noting(stream: MemoryStream, data: bytes) -> None:
        sent.extend(data)
        await send(stream, data)

    monkeypatch.setattr(MemoryStream, "send_all", noting)
    clock = Clock()
    async with street(MemoryNetworkFactory()) as lane:
        homes = await lane.start_connected(*"abcdefg")
        pools = []
        for home in homes:
            # The last node reports under another identity, as a Sybil attacker would.
            own = own_searches(
                clock, home.participant.identity.key if home is not homes[-1] else KEY
            )
            whose = home.participant.peer_identities
            pools.append(SearchPool(None, home.participant.network, own.told, clock, whose.of))
            for text in SECRETS * 12:
                own.note(text)
        clock.ms += SEASON_DAYS * DAY_MS
        await homes[0].participant.peer_identities.look()
        await pools[0].ask()
        wanted = pools[0].wanted()
        monkeypatch.setattr(search_pool, "POOL_HOMES_MIN", POOL_HOMES_MIN + 1)
        assert pools[0].wanted() == {}  # one of the six other reports has a false identity
    assert {name for name, _ in Counter(wanted).most_common(2)} == {"tools", "toys"}
    assert b"tools" in sent
    assert not any(word.encode() in sent for text in SECRETS for word in text.split())


def test_a_malformed_or_altered_report_is_refused() -> None:
    whole = encode_searches(KEY, 230, {"tools": 3, "baby": -1})
    assert parse_searches(whole).counts == {"baby": -1, "tools": 3}
    too_much = encode_searches(KEY, 230, {"tools": 10**6})
    too_late = encode_searches(KEY, 2**16, {})
    altered = whole[:5] + bytes([whole[5] ^ 1]) + whole[6:]
    bad = [b"", whole[:-1], whole + b"\0", altered, too_much, too_late]
    for data in bad:
        with pytest.raises(RemoteError):
            parse_searches(data)
