"""A numpy implementation of the SigLIP image encoder (base size, 16-pixel patches).

The encoder maps a photo to an embedding vector. That vector lies close to the embeddings of texts
that describe the photo, and to those of other photos of the same object.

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
"""Side length in pixels of the square to which a photo is resized for the encoder."""
_PATCH: Final = 16
_HEADS: Final = 12


class Siglip:
    """One of SigLIP's two transformer encoders, for either images or text.

    Args:
        weights: the tensors by their names on the hub, without the "vision_model." or "text_model."
            prefix. A matrix may be quantised to integers, with its per-row scale stored under its
            name plus ".scale". Each tensor is read on demand, so only one needs to be in memory.
    """

    def __init__(self, weights: Mapping[str, Floats]) -> None:
        self._weights = weights

    def __getitem__(self, name: str) -> Floats:
        """Return the named tensor as float32, dequantising it if necessary."""
        tensor = self._weights[name].astype(np.float32, copy=False)
        if f"{name}.scale" in self._weights:
            tensor *= self._weights[f"{name}.scale"]
        return tensor

    def vectors(self, pixels: NDArray[np.uint8]) -> Floats:
        """Embed RGB images of shape (photos, SIDE, SIDE, 3) as unit vectors, (photos, 768)."""
        batch_size, rows = len(pixels), SIDE // _PATCH
        patches = pixels.reshape(batch_size, rows, _PATCH, rows, _PATCH, 3).transpose(
            0, 1, 3, 5, 2, 4
        )
        x = patches.reshape(batch_size, rows * rows, -1).astype(np.float32) / 127.5 - 1
        x = self.linear(x, "embeddings.patch_embedding.")
        x = self.norm(
            self.encoded(x + self["embeddings.position_embedding.weight"]), "post_layernorm."
        )
        # Attention pooling: one learnt query, the probe, attends to all patches.
        queries, _, _ = np.split(self.linear(self["head.probe"], "head.attention.in_proj_"), 3, -1)
        _, keys, values = np.split(self.linear(x, "head.attention.in_proj_"), 3, -1)
        x = self.linear(_attention(queries, keys, values), "head.attention.out_proj.")
        x += self._mlp(self.norm(x, "head.layernorm."), "head.mlp.")
        return unit(x[:, 0])

    def encoded(self, x: Floats, times: Floats | float = 1) -> Floats:
        """Run `x`, of shape (inputs, tokens, 768), through all the transformer layers.

        `times` multiplies each token's attention weight, so that one token can stand in for several
        identical ones.
        """
        layers = (f"encoder.layers.{number}." for number in count())
        for layer in takewhile(lambda prefix: f"{prefix}mlp.fc1.bias" in self._weights, layers):
            y = self.norm(x, f"{layer}layer_norm1.")
            queries, keys, values = (
                self.linear(y, f"{layer}self_attn.{projection}_proj.") for projection in "qkv"
            )
            x = x + self.linear(
                _attention(queries, keys, values, times), f"{layer}self_attn.out_proj."
            )
            x += self._mlp(self.norm(x, f"{layer}layer_norm2."), f"{layer}mlp.")
        return x

    def linear(self, x: Floats, name: str) -> Floats:
        """Apply the linear layer whose weight and bias tensors have the prefix `name`."""
        matrix = self[f"{name}weight"]
        output = x.reshape(-1, x.shape[-1]) @ matrix.reshape(len(matrix), -1).T
        output += self[f"{name}bias"]
        return output.reshape(*x.shape[:-1], -1)

    def norm(self, x: Floats, name: str) -> Floats:
        """Apply the layer normalisation whose weight and bias tensors have the prefix `name`."""
        x = x - x.mean(-1, keepdims=True)
        x /= np.sqrt((x * x).mean(-1, keepdims=True) + 1e-6)
        return x * self[f"{name}weight"] + self[f"{name}bias"]

    def _mlp(self, x: Floats, name: str) -> Floats:
        x = self.linear(x, f"{name}fc1.")
        for row in x.reshape(-1, 1, x.shape[-1]):  # GELU, row by row to stay in the CPU cache
            row[:] *= 0.5 + 0.5 * np.tanh(row * (0.7978846 + 0.0356774 * row * row))
        return self.linear(x, f"{name}fc2.")


def _attention(queries: Floats, keys: Floats, values: Floats, times: Floats | float = 1) -> Floats:
    queries, keys, values = (
        tensor.reshape(*tensor.shape[:2], _HEADS, -1).swapaxes(1, 2)
        for tensor in (queries, keys, values)
    )
    scores = (queries * queries.shape[-1] ** -0.5) @ keys.swapaxes(2, 3)
    scores = np.exp(scores - scores.max(-1, keepdims=True)) * times
    output: Floats = ((scores @ values) / scores.sum(-1, keepdims=True)).swapaxes(1, 2)
    return output.reshape(*output.shape[:2], -1)


def unit(vectors: Floats) -> Floats:
    """Return the vectors scaled to unit length along the last axis."""
    normalised: Floats = vectors / np.linalg.norm(vectors, axis=-1, keepdims=True)
    return normalised


def tensors(
    head: Mapping[str, Mapping[str, list[int]]], data: NDArray[np.uint8], half: str
) -> dict[str, Floats]:
    """Return one encoder's float32 tensors from a safetensors file, by name without the prefix.

    Args:
        head: the file's parsed JSON header.
        data: the tail of the file, which must contain all of that encoder's tensors.
        half: the encoder's name prefix, "vision_model." or "text_model.".
    """
    entries = {name: entry for name, entry in head.items() if "data_offsets" in entry}
    skipped_bytes = max(entry["data_offsets"][1] for entry in entries.values()) - len(data)
    return {
        name.removeprefix(half): data[
            slice(*(offset - skipped_bytes for offset in entry["data_offsets"]))
        ]
        .view("<f4")
        .reshape(entry["shape"])
        for name, entry in entries.items()
        if name.startswith(half)
    }
