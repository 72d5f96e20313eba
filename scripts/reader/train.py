"""Train the sentence tagger on the labelled sentences in the `sentences` directory.

The tagger predicts a sentence's intent ("deed" in the code) and a slot label for each word. A full
run takes half an hour on one core and writes node/nlu/data/network.npz:

    pip install torch transformers
    python scripts/reader/train.py

After adding a few hundred sentences, fine-tuning the existing weights takes only a few minutes:

    git diff main scripts/reader/sentences | python scripts/reader/train.py --on

The sentences are model-labelled. The embeddings are initialised from a public model that only this
script needs: paraphrase-multilingual-MiniLM-L12-v2 (Apache 2.0).
"""

from __future__ import annotations

import random
import re
import sys
import zlib
from collections import Counter, defaultdict
from functools import cache
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import torch
from torch import nn

from passby.node.nlu.tagger import PIECES, TOKEN, pieces
from passby.node.parsing.word_table_loader import words as listed

HERE: Final = Path(__file__).parent
TARGET: Final = HERE.parents[1] / "node" / "nlu" / "data" / "network.npz"
MODEL: Final = "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2"
LABELS: Final = [
    "thing",
    "who",
    "amount",
    "more",
    "price",
    "per",
    "deposit",
    "change",
    "time",
    "old",
    "most",
    "place",
    "for",
    "foramount",
    "stars",
    "text",
    "why",
    "left",
    "about",
    "name",
]
MARKED: Final = re.compile(r"\[(\w+) ([^\]]*)\]")
ROWS, VECTOR, UNITS = 1 << 15, 96, 160
BATCH, EPOCHS, EPOCHS_ON = 96, 14, 2
HELD: Final = 90
"""One in this many sentences is held out for validation, chosen by a hash of its words."""
AMONG: Final = 9
"""Sentences replayed per new sentence with `--on`, to prevent catastrophic forgetting."""
UNHEARD: Final = 0.02
"""Word dropout rate. Forces the network to infer a label from the surrounding words."""
NAMED: Final = ("thing", "who", "place", "for", "name")
"""Labels whose words are swapped during augmentation, so that the network learns from context."""
ID: Final = "4785106c"
"""Sample listing ID that augmentation substitutes for an item name. All IDs share one embedding."""
LISTED: Final = listed("""
    accept answer ask bid buy cancel close decline edit find handover later paid pause receive
    refund repeat resume status
""")
"""Intents that act on an existing listing or trade, which the user may name by its ID."""
GREETINGS: Final = (
    "hi", "hello", "hey", "hi all", "hello neighbours", "good morning", "good evening", "hallo",
    "guten Tag", "hoi", "goedemorgen", "bonjour", "hola",
)  # fmt: skip
THANKS: Final = ("thanks", "thank you", "please", "cheers", "danke", "bedankt", "merci", "gracias")


class Sentence(NamedTuple):
    """A training example: the intent (`deed`), the tokens, and one slot label per token."""

    deed: str
    words: list[str]
    labels: list[str]
    is_new: bool = False


def sentences() -> list[Sentence]:
    """Load all labelled sentences. Each file holds one intent and is named after it.

    With `--on`, read a diff from standard input and mark the lines that it adds as new.
    """
    added = sys.stdin if "--on" in sys.argv else ()
    examples, new = [], {line[1:].rstrip("\n") for line in added if line.startswith("+")}
    for path in sorted((HERE / "sentences").glob("*.txt")):
        deed = path.stem.replace("-", ":")
        for line in path.read_text("utf-8").splitlines():
            text, spans, last = "", [], 0
            for mark in MARKED.finditer(line):
                text += line[last : mark.start()]
                spans.append((len(text), len(text) + len(mark[2]), mark[1]))
                text, last = text + mark[2], mark.end()
            text += line[last:]
            tokens = list(TOKEN.finditer(text))
            labels = [
                next((name for a, b, name in spans if token.start() < b and token.end() > a), "")
                for token in tokens
            ]
            examples.append(Sentence(deed, [token[0] for token in tokens], labels, line in new))
    return examples


def runs(one: Sentence) -> list[tuple[str, list[str]]]:
    """Group consecutive words that have the same label into (label, words) pairs."""
    groups: list[tuple[str, list[str]]] = []
    for word, label in zip(one.words, one.labels, strict=True):
        if groups and groups[-1][0] == label:
            groups[-1][1].append(word)
        else:
            groups.append((label, [word]))
    return groups


