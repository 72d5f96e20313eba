"""Runs an image as a container engine and compose.yaml would, using Linux namespaces."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from pathlib import Path
from typing import IO, Any

from tests.container.image import Image
from tests.polling import until
from tests.routers.lab import TIMEOUT_S, Namespace

BEGIN = """
hostname "$1"
root=$2
mount --bind "$root" "$root"
mount --bind "$3" "$root/data"
mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount -o remount,bind,ro "$root"
shift 3
exec chroot "$root" "$@"
"""


class Container:
    """A running container in a network namespace. It stops when that namespace closes.

    Args:
        image: the image to run.
        volume: the directory to mount at /data.
        machine: the network namespace to join.
        name: its host name.
        log: the file that receives its output.
        command: the command to run instead of the image's default.
        environment: additional environment variables.
    """

    def __init__(
        self,
        image: Image,
        volume: Path,
        machine: Namespace,
        name: str,
        log: IO[str],
        *command: str,
        **environment: str,
    ) -> None:
        self._image = image
        self._given = environment
        apart = ("unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child")
        begin = ("sh", "-ec", BEGIN, "sh", name, str(image.root), str(volume))
        run = (*self._as_user(), *(command or image.command("CMD")))
        self._process = machine.start(*apart, *begin, *run, stdout=log, stderr=log)

    def _as_user(self) -> list[str]:
        """Return the command prefix that runs as the image's user, without new privileges."""
        user, _, group = self._image.user.partition(":")
        environment = self._image.environment | self._given
        return [
            *("setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups"),
            *("--no-new-privs", "--bounding-set=-all", "--inh-caps=-all"),
            *("env", "-i", *(f"{name}={value}" for name, value in environment.items())),
        ]

    @property
    def pid(self) -> int:
        """The host pid of the container's first process, or 0 if there is none."""
        pid = self._process.pid
        try:
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
        except OSError:
            return 0
        return int(children[0]) if children else 0

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a command in the container, like `docker exec`."""
        into = ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--ipc", "--pid", "--net"]
        command = [*into, "--root", "--wd=/", *self._as_user(), *words]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def run_json(self, *words: str) -> Any:
        """Run passby in the container, assert that it succeeds, and return its JSON output."""
        done = self.run("passby", *words, "--json")
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        return lines[0] if len(lines) == 1 else lines

    def wait_until_healthy(self) -> None:
        """Wait until the image's health check passes."""

        def is_healthy() -> bool:
            assert self._process.poll() is None, "it has ended"
            return self.run(*self._image.command("HEALTHCHECK")).returncode == 0

        until(is_healthy)

    def stop(self) -> int:
        """Stop the container like `docker stop`, but never kill it. Return its exit code."""
        os.kill(self.pid, signal.Signals[self._image.said["STOPSIGNAL"]])
        return self.wait()

    def wait(self) -> int:
        """Wait until the container exits, and return its exit code."""
        return self._process.wait(TIMEOUT_S)
