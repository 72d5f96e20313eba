"""Builds the routes of the local API from methods decorated with `feature.route`.

A method's parameters are read from the request's path, query string or JSON body, and are validated
against their type annotations. Every query parameter is optional. `openapi` generates the API's
description from the same annotations.
"""

from __future__ import annotations

from collections.abc import AsyncIterable, Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from inspect import Parameter, getmembers, isclass, isfunction, signature
from types import UnionType
from typing import Annotated, Any, Final, Generic, TypeVar, Union, get_args, get_origin

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from passby.node.api.limits import API_LIST_MAX
from passby.node.feature import features, int_query_parameters, parameter_types_of, route_of
from passby.node.parsing.json_value import Json
from passby.node.parsing.typed_text import check_length
from passby.node.participant import Participant
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

API_BODY_MAX: Final = 4 * 1024 * 1024
"""Maximum size in bytes of a request body. Fits 500 listings with all their text."""
QUERY_DIGITS_MAX: Final = 16
"""Maximum number of digits of an integer in a query string, which keeps it within 64 bits."""

T = TypeVar("T")


HttpAnswer = Json | Response | Awaitable[Json | Response]
Handler = Callable[[Request], HttpAnswer]
Route = tuple[str, str, Handler]
"""An HTTP method, a path and the handler for them."""


class ApiComponent:
    """Base class for a group of core API routes, the counterpart of a `NodeFeature`.

    Methods report failure by raising a `LocalError` that gives the reason and a hint on what to do
    next.
    """

    def __init__(self, participant: Participant) -> None:
        self._node = participant


@dataclass(frozen=True, slots=True)
class BodyHandler(Generic[T]):
    """A route handler that decodes the JSON body as the type `kind` and passes it to `answer`."""

    kind: type[T]
    answer: Callable[[T, Request], HttpAnswer]

    async def __call__(self, request: Request) -> Json | Response:
        result = self.answer(await _decode_body(request, self.kind), request)
        return await result if isinstance(result, Awaitable) else result


def language_in(headers: Mapping[str, str], usual: str = "") -> str:
    """Return the first language in `Accept-Language`, or `usual` (RFC 9110, section 12.5.4)."""
    return headers.get("accept-language", usual).split(",")[0].split(";")[0].strip()


async def whole_body(
    parts: AsyncIterable[bytes], most: int, too_long: Callable[[], UsageError] | None = None
) -> bytes:
    """Read a streamed request body of at most `most` bytes.

    Raises:
        UsageError: the body is longer. If given, `too_long` creates this error.
    """
    data = bytearray()
    async for chunk in parts:
        # Drain an oversized body, or the client would get a broken pipe instead of the error.
        if len(data) <= most:
            data += chunk
    if len(data) > most:
        raise (
            too_long()
            if too_long
            else UsageError(
                _("The request body can be at most {api_body_max} bytes.", api_body_max=most),
                "Send less data per request.",
            )
        )
    return bytes(data)


async def _decode_body(request: Request, body_type: type[T]) -> T:
    data = await whole_body(request.stream(), API_BODY_MAX)
    with _decode_errors_as_usage():
        return msgspec.json.decode(data or b"{}", type=body_type)


@contextmanager
def _decode_errors_as_usage() -> Iterator[None]:
    try:
        yield
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(_("Could not parse the request: {error}.", error=error)) from None


def _struct_parameter(fields: dict[str, Any]) -> str:
    """Return the name of the only parameter if it is a `Struct` for the whole body, else ""."""
    (name, field_type), *other_fields = fields.items() or (("", None),)
    return (
        name
        if not other_fields and isclass(field_type) and issubclass(field_type, msgspec.Struct)
        else ""
    )


def validate_arguments(ability: Callable[..., Any], *ids: str, **said: Any) -> dict[str, Any]:
    """Validate the arguments of a direct call to a route method, as if they came over HTTP.

    Args:
        ability: a method decorated with `route`.
        ids: the values of the path parameters, in order.
        said: the fields of the request body.

    Returns:
        The keyword arguments for the method, converted to their annotated types.
    """
    param_types = parameter_types_of(ability)
    path_args = dict(zip(param_types, ids, strict=False))
    body_param = _struct_parameter(
        {name: param_type for name, param_type in param_types.items() if name not in path_args}
    )
    _check_values(said)
    with _decode_errors_as_usage():
        if body_param:
            return path_args | {body_param: msgspec.convert(said, param_types[body_param])}
        return path_args | {
            name: msgspec.convert(value, param_types[name]) for name, value in said.items()
        }


_INT64_LIMIT: Final = 2**63
_ENCODED_FIELDS: Final = frozenset({"statement", "certificate", "found"})
"""Request fields that hold machine-made data instead of typed text, and have their own limits."""


def _check_values(fields: Mapping[str, Any]) -> None:
    """Raise `UsageError` if a request has an overlong text, or an integer beyond 64 bits."""
    for name, value in fields.items():
        if isinstance(value, msgspec.Struct):
            _check_values(msgspec.structs.asdict(value))
        elif isinstance(value, str) and name not in _ENCODED_FIELDS:
            check_length(value)
        elif name != "lots" and _has_huge_integer(value):  # each listing gets its own error
            raise UsageError(_("A number in “{name}” is too large.", name=name))


def _has_huge_integer(value: object) -> bool:
    """Return whether a decoded value has an integer that SQLite or MessagePack cannot store."""
    pending = [value]
    while pending:
        match pending.pop():
            case int(number) if not -_INT64_LIMIT <= number < _INT64_LIMIT:
                return True
            case msgspec.Struct() as struct:
                pending += msgspec.structs.astuple(struct)
            case dict() as mapping:
                pending += mapping.values()
            case list() | tuple() as members:
                pending += members
            case _:
                pass
    return False


