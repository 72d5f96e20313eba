"""A UPnP router that responds to discovery late, and lists a dead service before miniupnpd's.

Run it in a router of the lab with `serve`, and in its machine with `ask`.
"""

from __future__ import annotations

import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.request import ProxyHandler, build_opener

ROUTER = "192.168.1.1"
DEAD = """<service><serviceType>urn:schemas-upnp-org:service:WANPPPConnection:1</serviceType>
<controlURL>http://192.168.1.1:5001/dead</controlURL></service>"""
DOWN = """<GetStatusInfoResponse><NewConnectionStatus>Disconnected</NewConnectionStatus>
<NewExternalIPAddress>80.9.9.9</NewExternalIPAddress></GetStatusInfoResponse>"""


class DescriptionHandler(BaseHTTPRequestHandler):
    """Serves a UPnP description with a disconnected WAN service, and prints its SOAP calls."""

    def do_GET(self) -> None:
        with build_opener(ProxyHandler({})).open(f"http://{ROUTER}:5000/rootDesc.xml") as real:
            text = real.read().decode().replace("<serviceList>", f"<serviceList>{DEAD}", 1)
        self._answer(
            text.replace("<device>", f"<URLBase>http://{ROUTER}:5000</URLBase><device>", 1)
        )

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        print(self.headers["SOAPAction"].strip('"').partition("#")[2], flush=True)
        self._answer(DOWN)

    def _answer(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: object) -> None:
        pass


def serve() -> None:
    """Respond to each search from a different port than miniupnpd, as late as `MX: 1` allows."""
    threading.Thread(target=HTTPServer((ROUTER, 5001), DescriptionHandler).serve_forever).start()
    heard, said = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
    heard.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    heard.bind(("239.255.255.250", 1900))
    group = socket.inet_aton("239.255.255.250") + socket.inet_aton(ROUTER)
    heard.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group)
    print(flush=True)
    while True:
        search, asker = heard.recvfrom(2048)
        if b"InternetGatewayDevice:1" in search and search.startswith(b"M-SEARCH"):
            print("search", flush=True)
            time.sleep(1)
            said.sendto(
                f"HTTP/1.1 200 OK\r\nLOCATION: http://{ROUTER}:5001/\r\n\r\n".encode(), asker
            )


async def ask() -> None:
    """Map a port and print its external address. Release it after a line on stdin."""
    from ipaddress import ip_address

    from passby.node.features.discovery import upnp
    from passby.node.network.default_gateway import Router
    from passby.node.network.port_mapping_state import OpenedPort, WantedPort

    upnp.FIND_UPNP_S = 60  # type: ignore[misc]  # allow for a busy machine
    wanted = WantedPort(Router(ip_address(ROUTER)), ip_address("192.168.1.2"), 4411)
    opened = await upnp.open_upnp_port(wanted, 4411)
    assert isinstance(opened, OpenedPort)
    print(opened.outer, flush=True)
    sys.stdin.readline()
    await upnp.close_upnp_port(opened)


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve()
    else:
        import trio

        trio.run(ask)
