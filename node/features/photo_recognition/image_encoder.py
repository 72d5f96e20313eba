"""The network that turns a photo into a vector, in numpy: SigLIP, base size, patches of 16.

The vector of a photo lies near that of the words which describe it, and near those of other photos
of the same thing.

Source: Zhai, Mustafa, Kolesnikov and Beyer, "Sigmoid Loss for Language Image Pre-Training", 2023.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count, takewhile
from typing import Final

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float32]

SIDE: Final = 224
"""Pixels of the square into which a photo is squeezed."""
_PATCH: Final = 16
_HEADS: Final = 12


class Siglip:
    """One half of the model, that for photos or that for words.

    Args:
        weights: by the names that the hub has, without that of the half. A matrix may be whole
            numbers, with a factor for each row under its name and ".scale". Each is read when it is
            needed, so that only one is in memory.
    """

    def __init__(self, weights: Mapping[str, Floats]) -> None:
        self._weights = weights

    def __getitem__(self, name: str) -> Floats:
        """Return the weights of this name."""
        found = self._weights[name].astype(np.float32, copy=False)
        if f"{name}.scale" in self._weights:
            found *= self._weights[f"{name}.scale"]
        return found

    def vectors(self, pixels: NDArray[np.uint8]) -> Floats:
        """Return (photos, 768), each of length 1, for (photos, SIDE, SIDE, 3) in RGB."""
        number, rows = len(pixels), SIDE // _PATCH
        cut = pixels.reshape(number, rows, _PATCH, rows, _PATCH, 3).transpose(0, 1, 3, 5, 2, 4)
        x = cut.reshape(number, rows * rows, -1).astype(np.float32) / 127.5 - 1
        x = self.linear(x, "embeddings.patch_embedding.")
        x = self.norm(
            self.encoded(x + self["embeddings.position_embedding.weight"]), "post_layernorm."
        )
        # One learnt question, the probe, gathers from all patches.
        asked, _, _ = np.split(self.linear(self["head.probe"], "head.attention.in_proj_"), 3, -1)
        _, keys, values = np.split(self.linear(x, "head.attention.in_proj_"), 3, -1)
        x = self.linear(_attended(asked, keys, values), "head.attention.out_proj.")
        x += self._mlp(self.norm(x, "head.layernorm."), "head.mlp.")
        return unit(x[:, 0])

    def encoded(self, x: Floats, times: Floats | float = 1) -> Floats:
        """Return (inputs, tokens, 768) after all layers; a token counts so many `times`."""
        layers = (f"encoder.layers.{number}." for number in count())
        for layer in takewhile(lambda one: f"{one}mlp.fc1.bias" in self._weights, layers):
            y = self.norm(x, f"{layer}layer_norm1.")
            asked, keys, values = (self.linear(y, f"{layer}self_attn.{one}_proj.") for one in "qkv")
            x = x + self.linear(
                _attended(asked, keys, values, times), f"{layer}self_attn.out_proj."
            )
            x += self._mlp(self.norm(x, f"{layer}layer_norm2."), f"{layer}mlp.")
        return x

    def linear(self, x: Floats, name: str) -> Floats:
        """Return `x` times the matrix of this name, plus its bias."""
        matrix = self[f"{name}weight"]
        found = x.reshape(-1, x.shape[-1]) @ matrix.reshape(len(matrix), -1).T
        found += self[f"{name}bias"]
        return found.reshape(*x.shape[:-1], -1)

    def norm(self, x: Floats, name: str) -> Floats:
        """Return the layer norm of `x`."""
        x = x - x.mean(-1, keepdims=True)
        x /= np.sqrt((x * x).mean(-1, keepdims=True) + 1e-6)
        return x * self[f"{name}weight"] + self[f"{name}bias"]

    def _mlp(self, x: Floats, name: str) -> Floats:
        x = self.linear(x, f"{name}fc1.")
        for row in x.reshape(-1, 1, x.shape[-1]):  # GELU, in pieces that stay in the cache
            row[:] *= 0.5 + 0.5 * np.tanh(row * (0.7978846 + 0.0356774 * row * row))
        return self.linear(x, f"{name}fc2.")


def _attended(asked: Floats, keys: Floats, values: Floats, times: Floats | float = 1) -> Floats:
    asked, keys, values = (
        one.reshape(*one.shape[:2], _HEADS, -1).swapaxes(1, 2) for one in (asked, keys, values)
    )
    shares = (asked * asked.shape[-1] ** -0.5) @ keys.swapaxes(2, 3)
    shares = np.exp(shares - shares.max(-1, keepdims=True)) * times
    found: Floats = ((shares @ values) / shares.sum(-1, keepdims=True)).swapaxes(1, 2)
    return found.reshape(*found.shape[:2], -1)


def unit(vectors: Floats) -> Floats:
    """Return each row at length 1."""
    found: Floats = vectors / np.linalg.norm(vectors, axis=-1, keepdims=True)
    return found


def tensors(
    head: Mapping[str, Mapping[str, list[int]]], data: NDArray[np.uint8], half: str
) -> dict[str, Floats]:
    """Return one half of a safetensors file of 32-bit numbers.

    Args:
        head: its JSON.
        data: its end, which has all of that half.
        half: "vision_model." or "text_model.".
    """
    places = {name: one for name, one in head.items() if "data_offsets" in one}
    missing = max(one["data_offsets"][1] for one in places.values()) - len(data)
    return {
        name.removeprefix(half): data[slice(*(at - missing for at in one["data_offsets"]))]
        .view("<f4")
        .reshape(one["shape"])
        for name, one in places.items()
        if name.startswith(half)
    }
