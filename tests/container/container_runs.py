"""Build the container image, and test trading, guest hosting and upgrades: `make image`."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from tests.container.container import Container
from tests.container.image import ROOT, Image, build
from tests.polling import until
from tests.routers.lab import Namespace

FORMER = ROOT / "tests" / "ledger" / "schemas" / "9.db"
MOVE_IN = """
import sys
from tests.node.features.guest_hosting.guest_browser import move_in
from tests.polling import until
moved = move_in(*sys.argv[1:])
until(lambda: moved.get("/").status == 200)
"""


@pytest.fixture(scope="module")
def image() -> Iterator[Image]:
    # pytest would keep the directories of its last three runs, about 2 GB each.
    with TemporaryDirectory(prefix="passby-image-") as folder:
        yield build(Path(folder), (ROOT / "Dockerfile").read_text("utf-8"))


@pytest.fixture
def machines() -> Iterator[tuple[Namespace, Namespace]]:
    """Yield two network namespaces that are connected only to each other."""
    with ExitStack() as stack:
        one, other = (stack.enter_context(Namespace()) for _ in range(2))
        one.join("eth0", other, "eth0")
        for number, machine in enumerate((one, other), 1):
            machine.address("eth0", f"192.168.1.{number}/24")
            machine.run("ip", "route", "add", "default", "dev", "eth0")
        yield one, other


def volume(image: Image, path: Path) -> Path:
    """Return a new volume, initialised from the image's data directory."""
    shutil.copytree(image.root / "data", path)
    kept = (image.root / "data").stat()
    shutil.chown(path, kept.st_uid, kept.st_gid)
    return path


def test_two_containers_trade_and_survive_being_recreated(
    image: Image, machines: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    homes = [volume(image, tmp_path / name) for name in ("ada", "bo")]
    with (tmp_path / "log").open("w+") as log:
        nameless = Container(image, homes[0], machines[0], "a", log)
        assert nameless.wait() != 0
        assert "PASSBY_NAME: is missing" in (tmp_path / "log").read_text()

        ada, bo = (
            Container(image, home, at, name, log, PASSBY_NAME=name, PASSBY_PLACE="52.375,4.884")
            for home, at, name in zip(homes, machines, ("Ada", "Bo"), strict=True)
        )
        for each in (ada, bo):
            each.wait_until_healthy()
        words = ada.run_json("device", "words")["words"]
        assert len(words) == 24
        assert " ".join(words[:3]) not in (tmp_path / "log").read_text()
        assert "Read-only" in ada.run("mktemp", "--tmpdir=/var/tmp").stderr

        bo.run_json("join", ada.run("passby", "invite").stdout.strip())
        lot = ada.run_json("give", "Chairs", "--category", "home/chairs")["id"][:8]
        until(lambda: lot in bo.run("passby", "book").stdout)
        mark = bo.run_json("propose", lot)["id"][:8]
        until(lambda: mark in ada.run("passby", "trade", "list").stdout)
        ada.run_json("accept", mark)
        code = until(lambda: bo.run_json("trade", "show", mark)["code"])
        until(lambda: ada.run_json("trade", "show", mark)["legs"][0]["committed"])
        ada.run_json("handover", mark, code)
        until(lambda: bo.run_json("trade", "show", mark)["legs"][0]["handed_over"])
        bo.run_json("receive", mark)
        until(lambda: ada.run_json("trade", "show", mark)["state"] == "SETTLED")

        # A new container on the same volume has another host name, and can still sign.
        assert ada.stop() == 0
        ada = Container(image, homes[0], machines[0], "f00d", log)
        ada.wait_until_healthy()
        ada.run_json("give", "A table", "--category", "home/tables")

        # Turning on guest hosting restarts the node without restarting the container.
        pid = ada.pid
        ada.run_json("host", "on")
        until(
            lambda: ada.run("passby", "host", "status", "--json").stdout.find('"running": true') > 0
        )
        link = ada.run_json("host", "add", "Marta", "--anyway")["link"]
        machines[0].run(sys.executable, "-c", MOVE_IN, link, "Marta")
        assert ada.pid == pid
        assert ada.stop() == 0
        assert bo.stop() == 0


def test_a_data_directory_of_an_earlier_version_is_upgraded(
    image: Image, machines: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    home = volume(image, tmp_path / "ada")
    with (tmp_path / "log").open("w+") as log:
        init = ("passby", "init", "--later", "--name", "Ada", "--at", "52.375,4.884")
        assert Container(image, home, machines[0], "a", log, *init).wait() == 0
        shutil.copy(FORMER, home / "passby.db")
        kept = home.stat()
        shutil.chown(home / "passby.db", kept.st_uid, kept.st_gid)
        ada = Container(image, home, machines[0], "b", log)
        ada.wait_until_healthy()
        assert ada.run_json("upgrade")["kept_until_ms"]
        ada.run_json("give", "Chairs", "--category", "home/chairs")
        assert ada.stop() == 0
