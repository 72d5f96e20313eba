"""The API, the CLI and the web app report a chain that is only partly stored."""

from __future__ import annotations

import time
from contextlib import ExitStack
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL, Browser

from passby.node.cli import run
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = pytest.mark.e2e


@pytest.mark.parametrize("remedy", ["/person/{author}/trust", "/near/load"])
def test_the_api_cli_and_web_app_report_a_partly_synced_chain_until_it_is_complete(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], remedy: str
) -> None:
    now_ms = time.time_ns() // 1_000_000
    anna, bo = nodes = [
        LocalNode(tmp_path / name, name, CELL, port, now_ms)
        for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
    ]
    with ExitStack() as running:
        for node in nodes:
            node.start()
            running.callback(node.stop)
        for node in nodes:
            node.wait_until_up()
        price = {"minor": 100, "per_amount": 1, "currency": "EUR"}
        chair = {"side": "offer", "name": "Chair", "unit": "H87", "amount": 1, "price": price}
        newest = anna.post("/v1/lots", {"lots": [chair] * 99})["results"][-1]["id"]
        identity = anna.get("/v1/id")
        author = identity["author"]
        bo.post("/v1/join", {"address": identity["addresses"][0]})
        wait_for("the tail", lambda: bo.get("/v1/status")["lots_open"] == 63)
        wait_for("the peer's identity", lambda: bo.get("/v1/peers")["peers"][0]["author"])

        chain = {"author": author, "name": "Anna", "entries_held": 64, "entries_known": 100}
        assert bo.get("/v1/ledger/partial") == {
            "chains": [chain | {"outdated": False, "remedy": "vouch"}],
            "total": 1,
        }
        for command in ("peers", "status", "audit"):
            assert run([command, "--home", str(tmp_path / "Bo")]) == 0
            output = capsys.readouterr().out
            assert output.index(f"follow {author[:12]}") < output.index(f"vouch {author[:12]}")
            assert "in sync" not in output

        def passby(name: str, *words: str) -> tuple[int, str]:
            code = run([*words, "--home", str(tmp_path / name)])
            return code, "".join(capsys.readouterr())

        output = passby("Bo", "book")[1]
        assert (output.count("Chair"), "Showing the first 50 listings" in output) == (50, True)
        assert "only 64 of 100 entries are stored" in output
        assert f"follow {author[:12]}" in output
        assert "Showing the first" not in passby("Bo", "book", "--limit", "63")[1]
        code, output = passby("Bo", "ledger", "compare", "--peer", "Anna")
        assert (code, "partial  this copy has a gap at #2" in output) == (5, True)
        browser = Browser(bo)
        assert "newest listings only" in browser.read("/people")
        assert "64 of 100 records" in browser.read(f"/person/{author}")
        assert "Chair" in browser.read(f"/thing/{newest}")
        assert "Older listings from Anna are missing" in browser.read("/near?q=ladder")
        assert "Try other words" not in browser.read("/near?q=ladder")
        assert "Some listings are missing" in passby("Bo", "buy", "ladder", "--yes")[1]

        browser.post(remedy.format(author=author))
        wait_for("the whole chain", lambda: bo.get("/v1/status")["lots_open"] == 99)
        assert bo.get("/v1/status")["chains_partial"] == 0
        assert "newest listings" not in browser.read(f"/person/{author}")
        assert "may be missing" not in passby("Bo", "book")[1]
        assert "Try other words" in browser.read("/near?q=ladder")
