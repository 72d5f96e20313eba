"""Port mapping with UPnP Internet Gateway Device (IGD), which most home routers support.

After the multicast SSDP search, requests go only to the default gateway, even if another device on
the LAN claims to be a router or a response points to another address. The actions are those of
WANIPConnection:1, sent as SOAP according to UPnP Device Architecture 1.1.
"""

from __future__ import annotations

import io
import logging
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from http.client import HTTPException, HTTPResponse
from typing import Any, Final, TypeVar, cast
from urllib.parse import urljoin, urlsplit

import trio

from passby.node.network.port_mapping_state import (
    LEASE_S,
    MappingProtocol,
    NotOpened,
    OpenedPort,
    WantedPort,
    read_opened,
)
from passby.node.network.subnets import Address, read_ip
from passby.protocol.errors import Code, RemoteError

FIND_UPNP_S: Final = 2.0
"""Seconds to wait for responses to an SSDP search, which asks devices to reply within one."""
UPNP_WITHIN_S: Final = 20
"""Timeout in seconds for a whole UPnP exchange of about six requests.

A thread that is still blocked on the router after that is abandoned.
"""
UPNP_ANSWER_MAX: Final = 2048
"""Maximum size in bytes of an SSDP search response, which has a few header lines."""
UPNP_TEXT_MAX: Final = 128 * 1024
"""Maximum bytes read of a device description or SOAP response. Large routers send 10 kB."""
UPNP_CALL_S: Final = 5
"""Timeout in seconds for connecting to the router, and again for reading its response."""
SERVICES_TRIED_MAX: Final = 4
"""Maximum number of a router's WAN connection services to try.

A router lists one for each type of uplink that it supports, and one of them is connected.
"""
PORTS_TRIED_MAX: Final = 8
"""Maximum number of consecutive external ports to try when other hosts have mapped them."""

_SSDP_MULTICAST: Final = ("239.255.255.250", 1900)
_SEARCH: Final = (
    "M-SEARCH * HTTP/1.1\r\n"
    "HOST: 239.255.255.250:1900\r\n"
    'MAN: "ssdp:discover"\r\n'
    "MX: 1\r\n"
    "ST: urn:schemas-upnp-org:device:InternetGatewayDevice:{version}\r\n\r\n"
)
_SSDP_RESPONSES_MAX: Final = 64
"""Maximum number of responses read in one SSDP search.

A home has only a few devices, and only the router's response is used.
"""
_PERMANENT_ONLY: Final = "725"
_CONFLICT: Final = "718"
_WAN: Final = re.compile(r"urn:schemas-upnp-org:service:WAN(?:IP|PPP)Connection:[0-9]")
_ENVELOPE: Final = (
    '<?xml version="1.0"?>\r\n<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" '
    's:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/"><s:Body>'
    '<u:{action} xmlns:u="{kind}">{values}</u:{action}></s:Body></s:Envelope>\r\n'
)
_FIELD: Final = re.compile(r"<(?:\w{1,20}:)?(\w{1,40})(?:\s[^<>]{0,200})?>([^<]+)")
_Service = tuple[str, str]
"""A UPnP service, as (service type, control URL)."""
Found = TypeVar("Found")
log = logging.getLogger("passby.net")
_thread_limiter = trio.CapacityLimiter(1)


