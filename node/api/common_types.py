"""JSON records that several groups of API routes share: people, ledger entries and errors."""

from typing import Literal, TypedDict


class PersonJson(TypedDict):
    """A person, identified by one of their devices.

    Attributes:
        author: The device's public key, in hex.
        name: The person's name, or null if this node does not know it.
    """

    author: str
    name: str | None


class Authored(TypedDict):
    """The fields that name the person behind a record.

    Attributes:
        author: The public key of the person's device, in hex.
        author_name: The person's name, or null if this node does not know it.
    """

    author: str
    author_name: str | None


class Problem(TypedDict):
    """The reason why one part of a request was rejected.

    Attributes:
        message: A description of the problem.
        hint: A suggested fix, or an empty string.
    """

    message: str
    hint: str


class RemovedId(TypedDict):
    """The result of a deletion.

    Attributes:
        id: The full id of the deleted record.
    """

    id: str


PayloadState = Literal["none", "here", "erased", "missing"]


class EntryFields(TypedDict):
    """The decoded fields of a ledger entry. Byte strings are in hex.

    Attributes:
        id: The entry's id.
        author: The key of the device that signed the entry.
        seq: The entry's sequence number in its chain, starting at 1.
        prev: The id of the previous entry in the chain, or null for the first entry.
        at_ms: The entry's time.
        type, type_name: The entry's type, as a number and as a name.
        refs: The ids of the entries that this entry refers to.
        stock: The signed array that records a change to an offer's stock. May be empty.
        facts: The signed array of values that depend on the entry's type, such as deadlines.
        details: The values of `stock` and `facts` under names such as `remaining` and `until_ms`.
            The keys depend on the entry's type.
        payload: The entry's descriptive content, such as the name and text of a listing, or null.
        payload_state: Whether this node stores the payload. `none` means that there never was one.
        signature: The author's Ed25519 signature.
    """

    id: str
    author: str
    seq: int
    prev: str | None
    at_ms: int
    type: int
    type_name: str
    refs: list[str]
    stock: list[int]
    facts: list[object]
    details: dict[str, object]
    payload: object
    payload_state: PayloadState
    signature: str


class EntryJson(EntryFields):
    """A ledger entry.

    Attributes:
        author_name: The name of the signer, or null if this node does not know it.
    """

    author_name: str | None
