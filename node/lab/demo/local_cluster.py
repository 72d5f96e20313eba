"""Helpers for running real passby daemons on this machine, for the demo and the benchmarks."""

from __future__ import annotations

import json
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from random import SystemRandom
from subprocess import DEVNULL, CompletedProcess, Popen, TimeoutExpired, run
from typing import Any, Final, TypeVar

from passby.node.api.client import Client
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.protocol.errors import Exit, LocalError

T = TypeVar("T")

START_WITHIN_S: Final = 60.0
STOP_WITHIN_S: Final = 15.0
WAIT_WITHIN_S: Final = 60.0
POLL_S: Final = 0.05


class LocalNode:
    """A local test node: a new data directory, its daemon process and an API client.

    Attributes:
        address: the node's multiaddr, set by `wait_until_up`.
        heard: the `time.monotonic` time of the first event about each listing, by listing ID.
        acknowledged: IDs of listings that the node has accepted, filled in by the caller.
    """

    def __init__(self, folder: Path, name: str, cell: str, port: int, now_ms: int) -> None:
        listen = (f"/ip4/127.0.0.1/tcp/{port}",)
        config = Config(
            name=name, cell=cell, listen=listen, mdns=False, notify="off", page="127.0.0.1:0"
        )
        self.name = name
        self.cell = cell
        self.home, _words = create_home(folder, config, now_ms=now_ms)
        self.client = Client(self.home, f"passby up --home {folder}")
        self.address = ""
        self.heard: dict[str, float] = {}
        self.acknowledged: list[str] = []
        self._process: Popen[bytes] | None = None

    def start(self, *module: str) -> None:
        """Start the daemon without waiting for it to be ready (see `wait_until_up`).

        Args:
            module: a Python module to run instead of the passby CLI, followed by its own arguments.
        """
        with self.home.log_path.open("ab") as log:
            self._process = Popen(  # noqa: S603  # our own interpreter and module
                [
                    *(sys.executable, "-m", *(module or ("passby.node.cli",))),
                    *("--home", str(self.home.path), "up"),
                ],
                stdin=DEVNULL,
                stdout=log,
                stderr=log,
                # Use a new session, so that Ctrl-C reaches only the demo, which then stops the
                # nodes cleanly.
                start_new_session=True,
            )

    @property
    def pid(self) -> int | None:
        """The daemon's process ID, or None if it is not running."""
        running = self._process is not None and self._process.poll() is None
        return self._process.pid if self._process is not None and running else None

    def wait_until_up(self) -> None:
        """Wait until the daemon's API responds, then set `address` and subscribe to its events.

        Raises:
            LocalError: the daemon exits or does not respond within `START_WITHIN_S` seconds.
        """
        deadline_s = time.monotonic() + START_WITHIN_S
        while time.monotonic() < deadline_s:
            if self._process is None or self._process.poll() is not None:
                break
            try:
                self.address = self.get("/v1/id")["addresses"][0]
            except (LocalError, IndexError):
                time.sleep(POLL_S)
            else:
                threading.Thread(target=self._record_events, daemon=True).start()
                return
        raise LocalError(f"{self.name}'s node does not start.", f"See {self.home.log_path}.")

    def _record_events(self) -> None:
        """Record the time of the first event about each listing, until the daemon stops."""
        try:
            for line in self.client.lines("/v1/events"):
                if line.startswith("data:"):
                    event = json.loads(line.removeprefix("data:"))
                    if "lot" in event:
                        self.heard.setdefault(event["lot"], time.monotonic())
        except LocalError:
            return

    def get(self, path: str, **query: Any) -> Any:
        return self.client.call("GET", path, query=query)

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        return self.client.call("POST", path, body=body or {})

    def wait_for_offer(self, lot: str) -> None:
        """Wait until another author's offer with the ID `lot` is in this node's order book."""
        wait_for(
            f"an offer at {self.name}'s node",
            lambda: any(
                offer["id"] == lot for offer in self.get("/v1/book", own=0, limit=1000)["lots"]
            ),
        )

    def wait_for_trade(self, trade: str) -> None:
        """Wait until this node knows the trade with this ID."""
        wait_for(
            f"a trade at {self.name}'s node",
            lambda: any(known["id"] == trade for known in self.get("/v1/trades")["trades"]),
        )

    def wait_for_state(self, trade: str, state: str) -> None:
        """Wait until this node reports that the trade is in `state`."""
        wait_for(
            f"{state} at {self.name}'s node",
            lambda: self.get(f"/v1/trades/{trade}")["state"] == state,
        )

    def kill(self) -> None:
        """Kill the daemon with SIGKILL, to simulate a crash."""
        if self._process is not None:
            self._process.send_signal(signal.SIGKILL)
            self._process.wait()

    def stop(self) -> int | None:
        """Stop the daemon with SIGTERM and return its exit code, or None if it was never started.

        A daemon that has not exited after `STOP_WITHIN_S` seconds is killed.
        """
        if self._process is None:
            return None
        self._process.terminate()
        try:
            return self._process.wait(STOP_WITHIN_S)
        except TimeoutExpired:
            self._process.kill()
            return self._process.wait()

    def run_command(self, *arguments: str) -> CompletedProcess[bytes]:
        """Run a `passby` command on this node's data directory and capture its output."""
        return run(  # noqa: S603 - our own interpreter and module
            [sys.executable, "-m", "passby.node.cli", "--home", str(self.home.path), *arguments],
            stdin=DEVNULL,
            capture_output=True,
            check=False,
            env={**os.environ, "NO_COLOR": "1"},
        )

    def audit(self) -> dict[str, Any]:
        """Run `passby audit --all` and return its JSON report, with the exit code under "exit"."""
        process = self.run_command("audit", "--all", "--json")
        try:
            report: dict[str, Any] = json.loads(process.stdout.splitlines()[-1])
        except (IndexError, ValueError):
            raise LocalError(
                f"The audit of {self.name}'s node gave no result.",
                process.stderr.decode(errors="replace")[-500:],
            ) from None
        return {**report, "exit": process.returncode}


