"""Which listed things the vector of a photo is nearest to, and whether that can be said.

`scripts/make_photo_names.py` writes the vectors of the things. The thresholds were set on other
photos than those of the figures in docs/ARCHITECTURE.md.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import numpy as np

from passby.node.features.photo_recognition.image_encoder import Floats
from passby.node.features.photo_recognition.limits import SHOWN

VECTORS: Final = Path(__file__).parent / "data/things.npz"
STEP: Final = 0.005
"""A vector is kept as whole steps from the mean of all, which takes half a byte for a number."""
_SHARPNESS: Final = 117.3
"""What the model has learnt to multiply a cosine by, before the softmax."""
_KNOWN: Final = 0.06
"""Cosine below which nothing is said."""
_SURE: Final = 0.7
_CLEAR: Final = 0.08
"""Share of the softmax, and cosine, from which a name is filled in."""


class ThingVectors:
    """The things that photos can show."""

    def __init__(self) -> None:
        with np.load(VECTORS) as kept:
            self.things: list[str] = kept["things"].tolist()
            self.vectors = kept["steps"] * np.float32(STEP) + kept["mean"]
            self._priors = kept["priors"]

    def of(self, vector: Floats) -> tuple[list[str], bool]:
        """Return up to `SHOWN` things, the likeliest first, and whether that one is sure."""
        cosines = self.vectors @ vector
        logits = _SHARPNESS * cosines + self._priors
        order = np.argsort(-logits)[: 2 * SHOWN]
        if not self.things[order[0]] or cosines[order[0]] < _KNOWN:
            return [], False
        # Basil is food and a plant, and is named once.
        found: dict[str, str] = {}
        shares = np.exp(logits - logits.max())
        shares /= shares.sum()
        share = 0.0
        for at in order:
            if name := self.things[at].partition("/")[2]:
                found.setdefault(name, self.things[at])
                share += shares[at] * (name == next(iter(found)))
        return list(found.values())[:SHOWN], bool(share >= _SURE and cosines[order[0]] >= _CLEAR)
