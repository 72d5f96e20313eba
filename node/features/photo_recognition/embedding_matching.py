"""Matches a photo's embedding against the built-in product list, and rates the confidence.

`scripts/make_photo_names.py` generates the products' text embeddings. The thresholds were tuned on
116 model-labelled photos. `passby dev bench photos` measures the accuracy on others.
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
_LOGIT_SCALE: Final = 117.3
"""The model's learnt logit scale, by which cosine similarities are multiplied before the softmax.
"""
_MATCH_COSINE_MIN: Final = 0.06
"""Minimum cosine similarity of the best match. Below this, no name is suggested."""
_CONFIDENT_PROBABILITY_MIN: Final = 0.7
_CONFIDENT_COSINE_MIN: Final = 0.08
"""Minimum cosine similarity for a confident match, whose name is filled in automatically.

The match must also have a softmax probability of at least `_CONFIDENT_PROBABILITY_MIN`.
"""


class ThingVectors:
    """The text embeddings of all the product types that can be recognised in photos."""

    def __init__(self) -> None:
        with np.load(VECTORS) as archive:
            self.things: list[str] = archive["things"].tolist()
            self.vectors = archive["steps"] * np.float32(STEP) + archive["mean"]
            self._priors = archive["priors"]

    def of(self, vector: Floats) -> tuple[list[str], bool]:
        """Return the product types that match a photo's embedding, and a confidence flag.

        The flag says whether the model is confident of the first type. The list has up to `SHOWN`
        elements, most likely first. It is empty if no product fits.
        """
        cosines = self.vectors @ vector
        logits = _LOGIT_SCALE * cosines + self._priors
        order = np.argsort(-logits)[: 2 * SHOWN]
        if not self.things[order[0]] or cosines[order[0]] < _MATCH_COSINE_MIN:
            return [], False
        # Merge product types with the same name. Basil, for example, is both a food and a plant.
        kinds_by_name: dict[str, str] = {}
        probabilities = np.exp(logits - logits.max())
        probabilities /= probabilities.sum()
        top_probability = 0.0
        for index in order:
            if name := self.things[index].partition("/")[2]:
                kinds_by_name.setdefault(name, self.things[index])
                top_probability += probabilities[index] * (name == next(iter(kinds_by_name)))
        return list(kinds_by_name.values())[:SHOWN], bool(
            top_probability >= _CONFIDENT_PROBABILITY_MIN
            and cosines[order[0]] >= _CONFIDENT_COSINE_MIN
        )
