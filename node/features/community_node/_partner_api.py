"""API routes for the other nodes of this node's community."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Literal, TypedDict

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.community_node.api import CommunityNodeFeature
from passby.node.features.community_node.link_api import CommunityLinkFeature
from passby.node.features.mailbox.api import MailboxFeature
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.protocol._community_messages import GetLink, ListBackups
    from passby.protocol.community_link import CommunityLink


class PartnerNode(TypedDict):
    """Another node of the community.

    Attributes:
        peer_id, name: Its peer id and display name.
        state: `waiting` means that it has not added this node, or has not answered yet.
        url: The web address for its guests, or null if it hosts none.
        guests: The number of its guests.
    """

    peer_id: str
    name: str
    state: Literal["online", "offline", "waiting"]
    url: str | None
    guests: int


class PartnerNodes(TypedDict):
    """The nodes that run a community together with this one.

    Attributes:
        nodes: The other nodes.
    """

    nodes: list[PartnerNode]


class PartnersFeature(NodeFeature):
    """Runs one community together with other nodes."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.community_node._mail_copies import MailCopies
        from passby.node.features.community_node._partner_users import PartnerUsers
        from passby.node.features.community_node._partners import Partners
        from passby.node.features.community_node._roster import Roster
        from passby.node.features.community_node._rpc import Server
        from passby.protocol._community_messages import GetLink, ListBackups

        self._service, self._node = node, node.participant
        self._link = node.feature(CommunityLinkFeature)
        self.server = server = Server(self._node)
        self._roster = Roster(node.home, self._node.network.peer_id)
        users = PartnerUsers(self._node, node.home, server, self._roster)
        self.partners = Partners(self._node, server, self._roster, users, self._describe)
        self.mail_store = store = node.feature(MailboxFeature).server.room
        self.mail = MailCopies(self._node, store, server, self.partners)
        server.handle(GetLink, "anyone", self._serve_link)
        server.handle(ListBackups, "partner", self._serve_backups)
        node.tasks["community nodes"] = self.partners.run
        node.tasks["mail copies"] = self.mail.run
        self._register_check()

    async def _describe(self) -> tuple[str, str]:
        from passby.node.home.guest_address import usable_guests_origin
        from passby.node.home.tls_certificate import guests_origin

        config = self._service.settings
        origin = usable_guests_origin(self._service.home, config) or ""
        if guests_origin(config) is None and config.guests.startswith("127.0.0.1:"):
            origin = f"http://{config.guests}"
        link = (await self._link.show())["link"]
        return _first_node(link).text() if link else "", origin

    async def _serve_link(self, _peer: str, _request: GetLink) -> str | None:
        is_on = self._service.feature(CommunityNodeFeature).is_on
        return (await self._link.show())["link"] if is_on else None

    async def _serve_backups(self, peer: str, _request: ListBackups) -> dict[bytes, int]:
        store, guests = self._service.others_backups, self.partners.users.of(peer).guests
        backups = filter(None, (store.of_device(device) for device, _root in guests))
        return {backup.device: backup.made_at_ms for backup in backups}

    @route("GET /v1/street/nodes")
    async def show(self) -> PartnerNodes:
        """List the other nodes of this node's community."""
        return {"nodes": self._nodes()}

    def _nodes(self) -> list[PartnerNode]:
        online = self.partners.online()
        return [
            {
                "peer_id": peer,
                "name": node.link.name,
                "state": "online" if peer in online else "offline" if node.is_mutual else "waiting",
                "url": node.origin or None,
                "guests": len(self.partners.users.of(peer).guests),
            }
            for peer, node in self._roster.listed().items()
        ]

    @route("POST /v1/street/nodes")
    async def add(self, link: Annotated[str, Meta(max_length=2000)]) -> PartnerNodes:
        """Run one community with another node, once its operator has added this node too.

        This turns on the community services. Each side's existing nodes are included.

        Args:
            link: The other node's community link.

        Raises:
            UsageError: the link is invalid, or is this node's own.
            RefusedError: this node has no public address, or the community has eight nodes.
        """
        other = _first_node(link)
        if other.peer_id == self._node.network.peer_id:
            raise UsageError(
                _("This is your own community link."),
                _("Use the link that `passby community link` prints on the other node."),
            )
        if (own := await self._link.show())["link"] is None:
            hint = _("Set it with: {command}", command="passby community open HOST")
            raise RefusedError(own["problems"][0]["text"], hint)
        if not (services := self._service.feature(CommunityNodeFeature)).is_on:
            await services.apply(on=True)
        self._roster.add(other, self._node.clock())
        await self.partners.greet(other.peer_id)
        return await self._changed()

    @route("POST /v1/street/nodes/remove")
    async def remove(self, peer_id: Annotated[str, Meta(max_length=64)]) -> PartnerNodes:
        """Remove a node from the community, on all of its nodes.

        Its guests' backups are retained, and they can still move here.

        Args:
            peer_id: The node's peer id. With this node's own, it leaves and the others remain.

        Raises:
            RefusedError: the community has no such node.
        """
        if peer_id == self._node.network.peer_id:
            self._roster.clear()
        elif peer_id in self._roster.listed():
            self._roster.remove(peer_id, self._node.clock())
        else:
            raise RefusedError(_("Your community has no such node."))
        return await self._changed()

    async def _changed(self) -> PartnerNodes:
        self.partners.users.apply()
        self.partners.wake()
        self._register_check()
        return await self.show()

    def _register_check(self) -> None:
        self._service.health.checks.pop("community", None)
        if self._roster.listed():
            self._service.health.checks["community"] = self._check

    def _check(self) -> tuple[bool, str, str]:
        if missing := [node["name"] for node in self._nodes() if node["state"] != "online"]:
            detail = _("no contact with {names}", names=", ".join(missing))
            return False, detail, "`passby community nodes`"
        if full := [
            node["name"] for node in self._nodes() if self.mail.is_failing(node["peer_id"])
        ]:
            detail = _("mail cannot be copied to {names}", names=", ".join(full))
            return False, detail, _("Run `passby doctor` there, and check the free disk space.")
        return True, _("all nodes are online"), ""


def _first_node(text: str) -> CommunityLink:
    """Parse a pasted link, without the further nodes that it names."""
    from passby.protocol.community_link import CommunityLink, community_link_in

    return replace(CommunityLink.parse(community_link_in(text) or text), others=())
