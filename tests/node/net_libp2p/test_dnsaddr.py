"""The expansion of /dnsaddr. tests/routers/test_stock_peers.py uses a real name server."""

from __future__ import annotations

import pytest
from tests.node.net_libp2p.stock_peer import passby_node
from tests.node.networks import eventually

from passby.node.net_libp2p.dnsaddr import DEPTH_MAX, LOOKUPS_MAX, resolve
from passby.node.network.interface import DialError
from passby.protocol.errors import UsageError

RSA = "QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb"
ED25519 = "12D3KooWMbbPVGsZYh3ChQjue712NHHGNybRRXwnuSpezYjGbCDS"
V4, V6 = f"/ip4/192.0.2.1/tcp/4001/p2p/{RSA}", f"/ip6/2001:db8::1/tcp/4001/p2p/{RSA}"
NAMED = f"/dns4/b.test/tcp/4001/p2p/{ED25519}"


class _Zone:
    def __init__(self, **entries: list[str]) -> None:
        self.entries = entries
        self.queries: list[str] = []

    async def __call__(self, name: str) -> list[str]:
        self.queries.append(name.removeprefix("_dnsaddr."))
        addresses = self.entries.get(self.queries[-1], [])
        return [f"other={V4}", *(f"dnsaddr={address}" for address in addresses)]


def _bootstrap_zone() -> _Zone:
    return _Zone(
        top=[f"/dnsaddr/a/p2p/{RSA}", f"/dnsaddr/b/p2p/{ED25519}", "/dnsaddr/", "junk"],
        a=[V6, f"/ip4/192.0.2.1/udp/4001/quic-v1/p2p/{RSA}", V4, "/ip4/192.0.2.1/tcp/1"],
        b=[NAMED, V4.replace(".1/", ".66/")],
    )


async def test_nested_records_yield_the_dialable_addresses_with_ipv6_last() -> None:
    assert await resolve("/dnsaddr/top", _bootstrap_zone()) == [V4, NAMED, V6]


async def test_a_peer_id_filters_the_records_before_they_are_followed() -> None:
    zone = _bootstrap_zone()
    assert await resolve(f"/dnsaddr/top/p2p/{RSA}", zone) == [V4, V6]
    assert zone.queries == ["top", "a"]


@pytest.mark.parametrize(
    ("zone", "queries"),
    [
        (_Zone(n0=["/dnsaddr/n0"]), 1),
        (_Zone(**{f"n{n}": [f"/dnsaddr/n{n + 1}"] for n in range(99)}), DEPTH_MAX),
        (_Zone(n0=[f"/dnsaddr/n{n}" for n in range(99)]), LOOKUPS_MAX),
    ],
)
async def test_dns_queries_are_bounded_for_cyclic_deeply_nested_and_very_large_zones(
    zone: _Zone, queries: int
) -> None:
    with pytest.raises(DialError, match="DNS records of n0"):
        await resolve("/dnsaddr/n0", zone)
    assert len(zone.queries) == queries


@pytest.mark.parametrize("address", ["/dnsaddr/", "/dnsaddr/a/tcp/1", "/dnsaddr/a/p2p/nobody"])
async def test_a_malformed_address_is_a_usage_error(address: str) -> None:
    with pytest.raises(UsageError):
        await resolve(address, _Zone())


@pytest.mark.slow
async def test_a_redial_looks_the_name_up_again_and_skips_a_dead_address() -> None:
    ann, ben, moved = passby_node(1), passby_node(2), passby_node(2)
    zone = ann._dialler.lookup_txt = _Zone()
    async with ann.run():
        async with ben.run():
            zone.entries["ben"] = ben.addresses()
            assert await ann.connect("/dnsaddr/ben") == ben.peer_id
        await eventually(lambda: not ann.peers())
        async with moved.run():
            zone.entries["ben"] += moved.addresses()
            await eventually(ann.peers)
