"""Restores a backup into a data directory that is in use, keeping all of the old contents.

    HOME/restoring/half/     the new directory while it is being built; leftovers are discarded
                   new/      the complete new directory, which the next start installs
                   old/      the previous contents of HOME
                   coming/   the new directory once HOME is emptied and the new files move in
         replaced-DATE/      the final name of `old`, a data directory that `--home` can open

HOME itself is never moved, because it may be a mount point and it holds the lock. A crash at any
point is safe: each start resumes the procedure before it reads anything else.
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

_WORK_DIR: Final = "restoring"
_REPLACED_PREFIX: Final = "replaced-"
_MACHINE_SETTINGS: Final = (
    *("listen", "mdns", "ports", "notify", "page", "page_home", "page_link", "guests"),
    *("certificate", "certificate_key", "guests_link", "guests_open", "metrics"),
    *("notify_command", "stock_folder", "public_discovery", "discovery_servers"),
    *("public_addresses", "trusted_proxies"),
    *("guests_board", "guests_domain"),
    *("acme_directory", "acme_ca_file", "acme_email", "acme_agreed"),
)
"""Machine-specific settings, which are not replaced by those in the backup.

The browser that requested the restore must still reach the web UI. In addition, a web page must not
be able to make the machine open a port, read a directory or run a program.
"""


def prepare(home: Home, backup: Backup, root: SigningKey, now_ms: int, unwritten: str) -> Home:
    """Restore `backup` to a staging directory that replaces `home` at the next start.

    Returns the staged data directory. The other arguments and the errors are those of
    `Backup.restore`.
    """
    current_config = home.config()
    machine_settings = {key: getattr(current_config, key) for key in _MACHINE_SETTINGS}
    backup = replace(backup, config=msgspec.structs.replace(backup.config, **machine_settings))
    is_same_person = Certificate.parse(home.certificate).root == backup.root
    if is_same_person:
        # Keep the entries signed here since the backup, and the keys that decrypt our messages.
        current = Backup.of(home, (), now_ms)
        boxes = tuple(dict.fromkeys((*current.boxes, *backup.boxes)))[:FORMER_BOXES_MAX]
        backup = replace(backup, chains=(*current.chains, *backup.chains), boxes=boxes)
    work_dir = home.path / _WORK_DIR
    try:
        shutil.rmtree(work_dir, ignore_errors=True)
        work_dir.mkdir(mode=0o700)
        staged, _ = backup.restore(work_dir / "half", root, now_ms, unwritten)
        if is_same_person:  # offers made since the backup are relisted too
            staged.pictures_path.mkdir(mode=0o700, exist_ok=True)
            for photo in home.pictures_path.glob("*.own"):
                with suppress(FileNotFoundError):  # the photo has just expired
                    shutil.copy2(photo, staged.pictures_path)
        return Home(staged.path.rename(work_dir / "new"))
    except OSError as error:
        raise unwritable(work_dir, error) from error


def take_prepared(home: Home) -> None:
    """Install the data directory staged by `prepare`, if any, in place of `home`.

    The caller must hold the lock, and the node must not be running yet.
    """
    work_dir = home.path / _WORK_DIR
    new, old, incoming = (work_dir / name for name in ("new", "old", "coming"))
    try:
        if new.is_dir():
            _move_out(home, Home(old), Home(new))
            new.rename(incoming)
            sync_folder(work_dir)
        if incoming.is_dir():
            for path in sorted(incoming.rglob("*")):
                target = home.path / path.relative_to(incoming)
                if path.is_dir():
                    target.mkdir(mode=0o700, exist_ok=True)
                else:
                    path.replace(target)
            if old.is_dir():
                rename_numbered(old, home.path / time.strftime(f"{_REPLACED_PREFIX}%Y-%m-%d"))
            sync_folder(home.path / "keys")
            sync_folder(home.path)
        shutil.rmtree(work_dir, ignore_errors=True)
    except OSError as error:
        raise unwritable(home.path, error) from error


def _move_out(home: Home, old: Home, new: Home) -> None:
    keys = home.path / "keys"
    for folder in (old.path, old.path / "keys"):
        folder.mkdir(mode=0o700, exist_ok=True)
    unmoved = {keys, old.path.parent, home.lock_path, home.log_path, home.runs_path}
    with suppress(FileNotFoundError):
        # If the new directory stores the same recovery phrase, do not archive a second copy. It
        # would survive when the user confirms the phrase and the first is deleted.
        if home.unwritten_path.read_bytes() == new.unwritten_path.read_bytes():
            unmoved.add(home.unwritten_path)
    for path in (*home.path.iterdir(), *keys.iterdir()):
        target = old.path / path.relative_to(home.path)
        if path in (home.config_path, *home.key_paths):  # no node can start without these
            shutil.copy2(path, target)
        elif path not in unmoved and not path.name.startswith(_REPLACED_PREFIX):
            path.rename(target)
