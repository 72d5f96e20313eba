"""Resource limits for each guest of a real host, which keep one from affecting the others."""

from __future__ import annotations

import csv
import io
import json
import os
import re
import resource
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from PIL import Image
from starlette.datastructures import Headers
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.guest_browser import GuestBrowser, move_in
from tests.node.web.http_client import PageResponse, http_request
from tests.shell import run_passby

from passby.node.features.guest_hosting.gateway import _takes_room
from passby.node.features.guest_hosting.limits import (
    GUEST_OFFERS_MAX,
    STRANGERS_AT_ONCE,
    WORK_AT_ONCE_S,
    WORK_PIECE_S,
    WORK_SHARE,
)
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.app import PHOTOS_HANDED_IN_MAX
from passby.node.web.pages import PATHS
from passby.protocol.limits import PICTURES_MAX

HALF = 3 * 2**20
"""Half the size of a test upload, in bytes. Uploads above 1 MB are spooled to disk."""


@pytest.fixture(scope="module")
def greedy(ada: Operator) -> GuestBrowser:
    """A guest that uses up its resources."""
    return ada.take("Max")


@pytest.fixture(scope="module")
def other(ada: Operator) -> GuestBrowser:
    """Another guest on the same host."""
    return ada.take("Lea")


@pytest.mark.long
@pytest.mark.e2e
def test_no_node_leaves_its_keys_in_a_core_dump(ada: Operator, other: GuestBrowser) -> None:
    assert other
    for pid in (ada.pid, ada.guests.launcher(), ada.guests.home("Lea").daemon_pid()):
        assert pid
        assert max(resource.prlimit(pid, resource.RLIMIT_CORE)) <= 1


_BUSY_PROCESS = """
import json, signal, sys, time
from passby.node.features.guest_hosting.guest_process import CpuThrottle

core_share, burst_s, work_s = map(float, sys.argv[1:])
pauses = []
start_s = time.process_time()
CpuThrottle(lambda: time.process_time() / core_share + sum(pauses), pauses.append, burst_s).keep()
while time.process_time() < start_s + work_s:
    pass
signal.setitimer(signal.ITIMER_PROF, 0)
print(json.dumps(pauses))
"""
"""Works under the real CPU timer. Its clock follows its CPU time, so load changes nothing."""


def _work(core_share: float, burst_s: float, work_s: float) -> tuple[list[float], str]:
    """Return the pauses and the log of a busy process that gets `core_share` of one core."""
    command = [sys.executable, "-c", _BUSY_PROCESS, *map(str, (core_share, burst_s, work_s))]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    return json.loads(done.stdout), done.stderr


@pytest.mark.long
@pytest.mark.slow
def test_a_process_that_has_used_up_its_cpu_share_pauses_and_carries_on() -> None:
    pauses, log = _work(core_share=1, burst_s=0.1, work_s=5 * WORK_PIECE_S)
    assert len(pauses) >= 2
    assert {WORK_PIECE_S / (WORK_PIECE_S + pause_s) for pause_s in pauses} == {WORK_SHARE}
    assert log.count("used up its share of the processor") == 1


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(("core_share", "burst_s"), [(WORK_SHARE / 2, 0.1), (1, WORK_AT_ONCE_S)])
def test_a_process_within_its_cpu_share_or_its_burst_never_pauses(
    core_share: float, burst_s: float
) -> None:
    assert _work(core_share, burst_s, work_s=2 * WORK_PIECE_S) == ([], "")


@pytest.mark.long
@pytest.mark.e2e
def test_other_guests_answer_while_one_worker_is_frozen(
    ada: Operator, greedy: GuestBrowser, other: GuestBrowser
) -> None:
    pid = ada.wait_for_guest("Max")
    os.kill(pid, signal.SIGSTOP)
    try:
        assert other.get("/node/phone").status == 200
    finally:
        os.kill(pid, signal.SIGCONT)
    assert greedy.get("/node/phone").status == 200


class SlowForm:
    """A half-sent offer form with a file upload to a guest's node."""

    def __init__(self, guest: GuestBrowser) -> None:
        head = "--end\r\nContent-Disposition: form-data; name="
        parts = [f'{head}"what"\r\n\r\nLamp, free\r\n', f'{head}"more"; filename="a"\r\n\r\n']
        body = "".join(parts).encode() + bytes(2 * HALF) + b"\r\n--end--\r\n"
        host = urlsplit(guest.origin).netloc
        lines = [
            "POST /offer HTTP/1.1",
            f"Host: {host}",
            f"Origin: {guest.origin}",
            f"Cookie: {guest.cookie}",
            "Content-Type: multipart/form-data; boundary=end",
            f"Content-Length: {len(body)}",
        ]
        name, _, port = host.partition(":")
        self._line = socket.create_connection((name, int(port)), timeout=60)
        self._line.sendall("\r\n".join([*lines, "", ""]).encode() + body[:HALF])
        self._rest = body[HALF:]

    def finish(self) -> int:
        """Send the rest and return the response status."""
        self._line.sendall(self._rest)
        status = int(self._line.recv(4096).split()[1])
        self._line.close()
        return status


