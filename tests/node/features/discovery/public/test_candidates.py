"""The ranking and the bounds of unverified provider records."""

from __future__ import annotations

from passby.node.features.discovery.public.candidates import (
    CANDIDATE_TTL_S,
    CANDIDATES_MAX,
    RETRY_MAX_S,
    Candidate,
    Candidates,
)
from passby.node.features.discovery.public.client import Record

REAL = Record("real", "/ip4/90.1.0.2/tcp/4411")
CELL = 1


def scattered(number: int, name: str = "false") -> list[Record]:
    return [
        Record(f"{name} {n}", f"/ip4/{20 + n // 250}.{n % 250}.0.9/tcp/1") for n in range(number)
    ]


def best(candidates: Candidates, now_s: float = 0) -> Candidate | None:
    return candidates.best(now_s, lambda candidate: bool(candidate.record.address))


def test_a_genuine_provider_record_ranks_above_a_flood_of_records_from_one_network():
    candidates = Candidates()
    crowd = [Record(f"false {n}", f"/ip4/20.0.{n % 250}.9/tcp/1") for n in range(1000)]
    candidates.add([*crowd, REAL], CELL, 0)
    assert best(candidates).record == REAL


def test_a_lone_new_provider_record_ranks_above_an_earlier_flood_even_after_failed_dials():
    candidates = Candidates()
    candidates.add(scattered(1000), CELL, 0)
    candidates.add([*scattered(1000), REAL], CELL, 0)
    for now_s in (0, 5, 35):
        assert best(candidates, now_s).record == REAL
        candidates.failed(best(candidates, now_s), now_s)
        assert best(candidates, now_s).record != REAL


def test_an_untried_record_on_a_crowded_relay_ranks_above_a_record_whose_dial_failed():
    candidates = Candidates()
    crowd = [Record(f"false {n}", REAL.address) for n in range(1000)]
    candidates.add([*scattered(1), REAL, *crowd], CELL, 0)
    candidates.failed(best(candidates), 0)
    assert best(candidates, RETRY_MAX_S).record == REAL


def test_floods_neither_grow_the_table_nor_evict_a_plausible_record():
    candidates = Candidates()
    candidates.add([REAL], CELL, 0)
    for wave in range(3):
        candidates.add(scattered(2000, f"wave {wave}"), CELL, wave)
    assert len(candidates) == CANDIDATES_MAX
    assert best(candidates).record == REAL
    candidates.failed(best(candidates), 0)
    assert len(candidates) == CANDIDATES_MAX


def test_finding_a_provider_record_again_does_not_reset_its_dial_backoff():
    candidates = Candidates()
    candidates.add([REAL], CELL, 0)
    candidate = best(candidates)
    for _attempt in range(20):
        candidates.failed(candidate, 0)
    candidates.add([REAL], CELL, 1)
    assert best(candidates, RETRY_MAX_S - 1) is None
    assert best(candidates, RETRY_MAX_S) is candidate


def test_a_record_expires_unless_a_lookup_repeats_it():
    candidates = Candidates()
    candidates.add([*scattered(3), REAL], CELL, 0)
    candidates.add([REAL], CELL, 10)
    candidates.expire(CANDIDATE_TTL_S + 1)
    assert len(candidates) == 1
