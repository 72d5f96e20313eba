"""Runs schemathesis on every route of a node that already has listings, trades and items."""

from __future__ import annotations

import json
import os
import re
import subprocess
from collections import Counter
from pathlib import Path
from typing import Any, Final

from tests.node.api.schema_check import operations
from tests.node.api.test_api_responses import OFFER, Caller, call_every_route, running_pair
from tests.openapi.relay import relay

from passby.node.lab.demo.local_cluster import START_WITHIN_S

_CONFIG: Final = """
hooks = "schemathesis_hooks"
continue-on-failure = true
suppress-health-check = ["all"]
warnings = false
request-timeout = 90
max-redirects = 0

[generation]
max-examples = 40
no-shrink = true
database = "none"

[phases.stateful]
enabled = false  # the hooks pass real ids from one route to the next

[checks]
enabled = false
not_a_server_error = { enabled = true, expected-statuses = ["2xx", "4xx", "503"] }
status_code_conformance.enabled = true
content_type_conformance.enabled = true
response_headers_conformance.enabled = true
response_schema_conformance.enabled = true
"""
_STOP_ROUTES: Final = ("POST /v1/repairs/ledger", "POST /v1/restart", "POST /v1/shutdown")
"""Routes that can stop or restart the node. Each gets a single request, after all other routes."""
_SKIPPED_ROUTES: Final = ("POST /v1/hosting", "POST /v1/hosting/off", "POST /v1/hosting/check")
"""Routes that could open public ports and contact a real certificate authority."""
_OPEN_TRADES: Final = 6


def _closed(schema: Any) -> Any:
    """Return a copy of a document in which records allow no undeclared fields."""
    if isinstance(schema, list):
        return [_closed(member) for member in schema]
    if not isinstance(schema, dict):
        return schema
    copy = {key: _closed(member) for key, member in schema.items()}
    is_record = copy.get("type") == "object" and "properties" in copy
    return {"additionalProperties": False} | copy if is_record else copy


def _open_trades(anna: Caller, bo: Caller) -> None:
    """Create open trades in both directions, so that the fuzzer has some to act on."""
    for seller, buyer in ((anna, bo), (bo, anna)):
        for number in range(_OPEN_TRADES):
            offer = OFFER | {"name": f"Oil {number}"}
            lot = seller("POST /v1/lots", lots=[offer])["results"][0]["id"]
            buyer.node.wait_for_offer(lot)
            trade = buyer("POST /v1/trades", lot=lot, amount=100)["id"]
            seller.node.wait_for_trade(trade)
            seller("GET /v1/trades/{id}", trade)
            if number % 2:
                seller("POST /v1/trades/{id}/{step}", trade, "accept")


def _logged_exceptions(caller: Caller) -> Counter[str]:
    """Count the tracebacks in a node's logs by their innermost frames and their exception."""
    tracebacks: Counter[str] = Counter()
    for path in caller.node.home.log_path.parent.glob(f"{caller.node.home.log_path.name}*"):
        for line in path.read_text(errors="replace").splitlines():
            if line.startswith("{") and (traceback := json.loads(line).get("exception")):
                frames = re.findall(r'File ".*/passby/.*', traceback)
                tracebacks["\n".join([*frames[-4:], traceback.splitlines()[-1][:160]])] += 1
    return tracebacks


def fuzz(tools: Path, scratch: Path, options: list[str]) -> bool:
    """Return whether schemathesis finds no failure and the nodes log no exception.

    Each phase gets new nodes, because the coverage phase leaves thousands of offers behind, and
    vacation mode would pause all of them in each of its requests.
    """
    if any(option.startswith("--phases") for option in options):
        return _fuzz_new_nodes(tools, scratch, options)
    results = []
    for phase in ("coverage", "fuzzing"):
        (scratch / phase).mkdir()
        results.append(_fuzz_new_nodes(tools, scratch / phase, [f"--phases={phase}", *options]))
    return all(results)


def _fuzz_new_nodes(tools: Path, scratch: Path, options: list[str]) -> bool:
    (scratch / "schemathesis.toml").write_text(_CONFIG)
    environment = os.environ | {"PYTHONPATH": str(Path(__file__).parent)}

    def run(url: str, *arguments: str) -> bool:
        command = [tools / "bin" / "schemathesis", "run", "openapi.json", "--url", url, *arguments]
        return subprocess.run(command, cwd=scratch, env=environment, check=False).returncode == 0

    with running_pair(scratch) as (anna, bo):
        call_every_route(anna, bo)
        _open_trades(anna, bo)
        (scratch / "openapi.json").write_text(json.dumps(_closed(anna("GET /v1/openapi.json"))))
        # The hooks prefer recent ids, so Anna's own come last.
        (scratch / "calls.json").write_text(json.dumps([*bo.calls, *anna.calls]))
        with relay(anna.node.home.socket_path) as url:
            excluded = "|".join((*_STOP_ROUTES, *_SKIPPED_ROUTES))
            results = [run(url, f"--exclude-name-regex=^({excluded})$", *options)]
        # Test the stop routes on Bo's node, because fuzzed settings may prevent Anna's restart.
        with relay(bo.node.home.socket_path, START_WITHIN_S) as url:
            once = ("--phases=fuzzing", "--mode=positive", "--max-examples=1")
            results += [run(url, "--include-name", name, *once) for name in _STOP_ROUTES]
    if not all(results):
        print(
            "The end of the node's log:",
            anna.node.home.log_path.read_text(errors="replace")[-3000:],
        )
    exceptions = _logged_exceptions(anna) + _logged_exceptions(bo)
    for traceback, count in exceptions.most_common():
        print(f"\nLogged {count} times:\n{traceback}")
    statuses = Counter(
        tuple(line.rsplit(" ", 1)) for line in (scratch / "statuses.txt").read_text().splitlines()
    )
    never_ok = [route for route in operations() if not statuses[route, "200"]]
    print(f"\n{statuses.total()} requests. Routes that never returned 200: {', '.join(never_ok)}")
    return all(results) and not exceptions
