"""`passby start` without a data directory runs the setup wizard and then starts the node."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.shell import run_passby

from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = pytest.mark.e2e

_HERE = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")


@contextmanager
def passby(home: Path, *words: str) -> Iterator[subprocess.Popen[str]]:
    """Run a command without a desktop. Kill it if the test fails, so that nothing waits for it."""
    hidden = {"DISPLAY", "WAYLAND_DISPLAY", "BROWSER"}
    with subprocess.Popen(
        [sys.executable, "-m", "passby.node.cli", "--home", str(home), *words],
        env={name: value for name, value in os.environ.items() if name not in hidden},
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield process
        except BaseException:
            process.kill()
            raise


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    folder = tmp_path / "h"
    yield folder
    run_passby("--home", str(folder), "down")


@pytest.mark.long
def test_completing_setup_creates_a_data_directory_and_opens_the_home_page(home: Path) -> None:
    with passby(home, "start", *_HERE) as start:
        assert start.stdout
        found = re.search(r"http://\S+", start.stdout.readline())
        assert found
        origin, cookie = open_sign_in_link(found[0])
        assert http_request(origin, "/").status == 401
        twice = http_request(origin, found[0].removeprefix(origin), Cookie=cookie)
        assert (twice.status, twice.location) == (303, "/")
        page = http_request(origin, "/", Cookie=cookie).page
        words = re.findall(r"<li>([a-z]+)</li>", page)
        assert len(words) == 24
        assert "Neighbours still see the seller, item, asking price" in page

        form = {"name": "Marta", "place": "Neustadt", "written": "on"}
        assert (
            http_request(origin, "/", form, Cookie=cookie, Origin="http://else.test").status == 403
        )
        assert http_request(origin, "/", form, Cookie=cookie, Host="else.test").status == 403
        assert http_request(origin, "/", form).status == 401
        unclear = http_request(origin, "/", form, Cookie=cookie)
        assert unclear.status == 422
        assert "Neustadt an der Weinstra" in unclear.page
        assert words == re.findall(r"<li>([a-z]+)</li>", unclear.page)
        assert not home.exists()

        form["place"] = "Haarlem"
        # After a double tap only the second response is shown, so both must sign the user in.
        with ThreadPoolExecutor() as taps:
            done, again = taps.map(
                lambda _: http_request(origin, "/", form, Cookie=cookie), range(2)
            )
        assert (done.status, again.status) == (200, 200)
        assert done.cookie == again.cookie
        # The port is handed to the node, and requests made meanwhile wait for it.
        start.communicate()
    assert start.returncode == 0
    first = http_request(origin, "/", Cookie=done.cookie)
    assert first.status == 200
    assert "Marta" in first.page
    assert "Got an invite link?" in first.page
    assert Home.open(home).config().name == "Marta"
    assert Home.open(home).config().country == "NL"
    assert not Home.open(home).config().public_discovery, "a form without an answer means no"
    assert 'class="main" href="/offer"' in first.page
    offer = http_request(origin, "/offer", {"what": "a garden chair"}, Cookie=done.cookie)
    assert offer.status == 303
    assert 'class="main" href="/invite"' in http_request(origin, "/", Cookie=done.cookie).page


@pytest.mark.long
def test_a_second_start_during_setup_shows_the_same_recovery_phrase(home: Path) -> None:
    def shown_by(start: subprocess.Popen[str]) -> tuple[str, list[str]]:
        assert start.stdout
        found = re.search(r"http://\S+", start.stdout.readline())
        assert found
        origin, cookie = open_sign_in_link(found[0])
        return origin, re.findall(
            r"<li>([a-z]+)</li>", http_request(origin, "/", Cookie=cookie).page
        )

    with passby(home, "start", *_HERE) as first:
        shown = shown_by(first)
        for _ in range(2):  # a link works once, so each time there is a new one
            with passby(home, "start", *_HERE) as again:
                assert shown_by(again) == shown
                again.communicate()  # closing the pipe before its last line would make it fail
            assert again.returncode == 0
        first.terminate()
    # No setup is running any more, so this starts a new one.
    with passby(home, "start", *_HERE) as later:
        assert shown_by(later) != shown
        later.terminate()


@pytest.mark.long
def test_a_deferred_recovery_phrase_is_stored_until_two_words_are_confirmed(home: Path) -> None:
    with passby(home, "start", *_HERE) as start:
        assert start.stdout
        found = re.search(r"http://\S+", start.stdout.readline())
        assert found
        origin, cookie = open_sign_in_link(found[0])
        words = re.findall(r"<li>([a-z]+)</li>", http_request(origin, "/", Cookie=cookie).page)
        form = {"name": "Marta", "place": "Haarlem", "written": "later"}
        cookie = http_request(origin, "/", form, Cookie=cookie).cookie
        start.communicate()
    reminder = "saved your recovery phrase yet."
    assert reminder in http_request(origin, "/", Cookie=cookie).page
    assert Home.open(home).unwritten_path.stat().st_mode & 0o777 == 0o600
    with passby(home, "doctor") as doctor:
        assert "not written down yet" in doctor.communicate()[0]

    shown = http_request(origin, "/node/words", Cookie=cookie).page
    assert re.findall(r"<li>([a-z]+)</li>", shown) == words
    page = http_request(origin, "/node/words?written", Cookie=cookie).page
    asked = [int(number) for number in re.findall(r">Word (\d+)<", page)]
    assert not re.findall(r"<li>([a-z]+)</li>", page)
    typed = {f"word-{place}": words[at - 1] for place, at in enumerate(asked, 1)}
    wrong = http_request(origin, "/node/words", typed | {"word-2": "paper"}, Cookie=cookie)
    assert wrong.status == 422
    assert reminder in http_request(origin, "/", Cookie=cookie).page
    assert http_request(origin, "/node/words", typed, Cookie=cookie).status == 303
    assert reminder not in http_request(origin, "/", Cookie=cookie).page
    assert not Home.open(home).unwritten_path.exists()
    assert http_request(origin, "/node/words", Cookie=cookie).location == "/node"


@pytest.mark.long
def test_setup_with_an_invite_link_joins_the_neighbour(home: Path, tmp_path: Path) -> None:
    (port,) = free_ports(1)
    anna = LocalNode(tmp_path / "a", "Anna", "881969c9d9fffff", port, time.time_ns() // 1_000_000)
    anna.start()
    try:
        anna.wait_until_up()
        with passby(home, "start", *_HERE) as start:
            assert start.stdout
            found = re.search(r"http://\S+", start.stdout.readline())
            assert found
            origin, cookie = open_sign_in_link(found[0])
            form = {"name": "Karl", "place": "04100", "written": "on"}
            form["invite"] = f"Come and see:\n{anna.get('/v1/invite')['link']}\nAnna"
            district = http_request(
                origin, "/", form | {"place": "Leipzig Plagwitz"}, Cookie=cookie
            )
            assert district.status == 422
            assert "Using Leipzig. Could not understand “Plagwitz”." in district.page
            assert "Move north" in district.page
            assert "about 3 km (2 mi) count as near you." in district.page
            unclear = http_request(origin, "/", form, Cookie=cookie)
            assert unclear.status == 422
            choices = re.findall(r'name="place-at" value="([^"]+)">([^<]+)<', unclear.page)
            (at,) = [at for at, name in choices if name.endswith("Italy")]
            done = http_request(
                origin, "/", form | {"place-for": "04100", "place-at": at}, Cookie=cookie
            )
            assert done.status == 200
            start.communicate()
        known = http_request(origin, "/people", Cookie=done.cookie)
        assert known.status == 200
        assert "1 neighbour" in known.page
        field = "Got an invite link?"
        wait_for("her", lambda: field not in http_request(origin, "/", Cookie=done.cookie).page)
    finally:
        anna.stop()


@pytest.mark.long
def test_start_with_a_name_and_a_place_sets_up_the_node_without_the_wizard(home: Path) -> None:
    with passby(home, "start", "Marta", "Haarlem", *_HERE) as start:
        said, _ = start.communicate()
    assert start.returncode == 0
    assert "These 24 words are your recovery phrase" in said
    origin, cookie = open_sign_in_link(re.findall(r"http://\S+", said)[-1])
    assert "Marta" in http_request(origin, "/", Cookie=cookie).page
