"""Request body classes for programs that import them by a deprecated name, such as `EditBody`.

The router generates these classes from the signatures of route methods. For example, `LotsApi_edit`
has one field for each body parameter of `LotsApi.edit`. This module is loaded only to resolve a
deprecated name.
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
