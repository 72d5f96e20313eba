"""Real kubo servers in the namespaces of a `Lab`, which stand in for the IPFS network."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from tests.polling import until
from tests.routers.lab import Lab, Namespace

PORT = 4001


def kubo_program() -> str:
    """Return the path of kubo's `ipfs` program, from $IPFS or PATH. Skip the test without one."""
    program = os.environ.get("IPFS") or shutil.which("ipfs")
    if program is None:
        pytest.skip("kubo is not installed (`make test-deps` installs it)")
    return program


class Kubo:
    """One kubo DHT server and relay. It runs until `stop`, or until its namespace ends.

    Args:
        inside: the namespace to run in.
        ip: its public address there.
        path: a directory to create for its repository.
        bootstrap: multiaddrs of other servers.
        key: "ed25519" or "rsa". Most of the IPFS bootstrap nodes have RSA keys.
        settings: values for its configuration, by dotted key.
    """

    def __init__(
        self,
        inside: Namespace,
        ip: str,
        path: Path,
        bootstrap: tuple[str, ...] = (),
        key: str = "ed25519",
        settings: dict[str, Any] | None = None,
    ) -> None:
        self.inside = inside
        self.ip = ip
        self._path = path
        self._process: subprocess.Popen[str] | None = None
        # The test profile has no bootstrap list, delegated routers, AutoConf, mDNS or port mapping.
        self.run("init", "--profile=test", f"--algorithm={key}")
        config = json.loads((path / "config").read_text())
        defaults = {
            "Bootstrap": list(bootstrap),
            "Addresses.Swarm": [f"/ip4/0.0.0.0/tcp/{PORT}", f"/ip4/0.0.0.0/udp/{PORT}/quic-v1"],
            "Addresses.Gateway": [],
            "Routing.Type": "dhtserver",
            "Routing.LoopbackAddressesOnLanDHT": False,
            "Provide.Enabled": False,
            "HTTPRetrieval.Enabled": False,
            # Otherwise kubo offers no relay until several AutoNAT tests agree.
            "Internal.Libp2pForceReachability": "public",
        }
        for dotted, value in (defaults | (settings or {})).items():
            *sections, name = dotted.split(".")
            section = config
            for part in sections:
                section = section.setdefault(part, {})
            section[name] = value
        (path / "config").write_text(json.dumps(config))
        self.peer_id: str = config["Identity"]["PeerID"]
        self.address = f"/ip4/{ip}/tcp/{PORT}/p2p/{self.peer_id}"

    def _command(self, *words: str) -> tuple[str, ...]:
        variables = (f"IPFS_PATH={self._path}", "IPFS_TELEMETRY=off")
        logging = "GOLOG_LOG_LEVEL=error,relay=debug"
        return ("env", "-i", f"HOME={self._path}", *variables, logging, kubo_program(), *words)

    def run(self, *words: str) -> str:
        """Run `ipfs` with these arguments, and return its output."""
        return self.inside.run(*self._command(*words))

    def start(self) -> Kubo:
        """Start the daemon, and wait until it is ready."""
        with (self._path / "log").open("w") as log:
            process = self._process = self.inside.start(
                *self._command("daemon"), stdout=log, stderr=log, stdin=subprocess.DEVNULL
            )
        until(lambda: "Daemon is ready" in self.log() or process.poll() is not None)
        assert process.poll() is None, self.log()
        return self

    def stop(self) -> None:
        """Kill the daemon."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def log(self) -> str:
        """Return the daemon's output, which has a line for each reservation and circuit."""
        return (self._path / "log").read_text()

    def routing_table(self) -> str:
        """Return a listing of the servers in its public DHT routing table."""
        return self.run("stats", "dht", "wan")


def kubo_network(
    lab: Lab, folder: Path, size: int = 5, settings: dict[str, Any] | None = None
) -> list[Kubo]:
    """Start `size` servers, each in a /16 of its own, and wait until they form one DHT.

    The first is the bootstrap node. Like the real ones, it has an RSA key and is not a relay.
    """
    no_relay = {"Swarm.RelayService.Enabled": False}
    first = Kubo(*lab.host(), folder / "kubo0", key="rsa", settings=(settings or {}) | no_relay)
    servers = [first.start()]
    for number in range(1, size):
        server = Kubo(*lab.host(), folder / f"kubo{number}", (first.address,), settings=settings)
        servers.append(server.start())
    until(lambda: all(server.peer_id in first.routing_table() for server in servers[1:]))
    return servers
