"""Invite links: the data that a neighbour needs to join, as one line of text or a QR code.

The module also encodes device revocations as links.
"""

from __future__ import annotations

import base64
import binascii
import re
from dataclasses import dataclass
from typing import Final, Self

from passby.node.trust.limits import INVITE_ADDRESSES_MAX
from passby.protocol.codec import Value, decode, encode
from passby.protocol.community_link import COMMUNITY_PREFIX, CommunityLink, community_link_in
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES
from passby.protocol.root_statements import Revocation, parse_statement

INVITE_MAX: Final = 2048
"""Maximum size in bytes of an invite before base64: enough for addresses, name and token."""

SCHEME: Final = "passby://join/"
TOKEN_BYTES: Final = 16
_IN_TEXT: Final = re.compile(rf"(?i:{SCHEME})([\w-]+)", re.ASCII)


@dataclass(frozen=True, slots=True)
class Invite:
    """An invite: the inviter's addresses, topic cell and name, and optionally its key and a token.

    The link is `passby://join/` followed by the unpadded base64url encoding of the canonical
    msgpack array `[[multiaddr, ...], cell, name, author, token]`. Without `author` and `token`, the
    invite lets a node connect but leads to no vouches.

    A community link is parsed as such an invite too, with its contents in `community`.
    """

    addresses: tuple[str, ...]
    cell: str
    name: str
    author: bytes | None = None
    token: bytes | None = None
    community: CommunityLink | None = None

    @staticmethod
    def is_link(text: str) -> bool:
        return _without_page(text).startswith(SCHEME)

    @staticmethod
    def link_in(text: str) -> str:
        """Extract the first invite link from a pasted message, or return the stripped text."""
        link_match = _IN_TEXT.search(text)
        link = SCHEME + link_match[1] if link_match else text.strip()
        is_personal = link_match is not None and not link_match[1].startswith("c")
        return link if is_personal else community_link_in(text) or link

    def link(self) -> str:
        if self.community is not None:
            return self.community.text()
        addresses: list[Value] = list(self.addresses[:INVITE_ADDRESSES_MAX])
        credentials = [] if self.author is None or self.token is None else [self.author, self.token]
        packed = encode([addresses, self.cell, self.name, *credentials])
        return SCHEME + base64.urlsafe_b64encode(packed).rstrip(b"=").decode()

    @classmethod
    def parse(cls, link: str) -> Self:
        link = _without_page(link)
        if link.startswith(COMMUNITY_PREFIX):
            community = CommunityLink.parse(link)
            cell = f"{community.cell:x}"
            return cls(community.multiaddrs(), cell, community.name, community=community)
        text = link.strip().removeprefix(SCHEME)
        try:
            packed = base64.b64decode(text + "=" * (-len(text) % 4), b"-_", validate=True)
            value = decode(packed, INVITE_MAX)
        except (binascii.Error, ValueError, RemoteError):
            raise _unreadable() from None
        match value:
            case [list(addresses), str(cell), str(name), *credentials] if len(
                addresses
            ) <= INVITE_ADDRESSES_MAX and all(isinstance(address, str) for address in addresses):
                multiaddrs = tuple(str(address) for address in addresses)
            case _:
                raise _unreadable()
        match credentials:
            case []:
                return cls(multiaddrs, cell, name)
            case [bytes(author), bytes(token)] if (
                len(author) == KEY_BYTES and len(token) == TOKEN_BYTES
            ):
                return cls(multiaddrs, cell, name, author, token)
            case _:
                raise _unreadable()


def _without_page(text: str) -> str:
    """Return the invite in the fragment of an invitation page's URL, or else the stripped text."""
    return re.sub(rf"^https?://[^#\s]+#(?={SCHEME})", "", text.strip())


def _unreadable() -> UsageError:
    return UsageError(
        "This invite link is incomplete or invalid.", "Copy the whole link, starting with passby://"
    )


# A revocation as a link or QR code. It can be given directly to any node, even if peers withhold
# it.

SEAL_SCHEME: Final = "passby://seal/"
_LINK: Final = re.compile(re.escape(SEAL_SCHEME) + r"([\w-]{1,1000})", re.ASCII)


def seal_link(seal: Revocation) -> str:
    """Encode a device revocation as a `passby://seal/` link."""
    return SEAL_SCHEME + base64.urlsafe_b64encode(seal.raw).decode().rstrip("=")


def shown_seal(text: str) -> Revocation:
    """Parse the first `passby://seal/` link in `text` and return its revocation.

    Raises:
        UsageError: the text contains no valid revocation link.
    """
    if (link_match := _LINK.search(text)) is not None:
        try:
            raw = base64.urlsafe_b64decode(link_match[1] + "=" * (-len(link_match[1]) % 4))
            statement = parse_statement(raw)
        except (binascii.Error, ValueError, RemoteError):
            statement = None
        if isinstance(statement, Revocation):
            return statement
    raise UsageError(
        _("This isn't a valid link for removing a device."),
        _("Copy the whole link, starting with {scheme}", scheme=SEAL_SCHEME),
    )
