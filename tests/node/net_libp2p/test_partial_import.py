"""A node imports only the parts of its libraries that it needs. The rest loads on demand."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

PROGRAM = """
import logging, sys
from passby.node.daemon.memory_tuning import loading_little

with loading_little():
    import passby.node.daemon.main
from libp2p.crypto.ed25519 import create_new_key_pair
from passby.node.net_libp2p.hardening import new_host

new_host(create_new_key_pair())
print(*sys.modules)

# A peer may have a key of another kind. coincurve has no wheel for Python 3.14.
if sys.version_info < (3, 14):
    from libp2p.crypto import secp256k1
    from libp2p.crypto.serialization import deserialize_public_key

    key = secp256k1.create_new_key_pair().public_key
    assert deserialize_public_key(key.serialize()) == key

# A program that uses passby has all of libp2p, and passby keeps its log.
import psutil
from libp2p import new_host
from libp2p.security import tls
from libp2p.transport import WebsocketTransport

assert isinstance(psutil.Process(), psutil.Process)
assert new_host().get_id() and isinstance(WebsocketTransport, type) and tls.__file__
assert logging.getLogger("libp2p").propagate
"""
NOT_LOADED = {
    *("Crypto", "OpenSSL", "aioquic", "coincurve", "dns", "fastecdsa", "grpc"),
    *("httpx", "prometheus_client", "requests", "rich", "scipy", "structlog"),
    *("trio_websocket", "zeroconf", "libp2p.bitswap", "libp2p.kad_dht", "psutil"),
}
EAGER_PROGRAM = """
import logging, sys
from passby.node.net_libp2p.hardening import new_host
from libp2p.crypto.ed25519 import create_new_key_pair

new_host(create_new_key_pair())
assert "aioquic" in sys.modules and "__getattr__" not in vars(sys.modules["libp2p"])
assert logging.getLogger("libp2p").propagate
"""


@pytest.mark.slow
def test_an_environment_variable_turns_lazy_imports_off() -> None:
    environment = {**os.environ, "PASSBY_NO_LAZY_IMPORTS": "1"}
    subprocess.run([sys.executable, "-c", EAGER_PROGRAM], check=True, env=environment)


@pytest.mark.long
@pytest.mark.slow
def test_unused_library_modules_are_loaded_only_on_demand() -> None:
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    loaded = set(done.stdout.split())
    assert "libp2p.pubsub.gossipsub" in loaded
    assert not NOT_LOADED & loaded
