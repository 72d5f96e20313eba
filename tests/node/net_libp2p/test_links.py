"""The limits on connected peers that do not speak passby."""

from __future__ import annotations

from passby.node.net_libp2p.limits import CONNECTIONS_MAX
from passby.node.net_libp2p.links import (
    CONNECTIONS_HEADROOM,
    INFRASTRUCTURE_IDLE_S,
    INFRASTRUCTURE_IN_MAX,
    INFRASTRUCTURE_IN_S,
    INFRASTRUCTURE_OUT_MAX,
    Link,
    surplus_links,
)


def _links(kind: str, count: int) -> dict[str, Link]:
    """Return links named KIND1, KIND2 and so on, which connected at 1 s, 2 s and so on."""
    links = {}
    for number in range(1, count + 1):
        link = links[f"{kind}{number}"] = Link(number, outbound=kind == "server")
        link.used_s = number if kind == "server" else None
        link.is_neighbour = kind == "neighbour"
        if kind != "unidentified":
            link.classified.set()
    return links


def _surplus(links: dict[str, Link], now_s: float = 100, *relaying: str) -> list[str]:
    return surplus_links(links, now_s, dict.fromkeys(links, 1), relaying)


def test_the_least_recently_used_connection_is_dropped_when_its_kind_exceeds_the_limit() -> None:
    links = _links("server", INFRASTRUCTURE_OUT_MAX + 1) | _links("in", INFRASTRUCTURE_IN_MAX + 1)
    links["server1"].used_s = 99
    assert _surplus(links) == ["in1", "server2"]


def test_connections_to_non_passby_peers_expire_unless_used_for_relaying() -> None:
    links = _links("server", 2) | _links("in", 2) | _links("neighbour", 1)
    assert _surplus(links, INFRASTRUCTURE_IN_S) == []
    assert _surplus(links, INFRASTRUCTURE_IN_S + 2, "in2") == ["in1"]
    assert _surplus(links, INFRASTRUCTURE_IDLE_S + 2, "in2", "server1") == ["in1", "server2"]


def test_near_the_connection_limit_non_passby_peers_are_dropped_with_relays_last() -> None:
    others = _links("server", 2) | _links("in", 1)
    room = CONNECTIONS_MAX - CONNECTIONS_HEADROOM
    assert _surplus(others | _links("neighbour", room - 3), 100, "server1") == []
    assert _surplus(others | _links("neighbour", room - 1), 100, "server1") == ["in1", "server2"]
    assert _surplus(others | _links("neighbour", room), 100, "server1")[2:] == ["server1"]


def test_the_oldest_unidentified_peer_is_dropped_if_such_peers_fill_the_connection_slots() -> None:
    room = CONNECTIONS_MAX - CONNECTIONS_HEADROOM
    assert _surplus(_links("unidentified", room + 1)) == ["unidentified1"]
    assert _surplus(_links("neighbour", room) | _links("unidentified", 2)) == []
