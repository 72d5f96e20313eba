"""Captures all traffic on the in-memory network, including plaintext before encryption."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from passby.node.lab.simulate.memory_network import MemoryNetwork
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.protocol import direct_messages, sealed_box


def capture_traffic(monkeypatch: pytest.MonkeyPatch) -> bytearray:
    """Return a buffer that collects everything sent from now on, including the plaintext."""
    data = bytearray()

    def heard(owner: Any, name: str, at: int) -> None:
        before: Callable[..., Any] = getattr(owner, name)

        def noting(*given: Any) -> Any:
            data.extend(bytes(given[at]))
            return before(*given)

        monkeypatch.setattr(owner, name, noting)

    heard(MemoryNetwork, "publish", 2)
    heard(MemoryStream, "send_all", 1)
    heard(direct_messages, "crypto_box", 0)
    heard(sealed_box, "crypto_aead_xchacha20poly1305_ietf_encrypt", 0)
    return data