async def open_upnp_port(wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Request a port mapping by UPnP, using the next free external port if it is taken."""
    location = await _find_router(wanted)
    if not location:
        return NotOpened.SILENT
    return await _in_thread(partial(_open, location, wanted, outer_port), NotOpened.SILENT)


async def close_upnp_port(opened: OpenedPort) -> None:
    """Ask the router to delete a port mapping that was created by UPnP."""
    if opened.service is not None:
        arguments = _port_arguments(opened.outer_port)
        await _in_thread(partial(_soap_call, opened.service, "DeletePortMapping", arguments), None)


async def _in_thread(exchange: Callable[[], Found], otherwise: Found) -> Found:
    """Run a blocking UPnP exchange in a thread, returning `otherwise` if it times out."""
    with trio.move_on_after(UPNP_WITHIN_S):
        return await trio.to_thread.run_sync(
            exchange, abandon_on_cancel=True, limiter=_thread_limiter
        )
    log.info("the router's UPnP response is incomplete")
    return otherwise


async def _find_router(wanted: WantedPort) -> str:
    """Find the URL of the router's UPnP device description by SSDP, or return ""."""
    with trio.socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            await sock.bind((str(wanted.own), 0))
            sock.setsockopt(
                socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(str(wanted.own))
            )
            for version in (1, 2):
                await sock.sendto(_SEARCH.format(version=version).encode(), _SSDP_MULTICAST)
            with trio.move_on_after(FIND_UPNP_S):
                for _ in range(_SSDP_RESPONSES_MAX):
                    data, (sender, _port) = await sock.recvfrom(UPNP_ANSWER_MAX)
                    if read_ip(sender) != wanted.router.address:
                        continue
                    try:
                        return read_location(data, wanted.router.address)
                    except RemoteError as error:
                        log.debug("UPnP response from the router: %s", error)
        except OSError as error:
            log.debug("no search for UPnP: %s", error)
    return ""


def read_location(data: bytes, router: Address) -> str:
    """Return the URL in the Location header of an SSDP search response.

    Raises:
        RemoteError: the response is not a success, or its URL does not point to the router.
    """
    status, *lines = data.decode("ascii", "replace").split("\r\n")
    split_lines = (line.partition(":") for line in lines)
    headers = {name.strip().lower(): value.strip() for name, _, value in split_lines}
    location = headers.get("location", "")
    if not status.startswith("HTTP/1.1 200"):
        raise RemoteError(Code.BAD_FIELD, "no response to UPnP discovery")
    if not _points_to_router(location, router):
        raise RemoteError(Code.BAD_FIELD, "the router's UPnP description is on a different host")
    return location


def _points_to_router(url: str, router: Address) -> bool:
    try:
        parts = urlsplit(url)
        is_router = parts.scheme == "http" and read_ip(parts.hostname or "") == router
        return is_router and parts.port != 0 and url.isprintable() and url.isascii()
    except ValueError:
        return False


# --- blocking calls, run in a worker thread ------------------------------------------------


def _open(where: str, wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Map the port on the router's first connected WAN service that accepts it.

    A disconnected service might accept a mapping that does not work.
    """
    for service in _services(where, wanted.router.address)[:SERVICES_TRIED_MAX]:
        status = _soap_call(service, "GetStatusInfo", {}).get("NewConnectionStatus", "Connected")
        external_ip = read_ip(
            _soap_call(service, "GetExternalIPAddress", {}).get("NewExternalIPAddress", "")
        )
        opened = read_opened(wanted, MappingProtocol.UPNP, external_ip, outer_port, LEASE_S)
        if status in {"Connected", "Up"} and isinstance(opened, OpenedPort):
            port = _add_mapping(service, wanted, outer_port)
            if port:
                return replace(opened, outer_port=port, service=service)
    return NotOpened.REFUSED


def _services(location: str, router: Address) -> list[_Service]:
    """Return the WAN connection services in the description that are hosted on the router."""
    text = _http_request(location, "", {})
    base, services = _fields(text).get("URLBase", location), []
    for fields in map(_fields, re.split(r"<(?:\w{1,20}:)?service>", text)[1:]):
        with suppress(ValueError):  # invalid URL
            service_type, url = (
                fields.get("serviceType", ""),
                urljoin(base, fields.get("controlURL", "")),
            )
            if _WAN.fullmatch(service_type) and _points_to_router(url, router):
                services.append((service_type, url))
    return services


def _add_mapping(service: _Service, wanted: WantedPort, first: int) -> int:
    """Map the first free external port from `first` on and return it, or 0 on failure."""
    own_target = {"NewInternalPort": str(wanted.port), "NewInternalClient": str(wanted.own)}
    for port in range(first, min(first + PORTS_TRIED_MAX, 65536)):
        # Check first, because many routers would silently overwrite another host's mapping.
        existing = _soap_call(service, "GetSpecificPortMappingEntry", _port_arguments(port))
        if "NewInternalClient" in existing and not own_target.items() <= existing.items():
            continue
        arguments = (
            _port_arguments(port)
            | own_target
            | {"NewEnabled": "1", "NewPortMappingDescription": "passby"}
        )
        response = _soap_call(
            service, "AddPortMapping", arguments | {"NewLeaseDuration": str(LEASE_S)}
        )
        if response.get("errorCode") == _PERMANENT_ONLY:
            response = _soap_call(service, "AddPortMapping", arguments | {"NewLeaseDuration": "0"})
        error = response.get("errorCode")
        if error != _CONFLICT:
            return 0 if error else port
    return 0


def _port_arguments(port: int) -> dict[str, str]:
    return {"NewRemoteHost": "", "NewExternalPort": str(port), "NewProtocol": "TCP"}


def _soap_call(service: _Service, action: str, values: dict[str, str]) -> dict[str, str]:
    """Invoke a SOAP action and return the response's fields, with "errorCode" on failure."""
    service_type, url = service
    arguments_xml = "".join(f"<{name}>{value}</{name}>" for name, value in values.items())
    headers = {
        "Content-Type": 'text/xml; charset="utf-8"',
        "SOAPAction": f'"{service_type}#{action}"',
    }
    body = _ENVELOPE.format(action=action, kind=service_type, values=arguments_xml)
    text = _http_request(url, body, headers | {"Content-Length": str(len(body))})
    log.debug("UPnP %s: %.500r", action, text)
    return ({} if f"{action}Response" in text else {"errorCode": "none"}) | _fields(text)


def _fields(text: str) -> dict[str, str]:
    """Return the text of each XML element by name, using a regex since routers send invalid XML."""
    return {name: value.strip().replace("&amp;", "&") for name, value in _FIELD.findall(text)}


def _http_request(url: str, body: str, headers: dict[str, str]) -> str:
    """Send a GET, or a POST if `body` is given, and return the response body or "" on error."""
    parts = urlsplit(url)
    path = parts._replace(scheme="", netloc="", fragment="").geturl() or "/"
    host, port = parts.hostname or "", parts.port or 80
    all_headers = {"Host": f"{host}:{port}", "Connection": "close", **headers}
    lines = [f"{'POST' if body else 'GET'} {path} HTTP/1.1", *map(": ".join, all_headers.items())]
    try:
        with socket.create_connection((host, port), UPNP_CALL_S) as sock:
            # Send in one write, unlike http.client, because some routers read only the first.
            sock.sendall("\r\n".join([*lines, "", body]).encode())
            with HTTPResponse(cast(socket.socket, _LimitedReader(sock))) as response:
                response.begin()
                return response.read(UPNP_TEXT_MAX).decode(errors="replace")
    except (OSError, HTTPException, ValueError, OverflowError) as error:
        log.debug("UPnP request to the router failed: %s", error)
        return ""


class _LimitedReader(io.RawIOBase):
    """Socket wrapper that limits a response's size and total time, which `http.client` does not."""

    def __init__(self, link: socket.socket) -> None:
        self._socket, self._bytes_left, self._deadline_s = (
            link,
            UPNP_TEXT_MAX,
            time.monotonic() + UPNP_CALL_S,
        )

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, into: Any) -> int:
        left_s = self._deadline_s - time.monotonic()
        if left_s <= 0 or not self._bytes_left:
            return 0
        self._socket.settimeout(left_s)
        count = self._socket.recv_into(into, min(len(into), self._bytes_left))
        self._bytes_left -= count
        return count
