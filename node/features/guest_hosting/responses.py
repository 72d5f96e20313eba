"""API response types of the guest hosting feature."""

from __future__ import annotations

from typing import Literal, TypedDict

from passby.node.features.guest_hosting._domain_change import responses as _domain_change

HostingProblemKind = Literal[
    "dns",
    "port_80",
    "port_443",
    "gateway",
    "terms",
    "missing_library",
    "authority",
    "rate_limit",
    "refused",
    "storage",
]
HostingState = Literal["off", "restart_needed", "starting", "local", "ready", "failed"]


class HostingProblem(TypedDict):
    """A reason why guests may be unable to connect, now or after the certificate expires.

    Attributes:
        kind: The cause.
        text: An explanation for the operator, with what to do.
        detail: The original error message, such as the certificate authority's, or "".
        command: A shell command that fixes the problem, or "".
    """

    kind: HostingProblemKind
    text: str
    detail: str
    command: str


class HostingCertificate(TypedDict):
    """The certificate that the node has obtained for its domain.

    Attributes:
        renews_ms, until_ms: When it is due for renewal and when it expires, in Unix milliseconds.
    """

    renews_ms: int
    until_ms: int


class HostingStatus(TypedDict):
    """The status of guest hosting.

    Attributes:
        state: `local` means that there is no HTTPS address, and `failed` that the domain has no
            valid certificate or the server for guests is down. `ready` can still have `problems`.
        url: The HTTPS address for guests, or null if there is no usable one.
        domain: The domain whose certificate the node manages, or null.
        certificate: That domain's certificate, or null if there is none.
        retry_ms: When the node repeats a failed certificate order, in Unix milliseconds, or null.
        problems: The problems that the latest check found.
        http_port, https_port: The local ports to which a router must forward ports 80 and 443.
        open: True if anyone can sign up, and false if people need an invite.
        board: True if the public board is turned on.
        guests: The names of the guests.
        at_risk: The names of those who have no current backup on another node.
        address_change: What a new address that is not in effect yet means for the guests, or null.
        former_addresses: The earlier addresses that point guests to the current one.
    """

    state: HostingState
    url: str | None
    domain: str | None
    certificate: HostingCertificate | None
    retry_ms: int | None
    problems: list[HostingProblem]
    http_port: int
    https_port: int
    open: bool
    board: bool
    guests: list[str]
    at_risk: list[str]
    address_change: _domain_change.AddressChange | None
    former_addresses: list[_domain_change.FormerAddress]


class GuestSignInLink(TypedDict):
    """A link that signs one more browser in as a guest.

    Attributes:
        name: The guest's name.
        link: The link, which works once within ten minutes.
    """

    name: str
    link: str


class RemovedGuest(TypedDict):
    """A guest who has been removed.

    Attributes:
        name: The guest's name.
        left: The folder in which the guest's data is archived, or "" if it was erased.
        erased: True if the data was erased.
    """

    name: str
    left: str
    erased: bool
