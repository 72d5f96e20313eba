"""What a sentence means, and the question where it may mean something else."""

from __future__ import annotations

from typing import Any, NamedTuple


class ReadSentence(NamedTuple):
    """What a sentence says, to be shown before it is done.

    Args:
        do: what the speaker wants or tells: "sell", "buy", "later".
        values: each field, as the documentation of `passby read` has it.
        words: for each field the words that it was read from.
        unused: words that say nothing, such as "please".
        because: parts that only say why, or what a thing is like; others may read them.
        is_ad: it has no verb, as an ad in a newspaper.
    """

    do: str
    values: dict[str, Any]
    words: dict[str, str]
    unused: tuple[str, ...] = ()
    because: tuple[str, ...] = ()
    is_ad: bool = False

    def as_json(self) -> dict[str, Any]:
        """Return it as the API and `--json` show it."""
        return {"do": self.do, **self.values, "words": self.words, "unused": list(self.unused)}


class Question(NamedTuple):
    """What must be said more clearly, before anything is done.

    Args:
        question: in a sentence for people.
        words: which it is about, as they were typed.
        is_left: these belong to nothing; else they have two meanings.
    """

    question: str
    words: tuple[str, ...] = ()
    is_left: bool = False

    def as_json(self) -> dict[str, Any]:
        """Return it as the API and `--json` show it."""
        return {"question": self.question, "about": list(self.words), "left_over": self.is_left}


class SaidMeaning(NamedTuple):
    """What words that belong together say.

    Args:
        fields: of the reading, in its units.
        doubt: says the two meanings, if they have two; a question then.
    """

    fields: dict[str, Any]
    doubt: str = ""
