"""Invitations for people who do not have passby yet and do not use a terminal.

An invitation links to a web page if the node already serves browsers, either for guests or on the
LAN. No port is opened just for invitations. `packages/` in the data directory has the installers
that the page offers, and `street-host.json` the sign-up URL of a neighbour who hosts guests.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Annotated, Final

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json

_ORIGIN: Final = re.compile(r"(?:https://)?([a-z0-9-]+(?:\.[a-z0-9-]+)+(?::[0-9]{1,5})?)(?:/\S*)?")


class InvitationsFeature(NodeFeature):
    """Creates invites that open in a browser, and looks them up when their page is visited."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.invitations.installer_packages import Packages
        from passby.node.home.atomic_files import PrivateFile

        self._node = node
        self.packages = Packages(node.home / "packages")
        self._guest_host_file = PrivateFile[str](node.home / "street-host.json", str, "")

    @route("GET /v1/invitation")
    async def new(self) -> Json:
        """Create a personal invite, with the URL of its page and a message to send with it.

        `page` is null if the node has no web address that other devices can reach.
        """
        from passby.node.home.tls_certificate import guests_origin
        from passby.node.trust.invite_link import Invite

        node = self._node
        invitation = await node.people.new_invite()
        token = Invite.parse(invitation["link"]).token
        assert token is not None
        # The guest gateway forwards to the local web UI, so both must be enabled.
        guest_origin = guests_origin(node.config()) if node.config().guests != "off" else None
        guest_origin = guest_origin if node.passes.address else None
        origin = guest_origin or node.passes.origin_outside()
        key = node.participant.joining.page_key(token)
        invitation |= {
            "page": origin and f"{origin}/hello/{node.participant.chains.author.hex()[:8]}/{key}",
            "takes_guests": guest_origin is not None,
            **await self._join_options(),
        }
        return invitation | {"message": _invitation_text(invitation)}

    @route("GET /v1/invitation/{id}")
    async def opened(self, id: str) -> Json:
        """Return the invite whose page URL ends in `id`. `link` is null if used or expired."""
        node = self._node.participant
        invite = node.joining.invite_by(id, node.location_privacy.topic, node.identity.name)
        if invite is None:
            return {"link": None}
        return {"link": invite.link(), "name": invite.name, **await self._join_options()}

    @route("POST /v1/invitation/street")
    def name_street(self, address: Annotated[str, Meta(max_length=300)] = "") -> Json:
        """Set the address of the guest-hosting node to which invitations refer newcomers.

        An empty address clears it.
        """
        normalised = address.strip().lower()
        parsed = _ORIGIN.fullmatch(normalised)
        if normalised and parsed is None:
            raise UsageError(
                _("Guests need an address that begins with https."),
                _("Write it like this: https://elm-street.example"),
            )
        self._guest_host_file.write(f"https://{parsed[1]}/come" if parsed else "")
        return {"street": self._guest_host_file.read() or None}

    async def _join_options(self) -> Json:
        packages = [package._asdict() for package in await self.packages.handed_out()]
        return {"street": self._guest_host_file.read() or None, "packages": packages}


def _invitation_text(invitation: Json) -> str:
    """Return the text to send with an invite, written for someone who does not know passby."""
    lines = [_("We have a market in our street, passby: we lend, give and sell each other things.")]
    if invitation["page"]:
        # Browsers never send the fragment to the server, and any passby version finds its link
        # there.
        lines += [_("Have a look, and come in:"), f"{invitation['page']}#{invitation['link']}"]
    else:
        if invitation["street"]:
            lines += [_("Begin in your browser, with nothing to install:"), invitation["street"]]
        lines += [
            _("For your own computer I give you passby itself."),
            _("Then paste this under “I have a link from a neighbour”:"),
            invitation["link"],
        ]
    lines += [
        _("The checksum (SHA-256) of {name}: {sha256}", **package)
        for package in invitation["packages"]
    ]
    return "\n".join(lines)