@pytest.mark.long
@pytest.mark.e2e
def test_a_guest_can_upload_only_one_form_with_photos_at_a_time(
    ada: Operator, greedy: GuestBrowser, other: GuestBrowser
) -> None:
    spool, pid = ada.guests.path / ".uploads", ada.wait_for_guest("Max")

    def uploads_in_progress() -> int:
        """Return the number of uploads in progress, which are unlinked temporary files."""
        opened = (one.readlink() for one in Path(f"/proc/{pid}/fd").iterdir() if one.is_symlink())
        return sum(one.parent == spool and one.name.startswith("#") for one in opened)

    forms = [SlowForm(greedy) for _ in range(3)]
    wait_for("a file", uploads_in_progress)
    assert SlowForm(other).finish() == 303
    assert greedy.get("/node/phone").status == 200
    assert uploads_in_progress() == 1
    with ThreadPoolExecutor() as sending:
        assert {*sending.map(SlowForm.finish, forms)} == {303}


@pytest.mark.long
@pytest.mark.e2e
def test_rejected_offer_forms_store_a_limited_number_of_photos_and_other_forms_store_none(
    ada: Operator, greedy: GuestBrowser
) -> None:
    def send(path: str, *shades: int) -> PageResponse:
        head = "--end\r\nContent-Disposition: form-data; name="
        parts = [
            f'{head}"photo"; filename="a.png"\r\n\r\n'.encode() + photo(shade) + b"\r\n"
            for shade in shades
        ]
        kind = {"Content-Type": "multipart/form-data; boundary=end", "Cookie": greedy.cookie}
        return http_request(greedy.origin, path, b"".join([*parts, b"--end--\r\n"]), **kind)

    def stored_photo_count() -> int:
        return len([*ada.guests.home("Max").pictures_path.glob("*.large.own")])

    assert send("/node/phone", 0).status == 400
    assert stored_photo_count() == 0
    for first in range(0, PHOTOS_HANDED_IN_MAX + PICTURES_MAX, PICTURES_MAX):
        assert send("/offer", *range(first, first + PICTURES_MAX)).status == 422
    assert stored_photo_count() == PHOTOS_HANDED_IN_MAX


def photo(shade: int) -> bytes:
    made = io.BytesIO()
    Image.new("RGB", (8, 8), (20 * shade, 90, 90)).save(made, "PNG")
    return made.getvalue()


def test_every_photo_form_is_subject_to_the_storage_quota() -> None:
    with_photos = [
        re.sub("{[^}]+}", "1", path.replace("{step}", "say"))
        for _, path, screen in PATHS
        if getattr(screen, "has_photos", False) or hasattr(screen, "store_photo")
    ]
    assert with_photos
    for headers in (Headers({"content-length": "200000"}), Headers()):
        assert all(_takes_room(path, headers) for path in with_photos)


@pytest.mark.parametrize(
    ("path", "size"),
    [("/messages/1", 9000), ("/trade/1/say", 9000), ("/trade/1/hand-over", 200_000)],
)
def test_text_messages_and_pickup_codes_are_exempt_from_the_storage_quota(
    path: str, size: int
) -> None:
    assert not _takes_room(path, Headers({"content-length": str(size)}))


@pytest.mark.long
@pytest.mark.e2e
def test_guessed_links_do_not_lock_out_the_holder_of_a_valid_one(
    ada: Operator, other: GuestBrowser
) -> None:
    link = ada.command("add", "Zoe", "--anyway")["link"]
    back = ada.command("add", "Lea")["link"].removeprefix(other.origin)
    tried = [http_request(other.origin, f"/begin/made-up-{number}").status for number in range(200)]
    assert tried.count(404) >= STRANGERS_AT_ONCE
    assert 429 in tried
    assert (
        http_request(other.origin, back, Cookie=other.cookie).status == 303
    )  # this consumes the link
    assert move_in(link, "Zoe").get("/").status in {200, 503}
    again = http_request(other.origin, back)
    assert again.status == 401
    assert "has expired or has already been used" in again.page
    assert "passby node open" not in again.page


@pytest.mark.long
@pytest.mark.e2e
def test_an_import_cannot_exceed_a_guests_listing_limit(
    ada: Operator, other: GuestBrowser, tmp_path: Path
) -> None:
    assert other
    file = tmp_path / "shop.csv"
    with file.open("w", newline="") as opened:
        rows = csv.writer(opened)
        rows.writerow(["name", "price", "amount"])
        rows.writerows([f"Lamp {number}", "2 EUR", 1] for number in range(GUEST_OFFERS_MAX + 1))
    home = str(ada.guests.home("Lea").path)
    done = run_passby("import", str(file), "--home", home)
    assert done.returncode
    assert "at most 200 active listings" in done.stderr
    assert "Lamp 1" not in str(ada.node("Lea").call("GET", "/v1/book", query={"own": 1}))


@pytest.mark.long
@pytest.mark.e2e
def test_a_form_submission_waits_for_a_restarting_node(ada: Operator, other: GuestBrowser) -> None:
    lea = ada.wait_for_guest("Lea")
    os.kill(lea, signal.SIGKILL)
    wait_for("its end", lambda: ada.guests.home("Lea").daemon_pid() != lea)
    assert other.post("/offer", what="Desk lamp, free").status == 303
    ada.wait_for_guest("Lea", other_than=lea)
