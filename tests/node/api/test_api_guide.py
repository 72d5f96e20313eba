"""Runs the examples in docs/guides/api.md and the API reference against two real nodes.

The test sends each curl command's request with httpx, so it does not need curl. In a documented
response, `...` stands for omitted fields and a string that ends in `…` is a shortened id.
"""

from __future__ import annotations

import argparse
import json
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final, NamedTuple

import httpx
import pytest
from tests.node.api.page import ROOT, read_page

from passby.geo.cells import cell_at, cell_text
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = pytest.mark.e2e

GUIDE: Final = (ROOT / "docs" / "guides" / "api.md").read_text(encoding="utf-8")
SOCKET_IN_GUIDE: Final = "/home/bo/.local/share/passby/passby.sock"
TIMEOUT_S: Final = 30


class Example(NamedTuple):
    """A curl command, the person who runs it, and its documented output."""

    person: str
    command: str
    output: str


def examples(page: str) -> Iterator[Example]:
    for block in re.findall(r"^```console\n(.*?)^```", page, re.MULTILINE | re.DOTALL):
        for person, text in re.findall(r"(?ms)^(\w*)\$ (.*?)(?=^\w*\$ |\Z)", block):
            if not text.startswith("cd "):
                # A command ends at the first line break outside single quotes.
                match = re.fullmatch(r"(?s)(curl (?:'[^']*'|[^'\n])*)\n(.*)", text)
                assert match, text
                yield Example(person or "bo", match[1], match[2])


def parse_curl(command: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="curl")
    parser.add_argument("url")
    parser.add_argument("--unix-socket", required=True, choices=["passby.sock"])
    parser.add_argument("-H", dest="headers", action="append", default=[])
    parser.add_argument("-X", dest="method")
    parser.add_argument("-d", dest="body")
    parser.add_argument("-N", dest="is_stream", action="store_true")
    return parser.parse_args(shlex.split(command)[1:])


def parse_output(text: str) -> Any:
    return json.loads(text.replace(", ...}", ', "...": null}'))


def matches(shown: Any, actual: Any, names: dict[str, str]) -> bool:
    """Compare documented JSON with real JSON, and add the real ids and codes to `names`."""
    if type(shown) is not type(actual):
        return False
    if isinstance(shown, list):
        return len(shown) == len(actual) and all(
            matches(one, other, names) for one, other in zip(shown, actual, strict=True)
        )
    if isinstance(shown, dict):
        keys = shown.keys() - {"..."}
        if not (keys <= actual.keys() if "..." in shown else keys == actual.keys()):
            return False
        if "code" in keys and actual["code"]:
            names[shown["code"]] = actual["code"]
            keys.remove("code")
        return all(matches(shown[key], actual[key], names) for key in keys)
    if isinstance(shown, str) and shown.endswith("…"):
        return bool(names.setdefault(shown[:-1], actual) == actual)
    return bool(shown == actual)


def connect(node: LocalNode) -> httpx.Client:
    transport = httpx.HTTPTransport(uds=str(node.home.socket_path))
    return httpx.Client(transport=transport, timeout=TIMEOUT_S)


def check_request(node: LocalNode, example: Example, names: dict[str, str]) -> None:
    """Send an example's request. A GET is repeated while entries are still propagating."""
    command = example.command
    for shown, actual in names.items():
        command = command.replace(shown, actual)
    curl = parse_curl(command)
    method = curl.method or ("POST" if curl.body else "GET")
    headers = dict(header.split(": ") for header in curl.headers)
    expected = parse_output(example.output)
    deadline_s = time.monotonic() + TIMEOUT_S
    with connect(node) as client:
        while True:
            url = f"http://{curl.url}"
            response = client.request(method, url, headers=headers, content=curl.body)
            if matches(expected, response.json(), bound := dict(names)):
                names.update(bound)
                return
            assert method == "GET", (command, response.text)
            assert time.monotonic() < deadline_s, (command, response.text)
            time.sleep(0.05)


def check_stream(lines: Iterator[str], example: Example, names: dict[str, str]) -> None:
    """Assert that the stream contains the example's events in the documented order."""
    comment, *shown_events = example.output.strip().split("\n\n")
    assert next(lines) == comment
    events = (json.loads(line[6:]) for line in lines if line.startswith("data: "))
    assert shown_events
    for shown in shown_events:
        expected = parse_output(shown.removeprefix("data: "))
        assert any(matches(expected, event, dict(names)) for event in events), shown


def python_commands(node: LocalNode) -> list[list[str]]:
    programs = re.findall(r"^```python\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    assert all(SOCKET_IN_GUIDE in text or "passby.Client()" in text for text in programs)
    socket, client = str(node.home.socket_path), f"passby.Client({str(node.home.path)!r})"
    programs = [text.replace("passby.Client()", client) for text in programs]
    return [[sys.executable, "-c", text.replace(SOCKET_IN_GUIDE, socket)] for text in programs]


def check_offer_watcher(command: list[str], seller: LocalNode, output: Path) -> None:
    """Publish offers until the program, which takes a moment to connect, prints one."""
    price = {"minor": 100, "per_amount": 1, "currency": "EUR"}
    offer = {"side": "offer", "name": "Hammer", "unit": "H87", "amount": 1, "price": price}

    def has_printed() -> bool:
        seller.post("/v1/lots", {"lots": [offer]})
        time.sleep(0.5)
        return "New offer: Hammer" in output.read_text(encoding="utf-8")

    with output.open("wb") as file, subprocess.Popen(command, stdout=file) as watcher:
        try:
            wait_for("the program prints the offer", has_printed)
        finally:
            watcher.kill()


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[dict[str, LocalNode]]:
    """Start Anna's and Bo's nodes and connect them."""
    cell, now_ms = cell_text(cell_at(52.375, 4.884)), time.time_ns() // 1_000_000
    anna, bo = (
        LocalNode(tmp_path / name, name, cell, port, now_ms)
        for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
    )
    with ExitStack() as stack:
        for node in (anna, bo):
            stack.callback(node.stop)
            node.start()
        for node in (anna, bo):
            node.wait_until_up()
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        # The guide shows the offer as entry 3, after Anna's first entry and her vouch for Bo.
        wait_for("Anna's vouch", lambda: anna.get("/v1/vouches")["given"])
        yield {"anna": anna, "bo": bo}


@pytest.mark.long
def test_the_examples_produce_the_documented_output(
    nodes: dict[str, LocalNode], tmp_path: Path
) -> None:
    every = [*examples(GUIDE), *examples(read_page("README.md"))]
    (stream,) = (example for example in every if parse_curl(example.command).is_stream)
    requests = [example for example in every if example is not stream]
    assert len(requests) >= 16
    names: dict[str, str] = {}
    *searches, watch_offers = python_commands(nodes["bo"])
    url = f"http://{parse_curl(stream.command).url}"
    with connect(nodes[stream.person]) as client, client.stream("GET", url) as events:
        assert events.headers["content-type"].startswith("text/event-stream")
        for example in requests:
            check_request(nodes[example.person], example, names)
            if "/v1/book" in example.command:
                for search in searches:
                    printed = subprocess.check_output(search, text=True, timeout=TIMEOUT_S)
                    assert printed == "Brake fluid DOT 4 946 MLT\n"
        check_stream(events.iter_lines(), stream, names)
    check_offer_watcher(watch_offers, nodes["anna"], tmp_path / "offers.txt")
