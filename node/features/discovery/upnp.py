"""UPnP, Internet Gateway Device: how most home routers are asked for a port.

Only the router itself is asked, whatever device of the house calls itself one, and whatever address
it names. The calls are those of WANIPConnection:1, in SOAP as UPnP Device Architecture 1.1 has it.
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
    AskedBy,
    NotOpened,
    OpenedPort,
    WantedPort,
    read_opened,
)
from passby.node.network.subnets import Address, read_ip
from passby.protocol.errors import Code, RemoteError

FIND_UPNP_S: Final = 2.0
"""Devices are asked to answer within one second."""
UPNP_WITHIN_S: Final = 20
"""One conversation, some six requests; a thread that hangs on a router is left behind."""
UPNP_ANSWER_MAX: Final = 2048
"""Bytes of one answer to the search: a few header lines."""
UPNP_TEXT_MAX: Final = 128 * 1024
"""Bytes that are read of a description or an answer: a large router describes itself in ten kB."""
UPNP_CALL_S: Final = 5
"""To reach the router, and again for all of its answer."""
SERVICES_TRIED_MAX: Final = 4
"""A router has a service for each kind of line that it knows, of which one is connected."""
PORTS_TRIED_MAX: Final = 8
"""Outer ports that are tried where others have taken them, one after the other."""

_EVERYBODY: Final = ("239.255.255.250", 1900)
_SEARCH: Final = (
    "M-SEARCH * HTTP/1.1\r\n"
    "HOST: 239.255.255.250:1900\r\n"
    'MAN: "ssdp:discover"\r\n'
    "MX: 1\r\n"
    "ST: urn:schemas-upnp-org:device:InternetGatewayDevice:{version}\r\n\r\n"
)
_HEARD_MAX: Final = 64
"""Answers that one search reads; a house has a few devices, and only the router's counts."""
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
"""Its type, and the URL at which it is called."""
Found = TypeVar("Found")
log = logging.getLogger("passby.net")
_talking = trio.CapacityLimiter(1)


