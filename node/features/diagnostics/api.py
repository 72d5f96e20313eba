"""API routes for reporting and repairing the ledger and other corrupt files in the data directory.

The node starts even if some files are unreadable: it moves them aside and continues without them
(`node/home/corrupt_files.py`). This feature shows the user which files are affected, and lets them
restore or dismiss each one.
"""

from __future__ import annotations

from pathlib import PurePath
from typing import TYPE_CHECKING, Annotated, Final

from passby.node.api.ledger_types import LedgerCondition
from passby.node.feature import NodeFeature, route
from passby.node.features.diagnostics.responses import HomeFaults, LedgerStatus
from passby.node.parsing.json_value import SchemaOf
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service


LOOK_S: Final = 24 * 3600
"""Deprecated and unused. See `node.storage.self_repair.SCAN_EVERY_S`."""
_PROBLEMS_SHOWN_MAX: Final = 20


class DiagnosticsFeature(NodeFeature):
    """Reports corrupt files in the data directory, and restores them on request."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.data_directory import Home

        self._home = Home(node.home)
        self._self_repair = node.participant.self_repair
        node.health.checks["files"] = self._check_files
        node.health.notes.append(self._notes)

    @route("GET /v1/repairs")
    async def show(self) -> HomeFaults:
        """List the files in the data directory that the node cannot read."""
        return self._list_faults()

    @route("POST /v1/repairs")
    # a field of the API request
    async def decide(self, file: str, leave: bool = False) -> HomeFaults:  # noqa: FBT001, FBT002
        """Restore a file that was moved aside as corrupt, when the node next starts.

        Args:
            file: The file's current name.
            leave: If true, the node does not restore the file and stops reporting it.
        """
        from passby.node.home.atomic_files import unwritable
        from passby.node.home.corrupt_files import decide

        if not leave and PurePath(file).name.startswith("state.db."):
            raise RefusedError(
                _("Everything readable in this file has already been recovered."),
                _("To dismiss this notice: `passby node repair leave {file}`.", file=file),
            )
        try:
            decide(self._home.path, file, comes_back=not leave)
        except OSError as error:
            raise unwritable(self._home.path / file, error) from error
        return self._list_faults()

    @route("GET /v1/repairs/ledger")
    async def ledger_status(self) -> LedgerStatus:
        """Show the result of the node's own checks of the ledger."""
        from passby.node.storage.repair import describe

        repair = self._self_repair
        return {
            "state": repair.state.value,
            "problems": [describe(problem) for problem in repair.problems[:_PROBLEMS_SHOWN_MAX]],
            "scanning": repair.is_scanning,
            "scanned_ms": repair.scanned_ms,
            "repairs": repair.repairs,
            "started_ms": repair.started_ms,
        }

    @route("POST /v1/repairs/ledger")
    async def repair_ledger(
        self,
        rebuild: bool = False,  # noqa: FBT001, FBT002 - a field of the API request
        found: Annotated[str, SchemaOf(LedgerCondition)] = "ok",
    ) -> LedgerStatus:
        """Start a check of the whole ledger that repairs any damage, and respond immediately.

        Args:
            rebuild: If true and the ledger is damaged, the node rebuilds the database file instead.
                The API is unavailable meanwhile.
            found: The state that your own check of the file found. The node reports that state
                until its own check has ended.
        """
        from passby.ledger.damage_scan import LedgerState

        if found not in tuple(LedgerState):
            raise UsageError(_("`found` must be ok, incomplete or damaged."))
        if rebuild and (damage := self._ledger_damage()):
            self._self_repair.rebuild(damage[0])
        else:
            self._self_repair.report(LedgerState(found))
        return await self.ledger_status()

    def _ledger_damage(self) -> list[str]:
        from passby.ledger.damage_scan import LedgerState

        problems = self._self_repair.problems
        return [problem.text for problem in problems if problem.state is LedgerState.DAMAGED]

    def _list_faults(self) -> HomeFaults:
        from passby.node.features.diagnostics.corrupt_file_report import home_faults

        return {"faults": list(home_faults(self._home, self._ledger_damage()))}

    def _check_files(self) -> tuple[bool, str, str]:
        """Return the health check result: (all files readable, description, suggested fix)."""
        from passby.node.features.diagnostics.corrupt_file_report import check_files

        return check_files(self._home, [fault["file"] for fault in self._list_faults()["faults"]])

    def _notes(self) -> list[str]:
        if not (faults := self._list_faults()["faults"]):
            return []
        files = ", ".join(f"{fault['name']} ({fault['held']})" for fault in faults)
        return [
            _(
                "Your node could not use these files: {files}. For the effects and fixes,"
                " run `passby node repair list`.",
                files=files,
            )
        ]
