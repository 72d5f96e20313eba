"""Starting passby from a desktop menu opens the web UI, or reports why it cannot."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from queue import SimpleQueue
from threading import enumerate as running_threads

import pytest

from passby.node.cli import web_ui_launch
from passby.node.home.browser_sessions import remove_opening_page, write_opening_page
from passby.protocol.errors import LocalError

LINK = "http://127.0.0.1:4480/enter/key"


@pytest.fixture
def notifications(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleQueue[LocalError]:
    """Capture desktop notifications, with `tmp_path` as the only directory on PATH."""
    monkeypatch.delenv("BROWSER", raising=False)
    monkeypatch.setenv("DISPLAY", ":no-such-screen")
    monkeypatch.setenv("PATH", str(tmp_path))
    heard: SimpleQueue[LocalError] = SimpleQueue()
    monkeypatch.setattr(web_ui_launch, "tell_desktop_of", heard.put)
    return heard


def write_xdg_open(folder: Path, *lines: str) -> None:
    """Write a fake `xdg-open` into `folder` that runs the given shell lines."""
    program = folder / "xdg-open"
    program.write_text("\n".join(["#!/bin/sh", f"cd '{folder}'", *lines, ""]))
    program.chmod(0o700)


def test_a_browser_failure_is_reported_without_blocking_startup(
    tmp_path: Path, notifications: SimpleQueue[LocalError]
) -> None:
    # A browser may not exit until the page has been served.
    write_xdg_open(tmp_path, "until [ -e served ]; do /bin/sleep 0.1; done", "exit 3")
    web_ui_launch.show_page(LINK, tmp_path / "home")
    assert notifications.empty()
    (tmp_path / "served").touch()
    assert "Could not open a browser" in notifications.get(timeout=60).message


def test_the_sign_in_link_is_passed_in_a_private_file_and_not_as_an_argument(
    tmp_path: Path, notifications: SimpleQueue[LocalError]
) -> None:
    write_xdg_open(tmp_path, 'echo "$0 $@" >opened', "/usr/bin/env >>opened")
    before, home = set(running_threads()), tmp_path / "home"
    web_ui_launch.show_page(LINK, home)
    for thread in set(running_threads()) - before:
        thread.join()
    told_to_all = (tmp_path / "opened").read_text()
    page = Path(told_to_all.splitlines()[0].rpartition("file://")[2])
    assert "/enter/" not in told_to_all
    assert f"0; url={LINK}" in page.read_text()
    assert stat.S_IMODE(page.stat().st_mode) == 0o600
    other = write_opening_page(home, f"{LINK}-2")  # from a second launch
    remove_opening_page(home, "key")
    assert (page.exists(), other.exists()) == (False, True)
    assert notifications.empty()


def test_a_browser_still_opens_if_the_redirect_file_cannot_be_written(
    tmp_path: Path, notifications: SimpleQueue[LocalError]
) -> None:
    write_xdg_open(tmp_path, 'echo "$1" >opened')
    before, home = set(running_threads()), tmp_path / "away" / "home"
    web_ui_launch.show_page(LINK, home)
    for thread in set(running_threads()) - before:
        thread.join()
    assert (tmp_path / "opened").read_text() == "http://127.0.0.1:4480/\n"
    assert notifications.empty()


@pytest.mark.parametrize("is_logged", [True, False])
def test_output_to_the_system_journal_is_detected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_logged: bool
) -> None:
    with (tmp_path / "printed").open("w") as printed:
        found = os.fstat(printed.fileno())
        journal = f"{found.st_dev}:{found.st_ino if is_logged else 0}"
        monkeypatch.setenv("JOURNAL_STREAM", journal)
        monkeypatch.setattr("sys.stdout", printed)
        assert web_ui_launch._is_logged() is is_logged