async def open_upnp_port(wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Ask for a port; of those that others have taken, the next free one."""
    where = await _find_router(wanted)
    if not where:
        return NotOpened.SILENT
    return await _in_thread(partial(_open, where, wanted, outer_port), NotOpened.SILENT)


async def close_upnp_port(opened: OpenedPort) -> None:
    """Give a port back."""
    if opened.service is not None:
        outer = _outer(opened.outer_port)
        await _in_thread(partial(_call, opened.service, "DeletePortMapping", outer), None)


async def _in_thread(talk: Callable[[], Found], otherwise: Found) -> Found:
    """Run what blocks; return `otherwise` when the router holds it up."""
    with trio.move_on_after(UPNP_WITHIN_S):
        return await trio.to_thread.run_sync(talk, abandon_on_cancel=True, limiter=_talking)
    log.info("the router does not finish what it says by UPnP")
    return otherwise


async def _find_router(wanted: WantedPort) -> str:
    """Return the URL at which the router describes itself; "" if it does not speak UPnP."""
    with trio.socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            await sock.bind((str(wanted.own), 0))
            sock.setsockopt(
                socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(str(wanted.own))
            )
            for version in (1, 2):
                await sock.sendto(_SEARCH.format(version=version).encode(), _EVERYBODY)
            with trio.move_on_after(FIND_UPNP_S):
                for _ in range(_HEARD_MAX):
                    data, (came_from, _port) = await sock.recvfrom(UPNP_ANSWER_MAX)
                    if read_ip(came_from) != wanted.router.address:
                        continue
                    try:
                        return read_location(data, wanted.router.address)
                    except RemoteError as error:
                        log.debug("UPnP answer of the router: %s", error)
        except OSError as error:
            log.debug("no search for UPnP: %s", error)
    return ""


def read_location(data: bytes, router: Address) -> str:
    """Return the URL in an answer to the search.

    Raises:
        RemoteError: there is none, or it leads to another machine than the router.
    """
    status, *lines = data.decode("ascii", "replace").split("\r\n")
    parted = (line.partition(":") for line in lines)
    headers = {name.strip().lower(): value.strip() for name, _, value in parted}
    where = headers.get("location", "")
    if not status.startswith("HTTP/1.1 200"):
        raise RemoteError(Code.BAD_FIELD, "no answer to a search by UPnP")
    if not _leads_to(where, router):
        raise RemoteError(Code.BAD_FIELD, "a router that describes itself somewhere else")
    return where


def _leads_to(where: str, router: Address) -> bool:
    try:
        parts = urlsplit(where)
        is_there = parts.scheme == "http" and read_ip(parts.hostname or "") == router
        return is_there and parts.port != 0 and where.isprintable() and where.isascii()
    except ValueError:
        return False


# --- in a thread ---------------------------------------------------------------------------


def _open(where: str, wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Ask the first service that is connected: a dead one may take a port, which leads nowhere."""
    for service in _services(where, wanted.router.address)[:SERVICES_TRIED_MAX]:
        status = _call(service, "GetStatusInfo", {}).get("NewConnectionStatus", "Connected")
        outer = read_ip(_call(service, "GetExternalIPAddress", {}).get("NewExternalIPAddress", ""))
        opened = read_opened(wanted, AskedBy.UPNP, outer, outer_port, LEASE_S)
        if status in {"Connected", "Up"} and isinstance(opened, OpenedPort):
            port = _add(service, wanted, outer_port)
            if port:
                return replace(opened, outer_port=port, service=service)
    return NotOpened.REFUSED


def _services(where: str, router: Address) -> list[_Service]:
    """Return the services for ports that a router lists, as far as they are its own."""
    text = _ask(where, "", {})
    base, found = _fields(text).get("URLBase", where), []
    for part in map(_fields, re.split(r"<(?:\w{1,20}:)?service>", text)[1:]):
        with suppress(ValueError):  # no URL
            kind, url = part.get("serviceType", ""), urljoin(base, part.get("controlURL", ""))
            if _WAN.fullmatch(kind) and _leads_to(url, router):
                found.append((kind, url))
    return found


def _add(service: _Service, wanted: WantedPort, first: int) -> int:
    """Return the first outer port that is free and was opened; 0 if the router refuses."""
    ours = {"NewInternalPort": str(wanted.port), "NewInternalClient": str(wanted.own)}
    for port in range(first, min(first + PORTS_TRIED_MAX, 65536)):
        # Many routers would take it from whoever has it.
        taken = _call(service, "GetSpecificPortMappingEntry", _outer(port))
        if "NewInternalClient" in taken and not ours.items() <= taken.items():
            continue
        asked = _outer(port) | ours | {"NewEnabled": "1", "NewPortMappingDescription": "passby"}
        answer = _call(service, "AddPortMapping", asked | {"NewLeaseDuration": str(LEASE_S)})
        if answer.get("errorCode") == _PERMANENT_ONLY:
            answer = _call(service, "AddPortMapping", asked | {"NewLeaseDuration": "0"})
        error = answer.get("errorCode")
        if error != _CONFLICT:
            return 0 if error else port
    return 0


def _outer(port: int) -> dict[str, str]:
    return {"NewRemoteHost": "", "NewExternalPort": str(port), "NewProtocol": "TCP"}


def _call(service: _Service, action: str, values: dict[str, str]) -> dict[str, str]:
    """Return the values of an answer; among them "errorCode" if the call has failed."""
    kind, url = service
    said = "".join(f"<{name}>{value}</{name}>" for name, value in values.items())
    headers = {"Content-Type": 'text/xml; charset="utf-8"', "SOAPAction": f'"{kind}#{action}"'}
    body = _ENVELOPE.format(action=action, kind=kind, values=said)
    text = _ask(url, body, headers | {"Content-Length": str(len(body))})
    log.debug("UPnP %s: %.500r", action, text)
    return ({} if f"{action}Response" in text else {"errorCode": "none"}) | _fields(text)


def _fields(text: str) -> dict[str, str]:
    """Return the text of each element by its name. Routers write XML that no parser takes."""
    return {name: value.strip().replace("&amp;", "&") for name, value in _FIELD.findall(text)}


def _ask(url: str, body: str, headers: dict[str, str]) -> str:
    """Return what the router answers at a URL that leads to it, "" for nothing."""
    parts = urlsplit(url)
    path = parts._replace(scheme="", netloc="", fragment="").geturl() or "/"
    host, port = parts.hostname or "", parts.port or 80
    said = {"Host": f"{host}:{port}", "Connection": "close", **headers}
    lines = [f"{'POST' if body else 'GET'} {path} HTTP/1.1", *map(": ".join, said.items())]
    try:
        with socket.create_connection((host, port), UPNP_CALL_S) as link:
            # In one piece, which http.client does not do: some routers read only the first.
            link.sendall("\r\n".join([*lines, "", body]).encode())
            with HTTPResponse(cast(socket.socket, _Answer(link))) as answer:
                answer.begin()
                return answer.read(UPNP_TEXT_MAX).decode(errors="replace")
    except (OSError, HTTPException, ValueError, OverflowError) as error:
        log.debug("the router does not answer by UPnP: %s", error)
        return ""


class _Answer(io.RawIOBase):
    """What a router sends, within a size and a time: `http.client` alone keeps to neither."""

    def __init__(self, link: socket.socket) -> None:
        self._link, self._left, self._ends_s = link, UPNP_TEXT_MAX, time.monotonic() + UPNP_CALL_S

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, into: Any) -> int:
        left_s = self._ends_s - time.monotonic()
        if left_s <= 0 or not self._left:
            return 0
        self._link.settimeout(left_s)
        count = self._link.recv_into(into, min(len(into), self._left))
        self._left -= count
        return count
