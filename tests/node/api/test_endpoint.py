"""Endpoints agree with the route methods that they stand for, and build the right requests."""

from __future__ import annotations

import subprocess
import sys
from importlib import import_module
from pathlib import Path
from types import FunctionType
from typing import Any

import msgspec
import pytest

import passby.node.api
from passby.node.api import market_endpoints as api
from passby.node.api.endpoint import Endpoint
from passby.node.api.listing_types import LotJson, PublishedTerms
from passby.node.api.service import CORE_COMPONENTS
from passby.node.feature import features, parameter_types_of, route_of
from passby.node.market.listing import UNSAID, Listing, ListingPrice
from passby.node.parsing.listing_types import ListingJson, PriceJson
from passby.node.trade.json_types import SeenTerms
from passby.node.trade.shown_terms_check import DisplayedTerms


def _modules(pattern: str) -> list[Any]:
    paths = sorted(Path(passby.node.api.__file__).parent.glob(pattern))
    return [import_module(f"passby.node.api.{path.stem}") for path in paths]


ENDPOINTS = [
    value
    for module in _modules("*_endpoints.py")
    for value in vars(module).values()
    if isinstance(value, Endpoint)
]


def _evaluate(endpoint: Endpoint[..., Any]) -> Any:
    """Call an endpoint's lambda, supplying the names that its module imports only for mypy."""
    names = {
        name: value for module in _modules("*_types.py") for name, value in vars(module).items()
    }
    names |= {component.__name__: component for component in (*CORE_COMPONENTS, *features())}
    return FunctionType(endpoint.handler.__code__, names)()


def _assert_same_fields(typed_dict: type, struct: type[msgspec.Struct]) -> None:
    declared = msgspec.inspect.type_info(typed_dict)
    assert isinstance(declared, msgspec.inspect.TypedDictType)
    assert {field.name: field.required for field in declared.fields} == {
        field.encode_name: field.required for field in msgspec.structs.fields(struct)
    }


@pytest.mark.parametrize("endpoint", ENDPOINTS, ids=lambda endpoint: endpoint.line)
def test_each_client_endpoint_has_the_route_and_body_type_of_its_server_method(
    endpoint: Endpoint[..., Any],
) -> None:
    method = _evaluate(endpoint)
    if endpoint.has_body:
        method, body_type = method
        _assert_same_fields(body_type, list(parameter_types_of(method).values())[-1])
    assert " ".join(route_of(method)) == endpoint.line


@pytest.mark.parametrize(
    ("typed_dict", "struct"),
    [(ListingJson, Listing), (PriceJson, ListingPrice), (SeenTerms, DisplayedTerms)],
)
def test_client_typed_dicts_have_the_same_fields_as_the_servers_structs(
    typed_dict: type, struct: type[msgspec.Struct]
) -> None:
    _assert_same_fields(typed_dict, struct)


def test_the_api_types_for_a_listing_declare_the_fields_of_its_ledger_payload() -> None:
    assert UNSAID.keys() <= LotJson.__annotations__.keys()
    assert UNSAID.keys() - PublishedTerms.__annotations__.keys() == {
        "amount",
        "minimum",
        "step",
        "thing",
    }


class Echo:
    """A transport that returns the request."""

    def get(self, path: str, **query: Any) -> Any:
        return "GET", path, query

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        return "POST", path, body


def test_arguments_go_into_the_path_the_query_and_the_body() -> None:
    assert api.get_lot(Echo(), "ab12") == api.get_lot(Echo(), id="ab12")
    assert api.get_lot(Echo(), "ab12") == ("GET", "/v1/lots/ab12", {})
    assert api.resolve_name(Echo(), for_="take") == ("GET", "/v1/which", {"for": "take"})
    paused = api.pause_lot(Echo(), "ab12", until_ms=5)
    assert paused == ("POST", "/v1/lots/ab12/pause", {"until_ms": 5})
    step = api.trade_step(Echo(), "cd34", "say", {"text": "Hello"})
    assert step == ("POST", "/v1/trades/cd34/say", {"text": "Hello"})


def test_an_endpoint_rejects_more_positional_arguments_than_its_path_takes() -> None:
    with pytest.raises(AssertionError, match="by keyword"):
        api.pause_lot(Echo(), "ab12", 5)


def test_importing_the_endpoints_loads_no_other_part_of_the_api() -> None:
    code = "import sys, passby.node.api.market_endpoints; print(*sys.modules)"
    loaded = subprocess.run(
        [sys.executable, "-c", code], check=True, capture_output=True, text=True
    ).stdout.split()
    assert {name for name in loaded if name.startswith(("passby.node.api.", "msgspec"))} == {
        "passby.node.api.endpoint",
        "passby.node.api.market_endpoints",
    }
