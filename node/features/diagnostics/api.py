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
        self._wrong_in_ledger: list[str] = []
        node.tasks["the look at the ledger"] = self._look_at_ledger
        node.health.checks["files"] = self._check
        node.health.notes.append(self._notes)

    @route("GET /v1/repairs")
    async def show(self) -> HomeFaults:
        """Show which files of your home cannot be read."""
        return self._found()

    @route("POST /v1/repairs")
    # a field of the API request
    async def decide(self, file: str, leave: bool = False) -> HomeFaults:  # noqa: FBT001, FBT002
        """Restore a quarantined file at the next start or, with `leave`, stop reporting it."""
        from passby.node.home.atomic_files import unwritable
        from passby.node.home.corrupt_files import decide

        try:
            decide(self._home.path, file, comes_back=not leave)
        except OSError as error:
            raise unwritable(self._home.path / file, error) from error
        return self._found()

    async def _look_at_ledger(self) -> None:
        """Scan the database for corruption daily, to find it in parts that are rarely read."""
        import trio

        from passby.node.storage.upgrade import wrong_in

        while True:
            self._wrong_in_ledger = await trio.to_thread.run_sync(
                wrong_in, self._home.database_path, abandon_on_cancel=True
            )
            await trio.sleep(LOOK_S)

    def _found(self) -> HomeFaults:
        from passby.node.features.diagnostics.file_checks import home_faults

        return {"faults": list(home_faults(self._home, self._wrong_in_ledger))}

    def _check(self) -> tuple[bool, str, str]:
        """Return the health check result: (all files readable, description, suggested fix)."""
        found = self._found()["faults"]
        if not found:
            return True, _("all can be read"), ""
        names = ", ".join(one["file"] for one in found)
        return False, _("cannot be read: {names}", names=names), _("`passby repair list`")

    def _notes(self) -> list[str]:
        if not (found := self._found()["faults"]):
            return []
        files = ", ".join(f"{one['name']} ({one['held']})" for one in found)
        return [
            _(
                "Your node runs without what it cannot read: {files}. What helps:"
                " `passby repair list`",
                files=files,
            )
        ]