def reasons(known: list[Sentence]) -> dict[str, list[list[str]]]:
    """Return, per intent, the "why" phrases that start a sentence or follow a comma."""
    by_intent: dict[str, list[list[str]]] = defaultdict(list)
    for sentence in known:
        parts = runs(sentence)
        for at, (label, run) in enumerate(parts):
            if label == "why" and (at == 0 or parts[at - 1][1][-1] == ","):
                by_intent[sentence.deed].append(run)
    return by_intent


def with_more(one: Sentence, why: dict[str, list[list[str]]], dice: random.Random) -> Sentence:
    """Return the sentence with a reason, thanks or a greeting added at random."""
    words, labels = list(one.words), list(one.labels)
    is_open = labels[-1] != "text"  # Anything appended would be part of the message text.
    if is_open and one.deed in why and "why" not in labels and dice.random() < 0.06:
        reason = dice.choice(why[one.deed])
        words, labels = [*words, ",", *reason], [*labels, "", *["why"] * len(reason)]
    if is_open and dice.random() < 0.04:
        words, labels = [*words, ",", *dice.choice(THANKS).split()], [*labels, ""]
        labels += [""] * (len(words) - len(labels))
    if dice.random() < 0.06:
        hello = [*dice.choice(GREETINGS).split(), ","]
        words, labels = [*hello, *words], [*[""] * len(hello), *labels]
    return Sentence(one.deed, words, labels)


def varied(one: Sentence, names: dict[str, list[list[str]]], dice: random.Random) -> Sentence:
    """Return the sentence with random changes to names, numbers, spelling and punctuation."""
    words, labels = [], []
    for label, run in runs(one):
        is_changed = label in NAMED and dice.random() < 0.35
        is_id = label == "thing" and one.deed in LISTED and dice.random() < 0.04
        for typed in [ID] if is_id else dice.choice(names[label]) if is_changed else run:
            word = typed
            if is_id:
                pass
            elif word.isdecimal() and dice.random() < 0.3:
                word = str(dice.randrange(1, 10 ** len(word)))
            elif len(word) > 4 and dice.random() < 0.04:
                at = dice.randrange(1, len(word) - 1)
                word = word[:at] + word[at + 1 :]
            if word in ",.!?:;" and dice.random() < 0.3:
                continue
            words.append(word)
            labels.append(label)
    return Sentence(one.deed, words, labels) if words else one


class Network(nn.Module):
    """Trainable PyTorch version of the network in `passby.node.nlu.tagger`."""

    def __init__(self, deeds: int) -> None:
        super().__init__()
        self.emb = nn.EmbeddingBag(ROWS, VECTOR, mode="mean", padding_idx=0, sparse=True)
        self.drop = nn.Dropout(0.3)
        self.rnn = nn.GRU(VECTOR, UNITS, 2, bidirectional=True, batch_first=True, dropout=0.3)
        self.tag = nn.Linear(2 * UNITS, len(LABELS) + 1)
        self.pool = nn.Linear(2 * UNITS, 1)
        self.deed = nn.Linear(4 * UNITS, deeds)

    def forward(self, rows: Any, mask: Any) -> tuple[Any, Any]:
        """Return the label logits for each word and the intent logits for each sentence."""
        batch_size, length, piece_count = rows.shape
        words = self.drop(
            self.emb(rows.view(batch_size * length, piece_count)).view(batch_size, length, VECTOR)
        )
        packed = nn.utils.rnn.pack_padded_sequence(
            words, mask.sum(1), batch_first=True, enforce_sorted=False
        )
        states, _ = nn.utils.rnn.pad_packed_sequence(
            self.rnn(packed)[0], batch_first=True, total_length=length
        )
        states = self.drop(states)
        weight = self.pool(states).squeeze(-1).masked_fill(~mask, -1e9).softmax(1)
        highest = states.masked_fill(~mask.unsqueeze(-1), -1e9).max(1)[0]
        pooled = torch.cat([(weight.unsqueeze(-1) * states).sum(1), highest], 1)
        return self.tag(states), self.deed(pooled)


