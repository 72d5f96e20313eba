"""Matches a photo's embedding against the built-in product list, and rates the confidence.

`scripts/make_photo_names.py` generates the products' text embeddings. The thresholds were tuned on
different photos from those behind the results in docs/reference/benchmarks.md.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import numpy as np

from passby.node.features.photo_recognition.image_encoder import Floats
from passby.node.features.photo_recognition.limits import SHOWN

VECTORS: Final = Path(__file__).parent / "data/things.npz"
STEP: Final = 0.005
"""Quantisation step of the stored product embeddings, which are integer offsets from their mean.

After compression, each component takes about half a byte.
"""
_SHARPNESS: Final = 117.3
"""The model's learnt logit scale, by which cosine similarities are multiplied before the softmax.
"""
_KNOWN: Final = 0.06
"""Minimum cosine similarity of the best match. Below this, no name is suggested."""
_SURE: Final = 0.7
_CLEAR: Final = 0.08
"""Minimum cosine similarity for a confident match, whose name is filled in automatically.

The match must also have a softmax probability of at least `_SURE`.
"""


class ThingVectors:
    """The text embeddings of all the product types that can be recognised in photos."""

    def __init__(self) -> None:
        with np.load(VECTORS) as kept:
            self.things: list[str] = kept["things"].tolist()
            self.vectors = kept["steps"] * np.float32(STEP) + kept["mean"]
            self._priors = kept["priors"]

    def of(self, vector: Floats) -> tuple[list[str], bool]:
        """Return the best product types for an embedding, and whether the first is confident.

        The list has up to `SHOWN` elements, most likely first. It is empty if no product fits.
        """
        cosines = self.vectors @ vector
        logits = _SHARPNESS * cosines + self._priors
        order = np.argsort(-logits)[: 2 * SHOWN]
        if not self.things[order[0]] or cosines[order[0]] < _KNOWN:
            return [], False
        # Merge product types with the same name. Basil, for example, is both a food and a plant.
        found: dict[str, str] = {}
        shares = np.exp(logits - logits.max())
        shares /= shares.sum()
        share = 0.0
        for at in order:
            if name := self.things[at].partition("/")[2]:
                found.setdefault(name, self.things[at])
                share += shares[at] * (name == next(iter(found)))
        return list(found.values())[:SHOWN], bool(share >= _SURE and cosines[order[0]] >= _CLEAR)
