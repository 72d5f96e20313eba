"""Starts and supervises the fork server, the subprocess that runs guests' nodes."""

from __future__ import annotations

import logging
import os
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
_SYSTEMD_VARIABLES = ("NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC")
"""Environment variables from systemd that child processes of the operator's node must not see."""


class GuestSupervisor:
    """Keeps the guests' fork server running, including across restarts of the operator's node.

    Args:
        home: the operator's data directory.
    """

    name = "the host of guests"

    def __init__(self, home: Home) -> None:
        self._home = home
        self._process: subprocess.Popen[bytes] | None = None
        self._launch_settings: tuple[str, ...] = ()

    async def run(self, config: Config, addresses: Sequence[str]) -> None:
        """Start the fork server and restart it whenever it exits, until cancelled.

        Cancellation leaves the fork server running. The next call replaces it only if the node's
        address or the hosting settings have changed. If hosting is off, this stops the fork server
        and returns.

        Args:
            config: the operator's configuration.
            addresses: the multiaddrs of the operator's node.
        """
        settings = (
            config.guests_link,
            config.certificate,
            config.certificate_key,
            "open" if config.guests_open else None,
            "board" if config.guests_board else None,
            config.guests_domain,
            config.acme_directory,
        )
        launch_settings = (
            near_address(addresses),
            config.guests,
            *(setting or "" for setting in settings),
        )
        if self._process is not None and (
            config.guests == "off" or launch_settings != self._launch_settings
        ):
            await trio.to_thread.run_sync(self.end)
        if config.guests == "off":
            return
        while True:
            if self._process is None or self._process.poll() is not None:
                if self._process is not None:
                    log.warning("the guests' nodes exited; restarting them")
                    await trio.sleep(HOST_AGAIN_S)
                self._launch_settings, self._process = (
                    launch_settings,
                    self._start(launch_settings[0]),
                )
            await _wait_for_exit(self._process)

    def _start(self, operator_address: str) -> subprocess.Popen[bytes]:
        command = [
            sys.executable,
            "-P",
            "-m",
            "passby.node.features.guest_hosting",
            str(self._home.path),
            operator_address,
        ]
        environment = installation.child_environment()
        child_environment = {
            key: value for key, value in environment.items() if key not in _SYSTEMD_VARIABLES
        }
        return subprocess.Popen(  # noqa: S603 - runs passby itself
            command,
            stdin=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C goes to the operator's node, which stops this process
            env={
                **child_environment,
                "OPENBLAS_NUM_THREADS": "1",  # only one thread survives a fork
                "MALLOC_ARENA_MAX": "1",  # each thread's arena would stay at its peak size
            },
        )

    def end(self) -> None:
        """Stop the fork server, waiting up to `HOST_ENDS_WITHIN_S` seconds for it to exit.

        Giving up the wait is safe, because everything that guests' nodes have acknowledged is
        already on disk.
        """
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None
        with suppress(OSError):
            process.stdin.close()
        # Also send SIGTERM, because the fork server does not watch the pipe while it is preloading.
        process.terminate()
        try:
            process.wait(HOST_ENDS_WITHIN_S)
        except subprocess.TimeoutExpired:
            log.warning("the guests' nodes are slow to exit; waiting before restarting them")


async def _wait_for_exit(process: subprocess.Popen[bytes]) -> None:
    """Return once a child that has not been reaped has exited. Without pidfds, return earlier."""
    try:
        pidfd = os.pidfd_open(process.pid)
    except (AttributeError, OSError):  # Linux before 5.3, a sandbox or another system
        await trio.sleep(HOST_LOOK_S)
        return
    try:
        await trio.lowlevel.wait_readable(pidfd)
    finally:
        os.close(pidfd)


def near_address(addresses: Sequence[str]) -> str:
    """Return the best of a node's multiaddrs for a local process to dial, or "" if there is none.

    Prefers loopback, and never returns a relay address.
    """
    direct = [address for address in addresses if "/p2p-circuit" not in address]
    return next(
        (address for address in direct if address.startswith("/ip4/127.")), next(iter(direct), "")
    )
