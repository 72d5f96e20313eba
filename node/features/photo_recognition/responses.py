"""What is answered about photos: by the API, and by the program that looks at them."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypedDict


class ModelState(TypedDict):
    """Whether the model is here; `fetched` of `size` bytes have come, `fault` says why no more."""

    state: Literal["missing", "coming", "here"]
    is_own: bool
    fetched: int
    size: int
    fault: str


class MedianPrice(TypedDict):
    """What neighbours ask for one piece, at the median."""

    minor: int
    currency: str


class PhotoName(TypedDict):
    """What a photo may show, in the person's language."""

    name: str
    category: str
    price: MedianPrice | None
    is_sure: bool


class PhotoNames(TypedDict):
    """The likeliest first; none where nothing is known. `gtin`: of a bar code in the photo."""

    names: list[PhotoName]
    gtin: str | None


class LikeThing(TypedDict):
    """A thing at home; `likeness` of its photo, up to 1, or null if none was compared."""

    id: str
    name: str
    place: list[str]
    likeness: float | None


class LikeThings(TypedDict):
    """The likeliest first; `left`: photos of things that further questions will compare."""

    things: list[LikeThing]
    left: int


class PhotoPart(NamedTuple):
    """A photo, and what of it is looked at: left, top, right and bottom, from 0 to 1."""

    jpeg: bytes
    box: tuple[float, float, float, float] = (0, 0, 1, 1)


class Sighting(NamedTuple):
    """Listed things, the likeliest first; whether that is sure; 768 numbers of 32 bits."""

    things: list[str]
    is_sure: bool
    vector: bytes
