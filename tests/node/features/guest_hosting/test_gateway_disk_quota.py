"""A guest who is over the disk quota can send text, but no photos."""

import os

import pytest
from tests.node.features.guest_hosting.test_limits import photo
from tests.node.trade.devices import CHAIR
from tests.node.web.http_client import http_request
from tests.polling import until

from passby.node.features.guest_hosting.limits import GUEST_DISK_MAX

pytestmark = pytest.mark.e2e


def send(guest, path, text, upload):
    """Post a chat form. Like a browser's, it has a file part even without a photo."""
    head = "--end\r\nContent-Disposition: form-data; name="
    start = f'{head}"text"\r\n\r\n{text}\r\n{head}"photo"; filename="a.png"\r\n\r\n'
    headers = {"Content-Type": "multipart/form-data; boundary=end", "Cookie": guest.cookie}
    return http_request(guest.origin, path, start.encode() + upload + b"\r\n--end--\r\n", **headers)


@pytest.mark.long
def test_a_guest_over_the_disk_quota_can_send_chat_text_but_no_photos(ada):
    seller, buyer = ada.take("Lea"), ada.take("Max")
    listed = ada.node("Lea").call("POST", "/v1/lots", body={"lots": [CHAIR | {"side": "offer"}]})
    order = {"lot": listed["results"][0]["id"]}
    trade = until(lambda: ada.node("Max").call("POST", "/v1/trades", body=order))["id"]
    until(lambda: ada.node("Lea").call("POST", f"/v1/trades/{trade}/accept", body={}))
    say = f"/trade/{trade}/say"

    filler = ada.guests.home("Max").path / "filler"
    try:
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, GUEST_DISK_MAX)
        assert send(buyer, say, "Hello", b"").status == 303
        (thread,) = ada.node("Max").call("GET", "/v1/threads")["threads"]
        for path in (say, f"/messages/{thread['id']}"):
            assert "Your storage on this server is full" in send(buyer, path, "", photo(1)).page
        assert send(seller, say, "", photo(1)).status == 303
    finally:
        filler.unlink()
