"""Runs a command typed by root as the user who owns the data directory.

This makes `sudo passby --home /var/lib/passby status` work for the system service, whose user
cannot log in. The service's data directory is inside a directory that only root may enter. For the
service itself, systemd mounts over that parent a directory that contains only the data directory
(see `DynamicUser` in systemd.exec(5)). This module does the same for one command, in a private
mount namespace.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Final

from passby.node.home.data_directory import default_path

_REMOUNTED_ENV: Final = "PASSBY_HOME_IS_OPENED"
_REMOUNT_SCRIPT: Final = """
exec 9<"$1"
mount -t tmpfs -o mode=755,size=64k passby "$2"
mkdir "$1"
mount --no-canonicalize --bind /proc/self/fd/9 "$1"
exec 9<&-
shift 2
exec "$@"
"""


def act_as_owner(args: list[str]) -> None:
    """If root runs a command on another user's data directory, switch to that user.

    If that user cannot enter the parent directory, the command is first re-executed in a new mount
    namespace. Does nothing outside Linux or with `--system`.
    """
    if sys.platform != "linux" or os.geteuid() != 0 or "--system" in args:
        return
    home_args = [arg.partition("=")[2] for arg in args if arg.startswith("--home=")]
    if "--home" in args:
        home_args = args[args.index("--home") + 1 :][:1]
    path = Path(home_args[0]).expanduser() if home_args else default_path()
    try:
        home = path.resolve(strict=True)
        owner = home.stat()
        if owner.st_uid == 0 or not (home / "config.toml").is_file():
            return
        is_parent_closed = not home.parent.stat().st_mode & 0o001
    except OSError:
        return
    if is_parent_closed and _REMOUNTED_ENV not in os.environ:
        command = [sys.executable, "-P", "-m", "passby.node.cli", *args]
        unshare_args = [
            "unshare",
            "--mount",
            "sh",
            "-ec",
            _REMOUNT_SCRIPT,
            "sh",
            str(home),
            str(home.parent),
        ]
        os.execvpe("unshare", [*unshare_args, *command], os.environ | {_REMOUNTED_ENV: "1"})  # noqa: S606, S607
    os.setgroups([])
    os.setgid(owner.st_gid)
    os.setuid(owner.st_uid)