@cache
def rows_of(word: str) -> list[int]:
    """Return the embedding rows of a word's subword pieces, zero-padded to `PIECES`."""
    rows = pieces(word, ROWS)
    return rows + [0] * (PIECES - len(rows))


def batch(some: list[Sentence], deeds: list[str]) -> tuple[Any, Any, Any, Any]:
    """Return padded tensors for the sentences: embedding rows, word mask, labels and intents."""
    length = max(len(sentence.words) for sentence in some)
    rows = np.zeros((len(some), length, PIECES), np.int64)
    labels = np.full((len(some), length), -100)
    for at, sentence in enumerate(some):
        for place, (word, label) in enumerate(zip(sentence.words, sentence.labels, strict=True)):
            rows[at, place] = rows_of(word)
            labels[at, place] = ["", *LABELS].index(label)
    intent_ids = torch.tensor([deeds.index(sentence.deed) for sentence in some])
    return torch.tensor(rows), torch.tensor(labels != -100), torch.tensor(labels), intent_ids


def begin(network: Network, words: list[str]) -> None:
    """Initialise the subword embeddings so that words with similar meanings are close.

    The targets are the word vectors of `MODEL`, reduced to `VECTOR` dimensions by PCA.
    """
    from transformers import AutoModel, AutoTokenizer  # Not needed with `--on`.

    tokenizer, model = AutoTokenizer.from_pretrained(MODEL), AutoModel.from_pretrained(MODEL).eval()
    vectors = []
    with torch.inference_mode():
        for at in range(0, len(words), 256):
            encoded = tokenizer(words[at : at + 256], padding=True, return_tensors="pt")
            mask = encoded["attention_mask"].unsqueeze(-1)
            vectors.append((model(**encoded).last_hidden_state * mask).sum(1) / mask.sum(1))
    targets = nn.functional.normalize(torch.cat(vectors).clone())
    targets = targets - targets.mean(0)
    _, _, axes = torch.linalg.svd(targets[:15_000], full_matrices=False)
    targets = targets @ axes[:VECTOR].T
    targets = targets / targets.std() / 2
    rows = torch.tensor([rows_of(word) for word in words])
    optimiser = torch.optim.SparseAdam(list(network.emb.parameters()), lr=0.02)
    for epoch in range(14):
        optimiser.param_groups[0]["lr"] = 0.02 * (1 - epoch / 14)
        for indices in torch.randperm(len(words)).split(512):
            loss = ((network.emb(rows[indices]) - targets[indices]) ** 2).mean()
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()


def go_on(network: Network) -> None:
    """Load and dequantise the weights in `TARGET` into the network."""
    stored = np.load(TARGET)
    for name, value in network.state_dict().items():
        short = "emb" if name == "emb.weight" else name
        weights = stored[short].astype(np.float32)
        if f"{short}.scale" in stored:
            weights = weights * stored[f"{short}.scale"].astype(np.float32)
        value.copy_(torch.from_numpy(weights))


def is_known(network: Network, some: list[Sentence], deeds: list[str]) -> list[bool]:
    """Return, for each sentence, whether the network gets its intent and all labels right."""
    network.eval()
    with torch.inference_mode():
        rows, mask, labels, intent_ids = batch(some, deeds)
        tags, intent_logits = network(rows, mask)
        correct = ((tags.argmax(-1) == labels) | ~mask).all(1) & (
            intent_logits.argmax(-1) == intent_ids
        )
    return [bool(flag) for flag in correct]


