"""Makes sending a chat message safe to retry, also after a restart.

Every message carries a receipt, a value that only its sender and its recipient know. Normally the
receipt is random. Within `sending_once`, it is derived from the caller's key instead, so a retry
produces the same receipt and the messenger finds the message that it has already stored. The
message is its own record of having been sent, so no crash can separate the two.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from hashlib import blake2b
from typing import Final

from passby.protocol.direct_messages import RECEIPT_BYTES
from passby.protocol.sealed_box import BoxKey

_KEY: Final = ContextVar("send_once_key", default=b"")


@contextmanager
def sending_once(key: bytes) -> Iterator[None]:
    """Within this block, send at most one message per recipient, however often `key` is used.

    The guarantee lasts for as long as the message stays in the message store.
    """
    token = _KEY.set(key)
    try:
        yield
    finally:
        _KEY.reset(token)


def derived_receipt(box: BoxKey, to: bytes) -> bytes | None:
    """Return the receipt for a message to the device `to`, or None outside `sending_once`."""
    if not (key := _KEY.get()):
        return None
    # The hash is keyed with a secret of this device, so the receipt stays unpredictable to relays.
    secret = box.shared_secret(box.public)
    assert secret is not None  # our own public key is valid
    return blake2b(
        to + key, key=secret, person=b"passby receipt", digest_size=RECEIPT_BYTES
    ).digest()
