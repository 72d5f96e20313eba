"""A module-scoped fixture for an operator who hosts guests."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.node.features.guest_hosting.guest_browser import GuestBrowser, move_in
from tests.node.web.browsers import CELL
from tests.node.web.http_client import http_request
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError


class Operator(LocalNode):
    """A node that hosts guests."""

    def __init__(self, folder: Path) -> None:
        port, browsers = free_ports(2)
        super().__init__(folder, "Ada", CELL, port, time.time_ns() // 1_000_000)
        text = self.home.config_path.read_text()
        self.home.write_config(with_value(text, "guests", f"127.0.0.1:{browsers}"))
        self.guests = Guests(folder)

    def command(self, *words: str) -> Any:
        """Return the JSON output of `passby community host`, or its error if it fails."""
        done = run_passby("host", *words, "--json", "--home", str(self.home.path))
        return json.loads((done.stdout or done.stderr).splitlines()[-1])

    def take(self, name: str) -> GuestBrowser:
        """Invite and set up a guest, and wait until their home page loads."""
        moved = move_in(self.command("add", name, "--anyway")["link"], name)
        wait_for(f"{name}'s pages", lambda: moved.get("/").status == 200)
        return moved

    def node(self, name: str) -> Client:
        """Return an API client for a guest's node, which only the operator can use."""
        return Client(self.guests.home(name), "")

    def wait_for_guest(self, name: str, other_than: int | None = None) -> int:
        """Return the pid of a guest's node once it responds."""

        def answering() -> int | None:
            pid = self.guests.home(name).daemon_pid()
            try:
                self.node(name).call("GET", "/healthz")
            except LocalError:
                return None
            return None if pid == other_than else pid

        return wait_for(f"{name}'s node", answering)

    def is_younger_than(self, up_s: float) -> bool:
        """Return whether the operator's node has restarted since its uptime was `up_s`."""
        try:
            return bool(self.get("/v1/status")["uptime_s"] < up_s)
        except LocalError:
            return False

    def is_answered(self, origin: str) -> bool:
        """Return whether the gateway responds at this origin."""
        try:
            return http_request(origin, "/").status == 401
        except OSError:
            return False

    def wait_until_open(self) -> None:
        """Wait until the host is ready to serve guests' browsers."""
        wait_for("the host", self.guests.launcher)


@pytest.fixture(scope="module")
def ada(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    """Yield an operator whose node is running."""
    operator = Operator(tmp_path_factory.mktemp("h") / "ada")
    operator.start()
    try:
        operator.wait_until_up()
        operator.wait_until_open()
        yield operator
    finally:
        operator.stop()
