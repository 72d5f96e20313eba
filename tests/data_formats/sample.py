"""Unpack the sample, run a node on it at the time when it was made, and compare its responses."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

import pytest

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

HERE: Final = Path(__file__).parent
ARCHIVE: Final = HERE / "format_3.tar.xz"
"""The data directory `anna`, its backup `anna.backup` and its recovery phrase `anna.words`."""
RESPONSES: Final = HERE / "format_3.json"
"""What c55145d3 reported for the data directory, and for a device restored from the backup."""
_WITHIN_S: Final = 120
_UNSET: Final = ("LANG", "LC_", "PASSBY_", "XDG_")
"""Prefixes of the environment variables that the node does not inherit."""


def _was_added_later(exported: dict[str, Any]) -> bool:
    """Return whether an exported record is of a kind, or a setting, that format 3 did not have."""
    if exported["kind"] == "settings":
        return exported["record"]["name"].startswith(("smtp_", "time_zone"))
    return exported["kind"] == "collections"


def _net_of_refunds(fields):
    """Subtract each refund from its payment, as the recorded release did instead of listing it."""
    if isinstance(deals := fields.get("deals"), list):
        fields["deals"] = [deal for deal in deals if deal["minor"] >= 0]
        payments = {deal["trade"]: deal for deal in deals if deal["minor"] > 0}
        for refund in (deal for deal in deals if deal["minor"] < 0):
            payments[refund["trade"]]["minor"] += refund["minor"]
    return fields


class SampleNode:
    """A copy of the sample.

    Args:
        folder: an empty directory to unpack it into.
        sources: the PYTHONPATH of the version to run. The default is the working tree.
        sample: the archive, if not that of data format 3.
    """

    def __init__(
        self, folder: Path, sources: Path = HERE.parents[1] / "src", sample: Path = ARCHIVE
    ) -> None:
        with tarfile.open(sample) as archive:
            # Unlike a `filter` argument, this also works before Python 3.11.4.
            archive.extraction_filter = lambda member, _path: member
            archive.extractall(folder)  # noqa: S202 - our own archive
            self.now_ms = int(archive.getmember("anna").mtime) * 1000
        self._folder = folder
        self._placeholders: dict[str, str] = {}
        self._environment = {
            **{key: value for key, value in os.environ.items() if not key.startswith(_UNSET)},
            "PYTHONPATH": str(sources),
            "PYTHONUTF8": "1",
            "PASSBY_NO_AUTO_RESTART": "1",
            "HOME": str(folder),
            "TZ": "UTC",
        }
        self.home = Home(folder / "anna")

    def restore(self) -> Any:
        """Switch to a new data directory that is restored from the backup."""
        self.home = Home(self._folder / "restored")
        result = self.command("restore", "anna.backup", "--words-file", "anna.words")
        self._placeholders[self.home.ledger_key().public.hex()] = "NEW DEVICE"
        return result

    def unlock(self) -> None:
        """Allow the running node to append to its chain, which a copied directory may not."""
        self.command("device", "unlock", "--words-file", "anna.words")

    def command(self, *args: str) -> Any:
        """Run a command, assert that it succeeds, and return its JSON output."""
        with self._start(*args, "--json", stdout=subprocess.PIPE) as process:
            output, _ = process.communicate()
        assert process.returncode == 0, output
        return json.loads(output)

    def post(self, path: str, **body: Any) -> Any:
        return Client(self.home, "").call("POST", path, body=body)

    def get(self, path: str) -> Any:
        """Return a route's response as a JSON value. A photo is represented by its hash.

        For a POST route that only reads, `path` is followed by `#` and the JSON body.
        """
        path, _, query = path.partition("#")
        if query:
            return self.post(path, **json.loads(query))
        body = Client(self.home, "").content(path)
        if path.startswith("/v1/pictures/"):
            return sha256(body).hexdigest()
        text = body.decode()
        for value, placeholder in self._placeholders.items():
            text = text.replace(value, placeholder)
        if path == "/v1/everything":
            records = (json.loads(line, object_hook=_net_of_refunds) for line in text.splitlines())
            return [record for record in records if not _was_added_later(record)]
        response = json.loads(text, object_hook=_net_of_refunds)
        if path.startswith("/v1/book"):  # the order of equally near listings is unspecified
            response["lots"].sort(key=lambda listing: listing["id"])
        if path == "/v1/settings":
            return {setting["key"]: setting["value"] for setting in response["settings"]}
        return response

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the daemon within the block, and assert that it stops cleanly."""

        def responds() -> bool:
            assert daemon.poll() is None, "the node has exited; see the captured stderr"
            with suppress(LocalError):
                return bool(self.get("/v1/id"))
            return False

        with self._start("up") as daemon:
            try:
                wait_for("the node's start", responds, _WITHIN_S)
                # Enabling guests only after the start shows the public board without starting the
                # gateway.
                self.post("/v1/settings", key="guests", value="127.0.0.1:4591")
                yield
                self.post("/v1/settings", key="guests", value="off")
                daemon.terminate()
                assert daemon.wait(_WITHIN_S) == 0
            finally:
                daemon.kill()

    def _start(self, *args: str, stdout: int | None = None) -> subprocess.Popen[bytes]:
        program = [sys.executable, "-P", HERE / "frozen_cli.py", str(self.now_ms)]
        return subprocess.Popen(
            [*program, "--home", self.home.path, *args],
            cwd=self._folder,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
        )