ListStep = Callable[[LocalNode, dict[str, Any]], str]
"""Callback that publishes a listing on a node and returns the listing's ID."""
Tell = Callable[[str], None]
"""Callback that receives one line of the demo's narration."""


_PORTS: Final = range(20_000, 32_768)
"""Ports to choose from, all below the system's ephemeral range.

An ephemeral port could be assigned to another socket before a node starts or restarts.
"""
_returned_ports: set[int] = set()


def free_ports(count: int) -> list[int]:
    """Return up to `count` random loopback ports that are free now, without reserving them.

    A port is never returned twice, because its first user may not have started listening yet.
    """
    ports: list[int] = []
    for port in SystemRandom().sample(_PORTS, 10 * count + 100):
        if len(ports) == count:
            break
        if port not in _returned_ports:
            with suppress(OSError), socket.create_server(("127.0.0.1", port)):
                ports.append(port)
    _returned_ports.update(ports)
    return ports


def wait_for(what: str, look: Callable[[], T | None], within_s: float = WAIT_WITHIN_S) -> T:
    """Poll `look` until it returns a truthy value, and return that value.

    A refusal is retried too, because a node refuses to show an entry that has not arrived yet.

    Raises:
        LocalError: `within_s` seconds have passed. The message names the awaited event, `what`.
    """
    deadline_s = time.monotonic() + within_s
    while True:
        try:
            if result := look():
                return result
        except LocalError as error:
            if error.exit_code != Exit.REFUSED or time.monotonic() > deadline_s:
                raise
        if time.monotonic() > deadline_s:
            raise LocalError(f"This did not happen within {within_s:.0f} s: {what}.")
        time.sleep(POLL_S)
