"""A street of real nodes on this machine: their homes, their processes, and what they answer."""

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
from subprocess import DEVNULL, Popen, TimeoutExpired, run
from typing import Any, Final, TypeVar

from passby.node.api.client import Client
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.protocol.errors import LocalError

T = TypeVar("T")

START_WITHIN_S: Final = 60.0
STOP_WITHIN_S: Final = 15.0
WAIT_WITHIN_S: Final = 60.0
POLL_S: Final = 0.05


class Household:
    """One household: a home folder, and the daemon process that runs on it."""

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
        """Start the daemon; it may not answer yet when this returns.

        Args:
            module: runs the command line, with arguments of its own before it; by default passby.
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
                # Ctrl-C is for the demo, which then stops its nodes in order.
                start_new_session=True,
            )

    @property
    def pid(self) -> int | None:
        """The daemon's process, while it runs."""
        running = self._process is not None and self._process.poll() is None
        return self._process.pid if self._process is not None and running else None

    def wait_until_up(self) -> None:
        """Return once the daemon answers."""
        until_s = time.monotonic() + START_WITHIN_S
        while time.monotonic() < until_s:
            if self._process is None or self._process.poll() is not None:
                break
            try:
                self.address = self.get("/v1/id")["addresses"][0]
            except (LocalError, IndexError):
                time.sleep(POLL_S)
            else:
                threading.Thread(target=self._listen, daemon=True).start()
                return
        raise LocalError(f"{self.name}'s node does not start.", f"See {self.home.log_path}.")

    def _listen(self) -> None:
        """Note when the node told of each lot, until it is gone."""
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
        """Return once that very offer of somebody else is in the book here."""
        wait_for(
            f"an offer at {self.name}'s node",
            lambda: any(
                one["id"] == lot for one in self.get("/v1/book", own=0, limit=1000)["lots"]
            ),
        )

    def wait_for_trade(self, trade: str) -> None:
        """Return once a trade is known here."""
        wait_for(
            f"a trade at {self.name}'s node",
            lambda: any(one["id"] == trade for one in self.get("/v1/trades")["trades"]),
        )

    def wait_for_state(self, trade: str, state: str) -> None:
        """Return once a trade is in `state` as this node sees it."""
        wait_for(
            f"{state} at {self.name}'s node",
            lambda: self.get(f"/v1/trades/{trade}")["state"] == state,
        )

    def kill(self) -> None:
        """End the daemon as a power cut would."""
        if self._process is not None:
            self._process.send_signal(signal.SIGKILL)
            self._process.wait()

    def stop(self) -> int | None:
        """End the daemon as its owner would; return its exit code."""
        if self._process is None:
            return None
        self._process.terminate()
        try:
            return self._process.wait(STOP_WITHIN_S)
        except TimeoutExpired:
            self._process.kill()
            return self._process.wait()

    def audit(self) -> dict[str, Any]:
        """Return what `passby audit` says of everything this node holds, and its exit code."""
        done = run(  # noqa: S603  # as above
            [
                sys.executable,
                "-m",
                "passby.node.cli",
                "--home",
                str(self.home.path),
                "audit",
                "--all",
                "--json",
            ],
            capture_output=True,
            check=False,
            env={**os.environ, "NO_COLOR": "1"},
        )
        try:
            report: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
        except (IndexError, ValueError):
            raise LocalError(
                f"The audit of {self.name}'s node gave no result.",
                done.stderr.decode(errors="replace")[-500:],
            ) from None
        return {**report, "exit": done.returncode}


ListStep = Callable[[Household, dict[str, Any]], str]
"""Lists a lot of a household, and returns its id."""
Tell = Callable[[str], None]
"""Is told each step as it happens, in words."""


_PORTS: Final = range(20_000, 32_768)
"""Below those that a system gives to whoever asks for any port: one of these would be gone by the
time its node starts, or starts again."""


def free_ports(count: int) -> list[int]:
    """Return ports of the loopback interface that nobody listens on now."""
    found: list[int] = []
    for port in SystemRandom().sample(_PORTS, 10 * count + 100):
        if len(found) == count:
            break
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            found.append(port)
    return found


def wait_for(what: str, look: Callable[[], T | None], within_s: float = WAIT_WITHIN_S) -> T:
    """Return the first true answer of `look`."""
    until_s = time.monotonic() + within_s
    while True:
        found = look()
        if found:
            return found
        if time.monotonic() > until_s:
            raise LocalError(f"This did not happen within {within_s:.0f} s: {what}.")
        time.sleep(POLL_S)
