"""API response types that describe unreadable files in the data directory."""

from __future__ import annotations

from typing import TypedDict

from passby.node.api.ledger_types import LedgerCondition


class HomeFault(TypedDict):
    """An unreadable file in the data directory.

    Attributes:
        file: the file's current name.
        name: its original name, which equals `file` unless it was moved aside.
        held: a description of its contents for the user.
        means: how the node behaves without it.
        mend: the suggested fix.
        since_ms: when it was moved aside, or null if it is still in place.
    """

    file: str
    name: str
    held: str
    means: str
    mend: str
    since_ms: int | None


class HomeFaults(TypedDict):
    """The unreadable files in the data directory.

    Attributes:
        faults: the files that are still in place, then those moved aside, oldest first.
    """

    faults: list[HomeFault]


class LedgerStatus(TypedDict):
    """The result of the running node's own checks of its ledger.

    Attributes:
        state: "ok", "incomplete" if lost data is awaited from peers, or "damaged".
        problems: descriptions of up to 20 remaining problems.
        scanning: whether a full scan is running or due.
        scanned_ms: when the last full scan ended, or null if none has since the start.
        repairs: the number of repairs since `started_ms`.
        started_ms: when the node last opened the ledger.
    """

    state: LedgerCondition
    problems: list[str]
    scanning: bool
    scanned_ms: int | None
    repairs: int
    started_ms: int
