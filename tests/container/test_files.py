"""The Dockerfile and compose.yaml agree with what they hold; `make image` tries them."""

from __future__ import annotations

import re
import tomllib

from tests.container.image import ROOT, left_out, steps

from passby.node.daemon.limits import DAEMON_MEMORY_MAX, HOST_ENDS_WITHIN_S
from passby.node.daemon.systemd_unit import DAEMON_FILES_MAX
from passby.node.home.config import PORT


def test_a_container_gets_what_a_node_may_use() -> None:
    compose = (ROOT / "compose.yaml").read_text("utf-8")

    def number(pattern: str) -> int:
        found = re.search(pattern, compose)
        assert found
        return int(found[1])

    assert number(r"mem_limit: .*-(\d+)g") * 1024**3 == DAEMON_MEMORY_MAX
    assert number(r"nofile: (\d+)") == DAEMON_FILES_MAX
    assert number(r"stop_grace_period: (\d+)s") > HOST_ENDS_WITHIN_S
    assert ("EXPOSE", str(PORT)) in steps((ROOT / "Dockerfile").read_text("utf-8"))


def test_an_image_is_made_of_the_package_and_of_nothing_private() -> None:
    is_left_out = left_out((ROOT / ".dockerignore").read_text("utf-8"))
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    needed = ["pyproject.toml", "constraints.txt", project["readme"], *project["license-files"]]
    needed += ["src/passby/node", "node/cli/start.py", "scripts/container.sh"]
    assert not [name for name in needed if is_left_out(name)]
    private = [".git/config", "home/keys/ledger.key", "words.txt", "node/__pycache__/a.pyc"]
    assert all(map(is_left_out, private))


def test_compose_says_itself_what_an_engine_would_not() -> None:
    compose = (ROOT / "compose.yaml").read_text("utf-8")
    check = dict(steps((ROOT / "Dockerfile").read_text("utf-8")))["HEALTHCHECK"]
    options, _, command = check.partition(" CMD [")
    assert f'test: ["CMD", {command}' in compose
    for name, value in re.findall(r"--([a-z-]+)=(\w+)", options):
        assert f"{name.replace('-', '_')}: {value}" in compose
    needed = re.findall(r"\$\{\w+:\?", (ROOT / "scripts/container.sh").read_text("utf-8"))
    assert [one for one in needed if one in compose] == ["${PASSBY_NAME:?", "${PASSBY_PLACE:?"]
