"""An update replaces or removes what a running node has not loaded yet."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from importlib.metadata import version
from io import BytesIO
from pathlib import Path

import pytest
from PIL import Image
from tests.node.web.asking import ask, entered

from passby.geo.cells import cell_at, cell_text
from passby.node.kept_code import sources
from passby.node.lab.demo import local_cluster
from passby.node.lab.demo.local_cluster import Household, free_ports, wait_for
from passby.node.web.pages import PATHS


class Installed:
    """passby and its libraries as they are installed, but in a folder of their own."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / "installed"
        self.names = sources()
        for name, source in self.names.items():
            if source.is_dir():
                shutil.copytree(source, self.folder / name, copy_function=os.link)
            else:
                os.link(source, self.folder / name)

    def replace(self) -> None:
        """Put in their place what no running node could work with."""
        shutil.rmtree(self.folder)
        for name in self.names:
            path = self.folder / name.partition(".")[0] / "__init__.py"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text('raise RuntimeError("this is of another version")')
        about = self.folder / "passby-99.dist-info" / "METADATA"
        about.parent.mkdir()
        about.write_text("Name: passby\nVersion: 99\n")


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Installed:
    found = Installed(tmp_path)
    monkeypatch.setattr(
        local_cluster, "Popen", subprocess.Popen
    )  # a fork has more of passby loaded
    monkeypatch.setenv("PYTHONPATH", str(found.folder))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return found


@pytest.fixture
def node(installed: Installed, tmp_path: Path) -> Iterator[Household]:
    cell, now_ms = cell_text(cell_at(52.375, 4.884)), time.time_ns() // 1_000_000
    made = Household(tmp_path / "a", "Anna", cell, free_ports(1)[0], now_ms)
    try:
        yield made
    finally:
        made.stop()


def start_and_rest(node: Household, said: str) -> None:
    node.start()
    node.wait_until_up()
    wait_for("the node to rest", lambda: said in node.home.log_path.read_text())


def test_a_running_node_shows_all_its_pages_after_an_update(
    installed: Installed, node: Household
) -> None:
    start_and_rest(node, "updates may come")
    installed.replace()
    assert node.get("/v1/status")["version"] == version("passby")
    origin, cookie = entered(node.post("/v1/page")["link"])
    paths = [path for method, path, _ in PATHS if method == "GET" and "{" not in path]
    assert len(paths) > 20
    for path in (*paths, "/static/style.css"):
        answer = ask(origin, path, Cookie=cookie, Accept_Language="de")
        assert answer.status < 500, (path, answer.page)
    # Photos are read by a process of their own.
    photo = BytesIO()
    Image.new("RGB", (900, 700), "red").save(photo, "JPEG")
    edge = b"--edge"
    parts = (
        (b'name="text"', b"jam for 2 euro"),
        (b'name="photo"; filename="a.jpg"\r\nContent-Type: image/jpeg', photo.getvalue()),
    )
    form = b"".join(
        edge + b"\r\nContent-Disposition: form-data; " + head + b"\r\n\r\n" + body + b"\r\n"
        for head, body in parts
    )
    kind = "multipart/form-data; boundary=edge"
    answer = ask(origin, "/offer", form + edge + b"--\r\n", Cookie=cookie, Content_Type=kind)
    assert 'name="pictures"' in answer.page or answer.status == 303
    # What lies there now cannot run, so a new start goes on with what there is.
    node.post("/v1/restart")
    wait_for("the new start", lambda: node.home.log_path.read_text().count("the node is run") == 2)
    assert ask(origin, "/", Cookie=cookie).status == 200


def test_a_node_that_could_not_keep_its_code_says_what_it_wants(
    installed: Installed, node: Household, tmp_path: Path
) -> None:
    (tmp_path / "cache").write_text("no folder")
    start_and_rest(node, "this node must start again")
    installed.replace()
    page = ask(*entered_at(node))
    assert page.status == 500
    assert "passby was updated" in page.page


def entered_at(node: Household) -> tuple[str, str]:
    origin, _, key = node.post("/v1/page")["link"].partition("/enter/")
    return origin, f"/enter/{key}"