def _parse_int(name: str, text: str) -> int:
    if not text.isascii() or not text.isdigit() or len(text) > QUERY_DIGITS_MAX:
        raise UsageError(
            _(
                "The parameter {name} must be a whole number, not “{text}”.",
                name=name,
                text=text[:20],
            )
        )
    return int(text)


def route_methods() -> list[tuple[type[Any], str, Callable[..., Any]]]:
    """Return the class, name and function of every core and feature route.

    They are sorted by path, so that /things/account precedes /things/{id}.
    """
    # These modules import this one, so they cannot be imported at the top.
    core = import_module("passby.node.api.service").CORE_COMPONENTS
    openapi = import_module("passby.node.api.openapi").OpenApiFeature
    methods = [
        (component, name, method)
        for component in (*core, openapi, *features())
        for name, method in getmembers(component, isfunction)
        if hasattr(method, "route")
    ]
    return sorted(methods, key=lambda method: route_of(method[2])[1])


def routes(find: Callable[[type[Any]], Any]) -> list[Route]:
    """Return a handler for each of `route_methods`, in the same order.

    Args:
        find: returns the instance of a component or feature class. It is called only when a request
            arrives.
    """
    return [
        (*route_of(method), _make_handler(find, component, name, method))
        for component, name, method in route_methods()
    ]


@dataclass(frozen=True, slots=True)
class RouteParameters:
    """The parameters of a route method, grouped by their place in the request.

    Attributes:
        path, query, body: the type of each parameter, by name.
        upload: the name of the parameter that receives the raw request body, or "".
    """

    path: dict[str, Any]
    query: dict[str, Any]
    body: dict[str, Any]
    upload: str

    @property
    def body_struct(self) -> str:
        """The name of the parameter that is a `Struct` for the whole JSON body, or ""."""
        return _struct_parameter(self.body)


def route_parameters(function: Callable[..., Any]) -> RouteParameters:
    """Return where a request carries each parameter of a route method."""
    method, path = route_of(function)
    types = parameter_types_of(function)
    in_path = {name: types.pop(name) for name in list(types) if f"{{{name}}}" in path}
    upload = next((name for name in types if types[name] == AsyncIterable[bytes]), "")
    types.pop(upload, None)
    if method == "GET" or upload:
        return RouteParameters(in_path, types, {}, upload)
    query_names = int_query_parameters(function)
    in_query = {name: types.pop(name) for name in list(types) if name in query_names}
    return RouteParameters(in_path, in_query, types, "")


def _member_types(annotation: Any) -> set[Any]:
    """Return the members of a union, or the type itself, without `Annotated` metadata."""
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin is Annotated:
        return _member_types(arguments[0])
    if origin in (Union, UnionType):
        return {member for argument in arguments for member in _member_types(argument)}
    return {annotation}


def _checked(name: str, value: object, param_type: Any) -> Any:
    """Return the value of a path or query parameter, if it satisfies the parameter's type."""
    try:
        return msgspec.convert(value, param_type, strict=False)
    except msgspec.ValidationError as error:
        raise UsageError(
            _("The parameter “{name}” is invalid: {error}.", name=name, error=error)
        ) from None


def _query_value(request: Request, name: str, param_type: Any, default: Any) -> Any:
    """Return the query parameter `name` converted to `param_type`, or `default` if absent.

    Unless `default` is None, it also replaces an empty value or the integer 0. `limit` is capped at
    `API_LIST_MAX`. A boolean is true if it is `1` or `true`.
    """
    name = name.rstrip("_")  # `for_` stands for the Python keyword `for`
    text = request.query_params.get(name)
    if not text and (text is None or default is not None):
        return default
    types = _member_types(param_type)
    if bool in types:
        return text in ("1", "true")
    if int not in types:
        return _checked(name, text, param_type) if text else text
    number = _parse_int(name, text) if text else None
    if not number and default is not None:
        return default
    number = min(number, API_LIST_MAX) if number and name == "limit" else number
    return _checked(name, number, param_type)


def _make_handler(
    find: Callable[[type[Any]], Any], component: type[Any], name: str, function: Callable[..., Any]
) -> Handler:
    """Build a handler that calls a route method with arguments from the path, query and body."""
    method, path = route_of(function)
    parameters = route_parameters(function)
    defaults = {
        param: parameter.default for param, parameter in signature(function).parameters.items()
    }
    assert Parameter.empty not in [defaults[param] for param in parameters.query], (
        f"{path}: every query parameter needs a default"
    )

    def call(body_args: dict[str, Any], request: Request) -> HttpAnswer:
        path_args = {
            param: _checked(param, request.path_params[param], param_type)
            for param, param_type in parameters.path.items()
        }
        query_args = {
            param: _query_value(request, param, param_type, defaults[param])
            for param, param_type in parameters.query.items()
        }
        arguments = path_args | query_args | body_args
        _check_values(arguments)
        answer: HttpAnswer = getattr(find(component), name)(**arguments)
        return answer

    if parameters.upload:
        return lambda request: call({parameters.upload: request.stream()}, request)
    if method == "GET":
        return lambda request: call({}, request)
    fields = parameters.body
    if body_param := parameters.body_struct:
        return BodyHandler(
            fields[body_param], lambda decoded, request: call({body_param: decoded}, request)
        )
    body_type = msgspec.defstruct(
        function.__qualname__,
        [
            (param, param_type)
            if defaults[param] is Parameter.empty
            else (param, param_type, defaults[param])
            for param, param_type in fields.items()
        ],
        forbid_unknown_fields=bool(fields),  # a route without body parameters ignores all fields
    )
    return BodyHandler(
        body_type,
        lambda decoded, request: call(
            {param: getattr(decoded, param) for param in fields}, request
        ),
    )
