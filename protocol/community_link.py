"""Community links: the permanent, public address of a community node.

    link = "passby://join/c-" ‖ base64url(data ‖ crc32(data) u32)
    data = msgpack [key b32, [multiaddr text], cell u64, name text, [[key b32, [multiaddr text]]]]

The last element names the other nodes of the community, and is omitted if there are none.

The key is that of the node's peer id, which the addresses omit to keep the QR code small. A link is
copied from paper and wrapped by mail programs, so it has a checksum. It needs no signature, because
the connection's handshake proves the key.
"""

from __future__ import annotations

import base64
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final, Self

from passby.protocol.codec import Value, decode, encode
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES

COMMUNITY_PREFIX: Final = "passby://join/c-"
"""The start of every community link. The data of an invite never starts with "c"."""
COMMUNITY_LINK_MAX: Final = 512
"""Maximum length of a link in characters, which is that of an entry in the `bootstrap` setting."""
COMMUNITY_ADDRESSES_MAX: Final = 4
"""Maximum number of addresses in a link. A joining node dials all of them."""

_CHECKSUM_BYTES: Final = 4
_ADDRESS: Final = re.compile(r"/(?:ip[46]|dns[46]?|dnsaddr)(?:/(?!p2p)[!-+\-.0-~]+)+")
"""A direct multiaddr without a peer id, in printable ASCII without commas."""
_WRAPPING: Final = re.compile(r"[\s>\u00ad\u200b]+")
"""Characters that are inserted when a long line is wrapped, or is quoted in an email."""
_IN_TEXT: Final = re.compile(rf"(?i:{COMMUNITY_PREFIX})([\w-]{{1,{COMMUNITY_LINK_MAX}}})", re.ASCII)


@dataclass(frozen=True, slots=True)
class CommunityLink:
    """The contents of a community link.

    Attributes:
        key: the Ed25519 public key of the community node's peer id.
        addresses: its public multiaddrs without the peer id, best first.
        cell: the H3 topic cell of the community's area.
        name: the node's display name.
        others: the community's other nodes. The link has only their keys and addresses.
    """

    key: bytes
    addresses: tuple[str, ...]
    cell: int
    name: str
    others: tuple[CommunityLink, ...] = ()

    @property
    def peer_id(self) -> str:
        return peer_id_of(self.key)

    def multiaddrs(self) -> tuple[str, ...]:
        """Return the addresses in a form that can be dialled, with the peer id."""
        return tuple(f"{address}/p2p/{self.peer_id}" for address in self.addresses)

    def with_others(self, others: Iterable[CommunityLink]) -> CommunityLink:
        """Return a link that names as many of the community's other nodes as fit."""
        link = replace(self, others=())
        for other in others:
            node = CommunityLink(other.key, other.addresses, self.cell, self.name)
            longer = replace(link, others=(*link.others, node))
            is_new = all(node.key != known.key for known in (link, *link.others))
            if is_new and len(longer.text()) <= COMMUNITY_LINK_MAX:
                link = longer
        return link

    def text(self) -> str:
        """Return the link. The caller must check it against `COMMUNITY_LINK_MAX`."""
        addresses: list[Value] = list(self.addresses)
        others: list[Value] = [[other.key, [*other.addresses]] for other in self.others]
        data = encode([self.key, addresses, self.cell, self.name, *([others] if others else [])])
        encoded = base64.urlsafe_b64encode(data + _checksum(data))
        return COMMUNITY_PREFIX + encoded.rstrip(b"=").decode()

    @classmethod
    def parse(cls, link: str) -> Self:
        """Parse a link, ignoring any fields that a later version has appended.

        Raises:
            UsageError: the link is truncated, altered or malformed.
        """
        link = link.strip()
        text = link.removeprefix(COMMUNITY_PREFIX)
        try:
            packed = base64.b64decode(text + "=" * (-len(text) % 4), b"-_", validate=True)
            data, checksum = packed[:-_CHECKSUM_BYTES], packed[-_CHECKSUM_BYTES:]
            is_intact = checksum == _checksum(data) and len(link) <= COMMUNITY_LINK_MAX
            fields = decode(data, COMMUNITY_LINK_MAX) if is_intact else None
        except (ValueError, RemoteError):
            fields = None
        match fields:
            case [bytes(key), list(addresses), int(cell), str(name), *rest] if _is_node(
                key, addresses
            ):
                others = _other_nodes(rest[0] if rest else None, cell, name)
                return cls(key, tuple(map(str, addresses)), cell, name, tuple(others))
        raise UsageError(
            _("This community link is incomplete or damaged."),
            _("Scan its QR code again, or copy the whole link without spaces or line breaks."),
        )


def _is_node(key: bytes, addresses: list[Value]) -> bool:
    return (
        len(key) == KEY_BYTES
        and 1 <= len(addresses) <= COMMUNITY_ADDRESSES_MAX
        and all(isinstance(item, str) and _ADDRESS.fullmatch(item) for item in addresses)
    )


def _other_nodes(nodes: Value, cell: int, name: str) -> Iterator[CommunityLink]:
    for node in nodes if isinstance(nodes, list) else ():
        match node:
            case [bytes(key), list(addresses), *_unknown] if _is_node(key, addresses):
                yield CommunityLink(key, tuple(map(str, addresses)), cell, name)
            case _:
                pass


def community_link_in(text: str) -> str | None:
    """Return the first community link in pasted text, or None if there is none or it is damaged.

    The link may be wrapped over several lines. Its checksum shows where it ends.
    """
    match = _IN_TEXT.search(_WRAPPING.sub("", text))
    data = match[1] if match else ""
    for end in range(1, len(data) + 1):
        with suppress(UsageError):
            CommunityLink.parse(link := COMMUNITY_PREFIX + data[:end])
            return link
    return None


def _checksum(data: bytes) -> bytes:
    return zlib.crc32(data).to_bytes(_CHECKSUM_BYTES, "big")
