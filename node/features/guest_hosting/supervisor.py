"""The process beside the operator's node in which the nodes of guests run."""

from __future__ import annotations

import logging
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress

import trio

from passby.node import installation
from passby.node.features.guest_hosting.limits import HOST_AGAIN_S, HOST_ENDS_WITHIN_S, HOST_LOOK_S
from passby.node.home.config import Config
from passby.node.home.data_directory import Home

log = logging.getLogger(__name__)
_FOR_US_ALONE = ("NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC")
"""What the service manager tells the operator's node, and no other."""


class GuestSupervisor:
    """Keeps that process running, also while the operator's node begins anew.

    Args:
        home: the operator's.
    """

    name = "the host of guests"

    def __init__(self, home: Home) -> None:
        self._home = home
        self._process: subprocess.Popen[bytes] | None = None
        self._told: tuple[str, ...] = ()

    async def run(self, config: Config, addresses: Sequence[str]) -> None:
        """Run it for as long as the operator's node runs with these settings.

        Args:
            config: of the operator; guests need another process where theirs have changed.
            addresses: of the operator's node.
        """
        links = (
            config.guests_link,
            config.certificate,
            config.certificate_key,
            "open" if config.guests_open else None,
        )
        told = (near_address(addresses), config.guests, *(link or "" for link in links))
        if self._process is not None and (config.guests == "off" or told != self._told):
            await trio.to_thread.run_sync(self.end)
        if config.guests == "off":
            return
        while True:
            if self._process is None or self._process.poll() is not None:
                if self._process is not None:
                    log.warning("the guests' nodes have ended; they start again")
                    await trio.sleep(HOST_AGAIN_S)
                self._told, self._process = told, self._start(told[0])
            await trio.sleep(HOST_LOOK_S)

    def _start(self, neighbour: str) -> subprocess.Popen[bytes]:
        command = [
            sys.executable,
            "-P",
            "-m",
            "passby.node.features.guest_hosting",
            str(self._home.path),
            neighbour,
        ]
        own = installation.child_environment()
        kept = {key: value for key, value in own.items() if key not in _FOR_US_ALONE}
        return subprocess.Popen(  # noqa: S603 - passby itself
            command,
            stdin=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C is for the operator's node, which then ends this one
            env={**kept, "OPENBLAS_NUM_THREADS": "1"},  # only one thread outlives a fork
        )

    def end(self) -> None:
        """End it, and wait a little: what guests' nodes have confirmed is on the disk anyway."""
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None
        with suppress(OSError):
            process.stdin.close()
        # While it still loads what guests' nodes share, it looks at no pipe.
        process.terminate()
        try:
            process.wait(HOST_ENDS_WITHIN_S)
        except subprocess.TimeoutExpired:
            log.warning("the guests' nodes take long to end; the next ones wait for them")


def near_address(addresses: Sequence[str]) -> str:
    """Return the address at which a program of this machine reaches a node, "" if there is none."""
    direct = [one for one in addresses if "/p2p-circuit" not in one]
    return next((one for one in direct if one.startswith("/ip4/127.")), next(iter(direct), ""))
