"""Generates the OpenAPI 3.1 document of the local API from the route methods, and serves it.

Types come from the methods' annotations, and descriptions from Google-style docstrings: `Args:` for
a route's parameters, and `Attributes:` for the fields of a record.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache
from inspect import Parameter, signature
from typing import Any, Final, get_type_hints

import msgspec
import trio
from starlette.responses import Response

from passby.node.api.docstrings import Docstring, parse_docstring
from passby.node.api.error_json import ERROR_STATUSES, STATUS_BY_EXIT_CODE, ErrorResponse
from passby.node.api.idempotency import CALL_KEY_MAX
from passby.node.api.json_schema import Field, SchemaBuilder
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.openapi_tags import OTHER, TAGS, tag_of
from passby.node.api.route_registration import (
    API_BODY_MAX,
    QUERY_DIGITS_MAX,
    RouteParameters,
    route_methods,
    route_parameters,
)
from passby.node.feature import NodeFeature, raw_response_of, route, route_of
from passby.node.parsing.json_value import Json
from passby.node.parsing.limits import FREE_TEXT_MAX
from passby.protocol import errors

_DESCRIPTION: Final = f"""\
The local API of a passby node.

**Authentication.** The node serves this API only on the Unix socket `passby.sock` in its data
directory. Only the operating system user who runs the node can open the socket, so there is no
password or token. A request with an `Origin`, `Referer` or `Sec-Fetch-Site` header is refused with
status 409, so that web pages cannot use the API through a proxy.

**Compatibility.** Later versions may add fields to responses. Ignore fields that you do not know.

**Ids.** Keys and ids are hexadecimal. A request may use a unique prefix of four or more digits.

