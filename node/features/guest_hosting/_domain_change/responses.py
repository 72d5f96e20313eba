"""API response types about a change of the guests' address."""

from __future__ import annotations

from typing import TypedDict


class AddressChange(TypedDict):
    """What a new address means for the existing guests.

    Attributes:
        old_url: The address that guests use now.
        new_url: The new address, or null if there would be no HTTPS address.
        guests: The number of guests.
        locked_out: The names of those who could not sign in at the new address, because they have
            neither confirmed their recovery phrase nor an email address that can receive a code.
        warnings: The consequences and what to do, as paragraphs for the operator.
    """

    old_url: str
    new_url: str | None
    guests: int
    locked_out: list[str]
    warnings: list[str]


class FormerAddress(TypedDict):
    """An earlier address for guests, whose only page points to the current one.

    Attributes:
        url: The address.
        certificate_valid: Whether its certificate is valid, or null if the node does not manage it.
    """

    url: str
    certificate_valid: bool | None
