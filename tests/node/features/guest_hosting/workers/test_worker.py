"""Guests that share one real worker process stay apart, and survive each other's failures."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.web.http_client import http_request

from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e
NAMES = ("Marta", "Bruno", "Yusuf")


@pytest.fixture
def host(tmp_path):
    """An operator whose fork server is replaced by `faulty_host.py`."""
    operator = Operator(tmp_path / "ada")
    hosting = operator.home.config_path.read_text()
    operator.home.write_config(with_value(hosting, "guests", "off"))
    operator.guests.path.mkdir()  # so that the node watches for removals
    operator.start()
    try:
        operator.wait_until_up()
        operator.home.write_config(hosting)
        script = Path(__file__).with_name("faulty_host.py")
        command = [sys.executable, "-P", script, operator.home.path, operator.address]
        environment = os.environ | {"OPENBLAS_NUM_THREADS": "1"}
        with subprocess.Popen(command, stdin=subprocess.PIPE, env=environment):
            operator.wait_until_open()
            yield operator
    finally:
        operator.stop()


def log_of(host, name):
    return host.guests.home(name).log_path.read_text()


def starts(host, name):
    return log_of(host, name).count('"started"')


def fail_and_recover(host, name, fault):
    before, home = starts(host, name), host.guests.home(name).path
    (home / "next").write_text(fault)
    (home / "next").rename(home / "fault")
    wait_for("the restart", lambda: starts(host, name) > before)
    return [host.wait_for_guest(guest) for guest in NAMES]


def test_guests_in_one_process_see_only_their_own_data_and_language(host):
    guests = {name: host.take(name) for name in NAMES}
    assert len({host.wait_for_guest(name) for name in NAMES}) == 1
    languages = dict(zip(NAMES, ("de", "en", "de"), strict=True))
    paths = {}
    for name in NAMES:
        item = {"product": {"name": f"Diary of {name}"}, "amount": 1}
        stored = host.node(name).call("POST", "/v1/things", body={"things": [item]})
        paths[name] = f"/at-home/{stored['things'][0]['id']}"
    assert "Diary" not in guests["Bruno"].get(paths["Marta"]).page

    def load(name):
        headers = {"Cookie": guests[name].cookie, "Accept-Language": languages[name]}
        return name, http_request(guests[name].origin, paths[name], **headers).page

    with ThreadPoolExecutor(6) as pool:
        for name, page in pool.map(load, NAMES * 15):
            assert [owner for owner in NAMES if f"Diary of {owner}" in page] == [name]
            assert f'<html lang="{languages[name]}' in page
    peers = {name: host.node(name).call("GET", "/v1/id")["peer_id"] for name in NAMES}
    for name in NAMES:
        assert [owner for owner in NAMES if peers[owner] in log_of(host, name)] == [name]

    assert host.command("remove", "Bruno")["left"]
    assert guests["Bruno"].get("/").status == 401
    assert (guests["Marta"].get("/").status, starts(host, "Marta")) == (200, 1)


def test_an_error_restarts_one_guest_and_a_hang_or_crash_moves_it_to_its_own_process(host):
    guests = [host.take(name) for name in NAMES]
    worker = host.wait_for_guest("Marta")

    assert fail_and_recover(host, "Marta", "a private detail") == [worker] * 3
    assert [starts(host, name) for name in NAMES] == [2, 1, 1]
    assert [name for name in NAMES if "a private detail" in log_of(host, name)] == ["Marta"]

    marta, bruno, yusuf = fail_and_recover(host, "Marta", "hang")
    assert marta != bruno == yusuf

    separated = fail_and_recover(host, "Bruno", "crash")
    assert separated[0] == marta
    assert len(set(separated)) == 3
    wait_for("all home pages", lambda: all(guest.get("/").status == 200 for guest in guests))
