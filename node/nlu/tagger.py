"""Tells what a sentence is about, and what each word of it stands for: a small trained network.

`scripts/reader/train.py` makes its weights from the labelled sentences beside it. Each
word is the mean of the vectors of its pieces, so that a new word is near those that it looks like.
Two layers of gated recurrent units read the sentence in both directions.
"""

from __future__ import annotations

import re
import zlib
from functools import cache, lru_cache
from importlib.resources import files
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from passby.node.parsing.ids import SHOWN_DIGITS, SURE_ID

if TYPE_CHECKING:
    from numpy.typing import NDArray

    Vectors = NDArray[np.float32]

TOKEN: Final = re.compile(rf"(?<!\w)(?i:{SURE_ID})|,--?(?!\w)|\d+(?:[.,:/]\d+)*|[^\W\d_]+|[^\w\s]")
_WITHIN: Final = re.compile(r".?[^\W\d_]['’-][^\W\d_]$|[^\W\d_]['’-][^\W\d_]")
"""The two letters before a token, the token and what follows it, where it is part of a word."""
_QUIET: Final = ("", "why", "old")
"""Labels of words that change nothing: it matters little which of them a word has."""
PASSED_SURE: Final = 0.6
"""How likely a word must be quiet to be passed over, if another label is nearly as likely."""
OTHER_SURE: Final = 0.4
_ID: Final = re.compile(rf"{SURE_ID}|\d{{{SHOWN_DIGITS},}}")
"""An id that stands alone; one in 43 of those that lists show has no letter."""
TEXTS_REMEMBERED: Final = 64
"""The parts of one sentence: each is read once for every step that it may mean."""
PIECES: Final = 20
"""Pieces of a word that count: a longer word is known by its first ones."""
_ACCENTS: Final = str.maketrans("àáâäãåçèéêëìíîïñòóôöõùúûüýÿ’", "aaaaaaceeeeiiiinooooouuuuyy'")


class Tagged(NamedTuple):
    """Words of a sentence that stand for one thing.

    Args:
        label: what they are, such as "price"; "" for words that belong to the deed.
        start: the index of the first letter.
        end: the index behind the last.
        sure: how likely the label is right for the least sure of them, 0 to 1.
    """

    label: str
    start: int
    end: int
    sure: float


class SentenceNetwork:
    """The weights, and what they say of a sentence."""

    def __init__(self, stored: Any) -> None:
        self._w = {
            name: np.asarray(one, np.float32)
            * np.asarray(stored.get(f"{name}.scale", 1), np.float32)
            for name, one in stored.items()
            if one.dtype.kind in "if" and not name.startswith("emb") and not name.endswith(".scale")
        }
        self._emb, self._sizes = stored["emb"], np.asarray(stored["emb.scale"], np.float32)
        self.idle = frozenset(str(stored["idle"]).split("\n"))
        self.deeds = [str(one) for one in stored["deeds"]]
        self.labels = [str(one) for one in stored["labels"]]
        self._remembered = lru_cache(TEXTS_REMEMBERED)(self._labelled)

    def labelled(self, text: str) -> tuple[dict[str, float], list[Tagged]]:
        """Return how likely each deed is, and what the words are."""
        deeds, tagged = self._remembered(text)
        return dict(deeds), list(tagged)

    def _labelled(self, text: str) -> tuple[dict[str, float], list[Tagged]]:
        tokens = list(TOKEN.finditer(text))
        w = self._w
        rows = [pieces(one[0], len(self._emb)) for one in tokens]
        x = np.stack([(self._emb[some] * self._sizes[some]).mean(0) for some in rows])
        for layer in (0, 1):
            ahead, back = _gru(x, w, f"l{layer}"), _gru(x[::-1], w, f"l{layer}_reverse")[::-1]
            x = np.concatenate([ahead, back], 1)
        weight = _softmax((x @ w["pool.weight"].T + w["pool.bias"])[:, 0])
        whole = np.concatenate([weight @ x, x.max(0)])
        deeds = _softmax(whole @ w["deed.weight"].T + w["deed.bias"])
        tags = _softmax(x @ w["tag.weight"].T + w["tag.bias"])
        likely = dict(zip(self.deeds, deeds.tolist(), strict=True))
        return likely, self._joined(text, tokens, tags)

    def _joined(self, text: str, tokens: list[re.Match[str]], tags: Vectors) -> list[Tagged]:
        """Return the words with one label as one; "grandma's" and "left-handed" have one each."""
        found: list[Tagged] = []
        quiet = [at for at, label in enumerate(self.labels) if label in _QUIET]
        is_quiet = np.isin(np.arange(len(self.labels)), quiet)
        for at, token in enumerate(tokens):
            label, sure = self.labels[int(tags[at].argmax())], float(tags[at].max())
            if label in _QUIET:
                sure = float(tags[at][quiet].sum())
                rest = np.where(is_quiet, 0, tags[at])
                if sure < PASSED_SURE and rest.max() >= OTHER_SURE:
                    label, sure = self.labels[int(rest.argmax())], float(rest.max())
            last = found[-1] if found else None
            before = text[max(token.start() - 2, 0) : token.end() + 1]
            is_within = last is not None and _WITHIN.match(before) is not None
            if last is not None and (last.label == label or is_within):
                sure = last.sure if is_within else min(last.sure, sure)
                found[-1] = Tagged(last.label, last.start, token.end(), sure)
            else:
                found.append(Tagged(label, token.start(), token.end(), sure))
        return found


def pieces(word: str, rows: int) -> list[int]:
    """Return the rows of the table of vectors that make up a word."""
    plain = word.casefold().translate(_ACCENTS)
    if _ID.fullmatch(plain):
        parts = ["#id"]  # one is like another
    elif plain[:1].isdigit():
        plain = re.sub(r"\d", "0", plain) if len(plain) > 2 else plain
        parts = [f"={plain}", "#", f"#{len(plain)}"]
    else:
        around = f"<{plain}>"
        parts = [f"={plain}"] + [
            around[at : at + size] for size in (3, 4, 5) for at in range(len(around) - size + 1)
        ]
    typed = (part.encode("utf-8", "surrogatepass") for part in parts[:PIECES])
    return [1 + zlib.crc32(part) % (rows - 1) for part in typed]


def _gru(x: Vectors, w: dict[str, Vectors], name: str) -> Vectors:
    taken, kept = w[f"rnn.weight_ih_{name}"].T, w[f"rnn.weight_hh_{name}"].T
    first, bias = w[f"rnn.bias_ih_{name}"], w[f"rnn.bias_hh_{name}"]
    size = len(kept)
    state = np.zeros(size, np.float32)
    states = []
    for word in x:  # all at once would wake threads, which take longer than the sum
        one = word @ taken + first
        before = state @ kept + bias
        gates = 1 / (1 + np.exp(-(one + before)[: 2 * size]))
        new = np.tanh(one[2 * size :] + gates[:size] * before[2 * size :])
        state = new + gates[size:] * (state - new)
        states.append(state)
    return np.stack(states)


def _softmax(x: Vectors) -> Vectors:
    high = np.exp(x - x.max(-1, keepdims=True))
    shares: Vectors = high / high.sum(-1, keepdims=True)
    return shares


@cache
def network() -> SentenceNetwork:
    """Return the trained network."""
    with (files("passby.node.nlu") / "data" / "network.npz").open("rb") as file:
        return SentenceNetwork(dict(np.load(file)))
