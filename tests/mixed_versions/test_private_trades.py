"""Every mix of old and new buyer, seller and bystander completes a trade that all can audit."""

from __future__ import annotations

from contextlib import AsyncExitStack
from itertools import permutations

import pytest
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import post, wait_until_listed
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.test_node_strangers import online

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]

NEW, OLD = ("Nina", "Noah", "Nora"), ("Olga", "Omar", "Otto")


def sell(seller, buyer):
    lot = post(seller, "/v1/lots", lots=[EGGS])["results"][0]["id"]
    wait_until_listed(buyer, "/v1/book", lot)
    trade = post(buyer, "/v1/trades", lot=lot, amount=6)["id"]
    path = f"/v1/trades/{trade}"

    def both_reach(state):
        wait_for(state, lambda: all(n.call("GET", path)["state"] == state for n in (seller, buyer)))

    wait_until_listed(seller, "/v1/trades", trade)
    post(seller, f"{path}/accept")
    both_reach("CONFIRMED")
    post(seller, f"{path}/handover", code=buyer.call("GET", path)["code"])
    both_reach("IN_CUSTODY")
    post(buyer, f"{path}/receive")
    post(seller, f"{path}/paid")
    both_reach("SETTLED")
    return path


async def test_buyer_and_price_are_hidden_from_others_only_if_both_parties_run_the_new_version(
    release_c55145d3, tmp_path
):
    cell = cell_text(cell_at(52.375, 4.884))
    new = [
        LocalNode(tmp_path / name, name, cell, port, machine_clock())
        for name, port in zip(NEW, free_ports(3), strict=True)
    ]
    old = [OldReleaseNode(release_c55145d3, tmp_path / name, name, "52.377,4.884") for name in OLD]
    nodes = {name: node.client for name, node in zip(NEW + OLD, new + old, strict=True)}
    async with AsyncExitStack() as stack:
        for node in new:
            stack.enter_context(online(node))
        for node in old:
            await stack.enter_async_context(node.running())
        for name in NEW + OLD[:2]:  # everything passes through an old node
            post(nodes[name], "/v1/join", address=nodes["Otto"].call("GET", "/v1/invite")["link"])
        for seller, buyer in (NEW[:2], OLD[:2], *permutations((NEW[0], OLD[0]))):
            path = sell(nodes[seller], nodes[buyer])
            for name in (seller, buyer, NEW[2], OLD[2]):
                wait_until_listed(nodes[name], path, "'state': 'SETTLED'")
                is_hidden = {seller, buyer} <= set(NEW) and name not in (seller, buyer)
                expected = "Private buyer" if is_hidden else buyer
                wait_until_listed(nodes[name], path, f"'taker_name': '{expected}'")
                (leg,) = nodes[name].call("GET", path)["legs"]
                assert bool(leg["total_minor"]) is bool(leg["paid_minor"]) is not is_hidden
        for node in nodes.values():
            assert {peer["score"] for peer in node.call("GET", "/v1/peers")["peers"]} == {0}
    assert not any(node.logged_problems() for node in old)
    # The other nodes may have stopped in the middle of a trade in which they took no part.
    assert release_c55145d3.audit(old[2].ledger, machine_clock())[1:] == (4, 0, [])
    assert audit_ledger(new[2].home.database_path, machine_clock())[1:] == (4, 0, [])
    assert release_c55145d3.audit(old[0].ledger, machine_clock()).exit_code == 0
    assert audit_ledger(new[0].home.database_path, machine_clock()).exit_code == 0
