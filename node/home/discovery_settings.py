"""Validation of the settings for public discovery."""

from __future__ import annotations

import ipaddress
import re
from typing import Final

from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

_EXAMPLE: Final = "/ip4/192.0.2.7/tcp/4001/p2p/12D3Koo..."
_SERVER: Final = re.compile(
    r"/(?P<kind>ip4|ip6|dns|dns4|dns6|dnsaddr)/(?P<host>[^/]+)"
    r"(?P<transport>(/(?!p2p(/|$))[^/]+)*)(/p2p/(?P<peer>[^/]*))?"
)
_TCP: Final = re.compile(r"/tcp/(?P<port>[0-9]{1,5})")
_HOST_NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*\.?")
_PEER_ID: Final = re.compile(r"(Qm|1)[1-9A-HJ-NP-Za-km-z]{44,60}")
"""A base58 multihash: SHA-256 ("Qm...") or the inlined key ("12D3...")."""
_PORT_MAX: Final = 65535


def check_server(address: str) -> None:
    """Raise `UsageError`, with the reason, unless `address` can be one of `discovery_servers`.

    A server is a TCP multiaddr with a peer id, or a `/dnsaddr` name with or without one.
    """
    example = _("For example: {example}", example=_EXAMPLE)
    if address.startswith("passby://"):
        raise UsageError(
            _("This is a link to a neighbour, not the address of an IPFS server."),
            _("To use the link, run: `passby join LINK`"),
        )
    parts = _SERVER.fullmatch(address)
    if parts is None or not _is_host(parts["kind"], parts["host"]):
        raise UsageError(_("{address!r} is not a valid server address.", address=address), example)
    is_dnsaddr = parts["kind"] == "dnsaddr"
    tcp = _TCP.fullmatch(parts["transport"])
    if is_dnsaddr and parts["transport"]:
        raise UsageError(_("{address!r} is not a valid server address.", address=address), example)
    if not is_dnsaddr and (tcp is None or not 0 < int(tcp["port"]) <= _PORT_MAX):
        raise UsageError(
            _("{address!r} is not a plain TCP address with a valid port.", address=address), example
        )
    if not (is_dnsaddr and parts["peer"] is None) and not _PEER_ID.fullmatch(parts["peer"] or ""):
        raise UsageError(
            _("{address!r} does not end in a valid peer id.", address=address),
            _("Run `ipfs id` on the server to see its full addresses."),
        )


def _is_host(kind: str, host: str) -> bool:
    if not kind.startswith("ip"):
        return _HOST_NAME.fullmatch(host) is not None
    try:
        return kind == f"ip{ipaddress.ip_address(host).version}"
    except ValueError:
        return False


def trip_device_refusal() -> RefusedError:
    """Return the error for an attempt to turn on public discovery on a trip device."""
    return RefusedError(
        _("A trip device cannot use public discovery, which would publish its IP address."),
        _("Connect it with a link instead: `passby join LINK`"),
    )
