"""API response types of the tunnel."""

from __future__ import annotations

from typing import Literal, TypedDict

TunnelState = Literal[
    "off", "starting", "ready", "offline", "pending", "refused", "in_use", "unavailable", "failed"
]


class TunnelFront(TypedDict):
    """A community node that can make your node reachable away from home.

    Attributes:
        peer_id: Its peer id.
        name: The name of its community or its operator.
        domain: The domain under which your node gets a host name.
    """

    peer_id: str
    name: str
    domain: str


class TunnelFronts(TypedDict):
    """The community nodes that you can choose.

    Attributes:
        fronts: The connected communities and trusted neighbours that offer a tunnel.
    """

    fronts: list[TunnelFront]


class TunnelStatus(TypedDict):
    """The status of "Use away from home".

    Attributes:
        state: `offline` means that the front is unreachable, `pending` that its operator has yet to
            approve you, `in_use` that another of your devices has the tunnel, `unavailable` that
            the front offers none, and `failed` that there is no valid certificate or the web app is
            turned off.
        front: The chosen community node, or null if the state is `off`.
        host: Your node's host name at the front, or null if the state is `off`.
        url: The base URL for phones and shared links, or null if there is no usable one.
        until_ms: When the certificate expires, in Unix milliseconds, or null if there is none.
        problem: What is wrong and what to do, or "". A failed renewal appears in the state `ready`.
        detail: The certificate authority's own error message, or "".
    """

    state: TunnelState
    front: TunnelFront | None
    host: str | None
    url: str | None
    until_ms: int | None
    problem: str
    detail: str


class TunnelMember(TypedDict):
    """A person who has asked to reach their node through yours.

    Attributes:
        id: The first label of their host name, which they can see too.
        name: Their display name, which they chose themselves.
        state: `approved` is also the default for people whom you have vouched for yourself.
        connected: True if their tunnel is open now.
    """

    id: str
    name: str
    state: Literal["pending", "approved", "refused"]
    connected: bool


class TunnelService(TypedDict):
    """The tunnels that your node offers.

    Attributes:
        on: True if members can use your node as a front.
        domain: The domain that needs a wildcard DNS record, or null if the node manages none.
        members: The connected people, and those whom you have approved or refused.
    """

    on: bool
    domain: str | None
    members: list[TunnelMember]
