"""A node of an earlier release, extracted from Git history and run as a real daemon."""

from __future__ import annotations

import json
import mmap
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import trio
from tests.mixed_versions.releases import Release

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

CANCELLED_FINDING: Final = "cancelled after acceptance"
"""The current version's finding for a cancelled trade, up to the comma."""
MISSING_ENTRIES_FINDING: Final = "entries that a trade names are not held"
"""The older version's finding for the same trade. It mistakes the cancellation's tag for an entry
that has not arrived yet, and reports no fault."""


class OldReleaseNode:
    """A data directory and a daemon of an earlier release, run as a user would.

    Args:
        release: the release to run.
        folder: a directory to create for the data and the clock offset.
        name: the user's name.
        at: the user's location, as latitude and longitude.
    """

    def __init__(self, release: Release, folder: Path, name: str, at: str) -> None:
        self._release = release
        folder.mkdir()
        self._clock_path = folder / "ahead"
        self._clock_path.write_bytes(bytes(8))
        with self._clock_path.open("r+b") as file:
            self._ahead_ms = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
        path = folder / "home"
        self._command = ("offset_clock_node.py", self._clock_path, "--home", path)
        listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns"]
        init = ["init", "--at", at, "--name", name, "--yes", "--json", *listen]
        self.phrase = str(json.loads(release.run(*self._command, *init).splitlines()[-1])["words"])
        self.home = Home.open(path)
        self.ledger = self.home.database_path
        self.client = Client(self.home, "passby up")
        self._pid: int | None = None

    def set_clock_offset(self, ahead_ms: int) -> None:
        """Set how far the node's clock is ahead of the system clock."""
        self._ahead_ms[0] = ahead_ms

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run the daemon within the block, and assert that it stops cleanly afterwards."""
        self.home.log_path.touch()
        self._pid = self._release.start(*self._command, "up", log=self.home.log_path)
        try:
            await self.until(lambda: self.client.call("GET", "/healthz"))
            # Accept the clock, however far the test advances it.
            await self.post("/v1/clock/accept")
            yield
            assert await trio.to_thread.run_sync(self._release.stop, self._pid, signal.SIGTERM) == 0
        finally:
            self._release.stop(self._pid, signal.SIGKILL)

    def logged_problems(self) -> list[str]:
        """Return the warnings and errors in the node's log."""
        lines = map(json.loads, self.home.log_path.read_text("utf-8").splitlines())
        return [line["event"] for line in lines if line["level"] != "info"]

    async def get(self, path: str) -> Any:
        """Send a GET request to the daemon."""
        return await trio.to_thread.run_sync(self.client.call, "GET", path)

    async def post(self, path: str, **body: Any) -> Any:
        """Send a POST request to the daemon."""
        return await trio.to_thread.run_sync(lambda: self.client.call("POST", path, body=body))

    async def until(self, look: Callable[[], Any]) -> Any:
        """Poll `look` until it returns a truthy value, and return that. Fail after a minute."""

        def answer() -> Any:
            assert self._pid is not None
            assert self._release.poll(self._pid) is None, self.home.log_path.read_text("utf-8")
            try:
                return look()
            except LocalError:
                return None

        with trio.fail_after(60):
            while not (found := await trio.to_thread.run_sync(answer)):  # noqa: ASYNC110 - by the API
                await trio.sleep(0.05)
        return found

    async def wait_for_trade(self, trade: str, state: str) -> Any:
        """Wait until the older daemon reports a trade in `state`, and return the trade."""

        def look() -> Any:
            found = self.client.call("GET", f"/v1/trades/{trade}")
            return found if found["state"] == state else None

        return await self.until(look)
