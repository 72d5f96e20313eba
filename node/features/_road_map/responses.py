"""The JSON responses of the road map API."""

from typing import Literal, TypedDict


class InstalledMapJson(TypedDict):
    """An imported road map.

    Attributes:
        name: The file name of the extract.
        imported_ms: When it was imported.
        road_km: The length of its roads and paths.
        streets: The number of named streets that place search can find.
        size_bytes: The disk space that it takes.
        attribution: The credit to show with results from the map.
    """

    name: str
    imported_ms: int
    road_km: int
    streets: int
    size_bytes: int
    attribution: str


class MapImportJson(TypedDict):
    """A running import.

    Attributes:
        name: The file name of the extract.
        stage: The current step.
        done_bytes, total_bytes: The progress of that step. The total is 0 if it is unknown.
    """

    name: str
    stage: Literal["downloading", "reading", "building"]
    done_bytes: int
    total_bytes: int


class RoadMapJson(TypedDict):
    """The state of the road map.

    Attributes:
        map: The installed map, or null.
        importing: The running import, or null.
        error: Why the last import failed or the map cannot be used, or null.
        available: False if the `roads` extra is not installed.
        is_own: False for a guest, who uses the host's map and cannot change it.
    """

    map: InstalledMapJson | None
    importing: MapImportJson | None
    error: str | None
    available: bool
    is_own: bool


class ExtractJson(TypedDict):
    """An extract that can be imported.

    Attributes:
        name: Its file name.
        server: The host name in its URL, or null for a file.
        size_bytes: Its size, or null if the server does not state it.
    """

    name: str
    server: str | None
    size_bytes: int | None
