"""`passby doctor --repair`, for a running or a stopped node."""

from __future__ import annotations

import time
from contextlib import closing
from typing import TYPE_CHECKING, Any, Final

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.features.diagnostics.api import DiagnosticsFeature
from passby.node.home.rollback_guard import own_loss
from passby.protocol.errors import Exit, LocalError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Callable

    from passby.node.features.diagnostics.responses import LedgerStatus
    from passby.node.home.data_directory import Home

SENT_BACK: Final = "Keep the node running so that it can fetch the missing entries from your peers."
_POLL_S: Final = 0.2
_PEERS_WAIT_S: Final = 10
"""Seconds to wait for connected peers to return lost entries before reporting them as missing."""


def repair_ledger(session: Session) -> int:
    """Repair the ledger and print the result. The exit code is 1 if it is still damaged."""
    if session.home.daemon_pid() is not None:
        return _repair_running(session)
    return _repair_stopped(session)


def _repair_stopped(session: Session) -> int:
    from passby.ledger.damage_scan import LedgerState
    from passby.node.storage.repair import describe, repair_offline

    home = session.home
    with home.lock():
        repair = repair_offline(home.database_path)
    missing = [describe(problem) for problem in repair.remaining]
    if (loss := _own_loss(home)) is not None:
        missing.append(loss)
    if repair.damage is None:
        session.out({"mended": False}, lambda: _lines([], missing))
        return Exit.DONE
    session.note(clean(describe(repair.damage)))
    result: dict[str, Any] = {
        "mended": True,
        "damage": repair.damage.text,
        "kept": None if repair.rebuilt is None else str(repair.rebuilt.kept),
        "entries": repair.entries,
        "chains": repair.chains,
        "unreadable": 0 if repair.rebuilt is None else repair.rebuilt.salvaged.unreadable,
        "missing": missing,
    }
    entries = formatting.count(repair.entries, "entry", "entries")
    chains = formatting.count(repair.chains, "chain")
    done = [_("Repair complete: recovered {entries} in {chains}.", entries=entries, chains=chains)]
    if repair.rebuilt is not None:
        done.append(_("The damaged file was kept as {kept}.", kept=repair.rebuilt.kept))
    session.out(result, lambda: [*done, *map(_missing_line, missing), _(SENT_BACK)])
    is_damaged = any(problem.state is LedgerState.DAMAGED for problem in repair.remaining)
    return Exit.FAILED if is_damaged else Exit.DONE


def _own_loss(home: Home) -> str | None:
    from passby.ledger.reader_sqlite import SqliteReader

    if not home.database_path.exists():
        return None
    with closing(SqliteReader.open(home.database_path)) as reader:
        loss = own_loss(home, reader)
    return None if loss is None else loss.text


def _repair_running(session: Session) -> int:
    before = _status(session)
    _across_restart(session, lambda: session.call(DiagnosticsFeature.repair_ledger))
    status = _wait_for_scan(session)
    if status["state"] == "damaged":
        session.note(_("The ledger cannot be repaired in place, so the node rebuilds it."))
        _across_restart(
            session, lambda: session.call(DiagnosticsFeature.repair_ledger, rebuild=True)
        )
        status = _wait_for_scan(session)
    deadline_s = time.monotonic() + _PEERS_WAIT_S
    while (
        status["state"] == "incomplete"
        and admin_endpoints.get_status(session)["peers"]
        and time.monotonic() < deadline_s
    ):
        time.sleep(_POLL_S)
        status = _wait_for_scan(session)
    is_mended = (status["started_ms"], status["repairs"]) != (
        before["started_ms"],
        before["repairs"],
    )
    missing = list(status["problems"])
    if (loss := _own_loss(session.home)) is not None:
        missing.append(loss)
    done = [_("The ledger has been repaired.")] if is_mended else []
    if status["state"] == "damaged":
        session.out({"mended": False, **status}, lambda: list(map(clean, status["problems"])))
        return Exit.FAILED
    session.out({"mended": is_mended, **status}, lambda: _lines(done, missing))
    return Exit.DONE


def _wait_for_scan(session: Session) -> LedgerStatus:
    """Wait until the node has finished its scan, including the restart after a rebuild."""
    while (status := _status(session))["scanning"]:
        time.sleep(_POLL_S)
    return status


def _status(session: Session) -> LedgerStatus:
    return _across_restart(session, lambda: session.call(DiagnosticsFeature.ledger_status))


def _across_restart(session: Session, request: Callable[[], LedgerStatus]) -> LedgerStatus:
    """Repeat a request until it is answered. A rebuild restarts the node, possibly mid-request."""
    while True:
        try:
            return request()
        except LocalError as error:
            if session.home.daemon_pid() is None or not _is_restart(error):
                raise
        time.sleep(_POLL_S)


def _is_restart(error: LocalError) -> bool:
    from passby.node.api.client import BrokenOffError
    from passby.protocol.errors import NotRunningError

    return isinstance(error, BrokenOffError | NotRunningError)


def _lines(done: list[str], missing: list[str]) -> list[str]:
    if missing:
        return [*done, *map(_missing_line, missing), _(SENT_BACK)]
    return done or [_("The ledger is healthy. Nothing was changed.")]


def _missing_line(text: str) -> str:
    return _("This can only be restored from a neighbour's node: {problem}.", problem=clean(text))
