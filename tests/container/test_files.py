"""The Dockerfile and compose.yaml agree with the code. `make image` runs them."""

from __future__ import annotations

import json
import re
import subprocess
import tomllib
from pathlib import Path

from tests.container.image import ROOT, dockerignore_filter, steps

from passby.node.features.autostart.service_files import DAEMON_FILES_MAX, DAEMON_MEMORY_MAX
from passby.node.features.guest_hosting.limits import HOST_ENDS_WITHIN_S
from passby.node.home.config import PORT


def test_container_limits_match_the_nodes_limits() -> None:
    compose = (ROOT / "compose.yaml").read_text("utf-8")

    def number(pattern: str) -> int:
        found = re.search(pattern, compose)
        assert found
        return int(found[1])

    assert number(r"mem_limit: .*-(\d+)g") * 1024**3 == DAEMON_MEMORY_MAX
    assert number(r"nofile: (\d+)") == DAEMON_FILES_MAX
    assert number(r"stop_grace_period: (\d+)s") > HOST_ENDS_WITHIN_S
    assert ("EXPOSE", str(PORT)) in steps((ROOT / "Dockerfile").read_text("utf-8"))


def test_the_build_context_has_the_package_and_no_private_files() -> None:
    is_left_out = dockerignore_filter((ROOT / ".dockerignore").read_text("utf-8"))
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    needed = ["pyproject.toml", "constraints.txt", project["readme"], *project["license-files"]]
    needed += ["src/passby/node", "node/cli/web_ui_launch.py", "scripts/container.sh"]
    needed += ["scripts/dependencies.py"]
    assert not [name for name in needed if is_left_out(name)]
    private = [".git/config", "home/keys/ledger.key", "words.txt", "node/__pycache__/a.pyc"]
    assert all(map(is_left_out, private))


def test_compose_repeats_the_dockerfiles_health_check() -> None:
    compose = (ROOT / "compose.yaml").read_text("utf-8")
    check = dict(steps((ROOT / "Dockerfile").read_text("utf-8")))["HEALTHCHECK"]
    options, _, command = check.partition(" CMD [")
    assert f'test: ["CMD", {command}' in compose
    for name, value in re.findall(r"--([a-z-]+)=(\w+)", options):
        assert f"{name.replace('-', '_')}: {value}" in compose


def test_setting_a_domain_in_the_container_environment_turns_guest_hosting_on(
    tmp_path: Path,
) -> None:
    (tmp_path / "passby").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "passby").chmod(0o755)
    (tmp_path / "config.toml").touch()
    environment = {"PATH": str(tmp_path), "PASSBY_HOME": str(tmp_path), "PASSBY_DOMAIN": "a.org"}
    for answer, flag in (("yes", " --agree-tos"), ("no", ""), ("", "")):
        calls = subprocess.check_output(
            ["/bin/sh", ROOT / "scripts/container.sh"],
            env=environment | {"PASSBY_AGREE_TOS": answer},
            text=True,
        )
        assert calls == f"community host on --domain a.org{flag}\nup\n"


def test_the_container_requires_a_user_name_only_if_its_volume_is_not_initialised(
    tmp_path: Path,
) -> None:
    compose = (ROOT / "compose.yaml").read_text("utf-8")
    assert ":?" not in compose
    (_, *words) = json.loads(re.findall(r"command: (.*)", compose)[0])
    for program in ("passby", "sleep"):  # stubs that print their arguments
        (tmp_path / program).write_text(f'#!/bin/sh\necho {program} "$@"\n')
        (tmp_path / program).chmod(0o755)

    def start(*words: str) -> tuple[bool, str, bool]:
        done = subprocess.run(
            ["/bin/sh", ROOT / "scripts/container.sh", *words],
            env={"PATH": str(tmp_path), "PASSBY_HOME": str(tmp_path), "PASSBY_NAME": ""},
            capture_output=True,
            text=True,
            check=False,
        )
        return done.returncode == 0, done.stdout, "PASSBY_NAME: is missing" in done.stderr

    assert start() == (False, "", True)
    assert start(*words) == (True, "sleep infinity\n", True)
    (tmp_path / "config.toml").touch()
    assert start(*words) == (True, "passby up\n", False)
