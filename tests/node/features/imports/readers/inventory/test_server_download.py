"""Downloads from Grocy and Homebox servers, using the same API as their web UIs."""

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


def test_the_homebox_export_needs_a_valid_api_key() -> None:
    with program(homebox) as (url, asked):
        assert download_export(resolve_endpoint(url, at_home=True), KEY) == (
            "homebox.csv", b"HB.name,HB.location\nSaw,Garage\n"
        )  # fmt: skip
        assert asked == ["/api/v1/status", "/api/v1/entities/export"]
        with pytest.raises(LocalError, match="rejected the API key"):
            download_export(resolve_endpoint(url, at_home=True), "hb_other")


def test_each_grocy_entity_is_downloaded_separately() -> None:
    with program(grocy) as (url, _):
        name, data = download_export(resolve_endpoint(f"{url}/", at_home=True), KEY)
    answers = json.loads(data)
    assert name == "grocy.json"
    assert answers.keys() == {*ENTITIES, "config"}
    assert answers["stock"] == [{"id": 1, "name": "stock"}]


@pytest.mark.slow
def test_redirects_are_not_followed() -> None:
    def leading_on(_: str, __: Mapping[str, str]) -> Answer:
        return 302, "", {"Location": f"{other}/api/system/config"}

    with program(grocy) as (other, others), program(leading_on) as (url, _):
        with pytest.raises(LocalError, match="HTTP 302"):
            download_export(resolve_endpoint(url, at_home=True), KEY)
        assert others == []


def test_an_unknown_server_is_refused() -> None:
    with (
        program(lambda _, __: (200, "<html>", {})) as (url, _),
        pytest.raises(LocalError, match="not a Grocy or Homebox server"),
    ):
        download_export(resolve_endpoint(url, at_home=True), KEY)


@pytest.mark.parametrize(
    "url", ["http://127.0.0.1:9283", "http://localhost:9283", "http://[::ffff:127.0.0.1]:9283"]
)
def test_a_private_network_address_needs_the_at_home_option(url: str) -> None:
    with pytest.raises(UsageError, match="on a private network"):
        resolve_endpoint(url, at_home=False)


@pytest.mark.parametrize(
    "url", ["http://", "http://ann:word@127.0.0.1/", "http://127.0.0.1:99999/", "http://0.0.0.0/"]
)
def test_an_invalid_server_url_is_refused(url: str) -> None:
    with pytest.raises(UsageError):
        resolve_endpoint(url, at_home=True)


def test_urls_are_distinguished_from_file_names() -> None:
    assert is_address("HTTPS://grocy.example")
    assert not is_address("homebox.csv")
