"""A list of callbacks, which a component exposes so that others can subscribe to an event."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

F = TypeVar("F", bound=Callable[..., Any])


class Callbacks(list[F]):
    """The callbacks subscribed to one event, in order of registration.

    Calling the list adds a callback: `component.on_change(callback)`. The component that owns the
    list iterates over it to invoke the callbacks.
    """

    def __call__(self, tell: F) -> None:
        """Register the function `tell` as a callback."""
        self.append(tell)
