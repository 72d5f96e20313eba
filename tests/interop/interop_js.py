"""Test against a js-libp2p peer written from docs/reference/protocol/ alone: `make interop`."""

from __future__ import annotations

import json
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import TIMEOUT_S, Capture, Neighbour
from tests.polling import until

from passby.node.lab.bench import mesh, mesh_js

HERE = Path(__file__).parent


@pytest.fixture
def anna(tmp_path: Path) -> Iterator[Neighbour]:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    try:
        code, _, said = anna.up()
        assert code == 0, said
        yield anna
    finally:
        anna.down()


class JsPeer:
    """The JavaScript peer, running as a subprocess."""

    def __init__(self, invite: str, way: str, offer: str) -> None:
        self.way = way
        self.process = subprocess.Popen(
            ["node", "neighbour.mjs", invite, way, offer],  # noqa: S607 - the PATH's node
            cwd=HERE,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.process.stdout
        self.out = self.process.stdout
        self.said: list[dict[str, Any]] = []

    def wait_for_event(self, event: str, **more: Any) -> None:
        """Read output until `event` appears with the fields in `more`. Events come in any order."""
        wanted = {"event": event, **more}
        # The peer never times out by itself, so killing it is what ends this read.
        patience = threading.Timer(TIMEOUT_S, self.process.kill)
        patience.start()
        try:
            while not any(wanted.items() <= line.items() for line in self.said):
                line = self.out.readline()
                assert line, f"it ended without {wanted}: {self.said}"
                self.said.append(json.loads(line))
        finally:
            patience.cancel()

    def end(self) -> None:
        self.process.communicate(timeout=TIMEOUT_S)
        assert self.process.returncode == 0


@pytest.fixture(params=["gossip", "sync"])
def juno(anna: Neighbour, request: pytest.FixtureRequest, capsys: Capture) -> Iterator[JsPeer]:
    """Yield the JavaScript peer, joined by invite. The parameter selects how offers are sent."""
    invite = anna.run_text(capsys, "invite").strip().splitlines()[-1]
    juno = JsPeer(invite, request.param, "Plums of Juno")
    try:
        yield juno
    finally:
        juno.process.kill()
        juno.process.communicate()


def test_a_js_peer_joins_reads_an_offer_and_publishes_one_that_a_node_accepts(
    anna: Neighbour, juno: JsPeer, capsys: Capture
) -> None:
    fluid = ["Brake fluid", "--amount", "473ml", "--price", "2EUR", "--category", "fluids"]
    anna.run_json(capsys, "offer", *fluid)

    juno.wait_for_event("joined", answer=0)
    juno.wait_for_event("read", name="Brake fluid", unit="MLT", amount=473)

    booked = until(
        lambda: [
            lot for lot in anna.run_json(capsys, "book")["lots"] if lot["name"] == "Plums of Juno"
        ]
    )
    assert [lot["remaining"] for lot in booked] == [1000]
    assert anna.run_json(capsys, "audit")["findings"] == []

    # The JavaScript peer is still connected, and receives new entries.
    assert len(anna.run_json(capsys, "peers")["peers"]) == 1
    anna.run_json(capsys, "offer", "Fresh eggs", "--price", "1EUR", "--category", "food")
    juno.wait_for_event("heard" if juno.way == "gossip" else "read", name="Fresh eggs")
    juno.end()


def test_the_js_baseline_of_the_mesh_benchmark_delivers_every_message() -> None:
    command, _versions = mesh_js.prepare(print)
    with mesh._mesh(mesh._Worker("js-libp2p", command), 6, 2, print) as nodes:
        time.sleep(mesh.SETTLE_S)
        load = nodes.load(30, 1.0)
    assert load["delivery"] == 1.0
