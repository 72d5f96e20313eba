"""The JSON responses of the live position API."""

from typing import TypedDict

from passby.node.features.routes.responses import PickupJson


class PositionJson(TypedDict):
    """Your live position.

    Attributes:
        latitude, longitude: The coordinates in degrees.
        at_ms, expires_ms: When the position was measured, and when the node forgets it.
        heading_deg, speed_km_h: The direction, clockwise from north, and the speed. Both are null
            while you stand still.
    """

    latitude: float
    longitude: float
    at_ms: int
    expires_ms: int
    heading_deg: float | None
    speed_km_h: float | None


class LiveJson(TypedDict):
    """Your position, and the wanted offers ahead of it or near it.

    Attributes:
        position: Your position, or null if the node has none.
        pickups: The offers that match a saved search or an open request, soonest first.
    """

    position: PositionJson | None
    pickups: list[PickupJson]


class TokenJson(TypedDict):
    """A position token, without its secret.

    Attributes:
        id, name, created_ms: The token's id, name and time of creation.
        last_used_ms: When the token last sent a position, or null if it has not since the node
            started.
        last_result: Null, `accepted`, or why that position was ignored: `old`, `future`,
            `imprecise` or `encrypted`.
    """

    id: str
    name: str
    created_ms: int
    last_used_ms: int | None
    last_result: str | None


class TokenListJson(TypedDict):
    """Your position tokens.

    Attributes:
        tokens: The tokens, oldest first.
    """

    tokens: list[TokenJson]


class NewTokenJson(TypedDict):
    """A new position token, with the settings for OwnTracks.

    Attributes:
        id, name: The token's id and name.
        url: The URL of the OwnTracks endpoint, or null if the web app is off. It is a loopback URL,
            which no phone can reach, unless HTTPS is set up.
        username, password: The credentials for OwnTracks. The password cannot be retrieved later.
    """

    id: str
    name: str
    url: str | None
    username: str
    password: str
