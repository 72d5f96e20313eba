"""Decide when a node should restart because its installation was replaced.

The node restarts only after the files have stopped changing, no installer is visibly at work, and
the new code has passed `trial_start`. Broken code therefore cannot cause a restart loop. A failed
trial is repeated after a growing delay, when the installation changes, or at the user's request.
"""

from __future__ import annotations

import fcntl
import logging
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import trio

from passby.node import installation
from passby.node._wakeups import directories as _directories
from passby.node.installation import Snapshot
from passby.node.version import own_version

_POLL_S: Final = 5
"""Seconds between scans of the installed files during an upgrade, or without notifications.

A scan costs a few milliseconds. The installation counts as settled once two in a row are equal.
"""
_RESCAN_S: Final = 600
"""Seconds between scans otherwise, because a network file system sends no notifications."""
_TRIAL_TIMEOUT_S: Final = 600
"""Seconds allowed for the trial start, which may compile every module on a slow machine."""
_RETRY_FIRST_S: Final = 120
"""Seconds before a failed trial is repeated, because its cause may pass, such as a full disk."""
_RETRY_MAX_S: Final = 6 * 3600
"""The delay doubles up to this limit, so that a broken release costs little CPU time."""
_TRIAL_MODULE: Final = "passby.node.daemon.trial_start"
_ERROR_CHARS_MAX: Final = 1000
"""Number of trailing characters of a failed trial's stderr to log: the end of a traceback."""
_SERVICE_VARIABLES: Final = ("NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "PASSBY_PAGE_SOCKET")
"""Environment variables that belong to the running node. The trial must not inherit them."""
_CACHE_RETRY_S: Final = 3600

_log = logging.getLogger(__name__)


class UpgradeWatcher:
    """Watches for upgrades of the installed code, to restart the node in data directory `home`."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._approved: Snapshot | None = None
        self._rejected: Snapshot | None = None

    def is_ready(self) -> bool:
        """Return whether the currently installed code has passed a trial start."""
        return self._approved is not None and self._approved == installation.snapshot()

    def retry(self) -> None:
        """Allow another trial start for an installation that has failed one."""
        self._rejected = None

    async def run(self, restart: Callable[[], None]) -> None:
        """Wait for an upgrade, then call `restart` and return once it has passed a trial start.

        Returns immediately if no snapshot of the installation was taken at startup.
        """
        original = installation.original()
        if original is None:
            return
        # Cache the version now. After an upgrade, git would report the new one.
        await trio.to_thread.run_sync(own_version)
        previous, reported = original, None
        retry_at_s, backoff_s = 0.0, _RETRY_FIRST_S
        while True:
            if previous == original:
                await _wait_for_change(original)
            else:
                await trio.sleep(_POLL_S)
            current = await trio.to_thread.run_sync(installation.snapshot)
            if trio.current_time() >= retry_at_s:
                self.retry()
            is_settled, previous = current == previous, current
            if not is_settled or current in (original, self._rejected):
                continue
            if marker := _unfinished_install(original, current):
                if marker != reported:
                    _log.info("waiting for the update to finish: %s", marker)
                reported = marker
                continue
            error = await self._trial()
            if await trio.to_thread.run_sync(installation.snapshot) != current:
                continue  # the result describes an installation that no longer exists
            if error is None:
                _log.info("passby was updated; restarting with the new version")
                self._approved = current
                restart()
                return
            self._rejected = current
            retry_at_s = trio.current_time() + backoff_s
            backoff_s = min(2 * backoff_s, _RETRY_MAX_S)
            _log.error(
                "the updated passby cannot start, so the old version keeps running: %s", error
            )

    async def _trial(self) -> str | None:
        """Run `trial_start` with the new code. Return the reason if it fails."""
        environment = {k: v for k, v in os.environ.items() if k not in _SERVICE_VARIABLES}
        try:
            with TemporaryDirectory(prefix="pb-") as scratch, trio.fail_after(_TRIAL_TIMEOUT_S):
                result = await trio.run_process(
                    [sys.executable, "-P", "-m", _TRIAL_MODULE, self._home, scratch],
                    stdout=subprocess.DEVNULL,
                    capture_stderr=True,
                    check=False,
                    env=environment,
                )
        except trio.TooSlowError:
            return f"no result after {_TRIAL_TIMEOUT_S} s"
        except OSError as error:
            return str(error)
        if result.returncode == 0:
            return None
        output = result.stderr.decode(errors="replace").strip()[-_ERROR_CHARS_MAX:]
        return output or f"exit status {result.returncode}"


async def _wait_for_change(original: Snapshot) -> None:
    """Return when the installation may differ from `original`."""
    package = str(installation.PACKAGE_DIRECTORY)
    folders = {Path(package + name.rpartition("/")[0]) for name in original.files}
    for metadata in map(Path, original.distributions):
        folders |= {metadata, metadata.parent}
    try:
        with _directories.watching(folders) as changed:
            if await trio.to_thread.run_sync(installation.snapshot) == original:
                with trio.move_on_after(_RESCAN_S):
                    await changed()
                await trio.sleep(1)  # an installer changes many files
    except OSError:
        await trio.sleep(_POLL_S)


def _unfinished_install(original: Snapshot, current: Snapshot) -> str | None:
    """Return evidence that pip, dpkg or git has not finished, or None if there is none."""
    for directory, record in current.distributions.items():
        # pip writes RECORD last. Some system packages never have one.
        if record is None and (directory, None) not in original.distributions.items():
            return f"{directory}/RECORD is missing"
    for name in current.files:
        if name.endswith((".dpkg-new", ".dpkg-tmp")):
            return f"{installation.PACKAGE_DIRECTORY}{name} exists"
    git_lock = (installation.PACKAGE_DIRECTORY / "node").resolve().parent / ".git/index.lock"
    return f"{git_lock} exists" if git_lock.exists() else None


async def remove_code_cache() -> None:
    """Delete the code cache that earlier passby versions created, once no node uses it."""
    from platformdirs import user_cache_path

    cache = user_cache_path("passby") / "code"
    while not await trio.to_thread.run_sync(remove_unused_copies, cache):  # noqa: ASYNC110
        await trio.sleep(_CACHE_RETRY_S)


def remove_unused_copies(cache: Path) -> bool:
    """Delete each directory in `cache` that no old node has locked, then `cache` if it is empty.

    Returns whether `cache` is gone.
    """
    with suppress(OSError):
        for copy in list(cache.iterdir()):
            with suppress(OSError):
                _remove_if_unlocked(copy)
        cache.rmdir()
        cache.parent.rmdir()  # only if it is empty
    return not os.path.isdir(cache)  # noqa: PTH112  # Path.is_dir raises PermissionError


def _remove_if_unlocked(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        # An old node holds a shared lock on its copy for as long as it runs.
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        shutil.rmtree(directory)
    finally:
        os.close(descriptor)
