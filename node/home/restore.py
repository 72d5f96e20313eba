"""A home that is in use makes way for one from a backup; nothing of it is thrown away.

    HOME/restoring/half/     the new home while it is made; whatever is left of it means nothing
                   new/      it is whole: the node's next start takes it
                   old/      what the home held
                   coming/   all has left the home, and the new one moves in
         replaced-DATE/      `old` at the end: a home that `--home` opens

The folder itself stays where it is, since it may be mounted, and holds the lock. A crash at any
point is safe: each start goes on where the last one stopped, before it reads anything else.
"""

from __future__ import annotations

import shutil
import time
from contextlib import suppress
from dataclasses import replace
from typing import Final

import msgspec

from passby.node.home.atomic_files import sync_folder, unwritable
from passby.node.home.backup import FORMER_BOXES_MAX, Backup
from passby.node.home.corrupt_files import rename_numbered
from passby.node.home.data_directory import Home
from passby.protocol.keys import Certificate, SigningKey

_WORK: Final = "restoring"
_ASIDE: Final = "replaced-"
_OF_THE_MACHINE: Final = (
    *("listen", "mdns", "ports", "notify", "page", "page_home", "page_link", "guests"),
    *("certificate", "certificate_key", "guests_link", "guests_open", "metrics"),
    *("notify_command", "stock_folder"),
)
"""Settings that stay as they are: the browser that has asked for all this must find its pages, and
no page may have the machine open a port, read a folder or run a program."""


def prepare(home: Home, backup: Backup, root: SigningKey, now_ms: int, unwritten: str) -> Home:
    """Make the home that takes the place of `home` at its next start; return it.

    The arguments are those of `Backup.restore`, and so are the errors.
    """
    here = home.config()
    kept = {key: getattr(here, key) for key in _OF_THE_MACHINE}
    backup = replace(backup, config=msgspec.structs.replace(backup.config, **kept))
    is_same_person = Certificate.parse(home.certificate).root == backup.root
    if is_same_person:
        # What the person has signed here since the backup still counts, and what was sealed for it.
        now = Backup.of(home, (), now_ms)
        boxes = tuple(dict.fromkeys((*now.boxes, *backup.boxes)))[:FORMER_BOXES_MAX]
        backup = replace(backup, chains=(*now.chains, *backup.chains), boxes=boxes)
    work = home.path / _WORK
    try:
        shutil.rmtree(work, ignore_errors=True)
        work.mkdir(mode=0o700)
        half, _ = backup.restore(work / "half", root, now_ms, unwritten)
        if is_same_person:  # no backup has photos, and their offers go up again
            half.pictures_path.mkdir(mode=0o700, exist_ok=True)
            for photo in home.pictures_path.glob("*.own"):
                with suppress(FileNotFoundError):  # its time was over just now
                    shutil.copy2(photo, half.pictures_path)
        return Home(half.path.rename(work / "new"))
    except OSError as error:
        raise unwritable(work, error) from error


def take_prepared(home: Home) -> None:
    """Put a home that `prepare` has made in the place of this one, which is locked and at rest."""
    work = home.path / _WORK
    new, old, coming = (work / name for name in ("new", "old", "coming"))
    try:
        if new.is_dir():
            _move_out(home, Home(old), Home(new))
            new.rename(coming)
            sync_folder(work)
        if coming.is_dir():
            for path in sorted(coming.rglob("*")):
                there = home.path / path.relative_to(coming)
                if path.is_dir():
                    there.mkdir(mode=0o700, exist_ok=True)
                else:
                    path.replace(there)
            if old.is_dir():
                rename_numbered(old, home.path / time.strftime(f"{_ASIDE}%Y-%m-%d"))
            sync_folder(home.path / "keys")
            sync_folder(home.path)
        shutil.rmtree(work, ignore_errors=True)
    except OSError as error:
        raise unwritable(home.path, error) from error


def _move_out(home: Home, old: Home, new: Home) -> None:
    keys = home.path / "keys"
    for folder in (old.path, old.path / "keys"):
        folder.mkdir(mode=0o700, exist_ok=True)
    stays = {keys, old.path.parent, home.lock_path, home.log_path, home.runs_path}
    with suppress(FileNotFoundError):
        # Words that go on here are forgotten once they are on paper: no second file may have them.
        if home.unwritten_path.read_bytes() == new.unwritten_path.read_bytes():
            stays.add(home.unwritten_path)
    for path in (*home.path.iterdir(), *keys.iterdir()):
        there = old.path / path.relative_to(home.path)
        if path in (home.config_path, *home.key_paths):  # without them no node could start
            shutil.copy2(path, there)
        elif path not in stays and not path.name.startswith(_ASIDE):
            path.rename(there)
