"""Explains what damage to the private state has cost the user."""

from __future__ import annotations

from typing import Final

from passby.node.home import _state_files, _state_recovery
from passby.node.home._state import catalogue, database
from passby.node.home._state.collection import Scope
from passby.node.home.corrupt_files import FileAside
from passby.node.home.data_directory import Home
from passby.node.parsing.times import local_zone, show_moment
from passby.protocol.i18n import gettext as _

_NAMED_MAX: Final = 5
"""Maximum number of collections that are listed by name."""


def impact(home: Home, file: FileAside) -> str:
    """Return the consequences of setting a file aside, or "" if the standard text applies."""
    if file.name == database.NAME:
        return _after_salvage(home)
    collection = catalogue.in_file(file.name)
    if collection and database.is_in(home.path) and _state_files.read(file.path, collection)[1]:
        return _(
            "This file is intact. An older version of passby may have written it. Using it would"
            " replace the data that you have now."
        )
    return ""


def _after_salvage(home: Home) -> str:
    losses = _state_recovery.losses(home.path)
    by_copy_time: dict[int, list[str]] = {}
    for collection, copied_ms in losses.items():
        if collection.scope is Scope.USER:
            by_copy_time.setdefault(copied_ms, []).append(_(collection.description))
    sentences = []
    for copied_ms, names in by_copy_time.items():
        what = (
            ", ".join(names)
            if len(names) <= _NAMED_MAX
            else _("your messages, alerts and other private data")
        )
        when = show_moment(copied_ms, local_zone())
        sentences.append(
            _(
                "Recovered from a copy made on {when}: {what}. Later changes may be missing.",
                when=when,
                what=what,
            )
            if copied_ms
            else _(
                "Could not recover {what}. Restore a backup in the web app, or into a new data"
                " directory with `passby device restore`.",
                what=what,
            )
        )
    tasks = [lost.after_restore for lost in losses if not lost.may_roll_back]
    tasks += [lost.if_lost for lost in losses if lost.name == "taken"]
    sentences = sentences or [_("All your data was recovered.")]
    return " ".join([*sentences, *map(_, filter(None, tasks))])
