"""`ledger erase` and `node leave` with real daemons, checked against every file on disk."""

from __future__ import annotations

import socket

import pytest
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.cli.neighbours import connected_pair
from tests.node.market.test_retractions import SECRET, files_with
from tests.node.web.pages.test_pages_two_users import taken_photo
from tests.polling import until

from passby.node.api.client import Client
from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


def post(node, path, **body):
    return Client(Home.open(node.path), "").call("POST", path, body=body)


def publish(node, **fields):
    return post(node, "/v1/lots", lots=[EGGS | fields])["results"][0]["id"]


def payload_state(node, lot):
    return node.get(f"/v1/ledger/entries/{lot}")["payload_state"]


def test_erasing_a_listing_deletes_its_text_and_otherwise_unused_photos_on_a_peer(tmp_path, capsys):
    def offer_with_photos(node, name, *widths):
        options = []
        for width in widths:
            (tmp_path / f"{width}.jpg").write_bytes(taken_photo(width, 300))
            options += ["--photo", str(tmp_path / f"{width}.jpg")]
        return node.run_json(capsys, "give", name, "--text", name, *options)["id"]

    with connected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        bo.run_json(capsys, "watch", "ladder")
        lot, other = (
            offer_with_photos(anna, f"{SECRET} ladder", 400, 500),
            offer_with_photos(anna, "wooden ladder", 500),
        )
        single, shared = until(lambda: bo.get(f"/v1/lots/{lot}"))["pictures"]
        photos = Home.open(bo.path).pictures_path
        for photo in (single, shared):
            until(lambda photo=photo: download(bo, photo))
        until(lambda: {lot, other} <= {row["lot"] for row in bo.get("/v1/news")["notices"]})
        assert files_with(bo.path, SECRET)

        assert "older or modified" in anna.run_text(capsys, "ledger", "erase", lot, "--yes")

        until(lambda: not files_with(tmp_path, SECRET))
        until(lambda: not list(tmp_path.rglob(f"{single[:32]}*")))
        assert list(photos.glob(f"{shared[:32]}*"))
        assert other in str(bo.get("/v1/news"))
        assert bo.run_json(capsys, "audit")["exit"] == 0
    assert not files_with(tmp_path, SECRET)


def download(node, photo):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(Home.open(node.path).socket_path))
        connection.sendall(f"GET /v1/pictures/{photo} HTTP/1.0\r\nHost: passby\r\n\r\n".encode())
        with connection.makefile("rb") as response:
            return response.read().split()[1] == b"200"


def test_node_leave_erases_wanted_and_closed_listings_and_reports_the_data_peers_retain(
    tmp_path, capsys, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    with connected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        eggs, ended, current = publish(anna), publish(bo), publish(bo, name="Jam")
        wanted = publish(bo, side="request", name=SECRET)
        post(bo, f"/v1/lots/{ended}/close")
        trade = until(lambda: post(bo, "/v1/trades", lot=eggs, amount=6))["id"]
        until(lambda: anna.get(f"/v1/trades/{trade}"))

        output = bo.run_text(capsys, "node", "leave", "--yes")

        for text in ("withdrawn: 1", "cancelled: 1", "still read: 1", "Peers keep your name"):
            assert text in output
        until(lambda: payload_state(anna, wanted) == payload_state(anna, ended) == "erased")
        assert anna.get(f"/v1/trades/{trade}")["state"] != "PROPOSED"
        assert payload_state(anna, current) == "here"
        assert bo.up()[0] == 0
        bo.run_text(capsys, "listing", "resume", "--all")
        assert bo.get(f"/v1/lots/{current}")["remaining"]
