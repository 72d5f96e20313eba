"""A small neural network that predicts a sentence's intent and each token's slot label.

A token's embedding is the mean of the vectors of its hashed pieces (the whole token and its
character n-grams), so an unseen word lands near similarly spelled words. A two-layer bidirectional
GRU encodes the sentence. `scripts/reader/train.py` trains the weights on the labelled sentences in
`scripts/reader/sentences/`.
"""

from __future__ import annotations

import re
import zlib
from functools import cache, lru_cache
from importlib.resources import files
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from passby.node.nlu.measured_amounts import with_familiar_amounts
from passby.node.nlu.tokenizer import bare
from passby.node.parsing.ids import SHOWN_DIGITS, SURE_ID

if TYPE_CHECKING:
    from numpy.typing import NDArray

    Vectors = NDArray[np.float32]

TOKEN: Final = re.compile(rf"(?<!\w)(?i:{SURE_ID})|,--?(?!\w)|\d+(?:[.,:/]\d+)*|[^\W\d_]+|[^\w\s]")
_INSIDE_WORD: Final = re.compile(r".?[^\W\d_]['’-][^\W\d_]$|[^\W\d_]['’-][^\W\d_]")
"""Matches the context of a token that continues a word across an apostrophe or a hyphen.

It is applied to the two characters before the token, the token and the character after it.
"""
_NO_VALUE_LABELS: Final = ("", "why", "old")
"""Labels that fill no field. Their probabilities are pooled into one confidence."""
PASSED_SURE: Final = 0.6
"""Pooled probability below which a token's no-value label may be overridden.

The best other label replaces it if that label's probability is at least `OTHER_SURE`.
"""
OTHER_SURE: Final = 0.4
_ID: Final = re.compile(rf"{SURE_ID}|\d{{{SHOWN_DIGITS},}}")
"""Matches a token that is an id. About one displayed id in 43 consists only of digits."""
TEXTS_REMEMBERED: Final = 64
"""Size of the prediction cache. A clause is parsed again for each candidate action."""
PIECES: Final = 20
"""Maximum number of hashed pieces per token. Further pieces of a long word are ignored."""


class Tagged(NamedTuple):
    """A span of consecutive tokens with one slot label.

    Args:
        label: the slot, such as "price", or "" for words that fill no slot, such as the verb.
        start: the index of the span's first character.
        end: the index after its last character.
        sure: the confidence in the label of its least certain word, from 0 to 1.
    """

    label: str
    start: int
    end: int
    sure: float


