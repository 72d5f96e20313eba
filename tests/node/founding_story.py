"""The five nodes of the end-to-end commuter scenario, shared by its CLI and browser tests.

    Haarlem           40 km            Utrecht
    Dana --- Hugo ---------------- Nina --- Sam
                                     |
                                   Volt

Dana, the driver, joins only Hugo. Her node has to find the others by itself.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

from passby.geo.cells import cell_at, cell_text, topic_cell, topics_around
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

_HOMES: Final = {
    "Volt": (52.100, 5.085),
    "Sam": (52.118, 5.075),
    "Nina": (52.120, 5.079),
    "Hugo": (52.383, 4.642),
    "Dana": (52.381, 4.637),
}
DRIVE: Final = ((52.1440, 5.0320), (52.1437, 5.0325))
"""Two successive positions on Dana's way to Utrecht, 4 km before Sam's home."""
ADDRESS: Final = "Burgemeester Norbruislaan 12, Utrecht"
_LEAVES_IN_S: Final = 3 * 3600


class Cast(NamedTuple):
    """The scenario's nodes. `local` lives near the driver, and `neighbour` near the seller."""

    maker: LocalNode
    seller: LocalNode
    neighbour: LocalNode
    local: LocalNode
    driver: LocalNode


@contextmanager
def running_cast(folder: Path) -> Iterator[Cast]:
    """Run the five daemons. All but the driver's are linked as in the diagram above."""
    seller_cell, driver_cell = (topic_cell(cell_at(*_HOMES[name])) for name in ("Sam", "Dana"))
    assert seller_cell not in topics_around(driver_cell)
    now_ms = time.time_ns() // 1_000_000
    with ExitStack() as stack:
        nodes = []
        for name, home in _HOMES.items():
            port, web_port = free_ports(2)
            node = LocalNode(folder / name.lower(), name, cell_text(cell_at(*home)), port, now_ms)
            # A fixed port keeps open pages working after a restart.
            config = node.home.config_path.read_text()
            node.home.write_config(with_value(config, "page", f"127.0.0.1:{web_port}"))
            node.start()
            stack.callback(node.stop)
            nodes.append(node)
        for node in nodes:
            node.wait_until_up()
        cast = Cast(*nodes)
        # An address instead of an invite, because listings also travel along the web of trust.
        cast.neighbour.post("/v1/join", {"address": cast.local.address})
        for node in (cast.maker, cast.seller):
            node.post("/v1/join", {"address": invite(cast.neighbour)})
        yield cast


def invite(node: LocalNode) -> str:
    return str(node.get("/v1/invite")["link"])


def departure() -> str:
    """Return a time of day a few hours from now, so that a daily trip is always well ahead."""
    return time.strftime("%H:%M", time.localtime(time.time() + _LEAVES_IN_S))


def notifications(node: LocalNode, text: str) -> list[dict[str, Any]]:
    """Return the node's notifications, read or not, that contain `text`."""
    return [notice for notice in node.get("/v1/news")["notices"] if text in notice["text"]]


def peer_names(node: LocalNode) -> set[str]:
    return {peer["name"] for peer in node.get("/v1/peers")["peers"]}


def restart(node: LocalNode) -> None:
    """Restart the driver's node, asserting a clean exit, and wait for a match on her route."""
    assert node.stop() == 0
    node.start()
    node.wait_until_up()
    wait_for("the match", lambda: node.get("/v1/pickups")["pickups"])
