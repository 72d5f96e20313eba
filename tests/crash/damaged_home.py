"""Start a node on a damaged data directory: `python -m tests.crash.damaged_home 200`.

The directory has been in use, and every file in it is a candidate, so new files are covered
automatically. Each seed damages some files in different ways. Unless the keys or the ledger are
damaged, the node must start, answer every request, show every page, and report the files that it
cannot read.
"""

from __future__ import annotations

import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from random import Random
from subprocess import CompletedProcess
from typing import Any, Final
from unittest.mock import MagicMock

from tests.crash.damages import DAMAGES, FORMAT_SPECIFIC_DAMAGES
from tests.crash.used_home import run_solo_commands, simulate_trading
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.private_state import to_files
from tests.shell import ForkedNode, run_passby

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.api.client import Client
from passby.node.api.route_registration import routes
from passby.node.home.corrupt_files import all_aside
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RollbackGuard, machine_id
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.pages import PATHS
from passby.protocol.errors import LocalError

REQUIRED_FILES: Final = frozenset(
    {"passby.db", "certificate", "keys/ledger.key", "keys/transport.key", "keys/box.key"}
)
"""Without these a node does not start, unless a damaged ledger can be repaired."""
UNREPORTED_PREFIXES: Final = (
    *("books.npz", "words.db", "daemon.lock", "pictures/", "learned/"),  # rebuilt automatically
    *("backups/", "mail/"),  # encrypted, so only the owner can detect damage
)
"""Path prefixes of files whose damage need not be reported."""
FALLBACK_CONFIG: Final = "worked.toml"
"""The fallback for a damaged config.toml. The two are never damaged together."""
ASKED: Final = {
    path for method, path, _ in routes(MagicMock()) if method == "GET" and "{" not in path
} - {
    "/v1/events",
    "/v1/backup",
    "/v1/everything",
    "/v1/ledger/export",
}
"""API routes that return one JSON document and have no path parameters."""


class DamagedHome:
    """A used data directory that is reset before each attempt.

    Args:
        folder: an empty directory to create it in.
    """

    def __init__(self, folder: Path) -> None:
        self.looked_for = set[str]()
        """Every file that the node tried to open in its data directory."""
        self.whole = simulate_trading(folder, self.looked_for)
        self.folder = folder / "home"
        self._home = Home(self.folder)
        self._log = folder / "log"
        self.damaged: dict[str, object] = {}
        """The content of each damaged path before the node started."""
        with self.start({}) as node:
            assert node.is_up(), node.said()
            run_solo_commands(self.folder)
            self.refused = node.faults().keys()
            """Routes that fail even without damage, because they need parameters."""
            assert node.stop() == 0
        shutil.rmtree(self.whole)
        self.folder.rename(self.whole)
        # Convert to the older JSON files, so that each start has to migrate damaged files.
        # test_state_recovery.py covers damage to the database.
        to_files(self.whole)
        shutil.rmtree(self.whole / "before")
        self.files = sorted(
            str(path.relative_to(self.whole))
            for path in self.whole.rglob("*")
            if path.is_file() and path.name != "log"
        )

    @contextmanager
    def start(self, damages: Mapping[str, str]) -> Iterator[StartedNode]:
        """Run a node on a fresh copy, after applying the named damage to each given file."""
        shutil.rmtree(self.folder, ignore_errors=True)
        shutil.copytree(self.whole, self.folder)
        self._unlock()
        for name, damage in damages.items():
            (DAMAGES | FORMAT_SPECIFIC_DAMAGES)[damage](self.folder / name)
        self.damaged = {name: path_contents(self.folder / name) for name in damages}
        with self.again() as node:
            yield node

    def _unlock(self) -> None:
        """Declare this the only copy of the directory, as `passby device unlock` does."""
        with (
            closing(SqliteReader.open(self._home.database_path)) as reader,
            closing(RollbackGuard(self._home.head_guard_path, machine_id())) as guard,
        ):
            guard.renew(reader.head(self._home.ledger_key().public))

    @contextmanager
    def again(self, *, unlocked: bool = False) -> Iterator[StartedNode]:
        """Run a node on the data directory in its current state."""
        if unlocked:
            self._unlock()
        node = StartedNode(self._home, self._log)
        try:
            yield node
        finally:
            node.stop()

    def aside(self) -> list[str]:
        """Return the current names of the files that the node has set aside."""
        return [str(one.path.relative_to(self.folder)) for one in all_aside(self.folder)]

    def type(self, *words: str) -> CompletedProcess[str]:
        """Run a CLI command on this data directory."""
        return run_passby("--home", str(self.folder), *words)


def path_contents(path: Path) -> object:
    """Return the contents of a file or directory, or the target of a symlink."""
    if path.is_symlink():
        return path.readlink()
    if path.is_dir():
        return {one.name: path_contents(one) for one in path.iterdir()}
    return path.read_bytes()


class StartedNode:
    """A node's process, with access to its API and log."""

    def __init__(self, home: Home, log: Path) -> None:
        log.write_bytes(b"")
        self._log = log
        self._home = home
        self._client = Client(home, "")
        self._process = ForkedNode(["--home", str(home.path), "up", "--json"], log)

    def is_up(self) -> bool:
        """Wait until the node responds or exits, and return whether it is up."""

        def look() -> str:
            with suppress(LocalError):
                return "up" if self._client.call("GET", "/healthz") else ""
            return "ended" if self._process.poll() is not None else ""

        return wait_for("the node", look) == "up"

    def said(self) -> str:
        """Return the text of the node's log."""
        return self._log.read_text("utf-8", "replace")

    def get(self, path: str) -> Any:
        """Send a GET request to the node's API."""
        return self._client.call("GET", path)

    def faults(self) -> dict[str, str]:
        """Request every read route and page, and return the errors by path."""
        found = {}
        for path in ASKED:
            try:
                self.get(path)
            except LocalError as error:
                found[path] = error.message
        origin, cookie = open_sign_in_link(self._client.call("POST", "/v1/page")["link"])
        for method, path, _ in PATHS:
            if method == "GET" and "{" not in path:
                answer = http_request(origin, path, Cookie=cookie)
                if answer.status >= 400:
                    found[path] = str(answer.status)
        return found

    def page(self, path: str) -> str:
        """Return a page as its owner sees it."""
        origin, cookie = open_sign_in_link(self._client.call("POST", "/v1/page")["link"])
        return http_request(origin, path, Cookie=cookie).page

    def notes(self) -> str:
        """Return the notes in the node's status as one text."""
        return "\n".join(self.get("/v1/status")["notes"])

    def stop(self) -> int:
        """Stop the node with SIGTERM and return its exit code."""
        self._process.terminate()
        return self._process.wait(60)


def _main() -> None:
    with tempfile.TemporaryDirectory(prefix="pb-") as folder:
        home = DamagedHome(Path(folder))
        files = [name for name in home.files if name not in {*REQUIRED_FILES, FALLBACK_CONFIG}]
        for seed in range(int(sys.argv[1]) if len(sys.argv) > 1 else 20):
            dice = Random(seed)
            damages = {
                name: dice.choice(list(DAMAGES)) for name in dice.sample(files, dice.randint(1, 5))
            }
            with home.start(damages) as node:
                if not node.is_up():
                    print(seed, damages, "DOES NOT START", node.said()[-500:])
                    continue
                found = node.faults()
                wrong = {path: found[path] for path in found.keys() - home.refused}
                print(seed, damages, wrong or "well", node.notes())


if __name__ == "__main__":
    _main()
