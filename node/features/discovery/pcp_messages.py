"""Wire formats of PCP (RFC 6887) and its predecessor NAT-PMP (RFC 6886).

The MAP request and response of the Port Control Protocol (PCP, RFC 6887).

    request   version u8 = 2 ‖ opcode u8 = 1 ‖ 0 u16 ‖ lifetime u32 ‖ own address b16 ‖ mapping
    response  version u8 = 2 ‖ opcode u8 = 129 ‖ 0 u8 ‖ result u8 ‖ lifetime u32 ‖ epoch u32
              ‖ 0 b12 ‖ mapping
    mapping   nonce b12 ‖ protocol u8 = 6 ‖ 0 b3 ‖ internal port u16 ‖ external port u16
              ‖ external address b16

IPv4 addresses are written as IPv4-mapped IPv6 (::ffff:192.0.2.1). For IPv6, the router does not
translate addresses but opens the port in its firewall.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from typing import Final

from passby.node.network.subnets import Address
from passby.protocol.errors import Code, RemoteError

NONCE_BYTES: Final = 12
SUCCESS: Final = 0
UNSUPPORTED_VERSION: Final = 1
_VERSION: Final = 2
_MAP: Final = 1
_RESPONSE_BIT: Final = 0x80
_TCP: Final = 6
_UNSPECIFIED_V4: Final = IPv4Address(0)
_PCP_REQUEST: Final = struct.Struct(">BBHI16s12sB3xHH16s")
_PCP_RESPONSE: Final = struct.Struct(">BBxBII12x12sB3xHH16s")
_PCP_HEADER: Final = struct.Struct(">BBxB")


@dataclass(frozen=True, slots=True)
class PcpAnswer:
    """A router's response to a PCP port mapping request.

    Attributes:
        result: SUCCESS or an error code (RFC 6887, 7.4). With UNSUPPORTED_VERSION, the other fields
            have their defaults.
        lifetime_s: the seconds for which the mapping or the error is valid.
        nonce: the nonce, echoed from the request.
        port: the internal port, echoed from the request.
        outer_port: the assigned external port.
        outer: the assigned external IP address.
    """

    result: int
    lifetime_s: int = 0
    nonce: bytes = b""
    port: int = 0
    outer_port: int = 0
    outer: Address = _UNSPECIFIED_V4


def encode_pcp_question(
    own: Address, nonce: bytes, port: int, outer_port: int, lifetime_s: int
) -> bytes:
    """Encode a PCP MAP request for a TCP port. A lifetime of 0 removes the mapping.

    Args:
        own: the local address from which the request is sent.
        nonce: NONCE_BYTES that must be the same in every request about this mapping.
        port: the port on which the node listens.
        outer_port: the preferred external port.
        lifetime_s: the requested lifetime in seconds.
    """
    unspecified = _UNSPECIFIED_V4 if own.version == 4 else IPv6Address(0)
    return _PCP_REQUEST.pack(
        _VERSION,
        _MAP,
        0,
        lifetime_s,
        _as_ipv6_bytes(own),
        nonce,
        _TCP,
        port,
        outer_port,
        _as_ipv6_bytes(unspecified),
    )


def parse_pcp_answer(data: bytes) -> PcpAnswer:
    """Parse a PCP MAP response. A NAT-PMP response yields the result UNSUPPORTED_VERSION.

    Raises:
        RemoteError: the datagram is not a response to a TCP mapping request.
    """
    if len(data) < _PCP_HEADER.size:
        raise RemoteError(Code.BAD_FIELD, "PCP response is too short")
    version, opcode, result = _PCP_HEADER.unpack_from(data)
    if not opcode & _RESPONSE_BIT:
        raise RemoteError(Code.BAD_FIELD, "expected a PCP response, got a request")
    if version != _VERSION:
        return PcpAnswer(UNSUPPORTED_VERSION)
    if result == UNSUPPORTED_VERSION:
        return PcpAnswer(result)
    if len(data) < _PCP_RESPONSE.size or opcode != _MAP | _RESPONSE_BIT:
        raise RemoteError(Code.BAD_FIELD, "PCP response does not match the request")
    _, _, result, lifetime_s, _epoch_s, nonce, protocol, port, outer_port, outer = (
        _PCP_RESPONSE.unpack_from(data)
    )
    if protocol != _TCP:
        raise RemoteError(Code.BAD_FIELD, "PCP response is for a different protocol")
    external_ip = IPv6Address(outer)
    return PcpAnswer(
        result, lifetime_s, nonce, port, outer_port, external_ip.ipv4_mapped or external_ip
    )


def _as_ipv6_bytes(address: Address) -> bytes:
    if isinstance(address, IPv6Address):
        return address.packed
    return b"\0" * 10 + b"\xff\xff" + address.packed


# The NAT Port Mapping Protocol (NAT-PMP, RFC 6886), which older routers use instead of PCP.
#
#     requests   0 u8 ‖ 0 u8                                            get the external address
#                0 u8 ‖ 2 u8 ‖ 0 u16 ‖ port u16 ‖ external port u16 ‖ lifetime u32
#     responses  0 u8 ‖ 128 u8 ‖ result u16 ‖ epoch u32 ‖ address b4
#                0 u8 ‖ 130 u8 ‖ result u16 ‖ epoch u32 ‖ port u16 ‖ external port u16 ‖ lifetime
#                u32

ADDRESS_QUESTION: Final = b"\0\0"
_PMP_MAP_TCP: Final = 2
_PMP_REQUEST: Final = struct.Struct(">BBHHHI")
_PMP_HEADER: Final = struct.Struct(">BBHI")
_PMP_RESPONSE: Final = struct.Struct(">BBHIHHI")


@dataclass(frozen=True, slots=True)
class NatPmpPort:
    """A router's response to a NAT-PMP mapping request. A non-zero `result` is an error."""

    result: int
    port: int = 0
    outer_port: int = 0
    lifetime_s: int = 0


