"""What is answered about files of the home that cannot be read."""

from __future__ import annotations

from typing import TypedDict


class HomeFault(TypedDict):
    """A file of the home that cannot be read.

    Attributes:
        file: what it is called now.
        name: what it was called; the same if it still stands in its place.
        held: what it holds, in plain words.
        means: what the node does without it.
        mend: what helps.
        since_ms: since when it has been aside; None if it stands in its place.
    """

    file: str
    name: str
    held: str
    means: str
    mend: str
    since_ms: int | None


class HomeFaults(TypedDict):
    """All of them: first what stands in its place, then what was set aside, the oldest first."""

    faults: list[HomeFault]
