"""The API reference matches the routes, request bodies and events in the code."""

from __future__ import annotations

import ast
from typing import Any
from unittest.mock import MagicMock

import msgspec
import pytest
from tests.node.api.page import (
    EVENTS,
    RECORDS,
    ROOT,
    ROUTES,
    Field,
    Shape,
    read_trade_steps,
    resolved,
)

from passby.node.api.route_registration import BodyHandler, routes
from passby.node.api.trades import TradesApi
from passby.node.market.listing import Listing
from passby.protocol.errors import UsageError


class Query(dict[str, str]):
    """An empty query that notes what is looked for in it."""

    def __init__(self) -> None:
        super().__init__()
        self.asked: set[str] = set()

    def get(self, key: str, default: Any = None) -> Any:
        self.asked.add(key)
        return default


def body_shape(kind: msgspec.inspect.Type) -> Shape:
    """Return what a body's type takes, in the page's terms."""
    match kind:
        case msgspec.inspect.StructType(fields=fields):
            return {f.name: Field(not f.required, body_shape(f.type)) for f in fields}
        case (
            msgspec.inspect.ListType(item_type=item) | msgspec.inspect.VarTupleType(item_type=item)
        ):
            inner = body_shape(item)
            return None if inner is None else [inner]
        case msgspec.inspect.UnionType(types=types):
            return next((shape for one in types if (shape := body_shape(one))), None)
        case _:
            return None


def in_full(shape: Shape) -> Shape:
    """Return a shape with its records written out, but for lots, which are read on their own."""
    if isinstance(shape, list):
        inner = in_full(shape[0])
        return None if inner is None else [inner]
    shape = None if shape == "Listing" else resolved(shape)
    if isinstance(shape, dict):
        return {name: Field(each.optional, in_full(each.shape)) for name, each in shape.items()}
    return shape


def test_the_page_has_every_route_with_all_that_it_takes_and_no_other() -> None:
    found = {f"{method} {path}": handler for method, path, handler in routes(MagicMock())}
    assert ROUTES.keys() == found.keys()
    no_json = {"GET /v1/events", "GET /v1/pictures/{id}", "GET /v1/backup"}
    assert {name for name, row in ROUTES.items() if row.answer is None} == no_json
    for name, handler in found.items():
        request = MagicMock(query_params=Query(), path_params={"id": "0e25c1be", "step": "say"})
        taken: Shape = {}
        if isinstance(handler, BodyHandler):
            taken = body_shape(msgspec.inspect.type_info(handler.kind))
            handler.answer(MagicMock(), request)
        else:
            handler(request)
        assert in_full(ROUTES[name].body) == taken, name
        assert ROUTES[name].query == request.query_params.asked, name


def test_the_page_says_what_a_listing_may_have() -> None:
    taken = body_shape(msgspec.inspect.type_info(Listing))
    assert in_full(RECORDS["Listing"]) == taken


async def test_the_page_has_every_step_of_a_trade() -> None:
    listed = read_trade_steps()
    with pytest.raises(UsageError) as caught:
        await TradesApi(MagicMock(), MagicMock(), MagicMock()).step(
            "0e25c1be", "steal", MagicMock()
        )
    assert set(caught.value.hint.removeprefix("Steps: ").rstrip(".").split(", ")) == listed.keys()
    body = ROUTES["POST /v1/trades/{id}/{step}"].body
    assert isinstance(body, dict)
    assert {name for names in listed.values() for name in names} == body.keys()


def told_events() -> set[str]:
    """Return the kinds of event that stand in the source, where they are made or told."""
    sources = (path.read_text(encoding="utf-8") for path in (ROOT / "node").rglob("*.py"))
    told = [
        event
        for source in sources
        if "events.emit(" in source
        for call in ast.walk(ast.parse(source))
        if isinstance(call, ast.Call) and ast.unparse(call.func).endswith("events.emit")
        for event in call.args
    ]
    made = ast.walk(ast.parse((ROOT / "node" / "events.py").read_text(encoding="utf-8")))
    kinds = [
        value
        for event in (*told, *made)
        if isinstance(event, ast.Dict)
        for key, value in zip(event.keys, event.values, strict=True)
        if isinstance(key, ast.Constant) and key.value == "kind"
    ]
    words = [
        word for kind in kinds if not isinstance(kind, ast.Subscript) for word in ast.walk(kind)
    ]
    return {str(word.value) for word in words if isinstance(word, ast.Constant)}


def test_the_page_has_every_event_that_the_code_tells() -> None:
    assert told_events() | {"peer-connected", "peer-disconnected"} == EVENTS.keys()
