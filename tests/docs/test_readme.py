"""The README works when it is followed from top to bottom, with its commands exactly as printed.

Unlike the replay of other pages, this one substitutes no port or option and runs the installed
`passby` program in a shell. It runs in a network namespace that has only a loopback interface, so
the node started with default settings cannot reach a router or collide with another node.
"""

from __future__ import annotations

import difflib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from tests.docs.replay import ROOT, TIMEOUT_S, PageReplay, Person, replay_lines
from tests.node.web.http_client import http_request, open_sign_in_link

UNSHARE = ("unshare", "--net", "--map-root-user", "sh", "-c", 'ip link set lo up && exec "$@"', "-")


class Terminals(PageReplay):
    """One shell environment per prompt, all for the same Unix user."""

    def __init__(self, folder):
        super().__init__(folder, TIMEOUT_S)
        self.exports = {}

    def play(self, who, typed, shown):
        person = self.person(who)
        if typed.startswith("export PASSBY_HOME="):
            self.exports[person] = f"{typed}; "
            person.path = Path(typed.partition("=")[2]).expanduser()
        elif not typed.startswith("passby "):
            assert self.execute(person, typed) == (0, ""), typed
        return super().play(who, typed, shown)

    def execute(self, person: Person, command):
        done = subprocess.run(
            ["/bin/bash", "-c", self.exports.get(person, "") + command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        return done.returncode, done.stdout


def set_up_in_the_browser(command):
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as start:
        origin, cookie = open_sign_in_link(re.search(r"http://\S+", start.stdout.readline())[0])
        assert http_request(origin, "/", Cookie=cookie).status == 200
        form = {"name": "Reader", "place": "Haarlem", "written": "on"}
        response = http_request(origin, "/", form, Cookie=cookie)
        if response.status >= 400:
            start.kill()
        start.communicate()
    assert start.returncode == 0, response.page


def follow_quick_start(readme):
    (block,) = re.findall(r"(?ms)^```sh\n(.*?)^```", readme)
    for command in (line.partition("#")[0].split() for line in block.splitlines()):
        if command == [".", ".venv/bin/activate"]:
            os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        elif command[0] == "make":
            # CI runs `make test`, and the demo has its own tests.
            subprocess.run([*command, "--dry-run"], cwd=ROOT, check=True, capture_output=True)
        elif command == ["passby", "start"]:
            set_up_in_the_browser(command)
        else:
            assert command == ["passby", "down"]
            subprocess.run(command, check=True)
            # Readers may leave their own node running, so the example must not collide with it.
            subprocess.run([command[0], "start"], check=True)


def follow_readme():
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    lines = readme.split("\n")
    with tempfile.TemporaryDirectory(prefix="pb-") as folder:
        os.environ |= {"HOME": folder, "XDG_DATA_HOME": folder, "LANGUAGE": "en"}
        terminals = Terminals(Path(folder))
        try:
            follow_quick_start(readme)
            printed = list(replay_lines(terminals, lines))
        finally:
            terminals.end()
        assert printed == lines, "\n".join(difflib.unified_diff(lines, printed, lineterm=""))
        assert not list(Path(folder).glob("passby-*")), "the example leaves data behind"


@pytest.mark.e2e
def test_the_readme_works_from_top_to_bottom_as_printed():
    if not shutil.which("unshare") or subprocess.run([*UNSHARE, "true"], check=False).returncode:
        pytest.skip("cannot create a network namespace")
    command = [*UNSHARE, sys.executable, "-m", "tests.docs.test_readme"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


if __name__ == "__main__":
    follow_readme()