class SentenceNetwork:
    """The trained intent classifier and slot tagger, evaluated with NumPy."""

    def __init__(self, stored: Any) -> None:
        self._w = {
            name: np.asarray(array, np.float32)
            * np.asarray(stored.get(f"{name}.scale", 1), np.float32)
            for name, array in stored.items()
            if array.dtype.kind in "if"
            and not name.startswith("emb")
            and not name.endswith(".scale")
        }
        self._emb, self._emb_scales = stored["emb"], np.asarray(stored["emb.scale"], np.float32)
        self.idle = frozenset(str(stored["idle"]).split("\n"))
        self.deeds = [str(intent) for intent in stored["deeds"]]
        self.labels = [str(label) for label in stored["labels"]]
        self._predict_cached = lru_cache(TEXTS_REMEMBERED)(self._labelled)

    def labelled(self, text: str) -> tuple[dict[str, float], list[Tagged]]:
        """Return the probability of each intent and the labelled spans of `text`.

        `text` must contain at least one token.
        """
        familiar, positions = with_familiar_amounts(text)
        intents, tagged = self._predict_cached(familiar)
        spans = []
        for span in tagged:
            end = positions[span.end]
            start = end - len(text[positions[span.start] : end].lstrip())
            if start < end:
                spans.append(span._replace(start=start, end=end))
        return dict(intents), spans

    def _labelled(self, text: str) -> tuple[dict[str, float], list[Tagged]]:
        tokens = list(TOKEN.finditer(text))
        w = self._w
        rows = [pieces(token[0], len(self._emb)) for token in tokens]
        x = np.stack(
            [(self._emb[token_rows] * self._emb_scales[token_rows]).mean(0) for token_rows in rows]
        )
        for layer in (0, 1):
            forward, backward = _gru(x, w, f"l{layer}"), _gru(x[::-1], w, f"l{layer}_reverse")[::-1]
            x = np.concatenate([forward, backward], 1)
        attention = _softmax((x @ w["pool.weight"].T + w["pool.bias"])[:, 0])
        pooled = np.concatenate([attention @ x, x.max(0)])
        intents = _softmax(pooled @ w["deed.weight"].T + w["deed.bias"])
        tags = _softmax(x @ w["tag.weight"].T + w["tag.bias"])
        probabilities = dict(zip(self.deeds, intents.tolist(), strict=True))
        return probabilities, self._merge_spans(text, tokens, tags)

    def _merge_spans(self, text: str, tokens: list[re.Match[str]], tags: Vectors) -> list[Tagged]:
        """Pick a label for each token and merge adjacent tokens with the same label into spans.

        Words such as "grandma's" and "left-handed" take the label of their first token.
        """
        spans: list[Tagged] = []
        quiet = [index for index, label in enumerate(self.labels) if label in _NO_VALUE_LABELS]
        is_quiet = np.isin(np.arange(len(self.labels)), quiet)
        for index, token in enumerate(tokens):
            label, confidence = self.labels[int(tags[index].argmax())], float(tags[index].max())
            if label in _NO_VALUE_LABELS:
                confidence = float(tags[index][quiet].sum())
                rest = np.where(is_quiet, 0, tags[index])
                if confidence < PASSED_SURE and rest.max() >= OTHER_SURE:
                    label, confidence = self.labels[int(rest.argmax())], float(rest.max())
            last = spans[-1] if spans else None
            context = text[max(token.start() - 2, 0) : token.end() + 1]
            is_within = last is not None and _INSIDE_WORD.match(context) is not None
            if last is not None and (last.label == label or is_within):
                confidence = last.sure if is_within else min(last.sure, confidence)
                spans[-1] = Tagged(last.label, last.start, token.end(), confidence)
            else:
                spans.append(Tagged(label, token.start(), token.end(), confidence))
        return spans


def pieces(word: str, rows: int) -> list[int]:
    """Hash the features of a token to row indices in an embedding table with `rows` rows."""
    normalised = bare(word)
    if _ID.fullmatch(normalised):
        parts = ["#id"]  # all ids share one embedding
    elif normalised[:1].isdigit():
        normalised = re.sub(r"\d", "0", normalised) if len(normalised) > 2 else normalised
        parts = [f"={normalised}", "#", f"#{len(normalised)}"]
    else:
        padded = f"<{normalised}>"
        parts = [f"={normalised}"] + [
            padded[offset : offset + size]
            for size in (3, 4, 5)
            for offset in range(len(padded) - size + 1)
        ]
    encoded = (part.encode("utf-8", "surrogatepass") for part in parts[:PIECES])
    return [1 + zlib.crc32(part) % (rows - 1) for part in encoded]


def _gru(x: Vectors, w: dict[str, Vectors], name: str) -> Vectors:
    input_weights, hidden_weights = w[f"rnn.weight_ih_{name}"].T, w[f"rnn.weight_hh_{name}"].T
    input_bias, hidden_bias = w[f"rnn.bias_ih_{name}"], w[f"rnn.bias_hh_{name}"]
    size = len(hidden_weights)
    state = np.zeros(size, np.float32)
    states = []
    for word in x:  # one big matrix product would start threads, which cost more than they save
        from_input = word @ input_weights + input_bias
        from_state = state @ hidden_weights + hidden_bias
        gates = 1 / (1 + np.exp(-(from_input + from_state)[: 2 * size]))
        candidate = np.tanh(from_input[2 * size :] + gates[:size] * from_state[2 * size :])
        state = candidate + gates[size:] * (state - candidate)
        states.append(state)
    return np.stack(states)


def _softmax(x: Vectors) -> Vectors:
    exponentials = np.exp(x - x.max(-1, keepdims=True))
    probabilities: Vectors = exponentials / exponentials.sum(-1, keepdims=True)
    return probabilities


@cache
def network() -> SentenceNetwork:
    """Return the trained network, loading its weights on first use."""
    with (files("passby.node.nlu") / "data" / "network.npz").open("rb") as file:
        return SentenceNetwork(dict(np.load(file)))
