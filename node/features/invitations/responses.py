"""API response types of the invitations feature."""

from typing import TypedDict

from passby.node.api.people_types import InviteJson


class InstallerJson(TypedDict):
    """A passby installation package that your node offers for download.

    Attributes:
        name, system: The package's file name, and the system that it can be installed on.
        size, sha256: The package's size in bytes and its SHA-256 hash.
    """

    name: str
    system: str
    size: int
    sha256: str


class RecommendedHost(TypedDict):
    """The community node that your invitations recommend.

    Attributes:
        street: The web address of a community node on which the invited person can use passby in a
            browser, or null.
    """

    street: str | None


class JoinOptions(RecommendedHost):
    """The ways in which an invited person can get passby.

    Attributes:
        packages: The installation packages that your node offers.
    """

    packages: list[InstallerJson]


class InvitationJson(InviteJson, JoinOptions):
    """An invitation for someone who has not installed passby yet.

    Attributes:
        url: The link to share: `page` with `link` as its fragment, or just `link` if there is no
            page. `passby join` accepts both.
        page: The URL of the invitation's web page, or null if others cannot reach your web app.
        takes_guests: True if your node hosts guests at a working HTTPS address, so that `url`
            leads to sign-up.
        message: A ready-made text to send to the invited person.
    """

    url: str
    page: str | None
    takes_guests: bool
    message: str


class ValidInvitation(JoinOptions):
    """An invitation that can still be used.

    Attributes:
        link, name: The invite link and the inviter's name.
    """

    link: str
    name: str


class ExpiredInvitation(TypedDict):
    """An invitation that is used, expired or unknown.

    Attributes:
        link: Always null.
    """

    link: None
