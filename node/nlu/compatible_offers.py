"""Corrects the parse of an offer that names the model it fits: "mats for my Ford Focus".

The tagger reads such a phrase as the other half of a swap.
"""

from __future__ import annotations

import re
from typing import Any, Final

from passby.node.parsing.compatibility import compatible_models

_SWAP_WORD: Final = re.compile(
    r"\b(?:swap|trade|trading|exchang|[ée]chang|cambi|ruil|\w*tausch|gegen\b|in return\b"
    r"|(?:give|offer) you\b)",
    re.IGNORECASE,
)


def is_compatibility(text: str) -> bool:
    """Return whether `text` names a model after "for", and has no word for swapping."""
    return not _SWAP_WORD.search(text) and bool(compatible_models(text))


def with_compatibility(
    intent: str, values: dict[str, Any], text: str
) -> tuple[str, dict[str, Any]]:
    """Return the intent and fields of `text`, turning a swap "for MODEL" into a sale.

    A swap remains one if the sentence says so, or names a partner or a quantity to receive.
    """
    is_barter = "who" in values or values.get("for_amount", 1) > 1
    if intent != "swap" or "thing" not in values or is_barter or not is_compatibility(text):
        return intent, values
    rest = {key: value for key, value in values.items() if not key.startswith("for")}
    model = values.get("for", compatible_models(text)[0])
    return "sell", rest | {"thing": f"{values['thing']} for {model}"}
