"""The vehicles and appliances in the inventory, for which the user may want parts and supplies.

An item counts if the user added it with `passby item garage add`, or if its name is that of a
vehicle or appliance model. "Volvo V70 2012" counts, and "brake fluid for Volvo V70" does not.
"""

from __future__ import annotations

import re
from collections import deque
from typing import Final

from passby.geo.lexicon.classify import SURE
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.market.name_classifier import NameClassifier
from passby.node.parsing.compatibility import (
    has_year,
    looks_like_model,
    names_a_part,
    without_ownership,
    without_targets,
)
from passby.protocol.item_event_payloads import Product
from passby.protocol.units import Unit

RECOGNISED_MAX: Final = 200
"""Maximum number of items recognised by name. Each is compared with every incoming offer."""
_EXAMINED_MAX: Final = 2000
"""Number of newest items whose names are examined. A larger inventory is a shop's stock."""
_EQUIPMENT_TYPE: Final = re.compile(
    r"car/(?:(?:estate-|electric-|classic-|micro)?car|minibus|lorry|pickup-truck|suv|convertible"
    r"|motorhome|motorcycle|motor-scooter|(?:electric-)?moped|\w+-bike|tractor|company-van)"
    r"|appliances/.+"
    r"|(?:bikes|electronics|garden|tools|kitchen|household|health|crafts|baby)/(?:.+-)?"
    r"(?:bicycle|bike|scooter|phone|iphone|laptop|macbook|computer|tablet|television|printer|camera"
    r"|drone|console|playstation|xbox|switch|wii|smartwatch|reader|mower|strimmer|trimmer|blower"
    r"|drill|\w*saw|sander|grinder|washer|machine|cleaner|toothbrush|shaver|jug|pushchair|pram)"
)
"""Matches the lexicon's ids of the product types that take model-specific parts or supplies."""


class Equipment:
    """A view of the inventory that selects the vehicles and appliances.

    Args:
        inventory: the user's items.
        classifier: finds the product type of a name.
    """

    def __init__(self, inventory: Inventory, classifier: NameClassifier) -> None:
        self._inventory = inventory
        self._classifier = classifier
        self._cached: tuple[int, tuple[OwnThing, ...]] | None = None

    def items(self) -> tuple[OwnThing, ...]:
        """Return the vehicles and appliances that the user still has, oldest first."""
        if self._cached is None or self._cached[0] != self._inventory.revision:
            self._cached = self._inventory.revision, self._select()
        return self._cached[1]

    def _select(self) -> tuple[OwnThing, ...]:
        present = [
            item for item in self._inventory.every() if item.is_here and not item.life.is_lost
        ]
        recognised = deque(
            (
                item.number
                for item in present[-_EXAMINED_MAX:]
                if item.notes.is_equipment is None and self._is_recognised(item)
            ),
            RECOGNISED_MAX,
        )
        numbers = set(recognised)
        return tuple(item for item in present if item.notes.is_equipment or item.number in numbers)

    def _is_recognised(self, item: OwnThing) -> bool:
        product, name = item.life.product, model_name(item)
        if product is None or is_supply(product):
            return False
        has_model = bool(product.model) or looks_like_model(name) or has_year(name)
        if not has_model and not (product.brand or any(map(str.isupper, name[1:]))):
            return False
        meaning = self._classifier.names.meaning(product.name)
        if meaning.thing is None:
            return has_model
        is_guess = meaning.likeness < SURE
        return _EQUIPMENT_TYPE.fullmatch(meaning.thing) is not None or (is_guess and has_year(name))


def is_supply(product: Product) -> bool:
    """Return whether a product is evidently a consumable or a part for something else."""
    return (
        product.unit is not Unit.PIECE
        or bool(product.fits or product.best_before_ms)
        or without_targets(product.name) != product.name
        or names_a_part(product.name)
    )


def model_name(item: OwnThing) -> str:
    """Return an item's name, with its brand and model in front unless the name has them already."""
    product = item.life.product
    if item.notes.garage_name or product is None:
        return without_ownership(item.notes.garage_name)
    title = without_ownership(product.name)
    name = title.casefold()
    missing = [part for part in (product.brand, product.model) if part]
    missing = [part for part in missing if part.casefold() not in name]
    if product.model in missing and product.brand and product.brand not in missing:
        return f"{title} {product.model}"
    return " ".join((*missing, title))
