"""API routes for this node's community link."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final, Literal, TypedDict

from msgspec import Meta

from passby.node import _community
from passby.node.feature import NodeFeature, route
from passby.node.features.community_node.api import CommunityNodeFeature
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.service import Service
    from passby.protocol.community_link import CommunityLink

_NAME_BYTES_MAX: Final = 60
"""Maximum size of the name in a link, which leaves room for the addresses."""

_Addresses = Annotated[list[Annotated[str, Meta(max_length=300)]], Meta(max_length=16)]


class LinkProblem(TypedDict):
    """A reason why the community link may not work for newcomers.

    Attributes:
        kind: The type of problem.
        text: A description for the operator.
    """

    kind: Literal[
        "closed",
        "no_address",
        "local_address",
        "no_host_name",
        "no_listener",
        "no_trusted_proxy",
        "unreachable",
    ]
    text: str


class OwnCommunityLink(TypedDict):
    """This node's community link.

    Attributes:
        link: The link, or null if the node has no address to put in it.
        name, addresses: The name and the multiaddrs in the link.
        open: True if the community services are on and the node relays for anyone.
        checked: True if the node has dialled the addresses for this response.
        problems: The reasons why the link may not work for newcomers.
    """

    link: str | None
    name: str
    addresses: list[str]
    open: bool
    checked: bool
    problems: list[LinkProblem]


class CommunityLinkFeature(NodeFeature):
    """Provides this node's community link, and the directory of its members."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.community_node.directory import MemberDirectory
        from passby.node.storage._intents import Intents

        self._service, self._node = node, node.participant
        self._open = self._node.part(Intents).action(
            "open community", self._serve_anybody, "community"
        )
        MemberDirectory(
            self._node.network, self._node.peer_identities.of, lambda: node.relay_use().peers
        )
        joining, detected = self._node.joining, self._node.joining.addresses
        # Personal invites need the public addresses too, for example behind a reverse proxy.
        joining.addresses = lambda: list(
            dict.fromkeys([*map(self._with_peer_id, self._configured_addresses()), *detected()])
        )

    @route("GET /v1/street/link")
    async def show(self, *, check: bool = False) -> OwnCommunityLink:
        """Return this node's community link, and the reasons why it may not work.

        Args:
            check: If true, the node also dials each address itself, which can take ten seconds.
        """
        addresses = self._configured_addresses() or await self._detected_addresses()
        link = self._link(addresses)
        while not _fits(link):  # the setting was edited by hand
            link = self._link(link.addresses[:-1])
        link = link.with_others(self._node.part(_community.Community).partner_links)
        is_on = self._service.feature(CommunityNodeFeature).is_on
        is_open = is_on and self._service.settings.relay_for == "anybody"
        problems = self._problems(link.addresses, is_open=is_open)
        if check:
            problems += await self._dial_problems(link.multiaddrs())
        return {
            "link": link.text() if link.addresses else None,
            "name": link.name,
            "addresses": list(link.multiaddrs()),
            "open": is_open,
            "checked": check,
            "problems": problems,
        }

    @route("POST /v1/street/link")
    async def open(self, addresses: _Addresses | None = None) -> OwnCommunityLink:
        """Turn on the community services, and relay for everyone who joins by the link.

        Args:
            addresses: Up to four host names, IP addresses, `https://` URLs or multiaddrs for the
                link. If omitted, they are unchanged. An empty list selects the detected addresses.

        Raises:
            UsageError: an address is invalid, or they do not fit in a link.
        """
        from passby.node.features.community_node.public_address import public_multiaddr

        multiaddrs = None
        if addresses is not None:
            port = self._tcp_port()
            multiaddrs = list(dict.fromkeys(public_multiaddr(text, port) for text in addresses))
            if not _fits(self._link(multiaddrs)):
                raise UsageError(
                    _("These addresses don't fit in a link."),
                    _("Use at most four addresses, and short host names."),
                )
        await self._open(multiaddrs)
        return await self.show()

    async def _serve_anybody(self, multiaddrs: list[str] | None) -> None:
        admin = self._service.admin
        if multiaddrs is not None:
            admin.change("public_addresses", ",".join(multiaddrs) or "none")
        admin.change("relay_for", "anybody")
        await self._service.feature(CommunityNodeFeature).apply(on=True)

    def _link(self, addresses: Sequence[str]) -> CommunityLink:
        from base58 import b58decode

        from passby.geo.cells import topic_cell
        from passby.protocol.community_link import CommunityLink
        from passby.protocol.keys import KEY_BYTES

        node = self._node
        name = node.identity.name.encode()[:_NAME_BYTES_MAX].decode(errors="ignore")
        key = b58decode(node.network.peer_id)[-KEY_BYTES:]
        return CommunityLink(key, tuple(addresses), topic_cell(node.location_privacy.topic), name)

    def _with_peer_id(self, address: str) -> str:
        return f"{address}/p2p/{self._node.network.peer_id}"

    def _configured_addresses(self) -> list[str]:
        from passby.node.features.community_node.public_address import is_dialable

        return list(filter(is_dialable, self._service.settings.public_addresses))

    async def _detected_addresses(self) -> list[str]:
        """Return the node's public IP addresses, including those that its router forwards."""
        from passby.node.features.community_node.public_address import is_dialable, is_local_only

        await self._node.router_ports.answered()
        addresses = (text.rpartition("/p2p/")[0] for text in self._node.addresses())
        return [text for text in addresses if is_dialable(text) and not is_local_only(text)]

    def _tcp_port(self) -> int:
        """Return the port that the router forwards to this node, or else the one it listens on."""
        from passby.node.home.config import PORT

        direct = (text.split("/") for text in self._node.addresses() if "/p2p-circuit" not in text)
        return next((int(parts[4]) for parts in direct if parts[3:4] == ["tcp"]), PORT)

    def _problems(self, addresses: Sequence[str], *, is_open: bool) -> list[LinkProblem]:
        from passby.node.features.community_node.public_address import is_local_only
        from passby.node.network.subnets import ip_in
        from passby.node.network.websocket_address import websocket_address

        problems: list[LinkProblem] = []
        if not addresses:
            text = _(
                "There is no link yet, because this node has no address that people outside your"
                " network can reach. Forward TCP port {port} on your router to this computer, then"
                " set your public host name or IP address.",
                port=self._tcp_port(),
            )
            problems.append({"kind": "no_address", "text": text})
        elif all(map(is_local_only, addresses)):
            text = _("This link only works inside your own network. Set a public address.")
            problems.append({"kind": "local_address", "text": text})
        elif all(map(ip_in, addresses)):
            text = _(
                "This link stops working if your IP address changes. Set a host name before you"
                " print it."
            )
            problems.append({"kind": "no_host_name", "text": text})
        websockets = list(filter(websocket_address, addresses))
        if websockets and not any(map(websocket_address, self._service.settings.listen)):
            text = _(
                "The link has a web address, but this node doesn't accept WebSocket connections."
                " Add {address} to the listen setting, and restart the node.",
                address="/ip4/127.0.0.1/tcp/4412/ws",
            )
            problems.append({"kind": "no_listener", "text": text})
        is_proxied = any(
            parsed.is_tls for parsed in filter(None, map(websocket_address, addresses))
        )
        if is_proxied and not self._service.settings.trusted_proxies:
            text = _(
                "The trusted_proxies setting is empty, so this node can't limit or block visitors"
                " by IP address when they connect through your HTTPS proxy. Add the proxy's IP"
                " address to that setting, and restart the node."
            )
            problems.append({"kind": "no_trusted_proxy", "text": text})
        found = self._node.reachability.found
        if len(websockets) < len(addresses) and found is not None and found.reached is False:
            text = _(
                "Other nodes could not connect to TCP port {port} here. Check your firewall, and"
                " your router if you have one.",
                port=found.port,
            )
            problems.append({"kind": "unreachable", "text": text})
        if addresses and not is_open:
            text = _(
                "Your community isn't open yet. People can join, but they may not be able to send"
                " each other messages or pickup addresses."
            )
            problems.append({"kind": "closed", "text": text})
        return problems

    async def _dial_problems(self, addresses: Sequence[str]) -> list[LinkProblem]:
        import trio

        errors: dict[str, LocalError] = {}

        async def probe(address: str) -> None:
            try:
                await self._node.network.probe(address)
            except LocalError as error:
                errors[address] = error

        async with trio.open_nursery() as nursery:
            for address in addresses:
                nursery.start_soon(probe, address)
        return [
            {"kind": "unreachable", "text": f"{error.message} {_dial_advice(error)}"}
            for address in addresses
            if (error := errors.get(address)) is not None
        ]


def _dial_advice(error: LocalError) -> str:
    """Return advice for the operator after this node failed to dial its own address."""
    from passby.node.network.counts import DialFailure
    from passby.node.network.interface import DialError

    match error.failure if isinstance(error, DialError) else None:
        case DialFailure.REFUSED | DialFailure.TIMEOUT | DialFailure.UNREACHABLE:
            return _("Some routers block this test although the address works from outside.")
        case DialFailure.WRONG_PEER | DialFailure.HANDSHAKE:
            return _("Check that this address and port lead to this node.")
        case DialFailure.CERTIFICATE:
            return _("Check that your proxy's certificate is for this name and has not expired.")
        case _:
            return error.hint


def _fits(link: CommunityLink) -> bool:
    from passby.protocol.community_link import COMMUNITY_ADDRESSES_MAX, COMMUNITY_LINK_MAX

    return len(link.addresses) <= COMMUNITY_ADDRESSES_MAX and len(link.text()) <= COMMUNITY_LINK_MAX
