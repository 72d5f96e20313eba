"""Response types of the photo recognition API, and the messages of the inference subprocess."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypedDict


class ModelState(TypedDict):
    """The installation state of the photo model.

    `state` is "missing", "coming" (downloading) or "here" (installed). `is_own` is false for a
    guest, who uses the host's copy. `fetched` of `size` bytes have been downloaded. `fault` is the
    last error message, or "".
    """

    state: Literal["missing", "coming", "here"]
    is_own: bool
    fetched: int
    size: int
    fault: str


class MedianPrice(TypedDict):
    """The median price per piece in neighbours' listings, in minor currency units."""

    minor: int
    currency: str


class PhotoName(TypedDict):
    """A suggested name for the item in a photo, in the user's language, with category and price."""

    name: str
    category: str
    price: MedianPrice | None
    is_sure: bool


class PhotoNames(TypedDict):
    """The suggested names for a photo, most likely first, and the GTIN of a barcode in it.

    `names` is empty if nothing was recognised, and `gtin` is None if no barcode was found.
    """

    names: list[PhotoName]
    gtin: str | None


class LikeThing(TypedDict):
    """An inventory item that a photo may show.

    `likeness` is the cosine similarity (up to 1) to the item's own photo, or None if no photo was
    compared.
    """

    id: str
    name: str
    place: list[str]
    likeness: float | None


class LikeThings(TypedDict):
    """The inventory items that a photo may show, most likely first.

    `left` is the number of inventory photos that further requests have yet to analyse.
    """

    things: list[LikeThing]
    left: int


class PhotoPart(NamedTuple):
    """A photo and the region to classify, as (left, top, right, bottom) fractions from 0 to 1."""

    jpeg: bytes
    box: tuple[float, float, float, float] = (0, 0, 1, 1)


class Sighting(NamedTuple):
    """The model's result for one region of a photo.

    Attributes:
        things: the matching product types, most likely first.
        is_sure: whether the model is confident of the first product type.
        vector: the image embedding, as 768 float32 values.
    """

    things: list[str]
    is_sure: bool
    vector: bytes