**Limits.** A JSON body may have {API_BODY_MAX // 2**20} MiB, and a text parameter
{FREE_TEXT_MAX:,} characters. A list in a response has at most {API_LIST_MAX:,} elements.

**Errors.** Every status other than 200, including 202, has an `ErrorResponse` as its body.
"""
_HEADERS: Final = {
    "IdempotencyKey": {
        "name": "Idempotency-Key",
        "in": "header",
        "description": (
            "A random value that makes the request safe to retry. A retry with the same key, path,"
            " query and body gets the original response, or status 202 if that response is no"
            " longer cached. A different request with the same key gets status 422."
        ),
        "schema": {"type": "string", "maxLength": CALL_KEY_MAX},
    },
    "Retry": {
        "name": "Passby-Retry",
        "in": "header",
        "description": (
            "Treat a request with a known `Idempotency-Key` as a retry even if its body differs,"
            " for example in a timestamp."
        ),
        "schema": {"type": "string", "enum": ["1"]},
    },
    "AcceptLanguage": {
        "name": "Accept-Language",
        "in": "header",
        "description": "The language of messages, such as `de`. The default is English.",
        "schema": {"type": "string"},
    },
}
_POST_ONLY_STATUSES: Final = frozenset({202, 412, 422})
_JSON: Final = "application/json"
_BINARY: Final = {"type": "string", "format": "binary"}


class OpenApiFeature(NodeFeature):
    """Serves the OpenAPI document."""

    @route("GET /v1/openapi.json")
    async def show(self) -> dict[str, object]:
        """Return the OpenAPI 3.1 document that describes this API."""
        return await trio.to_thread.run_sync(openapi_document)


@cache
def openapi_document() -> Json:
    """Return the OpenAPI document of all core and feature routes. Callers must not modify it."""
    builder = SchemaBuilder()
    paths: dict[str, Json] = {}
    for _component, _name, function in route_methods():
        method, path = route_of(function)
        paths.setdefault(path, {})[method.lower()] = _operation(function, builder)
    error_responses = {
        name: {
            "description": description,
            "content": {_JSON: {"schema": builder.schema(ErrorResponse)}},
        }
        for name, description in ERROR_STATUSES.values()
    }
    error_responses[ERROR_STATUSES[405][0]]["headers"] = {
        "Allow": {"description": "The methods that the path takes.", "schema": {"type": "string"}}
    }
    used_tags = {tag_of(path) for path in paths}
    return {
        "openapi": "3.1.0",
        "info": {"title": "passby", "version": "1", "description": _DESCRIPTION},
        "servers": [
            {"url": "http://passby", "description": "Any host name, over the Unix socket."}
        ],
        "security": [],
        "tags": [
            {"name": tag.name, "description": f"{tag.contents}."}
            for tag in (*TAGS, OTHER)
            if tag in used_tags
        ],
        "paths": paths,
        "components": {
            "schemas": builder.components(),
            "parameters": _HEADERS,
            "responses": error_responses,
        },
    }


def _operation(function: Callable[..., Any], builder: SchemaBuilder) -> Json:
    method, path = route_of(function)
    docstring = parse_docstring(function.__doc__)
    parameters = route_parameters(function)

    def fields(types: dict[str, Any]) -> list[Field]:
        defaults = {name: signature(function).parameters[name].default for name in types}
        return [
            Field(
                name,
                types[name],
                default is Parameter.empty,
                docstring.fields.get(name, ""),
                msgspec.NODEFAULT if default is Parameter.empty else default,
            )
            for name, default in defaults.items()
        ]

    headers = (*(("IdempotencyKey", "Retry") if method == "POST" else ()), "AcceptLanguage")
    operation: Json = {
        # Derived from the URL, so that renaming a method does not change generated clients.
        "operationId": re.sub(
            r"\W+", "_", f"{method} {path.removeprefix('/v1')}".replace("{", "by_")
        )
        .strip("_")
        .lower(),
        "tags": [tag_of(path).name],
        "summary": docstring.summary,
        "parameters": [
            *(_parameter(field, "path", builder) for field in fields(parameters.path)),
            *(_parameter(field, "query", builder) for field in fields(parameters.query)),
            *({"$ref": f"#/components/parameters/{name}"} for name in headers),
        ],
    }
    if description := _description(docstring):
        operation["description"] = description
    if body := _request_body(parameters, fields(parameters.body), docstring, builder):
        operation["requestBody"] = body
    operation["responses"] = {"200": _success(function, docstring, builder)} | {
        str(status): {"$ref": f"#/components/responses/{name}"}
        for status, (name, _) in ERROR_STATUSES.items()
        if method == "POST" or status not in _POST_ONLY_STATUSES
    }
    return operation


def _description(docstring: Docstring) -> str:
    """Return a route's details, followed by its `Raises:` entries under their HTTP statuses."""
    lines = []
    for name, condition in docstring.raises:
        error = getattr(errors, name, errors.LocalError)
        if error is errors.LocalError:  # its exit code, and so its status, varies
            lines.append(f"- Error: {condition}")
        else:
            status = STATUS_BY_EXIT_CODE.get(error.exit_code, 503)
            lines.append(f"- Status {412 if error is errors.ChangedError else status}: {condition}")
    return "\n\n".join(filter(None, (docstring.details, "\n".join(lines))))


def _parameter(field: Field, location: str, builder: SchemaBuilder) -> Json:
    schema = builder.field_schema(field)
    description = schema.pop("description", "")
    # A URL cannot express null. Omitting the parameter has that meaning.
    members = [member for member in schema.pop("anyOf", ()) if member != {"type": "null"}]
    schema |= {"anyOf": members} if len(members) > 1 else members[0] if members else {}
    if schema.get("type") == "integer":
        schema = {"minimum": 0, "maximum": 10**QUERY_DIGITS_MAX - 1} | schema
    return {
        "name": field.name.rstrip("_"),
        "in": location,
        "required": location == "path",
        **({"description": description} if description else {}),
        "schema": schema,
    }


def _request_body(
    parameters: RouteParameters, fields: list[Field], docstring: Docstring, builder: SchemaBuilder
) -> Json | None:
    if parameters.upload:
        body: Json = {"content": {"application/octet-stream": {"schema": _BINARY}}}
    elif parameters.body_struct:
        schema = builder.schema(parameters.body[parameters.body_struct])
        body = {"required": True, "content": {_JSON: {"schema": schema}}}
    elif fields:
        schema = builder.object_schema(fields, is_closed=True)
        body = {"required": "required" in schema, "content": {_JSON: {"schema": schema}}}
    else:
        return None
    if description := docstring.fields.get(parameters.upload or parameters.body_struct):
        body["description"] = description
    return body


def _success(function: Callable[..., Any], docstring: Docstring, builder: SchemaBuilder) -> Json:
    raw = raw_response_of(function)
    if raw is None:
        content = {_JSON: {"schema": builder.schema(_return_type(function))}}
    elif raw.record_type is None:
        content = {raw.media_type: {"schema": _BINARY}}
    else:
        # OpenAPI 3.1 cannot describe the records of a stream, so they go in an extension.
        record = builder.schema(raw.record_type)
        content = {raw.media_type: {"schema": {"type": "string"}, "x-record-schema": record}}
    return {"description": docstring.returns or "Success.", "content": content}


def _return_type(function: Callable[..., Any]) -> Any:
    """Return a route's response type, or `Any` if it is unknown, which the tests report."""
    try:
        annotation = get_type_hints(function, include_extras=True)["return"]
    except NameError:  # imported only under `TYPE_CHECKING`
        return Any
    return Any if annotation is Response else annotation
