"""Idempotency keys, unknown routes and query parameters, over a real node's socket."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any, Final

import httpx
import pytest
from tests.node.api.schema_check import components, mismatches
from tests.node.api.test_api_responses import CELL, OFFER

from passby.node.api.client import Client, NoAnswerError
from passby.node.api.openapi import openapi_document
from passby.node.lab.demo.local_cluster import LocalNode, free_ports

pytestmark = [pytest.mark.e2e, pytest.mark.long]

HOUR_MS: Final = 3_600_000


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    home = tmp_path_factory.mktemp("app") / "ann"
    node = LocalNode(home, "Ann", CELL, *free_ports(1), time.time_ns() // 1_000_000)
    node.start()
    try:
        node.wait_until_up()
        yield node
    finally:
        node.stop()


def send(
    node: LocalNode, method: str, target: str, key: str = "", **options: Any
) -> httpx.Response:
    """Send a request, and check the body of an error response against its schema."""
    transport = httpx.HTTPTransport(uds=str(node.home.socket_path))
    with httpx.Client(transport=transport, headers={"Idempotency-Key": key}, timeout=60) as client:
        response = client.request(method, f"http://passby{target}", **options)
    if response.status_code != 200:
        assert not list(mismatches(components()["ErrorResponse"], response.json(), target))
    return response


def count_listings(node: LocalNode, name: str) -> int:
    return [lot["name"] for lot in node.get("/v1/book", own=1)["lots"]].count(name)


def test_the_node_serves_its_openapi_document(node: LocalNode) -> None:
    assert node.get("/v1/openapi.json") == openapi_document()


def test_reusing_an_idempotency_key_for_another_request_fails_even_after_a_restart(
    node: LocalNode,
) -> None:
    body, other = ({"lots": [OFFER | {"name": name}]} for name in ("First", "Second"))

    def statuses() -> list[int]:
        requests = [
            ("/v1/lots", other),
            ("/v1/lots?x=1", body),
            ("/v1/away", body),
            ("/v1/lots", body),
        ]
        return [send(node, "POST", path, "k1", json=json).status_code for path, json in requests]

    assert send(node, "POST", "/v1/lots", "k1", json=body).status_code == 200
    assert statuses() == [422, 422, 422, 200]
    node.kill()
    node.start()
    node.wait_until_up()
    assert statuses() == [422, 422, 422, 202]
    retry = send(node, "POST", "/v1/lots", "k1", json=other, headers={"Passby-Retry": "1"})
    assert retry.status_code == 202
    assert (count_listings(node, "First"), count_listings(node, "Second")) == (1, 0)


def test_reusing_an_idempotency_key_fails_if_the_upload_differs_in_its_last_byte(
    node: LocalNode,
) -> None:
    upload = b"x" * 5_000_000
    statuses = [
        send(node, "POST", "/v1/pictures", "k2", content=content).status_code
        for content in (upload, upload, upload[:-1] + b"y")
    ]
    assert statuses[0] == statuses[1] != statuses[2] == 422


def test_a_reminder_retried_after_a_lost_response_is_created_once(
    node: LocalNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The same "in 1 hour" command resolves to a later timestamp when it is run again."""
    client = Client(node.home, "passby up", typed=["remind", "in 1 hour", "Bins"])
    at_ms = time.time_ns() // 1_000_000 + HOUR_MS
    exchange = client._exchange

    def lose_response(*arguments: Any) -> Iterator[bytes]:
        list(exchange(*arguments))
        raise NoAnswerError("The response was lost.")

    with monkeypatch.context() as patch:
        patch.setattr(client, "_exchange", lose_response)
        with pytest.raises(NoAnswerError):
            client.call("POST", "/v1/reminders", body={"text": "Bins", "at_ms": at_ms})
    client.call("POST", "/v1/reminders", body={"text": "Bins", "at_ms": at_ms + 5000})
    assert [reminder["at_ms"] for reminder in node.get("/v1/reminders")["reminders"]] == [at_ms]


@pytest.mark.parametrize(
    ("method", "path", "allowed"),
    [
        ("GET", "/v1/lots", "POST"),
        ("POST", "/v1/status", "GET, HEAD"),
        ("DELETE", "/v1/trades", "GET, HEAD, POST"),
    ],
)
def test_status_405_lists_all_methods_of_the_path(
    node: LocalNode, method: str, path: str, allowed: str
) -> None:
    response = send(node, method, path)
    assert (response.status_code, response.headers["Allow"]) == (405, allowed)
    assert allowed in response.json()["error"]["hint"]


def test_status_404_suggests_a_similar_path_in_the_requested_language(node: LocalNode) -> None:
    english, german = (
        send(node, "GET", "/v1/trade", headers={"Accept-Language": language})
        for language in ("en", "de")
    )
    assert english.status_code == german.status_code == 404
    assert english.json() != german.json()
    assert all("/v1/trades" in response.json()["error"]["hint"] for response in (english, german))


@pytest.mark.parametrize(("value", "count"), [("1", 1), ("true", 1), ("0", 0), ("false", 0)])
def test_a_boolean_query_parameter_accepts_true_false_1_and_0(
    node: LocalNode, value: str, count: int
) -> None:
    send(node, "POST", "/v1/lots", "k3", json={"lots": [OFFER | {"name": "Mine"}]})
    lots = send(node, "GET", f"/v1/book?own={value}").json()["lots"]
    assert [lot["name"] for lot in lots].count("Mine") == count


@pytest.mark.parametrize("at_ms", [-(2**63), 2**48, 10**30])
def test_a_gps_track_with_an_invalid_timestamp_is_refused(node: LocalNode, at_ms: int) -> None:
    track = [[52.375, 4.884, time.time_ns() // 1_000_000], [52.4, 4.9, at_ms]]
    assert send(node, "POST", "/v1/commutes", json={"trips": [track]}).status_code == 400
    assert send(node, "POST", "/v1/rides", json={"track": track}).status_code == 400


@pytest.mark.parametrize("number", [2**63, 10**30])
def test_an_integer_beyond_64_bits_is_refused(node: LocalNode, number: int) -> None:
    item = {"product": {"name": "Rice", "unit": "GRM"}}
    response = send(node, "POST", "/v1/things", json={"things": [item | {"amount": number}]})
    assert (response.status_code, "“things”" in response.text) == (400, True)
    (added,) = send(node, "POST", "/v1/things", json={"things": [item]}).json()["things"]
    event = {"kind": "used", "amount": number}
    response = send(node, "POST", f"/v1/things/{added['id']}/happened", json=event)
    assert (response.status_code, "“amount”" in response.text) == (400, True)


def test_parsing_blank_or_junk_text_does_not_cause_a_server_error(node: LocalNode) -> None:
    for words in (" ", "\n", "\0", "["):
        assert send(node, "POST", "/v1/read", json={"words": words}).status_code in (200, 400)
