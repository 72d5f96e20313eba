"""Typed references to core API routes, for clients that must not import the engine.

A module of endpoints imports the route classes under `TYPE_CHECKING` only:

    get_lot = endpoint("GET /v1/lots/{id}", lambda: LotsApi.lot)

The lambda is never called. It gives mypy the method's parameters and return type, so
`get_lot(session, lot_id)` is checked like a direct call. `tests/node/api/test_endpoint.py` checks
that each endpoint's line and body type agree with its method.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Generic, ParamSpec, Protocol, TypeVar, overload

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping
    from typing import Concatenate

    from msgspec import Struct

_P = ParamSpec("_P")
_R = TypeVar("_R")
_B = TypeVar("_B", bound="Mapping[str, object]")
_S = TypeVar("_S", bound="Struct")


class Transport(Protocol):
    """Sends requests to a node and returns the decoded responses, as the CLI's `Session` does."""

    def get(self, path: str, **query: Any) -> Any: ...

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any: ...


class Endpoint(Generic[_P, _R]):
    """A callable that sends one route's request. Create it with `endpoint` or `body_endpoint`."""

    def __init__(self, line: str, handler: Callable[[], object], *, has_body: bool = False) -> None:
        self.line = line
        self.handler = handler
        self.has_body = has_body

    def __call__(self, transport: Transport, /, *args: _P.args, **kwargs: _P.kwargs) -> _R:
        """Send the request and return the response.

        Pass path parameters by position, followed by the body for a `body_endpoint`. Pass all other
        parameters by keyword.
        """
        method, template = self.line.split()
        positional: list[Any] = list(args)
        # A trailing underscore avoids a Python keyword, as in `for_`.
        fields = {name.rstrip("_"): value for name, value in kwargs.items()}
        if self.has_body:
            fields = dict(positional.pop())
        path = "/".join(
            str(positional.pop(0) if positional else fields.pop(segment[1:-1]))
            if segment.startswith("{")
            else segment
            for segment in template.split("/")
        )
        assert not positional, f"{self.line}: pass query and body parameters by keyword"
        response: _R = (
            transport.get(path, **fields) if method == "GET" else transport.post(path, fields)
        )
        return response


@overload
def endpoint(
    line: str, handler: Callable[[], Callable[Concatenate[Any, _P], Awaitable[_R]]]
) -> Endpoint[_P, _R]: ...
@overload
def endpoint(
    line: str, handler: Callable[[], Callable[Concatenate[Any, _P], _R]]
) -> Endpoint[_P, _R]: ...
def endpoint(line: str, handler: Callable[[], object]) -> Endpoint[..., Any]:
    """Return the endpoint for the route `line`, with the types of the method `handler()`."""
    return Endpoint(line, handler)


@overload
def body_endpoint(
    line: str, handler: Callable[[], tuple[Callable[[Any, _S], Awaitable[_R]], type[_B]]]
) -> Endpoint[[_B], _R]: ...
@overload
def body_endpoint(
    line: str, handler: Callable[[], tuple[Callable[[Any, str, _S], Awaitable[_R]], type[_B]]]
) -> Endpoint[[str, _B], _R]: ...
@overload
def body_endpoint(
    line: str, handler: Callable[[], tuple[Callable[[Any, str, str, _S], Awaitable[_R]], type[_B]]]
) -> Endpoint[[str, str, _B], _R]: ...
def body_endpoint(line: str, handler: Callable[[], object]) -> Endpoint[..., Any]:
    """Return the endpoint for a route whose method takes its whole body as a `Struct`.

    `handler()` is the method and a TypedDict with the fields of that `Struct`. The caller passes
    the TypedDict.
    """
    return Endpoint(line, handler, has_body=True)
