"""Lists the unreadable files in the data directory, with their impact and a suggested fix."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from passby.node.features.diagnostics import _salvage_report
from passby.node.features.diagnostics.responses import HomeFault
from passby.node.home._state import catalogue as _catalogue
from passby.node.home.corrupt_files import FileAside, all_aside, files_aside
from passby.node.home.data_directory import Home
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.node.trade.automation_rules import read_rules
from passby.node.trust.witness_policy_file import PolicyFile
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _

_TABLES: Final = tables(__file__)
_CONTENTS: Final = lines_of(_TABLES["held"]) | {
    collection.file_name: collection.description for collection in _catalogue.COLLECTIONS.values()
}
_IMPACTS: Final = lines_of(_TABLES["means"]) | {
    collection.file_name: collection.if_lost for collection in _catalogue.COLLECTIONS.values()
}
_NEVER_RESTORE: Final = frozenset({"head.guard", "witness.guard", "keys/witness.key", "state.db"})
"""Files not to restore: stale state could make the node sign twice, or has been salvaged."""


def home_faults(home: Home, wrong_in_ledger: Sequence[str]) -> Iterator[HomeFault]:
    """Yield a description of each file in the data directory that is known to be unreadable.

    Files that are still in place come first: the ledger, the settings, the witness policy and the
    rules. Those moved aside as corrupt follow, oldest first. `wrong_in_ledger` lists the errors
    from the last integrity check of the ledger.
    """
    if wrong_in_ledger:
        yield _in_place_fault(
            home.database_path,
            _(_CONTENTS["passby.db"]),
            _("Part of the file is unreadable: {what}", what=wrong_in_ledger[0]),
            _("Repair it with `passby doctor --repair`."),
        )
    for path, load, contents, impact in (
        (
            home.config_path,
            home.chosen,
            _("your settings"),
            _("Your node is using the last working settings:"),
        ),
        (
            home.policy_path,
            PolicyFile(home.policy_path),
            _("your witness policy"),
            _("No trades will be confirmed until the file is fixed:"),
        ),
        (
            home.rules_path,
            partial(read_rules, home.rules_path),
            _("your rules"),
            _("All rules are disabled until the file is fixed:"),
        ),
    ):
        try:
            load()
        except ConfigError as error:
            yield _in_place_fault(path, contents, f"{impact} {error.message}", error.hint)
    for quarantined in _unresolved_files(home):
        file = str(quarantined.path.relative_to(home.path))
        yield {
            "file": file,
            "name": quarantined.name,
            "held": _(_CONTENTS.get(quarantined.name) or "some of your data"),
            "means": _salvage_report.impact(home, quarantined)
            or _(_IMPACTS.get(quarantined.name) or "Your node starts over with an empty file."),
            "mend": _("To dismiss this notice: `passby node repair leave {file}`.", file=file)
            if quarantined.name in _NEVER_RESTORE
            else _(
                "To use the file again after fixing it: `passby node repair back {file}`."
                " To continue"
                " without it:"
                " `passby node repair leave {file}`.",
                file=file,
            ),
            "since_ms": quarantined.at_ms,
        }


def check_files(home: Home, unreadable: Sequence[str] | None = None) -> tuple[bool, str, str]:
    """Return the result of `doctor`'s file check as (ok, detail, suggested fix).

    `unreadable` names the files with a problem. The default is those that were moved aside.
    """
    if unreadable is None:
        unreadable = [str(file.path.relative_to(home.path)) for file in _unresolved_files(home)]
    if unreadable:
        detail = _("unreadable: {names}", names=", ".join(unreadable))
        return False, detail, _("`passby node repair list`")
    if replaced := files_aside(home.database_path):
        detail = _(
            "all readable; the ledger was rebuilt, and the damaged file was kept as {name}",
            name=replaced[-1].name,
        )
        return True, detail, ""
    return True, _("all readable"), ""


def _unresolved_files(home: Home) -> list[FileAside]:
    """Return the files that were moved aside and need a decision from the user.

    A ledger that was replaced by a rebuild needs none. The ledger checks report on the new one.
    """
    return [file for file in all_aside(home.path) if file.name != home.database_path.name]


def _in_place_fault(path: Path, contents: str, impact: str, fix: str) -> HomeFault:
    return {
        "file": path.name,
        "name": path.name,
        "held": contents,
        "means": impact,
        "mend": fix,
        "since_ms": None,
    }