_ESTIMATE = re.compile(r"\./v1/(pickups|rides)\..*\.(detour_s|passing_ms|likelihood|listens)")
"""Matches values that are not stored but estimated from a route, by a formula that has improved."""
_TOLERANCES = {"detour_s": 30, "passing_ms": 60_000, "likelihood": 0.05}


def _is_close(field: str, old: Any, new: Any) -> bool:
    if field == "listens":  # the cells along a route may differ, but must not vanish
        return bool(new) or new == old
    return new == pytest.approx(old, rel=0, abs=_TOLERANCES[field])


def _may_differ(path: str, old: Any, new: Any) -> bool:
    """Allow a reworded description of a setting, and a limit that has grown with the machine."""
    if path.endswith(".meaning"):
        return isinstance(new, str) and bool(new)
    return path.startswith("./v1/street.most.") and new >= old


def differences(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """Describe each value in `old` that `new` has lost or changed. New object keys are allowed."""
    if estimate := _ESTIMATE.fullmatch(path):
        if not _is_close(estimate[2], old, new):
            yield f"{path} was {old!r}, is {new!r}"
    elif _may_differ(path, old, new):
        return
    elif isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            if key in new:
                yield from differences(value, new[key], f"{path}.{key}")
            else:
                yield f"{path}.{key} is missing"
    elif isinstance(old, list) and isinstance(new, list):
        if len(old) != len(new):
            yield f"{path} had {len(old)} elements, has {len(new)}"
        else:
            for index, (before, after) in enumerate(zip(old, new, strict=True)):
                yield from differences(before, after, f"{path}[{index}]")
    elif old != (pytest.approx(new, rel=1e-6) if isinstance(new, float) else new):
        yield f"{path} was {old!r}, is {new!r}"


def with_upgrade_notice(node: SampleNode, responses: dict[str, Any]) -> dict[str, Any]:
    """Add the one-time upgrade notice that the sample's saved search still buys publicly."""

    def added() -> list[Any]:
        notices = node.get("/v1/news")["notices"]
        return [
            notice for notice in notices if "everyone can see those purchases" in notice["text"]
        ]

    (notice,), news = wait_for("the notification about the alert", added), responses["/v1/news"]
    notices = [notice, *news["notices"]]
    return responses | {"/v1/news": news | {"notices": notices, "new": news["new"] + 1}}
