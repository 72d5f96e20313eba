"""Invitations for people who do not have passby yet and do not use a terminal.

An invitation links to a web page if the node already serves browsers, either for guests or on the
LAN. No port is opened just for invitations. `packages/` in the data directory has the installers
that the page offers, and the collection `street-host` the sign-up URL of a guest host.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Annotated, Final

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.invitations.responses import (
    ExpiredInvitation,
    InstallerJson,
    InvitationJson,
    JoinOptions,
    RecommendedHost,
    ValidInvitation,
)
from passby.node.home.guest_address import usable_guests_origin
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service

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
    async def new(self) -> InvitationJson:
        """Create an invitation for someone who has not installed passby yet."""
        from passby.node.trust.invite_link import Invite

        node = self._node
        invite = await node.people.new_invite()
        token = Invite.parse(invite["link"]).token
        assert token is not None
        # The guest gateway forwards to the local web UI, so both must be enabled.
        guest_origin = usable_guests_origin(node.home, node.config())
        guest_origin = guest_origin if node.passes.address else None
        origin = guest_origin or node.passes.origin_outside()
        key = node.participant.joining.page_key(token)
        page = origin and f"{origin}/hello/{node.participant.chains.author.hex()[:8]}/{key}"
        options = await self._join_options()
        # Browsers never send the fragment to the server, and `passby join` finds its link there.
        url = f"{page}#{invite['link']}" if page else invite["link"]
        return {
            **invite,
            "url": url,
            "page": page,
            "takes_guests": guest_origin is not None,
            **options,
            "message": _invitation_text(url, options, takes_guests=guest_origin is not None),
        }

    @route("GET /v1/invitation/{id}")
    async def opened(self, id: str) -> ValidInvitation | ExpiredInvitation:
        """Look up an invitation.

        Args:
            id: The last part of the URL that `GET /v1/invitation` returned in `page`.
        """
        node = self._node.participant
        invite = node.joining.invite_by(id, node.location_privacy.topic, node.identity.name)
        if invite is None:
            return {"link": None}
        options = await self._join_options()
        valid: ValidInvitation = {"link": invite.link(), "name": invite.name, **options}
        return valid

    @route("POST /v1/invitation/street")
    def name_street(self, address: Annotated[str, Meta(max_length=300)] = "") -> RecommendedHost:
        """Choose which community node your invitations recommend.

        An invited person who does not want to install passby can get an account on that node.

        Args:
            address: The HTTPS address of a community node that hosts guests. Omit it to clear the
                setting.
        """
        normalised = address.strip().lower()
        parsed = _ORIGIN.fullmatch(normalised)
        if normalised and parsed is None:
            raise UsageError(
                _("Enter an address that starts with https://."),
                _("Example: https://elm-street.example"),
            )
        self._guest_host_file.write(f"https://{parsed[1]}/come" if parsed else "")
        return {"street": self._guest_host_file.read() or None}

    async def _join_options(self) -> JoinOptions:
        packages: list[InstallerJson] = [
            {"name": name, "system": system, "size": size, "sha256": sha256}
            for name, system, size, sha256 in await self.packages.handed_out()
        ]
        return {"street": self._guest_host_file.read() or None, "packages": packages}


def _invitation_text(url: str, options: JoinOptions, *, takes_guests: bool) -> str:
    """Return the text to send with an invite, written for someone who does not know passby."""
    lines = [
        _(
            "Our neighbourhood uses passby, a local marketplace for lending, giving away"
            " and selling things."
        )
    ]
    if takes_guests:
        lines += [_("Take a look and join us:"), url]
    else:
        if options["street"]:
            lines += [_("Get started in your browser, with nothing to install:"), options["street"]]
        if url.startswith("https:"):
            lines += [_("See my listings, and how to install passby on your computer:"), url]
        elif url.startswith("http:"):
            lines += [_("On my Wi-Fi, this link shows my listings and how to install passby:"), url]
        else:
            lines += [
                _("To use it on your own computer, I can send you the passby installer."),
                _("Then paste this invite link into passby:"),
                url,
            ]
    lines += [
        _("SHA-256 checksum of {name}: {sha256}", **package) for package in options["packages"]
    ]
    return "\n".join(lines)
