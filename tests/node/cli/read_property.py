"""Checks on two real nodes that `passby dev read` reports exactly what a sentence then does.

python -m tests.node.cli.read_property    checks every sentence of the test corpora
"""

from __future__ import annotations

import io
import json
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any
from unittest import mock

from tests.node.cli.neighbours import Neighbour, connected_pair
from tests.polling import until

from passby.node.api.client import Client
from passby.node.cli import run
from passby.node.cli.framework import Session
from passby.node.market.deposit_note import without_deposit_note

NODE = Path(__file__).parents[1]
CLOCK_SLACK_MS = 120_000
"""How far a time may move between reading and running, as "in five weeks" does."""
FIELDS = (
    "side",
    "name",
    "unit",
    "text",
    "lent_s",
    "per_person",
    "window",
    "best_before_ms",
    "carry_to",
)


def corpus() -> list[str]:
    """Return every sentence of the test corpora."""

    def rows(path: str) -> list[str]:
        lines = (NODE / path).read_text("utf-8").splitlines()
        return [line for line in lines if line and not line.startswith(("#", " "))]

    said = [row.split(" => ")[0] for row in rows("nlu/said.txt") + rows("cli/intents.txt")]
    steps = [row.split("  ->  ")[0] for row in rows("nlu/steps.txt")]
    ads = [case["words"] for case in json.loads((NODE / "nlu/ads.json").read_text("utf-8"))]
    return [*said, *steps, *ads, *(f"offer {row}" for row in rows("parsing/sentences.txt"))]


def run_and_record(home: Neighbour, *words: str) -> tuple[int, str, list[tuple[str, Any, Any]]]:
    """Run a command. Return its exit code, output and API writes as (path, body, response)."""
    changes, call = [], Client.call

    def recorded(client: Client, method: str, path: str, **arguments: Any) -> Any:
        if method == "GET" or path in ("/v1/read", "/v1/understand", "/v1/suggest-price"):
            return call(client, method, path, **arguments)
        changes.append([path, arguments.get("body") or {}, None])
        changes[-1][2] = call(client, method, path, **arguments)
        return changes[-1][2]

    output = io.StringIO()
    with (
        mock.patch.object(Client, "call", recorded),
        redirect_stdout(output),
        redirect_stderr(output),
    ):
        code = run(["--home", str(home.path), *words])
    return code, output.getvalue(), json.loads(json.dumps(changes))


def is_same(first: Any, second: Any, key: str = "") -> bool:
    """Compare JSON values, allowing for the time that passes between two commands."""
    if isinstance(first, dict) and isinstance(second, dict):
        return first.keys() == second.keys() and all(is_same(first[k], second[k], k) for k in first)
    if isinstance(first, list) and isinstance(second, list):
        return len(first) == len(second) and all(map(is_same, first, second))
    if isinstance(first, int) and isinstance(second, int) and (first > 10**12 or key == "lent_s"):
        return abs(first - second) <= (
            CLOCK_SLACK_MS // 1000 if key == "lent_s" else CLOCK_SLACK_MS
        )
    return first == second


def check(seller: Neighbour, buyer: Neighbour, sentence: str) -> str:
    """Check that running a sentence does what `dev read` reports, and return the outcome type."""
    words = [word for word in sentence.split() if word == "-" or not word.startswith("-")]
    code, output, changes = run_and_record(seller, "read", "--json", "--", *words)
    assert (code, changes) == (0, []), (sentence, output)
    report = json.loads(output)
    if "request" not in report and "error" not in report:
        return "no request"  # not run, since it may be a command such as `leave`
    code, output, changes = run_and_record(seller, *words, "--yes")
    if "error" in report:
        assert (code != 0, changes) == (True, []), (sentence, output)
        return "asked"
    path, body, response = changes[0]
    assert is_same(report["request"], {"path": path, "body": body}), (sentence, report, changes)
    if path != "/v1/lots" or "lot" not in report:
        return "other request"
    reported = [one["lot"] for one in (report, *report.get("more", ()))]
    assert is_same(reported, body["lots"]), (sentence, report)
    if code:
        return "refused by the node"
    for lot, result in zip(reported, response["results"], strict=True):
        _check_received(buyer, lot, result["id"], sentence)
        assert seller.code("close", result["id"]) == 0
    return "listing received"


def _check_received(buyer: Neighbour, lot: dict[str, Any], lot_id: str, sentence: str) -> None:
    def received() -> dict[str, Any] | None:
        code = run_and_record(buyer, "book", lot_id, "--json")[0]
        return Session(buyer.path, as_json=True).get(f"/v1/lots/{lot_id}") if not code else None

    theirs = until(received)
    theirs["text"] = without_deposit_note(theirs["text"], lot.get("deposit_minor"))
    for field in FIELDS:
        assert is_same(lot.get(field) or None, theirs[field] or None, field), (
            sentence,
            field,
            theirs,
        )
    assert (theirs["listed"] or theirs["amount"]) == lot["amount"], (sentence, theirs)
    assert all(is_same(value, theirs["price"][key]) for key, value in lot["price"].items()), (
        sentence
    )
    if "until_ms" in lot:
        assert theirs["until_ms"] <= lot["until_ms"] + CLOCK_SLACK_MS, sentence


def check_all(folder: Path, sentences: Iterable[str]) -> Counter[str]:
    """Assert on two new nodes that each sentence does what `dev read` reports. Count outcomes."""
    with connected_pair(folder, "Anna", "Bo") as (anna, bo), redirect_stdout(io.StringIO()):
        anna_key = json.loads(run_and_record(anna, "id", "--json")[1])["author"]
        assert bo.code("follow", anna_key) == 0  # an author who is not followed has a storage quota
        for name in ("guitar", "drill", "muffins", "toaster", "pram", "lamp", "tent"):
            assert bo.code("offer", "--title", name, "--price", "20EUR") == 0
        until(lambda: "tent" in run_and_record(anna, "book")[1])
        outcomes, failures = Counter(), []
        for sentence in sentences:
            try:
                outcomes[check(anna, bo, sentence)] += 1
            except AssertionError as error:
                failures.append(f"{sentence}: {error}"[:600])
    assert not failures, "\n".join(failures)
    return outcomes


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        print(
            dict(check_all(Path(directory), corpus()[:: int(sys.argv[1]) if sys.argv[1:] else 1]))
        )
