"""A node of an older release, which lacks chat photos, shows a text notice instead."""

from __future__ import annotations

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import post, wait_until_listed
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.test_node_strangers import online
from tests.node.web.browsers import Browser
from tests.node.web.pages.test_chat_photos import camera_photo

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_node_shows_an_update_notice_instead_of_a_photo_and_can_keep_chatting(
    release_c55145d3, tmp_path
):
    cell, (port,) = cell_text(cell_at(52.375, 4.884)), free_ports(1)
    ann = LocalNode(tmp_path / "Ann", "Ann", cell, port, machine_clock())
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")
    new, old = ann.client, bo.client
    with online(ann):
        link = ann.post("/v1/street/link", {"addresses": [f"127.0.0.1:{port}"]})["link"]
        async with bo.running():
            post(old, "/v1/join", address=link)
            lot = post(old, "/v1/lots", lots=[EGGS])["results"][0]["id"]
            wait_until_listed(new, "/v1/book", lot)
            photo = new.call("POST", "/v1/chat-photos", body=camera_photo())["photo"]
            thread = post(new, "/v1/questions", lot=lot, text="Like these?", photo=photo)["id"]
            wait_until_listed(old, "/v1/threads", "Like these?")
            (received,) = old.call("GET", "/v1/threads")["threads"]
            assert received["last"]["text"] == (
                "Like these?\n(I've sent you a photo. Update passby to see photos in chat.)"
            )
            browser, note = Browser(ann), "Bo got your message but not the photo"
            wait_for("the note", lambda: note in browser.read(f"/messages/{thread}"))
            post(old, f"/v1/threads/{received['id']}/say", text="I only see text")
            wait_until_listed(new, "/v1/threads", "I only see text")
            post(new, f"/v1/threads/{thread}/say", text="Are they brown?")
            wait_until_listed(old, "/v1/threads", "Are they brown?")
