"""Manages the photo model's file, and runs the subprocesses that download and query the model."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from subprocess import CompletedProcess
from typing import Final

import msgspec
import trio

from passby.node import installation
from passby.node.features.photo_recognition.limits import (
    FETCH_WITHIN_S,
    FETCHED,
    LOOK_WITHIN_S,
    Failed,
)
from passby.node.features.photo_recognition.responses import ModelState, PhotoPart, Sighting
from passby.node.home.atomic_files import unwritable
from passby.node.home.data_directory import Home
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

FILE: Final = "cache/siglip-base.npz"
"""Path of the photo model within the data directory. Backups do not include it."""


class PhotoModel:
    """A node's photo recognition model. A hosted guest node uses the host node's copy."""

    def __init__(self, home: Path) -> None:
        host = home.parent.parent
        self._is_own = not (home.parent.name == "guests" and Home(host).config_path.exists())
        self._file = (home if self._is_own else host) / FILE
        self.seen = (home / FILE).with_suffix(".seen")
        """Directory that caches the embedding of each inventory photo."""
        self._download_scope: trio.CancelScope | None = None
        self._download_requested = trio.Event()
        self._last_exit_code = 0
        self._inference_lock = trio.Lock()

    def state(self) -> ModelState:
        """Return whether the model is installed, the download progress, and the last error."""
        is_installed, downloaded = self._file.exists(), 0
        with suppress(OSError):
            downloaded = self._file.with_suffix(".part").stat().st_size
        return {
            "state": "here"
            if is_installed
            else "missing"
            if self._download_scope is None
            else "coming",
            "is_own": self._is_own,
            "fetched": FETCHED if is_installed else downloaded,
            "size": FETCHED,
            "fault": why(self._last_exit_code) if self._last_exit_code and not is_installed else "",
        }

    def want(self, *, wanted: bool) -> None:
        """Start downloading the model or, if not `wanted`, cancel any download and delete it.

        Raises:
            RefusedError: this is a guest's node, which uses its host's model.
            LocalError: the model's files cannot be deleted.
        """
        if not self._is_own:
            raise RefusedError(_("Only your host can change that."))
        self._last_exit_code = 0
        if not wanted:
            if self._download_scope is not None:
                self._download_scope.cancel()
            self._download_scope = None
            shutil.rmtree(self.seen, ignore_errors=True)
            try:
                for suffix in (".part", ".new", ".npz"):
                    self._file.with_suffix(suffix).unlink(missing_ok=True)
            except OSError as error:
                raise unwritable(self._file, error) from None
        elif self.state()["state"] == "missing":
            self._download_scope = trio.move_on_after(FETCH_WITHIN_S)
            self._download_requested.set()

    async def run(self) -> None:
        """Run the download subprocess each time that `want` requests it, until cancelled."""
        while True:
            await self._download_requested.wait()
            self._download_requested, exit_code = trio.Event(), int(Failed.UNREACHED)
            if (download_scope := self._download_scope) is None:
                continue
            with download_scope, suppress(OSError, installation.CodeReplacedError):
                exit_code = (await self._run_subprocess("model_download")).returncode
            if download_scope is self._download_scope:
                self._download_scope, self._last_exit_code = None, exit_code

    async def look(self, parts: Sequence[PhotoPart]) -> list[Sighting]:
        """Classify photo regions in a subprocess, and return one result for each region.

        A damaged model file is deleted, unless it belongs to the host.

        Raises:
            RefusedError: the model is missing or damaged, or the subprocess failed or timed out.
        """
        if not self._file.exists():
            raise RefusedError(_("The photo recognition model isn't installed."))
        with trio.move_on_after(LOOK_WITHIN_S), suppress(OSError):
            async with self._inference_lock:
                process = await self._run_subprocess(
                    "inference_process", msgspec.msgpack.encode(parts)
                )
            if process.returncode == 0:
                return msgspec.msgpack.decode(process.stdout, type=list[Sighting])
            if process.returncode == Failed.DAMAGED and self._is_own:
                self._file.unlink()
                self._last_exit_code = Failed.DAMAGED
                raise RefusedError(why(Failed.DAMAGED))
        raise RefusedError(_("Could not analyse this photo."))

    async def _run_subprocess(self, module: str, stdin: bytes = b"") -> CompletedProcess[bytes]:
        return await trio.run_process(
            [sys.executable, "-P", "-m", f"{__package__}.{module}", self._file],
            stdin=stdin,
            capture_stdout=True,
            check=False,
            # On a busy machine, BLAS threads that wait for each other are slower than one thread.
            env={"OPENBLAS_NUM_THREADS": "1", **installation.child_environment()},
        )


def why(failed: int) -> str:
    """Return the translated error message for a download or inference exit code."""
    reasons: dict[int, str] = {
        Failed.OFFLINE: _(
            "The model can't be downloaded while HF_HUB_OFFLINE or TRANSFORMERS_OFFLINE is set."
        ),
        Failed.UNREACHED: _("Could not reach the model download server. Is this computer online?"),
        Failed.CERTIFICATE: _(
            "This computer doesn't trust the model download server's certificate."
        ),
        Failed.REFUSED: _("The download was refused. A proxy or firewall may be blocking it."),
        Failed.BUSY: _("The model’s server is busy. Try again later."),
        Failed.INTERRUPTED: _("The connection keeps dropping. Try again to resume the download."),
        Failed.NOT_FOUND: _("The server doesn’t have the model. If HF_ENDPOINT is set, check it."),
        Failed.CA_BUNDLE: _("No certificates found at REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE."),
        Failed.CHECKSUM: _("The downloaded model failed its checksum and was deleted."),
        Failed.DISK: _("Could not save the model. The download needs 750 MB of free disk space."),
        Failed.DAMAGED: _("The model was damaged and has been deleted."),
    }
    return reasons.get(failed) or _("The model download was interrupted.")
