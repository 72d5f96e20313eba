"""Public discovery from end to end: real daemons behind NAT routers, and real kubo servers."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.polling import until
from tests.routers.lab import Node, lab
from tests.routers.strangers import (
    complete_trade,
    fetch_backlog,
    find_listing,
    import_backlog,
    is_direct,
    set_up,
)

pytestmark = pytest.mark.e2e


def neighbours(node: Node) -> list[str]:
    return [peer["name"] for peer in node.run_json("peers")["peers"]]


def test_discovered_peers_trade_while_the_dht_is_down_and_reconnect_after_an_address_change(
    tmp_path: Path,
) -> None:
    with lab(tmp_path) as net:
        pair = set_up(net, tmp_path)
        anna, bo = pair.anna, pair.bo
        for node, gift in ((anna, "ladder"), (bo, "kettle")):
            node.up()
            node.run_json("give", gift)
        kettle = find_listing(anna, "kettle")
        complete_trade(bo, anna, find_listing(bo, "ladder"))
        until(lambda: (neighbours(anna), neighbours(bo)) == (["Bo"], ["Anna"]))
        until(lambda: is_direct(anna, "Bo") and is_direct(bo, "Anna"))

        for server in pair.servers:
            server.stop()
        complete_trade(anna, bo, kettle)
        anna.run_json("give", "bicycle")
        find_listing(bo, "bicycle")

        # The bootstrap server stays down, so both homes depend on the servers that they remember.
        bo.run_json("down")
        for server in pair.servers[1:]:
            server.start()
        bo.inside = net.house().machine
        bo.up()
        bo.run_json("give", "lamp")
        complete_trade(anna, bo, find_listing(anna, "lamp"))


def test_a_large_chain_syncs_and_a_trade_completes_through_an_unmodified_kubo_relay(
    tmp_path: Path,
) -> None:
    backlog = 600  # about twice what one circuit carries
    with lab(tmp_path) as net:
        pair = set_up(net, tmp_path, symmetric=True)
        anna, bo = pair.anna, pair.bo
        import_backlog(anna, backlog)
        anna.up()
        anna.run_json("give", "ladder")
        bo.up()
        ladder = find_listing(bo, "ladder")
        fetch_backlog(bo, anna, ladder, backlog)
        complete_trade(bo, anna, ladder)
        until(lambda: neighbours(bo) == ["Anna"])
        assert not is_direct(bo, "Anna")
