"""API response types for community services and for reports about offers."""

from __future__ import annotations

from typing import Literal, TypedDict

from passby.node.api.common_types import PersonJson

ReportReason = Literal["unsafe", "forbidden", "fraud", "nothing"]


class ServedDevice(PersonJson):
    """A device that uses this community node.

    Attributes:
        relay, mailbox, witness, backup: Whether the device uses this node to relay its connections,
            store its messages, cosign its checkpoints and store its backup.
    """

    relay: bool
    mailbox: bool
    witness: bool
    backup: bool


class ServiceLimits(TypedDict):
    """The capacity of a community node.

    Attributes:
        relay, mailbox, witness: The maximum number of devices that can use each service.
    """

    relay: int
    mailbox: int
    witness: int


class CommunityServices(TypedDict):
    """This node's activity as a community node.

    Attributes:
        on: True if this node acts as a community node.
        since_ms: When it began to, or null.
        people: The devices that this node serves.
        most: The maximum number of devices for each service.
        disk_bytes: The disk space used for other people's data.
        relayed_bytes: The traffic that this node has relayed since it started.
    """

    on: bool
    since_ms: int | None
    people: list[ServedDevice]
    most: ServiceLimits
    disk_bytes: int
    relayed_bytes: int


class ReachabilityCheck(TypedDict):
    """The result of checking whether strangers can connect to this node.

    Attributes:
        ok: False if the node was found to be unreachable.
        text: A description of the result.
        mend: Advice on what to do if the check failed, or an empty string.
    """

    ok: bool
    text: str
    mend: str


class CommunityServicesChange(CommunityServices):
    """The result of turning the community services on or off.

    Attributes:
        reach: Whether the node is reachable. It is checked only when turning the services on.
        told: When turning them off, the devices that this node was serving.
    """

    reach: ReachabilityCheck
    told: list[ServedDevice]


class OfferReport(PersonJson):
    """A public report about an offer. `author` and `name` identify the reporter.

    Attributes:
        known: True if the reporter is someone you trust.
        why: The type of problem. Withdrawn reports (`nothing`) are not listed.
        text: The reporter's explanation.
        at_ms: The time of the report.
    """

    known: bool
    why: ReportReason
    text: str
    at_ms: int


class TakedownJson(TypedDict):
    """The decision of this node's operator to hide an offer.

    Attributes:
        why, at_ms: The reason and the time.
    """

    why: str
    at_ms: int


class ReportedOffer(TypedDict):
    """An offer that people have reported, or that this node's operator has hidden.

    Attributes:
        id: The offer's id.
        name, author, author_name: The offer's name, and the seller's key and name. Each is null if
            this node does not store it.
        flags: The reports about the offer.
        taken_down: Why this node hides the offer, or null if the offer is visible.
    """

    id: str
    name: str | None
    author: str | None
    author_name: str | None
    flags: list[OfferReport]
    taken_down: TakedownJson | None


class ReportedOffers(TypedDict):
    """Offers and the reports about them.

    Attributes:
        offers: One element per offer.
    """

    offers: list[ReportedOffer]


class TakedownResult(ReportedOffers):
    """The result of hiding or restoring an offer.

    Attributes:
        told: True if the node could notify the offer's owner.
        note: The reason why it could not, or an empty string.
    """

    told: bool
    note: str
