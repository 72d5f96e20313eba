"""A new node on an unresponsive network makes only the connections that the manual lists."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest
from tests.polling import until
from tests.routers.lab import lab

pytestmark = pytest.mark.e2e

LISTEN = """
import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.ntohs(3))
print("listens", flush=True)
while True:
    packet, (name, _, way, *_) = link.recvfrom(65535)
    if name == "lo" or way != socket.PACKET_OUTGOING:
        continue
    is_v4 = packet[0] >> 4 == 4
    kind, ports = (packet[9], 4 * (packet[0] & 15)) if is_v4 else (packet[6], 40)
    if kind in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
        port = int.from_bytes(packet[ports + 2 : ports + 4], "big")
        print("tcp" if kind == socket.IPPROTO_TCP else "udp", port, flush=True)
"""
"""A script that prints the destination port of each outgoing packet."""
MANUAL = Path(__file__).parents[2] / "docs" / "guides" / "networking.md"


def test_a_new_node_contacts_only_the_destinations_in_the_manual(tmp_path: Path) -> None:
    section = MANUAL.read_text("utf-8").partition("### Default traffic\n")[2]
    table = section.partition("| Destination |")[2].partition("\n\n")[0]
    told = set(re.findall(r"`((?:udp|tcp) \d+)`", table))
    with lab(tmp_path) as net:
        house = net.house(ipv6="closed")
        capture = tmp_path / "capture"
        with capture.open("w") as output:
            heard = house.machine.start(sys.executable, "-c", LISTEN, stdout=output)
        until(lambda: capture.read_text().startswith("listens\n"))

        def contacted_destinations() -> set[str]:
            return {line.strip() for line in capture.read_text().splitlines()[1:]}

        anna = house.node(tmp_path / "anna", "Anna")
        anna.up()
        until(lambda: anna.run_json("status")["router"]["state"] != "asking")
        until(lambda: contacted_destinations() >= told)
        anna.run("doctor")
        anna.run_json("down")
        heard.kill()
    assert contacted_destinations() == told
