"""The port by which the home's router lets others in: asked for, renewed, given back.

A node that listens on this machine alone, or whose address is public, asks nobody. Otherwise `keep`
asks the router after the start, at half of each port's life, and in each new network.
"""

from __future__ import annotations

import hashlib
import logging
import socket
import struct
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from typing import Final, TypeVar

import trio

from passby.node.clock import Clock
from passby.node.features.discovery import upnp
from passby.node.network.port_mapping_state import (
    LEASE_S,
    AskedBy,
    NotOpened,
    OpenedPort,
    OpenedPorts,
    PortState,
    WantedPort,
    read_opened,
)
from passby.node.network.subnets import (
    Address,
    Router,
    ip_in,
    is_at_home,
    passing_addresses,
    read_ip,
    router_v4,
    router_v6,
)
from passby.protocol.errors import Code, RemoteError

LEASE_MIN_S: Final = 120
"""A router that gives it for less is still asked only once a minute."""
ASK_AGAIN_S: Final = 600
"""After a refusal: somebody may have changed the router's settings."""
LOOK_EVERY_S: Final = 15
"""How often it is looked whether this machine has moved to another network; two small files."""
ROUTER_ANSWERS_S: Final = 8
"""For how long an invite waits for the first answer: a router that cannot be asked takes six."""
GIVE_BACK_S: Final = 1.0
"""For giving the port back when the node stops: nobody waits longer for that."""

log = logging.getLogger("passby.net")


class RouterPorts(OpenedPorts):
    """Keeps the ports that routers open for this node.

    Args:
        addresses: where the node can be dialled, as multiaddrs without wildcards.
        code_key: 32 secret bytes of this device. What the router knows it by follows from them, so
            a node that was killed renews its port instead of being refused.
        clock: of the day, which goes on while the machine sleeps.
    """

    def __init__(
        self, addresses: Callable[[], Sequence[str]], code_key: bytes, clock: Clock
    ) -> None:
        super().__init__()
        self._addresses = addresses
        self._nonce = hashlib.blake2b(
            code_key, person=b"passby port", digest_size=NONCE_BYTES
        ).digest()
        self._clock = clock
        self._answered = trio.Event()
        self.on_opened: Callable[[], None] = lambda: None
        """Called when others can reach this node at another port or address than before."""

    async def answered(self) -> None:
        """Wait until it is known what the router does, ROUTER_ANSWERS_S at most.

        Whoever is invited within seconds of the start would else get an address that leads nowhere.
        """
        if self.state is PortState.ASKING:
            with trio.move_on_after(ROUTER_ANSWERS_S):
                await self._answered.wait()

    async def keep(self, listen: Sequence[str]) -> None:
        """Ask until cancelled; then give back what is open.

        Args:
            listen: where the node listens, as in its settings.
        """
        if all(ip is not None and ip.is_loopback for ip in map(ip_in, listen)):
            return
        self.state = PortState.ASKING
        try:
            while True:
                wanted, asked_ms = await self._look(), self._clock()
                wait_ms = await self._ask(wanted) * 1000
                # A clock that was set back is no reason to wait for it.
                while True:
                    await trio.sleep(LOOK_EVERY_S)
                    is_due = not 0 <= self._clock() - asked_ms < wait_ms
                    if is_due or await self._look() != wanted:
                        break
        finally:
            with trio.CancelScope(shield=True), trio.move_on_after(GIVE_BACK_S):
                async with trio.open_nursery() as nursery:
                    for opened in self._opened.values():
                        nursery.start_soon(give_back, opened, self._nonce)

    async def _look(self) -> list[WantedPort]:
        return await trio.to_thread.run_sync(wanted_ports, self._addresses())

    async def _ask(self, wanted: list[WantedPort]) -> float:
        """Ask for all that is wanted; return for how many seconds nothing has to be asked."""
        before = self.outside()
        for own in self._opened.keys() - {one.own for one in wanted}:
            del self._opened[own]  # it was in another network
        wait_s = float(LEASE_S) / 2 if wanted else float("inf")
        said = PortState.UNNEEDED
        for one in wanted:
            found = await self._ask_one(one)
            if isinstance(found, OpenedPort):
                self._opened[one.own] = found
                wait_s = min(wait_s, max(found.lifetime_s, LEASE_MIN_S) / 2)
            else:
                self._opened.pop(one.own, None)
                wait_s = min(wait_s, ASK_AGAIN_S)
            if one.own.version == 4:
                said = _state(found)
        self.state = said
        self._answered.set()
        if self.outside() != before:
            log.info("the router lets others in at %s", self.outside() or "no port")
            self.on_opened()
        return wait_s

    async def _ask_one(self, wanted: WantedPort) -> OpenedPort | NotOpened:
        held = self._opened.get(wanted.own)
        port, way = (wanted.port, AskedBy.PCP) if held is None else (held.outer_port, held.way)
        return await open_port(wanted, self._nonce, port, way)


