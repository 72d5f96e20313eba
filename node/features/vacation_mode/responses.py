"""API response types of vacation mode."""

from typing import TypedDict

from passby.node.api.listing_types import OwnLotStatus


class AbsenceJson(TypedDict):
    """The state of vacation mode.

    Attributes:
        away: True if you are away now.
        from_ms: The start of the current or planned absence.
        until_ms: Its end. Null if it lasts until you end it.
        offers: The number of offers that are paused for the absence.
    """

    away: bool
    from_ms: int | None
    until_ms: int | None
    offers: int


class ChangedAbsence(AbsenceJson):
    """The state of vacation mode after you have started or ended it.

    Attributes:
        lots: The offers that were paused or resumed.
    """

    lots: list[OwnLotStatus]