def train(network: Network, known: list[Sentence], deeds: list[str], *, is_on: bool) -> None:
    """Train the network, printing its accuracy on the held-out sentences after each epoch.

    If `is_on` is true, fine-tune on the new sentences mixed with a sample of the others.
    """
    rng = random.Random(1)
    held_out = [one for one in known if zlib.crc32(" ".join(one.words).encode()) % HELD == 0]
    held_out_ids = set(map(id, held_out))
    known = [one for one in known if id(one) not in held_out_ids]
    names: dict[str, list[list[str]]] = defaultdict(list)
    for one in known:
        for label, run in runs(one):
            names[label].append(run)
    why = reasons(known)
    new = [one for one in known if one.is_new] if is_on else []
    sample_size = AMONG * len(new) if is_on else len(known)
    epochs, rate = (EPOCHS_ON, 1.5e-3) if is_on else (EPOCHS, 5e-3)
    print(
        f"{len(new)} to learn; {sum(is_known(network, held_out, deeds)) / len(held_out):.1%} right",
        flush=True,
    )
    rest = [value for name, value in network.named_parameters() if not name.startswith("emb")]
    optimiser = torch.optim.AdamW(rest, weight_decay=0.01)
    embedding_optimiser = torch.optim.SparseAdam(list(network.emb.parameters()), lr=1.2 * rate)
    steps = epochs * ((len(new) + min(sample_size, len(known))) // BATCH)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimiser, rate, steps + 1, pct_start=0.1)
    embedding_schedule = torch.optim.lr_scheduler.LambdaLR(
        embedding_optimiser, lambda step: max(0.02, min(1, 10 * step / steps) * (1 - step / steps))
    )
    cross_entropy = nn.functional.cross_entropy
    for epoch in range(epochs):
        network.train()
        drawn = new + rng.sample(known, min(sample_size, len(known)))
        augmented = [with_more(varied(one, names, rng), why, rng) for one in drawn]
        augmented.sort(key=lambda one: len(one.words) + 4 * rng.random())
        starts = list(range(0, len(augmented) - BATCH + 1, BATCH))
        rng.shuffle(starts)
        for start in starts:
            rows, mask, labels, intent_ids = batch(augmented[start : start + BATCH], deeds)
            rows[torch.rand(rows.shape[:2]) < UNHEARD] = 0
            tags, intent_logits = network(rows, mask)
            loss = 3 * cross_entropy(
                tags.flatten(0, 1), labels.flatten(), ignore_index=-100, label_smoothing=0.02
            )
            loss = loss + cross_entropy(intent_logits, intent_ids, label_smoothing=0.05)
            for one in (optimiser, embedding_optimiser):
                one.zero_grad()
            loss.backward()
            nn.utils.clip_grad_norm_(rest, 1.0)
            for one in (optimiser, embedding_optimiser, schedule, embedding_schedule):
                one.step()
        accuracy = sum(is_known(network, held_out, deeds)) / len(held_out)
        print(f"epoch {epoch + 1}: {accuracy:.1%} without a fault", flush=True)


def save(network: Network, known: list[Sentence], deeds: list[str]) -> None:
    """Write the weights to `TARGET`, with large matrices quantised to 8 bits.

    The file also stores the intents, the labels and the filler words, which are the words that
    repeatedly occur without a label.
    """
    idle, totals = Counter[str](), Counter[str]()
    for sentence in known:
        for word, label in zip(sentence.words, sentence.labels, strict=True):
            totals[word.casefold()] += 1
            idle[word.casefold()] += not label
    listed = sorted(
        word
        for word, count in idle.items()
        if word[0].isalpha() and (count > 2 or (count == 2 and totals[word] < 4))
    )
    stored: dict[str, Any] = {}
    for full, value in network.state_dict().items():
        name, weights = full.replace("emb.weight", "emb"), value.numpy()
        if weights.size > 4000:
            scale = np.abs(weights).max(1, keepdims=True) / 127 + 1e-9
            stored[f"{name}.scale"] = scale.astype(np.float16)
            stored[name] = np.round(weights / scale).astype(np.int8)
        else:
            stored[name] = weights.astype(np.float16)
    np.savez_compressed(TARGET, deeds=deeds, labels=["", *LABELS], idle="\n".join(listed), **stored)


if __name__ == "__main__":
    everything = sentences()
    all_deeds = sorted({one.deed for one in everything})
    common = Counter(word.casefold() for one in everything for word in one.words)
    is_on = "--on" in sys.argv
    if is_on:
        all_deeds = [str(deed) for deed in np.load(TARGET)["deeds"]]
    learner = Network(len(all_deeds))
    if is_on:
        go_on(learner)
    else:
        begin(learner, [word for word, _ in common.most_common(45_000) if word.isalpha()])
    train(learner, everything, all_deeds, is_on=is_on)
    if is_on:  # Averaging old and new weights forgets less and beats either.
        before = Network(len(all_deeds))
        go_on(before)
        for value, old in zip(
            learner.state_dict().values(), before.state_dict().values(), strict=True
        ):
            value.add_(old).div_(2)
    save(learner, everything, all_deeds)