def _state(found: OpenedPort | NotOpened) -> PortState:
    if isinstance(found, OpenedPort):
        return PortState.OPEN if found.is_outside else PortState.BEHIND
    return PortState.REFUSED if found is NotOpened.REFUSED else PortState.SILENT


def wanted_ports(addresses: Sequence[str]) -> list[WantedPort]:
    """Return what routers have to be asked for, if somebody is to be let in; nothing is sent.

    That is the address of this home network, and each lasting IPv6 address: nothing is translated
    there, but the router's firewall is in the way. A machine that has no address of a home network
    has no home router.

    Args:
        addresses: where the node can be dialled, as multiaddrs without wildcards.
    """
    ends = [
        (ip, int(text.split("/")[4]))
        for text in addresses
        if "/p2p-circuit" not in text and (ip := ip_in(text)) is not None
    ]
    router = router_v4()
    own = None if router is None else address_towards(router)
    if router is None or own is None or own.is_loopback or not is_at_home(own):
        return []
    wanted = [WantedPort(router, ip, port) for ip, port in ends if ip == own]
    router = router_v6()
    if router is not None:
        passing = passing_addresses()
        wanted += [
            WantedPort(router, ip, port)
            for ip, port in ends
            if ip.version == 6 and not is_at_home(ip) and str(ip) not in passing
        ]
    return wanted[:4]


# Asking a router for a port, and giving it back, in each way that routers know.


async def open_port(
    wanted: WantedPort, nonce: bytes, outer_port: int, first: AskedBy = AskedBy.PCP
) -> OpenedPort | NotOpened:
    """Ask for a port in one way after the other.

    Args:
        wanted: which one.
        nonce: NONCE_BYTES, which only this node knows: the router lets nobody else change it.
        outer_port: where others should reach it; the router may choose another one.
        first: the way that has worked before.
    """
    said = NotOpened.SILENT
    is_v4 = wanted.own.version == 4
    for way in sorted(
        (AskedBy.PCP, AskedBy.UPNP) if is_v4 else (AskedBy.PCP,), key=lambda one: one != first
    ):
        match way:
            case AskedBy.UPNP:
                found = await upnp.open_upnp_port(wanted, outer_port)
            case _:
                found = await _by_datagram(wanted, nonce, outer_port)
        if isinstance(found, OpenedPort):
            return found
        if found is NotOpened.REFUSED:
            said = found
    return said


async def give_back(opened: OpenedPort, nonce: bytes) -> None:
    """Close a port again; the router does so by itself when its time is over."""
    wanted = opened.wanted
    match opened.way:
        case AskedBy.PCP:
            question = encode_pcp_question(wanted.own, nonce, wanted.port, 0, 0)
            await ask_router(wanted.router, wanted.own, question, parse_pcp_answer)
        case AskedBy.NAT_PMP:
            question = encode_port_question(wanted.port, 0, 0)
            await ask_router(wanted.router, wanted.own, question, parse_port_answer)
        case AskedBy.UPNP:
            await upnp.close_upnp_port(opened)


async def _by_datagram(wanted: WantedPort, nonce: bytes, outer_port: int) -> OpenedPort | NotOpened:
    """Ask by PCP, and by NAT-PMP where the router knows nothing newer."""

    def made_of(data: bytes) -> PcpAnswer | None:
        answer = parse_pcp_answer(data)
        is_ours = (answer.nonce, answer.port) == (nonce, wanted.port)
        return answer if is_ours or answer.result == UNSUPPORTED_VERSION else None

    question = encode_pcp_question(wanted.own, nonce, wanted.port, outer_port, LEASE_S)
    answer = await ask_router(wanted.router, wanted.own, question, made_of)
    if answer is None:
        return NotOpened.SILENT
    if answer.result == UNSUPPORTED_VERSION:
        return await open_by_nat_pmp(wanted, outer_port)
    if answer.result != SUCCESS:
        return NotOpened.REFUSED
    return read_opened(wanted, AskedBy.PCP, answer.outer, answer.outer_port, answer.lifetime_s)


