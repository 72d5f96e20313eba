"""Inference of a category from the title of a printed product, such as a shirt or a mug.

Such a title starts with the slogan or motif: "I Eat Cat - Unisex Sweatshirt". A guess from all of
its words would file that under pets.
"""

from __future__ import annotations

import re
from typing import Final

from passby.geo.lexicon.classify import SURE
from passby.node.market.name_classifier import OTHER, NameClassifier

_PRINTED_PRODUCT: Final = re.compile(
    r"(?<!\w)(?:(t-?shirt|sweatshirt|shirt|hoodie|sweater|tank top|jacket|mug|phone case|tote bag"
    r"|poster|sticker|jigsaw puzzle)s?"
    r"|(?:cotton|unisex|graphic|heavyweight) tee)"  # alone, "Tee" is German for tea
    r"(?=\s*(?:$|[^\w\s]|[0-9]|(?:for|with|in|gift)\b))",
    re.IGNORECASE,
)
"""Matches a product that is commonly printed, at the end of a clause: not in "mug rack"."""
_PURPOSE: Final = re.compile(r"\s(?:for|with|für|mit)\s[^,|–—]*?(?=[,|–—]|\s-|$)", re.IGNORECASE)
"""Matches a purpose or accessory, which is not the product: "Hanger for shirts"."""


def title_category(title: str, classifier: NameClassifier) -> str:
    """Return the category of an imported title, ignoring the motif of a printed product.

    The user's correction, and a product that the lexicon is sure of, take precedence.
    """
    category = classifier.category(title)
    match = _PRINTED_PRODUCT.search(_PURPOSE.sub("", title))
    if match is None:
        return category
    meaning = classifier.names.meaning(title)
    is_corrected = category != (meaning.category or OTHER)
    if is_corrected or (meaning.thing is not None and meaning.likeness >= SURE):
        return category
    return classifier.names.meaning(match[1] or "T-shirt").category or category
