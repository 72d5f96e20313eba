"""A node of an older release relays and stores messages that are encrypted to a prekey."""

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import wait_until_listed
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.test_node_strangers import online

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.home._persistent_maps import LazyMaps
from passby.node.home._state import database
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_node_forwards_and_stores_messages_encrypted_to_a_prekey(
    release_c55145d3, tmp_path
):
    cell = cell_text(cell_at(52.375, 4.884))
    ann, ben = (
        LocalNode(tmp_path / name, name, cell, port, machine_clock())
        for name, port in zip(("Ann", "Ben"), free_ports(2), strict=True)
    )
    for node in (ann, ben):
        node.home.change_setting("tell", "false")  # so that they never connect to each other
    hub = OldReleaseNode(release_c55145d3, tmp_path / "hub", "Hub", "52.377,4.884")

    def reply(text, state):
        (thread,) = wait_for("the chat", lambda: ann.get("/v1/threads")["threads"])
        path = f"/v1/threads/{thread['id']}"
        ann.post(f"{path}/say", {"text": text})
        wait_for(state, lambda: ann.get(path)["last"]["state"] == state)

    async with hub.running():
        await hub.post("/v1/mailbox/serve", whom="vouched")
        with online(ann):
            ann.post("/v1/join", {"address": (await hub.get("/v1/invite"))["link"]})
            lot = ann.post("/v1/lots", {"lots": [EGGS]})["results"][0]["id"]
            with online(ben):
                ben.post("/v1/join", {"address": (await hub.get("/v1/invite"))["link"]})
                ben.wait_for_offer(lot)
                ben.post("/v1/questions", {"lot": lot, "text": "Are they fresh?"})
                reply("Forwarded", "sent")
                (peer,) = ben.get("/v1/peers")["peers"]
                ben.post("/v1/mailbox/use", {"at": peer["peer_id"]})
                wait_until_listed(
                    ann.client, f"/v1/ledger/log?author={ben.get('/v1/id')['author']}", "'mailbox'"
                )
            reply("Held", "held")
        with online(ben):
            wait_until_listed(ben.client, "/v1/threads", "Held")
    assert not hub.logged_problems()
    ((_message, key),) = (
        LazyMaps(ann.home.path / "delivery.db").map("prekey_choices", bytes, 9).items()
    )
    assert key[:8] in database.read_all(ben.home.path / database.NAME)["prekeys"]