def encode_port_question(port: int, outer_port: int, lifetime_s: int) -> bytes:
    """Encode a NAT-PMP request to map a TCP port. A lifetime of 0 removes the mapping."""
    # A removal must not suggest an external port (RFC 6886, 3.4).
    outer = outer_port if lifetime_s else 0
    return _PMP_REQUEST.pack(0, _PMP_MAP_TCP, 0, port, outer, lifetime_s)


def parse_address_answer(data: bytes) -> IPv4Address | None:
    """Parse a NAT-PMP response with the router's external address. An error code gives None."""
    result = _pmp_result_code(data, 0)
    if result:
        return None
    if len(data) < _PMP_HEADER.size + 4:
        raise RemoteError(Code.BAD_FIELD, "NAT-PMP response has no address")
    return IPv4Address(data[_PMP_HEADER.size : _PMP_HEADER.size + 4])


def parse_port_answer(data: bytes) -> NatPmpPort:
    """Parse a router's response to a NAT-PMP port mapping request."""
    result = _pmp_result_code(data, _PMP_MAP_TCP)
    if result:
        return NatPmpPort(result)
    if len(data) < _PMP_RESPONSE.size:
        raise RemoteError(Code.BAD_FIELD, "NAT-PMP response has no port")
    _, _, _, _, port, outer_port, lifetime_s = _PMP_RESPONSE.unpack_from(data)
    return NatPmpPort(0, port, outer_port, lifetime_s)


def _pmp_result_code(data: bytes, opcode: int) -> int:
    if len(data) < _PMP_HEADER.size:
        raise RemoteError(Code.BAD_FIELD, "NAT-PMP response is too short")
    version, response_opcode, result, _epoch_s = _PMP_HEADER.unpack_from(data)
    if version != 0 or response_opcode != opcode | _RESPONSE_BIT:
        raise RemoteError(Code.BAD_FIELD, "NAT-PMP response does not match the request")
    return int(result)
