"""Redials and hostile peers cannot flood the log."""

from __future__ import annotations

import logging

from passby.node.daemon.log_rate_limit import CALL_BURST, PEER_BURST, PEER_INTERVAL_S, LogRateLimit


def _record(peer: str, cause: str = "refused", line: int = 1) -> logging.LogRecord:
    return logging.makeLogRecord({"lineno": line, "peer": peer, "cause": cause})


def test_a_repeated_record_is_suppressed_and_counted_without_hiding_others() -> None:
    limit = LogRateLimit()
    assert sum(limit.admit(_record("a"), 0) for _ in range(1000)) == PEER_BURST
    assert limit.admit(_record("a", "timeout"), 0)
    assert limit.admit(_record("b"), 0)
    later = _record("a")
    assert limit.admit(later, PEER_INTERVAL_S + 1)
    assert vars(later)["suppressed"] == 1000 - PEER_BURST


def test_varying_the_peer_id_does_not_bypass_the_log_rate_limit() -> None:
    limit = LogRateLimit()
    assert sum(limit.admit(_record(str(peer)), 0) for peer in range(10_000)) == CALL_BURST
    assert limit.admit(_record("a", line=2), 0)
