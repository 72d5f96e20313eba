"""All that nodes send over the network in memory, and what they have sealed in it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from passby.node.lab.simulate.memory_network import MemoryNetwork
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.protocol import direct_messages, sealed_box


def every_byte_sent(monkeypatch: pytest.MonkeyPatch) -> bytearray:
    """Return what is filled with all that anybody sends from now on, sealed words in the clear."""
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
