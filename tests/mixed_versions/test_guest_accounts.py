"""A guest who signed up on the latest release, after the host's upgrade."""

import pytest
import trio
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.node.features.guest_hosting.guest_browser import call, move_in
from tests.node.web.http_client import http_request
from tests.shell import run_passby

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._sign_in.routes import ATTEMPTS_AT_ONCE
from passby.node.features.guest_hosting._sign_up.open_links import new_path
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.lab.demo.local_cluster import free_ports, wait_for
from passby.protocol.keys import SigningKey, root_from_words

pytestmark = pytest.mark.e2e


def is_served(origin):
    try:
        return http_request(origin, "/kept").status == 200
    except OSError:
        return False


@pytest.fixture(scope="module")
def eva(latest_release, tmp_path_factory):
    old = OldReleaseNode(latest_release, tmp_path_factory.mktemp("u") / "o", "Ada", "52.37,4.88")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    for setting in (("guests", address), ("page", "127.0.0.1:0"), ("ports", "leave")):
        old.home.change_setting(*setting)
    origin, key = f"http://{address}", Guests(old.home.path).invite("Eva", machine_clock())

    async def sign_up():
        async with old.running():
            await old.until(lambda: is_served(origin))
            assert http_request(origin, "/sign-in").status == 401, "this is not the old gateway"
            browser = move_in(f"{origin}/begin/{key}", "Eva")
            await old.until(lambda: browser.get("/").status == 200)
            return browser

    browser = trio.run(sign_up)
    try:
        assert run_passby("--home", str(old.home.path), "up", "--detach").returncode == 0
        wait_for("the gateway", lambda: is_served(origin))
        yield browser
    finally:
        run_passby("--home", str(old.home.path), "down")


def test_the_guest_stays_signed_in(eva):
    wait_for("Eva's node", lambda: eva.get("/").status != 503)
    assert 'data-name="Eva"' in eva.get("/account/sign-in").page


def test_open_sign_up_stays_closed(eva):
    assert http_request(eva.origin, new_path("Max")).status == 404


def test_the_phrase_signs_in_once_per_challenge_for_this_origin_within_the_rate_limit(eva):
    root = root_from_words(eva.words)

    def proof(key, origin=eva.origin):
        challenge = call(f"{eva.origin}/sign-in/challenge", {})[0]["challenge"]
        signature = key.sign(f"passby sign-in 1\0{origin}\0{challenge}".encode())
        return {"challenge": challenge, "root": key.public.hex(), "signature": signature.hex()}

    def attempt(body):
        return call(f"{eva.origin}/sign-in/phrase", body)[0]

    assert http_request(eva.origin, attempt(valid := proof(root))["enter"]).status == 303
    assert "New sign-in" in eva.get("/notifications").page
    assert "expired" in attempt(valid)["error"]["message"]
    no_account = attempt(proof(SigningKey(bytes(32))))
    assert attempt(proof(root, "https://member.test")) == no_account
    assert any("Too many" in str(attempt({})) for _ in range(2 * ATTEMPTS_AT_ONCE))
