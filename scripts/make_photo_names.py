"""Compute the text embeddings of all product types, which photo recognition matches against.

    pip install huggingface_hub sentencepiece
    python scripts/make_photo_names.py WORK_FOLDER

Run this after adding product types to `geo/lexicon/things/`, because only product types with an
embedding can be recognised. A full run takes about 15 minutes on one core. Embeddings are cached in
WORK_FOLDER and are not computed again.
"""

from __future__ import annotations

import json
import re
import sys
from itertools import groupby
from pathlib import Path

import numpy as np
from huggingface_hub import hf_hub_download
from sentencepiece import SentencePieceProcessor

from passby.geo.lexicon.classify import called, listed_categories, listed_text
from passby.geo.lexicon.name_index import read_lines
from passby.node.features.photo_recognition.embedding_matching import STEP, VECTORS
from passby.node.features.photo_recognition.image_encoder import Floats, Siglip, tensors, unit
from passby.node.features.photo_recognition.model_download import HUB

UNSEEN = ("rides", "services")
"""The categories that are excluded from photo recognition because they cannot be photographed."""
NO_THINGS = (
    *("a person", "a selfie", "a group of people", "a child", "a hand", "a dog", "a cat", "a bird"),
    *("a landscape", "a street", "a building", "the sky", "the sea", "an empty room"),
    *("an empty wall", "an empty floor", "darkness", "a blur", "noise", "a plain colour"),
    *("a screenshot", "a page of text", "a bar code"),
)
"""Captions for photos that show no product. If one of these matches best, no name is suggested."""
VAGUE = re.compile(
    r"\b(clothes|clothing|outfit|sportswear|food|fruit|vegetables|groceries|drinks|snacks|leftovers"
    r"|toys|things|parts|equipment|accessories|gear|supplies)$"
)
"""Matches generic product names, which fit many photos but are uninformative."""
TOKENS, PADDING = 64, 1
ALIKE = (
    (43, 18, 22, 36, 39, 48, 49, 52, 57, 58, 62),
    (12, 9, 10, 11, 13, 14, 15, 17),
    (26, 23, 41),
    (45, 29, 30, 47, 61),
    (37, 28, 31, 38, 54, 55, 60),
    (25, 46),
)
"""Groups of token positions at which padding has nearly the same effect on the embedding.

The first position of each group stands in for the others, which halves the work. The cosine
similarity to the exact embedding is about 0.99.
"""


def described() -> list[tuple[str, str]]:
    """Return a (product type, photo caption) pair for each class. "" means no product."""
    captions = [("", words) for words in NO_THINGS]
    for category in sorted(set(listed_categories()) - set(UNSEEN)):
        for line in read_lines(listed_text(category), category):
            first = line.ways[0][0]
            # Single words are ambiguous ("top", "rocket", "trainers"), so add a synonym.
            captions.append((line.thing, first if " " in first else " or ".join(line.ways[0][:2])))
    # The model was trained on lower-case text without punctuation.
    return [
        (thing, re.sub(r"[^\w ]", "", f"a photo of {words.lower()}")) for thing, words in captions
    ]


def prior(thing: str) -> float:
    """Return the bias added to a product type's logit, favouring short and specific names.

    For example, more people own jeans than maternity jeans.
    """
    name = called(thing, "en") or ""
    return 1.5 * (" " not in name) - 2.5 * bool(VAGUE.search(name))


def vectors_of(network: Siglip, texts: list[list[int]]) -> Floats:
    """Return the unit-length embeddings of a batch of tokenised texts of equal length."""
    length = len(texts[0])
    weights = np.ones(TOKENS, np.float32)
    for group in ALIKE:
        if padded := [position for position in group if position > length]:
            weights[padded] = 0
            weights[padded[0]] = len(padded)
    (positions,) = weights.nonzero()
    tokens = np.pad(texts, ((0, 0), (0, TOKENS - length)), constant_values=PADDING)[:, positions]
    x = network["embeddings.token_embedding.weight"][tokens]
    x = network.encoded(
        x + network["embeddings.position_embedding.weight"][positions], weights[positions]
    )
    return unit(network.linear(network.norm(x[:, -1], "final_layer_norm."), "head."))


def main(work: Path) -> None:
    """Compute the embeddings that are not yet cached in `work`, then write the combined file."""
    model, tokenizer_file = (
        hf_hub_download(HUB.name, file, revision=HUB.revision)
        for file in ("model.safetensors", "spiece.model")
    )
    data = np.asarray(np.memmap(model, np.uint8, "r"))
    header = json.loads(data[8 : HUB.head_end].tobytes())
    network, tokenizer = (
        Siglip(tensors(header, data, "text_model.")),
        SentencePieceProcessor(tokenizer_file),
    )
    work.mkdir(exist_ok=True)
    things, texts = zip(*described(), strict=True)
    missing = [
        (tokenizer.encode(caption), caption)
        for caption in set(texts)
        if not (work / f"{caption}.npy").exists()
    ]
    for _, group in groupby(
        sorted(missing, key=lambda encoded: len(encoded[0])), lambda encoded: len(encoded[0])
    ):
        same_length = list(group)
        for start in range(0, len(same_length), 24):
            tokens, names = zip(*same_length[start : start + 24], strict=True)
            for name, vector in zip(names, vectors_of(network, list(tokens)), strict=True):
                np.save(work / f"{name}.npy", vector)
    vectors = np.stack([np.load(work / f"{text}.npy") for text in texts])
    mean = vectors.mean(0)
    steps = np.round((vectors - mean) / STEP).clip(-127, 127).astype(np.int8)
    priors = np.array([prior(thing) for thing in things], np.float32)
    np.savez_compressed(VECTORS, things=np.array(things), mean=mean, steps=steps, priors=priors)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
