"""The garage: a private list of the user's vehicles and devices, for finding compatible products.

An offer can state what it fits, such as "VW Golf 2003-2009". That text is compared with the garage
locally, so nobody learns what the user owns. Apart from years and model generations, all of its
words must occur in the item's name, in any order. A range of years matches any year within it.
"""

from __future__ import annotations

import re
import secrets
import unicodedata
from collections.abc import Iterable
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.home.atomic_files import PrivateFile, PrivateList
from passby.node.parsing.compatibility import without_ownership
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

GARAGE_MAX: Final = 200
"""Maximum number of vehicles and devices in the garage.

Each is compared with the compatibility list of every offer that is displayed.
"""
_YEARS: Final = re.compile(r"((?:19|20)[0-9]{2})-((?:19|20)[0-9]{2})?")
_YEAR: Final = re.compile(r"(?:19|20)[0-9]{2}")
_ROMAN: Final = {"i": 1, "ii": 2, "iii": 3, "iv": 4, "v": 5, "vi": 6, "vii": 7, "viii": 8, "ix": 9}
_NAME_MAX: Final = 64
_LAST_YEAR: Final = 2099


class GarageItem(msgspec.Struct, frozen=True):
    """A vehicle or device, such as "VW Golf 2009", listed to find compatible products."""

    id: Annotated[str, Meta(max_length=12)]
    name: Annotated[str, Meta(max_length=_NAME_MAX)]


def words_of(text: str) -> list[str]:
    """Split a name into normalised words for comparison: "Saab 9-3" gives saab and 9-3."""
    normalised = folded(text).replace("\u2013", "-")
    return [word for word in re.split(r"[\s,;/()]+", normalised) if word]


def fits(said: str, name: str) -> bool:
    """Return whether a product fits the user's vehicle or device called `name`.

    `said` is the product's compatibility text, such as "VW Golf 2003-2009". If it has years or a
    model generation, as in "Golf 5", a name that has none still matches. Text that has only years
    matches nothing.
    """
    name_words = words_of(name)
    generations = {_generation(word) for word in name_words} - {None}
    years = [int(word) for word in name_words if _YEAR.fullmatch(word)]
    has_a_name_in_common = False
    for word in words_of(said):
        span = _YEARS.fullmatch(word)
        if span or _YEAR.fullmatch(word):
            first = int(span[1] if span else word)
            last = int(span[2] or _LAST_YEAR) if span else first
            if years and not any(first <= year <= last for year in years):
                return False
        elif has_a_name_in_common and (generation := _generation(word)):
            if generations and generation not in generations:
                return False
        elif word not in name_words:
            return False
        else:
            has_a_name_in_common = True
    return has_a_name_in_common


def _generation(word: str) -> int | None:
    """Return the model generation in a word, such as 5 for "5", "v" or "mk5", or None."""
    number = word.removeprefix("mk")
    return int(number) if re.fullmatch(r"[1-9][0-9]?", number) else _ROMAN.get(number)


def checked_name(name: str) -> str:
    """Return a normalised name for an entry. Raises `UsageError` if it is empty or too long."""
    normalised = without_ownership(" ".join(unicodedata.normalize("NFC", name).split()))
    if not any(not _YEAR.fullmatch(word) for word in words_of(normalised)):
        raise UsageError("The item needs a name.", 'passby item garage add "VW Golf 2009"')
    if len(normalised) > _NAME_MAX:
        raise UsageError(
            _("An item's name can have at most {name_max} characters.", name_max=_NAME_MAX),
            "Shorten it.",
        )
    return normalised


class Garage:
    """A list of vehicles and devices in a file, as older releases stored it in `garage.json`.

    A running node uses the subclass `InventoryGarage`.
    """

    def __init__(self, path: Path | None) -> None:
        empty: tuple[GarageItem, ...] = ()
        self._file: PrivateFile[tuple[GarageItem, ...]] = PrivateFile(
            path, tuple[GarageItem, ...], empty
        )
        self._vehicle_list = PrivateList(
            self._file.read,
            self._file.write,
            GARAGE_MAX,
            what="things",
            drop="passby item garage remove",
            show="passby item garage list",
        )

    def held(self) -> tuple[GarageItem, ...]:
        """Return all of the user's listed vehicles and devices, oldest first."""
        return self._file.read()

    def add(self, name: str) -> GarageItem:
        """Add a vehicle or device and return it, or return the existing one of that name."""
        normalised = checked_name(name)
        for item in self.held():
            if words_of(item.name) == words_of(normalised):
                return item
        return self._vehicle_list.keep(GarageItem(secrets.token_hex(4), normalised))

    def drop(self, thing_id: str) -> GarageItem:
        """Remove and return the listed vehicle or device with this id or id prefix."""
        return self._vehicle_list.drop(thing_id)

    def fitted(self, said: Iterable[str]) -> list[str]:
        """Return the names of the user's vehicles and devices that a product fits.

        `said` holds the product's compatibility texts, of which any one may match.
        """
        texts = list(said)
        if not texts:
            return []
        return [item.name for item in self.held() if any(fits(text, item.name) for text in texts)]
