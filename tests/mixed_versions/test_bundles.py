"""A buyer requests several items at once in the web app, from a seller on an older release."""

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import post, wait_until_listed
from tests.node.test_node_strangers import online
from tests.node.web.browsers import CELL, Browser, page_text
from tests.node.web.pages.test_bundle import PRICE, review, submit

from passby.node.clock import machine_clock
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_a_seller_on_an_older_release_gets_a_multi_item_request_from_an_offline_buyer(
    release_c55145d3, tmp_path
):
    ports = free_ports(2)
    hub, ann = (
        LocalNode(tmp_path / name, name, CELL, port, machine_clock())
        for name, port in zip(("Hub", "Ann"), ports, strict=True)
    )
    ann.home.write_config(with_value(ann.home.config_path.read_text(), "page", "127.0.0.1:0"))
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")
    old, offer = bo.client, {"side": "offer", "unit": "H87", "amount": 1, "price": PRICE}
    with online(hub):
        link = hub.post("/v1/street/link", {"addresses": [f"127.0.0.1:{ports[0]}"]})["link"]
        async with bo.running():
            post(old, "/v1/join", address=link)
            offers = [offer | {"name": name} for name in ("Lamp", "Desk")]
            lots = [result["id"] for result in post(old, "/v1/lots", lots=offers)["results"]]
            seller = old.call("GET", "/v1/id")["author"]
            hub.wait_for_offer(lots[1])
        with online(ann):
            ann.post("/v1/join", {"address": link})
            buyer = Browser(ann)
            page = review(seller, buyer, *lots)
            assert "Bo uses an older version of passby" in page_text(page)
            trade = submit(buyer, page).location.rpartition("/")[2]
            path, author = f"/v1/trades/{trade}", ann.get("/v1/id")["author"]
            wait_until_listed(hub.client, f"/v1/ledger/log?author={author}", trade)
        async with bo.running():
            wait_until_listed(old, "/v1/trades", trade)
            wait_until_listed(old, path, "several items: “Lamp + Desk” (€10 in total).")
            with pytest.raises(LocalError, match="one item at a time"):
                post(old, f"{path}/accept")
            post(old, "/v1/vouches", author=author, stands=True)
            post(old, f"{path}/accept")
            with online(ann):  # both are online for the handover
                wait_until_listed(ann.client, path, "CONFIRMED")
                post(old, f"{path}/handover", code=ann.get(path)["code"])
                wait_until_listed(ann.client, path, "IN_CUSTODY")
                ann.post(f"{path}/receive")
                post(old, f"{path}/paid")
                for node in (old, ann.client):
                    wait_until_listed(node, path, "SETTLED")
    assert not bo.logged_problems()