async def open_by_nat_pmp(wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Ask a router that knows nothing newer than NAT-PMP."""

    def made_of(data: bytes) -> NatPmpPort | None:
        answer = parse_port_answer(data)
        return answer if answer.result or answer.port == wanted.port else None

    if wanted.own.version != 4:
        return NotOpened.SILENT
    question = encode_port_question(wanted.port, outer_port, LEASE_S)
    answer = await ask_router(wanted.router, wanted.own, question, made_of)
    if answer is None:
        return NotOpened.SILENT
    if answer.result:
        return NotOpened.REFUSED
    # A router without an outer address is no answer to wait for.
    told = await ask_router(
        wanted.router,
        wanted.own,
        ADDRESS_QUESTION,
        lambda data: (parse_address_answer(data),),
    )
    outer = None if told is None else told[0]
    return read_opened(wanted, AskedBy.NAT_PMP, outer, answer.outer_port, answer.lifetime_s)


# A question to the router in one datagram, sent again until it answers.

WAITS_S: Final = (0.25, 0.5, 1.0, 2.0)
"""How long each datagram's answer is waited for; doubled each time (RFC 6886, 3.1). A router that
speaks answers within milliseconds."""
DATAGRAM_MAX: Final = 1100
"""The longest answer (RFC 6887, 7)."""

Answer = TypeVar("Answer")
PORT = 5351
"""Of the router, for NAT-PMP and PCP alike."""


async def ask_router(
    router: Router, own: Address, question: bytes, read: Callable[[bytes], Answer | None]
) -> Answer | None:
    """Send a question until `read` makes something of an answer; None if the router is silent.

    Only the router itself is heard. What `read` refuses is passed over, since others in the house
    may send datagrams in its name.

    Args:
        router: whom to ask.
        own: from which address of this machine.
        question: the datagram.
        read: returns None for an answer to something else.
    """
    with trio.socket.socket(_family(router), socket.SOCK_DGRAM) as sock:
        try:
            await sock.bind((str(own), 0))
            await sock.connect(_end(router))
            for wait_s in WAITS_S:
                await sock.send(question)
                with trio.move_on_after(wait_s):
                    while True:
                        try:
                            answer = read(await sock.recv(DATAGRAM_MAX))
                        except RemoteError as error:
                            log.debug("the router %s says: %s", router.address, error)
                            continue
                        if answer is not None:
                            return answer
        except OSError as error:  # nobody listens there, or this machine is in no network now
            log.debug("the router %s: %s", router.address, error)
    return None


def address_towards(router: Router) -> Address | None:
    """Return from which address this machine reaches the router; nothing is sent."""
    with socket.socket(_family(router), socket.SOCK_DGRAM) as sock:
        try:
            sock.connect(_end(router))
        except OSError:
            return None
        return read_ip(sock.getsockname()[0])


def _family(router: Router) -> socket.AddressFamily:
    return socket.AF_INET if router.address.version == 4 else socket.AF_INET6


def _end(router: Router) -> tuple[str, int] | tuple[str, int, int, int]:
    if router.address.version == 4:
        return str(router.address), PORT
    # fe80::1 is another machine on each interface.
    scope = socket.if_nametoindex(router.interface) if router.address.is_link_local else 0
    return str(router.address), PORT, 0, scope


# The Port Control Protocol, RFC 6887: its one question that is asked here, and the answer.
#
# question version u8 = 2 ‖ opcode u8 = 1 ‖ 0 u16 ‖ lifetime u32 ‖ own address b16 ‖ port answer
# version u8 = 2 ‖ opcode u8 = 129 ‖ 0 u8 ‖ result u8 ‖ lifetime u32 ‖ epoch u32 ‖ 0 b12 ‖ port port
# nonce b12 ‖ protocol u8 = 6 ‖ 0 b3 ‖ inner port u16 ‖ outer port u16 ‖ outer address b16
#
# An IPv4 address is written as IPv6 (::ffff:192.0.2.1). With IPv6 the router translates nothing,
# and opens its firewall for the port.

NONCE_BYTES: Final = 12
SUCCESS: Final = 0
UNSUPPORTED_VERSION: Final = 1
_VERSION: Final = 2
_MAP: Final = 1
_ANSWER: Final = 0x80
_TCP: Final = 6
_NOWHERE: Final = IPv4Address(0)
_QUESTION: Final = struct.Struct(">BBHI16s12sB3xHH16s")
_ANSWERED: Final = struct.Struct(">BBxBII12x12sB3xHH16s")
_HEAD: Final = struct.Struct(">BBxB")


@dataclass(frozen=True, slots=True)
class PcpAnswer:
    """What a router answers.

    Attributes:
        result: SUCCESS, or why not (RFC 6887, 7.4); with UNSUPPORTED_VERSION nothing else is said.
        lifetime_s: for how long that holds.
        nonce: repeated from the question.
        port: the inner one, repeated as well.
        outer_port: where others reach it.
        outer: at which address.
    """

    result: int
    lifetime_s: int = 0
    nonce: bytes = b""
    port: int = 0
    outer_port: int = 0
    outer: Address = _NOWHERE


def encode_pcp_question(
    own: Address, nonce: bytes, port: int, outer_port: int, lifetime_s: int
) -> bytes:
    """Return the question for a TCP port; with a lifetime of 0 it is given back.

    Args:
        own: where this machine sends it from.
        nonce: NONCE_BYTES, the same for each question about this port.
        port: on which the node listens.
        outer_port: which one it would like to be reached at.
        lifetime_s: for how long.
    """
    nowhere = _NOWHERE if own.version == 4 else IPv6Address(0)
    return _QUESTION.pack(
        _VERSION,
        _MAP,
        0,
        lifetime_s,
        _sixteen(own),
        nonce,
        _TCP,
        port,
        outer_port,
        _sixteen(nowhere),
    )


def parse_pcp_answer(data: bytes) -> PcpAnswer:
    """Read an answer; a router that speaks only NAT-PMP says UNSUPPORTED_VERSION."""
    if len(data) < _HEAD.size:
        raise RemoteError(Code.BAD_FIELD, "a PCP answer that is too short")
    version, opcode, result = _HEAD.unpack_from(data)
    if not opcode & _ANSWER:
        raise RemoteError(Code.BAD_FIELD, "a PCP question instead of an answer")
    if version != _VERSION:
        return PcpAnswer(UNSUPPORTED_VERSION)
    if result == UNSUPPORTED_VERSION:
        return PcpAnswer(result)
    if len(data) < _ANSWERED.size or opcode != _MAP | _ANSWER:
        raise RemoteError(Code.BAD_FIELD, "a PCP answer to something else")
    _, _, result, lifetime_s, _epoch_s, nonce, protocol, port, outer_port, outer = (
        _ANSWERED.unpack_from(data)
    )
    if protocol != _TCP:
        raise RemoteError(Code.BAD_FIELD, "a PCP answer about another protocol")
    found = IPv6Address(outer)
    return PcpAnswer(result, lifetime_s, nonce, port, outer_port, found.ipv4_mapped or found)


def _sixteen(address: Address) -> bytes:
    if isinstance(address, IPv6Address):
        return address.packed
    return b"\0" * 10 + b"\xff\xff" + address.packed


# The NAT Port Mapping Protocol, RFC 6886: what older routers speak instead of PCP.
#
# questions  0 u8 ‖ 0 u8                                                  the outer address
#            0 u8 ‖ 2 u8 ‖ 0 u16 ‖ port u16 ‖ outer port u16 ‖ lifetime u32
# answers    0 u8 ‖ 128 u8 ‖ result u16 ‖ epoch u32 ‖ address b4
#            0 u8 ‖ 130 u8 ‖ result u16 ‖ epoch u32 ‖ port u16 ‖ outer port u16 ‖ lifetime u32

ADDRESS_QUESTION: Final = b"\0\0"
_OLD_TCP: Final = 2
_PORT_QUESTION: Final = struct.Struct(">BBHHHI")
_OLD_HEAD: Final = struct.Struct(">BBHI")
_PORT_ANSWER: Final = struct.Struct(">BBHIHHI")


@dataclass(frozen=True, slots=True)
class NatPmpPort:
    """What a router answers about a port; with a result other than 0 it has given none."""

    result: int
    port: int = 0
    outer_port: int = 0
    lifetime_s: int = 0


def encode_port_question(port: int, outer_port: int, lifetime_s: int) -> bytes:
    """Return the question for a TCP port; with a lifetime of 0 it is given back."""
    # Whoever gives it back must suggest no outer port (RFC 6886, 3.4).
    outer = outer_port if lifetime_s else 0
    return _PORT_QUESTION.pack(0, _OLD_TCP, 0, port, outer, lifetime_s)


def parse_address_answer(data: bytes) -> IPv4Address | None:
    """Return the router's outer address; None if it has none, or does not say."""
    result = _result(data, 0)
    if result:
        return None
    if len(data) < _OLD_HEAD.size + 4:
        raise RemoteError(Code.BAD_FIELD, "a NAT-PMP answer without an address")
    return IPv4Address(data[_OLD_HEAD.size : _OLD_HEAD.size + 4])


def parse_port_answer(data: bytes) -> NatPmpPort:
    """Return what the router says about a port."""
    result = _result(data, _OLD_TCP)
    if result:
        return NatPmpPort(result)
    if len(data) < _PORT_ANSWER.size:
        raise RemoteError(Code.BAD_FIELD, "a NAT-PMP answer without a port")
    _, _, _, _, port, outer_port, lifetime_s = _PORT_ANSWER.unpack_from(data)
    return NatPmpPort(0, port, outer_port, lifetime_s)


def _result(data: bytes, opcode: int) -> int:
    if len(data) < _OLD_HEAD.size:
        raise RemoteError(Code.BAD_FIELD, "a NAT-PMP answer that is too short")
    version, answered, result, _epoch_s = _OLD_HEAD.unpack_from(data)
    if version != 0 or answered != opcode | _ANSWER:
        raise RemoteError(Code.BAD_FIELD, "a NAT-PMP answer to something else")
    return int(result)
