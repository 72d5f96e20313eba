"""Finding the default gateway and temporary IPv6 addresses on macOS, with fake system tools."""

from __future__ import annotations

from ipaddress import ip_address
from pathlib import Path

import pytest

from passby.node.network import default_gateway
from passby.node.network.default_gateway import Router

ROUTE = """#!/bin/sh
echo '   route to: default'
case "$*" in
*-inet6*) echo '    gateway: fe80::1%en0' ;;
*) echo '    gateway: 192.168.1.1' ;;
esac
echo '  interface: en0'
"""
IFCONFIG = """#!/bin/sh
echo 'en0: flags=8863<UP,BROADCAST,SMART,RUNNING,SIMPLEX,MULTICAST> mtu 1500
\tinet6 fe80::4b8:8c63%en0 prefixlen 64 secured scopeid 0xc
\tinet6 2001:db8::1 prefixlen 64 autoconf secured
\tinet6 2001:db8::2 prefixlen 64 autoconf temporary
\tinet6 2001:db8::3 prefixlen 64 deprecated autoconf secured'
"""


def test_without_proc_the_gateway_and_temporary_addresses_come_from_route_and_ifconfig(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, script in (("route", ROUTE), ("ifconfig", IFCONFIG)):
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setattr(default_gateway, "_PROC_NET", tmp_path / "missing")
    monkeypatch.setattr(default_gateway, "_SYSTEM_PATH", str(tmp_path))
    default_gateway._passing_by_ifconfig.cache_clear()
    assert default_gateway.router_v4() == Router(ip_address("192.168.1.1"))
    assert default_gateway.router_v6() == Router(ip_address("fe80::1"), "en0")
    assert default_gateway.passing_addresses() == {"2001:db8::2", "2001:db8::3"}
