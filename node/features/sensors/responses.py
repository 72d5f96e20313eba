"""Response types of the API for sensors and inventory rules."""

from typing import Annotated, Literal, TypedDict

from passby.node.parsing.json_value import SchemaOf
from passby.node.parsing.listing_types import ListingJson


class SensorJson(TypedDict):
    """A sensor whose readings your node stores, such as a thermometer or a level gauge.

    Attributes:
        id: The sensor's id on your node.
        sensor, title: The name under which the source reports the sensor, and the name to display.
        quantity: What the sensor measures, such as `level`, `temperature` or `distance`.
        unit: The unit of the readings.
        value, at_ms: The latest reading and its time, or null if there is none.
        is_stale: True if the latest reading is too old to count as current.
        doubt: Why the node rejected the latest reading, or null if it was accepted.
        thing, thing_name: The id and name of the item that the sensor measures, or null.
        held_back: Why a rule for that item is being held back although its conditions appear to be
            met, or an empty string.
    """

    id: str
    sensor: str
    title: str
    quantity: str
    unit: str
    value: float | None
    at_ms: int | None
    is_stale: bool
    doubt: str | None
    thing: str | None
    thing_name: str | None
    held_back: str


class ReadingBucketJson(TypedDict):
    """A summary of a sensor's readings over one minute, hour or day.

    Attributes:
        at_ms: The start of the interval.
        low, high, mean, last: The minimum, maximum, mean and last reading in the interval.
    """

    at_ms: int
    low: float
    high: float
    mean: float
    last: float


class SensorSeriesJson(SensorJson):
    """A sensor with its past readings.

    Attributes:
        series: The readings, oldest first.
    """

    series: list[ReadingBucketJson]


class DiscoveredSensorJson(TypedDict):
    """A sensor that the node has seen at a source, but whose readings it does not store.

    Attributes:
        sensor, name: The name under which the source reports the sensor, and the name to display.
        device: The hardware device that contains the sensor, or an empty string.
        quantity, unit: What the sensor measures and in which unit. They are empty if unknown.
        value: The latest value, or null.
        own_id: An identifier that stays the same if the sensor is renamed, or an empty string.
    """

    sensor: str
    name: str
    device: str
    quantity: str
    unit: str
    value: float | None
    own_id: str


class SourceAddressJson(TypedDict):
    """The identity of a source of sensor readings.

    Attributes:
        id: The source's id.
        address: The source's address, without its password.
    """

    id: str
    address: str


class SensorSourceJson(SourceAddressJson):
    """A source of sensor readings, such as an MQTT broker or a file.

    Attributes:
        shows_things: True if the node publishes your inventory to Home Assistant through this
            broker.
        fault: Why the source cannot be read, or null while it works.
    """

    shows_things: bool
    fault: str | None


class SensorListJson(TypedDict):
    """Your sensors and their sources.

    Attributes:
        sensors: The sensors whose readings the node stores.
        found: Up to 200 sensors that you could add, newest first.
        sources: The configured sources.
    """

    sensors: list[SensorJson]
    found: list[DiscoveredSensorJson]
    sources: list[SensorSourceJson]


class RemovedSensorJson(TypedDict):
    """A sensor that has been removed.

    Attributes:
        id, title: The sensor's id and display name.
    """

    id: str
    title: str


class InventoryRuleJson(TypedDict):
    """An automation rule that reacts to the state of your items.

    Attributes:
        id: The rule's id.
        name: The name of a built-in rule, or null if you wrote the rule.
        words: A sentence that describes the rule.
        rule: The rule's definition in TOML, as in the file `rules.toml`.
    """

    id: str
    name: str | None
    words: str
    rule: str


class BuiltInRuleJson(InventoryRuleJson):
    """A built-in automation rule.

    Attributes:
        on: True if you have enabled the rule.
    """

    on: bool


class InventoryRuleListJson(TypedDict):
    """Your automation rules.

    Attributes:
        rules: Your active rules.
        ready: The built-in rules.
        fault: An error in the file `rules.toml`, or null. While there is one, no rule is applied.
    """

    rules: list[InventoryRuleJson]
    ready: list[BuiltInRuleJson]
    fault: str | None


class RuleDraftJson(TypedDict):
    """A listing or reminder that one of your automation rules has prepared.

    Attributes:
        id, made_ms: The draft's id and creation time.
        thing, name: The id and name of the item that triggered the rule.
        then: The rule's action: publish a request (`ask`), publish an offer, offer the item for
            free (`give`), or remind you.
        reason: Why the rule was triggered.
        lot: The listing that approval publishes, or null for a reminder.
        state: `open` awaits your decision, `no` was dismissed, and `undone` was withdrawn after it
            had been published.
        alone: True if the node published the draft without asking for your approval.
        entry: The id of the ledger entry that published the listing, or null.
        link, offer: The maker's web page for the product, and the id of the maker's offer, or null.
            The node suggests these if no neighbour has responded to your request.
        price_label: If the node chose the price, its first and last amount, such as `6.00-2.40EUR`.
            Otherwise null.
        price_reason: The basis of a price that was suggested from the best-before date, or null.
    """

    id: str
    made_ms: int
    thing: str
    name: str
    then: Annotated[str, SchemaOf(Literal["ask", "offer", "give", "remind"])]
    reason: str
    lot: ListingJson | None
    state: Literal["open", "done", "no", "undone"]
    alone: bool
    entry: str | None
    link: str | None
    offer: str | None
    price_label: str | None
    price_reason: str | None


class RuleDraftListJson(TypedDict):
    """The drafts of your automation rules.

    Attributes:
        drafts: The drafts, most recently changed first.
    """

    drafts: list[RuleDraftJson]
