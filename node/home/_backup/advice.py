"""Tells the user what a backup lacks, and when a new one would be worse than the last."""

from __future__ import annotations

from collections.abc import Iterable

from passby.node.home import _state_recovery
from passby.node.home._backup import parts
from passby.node.home._state import catalogue, database
from passby.node.home._state.collection import Scope
from passby.node.home.corrupt_files import all_aside
from passby.node.home.data_directory import Home
from passby.node.manifest import manifests
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _


def left_out(files: Iterable[tuple[str, bytes]]) -> list[str]:
    """Return a sentence about what a backup with these files lacks, or [] if it is complete."""
    if (notes := parts.notes_in(files)) is None:
        return [
            _(
                "This backup is from an earlier version. It has no photos, pending reviews or"
                " community services, and trades are incomplete until your neighbours connect."
            )
        ]
    what = parts.describe(notes.left_out)
    return [_("The backup had no room for: {what}.", what=what)] if what else []


def set_up_again(files: Iterable[tuple[str, bytes]]) -> list[str]:
    """Return the user's tasks after restoring a backup with these files."""
    notes = parts.notes_in(files) or parts.Notes(in_use=("passes", "phones", "position_tokens"))
    tasks = {
        **{
            name: _(collection.after_restore)
            for name, collection in catalogue.COLLECTIONS.items()
            if collection.after_restore
        },
        "vouches": _(
            "Join your neighbours with a new invite, so that they trust this device and store its"
            " backups."
        ),
        "guests": _("Invite your guests again. Each of them restores their own backup."),
        "witness": _("Send your new witness key to everyone who has it in their witness policy."),
    }
    return [task for name, task in tasks.items() if name in notes.in_use]


def unresolved_damage(home: Home) -> list[str]:
    """Return the damaged files with user data that the user has neither repaired nor dismissed."""
    databases = home.things_path, home.makers_path, home.series_path
    backed_up = {
        *(collection.file_name for collection in catalogue.user_data()),
        *(
            path.name
            for path in (*databases, home.pictures_path, home.stock_path, home.garage_path)
        ),
        *(name for manifest in manifests() for name in manifest.backup_files),
    }
    aside = all_aside(home.path)
    if aside and any(lost.scope is Scope.USER for lost in _state_recovery.losses(home.path)):
        backed_up.add(database.NAME)
    damaged = [file.path.name for file in aside if file.name in backed_up]
    # The node does not set aside the files that the user edits, and backs them up as they are.
    for path in (home.rules_path, home.policy_path):
        try:
            path.open("rb").close()
        except OSError:
            damaged += [path.name] * (path.exists() or path.is_symlink())
    return damaged


def paused_by_damage(home: Home) -> str:
    """Return why the last backup must not be replaced, or "" if it may be."""
    try:
        damaged = unresolved_damage(home)
    except LocalError as error:
        return error.message
    if damaged:
        return _(
            "Backups are paused to protect your last good one, until you repair or dismiss {file}.",
            file=damaged[0],
        )
    return ""
