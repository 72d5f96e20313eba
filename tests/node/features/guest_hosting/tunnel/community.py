"""A tunnel server (the "front") and Pebble on a private network, and two members behind NAT.

The test process shares the front's namespace, so its browsers and sockets are outside the home.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest
from tests.node.features.guest_hosting.acme_network import (
    DOMAIN,
    Pebble,
    pebble,
    ran_in_private_network,
)
from tests.node.web.browsers import CELL
from tests.routers.lab import House, Namespace, lab, missing_requirement

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._tunnel.wire import host_name
from passby.node.features.guest_hosting.hosting_settings import HostingChoices, turn_hosting_on
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.protocol.keys import Certificate

PUBLIC: Final = "80.1.0.2"
"""The front's address, which is the lab's first."""
_AUTHORITY: Final = "acme.example.org"
_DIRECTORY: Final = f"https://{_AUTHORITY}:14000/dir"


class _ThisNamespace(Namespace):
    def __init__(self) -> None:
        self.pid = os.getpid()
        self.net = f"/proc/{self.pid}/ns/net"


class MemberNode(LocalNode):
    """A member's node behind a home router. `host` is its host name at the tunnel server."""

    def __init__(self, house: House, folder: Path, name: str, port: int) -> None:
        super().__init__(folder, name, CELL, port, machine_clock())
        self._house = house
        self.host = host_name(Certificate.parse(self.home.certificate).root, DOMAIN)

    def start(self, *_module: str) -> None:
        command = (sys.executable, "-m", "passby.node.cli", "--home", str(self.home.path), "up")
        with self.home.log_path.open("ab") as log:
            self._process = subprocess.Popen(
                self._house.machine.command(*command), stdout=log, stderr=log
            )

    def wait_for_tunnel(self, state: str) -> Any:
        def status() -> Any:
            current = self.get("/v1/tunnel")
            return current["state"] == state and current

        return wait_for(f"{self.name}'s tunnel to be {state}", status)


class Community(NamedTuple):
    """Ada runs the tunnel server. Bo joined by her invite, and Cleo by her community link."""

    ada: LocalNode
    bo: MemberNode
    cleo: MemberNode
    house: House
    authority: Pebble

    def request_tunnel(self, member: MemberNode) -> None:
        (front,) = wait_for("the front", lambda: member.get("/v1/tunnel/fronts")["fronts"])
        member.post("/v1/tunnel", {"front": front["peer_id"], "agree_tos": True})


def ran_in_lab(request: pytest.FixtureRequest, folder: Path) -> bool:
    """Like `ran_in_private_network`, but skip the test if routers cannot be created."""
    if os.geteuid() != 0 or missing_requirement():
        pytest.skip(missing_requirement() or "only root can make routers")
    return ran_in_private_network(request, folder)


@contextmanager
def community(folder: Path) -> Iterator[Community]:
    with ExitStack() as stack:
        internet = stack.enter_context(lab(folder))
        assert internet.line(_ThisNamespace())[0] == PUBLIC
        house = internet.house(random_ports=True)
        ada = LocalNode(folder / "ada", "Ada", CELL, 4411, machine_clock())
        bo = MemberNode(house, folder / "bo", "Bo", 4411)
        cleo = MemberNode(house, folder / "cleo", "Cleo", 4412)
        with Path("/etc/hosts").open("a") as hosts:  # the private network's own copy
            hosts.write(f"{PUBLIC} {_AUTHORITY} {bo.host} {cleo.host}\n")
        authority = stack.enter_context(pebble(folder, _AUTHORITY))
        for node, port in ((ada, 4411), (bo, 4411), (cleo, 4412)):
            node.home.change_setting("listen", f"/ip4/0.0.0.0/tcp/{port}")
            node.home.change_setting("ports", "leave")
            node.home.change_setting("acme_directory", _DIRECTORY)
            node.home.change_setting("acme_ca_file", str(authority.ca_file))
        turn_hosting_on(ada.home, HostingChoices(DOMAIN, agree_tos=True))
        for node in (ada, bo, cleo):
            node.start()
            stack.callback(lambda node=node: print(node.home.log_path.read_text()[-4000:]))
            stack.callback(node.stop)
        for node in (ada, bo, cleo):
            node.wait_until_up()
        cleo.post("/v1/join", {"address": ada.post("/v1/street/link", {})["link"]})
        bo.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        wait_for("HTTPS", lambda: ada.get("/v1/hosting")["state"] == "ready")
        ada.post("/v1/hosting/tunnels", {"on": True})
        yield Community(ada, bo, cleo, house, authority)
