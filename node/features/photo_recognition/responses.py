"""Response types of the photo recognition API, and the messages of the inference subprocess."""

from typing import Literal, NamedTuple, TypedDict


class ModelState(TypedDict):
    """The installation state of the photo recognition model.

    Attributes:
        state: `missing`, `coming` (downloading) or `here` (installed).
        is_own: True if this node manages its own copy. It is false for a guest, who uses the
            host's.
        fetched, size: The bytes downloaded so far, and the model's total size in bytes.
        fault: Why the download failed, or an empty string.
    """

    state: Literal["missing", "coming", "here"]
    is_own: bool
    fetched: int
    size: int
    fault: str


class MedianPrice(TypedDict):
    """The median price per piece in your neighbours' listings.

    Attributes:
        minor, currency: The price in minor units, such as cents, and its currency.
    """

    minor: int
    currency: str


class PhotoName(TypedDict):
    """A suggested name for the item in a photo.

    Attributes:
        name, category: The name in your language, and its category.
        price: The median price at which your neighbours offer such an item, or null.
        is_sure: True if the model is confident of the name.
    """

    name: str
    category: str
    price: MedianPrice | None
    is_sure: bool


class PhotoNames(TypedDict):
    """The suggested names for a photo.

    Attributes:
        names: The suggestions, most likely first. The list is empty if nothing was recognised.
        gtin: The number of a barcode in the photo, or null.
    """

    names: list[PhotoName]
    gtin: str | None


class LikeThing(TypedDict):
    """An inventory item that a photo may show.

    Attributes:
        id, name: The item's id and name.
        place: Where you store the item.
        likeness: The cosine similarity, up to 1, of the item's own photo. Null if no photo of the
            item was compared.
    """

    id: str
    name: str
    place: list[str]
    likeness: float | None


class LikeThings(TypedDict):
    """The inventory items that a photo may show.

    Attributes:
        things: The candidates, most likely first.
        left: The number of inventory photos that have not been analysed yet.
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
