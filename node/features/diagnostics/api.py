"""API routes for reporting and restoring corrupt files in the data directory.

The node starts even if some files are unreadable: it moves them aside and continues without them
(`node/home/corrupt_files.py`). This feature shows the user which files are affected, and lets them
restore or dismiss each one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.diagnostics.responses import HomeFaults


LOOK_S: Final = 24 * 3600
"""Seconds between full scans of the ledger database for corruption."""


class DiagnosticsFeature(NodeFeature):
    """Reports corrupt files in the data directory, and restores them on request."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.data_directory import Home

        self._home = Home(node.home)
        self._ledger_errors: list[str] = []
        node.tasks["the look at the ledger"] = self._scan_ledger
        node.health.checks["files"] = self._check_files
        node.health.notes.append(self._notes)

    @route("GET /v1/repairs")
    async def show(self) -> HomeFaults:
        """Show which files of your home cannot be read."""
        return self._list_faults()

    @route("POST /v1/repairs")
    # a field of the API request
    async def decide(self, file: str, leave: bool = False) -> HomeFaults:  # noqa: FBT001, FBT002
        """Restore a file that was moved aside as corrupt, at the next start.

        With `leave`, only stop reporting the file.
        """
        from passby.node.home.atomic_files import unwritable
        from passby.node.home.corrupt_files import decide

        try:
            decide(self._home.path, file, comes_back=not leave)
        except OSError as error:
            raise unwritable(self._home.path / file, error) from error
        return self._list_faults()

    async def _scan_ledger(self) -> None:
        """Scan the database for corruption daily, to find it in parts that are rarely read."""
        import trio

        from passby.node.storage.repair import integrity_problems

        while True:
            self._ledger_errors = await trio.to_thread.run_sync(
                integrity_problems, self._home.database_path, abandon_on_cancel=True
            )
            await trio.sleep(LOOK_S)

    def _list_faults(self) -> HomeFaults:
        from passby.node.features.diagnostics.corrupt_file_report import home_faults

        return {"faults": list(home_faults(self._home, self._ledger_errors))}

    def _check_files(self) -> tuple[bool, str, str]:
        """Return the health check result: (all files readable, description, suggested fix)."""
        faults = self._list_faults()["faults"]
        if not faults:
            return True, _("all can be read"), ""
        names = ", ".join(fault["file"] for fault in faults)
        return False, _("cannot be read: {names}", names=names), _("`passby repair list`")

    def _notes(self) -> list[str]:
        if not (faults := self._list_faults()["faults"]):
            return []
        files = ", ".join(f"{fault['name']} ({fault['held']})" for fault in faults)
        return [
            _(
                "Your node runs without what it cannot read: {files}. What helps:"
                " `passby repair list`",
                files=files,
            )
        ]
