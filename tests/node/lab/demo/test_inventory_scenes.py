"""The demo's restocking scene without a broker, and the cleanup of its broker."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest
from tests.node.lab.demo.test_demo import is_running, wait
from tests.node.web.browsers import CELL

from passby.node.lab.demo.inventory_scenes import fill_shelf, mosquitto_program
from passby.node.lab.demo.local_cluster import LocalNode, free_ports

pytestmark = pytest.mark.e2e

LISTENS = """
import sys, time
from pathlib import Path
from passby.node.lab.demo.demo_script import DemoGuard
from passby.node.lab.demo.inventory_scenes import shelf_sensor

folder = Path(sys.argv[1])
guard = DemoGuard(folder)

def watch(pids):
    guard.watch(pids)
    (folder.parent / "pids").write_text(" ".join(map(str, pids)))

with shelf_sensor(folder, watch) as sensor:
    sensor.say(50)
    print(sensor.way, flush=True)
    time.sleep(3600)
"""


def test_the_restocking_scene_works_without_an_mqtt_broker(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shutil, "which", lambda *_args, **_more: None)
    now_ms = time.time_ns() // 1_000_000
    homes = [
        LocalNode(tmp_path / name, name, CELL, port, now_ms)
        for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
    ]

    def offer(home: LocalNode, lot: dict[str, Any]) -> str:
        (answer,) = home.post("/v1/lots", {"lots": [lot]})["results"]
        return str(answer["id"])

    told: list[str] = []
    try:
        for home in homes:
            home.start()
        for home in homes:
            home.wait_until_up()
        anna, bo = homes
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        result = fill_shelf(anna, bo, tmp_path, lambda _pids: None, offer, told.append)
    finally:
        for home in homes:
            home.stop()
    assert result == {"by": "a file", "low_percent": 18, "asked_ml": 900, "drafts": 1}


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="looks processes up in /proc")
def test_the_broker_exits_when_the_demo_is_killed(tmp_path: Path) -> None:
    if mosquitto_program() is None and "CI" not in os.environ:
        pytest.skip("Mosquitto is missing; `make test-deps` installs it")
    folder = tmp_path / "demo"
    folder.mkdir()
    demo = subprocess.Popen(
        [sys.executable, "-c", LISTENS, str(folder)], stdout=subprocess.PIPE, text=True
    )
    try:
        assert demo.stdout is not None
        assert demo.stdout.readline() == "Mosquitto\n"
        (broker,) = map(int, (tmp_path / "pids").read_text().split())
        assert is_running(broker)
    finally:
        demo.kill()
        demo.communicate()
    wait("the broker to go", lambda: not is_running(broker), tmp_path)
    wait("its folder to go", lambda: not folder.exists(), tmp_path)
