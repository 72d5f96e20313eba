"""Subscribes a task that does not live as long as its node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from passby.node.callbacks import Callbacks


@contextmanager
def subscribed(callback: Callable[..., None], events: Iterable[Callbacks[Any]]) -> Iterator[None]:
    """Call `callback` at each of the events within the block."""
    with ExitStack() as stack:
        for event in events:
            event(callback)
            stack.callback(event.remove, callback)
        yield
