"""API routes for the communities that the user has joined. The `bootstrap` setting stores them."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Annotated, Final, TypedDict

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.trust._join_hooks import Joined
    from passby.protocol.community_link import CommunityLink

_WELCOME_MS: Final = 10 * 60 * 1000
"""Milliseconds after joining a community for which the web app confirms it."""

_LEFT_MAX: Final = 64
"""Maximum number of communities that are remembered as left. The oldest is forgotten first."""

log = logging.getLogger(__name__)


class JoinedCommunity(TypedDict):
    """A community that you have joined by its link.

    Attributes:
        peer_id: The peer id of the community node.
        name: The name in the link, which is not authenticated.
        connected: True if your node is connected to the community node.
    """

    peer_id: str
    name: str
    connected: bool


class _JoinedCommunities(TypedDict):
    """The communities that you have joined.

    Attributes:
        communities: The communities whose links are saved.
    """

    communities: list[JoinedCommunity]


class MembershipFeature(NodeFeature):
    """Keeps the node in the communities that it joins, until the user leaves them."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.community_node.membership import Membership
        from passby.node.home.atomic_files import PrivateFile
        from passby.node.storage._intents import Intents
        from passby.node.trust._join_hooks import JoinHooks

        self._service, self._node = node, node.participant
        self._membership = Membership(
            self._node, _save=lambda link: self._replace_links(link.peer_id, link.text())
        )
        self._leave = self._node.part(Intents).action("leave community", self._end_membership)
        self._newest: tuple[CommunityLink, int] | None = None
        """The community that the user joined last, and when in Unix milliseconds."""
        self._left: set[str] = set()
        """The communities that were left since startup, whose first dial may still be pending."""
        self._left_file = PrivateFile[tuple[str, ...]](
            node.home / "left-communities.json", tuple[str, ...], ()
        )
        self._node.network.gate.avoided = frozenset(self._left_file.read())
        node.tasks["community membership"] = self._membership.run
        self._node.joining.on_community(self._on_joined)
        self._node.part(JoinHooks).on_joined(self._leave_replaced)

    def _replaced_by(self, peer_id: str) -> list[str]:
        """Return the saved nodes whose links name `peer_id` as another node of their community."""
        return [
            link.peer_id
            for link in filter(None, map(_link_in, self._service.config().bootstrap))
            if link.peer_id != peer_id and any(other.peer_id == peer_id for other in link.others)
        ]

    async def _leave_replaced(self, joined: Joined) -> None:
        """Use only one node of a community. This also moves the mailbox to the new one."""
        try:
            saved = {community["peer_id"] for community in (await self.every())["communities"]}
            if joined.is_community and joined.peer in saved:
                for peer_id in self._replaced_by(joined.peer):
                    self._replace_links(peer_id)
                    await self._membership.remove(peer_id)
        except LocalError as error:
            log.warning("could not move to another node of the community: %s", error)

    def _on_joined(self, link: CommunityLink, is_requested: bool) -> None:  # noqa: FBT001 - callback
        """Store the link in the `bootstrap` setting, in place of older ones of the same node.

        Raises:
            LocalError: the user asked to join, and the link could not be saved.
        """
        if not is_requested and any(node.peer_id in self._left for node in (link, *link.others)):
            return
        self._left.difference_update(node.peer_id for node in (link, *link.others))
        self._membership.add(link)
        log.info("joined a community; no vouch was made", extra={"peer": link.peer_id})
        try:
            self._set_avoided(link.peer_id, is_avoided=False)
            is_new = link.text() not in self._service.config().bootstrap
            if is_new:
                self._replace_links(link.peer_id, link.text())
        except LocalError as error:
            log.warning("could not save the community link for the next start: %s", error)
            if is_requested:
                message = _(
                    "You joined {name} only until your node restarts, because the link could not"
                    " be saved.",
                    name=link.name,
                )
                raise LocalError(f"{message} {error.message}", error.hint) from error
        else:
            if is_requested or (is_new and not self._replaced_by(link.peer_id)):
                self._newest = link, self._node.clock()

    def _set_avoided(self, peer_id: str, *, is_avoided: bool) -> None:
        """Stop or resume automatic dials of a community node, also after a restart."""
        saved = self._left_file.read()
        others = tuple(peer for peer in saved if peer != peer_id)
        left = (*others, peer_id)[-_LEFT_MAX:] if is_avoided else others
        self._node.network.gate.avoided = frozenset(left)
        if left != saved:
            self._left_file.write(left)

    def _replace_links(self, peer_id: str, *links: str) -> None:
        from passby.node.home.config import BOOTSTRAP_MAX

        others = [
            entry
            for entry in self._service.config().bootstrap
            if (link := _link_in(entry)) is None or link.peer_id != peer_id
        ]
        if len(others) + len(links) > BOOTSTRAP_MAX:
            raise LocalError(
                _("The bootstrap setting is full: it has {number} entries.", number=len(others)),
                _("Remove an entry from `bootstrap` in config.toml, and join again."),
            )
        self._service.admin.change("bootstrap", ",".join([*others, *links]) or "none")

    def just_joined(self) -> CommunityLink | None:
        """Return the community that the user has joined in the last few minutes, if any."""
        if self._newest is None:
            return None
        link, joined_ms = self._newest
        is_recent = self._node.clock() - joined_ms <= _WELCOME_MS
        return link if is_recent and link.peer_id not in self._left else None

    @route("GET /v1/communities")
    async def every(self) -> _JoinedCommunities:
        """List the communities whose links are saved."""
        links = filter(None, map(_link_in, self._service.config().bootstrap))
        names = {link.peer_id: link.name for link in links}
        connected = self._node.network.connected_since()
        return {
            "communities": [
                {"peer_id": peer_id, "name": name, "connected": peer_id in connected}
                for peer_id, name in names.items()
            ]
        }

    @route("POST /v1/communities/leave")
    async def leave(self, peer_id: Annotated[str, Meta(max_length=64)]) -> JoinedCommunity:
        """Forget a community's link, and end this node's directory listing and relay reservation.

        The node no longer dials the community node by itself, until you join again.

        Args:
            peer_id: The peer id of the community node.

        Raises:
            RefusedError: no saved link has this peer id.
        """
        for community in (await self.every())["communities"]:
            if community["peer_id"] == peer_id:
                await self._leave(peer_id)
                return community | {"connected": False}
        raise RefusedError(_("You haven't joined this community."))

    async def _end_membership(self, peer_id: str) -> None:
        before = set(self._service.config().bootstrap)
        self._set_avoided(peer_id, is_avoided=True)
        self._replace_links(peer_id)
        self._node.joining.abandoned |= before - set(self._service.config().bootstrap)
        self._left.add(peer_id)
        await self._membership.remove(peer_id)


def _link_in(entry: str) -> CommunityLink | None:
    """Parse a `bootstrap` entry if it is an intact community link."""
    from passby.protocol.community_link import CommunityLink

    try:
        return CommunityLink.parse(entry)
    except UsageError:
        return None
