"""The responses of the routes for settings, places, devices and browser sessions."""

from typing import Literal, TypedDict

from passby.node.api.ledger_types import HeadRef
from passby.node.api.trade_types import TradeJson
from passby.node.parsing.listing_types import SideName


class NamedPlace(TypedDict):
    """A place with a name.

    Attributes:
        name: The place's name.
        latitude, longitude: Its coordinates in degrees.
    """

    name: str
    latitude: float
    longitude: float


class PlaceMatch(NamedPlace):
    """A result of a place search.

    Attributes:
        label: The name with its state and country, such as `Richmond, Virginia, United States`.
        cell: The place's H3 cell.
        note: A remark if the place matches the search only approximately. It is usually empty.
    """

    label: str
    cell: str
    note: str


class PlaceMatches(TypedDict):
    """The results of a place search.

    Attributes:
        places: The matching places, most likely first.
    """

    places: list[PlaceMatch]


class SettingJson(TypedDict):
    """One of the node's settings.

    Attributes:
        key: The name of the setting.
        value: The value, in the form in which you would type it on the command line.
        meaning: A description of the setting.
    """

    key: str
    value: str
    meaning: str


class SettingList(TypedDict):
    """The node's settings.

    Attributes:
        settings: One element per setting.
    """

    settings: list[SettingJson]


class DeviceJson(TypedDict):
    """One of your devices. Each installation of passby is one device.

    Attributes:
        device: The device's public key.
        name: The device's name, or null if this node does not know it.
        here: True if this is the device that is answering the request.
        entries: The number of entries in the device's chain.
        sealed_at: If the device is revoked, the sequence number of its last valid entry.
        frozen_from: If the device's chain is proven to break a protocol rule, for example by a
            fork, the sequence number of its first invalid entry.
    """

    device: str
    name: str | None
    here: bool
    entries: int
    sealed_at: int | None
    frozen_from: int | None


class DeviceList(TypedDict):
    """Your devices.

    Attributes:
        devices: This device, followed by the others that this node knows about.
    """

    devices: list[DeviceJson]


class DeviceListing(TypedDict):
    """An open listing that another of your devices published.

    Attributes:
        id: The listing's id.
        name: The listing's name, or null if its payload is not stored.
        side: Whether the listing is an offer or a request.
        amount: The quantity that is still available, or null for a request.
        unit: The unit of `amount`, or null if the listing's payload is not stored.
        paused: True if the listing is paused.
    """

    id: str
    name: str | None
    side: SideName
    amount: int | None
    unit: str | None
    paused: bool


class MovedListing(DeviceListing):
    """A listing that this device has taken over.

    Attributes:
        entry: The id of the ledger entry in which this device republished the listing.
    """

    entry: str


class DeviceActivity(TypedDict):
    """The open listings and trades of another of your devices.

    Attributes:
        device: The device's public key.
        sealed: True if the device is revoked.
        entries: The number of entries in the device's chain.
        newest: True if your node has synced with a peer, and no peer has a newer entry by the
            device.
        lots: The device's open listings.
        trades: The device's trades that are proposed, reserved or confirmed.
    """

    device: str
    sealed: bool
    entries: int
    newest: bool
    lots: list[DeviceListing]
    trades: list[TradeJson]


class TradeRenewal(TypedDict):
    """The outcome of a takeover for one trade.

    Attributes:
        id: The trade's id.
        asked: True if the node has asked the other party to agree to the same trade again, this
            time with this device.
        why: The reason why the node did not ask, or null.
    """

    id: str
    asked: bool
    why: str | None


class Takeover(TypedDict):
    """The result of taking over from a revoked device.

    Attributes:
        device: The revoked device's public key.
        lots: The listings that this device has taken over.
        trades: The revoked device's unfinished trades.
    """

    device: str
    lots: list[MovedListing]
    trades: list[TradeRenewal]


class UnlockedDevice(TypedDict):
    """A device that can sign ledger entries again.

    Attributes:
        device: The device's public key.
        head: The newest entry in its chain.
    """

    device: str
    head: HeadRef


class RecoveryPhraseStatus(TypedDict):
    """Whether the node still stores your recovery phrase.

    Attributes:
        kept: True if the node stores the phrase.
        asked: The positions, counted from 1, of the two words to send to `POST /v1/words`. Empty if
            the phrase is not stored.
    """

    kept: bool
    asked: list[int]


class RecoveryPhraseJson(TypedDict):
    """Your recovery phrase.

    Attributes:
        words: The 24 words, or an empty list if you sent `written`.
    """

    words: list[str]


class BrowserSessionJson(TypedDict):
    """A browser that is signed in to the web app. The API calls its session token a pass.

    Attributes:
        id: The session's id.
        name: The browser's label.
        scope: Its permissions: `whole` (full access), `away` (all but keys, backups, devices and
            settings), `door` (browsing, messages and handover codes) or `look` (browsing only).
        given_ms: When the node issued the session token.
    """

    id: str
    name: str
    scope: Literal["whole", "door", "look", "away"]
    given_ms: int


class BrowserSessionList(TypedDict):
    """The signed-in browsers and the addresses of the web app.

    Attributes:
        passes: One element per session token.
        address: The host and port of the web app on this machine, or null if it is not served.
        home_address: Its host and port on the local network, or null if it is not served there.
        home_link: Its base URL on the local network, or null if it is not served there.
    """

    passes: list[BrowserSessionJson]
    address: str | None
    home_address: str | None
    home_link: str | None


class SignInLink(TypedDict):
    """A link that signs a browser in to the web app.

    Attributes:
        link: The URL.
    """

    link: str
