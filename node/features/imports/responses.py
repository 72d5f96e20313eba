"""Response types of the import API."""

from typing import TypedDict, final

from passby.node.features.items.responses import ItemDraftJson, RejectedRowJson


@final
class FileComparisonJson(TypedDict):
    """How a file relates to earlier imports.

    Attributes:
        rows: The number of rows in the file.
        follows: The earlier files that this file replaces. Pass them in the `follows` field of
            `POST /v1/lots`.
        missing: The names of the open offers whose rows are no longer in the file.
        known: True if earlier imports have already published most of the file's rows.
        room: How many more imported rows the node can keep track of.
    """

    rows: int
    follows: list[str]
    missing: list[str]
    known: bool
    room: int


@final
class AnnouncedNamesJson(TypedDict):
    """The acknowledgement of announced product names.

    Attributes:
        names: The number of names received.
    """

    names: int


@final
class FinishedImportJson(TypedDict):
    """The result of closing the listings whose rows were removed from a file.

    Attributes:
        rows: The number of rows in the file.
        ended: The number of listings that the node closed.
    """

    rows: int
    ended: int


class UnrevertedListingJson(TypedDict):
    """A listing that undoing an import could not fully revert.

    Attributes:
        id, name, unit: The listing's id, name and unit code, or null if the node no longer stores
            it.
        sold, promised: The quantities that are already sold and reserved. The undo does not affect
            them.
        why: Any other reason why the listing was not reverted, or an empty string.
    """

    id: str | None
    name: str | None
    unit: str | None
    sold: int
    promised: int
    why: str


class UndoneImportJson(TypedDict):
    """The result of undoing an import of listings.

    Attributes:
        closed: The number of listings that were closed, because the import had published them.
        listed: The number of listings that were published again, because the import had closed
            them.
        amount: The number of listings whose previous amount was restored.
        kept: The listings that could not be fully reverted.
        dry_run: True if nothing was changed.
        run, file, at_ms: The name, source file and time of the import. `file` is empty if the
            import did not track its rows.
    """

    closed: int
    listed: int
    amount: int
    kept: list[UnrevertedListingJson]
    dry_run: bool
    run: str
    file: str
    at_ms: int


class ItemImportJson(TypedDict):
    """The result of importing items from a file.

    Attributes:
        program: The program that produced the file. It is empty for a spreadsheet of your own.
        form: The detected file format.
        things: The number of items in the file.
        new: The number of those that have not been imported before.
        added: The number of items that this request added.
        gone: The number of items that the file marks as used up or sold.
        examples: A few of the file's items, as a preview.
        unread: The number of rows that could not be parsed.
        faults: The first of those rows.
        doubts: Warnings about values that the node may have misread. They are also recorded in the
            items' notes.
    """

    program: str
    form: str
    things: int
    new: int
    added: int
    gone: int
    examples: list[ItemDraftJson]
    unread: int
    faults: list[RejectedRowJson]
    doubts: list[str]
