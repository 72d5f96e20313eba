"""Deriving this node's external address from the addresses at which its peers see it."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from passby.node.network.observations import ExternalAddress, external_address, is_internet_host
from passby.protocol.discovery_messages import SeenAddress

OWN = ip_address("80.9.0.2")


def combine(*reports: tuple[str, str, int]) -> ExternalAddress:
    return external_address(
        (ip_address(observer), SeenAddress(ip_address(ip), port)) for observer, ip, port in reports
    )


def test_observers_in_one_subnet_count_once() -> None:
    assert combine(("80.1.0.2", "80.9.0.2", 4411), ("80.1.0.3", "80.9.0.2", 4411)).ip is None


def test_two_independent_observers_outvote_a_liar() -> None:
    honest = [("80.1.0.2", "80.9.0.2", 4411), ("80.2.0.2", "80.9.0.2", 4411)]
    liar = ("80.3.0.2", "80.7.7.7", 4411)
    assert combine(*honest, liar) == ExternalAddress(OWN, SeenAddress(OWN, 4411))
    assert combine(*honest, liar, ("80.4.0.2", "80.7.7.7", 4411)) == ExternalAddress()


def test_different_ports_at_one_address_mean_a_symmetric_nat() -> None:
    combined = combine(("80.1.0.2", "80.9.0.2", 50001), ("80.2.0.2", "80.9.0.2", 50002))
    assert combined == ExternalAddress(OWN, None, is_symmetric=True)


@pytest.mark.parametrize(
    "text",
    [
        *("0.0.0.0", "127.0.0.1", "10.0.0.1", "100.64.0.1", "169.254.1.1", "224.0.0.1"),  # noqa: S104
        *("255.255.255.255", "::1", "fe80::1", "ff0e::1", "::ffff:10.0.0.1", "64:ff9b::a00:1"),
        "2002:a00:1::1",
    ],
)
def test_special_purpose_ip_addresses_do_not_count_as_internet_hosts(text: str) -> None:
    assert not is_internet_host(ip_address(text))


@pytest.mark.parametrize("text", ["80.9.0.2", "2a0e:0:1::2"])
def test_global_unicast_addresses_are_internet_hosts(text: str) -> None:
    assert is_internet_host(ip_address(text))
