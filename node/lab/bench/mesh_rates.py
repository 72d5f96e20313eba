"""The signature limit of a mesh, and the search for the highest rate that a mesh sustains.

If every receiver verifies every entry, a machine can carry at most `cores / (receivers * time of
one check)` entries a second. Figures relative to this limit can be compared between machines, and
between runs on a virtual machine whose speed varies.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Mapping, Sequence
from typing import Any, Final

from nacl.bindings import crypto_sign, crypto_sign_open, crypto_sign_seed_keypair

from passby.node.lab.bench.harness import as_us

SHARE_STEP: Final = 0.05
"""Resolution of the search, as a share of the signature limit."""
_STEPS_PER_JUMP: Final = 4
"""A gap of four steps takes two more loads to bisect."""
_CHECKS: Final = 1000
_MESSAGE_BYTES: Final = 200


def signature_check_s() -> float:
    """Measure one Ed25519 verification by libsodium, and return the median time in seconds."""
    public, secret = crypto_sign_seed_keypair(bytes(32))
    times_s = []
    for signed in [crypto_sign(n.to_bytes(_MESSAGE_BYTES), secret) for n in range(_CHECKS)]:
        started_s = time.perf_counter()
        crypto_sign_open(signed, public)
        times_s.append(time.perf_counter() - started_s)
    return statistics.median(times_s)


def signature_limit_per_s(nodes: int, cores: int, check_s: float) -> float:
    """Return the entry rate at which verifying each delivery would occupy all cores."""
    return cores / ((nodes - 1) * check_s)


def ratios(load: Mapping[str, Any], nodes: int, cores: int, check_s: float) -> dict[str, float]:
    """Express a result of `mesh_harness.outcome` in units of one signature check.

    Only completed deliveries count towards `share_of_limit`. `checks_per_delivery` is left out if
    nothing was delivered.
    """
    limit_per_s = signature_limit_per_s(nodes, cores, check_s)
    figures = {
        "signature_check_us": as_us(check_s),
        "signature_limit_per_s": round(limit_per_s),
        "share_of_limit": round(load["entries_per_s"] * load["delivery"] / limit_per_s, 3),
    }
    if "cpu_us_per_delivery" in load:
        figures["checks_per_delivery"] = round(load["cpu_us_per_delivery"] / 1e6 / check_s, 2)
    return figures


def next_rate(
    attempts: Sequence[tuple[float, bool]],
    first_per_s: Sequence[float],
    limit_per_s: float,
    failures_max: int,
) -> float | None:
    """Return the next rate to try, or None when the search has finished.

    The search tries `first_per_s`, raises the rate in jumps until a load fails, and bisects the gap
    down to `SHARE_STEP` of the limit (or a quarter of the rate, if that is less). It then retries
    the lowest failed rate, because other processes may briefly have taken over the CPU.

    Args:
        attempts: each rate tried so far, and whether it was sustained.
        first_per_s: the ascending rates to start with.
        limit_per_s: the signature limit.
        failures_max: how many loads above the best sustained rate must fail to end the search.
    """
    best = max((rate for rate, sustained in attempts if sustained), default=0)
    failed = [rate for rate, _sustained in attempts if rate > best]
    step = max(1, round(SHARE_STEP * limit_per_s))
    if not failed:
        jump = min(best, _STEPS_PER_JUMP * step)
        return next((rate for rate in first_per_s if rate > best), best + jump)
    if best and min(failed) - best > min(step, max(1, best / _STEPS_PER_JUMP)):
        return (best + min(failed)) // 2
    return min(failed) if len(failed) < failures_max else None
