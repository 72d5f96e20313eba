"""A Grocy and a Homebox that run are asked as their own pages ask them."""

from __future__ import annotations

import json
from collections.abc import Mapping

import pytest
from tests.node.features.imports.programs import KEY, Answer, grocy, homebox, program

from passby.node.features.imports.readers.inventory.grocy import ENTITIES
from passby.node.features.imports.readers.inventory.server_download import (
    download_export,
    is_address,
)
from passby.node.network.http_client import resolve_endpoint
from passby.protocol.errors import LocalError, UsageError


def test_homebox_gives_its_table_to_whoever_has_a_key() -> None:
    with program(homebox) as (url, asked):
        assert download_export(resolve_endpoint(url, at_home=True), KEY) == (
            "homebox.csv", b"HB.name,HB.location\nSaw,Garage\n"
        )  # fmt: skip
        assert asked == ["/api/v1/status", "/api/v1/entities/export"]
        with pytest.raises(LocalError, match="rejected the API key"):
            download_export(resolve_endpoint(url, at_home=True), "hb_other")


def test_grocy_gives_each_kind_of_thing_by_itself() -> None:
    with program(grocy) as (url, _):
        name, data = download_export(resolve_endpoint(f"{url}/", at_home=True), KEY)
    answers = json.loads(data)
    assert name == "grocy.json"
    assert answers.keys() == {*ENTITIES, "config"}
    assert answers["stock"] == [{"id": 1, "name": "stock"}]


def test_no_program_leads_on_to_another_address() -> None:
    def leading_on(_: str, __: Mapping[str, str]) -> Answer:
        return 302, "", {"Location": f"{other}/api/system/config"}

    with program(grocy) as (other, others), program(leading_on) as (url, _):
        with pytest.raises(LocalError, match="HTTP 302"):
            download_export(resolve_endpoint(url, at_home=True), KEY)
        assert others == []


def test_something_else_is_no_program_of_these() -> None:
    with (
        program(lambda _, __: (200, "<html>", {})) as (url, _),
        pytest.raises(LocalError, match="not a Grocy or Homebox server"),
    ):
        download_export(resolve_endpoint(url, at_home=True), KEY)


@pytest.mark.parametrize(
    "url", ["http://127.0.0.1:9283", "http://localhost:9283", "http://[::ffff:127.0.0.1]:9283"]
)
def test_an_address_at_home_has_to_be_allowed(url: str) -> None:
    with pytest.raises(UsageError, match="on a private network"):
        resolve_endpoint(url, at_home=False)


@pytest.mark.parametrize(
    "url", ["http://", "http://ann:word@127.0.0.1/", "http://127.0.0.1:99999/", "http://0.0.0.0/"]
)
def test_what_is_no_address_of_a_program_is_refused(url: str) -> None:
    with pytest.raises(UsageError):
        resolve_endpoint(url, at_home=True)


def test_a_file_is_told_from_an_address() -> None:
    assert is_address("HTTPS://grocy.example")
    assert not is_address("homebox.csv")
