"""Request body classes for programs that import them by a deprecated name, such as `EditBody`.

The router generates these classes from the signatures of route methods. For example, `LotsApi_edit`
has one field for each body parameter of `LotsApi.edit`. This module is loaded only to resolve a
deprecated name.
"""

from __future__ import annotations

from functools import cache
from typing import Any

from passby.node.api.route_registration import BodyHandler, routes


@cache
def _body_types() -> dict[str, type[Any]]:
    body_types = [
        handler.kind
        for *_, handler in routes(lambda component: component)
        if isinstance(handler, BodyHandler)
    ]
    return {body_type.__name__.replace(".", "_"): body_type for body_type in body_types}


def __getattr__(name: str) -> type[Any]:
    if name.startswith("__") or name not in _body_types():
        raise AttributeError(name)
    return _body_types()[name]
