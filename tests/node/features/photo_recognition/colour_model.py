"""A tiny stand-in for the photo recognition model that classifies photos by their colour."""

from __future__ import annotations

import io
import json
from hashlib import sha256
from typing import Final

import numpy as np
from PIL import Image

from passby.node.features.photo_recognition.embedding_matching import ThingVectors
from passby.node.features.photo_recognition.model_download import HubFile

COLOURS: Final = ("kitchen/frying-pan", "food/lemons", "")
"""The product types that the model recognises for red, green and blue."""


def weights() -> dict[str, np.ndarray]:
    """Return weights that map a photo's mean colour to a mix of the vectors in COLOURS."""
    names, same, none = ThingVectors(), np.eye(768), np.zeros(768)
    seen = np.stack([names.vectors[names.things.index(one)] for one in COLOURS], 1)
    return {
        "embeddings.patch_embedding.weight": np.repeat(seen, 256, 1).reshape(768, 3, 16, 16) / 256,
        "embeddings.patch_embedding.bias": seen.sum(1),
        "embeddings.position_embedding.weight": np.zeros((196, 768)),
        "post_layernorm.weight": none + 1,
        "post_layernorm.bias": none,
        "head.probe": np.zeros((1, 1, 768)),
        "head.attention.in_proj_weight": np.concatenate([same] * 3),
        "head.attention.in_proj_bias": np.zeros(3 * 768),
        "head.attention.out_proj.weight": same,
        "head.attention.out_proj.bias": none,
        "head.layernorm.weight": none,
        "head.layernorm.bias": none,
        "head.mlp.fc1.weight": np.zeros((1, 768)),
        "head.mlp.fc1.bias": np.zeros(1),
        "head.mlp.fc2.weight": np.zeros((768, 1)),
        "head.mlp.fc2.bias": none,
    }


def hub_file() -> tuple[HubFile, bytes]:
    """Return the model's safetensors file, including an unused text model."""
    named = {"text_model.x": np.ones(50_000)}
    named |= {f"vision_model.{name}": one for name, one in weights().items()}
    head, data = {"__metadata__": {"format": "pt"}}, bytearray()
    for name, one in named.items():
        places = [len(data), len(data) + 4 * one.size]
        head[name] = {"dtype": "F32", "shape": one.shape, "data_offsets": places}
        data += one.astype("<f4").tobytes()
    text = json.dumps(head).encode()
    first = len(text).to_bytes(8, "little") + text
    digest = sha256(first + data[200_000:]).hexdigest()
    source = HubFile("some/model", "1", len(first), len(first) + 200_000, len(first + data), digest)
    return source, first + data


def photo(left: tuple[int, int, int], right: tuple[int, int, int] | None = None) -> bytes:
    """Return a JPEG with a colour in each half."""
    picture, made = Image.new("RGB", (400, 300), left), io.BytesIO()
    picture.paste(right or left, (200, 0, 400, 300))
    picture.save(made, "JPEG")
    return made.getvalue()
