"""The error for a port in use names the port's owner and says what to do."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.daemon.test_daemon import CELL
from tests.shell import run_passby

from passby.node.features.guest_hosting.gateway_process import listen_for_browsers
from passby.node.home import port_owner
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


def _create_home(path: Path, port: int, language: str = "en") -> str:
    listen = (f"/ip4/127.0.0.1/tcp/{port}",)
    config = Config(name="Ann", cell=CELL, listen=listen, mdns=False, page="off", language=language)
    create_home(path, config, now_ms=1)
    return str(path)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[int, str]]:
    """Run a node. Yield its port and how a port-in-use error should describe the node."""
    home = _create_home(tmp_path_factory.mktemp("port") / "first node", 0)
    started = json.loads(run_passby("up", "--detach", "--json", "--home", home).stdout)
    try:
        port = int(started["addresses"][0].split("/")[4])
        yield port, f"another passby node (data directory {home}, process {started['pid']})"
    finally:
        run_passby("down", "--home", home)


def test_up_names_the_node_that_occupies_the_port_and_suggests_a_working_fix(
    node: tuple[int, str], tmp_path: Path
) -> None:
    port, owner = node
    home = _create_home(tmp_path / "second", port)
    refused = run_passby("up", "--detach", "--home", home)
    assert refused.returncode == 1
    assert f"Port {port} is in use by {owner}." in refused.stderr
    stop, remedy = map(shlex.split, re.findall(r"`([^`]+)`", refused.stderr))
    assert stop[:3] == ["passby", "down", "--home"]
    assert f"data directory {stop[3]}," in owner
    assert remedy[-2:] == ["--home", home]
    assert run_passby(*remedy[1:]).returncode == 0
    assert "is free" in run_passby("doctor", "--home", home).stdout


def test_the_error_is_translated(node: tuple[int, str], tmp_path: Path) -> None:
    home = _create_home(tmp_path / "second", node[0], "de")
    assert "anderen passby-Knoten" in run_passby("up", "--home", home).stderr


def test_doctor_names_the_node_that_occupies_the_port(
    node: tuple[int, str], tmp_path: Path
) -> None:
    port, owner = node
    assert (
        owner in run_passby("doctor", "--json", "--home", _create_home(tmp_path / "b", port)).stdout
    )


def test_failing_to_bind_the_guest_web_port_names_the_node_that_occupies_it(
    node: tuple[int, str],
) -> None:
    port, owner = node
    with pytest.raises(LocalError, match=re.escape(owner)):
        listen_for_browsers(f"127.0.0.1:{port}")


def test_another_program_is_named_by_its_process(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        refused = run_passby("up", "--home", _create_home(tmp_path / "a", server.getsockname()[1]))
    assert "in use by another program (" in refused.stderr
    assert f", process {os.getpid()})" in refused.stderr


def test_a_node_using_the_same_port_on_another_ip_address_is_not_named_as_its_owner(
    node: tuple[int, str],
) -> None:
    message, _ = port_owner.explain_listen_port_in_use("127.0.0.2", node[0])
    assert message == f"Port {node[0]} is in use by another program, possibly a passby node."


@pytest.mark.skipif(shutil.which("lsof") is None, reason="needs lsof")
def test_lsof_finds_the_node_on_systems_without_proc(
    node: tuple[int, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(port_owner, "_PROC", tmp_path)
    assert node[1] in port_owner.explain_listen_port_in_use("127.0.0.1", node[0])[0]
