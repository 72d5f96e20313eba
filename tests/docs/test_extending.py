"""The example feature in docs/guides/extending.md works on a real node."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from passby.node import features

GUIDE = Path(__file__).parents[2] / "docs" / "guides" / "extending.md"
FILE = re.compile(r"(?ms)Create `node/features/(_bins/[\w/.]+)`:\n\n```\w+\n(.*?)^```")
RUNNER = "tests.docs.test_extending"


@pytest.mark.e2e
def test_the_example_feature_adds_a_route_a_command_and_a_page(tmp_path, monkeypatch):
    # Import late, because the feature must be enabled before these modules are loaded.
    from tests.node.web.browsers import Browser
    from tests.node.web.conftest import CELL

    from passby.node.home.config import with_value
    from passby.node.lab.demo.local_cluster import LocalNode, free_ports

    for name, source in FILE.findall(GUIDE.read_text(encoding="utf-8")):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(source, encoding="utf-8")
    monkeypatch.setenv("EXAMPLE_FEATURES", str(tmp_path))
    node = LocalNode(tmp_path / "anna", "Anna", CELL, *free_ports(1), time.time_ns() // 1_000_000)
    config = node.home.config_path.read_text(encoding="utf-8")
    node.home.write_config(with_value(config, "page_home", "127.0.0.1:0"))
    node.start(RUNNER)
    try:
        node.wait_until_up()
        command = [sys.executable, "-m", RUNNER, "--home", str(node.home.path)]
        command += ["node", "bins", "Tuesday"]
        assert subprocess.check_output(command, text=True) == "Collection day: Tuesday\n"
        browser = Browser(node)
        assert 'href="/bins"' in browser.get("/node").page
        assert 'value="Tuesday"' in browser.get("/bins").page
        assert browser.post("/bins", day=" ").status == 422
        assert browser.post("/bins", day="Friday").location == "/bins"
        assert node.get("/v1/bins") == {"day": "Friday"}
    finally:
        node.stop()


if __name__ == "__main__":
    features.__path__.append(os.environ["EXAMPLE_FEATURES"])
    features.ENABLED += ("_bins",)
    from passby.node.cli import main

    main()
