"""What a request says, as a class: `LotsApi_edit` has the fields that `LotsApi.edit` asks for.

The node makes these classes from its methods. This module is for programs that import them by their
former names, as `EditBody`; nothing else loads it.
"""

from __future__ import annotations

from functools import cache
from typing import Any

from passby.node.api.routing import BodyHandler, routes


@cache
def _bodies() -> dict[str, type[Any]]:
    kinds = [one.kind for *_, one in routes(lambda kind: kind) if isinstance(one, BodyHandler)]
    return {kind.__name__.replace(".", "_"): kind for kind in kinds}


def __getattr__(name: str) -> type[Any]:
    if name.startswith("__") or name not in _bodies():
        raise AttributeError(name)
    return _bodies()[name]
