"""Open sign-up on a real host."""

import pytest
from tests.node.features.guest_hosting.guest_browser import call

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._sign_up.open_links import new_path
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.keys import Certificate, SigningKey

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_a_repeated_sign_up_with_the_same_phrase_creates_no_second_account(ada):
    ada.home.change_setting("guests_open", "true")
    origin = f"http://{ada.home.config().guests}"
    wait_for("the gateway", lambda: ada.is_answered(origin))

    def sign_up():
        path = new_path("")
        device = bytes.fromhex(call(f"{origin}{path}/device")[0]["device"])
        certificate = Certificate.issue(SigningKey(bytes(32)), device, machine_clock())
        body = {"name": "Ed", "certificate": certificate.raw.hex()}
        return call(f"{origin}{path}/device", body)[0]

    assert sign_up() == {"path": "/"}
    assert "already on this server" in sign_up()["error"]["message"]
    assert ada.guests.names() == ["Ed"]
