"""`passby.Client` and the programs in `examples/`, against two real nodes."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from tests.node.cli.neighbours import Neighbour, Pair, connected_pair
from tests.polling import until

import passby
from passby.node.api import client as socket_client
from passby.node.python_client import AuditReport, ListingJson
from passby.protocol.errors import ConfigError, Exit, LocalError, NotRunningError, UsageError

_EXAMPLES: Final = Path(__file__).parents[2] / "examples"
_LAMP: Final[ListingJson] = {
    "side": "offer",
    "name": "Desk lamp",
    "amount": 2,
    "unit": "H87",
    "price": {"minor": 500, "per_amount": 1, "currency": "EUR"},
}


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with connected_pair(tmp_path_factory.mktemp("c"), "Anna", "Bo") as nodes:
        yield nodes


def _example(name: str, *args: Path) -> list[str | Path]:
    return [sys.executable, "-W", "error::DeprecationWarning", _EXAMPLES / f"{name}.py", *args]


def _run_example(name: str, *args: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(_example(name, *args), capture_output=True, text=True, check=False)


def test_every_example_is_tested_here() -> None:
    names = {path.stem for path in _EXAMPLES.glob("*.py")}
    assert names == {"post_and_follow", "verify_proof", "whole_trade"}


@pytest.mark.e2e
def test_the_post_and_follow_example_watches_its_offer_until_it_is_sold_out(pair: Pair) -> None:
    seller, buyer = (passby.Client(node.path) for node in pair)
    environment = os.environ | {"PASSBY_HOME": str(pair[0].path)}
    with subprocess.Popen(
        _example("post_and_follow"), env=environment, stdout=subprocess.PIPE, text=True
    ) as program:
        try:
            assert program.stdout is not None
            offer_id = program.stdout.readline().split()[1]
            assert until(lambda: buyer.search("plum jam"))[0]["id"] == offer_id
            trade_id = buyer.propose(lot=offer_id, amount=3)["id"]
            seller.wait_for_trade(trade_id)
            seller.step(trade_id, "accept")
            assert program.wait(60) == 0
            assert program.stdout.read().splitlines()[-2:] == ["Bo wants 3", "0 left"]
        finally:
            program.kill()


@pytest.mark.e2e
def test_the_trade_example_saves_a_proof_that_the_proof_example_verifies(
    pair: Pair, tmp_path: Path
) -> None:
    proof = tmp_path / "trade.proof"
    traded = _run_example("whole_trade", pair[0].path, pair[1].path, proof)
    assert traded.returncode == 0, traded.stderr
    assert traded.stdout.splitlines() == [
        "Anna offers 12 Eggs",
        "SETTLED: paid 150 cents",
        "Audited 2 chains, with 0 findings",
    ]
    buyer = passby.Client(pair[1].path)
    trade_id = buyer.trades()[0]["id"]
    assert trade_id not in [trade["id"] for trade in buyer.trades(only_open=True)]

    verified = _run_example("verify_proof", proof)
    assert verified.returncode == 0, verified.stderr
    assert verified.stdout == f"Authentic proof of trade {trade_id}\nState: SETTLED\n"

    proof.write_bytes(proof.read_bytes().replace(b"Eggs", b"Gold"))
    altered = _run_example("verify_proof", proof)
    assert (altered.returncode, altered.stdout) == (1, "")
    assert altered.stderr.startswith("The file is damaged")


@pytest.mark.e2e
def test_a_listing_is_published_edited_found_and_closed(pair: Pair) -> None:
    node = passby.Client(pair[0].path)
    lamp = node.publish(_LAMP)
    assert node.edit_listing(lamp[:8], text="Brass")["id"] == lamp
    assert node.listing(lamp)["text"] == "Brass"
    assert [offer["id"] for offer in until(lambda: node.search("lamp", own=True))] == [lamp]
    assert node.search("lamp", own=False) == node.search("lamp", side="request") == []
    assert node.close_listing(lamp)["closed"]
    until(lambda: not node.search("lamp", own=True))


@pytest.mark.e2e
def test_the_client_raises_an_exception_for_each_invalid_request(pair: Pair) -> None:
    node = passby.Client(pair[0].path)
    with pytest.raises(UsageError):
        node.publish({**_LAMP, "amount": 0})
    with pytest.raises(passby.LocalError) as wrong_unit:
        node.publish({**_LAMP, "unit": "pc"})  # type: ignore[typeddict-item,unused-ignore]
    assert "H87 (pc)" in wrong_unit.value.hint
    with pytest.raises(ValueError, match=r"'paid' is not a state.*SETTLED"):
        node.wait_for_trade("000000", "paid")
    with pytest.raises(TimeoutError, match="trade 000000"):
        node.wait_for_trade("000000", timeout_s=0)
    with pytest.raises(LocalError) as refusal:
        node.audit("000000")
    assert refusal.value.exit_code == Exit.AUDIT_USAGE
    for text in ("", "abc123/close", "abc123 HTTP/1.1\r\n", "--help"):
        with pytest.raises(ValueError, match="hexadecimal"):
            node.listing(text)
    with pytest.raises(ValueError, match="not a step"):
        node.step("abc123", "../close")  # type: ignore[arg-type]


@pytest.mark.e2e
def test_events_wait_without_limit_by_default_and_end_when_the_node_stops(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cleo = Neighbour(tmp_path / "c", "Cleo", "52.375,4.884")
    node = passby.Client(str(cleo.path))
    try:
        assert cleo.up()[0] == 0
        assert node.identity()["name"] == "Cleo"
        with node.events(timeout_s=1) as events, pytest.raises(TimeoutError):
            list(events)

        timeouts = []
        connect = socket_client.Client._connect
        with monkeypatch.context() as patch:
            patch.setattr(
                socket_client.Client,
                "_connect",
                lambda self, within_s: timeouts.append(within_s) or connect(self, within_s),
            )
            with node.events() as events:
                assert timeouts == [None]
                lamp = node.publish(_LAMP)
                cleo.down()
                assert lamp in [event["lot"] for event in events if event["kind"] == "offer"]
    finally:
        cleo.down()
    with pytest.raises(NotRunningError) as error, node.events():
        pass
    assert str(cleo.path) in error.value.hint

    report = node.audit()
    assert (report["exit"], report["chains"]) == (0, 1)
    assert report.keys() == AuditReport.__annotations__.keys() - {"trade_affected"}


def test_a_directory_without_a_node_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ConfigError):
        passby.Client(tmp_path)


def test_the_client_is_imported_lazily_and_loads_no_daemon_modules() -> None:
    code = (
        "import sys, passby; print(*sys.modules); assert not hasattr(passby, 'Nothing');"
        "from passby import Client; print(*sys.modules)"
    )
    result = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    )
    before, after = (set(line.split()) for line in result.stdout.splitlines())
    assert "passby.node.python_client" in after - before
    assert not {"click", "libp2p", "numpy", "passby.node.participant", "trio"} & after
