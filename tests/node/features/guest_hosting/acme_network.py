"""A private network with Pebble, the ACME test server, on which ports 80 and 443 are free.

The network is a namespace with only loopback and its own /etc/hosts, so that nothing can reach a
real certificate authority or resolver.
"""

from __future__ import annotations

import json
import os
import shutil
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final, NamedTuple
from urllib.request import urlopen

import pytest
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.lab.demo.local_cluster import wait_for

DOMAIN: Final = "market.example.org"
DIRECTORY: Final = "https://127.0.0.1:14000/dir"
_MANAGEMENT: Final = "https://127.0.0.1:15000"
_HOSTS: Final = f"127.0.0.1 localhost {DOMAIN}\n"
_UNSHARE: Final = ("unshare", "--map-root-user", "--net", "--mount")
_SETUP: Final = 'ip link set lo up && mount --bind "$0" /etc/hosts && exec "$@"'


def _is_inside() -> bool:
    return Path("/etc/hosts").read_text().startswith(_HOSTS)


def ran_in_private_network(request: pytest.FixtureRequest, folder: Path) -> bool:
    """Run the calling test again in the private network and return True, or return False there."""
    if _is_inside():
        return False
    if not all(map(shutil.which, ("pebble", "unshare", "ip"))):
        pytest.skip("needs pebble and network namespaces; `make test-deps` installs the programs")
    hosts = folder / "hosts"
    hosts.write_text(_HOSTS)
    enter = [*_UNSHARE, "sh", "-c", _SETUP, str(hosts)]
    if subprocess.run([*enter, "true"], check=False).returncode:
        pytest.skip("needs network and mount namespaces")
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.lower().endswith("_proxy") and not name.startswith("PYTEST_")
    }
    # Without its own base directory, the inner pytest would clean up the shared one at exit, while
    # other workers are still using it.
    options = ["-q", "--tb=short", f"--basetemp={folder / 'inner'}"]
    result = subprocess.run(
        [*enter, sys.executable, "-m", "pytest", *options, request.node.nodeid],
        cwd=request.config.rootpath,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    assert "1 passed" in result.stdout, result.stdout
    return True


class Pebble(NamedTuple):
    """A running Pebble.

    Attributes:
        ca_file: the certificate that verifies its ACME directory.
        root, intermediate: the PEM certificates with which it issues certificates.
    """

    ca_file: Path
    root: str
    intermediate: str

    def client_context(self) -> ssl.SSLContext:
        """Return a TLS context that trusts only the certificates that this server issues."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=self.root)
        return context


@contextmanager
def pebble(folder: Path, name: str = "localhost") -> Iterator[Pebble]:
    """Run Pebble, which validates challenges on port 80 like a real authority.

    Other namespaces can reach its directory under `name`.
    """
    assert _is_inside(), "only in the private network"
    chain, key, config = folder / "pebble.pem", folder / "pebble.key", folder / "pebble.json"
    write_certificate(chain, key, name)
    settings = {
        "listenAddress": ":14000",
        "managementListenAddress": "127.0.0.1:15000",
        "certificate": str(chain),
        "privateKey": str(key),
        "httpPort": 80,
        "tlsPort": 443,
    }
    config.write_text(json.dumps({"pebble": settings}))
    # By default Pebble sleeps, rejects nonces and reuses validations, all at random.
    chance = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}
    context = ssl.create_default_context(cafile=chain)

    def fetch(url: str) -> str:
        with suppress(OSError), urlopen(url, context=context) as response:  # noqa: S310 - loopback
            return str(response.read().decode())
        return ""

    with (folder / "pebble.log").open("w") as log:
        process = subprocess.Popen(
            ["pebble", "-config", config],  # noqa: S607 - looked up on PATH
            env=os.environ | chance,
            stdout=log,
            stderr=log,
        )
    try:
        wait_for("Pebble", lambda: fetch(DIRECTORY))
        root = wait_for("Pebble's root", lambda: fetch(f"{_MANAGEMENT}/roots/0"))
        yield Pebble(chain, root, fetch(f"{_MANAGEMENT}/intermediates/0"))
    finally:
        process.terminate()
        process.wait()
